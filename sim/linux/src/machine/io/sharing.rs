//! Streams in the shared page. No simulated time passes while a thread runs, so it can read received data and fill buffers
//! without asking the world.

use super::open::FileKind;
use crate::machine::cost::Talk;
use crate::machine::page::{ROOM, STREAMS, call};
use crate::machine::process::Process;
use crate::machine::process::thread::Thread;
use bytes::Bytes;
use std::rc::Rc;
use std::task::Context;

/// Number of streams in the page, the most recently used ones: at most, and of those before a thread last waited for events.
const SHARED: usize = 64;
const KEPT: usize = 6;

impl Process {
    /// Marks a descriptor as recently used.
    pub(crate) fn use_stream(&self, descriptor: i32) {
        // What the page sends has no stack.
        if crate::machine::stacks::is_watched(self.host.me) {
            return;
        }
        let mut streams = self.streams.borrow_mut();
        if (0..STREAMS as i32).contains(&descriptor) && !streams.contains(&descriptor) {
            streams.insert(0, descriptor);
            streams.truncate(SHARED);
        }
    }

    /// Copies the state of the recently used streams into the page.
    pub(crate) fn lend_streams(&self) {
        let host = &self.host;
        let mut context = Context::from_waker(&host.waker);
        let descriptors = self.descriptors.borrow();
        let mut duplicated = Vec::new();
        for index in &*self.streams.borrow() {
            let Some(open) = descriptors.get(index).map(|descriptor| &descriptor.open) else { continue };
            let FileKind::Tcp(socket) = &open.kind else { continue };
            // Two buffers for one connection would reorder its bytes. Calls on its other descriptors go to the world.
            if duplicated.contains(&Rc::as_ptr(open)) {
                continue;
            }
            duplicated.extend((Rc::strong_count(open) > 1).then_some(Rc::as_ptr(open)));
            // Received data; `None` if the world must answer.
            let arrived = socket.with_connection(|connection| {
                let arrived = connection.take(&mut context, ROOM);
                let is_plain = connection.is_plain();
                if !is_plain {
                    connection.give_back(arrived.clone());
                }
                is_plain.then(|| (arrived, connection.talk.as_ref().is_some_and(Talk::needs_hand_over)))
            });
            let Some((arrived, is_charged)) = arrived.flatten() else { continue };
            host.shared.with(|page| {
                let stream = &mut page.streams[*index as usize];
                stream.inbox[..arrived.len()].copy_from_slice(&arrived);
                (stream.arrived, stream.taken, stream.sent, stream.drained) = (arrived.len() as u32, 0, 0, 0);
                stream.is_charged = is_charged.into();
                (stream.known, stream.nonblocking) = (1, open.nonblocking.get().into());
                stream.flags =
                    if Rc::strong_count(open) == 1 { open.all_flags() & !libc::O_NONBLOCK } else { -1 };
            });
        }
    }

    /// Takes unread data back, sends written data, and executes deferred calls.
    pub(crate) fn take_streams(&self, thread: &Thread) {
        let host = &self.host;
        thread.execute_posted();
        let posted = host.shared.with(|page| {
            let count = std::mem::take(&mut page.posted_count) as usize;
            page.posted[..count].to_vec()
        });
        for [epoll, operation, descriptor, events, data] in posted {
            self.change_interest(epoll as i32, operation as i32, descriptor as i32, events as u32, data);
        }
        let streams = self.streams.borrow().clone();
        for index in streams {
            let used = host.shared.with(|page| {
                let stream = &mut page.streams[index as usize];
                let was_known = std::mem::take(&mut stream.known) != 0;
                was_known.then(|| {
                    let unread = &stream.inbox[stream.taken as usize..stream.arrived as usize];
                    let written = &stream.outbox[..stream.sent as usize];
                    let reads = (stream.taken > 0, stream.drained != 0);
                    let nonblocking = (stream.flags >= 0).then_some(stream.nonblocking != 0);
                    (Bytes::copy_from_slice(unread), Bytes::copy_from_slice(written), reads, nonblocking)
                })
            });
            let Some((unread, written, (was_read, was_drained), nonblocking)) = used else { continue };
            // It may have been closed meanwhile.
            let open = self.descriptors.borrow().get(&index).map(|descriptor| descriptor.open.clone());
            let Some(open) = open else { continue };
            let FileKind::Tcp(socket) = &open.kind else { continue };
            open.nonblocking.update(|before| nonblocking.unwrap_or(before));
            socket.with_connection(|connection| {
                connection.give_back(unread);
                if !written.is_empty() {
                    connection.talk.iter_mut().for_each(|talk| thread.works(talk.send(&written)));
                    connection.send(host, written);
                }
            });
            // The page holds only a part of what has arrived. A program that has read that to its end waits for an event.
            if was_drained && open.has_edges.get() {
                open.is_drained();
            }
            if was_read || was_drained {
                open.was_read(thread);
            }
        }
        let number = host.shared.slot(thread.slot, |slot| slot.number);
        if matches!(
            number,
            call::epoll_wait | call::epoll_pwait | call::epoll_pwait2 | call::poll | call::ppoll
        ) {
            self.streams.borrow_mut().truncate(KEPT);
        }
    }
}

//! Keep-alive probes.

use super::connection::Keepalive;
use super::connections::Token;
use super::network::{NetEvent, Network};
use crate::simulated::event_queue::{self, EventQueue};
use std::io;

impl Network {
    /// Turns keep-alive of the end `side` on or off.
    pub(super) fn keep_alive(
        &mut self,
        event_queue: &mut EventQueue,
        token: Token,
        side: usize,
        keepalive: Option<Keepalive>,
    ) {
        let now_ns = event_queue.now_ns();
        let Some(connection) = self.connection(token) else { return };
        let end = &mut connection.ends[side];
        end.keepalive = keepalive;
        end.heard_ns = now_ns;
        if let Some(keepalive) = keepalive {
            self.probe_in(event_queue, token, side, keepalive.idle_ns);
        }
    }

    fn probe_in(&mut self, event_queue: &mut EventQueue, connection: Token, side: usize, wait_ns: u64) {
        let next_ns = event_queue.now_ns().saturating_add(wait_ns.max(1));
        let Some(one) = self.connection(connection) else { return };
        if let Some(keepalive) = &mut one.ends[side].keepalive {
            keepalive.next_ns = next_ns;
            event_queue.push(
                next_ns,
                event_queue::QueuedEvent::Net(NetEvent::Probe { connection, side: u8::from(side == 1) }),
            );
        }
    }

    pub(super) fn probe(&mut self, event_queue: &mut EventQueue, token: Token, side: usize) {
        let now_ns = event_queue.now_ns();
        let Some(connection) = self.connection(token) else { return };
        let (from, to) = (connection.ends[side].node, connection.ends[1 - side].node);
        let is_gone = connection.ends[1 - side].error.is_some();
        let is_idle = connection.pipes[side].is_idle();
        let end = &mut connection.ends[side];
        let user_timeout_ns = end.user_timeout_ns;
        let quiet_ns = now_ns.saturating_sub(end.heard_ns);
        if end.error.is_some() || !end.open {
            return;
        }
        let Some(keepalive) = end.keepalive.as_mut().filter(|keepalive| keepalive.next_ns == now_ns) else {
            return;
        };
        let Keepalive { idle_ns, interval_ns, probes, unanswered, .. } = *keepalive;
        // Unacknowledged data serves as a probe.
        if quiet_ns < idle_ns || !is_idle {
            keepalive.unanswered = 0;
            let wait_ns = if is_idle { idle_ns - quiet_ns } else { idle_ns };
            return self.probe_in(event_queue, token, side, wait_ns);
        }
        // `tcp_keepalive_timer`: the user timeout replaces the number of probes.
        let is_over = match user_timeout_ns {
            Some(timeout_ns) => unanswered > 0 && quiet_ns >= timeout_ns,
            None => unanswered >= probes,
        };
        if is_over {
            connection.fail(side, io::ErrorKind::TimedOut);
            return self.collect(event_queue, token);
        }
        keepalive.unanswered += 1;
        self.messages += 1;
        let arrives = self.carries(token, (from, to), now_ns) && !self.links.get(from, to).loses();
        if arrives && is_gone {
            self.send_reset(event_queue, token, 1 - side);
        } else if arrives && self.passes(to, from) && !self.links.get(to, from).loses() {
            if let Some(end) = self.connection(token).map(|one| &mut one.ends[side]) {
                // The user timeout counts from the last answer, also from that to a probe.
                end.heard_ns = now_ns;
                end.keepalive.iter_mut().for_each(|keepalive| keepalive.unanswered = 0);
            }
            return self.probe_in(event_queue, token, side, idle_ns);
        }
        self.probe_in(event_queue, token, side, interval_ns);
    }
}

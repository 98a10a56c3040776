//! Futexes.

use super::robust::{OWNER, WAITERS};
use super::thread::{CALL_NS, Thread};
use crate::machine::errno::{Answer, Errno, INTERRUPTED};
use crate::machine::page::STARVES;
use crate::machine::wait::Limit;
use std::cell::Cell;
use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::pin::pin;
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

/// The bits of a sleeper that any wake reaches.
const ANY: u32 = u32::MAX;
/// A waker goes on at once, and may take its lock again every time. After this many wakes in vain, the sleeper runs first, as it
/// would now and then on Linux.
const WAKES_IN_VAIN: u32 = 8;

/// Where a futex is.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Word {
    /// A process, and the address there.
    Private(i32, u64),
    /// A [file](super::mappings::Mapping::file) and the offset there, since processes may map it at different addresses.
    Shared((u64, u64), u64),
}

#[derive(Default)]
pub(crate) struct Sleepers {
    at: BTreeMap<Word, VecDeque<Sleeper>>,
}

struct Sleeper {
    thread: Rc<Thread>,
    woken: Rc<Cell<bool>>,
    /// Only a wake with a common bit reaches it.
    bits: u32,
    /// If it waits for a mutex that its owner's end releases: the address, where it has to look again then.
    mutex: Option<u64>,
}

impl Sleeper {
    fn starves(&self) -> bool {
        self.thread.wakes.get() % (WAKES_IN_VAIN + 1) == WAKES_IN_VAIN
    }
}

impl Sleepers {
    pub(crate) fn count(&self) -> u32 {
        self.at.len() as u32
    }

    /// The private futexes of a process: the address of each, and the number of threads that wait there or [`STARVES`].
    pub(crate) fn private(&self, process: i32) -> impl Iterator<Item = [u64; 2]> {
        let all = self.at.range(Word::Private(process, 0)..=Word::Private(process, u64::MAX));
        all.map(|(Word::Private(_, at) | Word::Shared(_, at), sleepers)| {
            [
                *at,
                if sleepers.front().is_some_and(Sleeper::starves) { STARVES } else { sleepers.len() as u64 },
            ]
        })
    }

    /// A thread has ended: those that wait for robust mutexes look whether it was the owner.
    pub(crate) fn has_ended(&self) {
        let mut waiting: Vec<_> =
            self.at.values().flatten().filter(|sleeper| sleeper.mutex.is_some()).collect();
        // The order of shared words differs between runs.
        waiting.sort_by_key(|sleeper| sleeper.thread.number);
        waiting.iter().for_each(|sleeper| sleeper.thread.wake());
    }

    /// Removes at most `most` sleepers at `word` that have one of `bits`.
    fn take(&mut self, word: Word, most: usize, bits: u32) -> Vec<Sleeper> {
        let Some(all) = self.at.get_mut(&word) else { return Vec::new() };
        let mut taken = Vec::new();
        let mut index = 0;
        while taken.len() < most && index < all.len() {
            if all[index].bits & bits == 0 {
                index += 1;
            } else {
                taken.extend(all.remove(index));
            }
        }
        if all.is_empty() {
            self.at.remove(&word);
        }
        taken
    }
}

impl Thread {
    pub(crate) async fn futex(self: &Rc<Self>, args: [u64; 6]) -> Answer {
        let [at, operation, value, third, other, bits] = args;
        let (flags, bits) = (operation as i32, bits as u32);
        if !at.is_multiple_of(4) {
            return Err(Errno(libc::EINVAL));
        }
        let is_private = flags & libc::FUTEX_PRIVATE_FLAG != 0;
        let word = self.word(at, is_private);
        let most = |count: u64| usize::try_from(count as u32).unwrap_or(usize::MAX);
        let deadline = |by_wall| (third != 0).then(|| self.deadline(third, by_wall)).transpose();
        let by_wall = flags & libc::FUTEX_CLOCK_REALTIME != 0;
        match flags & !(libc::FUTEX_PRIVATE_FLAG | libc::FUTEX_CLOCK_REALTIME) {
            libc::FUTEX_WAIT_BITSET | libc::FUTEX_WAKE_BITSET if bits == 0 => Err(Errno(libc::EINVAL)),
            libc::FUTEX_WAIT => {
                let limit = (third != 0).then(|| self.span(third).map(Limit::After)).transpose()?;
                self.sleep_at(word, limit, ANY, self.robust_mutex(at, value as u32)).await
            }
            libc::FUTEX_WAIT_BITSET => {
                self.sleep_at(word, deadline(by_wall)?, bits, self.robust_mutex(at, value as u32)).await
            }
            libc::FUTEX_WAKE => Ok(self.wake_fairly(word, most(value), ANY).await),
            libc::FUTEX_WAKE_BITSET => Ok(self.wake_fairly(word, most(value), bits).await),
            libc::FUTEX_CMP_REQUEUE if self.int(at)? as u32 != bits => Err(Errno(libc::EAGAIN)),
            libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE => {
                let (woken, other) = (self.wake_word(word, most(value), ANY), self.word(other, is_private));
                let mut sleepers = self.process.host.sleepers.borrow_mut();
                let moved = sleepers.take(word, most(third), ANY);
                let count = moved.len() as isize;
                if count > 0 {
                    sleepers.at.entry(other).or_default().extend(moved);
                }
                Ok(woken + count)
            }
            libc::FUTEX_WAKE_OP => {
                let (changed, wakes_other) = operate(bits, self.int(other)?)?;
                self.put_int(other, changed);
                let others = if wakes_other { most(third) } else { 0 };
                Ok(self.wake_word(word, most(value), ANY)
                    + self.wake_word(self.word(other, is_private), others, ANY))
            }
            libc::FUTEX_LOCK_PI => self.lock_owned(word, at, deadline(true)?).await,
            libc::FUTEX_LOCK_PI2 => self.lock_owned(word, at, deadline(by_wall)?).await,
            libc::FUTEX_TRYLOCK_PI => self.take_owned(word, at)?.then_some(0).ok_or(Errno(libc::EAGAIN)),
            libc::FUTEX_UNLOCK_PI => self.unlock_owned(word, at),
            _ => Err(Errno(libc::ENOSYS)),
        }
    }

    fn word(&self, at: u64, is_private: bool) -> Word {
        let private = Word::Private(self.process.number, at);
        if is_private {
            return private;
        }
        // Libc joins threads by such futexes, so this saves a look at the maps for each.
        if self.process.threads.borrow().values().any(|thread| thread.cleared.get() == at) {
            return private;
        }
        self.process.shared_at(at).map_or(private, |(file, offset)| Word::Shared(file, offset))
    }

    async fn sleep_at(
        self: &Rc<Self>,
        word: Word,
        limit: Option<Limit>,
        bits: u32,
        mutex: Option<u64>,
    ) -> Answer {
        let host = &self.process.host;
        let woken = Rc::new(Cell::new(false));
        let sleeper = Sleeper { thread: self.clone(), woken: woken.clone(), bits, mutex };
        host.sleepers.borrow_mut().at.entry(word).or_default().push_back(sleeper);
        self.rests();
        self.note_sleep(limit);
        let (begun, mut end) = (sim::time::Instant::now(), pin!(self.reach(limit)));
        let result = poll_fn(|context| {
            if woken.get() {
                return Poll::Ready(Ok(0));
            }
            if self.is_interrupted() {
                return Poll::Ready(Err(INTERRUPTED));
            }
            if mutex.is_some_and(|at| self.release_abandoned(at)) {
                return Poll::Ready(Err(Errno(libc::EAGAIN)));
            }
            *self.waker.borrow_mut() = Some(context.waker().clone());
            end.as_mut().poll(context).map(|()| Err(Errno(libc::ETIMEDOUT)))
        })
        .await;
        self.has_waited(begun);
        if result.is_err() {
            // It may have been moved to another futex meanwhile.
            host.sleepers.borrow_mut().at.retain(|_, all| {
                all.retain(|sleeper| !Rc::ptr_eq(&sleeper.woken, &woken));
                !all.is_empty()
            });
        }
        result
    }

    /// Wakes at most `most` threads that wait for a private futex.
    pub(crate) fn wake_private(&self, at: u64, most: usize) {
        self.wake_word(Word::Private(self.process.number, at), most, ANY);
    }

    /// Like [`Thread::wake_word`], and lets a sleeper that starves run first.
    async fn wake_fairly(&self, word: Word, most: usize, bits: u32) -> isize {
        let sleepers = &self.process.host.sleepers;
        let starves = sleepers.borrow().at.get(&word).and_then(VecDeque::front).is_some_and(Sleeper::starves);
        let count = self.wake_word(word, most, bits);
        if starves {
            sim::time::sleep(Duration::from_nanos(CALL_NS)).await;
        }
        count
    }

    fn wake_word(&self, word: Word, most: usize, bits: u32) -> isize {
        let (mut count, mut sleepers) = (0, self.process.host.sleepers.borrow_mut());
        while count < most
            && let Some(sleeper) = sleepers.take(word, 1, bits).pop()
        {
            // One whose process was killed must not use the wake up.
            count += usize::from(!sleeper.thread.process.is_over());
            sleeper.woken.set(true);
            sleeper.thread.wakes.update(|wakes| wakes.wrapping_add(1));
            sleeper.thread.wake();
        }
        count as isize
    }

    /// Locks a mutex with priority inheritance, if it is free.
    fn take_owned(&self, word: Word, at: u64) -> Answer<bool> {
        self.release_abandoned(at);
        let value = self.int(at)? as u32;
        if value & OWNER == self.number as u32 {
            return Err(Errno(libc::EDEADLK));
        }
        let is_free = value & OWNER == 0;
        let others_wait = !is_free || self.process.host.sleepers.borrow().at.contains_key(&word);
        let owner = if is_free { self.number as u32 } else { 0 };
        self.put_int(at, (value & !WAITERS | owner | if others_wait { WAITERS } else { 0 }) as i32);
        Ok(is_free)
    }

    async fn lock_owned(self: &Rc<Self>, word: Word, at: u64, limit: Option<Limit>) -> Answer<isize> {
        while !self.take_owned(word, at)? {
            match self.sleep_at(word, limit, ANY, Some(at)).await {
                Err(Errno(libc::EAGAIN)) => {}
                // Its owner has passed it on.
                result => return result,
            }
        }
        Ok(0)
    }

    /// Passes a mutex with priority inheritance to the thread that has waited longest.
    fn unlock_owned(&self, word: Word, at: u64) -> Answer {
        if self.int(at)? as u32 & OWNER != self.number as u32 {
            return Err(Errno(libc::EPERM));
        }
        let sleepers = self.process.host.sleepers.borrow();
        let next = sleepers.at.get(&word).into_iter().flatten().find(|next| !next.thread.process.is_over());
        self.put_int(at, next.map_or(0, |next| next.thread.number | WAITERS as i32));
        drop(sleepers);
        self.wake_word(word, 1, ANY);
        Ok(0)
    }
}

/// What `FUTEX_WAKE_OP` makes of the value `old`, and whether its comparison holds.
fn operate(encoded: u32, old: i32) -> Answer<(i32, bool)> {
    // Two signed numbers of 12 bits.
    let (mut operand, compared) = ((encoded << 8) as i32 >> 20, (encoded << 20) as i32 >> 20);
    if encoded >> 31 == 1 {
        operand = 1 << (operand & 31);
    }
    let changed = [operand, old.wrapping_add(operand), old | operand, old & !operand, old ^ operand];
    let holds =
        [old == compared, old != compared, old < compared, old <= compared, old > compared, old >= compared];
    let chosen = changed.get((encoded >> 28 & 7) as usize).zip(holds.get((encoded >> 24 & 15) as usize));
    chosen.map(|(changed, holds)| (*changed, *holds)).ok_or(Errno(libc::ENOSYS))
}

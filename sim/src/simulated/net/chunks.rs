//! The bytes of one direction of a connection: received but not read, then in flight, then not sent.
//!
//! They share a queue, because they only move from one state to the next.

use super::link::damaged;
use bytes::Bytes;
use std::collections::VecDeque;

#[derive(Default)]
pub(super) struct Chunks {
    /// No chunk is empty, or in two states.
    all: VecDeque<Bytes>,
    /// Number of chunks that weren't sent.
    unsent: usize,
    unsent_bytes: usize,
    in_flight_bytes: usize,
    received_bytes: usize,
}

impl Chunks {
    pub(super) fn unsent_bytes(&self) -> usize {
        self.unsent_bytes
    }

    pub(super) fn in_flight_bytes(&self) -> usize {
        self.in_flight_bytes
    }

    pub(super) fn received_bytes(&self) -> usize {
        self.received_bytes
    }

    pub(super) fn write(&mut self, bytes: Bytes) {
        if !bytes.is_empty() {
            self.unsent += 1;
            self.unsent_bytes += bytes.len();
            self.all.push_back(bytes);
        }
    }

    /// Sends up to `length` bytes, and returns their number.
    pub(super) fn send(&mut self, length: usize) -> usize {
        let length = length.min(self.unsent_bytes);
        let mut room = length;
        while room > 0 {
            let index = self.all.len() - self.unsent;
            let chunk = &mut self.all[index];
            if chunk.len() > room {
                let part = chunk.split_to(room);
                self.all.insert(index, part);
                break;
            }
            room -= chunk.len();
            self.unsent -= 1;
        }
        self.unsent_bytes -= length;
        self.in_flight_bytes += length;
        length
    }

    /// The first `length` bytes in flight, which were sent together, arrive.
    pub(super) fn arrive(&mut self, length: usize) {
        assert!(length <= self.in_flight_bytes, "only bytes in flight arrive");
        self.in_flight_bytes -= length;
        self.received_bytes += length;
    }

    /// A copy of `length` bytes in flight, after the first `skipped` ones.
    pub(super) fn in_flight(&self, skipped: usize, length: usize) -> Bytes {
        let (mut skipped, mut copy) = (self.received_bytes + skipped, Vec::with_capacity(length));
        for chunk in &self.all {
            let rest = chunk.get(skipped..).unwrap_or_default();
            copy.extend_from_slice(&rest[..rest.len().min(length - copy.len())]);
            skipped = skipped.saturating_sub(chunk.len());
        }
        copy.into()
    }

    /// The first received bytes.
    pub(super) fn peek(&self) -> Option<&Bytes> {
        self.all.front().filter(|_| self.received_bytes > 0)
    }

    /// Reads at most `most` received bytes.
    pub(super) fn read(&mut self, most: usize) -> Option<Bytes> {
        if self.received_bytes == 0 {
            return None;
        }
        let first = self.all.front_mut()?;
        let bytes = if first.len() <= most { self.all.pop_front()? } else { first.split_to(most) };
        assert!(bytes.len() <= self.received_bytes, "a chunk arrives whole");
        self.received_bytes -= bytes.len();
        debug_assert!(
            !self.all.is_empty() || self.unsent_bytes + self.in_flight_bytes + self.received_bytes == 0,
            "all bytes that are counted are in a chunk"
        );
        Some(bytes)
    }

    /// Flips a bit of the `length` bytes that were sent last.
    pub(super) fn damage(&mut self, length: usize, bit: u64) {
        let mut behind = length as u64 * 8 - bit;
        let sent = self.all.len() - self.unsent;
        for chunk in self.all.range_mut(..sent).rev() {
            let bits = chunk.len() as u64 * 8;
            if behind <= bits {
                *chunk = damaged(chunk, bits - behind);
                return;
            }
            behind -= bits;
        }
    }

    pub(super) fn drop_unsent(&mut self) {
        self.all.truncate(self.all.len() - self.unsent);
        (self.unsent, self.unsent_bytes) = (0, 0);
    }

    /// Also drops what wasn't sent.
    pub(super) fn drop_in_flight(&mut self) {
        self.drop_unsent();
        while self.in_flight_bytes > 0 {
            let last = self.all.pop_back().expect("the bytes in flight are here");
            self.in_flight_bytes -= last.len();
        }
    }

    pub(super) fn drop_received(&mut self) {
        while self.read(usize::MAX).is_some() {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[derive(Clone, Debug)]
    enum Step {
        Write(usize),
        Send(usize),
        Arrive,
        Read(usize),
        Damage,
        DropUnsent,
        DropInFlight,
        DropReceived,
    }

    fn step() -> impl Strategy<Value = Step> {
        let length = 0..9_usize;
        prop_oneof![
            8 => length.clone().prop_map(Step::Write),
            8 => length.clone().prop_map(Step::Send),
            8 => Just(Step::Arrive),
            8 => length.prop_map(Step::Read),
            1 => Just(Step::Damage),
            1 => Just(Step::DropUnsent),
            1 => Just(Step::DropInFlight),
            1 => Just(Step::DropReceived),
        ]
    }

    proptest! {
        #[test]
        fn bytes_move_like_through_three_queues(steps in prop::collection::vec(step(), 0..60)) {
            let mut chunks = Chunks::default();
            let [mut unsent, mut in_flight, mut received] = [const { Vec::<u8>::new() }; 3];
            let mut segments = VecDeque::new();
            let mut next = 0_u8;
            for step in steps {
                match step {
                    Step::Write(length) => {
                        let bytes: Vec<u8> = (0..length).map(|_| { next = next.wrapping_add(1); next }).collect();
                        unsent.extend(&bytes);
                        chunks.write(bytes.into());
                    }
                    Step::Send(length) => {
                        let sent = chunks.send(length);
                        prop_assert_eq!(sent, length.min(unsent.len()));
                        in_flight.extend(unsent.drain(..sent));
                        segments.extend((sent > 0).then_some(sent));
                    }
                    Step::Arrive => {
                        let length = segments.pop_front().unwrap_or(0);
                        chunks.arrive(length);
                        received.extend(in_flight.drain(..length));
                    }
                    Step::Read(most) => {
                        let read = chunks.read(most.max(1));
                        prop_assert_eq!(read.is_none(), received.is_empty());
                        let read = read.unwrap_or_default();
                        prop_assert!(read.len() <= most.max(1));
                        prop_assert_eq!(&*read, &received.drain(..read.len()).collect::<Vec<_>>());
                    }
                    Step::Damage => {
                        if let Some(last) = segments.back() {
                            chunks.damage(*last, 3);
                            let first = in_flight.len() - last;
                            in_flight[first] ^= 1 << 3;
                        }
                    }
                    Step::DropUnsent => {
                        chunks.drop_unsent();
                        unsent.clear();
                    }
                    Step::DropInFlight => {
                        chunks.drop_in_flight();
                        unsent.clear();
                        in_flight.clear();
                        segments.clear();
                    }
                    Step::DropReceived => {
                        chunks.drop_received();
                        received.clear();
                    }
                }
                prop_assert_eq!(chunks.peek().is_none(), received.is_empty());
                let bytes = (chunks.unsent_bytes(), chunks.in_flight_bytes(), chunks.received_bytes());
                prop_assert_eq!(bytes, (unsent.len(), in_flight.len(), received.len()));
            }
        }
    }
}

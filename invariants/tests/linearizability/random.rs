//! Small histories of clients of a real sequential object, drawn from bytes. Some clients lose replies or
//! crash, and some histories have a wrong answer.

use crate::counter::{Counter, CounterCall, CounterReturn};
use hogwash_invariants::linearizability::models::{Register, RegisterCall, RegisterReturn};
use hogwash_invariants::linearizability::{History, HistoryOf, Interval, Model};

/// A source of random bytes; zeros at the end.
pub(crate) struct Draw<'b> {
    bytes: std::slice::Iter<'b, u8>,
}

impl<'b> Draw<'b> {
    pub(crate) fn new(bytes: &'b [u8]) -> Self {
        Self { bytes: bytes.iter() }
    }

    pub(crate) fn below(&mut self, bound: u8) -> u8 {
        self.bytes.next().copied().unwrap_or_default() % bound
    }

    fn is_over(&self) -> bool {
        self.bytes.len() == 0
    }
}

/// A model with random calls that can be executed.
pub(crate) trait Object: Model {
    /// A random call; `number` is unique.
    fn draw_call(&self, draw: &mut Draw<'_>, number: u8) -> Self::Call;

    /// A possible answer, right or wrong.
    fn draw_return(&self, call: &Self::Call, draw: &mut Draw<'_>) -> Self::Return;

    /// The right answer in `state`.
    fn answer(&self, state: &Self::State, call: &Self::Call) -> Self::Return;
}

struct Client<M: Model> {
    operation: usize,
    call: M::Call,
    effect: Option<M::Return>,
}

/// A history of at most `operations_max` operations, with up to four concurrent clients.
pub(crate) fn history<M: Object>(object: &M, bytes: &[u8], operations_max: usize) -> HistoryOf<M> {
    let mut draw = Draw::new(bytes);
    let mut intervals: Vec<Interval<M::Call, M::Return>> = Vec::new();
    let mut objects: Vec<(M::Key, M::State)> = Vec::new();
    let mut clients: [Option<Client<M>>; 4] = [None, None, None, None];
    let mut time = 0;
    // Some histories lose many replies.
    let luck = [3, 6, 20][usize::from(draw.below(3))];
    while !draw.is_over() {
        time += 1;
        let client = &mut clients[usize::from(draw.below(4))];
        match client.take() {
            None if intervals.len() < operations_max => {
                let number = u8::try_from(intervals.len()).expect("histories are small");
                let call = object.draw_call(&mut draw, number);
                *client = Some(Client { operation: intervals.len(), call: call.clone(), effect: None });
                intervals.push(Interval { call, returned: None, called_at: time, returned_at: None });
            }
            None => {}
            Some(Client { operation, call, effect: None }) => {
                if draw.below(luck) == 0 {
                    // It crashes without effect.
                    continue;
                }
                let state = state_of(object, &mut objects, &call);
                let answer = object.answer(state, &call);
                let next = object.step(state, &call, Some(&answer)).into_iter().next();
                *state = next.expect("what an object answers is a step");
                *client = Some(Client { operation, call, effect: Some(answer) });
            }
            Some(Client { operation, effect, .. }) => match draw.below(luck) {
                // It crashes after its effect, or its answer is lost.
                0 => {}
                1 => intervals[operation].returned_at = Some(time),
                _ => {
                    intervals[operation].returned_at = Some(time);
                    intervals[operation].returned = effect;
                }
            },
        }
    }
    for _ in 0..draw_wrong(bytes) {
        let wrong = Draw::new(&bytes[bytes.len() / 2..]).below(u8::MAX);
        let index = usize::from(wrong) % intervals.len().max(1);
        if let Some(interval) = intervals.get_mut(index).filter(|interval| interval.returned.is_some()) {
            interval.returned =
                Some(object.draw_return(&interval.call, &mut Draw::new(&bytes[bytes.len() / 3..])));
        }
    }
    History::from_intervals(intervals).expect("time goes on")
}

/// The number of wrong answers.
fn draw_wrong(bytes: &[u8]) -> u8 {
    bytes.last().map_or(0, |last| last % 2)
}

fn state_of<'s, M: Object>(
    object: &M,
    objects: &'s mut Vec<(M::Key, M::State)>,
    call: &M::Call,
) -> &'s mut M::State {
    let key = object.key(call);
    let index = objects.iter().position(|(other, _)| *other == key).unwrap_or_else(|| {
        let initial = object.initial(&key);
        objects.push((key, initial));
        objects.len() - 1
    });
    &mut objects[index].1
}

/// A register with few values, so that many writes are equal.
impl Object for Register<u8> {
    fn draw_call(&self, draw: &mut Draw<'_>, _: u8) -> RegisterCall<u8> {
        match draw.below(5) {
            0 | 1 => RegisterCall::Read,
            2 | 3 => RegisterCall::Write(draw.below(3)),
            _ => RegisterCall::CompareAndSet {
                expected: Some(draw.below(4)).filter(|value| *value < 3),
                new: draw.below(3),
            },
        }
    }

    fn draw_return(&self, call: &RegisterCall<u8>, draw: &mut Draw<'_>) -> RegisterReturn<u8> {
        match call {
            RegisterCall::Read => RegisterReturn::Value(Some(draw.below(4)).filter(|value| *value < 3)),
            RegisterCall::Write(_) => RegisterReturn::Written,
            RegisterCall::CompareAndSet { .. } => {
                [RegisterReturn::Exchanged, RegisterReturn::Kept][usize::from(draw.below(2))].clone()
            }
        }
    }

    fn answer(&self, state: &Option<u8>, call: &RegisterCall<u8>) -> RegisterReturn<u8> {
        match call {
            RegisterCall::Read => RegisterReturn::Value(*state),
            RegisterCall::Write(_) => RegisterReturn::Written,
            RegisterCall::CompareAndSet { expected, .. } if expected == state => RegisterReturn::Exchanged,
            RegisterCall::CompareAndSet { .. } => RegisterReturn::Kept,
        }
    }
}

/// A register to which each value is written once, so that reads identify their writes.
impl Object for Register<u16> {
    fn draw_call(&self, draw: &mut Draw<'_>, number: u8) -> RegisterCall<u16> {
        let new = u16::from(number) + 1;
        match draw.below(6) {
            0..3 => RegisterCall::Read,
            3 | 4 => RegisterCall::Write(new),
            _ => {
                let back = u16::from(draw.below(4)) + 1;
                RegisterCall::CompareAndSet {
                    expected: new.checked_sub(back).filter(|value| *value > 0),
                    new,
                }
            }
        }
    }

    fn draw_return(&self, call: &RegisterCall<u16>, draw: &mut Draw<'_>) -> RegisterReturn<u16> {
        match call {
            RegisterCall::Read => {
                RegisterReturn::Value(Some(u16::from(draw.below(9))).filter(|value| *value > 0))
            }
            RegisterCall::Write(_) => RegisterReturn::Written,
            RegisterCall::CompareAndSet { .. } => RegisterReturn::Exchanged,
        }
    }

    fn answer(&self, state: &Option<u16>, call: &RegisterCall<u16>) -> RegisterReturn<u16> {
        match call {
            RegisterCall::Read => RegisterReturn::Value(*state),
            RegisterCall::Write(_) => RegisterReturn::Written,
            RegisterCall::CompareAndSet { expected, .. } if expected == state => RegisterReturn::Exchanged,
            RegisterCall::CompareAndSet { .. } => RegisterReturn::Kept,
        }
    }
}

impl Object for Counter {
    fn draw_call(&self, draw: &mut Draw<'_>, _: u8) -> CounterCall {
        match draw.below(3) {
            0 => CounterCall::Read,
            _ => CounterCall::Add(i64::from(draw.below(4)) - 1),
        }
    }

    fn draw_return(&self, call: &CounterCall, draw: &mut Draw<'_>) -> CounterReturn {
        match call {
            CounterCall::Add(_) if draw.below(2) == 0 => CounterReturn::Added,
            _ => CounterReturn::Sum(i64::from(draw.below(7)) - 2),
        }
    }

    fn answer(&self, state: &i64, call: &CounterCall) -> CounterReturn {
        match call {
            // Some additions return the sum.
            CounterCall::Add(2) => CounterReturn::Sum(*state + 2),
            CounterCall::Add(_) => CounterReturn::Added,
            CounterCall::Read => CounterReturn::Sum(*state),
        }
    }
}

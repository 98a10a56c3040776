//! A counter, whose histories are hard for the searches.

use hogwash_invariants::linearizability::{Effect, Model};

/// A counter, initially zero. Sums wrap around.
///
/// Reads that are concurrent with many additions make the check hard (it is the subset-sum problem), so let
/// additions return the sum if you can.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Counter;

/// A call to a counter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum CounterCall {
    /// Adds this much.
    Add(i64),
    /// Reads the sum.
    Read,
}

/// A counter's answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum CounterReturn {
    /// To an addition that doesn't return the sum.
    Added,
    /// To a read: the sum. To an addition: the new sum.
    Sum(i64),
}

impl Model for Counter {
    type Call = CounterCall;
    type Return = CounterReturn;
    type State = i64;
    type Key = ();
    type Next = Option<i64>;

    fn initial(&self, (): &()) -> i64 {
        0
    }

    fn key(&self, _: &CounterCall) {}

    fn step(&self, state: &i64, call: &CounterCall, returned: Option<&CounterReturn>) -> Option<i64> {
        let (after, is_silent) = match call {
            CounterCall::Add(amount) => (state.wrapping_add(*amount), true),
            CounterCall::Read => (*state, false),
        };
        let is_answered = match returned {
            None => true,
            Some(CounterReturn::Added) => is_silent,
            Some(CounterReturn::Sum(sum)) => *sum == after,
        };
        is_answered.then_some(after)
    }

    fn effect(&self, call: &CounterCall, _: Option<&CounterReturn>) -> Effect {
        match call {
            CounterCall::Add(_) => Effect::Depends,
            CounterCall::Read => Effect::Observes,
        }
    }
}

//! Encodes what a branch sends to its trunk. Both are the same program, so nothing is ever malformed.

use crate::expectation::Expectation;
use crate::runner::{LawReport, RunReport};
use invariants::Finding;
use invariants::books::Books;
use invariants::outage::Outage;
use sim::coverage::{Case, Coverage, Moment, Step};
use sim::history::{Event, Fact, NodeIndex, Wire};
use sim::plan::Plan;
use sim::world::{CutOff, LostFile, PowerLoss};
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

pub(super) fn put_event(event: &Event) -> Vec<u8> {
    let mut bytes = Vec::new();
    event.send(&mut bytes);
    bytes
}

pub(super) fn take_event(mut bytes: &[u8]) -> Event {
    Sent::receive(&mut bytes)
}

/// The two functions for a report, which send these fields and its laws.
macro_rules! report {
    ($($field:ident)*) => {
        pub(super) fn put_report(report: &RunReport) -> Vec<u8> {
            let mut bytes = Vec::new();
            Vec::from_iter(report.laws.iter().map(|law| (law.law.name, (law.finding.clone(), law.named)))).send(&mut bytes);
            $(report.$field.send(&mut bytes);)*
            bytes
        }

        pub(super) fn take_report(mut bytes: &[u8], plan: &Plan) -> RunReport {
            let laws = Vec::receive(&mut bytes).into_iter().map(|sent| law_report(sent, plan)).collect();
            $(let $field = Sent::receive(&mut bytes);)*
            RunReport { plan: plan.clone(), wall: Duration::ZERO, laws, stored: None, unstored: None, $($field),* }
        }
    };
}

report!(digest events messages simulated_ns busy_ns nothing_served is_error outage power_losses coverage cut_off trace books);

fn law_report((name, (finding, named)): (String, (Finding, bool)), plan: &Plan) -> LawReport {
    let law = invariants::laws_of(&plan.stack).find(|law| law.name == name).expect("a law of this stack");
    let expected = Expectation::of_plan(plan.expect.get(law.name));
    LawReport { law, judgement: expected.judge(finding.verdict), finding, expected, named }
}

trait Sent {
    fn send(&self, bytes: &mut Vec<u8>);
    fn receive(bytes: &mut &[u8]) -> Self;
}

macro_rules! as_in_histories {
    ($($type:ty),*) => {$(
        impl Sent for $type {
            fn send(&self, bytes: &mut Vec<u8>) {
                self.put(bytes);
            }

            fn receive(bytes: &mut &[u8]) -> Self {
                Wire::take(bytes).expect("a branch has sent it")
            }
        }
    )*};
}

as_in_histories!(bool, u64, String, NodeIndex, Fact, sim::secrets::Learned);

macro_rules! by_fields {
    ($($type:ident { $($field:ident)* })*) => {$(
        impl Sent for $type {
            fn send(&self, bytes: &mut Vec<u8>) {
                $(self.$field.send(bytes);)*
            }

            fn receive(bytes: &mut &[u8]) -> Self {
                Self { $($field: Sent::receive(bytes)),* }
            }
        }
    )*};
}

by_fields! {
    Case { table row column }
    Coverage { statics marks faults files names cases moments has_threads assertions learned }
    Event { at_ns node fact }
    LostFile { path bytes is_gone }
    Moment { at_ns node step }
    Outage { from_ns to_ns sent failed is_over }
    PowerLoss { at_ns node files }
}

/// Types that are sent as a run of bytes, each with the way there and back.
macro_rules! as_bytes {
    ($($type:ty: |$value:ident| $there:expr, |$run:ident| $back:expr;)*) => {$(
        impl Sent for $type {
            fn send(&self, bytes: &mut Vec<u8>) {
                let $value = self;
                let run: &[u8] = $there;
                (run.len() as u64).send(bytes);
                bytes.extend_from_slice(run);
            }

            fn receive(bytes: &mut &[u8]) -> Self {
                let length = u64::receive(bytes) as usize;
                let $run = bytes.split_off(..length).expect("a branch has sent it");
                $back
            }
        }
    )*};
}

as_bytes! {
    &'static str: |text| text.as_bytes(), |run| interned(&String::from_utf8_lossy(run));
    Arc<Vec<u8>>: |trace| trace, |run| Arc::new(run.to_vec());
    Books: |books| &serde_json::to_vec(books).expect("plain data"), |run| serde_json::from_slice(run).expect("books");
    Finding: |finding| &serde_json::to_vec(finding).expect("plain data"), |run| serde_json::from_slice(run).expect("a finding");
    PathBuf: |path| path.as_os_str().as_bytes(), |run| OsStr::from_bytes(run).into();
}

/// Leaks each of the program's constant texts once.
fn interned(text: &str) -> &'static str {
    static ALL: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());
    let mut all = ALL.lock().unwrap_or_else(PoisonError::into_inner);
    let kept = all.get(text).copied().unwrap_or_else(|| text.to_owned().leak());
    all.insert(kept);
    kept
}

macro_rules! as_lists {
    ($($type:ty $(: $bound:ident)?),*) => {$(
        impl<T: Sent $(+ $bound)?> Sent for $type {
            fn send(&self, bytes: &mut Vec<u8>) {
                (self.len() as u64).send(bytes);
                self.iter().for_each(|item| item.send(bytes));
            }

            fn receive(bytes: &mut &[u8]) -> Self {
                (0..u64::receive(bytes)).map(|_| T::receive(bytes)).collect()
            }
        }
    )*};
}

as_lists!(Vec<T>, BTreeSet<T>: Ord);

impl<K: Sent + Ord + Clone, V: Sent + Clone> Sent for BTreeMap<K, V> {
    fn send(&self, bytes: &mut Vec<u8>) {
        Vec::from_iter(self.clone()).send(bytes);
    }

    fn receive(bytes: &mut &[u8]) -> Self {
        Self::from_iter(Vec::receive(bytes))
    }
}

impl<A: Sent, B: Sent> Sent for (A, B) {
    fn send(&self, bytes: &mut Vec<u8>) {
        self.0.send(bytes);
        self.1.send(bytes);
    }

    fn receive(bytes: &mut &[u8]) -> Self {
        (A::receive(bytes), B::receive(bytes))
    }
}

impl<T: Sent> Sent for Option<T> {
    fn send(&self, bytes: &mut Vec<u8>) {
        self.is_some().send(bytes);
        self.iter().for_each(|value| value.send(bytes));
    }

    fn receive(bytes: &mut &[u8]) -> Self {
        bool::receive(bytes).then(|| T::receive(bytes))
    }
}

impl Sent for CutOff {
    fn send(&self, bytes: &mut Vec<u8>) {
        match self {
            Self::Stopped => true.send(bytes),
            Self::Polls => false.send(bytes),
        }
    }

    fn receive(bytes: &mut &[u8]) -> Self {
        if bool::receive(bytes) { Self::Stopped } else { Self::Polls }
    }
}

impl Sent for Step {
    fn send(&self, bytes: &mut Vec<u8>) {
        let parts = match self {
            Self::Call { name, file, returned } => (*name, Some((file.clone(), *returned))),
            Self::Mark(mark) => (*mark, None),
        };
        parts.send(bytes);
    }

    fn receive(bytes: &mut &[u8]) -> Self {
        match Sent::receive(bytes) {
            (name, Some((file, returned))) => Self::Call { name, file, returned },
            (mark, None) => Self::Mark(mark),
        }
    }
}

//! Lists the experiments for a recording, the likeliest to show a bug first.

mod steps;

use super::Lab;
use super::circumstances::Prelude;
use super::generators::{BURST, TEXTS, later_amounts};
use super::races::hold_points;
use super::rivals::{rows, texts};
use super::strikes::Fault;
use crate::Experiment;
use crate::observe::operations::{Access, Operation};
use crate::observe::recording::Exchange;
use crate::observe::step::{Kind as StepKind, Step};
use crate::requests::{self, vary};
use invariants::outcomes::Change;
use sim::history::Digest;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

/// From this rank on, an experiment is made only on request.
const RARE: usize = 9;
/// The rank of a fault that makes no difference in this run's recording. Another run may have listed it, since jobs vary in their steps.
const SPARE: usize = 1000;
/// The most operations that get a burst without `--all`.
const BURSTS_MAX: usize = 3;

#[derive(Clone, Debug)]
pub(super) enum Kind {
    AtOnce,
    OtherValues,
    AtOnceLater,
    Scarce,
    /// With the operation of this index.
    With(usize),
    /// Its job, with the operation of this index.
    During(usize),
    Twice,
    /// At the step with the second index, of the exchange with the first.
    Fault(usize, usize, Fault),
    /// At its last write, without its idempotency key.
    Keyless(Fault),
    Again,
    After(Prelude),
    Replicas,
    /// These exchanges come before and after it.
    Warm(Vec<usize>),
    Text(usize),
    /// With the exchange of this index.
    PartlyRefused(usize),
    Burst,
    Start,
    /// The team's own.
    Rules,
}

impl Kind {
    pub(super) fn other(&self) -> Option<usize> {
        if let Self::With(other) | Self::During(other) = self { Some(*other) } else { None }
    }
}

pub(super) struct Listed {
    pub(super) experiment: Experiment,
    pub(super) operation: usize,
    pub(super) kind: Kind,
    /// The lower, the more applications fail it.
    rank: usize,
}

impl Listed {
    /// Whether it is only made if it is named.
    pub(super) fn is_spare(&self) -> bool {
        self.rank >= SPARE
    }
}

/// The experiments with one operation.
struct Lister<'a> {
    lab: &'a Lab,
    index: usize,
    operation: &'a Operation,
    all: Vec<Listed>,
    /// What has been asked of the operations with longer paths, and stands for all: a role, a link or a store.
    once: &'a RefCell<BTreeSet<String>>,
}

/// Each operation gets its first experiments before any gets many.
pub(super) fn all(lab: &Lab) -> Vec<Listed> {
    let (mut all, mut asked, once) = (Vec::new(), BTreeSet::new(), RefCell::default());
    let mut operations = Vec::from_iter(lab.operations.all.iter().enumerate());
    // The more lasting steps a request has, the more can go wrong.
    operations.sort_by_key(|(_, operation)| {
        let exchange = lab.exchange(operation.exchanges[0]);
        (
            !exchange.label.timer.is_zero(),
            std::cmp::Reverse(exchange.path.iter().filter(|step| step.is_lasting).count()),
        )
    });
    for (index, operation) in operations {
        let mut lister = Lister { lab, index, operation, all: Vec::new(), once: &once };
        lister.of_itself();
        (0..lab.operations.all.len()).for_each(|other| lister.of_pair(other));
        lister.of_steps(&mut asked);
        if operation.is_write {
            lister.of_circumstances();
            lister.of_values();
        }
        all.append(&mut lister.all);
    }
    all.sort_by_key(|listed| listed.rank);
    let mut counts = BTreeMap::<usize, usize>::new();
    for listed in all.iter_mut().filter(|listed| !listed.is_spare()) {
        // A pair counts for the operation that has had less.
        let operations = [listed.operation].into_iter().chain(listed.kind.other());
        let least = operations.min_by_key(|operation| counts.get(operation).copied()).unwrap_or_default();
        let count = counts.entry(least).or_default();
        (listed.rank, *count) = ((listed.rank + *count).min(SPARE - 1), *count + 1);
    }
    all.sort_by_key(|listed| listed.rank);
    all
}

impl<'a> Lister<'a> {
    fn add(&mut self, kind: Kind, rank: usize, id: &str, question: &str) -> &mut Experiment {
        let name = &self.operation.name;
        let experiment = Experiment {
            id: format!("{name}:{id}"),
            question: format!("{name}: {question}"),
            is_rare: rank >= RARE,
            steps: self.steps(kind.other()),
            ..Experiment::default()
        };
        let at = self.all.len();
        self.all.push(Listed { experiment, operation: self.index, kind, rank });
        &mut self.all[at].experiment
    }

    /// A digest of the steps of this operation and of the `other`. Those of a queue library vary with timing.
    fn steps(&self, other: Option<usize>) -> String {
        let operations =
            [self.operation].into_iter().chain(other.map(|index| &self.lab.operations.all[index]));
        let steps =
            operations.flat_map(|operation| self.exchanges(operation)).flat_map(|exchange| &exchange.path);
        let own = steps
            .filter(|step| !step.is_background || !matches!(step.kind, StepKind::Message | StepKind::Take));
        let keys = BTreeSet::from_iter(own.map(|step| (&step.key, step.is_lasting)));
        Digest::of(format!("{keys:?}").as_bytes()).to_string()[..8].to_owned()
    }

    fn exchanges(&self, operation: &'a Operation) -> impl Iterator<Item = &'a Exchange> + use<'a> {
        let exchanges = &self.lab.operations.exchanges;
        operation.exchanges.iter().map(move |index| &exchanges[*index])
    }

    fn access(&self, operation: &Operation) -> Access {
        let all = || operation.exchanges.iter().map(|index| &self.lab.operations.accesses[*index]);
        Access {
            reads: all().flat_map(|one| one.reads.clone()).collect(),
            writes: all().flat_map(|one| one.writes.clone()).collect(),
        }
    }

    fn of_itself(&mut self) {
        let (access, request) = (
            self.access(self.operation),
            &self.lab.operations.exchanges[self.operation.exchanges[0]].request,
        );
        if !self.operation.is_write {
            return;
        }
        let name = self.operation.name.clone();
        let old = |ids: &[&str]| Vec::from_iter(ids.iter().map(|id| format!("{name}:{id}")));
        // A request that never reads what it writes can't tell whether another came first.
        let later = if access.reads.is_disjoint(&access.writes) { 6 } else { 0 };
        self.add(Kind::AtOnce, later, "at-once", "equal requests come at once").aliases =
            old(&["same-key", "stalled"]);
        let has_values = vary::values(request).iter().any(|(place, _)| matches!(place, vary::Place::Body(_)));
        if has_values || self.operation.exchanges.len() > 1 {
            self.add(
                Kind::OtherValues,
                later + 3,
                "other-values",
                "two come at once, with different values",
            )
            .aliases = old(&["halves", "crossed", "apart:"]);
        }
        self.add(
            Kind::AtOnceLater,
            later + 3,
            "at-once-later",
            "equal requests come at once, after an earlier one",
        );
        self.add(Kind::Scarce, later + 4, "scarce", "equal requests come at once, with enough for one")
            .aliases = old(&["large", "other-users", "last-credit"]);
        if requests::key_header(request).is_some() || ["DELETE", requests::RUN].contains(&&*request.method) {
            self.add(Kind::Twice, 4, "twice", "it is sent again").aliases = old(&["repeated"]);
        }
    }

    fn of_pair(&mut self, index: usize) {
        let (own, other) = (self.operation, &self.lab.operations.all[index]);
        let (mine, theirs) = (self.access(own), self.access(other));
        let has_job_race =
            |exchange: &Exchange| !hold_points(self.lab, &exchange.path, &theirs, true).is_empty();
        // It makes a thing of its own, from no other.
        let only_adds = |operation: &'a Operation| {
            let adds = |index: &usize| {
                self.lab.exchange(*index).entries.iter().all(|entry| entry.change == Change::Added)
                    && self.lab.makers(&[*index]).is_empty()
            };
            operation.is_write && operation.exchanges.iter().all(adds)
        };
        let is_apart = only_adds(own) || only_adds(other);
        let is_later = other.exchanges.last() > own.exchanges.first()
            || index == self.index
            || self.lab.for_timed(own.exchanges[0], other).is_some();
        if other.is_write && is_later && self.exchanges(own).any(has_job_race) {
            self.add(
                Kind::During(index),
                if only_adds(other) && index != self.index { RARE } else { 2 },
                &format!("during:{}", other.name),
                &format!("{} comes while its job runs", other.name),
            )
            .aliases = match index == self.index {
                true => vec![format!("{}:overtaken:", own.name)],
                false => vec![format!("{}:when-due:{}", own.name, other.name)],
            };
        }
        let reads_of = |one: &Access, other: &Access| !one.reads.is_disjoint(&other.writes);
        let (i_read, they_read) = (reads_of(&mine, &theirs), reads_of(&theirs, &mine));
        if index <= self.index || !(own.is_write || other.is_write) || !(i_read || they_read) {
            return;
        }
        let removes = |operation| {
            self.exchanges(operation)
                .flat_map(|one| &one.entries)
                .any(|entry| matches!(entry.change, Change::Removed(_)))
        };
        let own_rows = BTreeSet::from_iter(self.exchanges(own).flat_map(rows));
        let shares_row = self.exchanges(other).flat_map(rows).any(|row| own_rows.contains(&row));
        let rank = match (i_read && they_read, mine.writes.is_disjoint(&theirs.writes)) {
            (true, false) => 1,
            (true, true) | (false, false) => 3,
            // What only one of them reads puts them in an order, unless a removal cascades or they take several steps.
            _ if i_read && removes(other) || they_read && removes(own) => 4,
            _ => RARE,
        };
        let rank = rank + usize::from(!shares_row) + 3 * usize::from(is_apart);
        let both = |kind| {
            [format!("{}:{kind}:{}", other.name, own.name), format!("{}:{kind}:{}", own.name, other.name)]
        };
        let aliases = ["with", "after", "late-read"].map(both).concat();
        self.add(
            Kind::With(index),
            rank,
            &format!("with:{}", other.name),
            &format!("{} comes for the same thing at once", other.name),
        )
        .aliases = aliases;
    }

    /// Whether no other operation has got the experiment `id`.
    fn is_first(&self, id: &str) -> bool {
        self.once.borrow_mut().insert(id.to_owned())
    }

    /// What must not matter to a request.
    fn of_circumstances(&mut self) {
        let (lab, first) = (self.lab, self.operation.exchanges[0]);
        let (exchange, reads) = (lab.exchange(first), lab.reads_after(first));
        let has_replicas = lab.application.replicas(exchange.server.as_ref()).len() > 1;
        let rank = if has_replicas && !reads.is_empty() { 4 } else { RARE };
        let is_logout = reads.iter().any(|read| lab.exchange(*read).response.status == 401);
        self.add(Kind::Replicas, rank, "plain", "it is read back at each replica")
            .aliases
            .extend(is_logout.then(|| "logout".to_owned()));
        if lab.rules.get(&self.operation.name).is_some_and(|rules| !rules.is_empty()) {
            self.add(Kind::Rules, 0, "rules", "it has the effects of its rules");
        }
        let (makers, updates) =
            (lab.makers(&[first]), exchange.entries.iter().any(|entry| entry.change != Change::Added));
        if updates && !makers.is_empty() {
            let is_update = ["PUT", "PATCH"].contains(&exchange.request.method.as_str());
            if !reads.is_empty() {
                self.add(
                    Kind::Warm(reads),
                    if is_update { 4 } else { 7 },
                    "after-reads",
                    "its things were read before",
                );
            }
            let own = &self.operation.name;
            for user in
                lab.operations.all.iter().filter(|user| is_update && user.is_write && user.name != *own)
            {
                let uses = |index: &usize| {
                    makers.iter().any(|maker| maker < index && lab.makes_for(*maker, *index))
                        && !lab.operations.accesses[*index]
                            .reads
                            .is_disjoint(&lab.operations.accesses[first].writes)
                        && lab.exchange(*index).request.method == "POST"
                };
                if let Some(later) = user.exchanges.iter().copied().find(uses) {
                    let (id, question) =
                        (format!("before:{}", user.name), format!("{} follows at each replica", user.name));
                    self.add(Kind::Warm(vec![later]), if has_replicas { 6 } else { 8 }, &id, &question);
                }
            }
        }
        let has_call = |step: &Step| matches!(step.kind, StepKind::HttpWrite | StepKind::Mail);
        if exchange.path.iter().any(has_call) {
            self.add(Kind::Again, 5, "again", "the same user sends another for the same things");
        }
        // A request that begins no transaction of its own is the one that an open one swallows.
        let is_in_sql = |step: &Step| step.is_sql && step.is_lasting && !step.is_background;
        if let Some(step) =
            exchange.path.iter().find(|step| is_in_sql(step)).filter(|_| !lab.refusable().is_empty())
        {
            let rank = if self.is_first(&format!("after-refusals:{}", step.is_commit())) { 6 } else { RARE };
            self.add(
                Kind::After(Prelude::Refusals),
                rank,
                "after-refusals",
                "it comes after refused requests",
            );
        }
    }

    /// Unusual values, and many requests.
    fn of_values(&mut self) {
        let (lab, first) = (self.lab, self.operation.exchanges[0]);
        let exchange = lab.exchange(first);
        // Without a job or a call, unusual text shows at once whether it is taken.
        let is_passed_on = exchange.path.iter().any(|step| step.is_background || step.is_http());
        for kind in (0..TEXTS).filter(|_| !texts(exchange).is_empty() && exchange.label.timer.is_zero()) {
            let (id, question) = (format!("odd-text:{kind}"), format!("it has unusual text ({})", kind + 1));
            self.add(Kind::Text(kind), if is_passed_on { [3, 7, 8, 4][kind] } else { RARE }, &id, &question);
        }
        if let Some(index) =
            self.operation.exchanges.iter().find(|index| !later_amounts(lab.exchange(**index)).is_empty())
        {
            self.add(
                Kind::PartlyRefused(*index),
                4,
                "partly-refused",
                "there isn't enough of its second item",
            );
        }
        if let Some(step) = exchange.path.first().filter(|_| exchange.request.method == "POST") {
            let is_early = (0..BURSTS_MAX).any(|number| self.is_first(&format!("burst:{number}")));
            let question = format!("{BURST} requests come at once");
            self.add(Kind::Burst, if is_early { 6 } else { RARE }, "burst", &question).roles =
                vec![step.from.clone()];
        }
        let has_replicas = {
            let nodes = lab.application.wire.borrow().nodes.clone();
            nodes.iter().any(|node| !node.is_client() && lab.application.nodes(&node.role).len() > 1)
        };
        if has_replicas && lab.lesson.start.values().any(|rows| *rows > 0) && self.is_first("start") {
            let start = self.add(Kind::Start, 0, "", "");
            (start.id, start.question) =
                ("start".to_owned(), "all replicas start at the same time".to_owned());
        }
    }
}

//! Experiments without a fault.

use super::{Aim, Trial};
use crate::learned::{Behaviour, Learned};
use crate::rules::Count;
use crate::traffic::{Step, StepKind};
use std::collections::BTreeSet;
use users::{Numbers, ODD_TEXTS};

/// The number of requests in a burst: more than two usual pools have connections.
pub(crate) const BURST: usize = 24;
/// The most operations that race with one.
const RIVALS_MAX: usize = 4;

impl Learned {
    pub(super) fn of_requests(&self, index: usize, behaviour: &Behaviour) -> Vec<Aim> {
        let mut aims = vec![self.aim(index, Trial::Plain, "plain", "it is read back at each replica")];
        if self.is_timed(index) {
            aims.extend(self.of_timer(index, behaviour).into_iter().flatten());
            return aims;
        }
        if behaviour.has_text() {
            aims.extend((0..ODD_TEXTS).map(|kind| {
                let question = format!("it has unusual text ({})", kind + 1);
                self.aim(index, Trial::OddText(kind), &format!("odd-text:{kind}"), &question)
            }));
        }
        aims.extend(self.of_races(index, behaviour));
        aims.extend(self.of_lists(index, behaviour));
        aims.extend(self.of_sequences(index, behaviour));
        aims.extend(self.of_caches(index, behaviour));
        aims
    }

    fn of_timer(&self, index: usize, behaviour: &Behaviour) -> Option<Vec<Aim>> {
        let (usual, at) = (self.api.operations[index].timer?.usual, self.timed_step(index)?);
        let (step, mut aims) = (&behaviour.path[at], Vec::new());
        if self.nodes.get(&step.from) > Some(&1) {
            let question = format!("one {} is so slow that another finds it due too", step.from);
            let aim = self.aim(index, Trial::SlowWorker(at), "slow-worker", &question);
            aims.push(Aim { roles: vec![step.from.clone()], has_fault: true, ..aim });
        }
        let is_action = |other: usize| self.api.operations[other].parents == [usual] && !self.is_timed(other);
        let actions = self.writes().filter(|(other, _, action)| is_action(*other) && action.is_seen());
        for (action, name, _) in actions.take(RIVALS_MAX) {
            let question = format!("{name} comes just as it is due");
            aims.push(self.aim(index, Trial::WhenDue(at, action), &format!("when-due:{name}"), &question));
        }
        Some(aims)
    }

    fn of_lists(&self, index: usize, behaviour: &Behaviour) -> Vec<Aim> {
        let takes = behaviour.counts().any(|(_, amount)| amount < 0);
        let (operation, mut aims) = (&self.api.operations[index], Vec::new());
        let has_two =
            if operation.lists_things() { takes } else { operation.has_two_sides() && !behaviour.is_once };
        if !(has_two && self.can_overlap(index)) {
            return aims;
        }
        if operation.lists_things() {
            let aim = self.aim(
                index,
                Trial::PartlyRefused,
                "partly-refused",
                "there isn't enough of its second item",
            );
            aims.push(Aim { has_fault: true, ..aim });
        }
        let first = |kind| behaviour.path.iter().position(|step| step.kind == kind && !step.is_background);
        if let Some(at) = first(StepKind::Sql).or(first(StepKind::Message)) {
            let question = "two come at once, with the same items in opposite orders";
            let aim = self.aim(index, Trial::Crossed(at), "crossed", question);
            aims.push(Aim { roles: vec![behaviour.path[at].from.clone()], ..aim });
        }
        aims
    }

    fn of_caches(&self, index: usize, behaviour: &Behaviour) -> Vec<Aim> {
        let (operations, ancestors) = (&self.api.operations, self.ancestors(index));
        let is_view = |read: &usize| {
            !operations[*read].is_write
                && operations[*read].parents.iter().any(|parent| ancestors.contains(parent))
        };
        let reads: Vec<usize> = (0..operations.len()).filter(is_view).collect();
        let has_same_path = |read: &usize| operations[*read].path() == operations[index].path();
        let changes_views = !behaviour.changes.is_empty() || reads.iter().any(has_same_path);
        if reads.is_empty() || !changes_views || !self.can_overlap(index) {
            return Vec::new();
        }
        let mut aims = vec![self.aim(index, Trial::AfterReads, "after-reads", "its things were read before")];
        let invalidates = |fill: &Step| {
            fill.kind == StepKind::Message
                && behaviour.path.iter().any(|step| step.to == fill.to && !step.is_background)
        };
        aims.extend(reads.into_iter().filter_map(|read| {
            let (name, path) = (&operations[read].name, &self.behaviours[read].path);
            let at = path.iter().position(invalidates)?;
            let Step { from, to, words, .. } = &path[at];
            let question = format!("{name} comes first, but its {words} reaches {to} late");
            let aim = self.aim(index, Trial::LateRead(read, at), &format!("late-read:{name}"), &question);
            Some(Aim { roles: vec![from.clone(), to.clone()], has_fault: true, ..aim })
        }));
        aims
    }

    fn of_races(&self, index: usize, behaviour: &Behaviour) -> Vec<Aim> {
        let (operation, name) =
            (&self.api.operations[index], |other: usize| &self.api.operations[other].name);
        let mut aims =
            vec![self.aim(index, Trial::AtOnce(Numbers::Usual), "at-once", "equal requests come at once")];
        if !operation.parents.is_empty() {
            let question = "equal requests come at once, with enough for one";
            aims.push(self.aim(index, Trial::AtOnce(Numbers::Scarce), "scarce", question));
        }
        let takes = behaviour.is_once || behaviour.counts().any(|(_, amount)| amount < 0);
        if takes
            && !operation.parents.is_empty()
            && operation.name.starts_with("POST ")
            && self.api.can_register()
        {
            let question = "different users send it at once, with enough for one";
            aims.push(self.aim(index, Trial::OtherUsers, "other-users", question));
        }
        aims.extend(self.of_neighbours(index, behaviour));
        // What it writes elsewhere before its transaction may be a lock that expires.
        let first = |kind| behaviour.path.iter().position(|step| step.kind == kind && !step.is_background);
        if let Some((_, at)) =
            first(StepKind::Message).zip(first(StepKind::Sql)).filter(|(lock, at)| lock < at)
        {
            let question =
                format!("it waits for {} beyond its lock, and an equal request comes", behaviour.path[at].to);
            aims.push(self.aim(index, Trial::Stalled(at), "stalled", &question));
        }
        if operation.takes_key {
            let question = "it is retried with its idempotency key while it runs";
            aims.push(self.aim(index, Trial::SameKey, "same-key", question));
        }
        if let Some(first) =
            behaviour.path.first().filter(|_| self.can_overlap(index) && self.is_additive(index))
        {
            let aim = self.aim(index, Trial::Burst, "burst", &format!("{BURST} requests come at once"));
            let failure = Some(format!("Requests hang or fail if {BURST} come at once"));
            aims.push(Aim { roles: vec![first.from.clone()], failure, ..aim });
        }
        for rival in
            (index + 1..self.behaviours.len()).filter(|other| self.are_rivals(index, *other)).take(RIVALS_MAX)
        {
            let question = format!("{} comes for the same thing at once", name(rival));
            aims.push(self.aim(index, Trial::Rival(rival), &format!("with:{}", name(rival)), &question));
        }
        let is_call = |kind| matches!(kind, StepKind::HttpWrite | StepKind::Mail);
        if let Some(at) = behaviour.path.iter().position(|step| step.is_background && is_call(step.kind)) {
            let step = &behaviour.path[at];
            let is_action = |other: &usize| {
                let changes = &self.behaviours[*other].changes;
                self.api.operations[*other].parents == [index]
                    && !self.is_timed(*other)
                    && (!changes.is_empty() || !self.behaviours[*other].is_seen())
            };
            for action in self.writes().map(|(other, ..)| other).filter(is_action).take(RIVALS_MAX) {
                let question = format!("{} comes while {} waits for {}", name(action), step.from, step.to);
                aims.push(self.aim(
                    index,
                    Trial::During(at, action),
                    &format!("during:{}", name(action)),
                    &question,
                ));
            }
        }
        aims
    }

    /// Races of requests that share only some things. A lock on one of the others hides these from equal requests.
    fn of_neighbours(&self, index: usize, behaviour: &Behaviour) -> Vec<Aim> {
        let (operations, mut aims) = (&self.api.operations, Vec::new());
        let (parents, ancestors) = (&operations[index].parents, self.ancestors(index));
        if !self.can_overlap(index) {
            return aims;
        }
        let is_tallied = behaviour.counts().any(|(count, _)| match count {
            Count::Sum { table, .. } | Count::Rows { table, .. } => behaviour.changes.contains(table),
            Count::Calls(_) => false,
        });
        for (position, parent) in parents.iter().enumerate().take(RIVALS_MAX) {
            let shares = parents.len() > 1 || ancestors.len() > 1;
            if is_tallied && shares && operations[*parent].is_write {
                let again = if parents[..position].contains(parent) { " (2)" } else { "" };
                let name = format!("{}{again}", operations[*parent].name);
                let question = format!("requests come at once, each after its own {name}");
                aims.push(self.aim(index, Trial::Apart(position), &format!("apart:{name}"), &question));
            }
        }
        let is_credit = |count: &Count| {
            let mut raising = self
                .writes()
                .filter(|(other, ..)| !self.is_timed(*other))
                .filter(|(.., other)| other.counts().any(|(own, by)| own == count && by > 0));
            matches!(count, Count::Sum { .. })
                && raising.clone().all(|(other, ..)| !ancestors.contains(&other))
                && raising.any(|(other, ..)| self.ancestors(other).is_empty())
        };
        let spends = behaviour.counts().any(|(count, amount)| amount < 0 && is_credit(count));
        if self.quotas.contains_key(&index) || (spends && self.api.can_register()) {
            let question = "one user sends several at once, with credit or quota for one";
            aims.push(self.aim(index, Trial::LastCredit, "last-credit", question));
        }
        // What all requests share is the credit's question, and a large request would leave nothing for the others.
        let is_own = |count: &Count| {
            let makes =
                |maker: &usize| self.behaviours[*maker].counts().any(|(own, by)| own == count && by > 0);
            ancestors.iter().any(makes)
        };
        let mut drawn =
            behaviour.counts().filter(|(count, by)| *by < 0 && matches!(count, Count::Sum { .. })).peekable();
        let is_transfer = operations[index].has_two_sides() && !ancestors.is_empty();
        if (drawn.peek().is_some() || is_transfer)
            && drawn.all(|(count, _)| is_own(count))
            && operations[index].has_amount()
            && operations[index].name.starts_with("POST ")
            && !(behaviour.is_once || spends)
        {
            let question = "equal requests come at once, each for most of what there is";
            aims.push(self.aim(index, Trial::Large, "large", question));
        }
        let is_update = ["PUT ", "PATCH "].iter().any(|start| operations[index].name.starts_with(start));
        let is_job =
            |step: &Step| step.is_background && !matches!(step.kind, StepKind::Take | StepKind::HttpRead);
        let jobs = behaviour.path.iter().enumerate().filter(|(_, step)| is_update && is_job(step));
        for (number, (at, Step { from, to, words, .. })) in (1..).zip(jobs.take(RIVALS_MAX)) {
            let question = format!("a later one is done while {words} of {from} is on its way to {to}");
            let aim = self.aim(index, Trial::Overtaken(at), &format!("overtaken:{number}"), &question);
            aims.push(Aim { roles: vec![from.clone(), to.clone()], has_fault: true, ..aim });
        }
        aims
    }

    /// Whether each request of `operation` has something of its own. Others replace one shared thing, such as a profile.
    fn is_additive(&self, operation: usize) -> bool {
        !self.ancestors(operation).is_empty() || self.api.operations[operation].name.starts_with("POST ")
    }

    /// Whether two operations change rows of one table for a thing that both need.
    fn are_rivals(&self, one: usize, other: usize) -> bool {
        let ([ones, others], [first, second]) = (
            [one, other].map(|index| self.ancestors(index)),
            [one, other].map(|index| &self.behaviours[index]),
        );
        let is_deletion = |index: usize| self.api.operations[index].name.starts_with("DELETE ");
        // A job whose thing is gone may or may not do its work.
        let is_open =
            (is_deletion(one) && second.has_background()) || (is_deletion(other) && first.has_background());
        !ones.is_disjoint(&others)
            && !others.contains(&one)
            && !first.changes.is_disjoint(&second.changes)
            && first.counts().chain(second.counts()).next().is_some()
            && self.can_overlap(one)
            && self.can_overlap(other)
            && !is_open
    }

    fn of_sequences(&self, index: usize, behaviour: &Behaviour) -> Vec<Aim> {
        let (name, mut aims) = (|other: usize| &self.api.operations[other].name, Vec::new());
        if !behaviour.is_once && behaviour.counts().any(|(count, _)| matches!(count, Count::Calls(_))) {
            aims.push(self.aim(
                index,
                Trial::Again,
                "again",
                "the same user sends another for the same things",
            ));
        }
        for (user, ..) in
            self.writes().filter(|(.., user)| user.inputs.iter().any(|input| input.update == index))
        {
            let question = format!("{} follows at each replica", name(user));
            aims.push(self.aim(index, Trial::Followed(user), &format!("before:{}", name(user)), &question));
        }
        if let [parent] = self.api.operations[index].parents[..]
            && !self.undone(index, parent).is_empty()
        {
            aims.extend(self.behaviours[parent].inputs.iter().map(|input| {
                let (update, id) = (name(input.update), format!("after:{}", name(input.update)));
                self.aim(
                    index,
                    Trial::AfterUpdate(input.update),
                    &id,
                    &format!("it undoes {} after {update}", name(parent)),
                )
            }));
        }
        if let [parent] = self.api.operations[index].parents[..]
            && !behaviour.is_once
            && !self.undone(index, parent).is_empty()
        {
            aims.push(self.aim(
                index,
                Trial::Repeated,
                "repeated",
                "it is sent three times for the same thing",
            ));
        }
        if self.api.operations[index].is_partial_update() && self.can_overlap(index) {
            aims.push(self.aim(index, Trial::Halves, "halves", "two come at once, for different fields"));
        }
        let is_in_sql = behaviour.path.iter().any(|step| step.kind == StepKind::Sql && !step.is_background);
        if is_in_sql && self.refusable().next().is_some() {
            aims.push(self.aim(
                index,
                Trial::AfterRefusals,
                "after-refusals",
                "it comes after refused requests",
            ));
        }
        aims
    }

    /// The sums that `operation` moves back by what `parent` has moved them.
    pub(crate) fn undone(&self, operation: usize, parent: usize) -> BTreeSet<Count> {
        let is_undone = |(count, amount): &(&Count, i64)| {
            matches!(count, Count::Sum { .. })
                && self.behaviours[parent].counts().any(|done| done == (*count, -amount))
        };
        self.behaviours[operation].counts().filter(is_undone).map(|(count, _)| count.clone()).collect()
    }

    /// Some operations that refuse an equal request.
    pub(crate) fn refusable(&self) -> impl Iterator<Item = usize> {
        let once =
            self.writes().filter(|(index, _, behaviour)| behaviour.is_once && self.can_overlap(*index));
        once.map(|(index, ..)| index).take(RIVALS_MAX)
    }
}

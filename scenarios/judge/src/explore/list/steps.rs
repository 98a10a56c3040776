//! The faults at each step of an operation.

use super::{Kind, Lister, RARE, SPARE};
use crate::explore::circumstances::Prelude;
use crate::explore::strikes::Fault;
use crate::observe::step::{Address, Kind as StepKind, Step};
use crate::requests;
use crate::study::Hop;
use catalogue::Kind as QuestionKind;
use std::collections::BTreeSet;

/// What the rank of a fault grows by if its step has got it before.
const AGAIN: usize = 2;

impl<'a> Lister<'a> {
    /// `asked` has the steps that got their faults with another operation, each between its neighbours.
    pub(super) fn of_steps(&mut self, asked: &mut BTreeSet<[Option<&'a String>; 3]>) {
        let (operations, application) = (&self.lab.operations, &self.lab.application);
        let is_shared_look =
            |step: &Step| step.kind == StepKind::Take && application.nodes(&step.from).len() > 1;
        let is_hit = |step: &Step| {
            step.is_http() || is_shared_look(step) || step.is_lasting && !operations.is_routine(step)
        };
        let count =
            |index: &usize| operations.exchanges[*index].path.iter().filter(|step| is_hit(step)).count();
        let exchange = self.operation.exchanges.iter().copied().rev().max_by_key(count).unwrap_or_default();
        let path = &operations.exchanges[exchange].path;
        let has_job = operations.exchanges[exchange].has_job();
        let hit = Vec::from_iter((0..path.len()).filter(|at| is_hit(&path[*at])));
        for (position, at) in hit.iter().copied().enumerate() {
            let step @ Step { from, to, words, .. } = &path[at];
            let again = match hit[..position]
                .iter()
                .filter(|other| {
                    (&path[**other].from, &path[**other].to, &path[**other].words) == (from, to, words)
                })
                .count()
            {
                0 => String::new(),
                _ if Address::of(path, at).earlier > 1 => continue,
                earlier => format!(" ({})", earlier + 1),
            };
            let key = |position: Option<usize>| Some(&path[*hit.get(position?)?].key);
            let is_shared =
                !asked.insert([position.checked_sub(1), Some(position), Some(position + 1)].map(key));
            // A queue library takes many steps in its own keys. The first after other work stands for the rest.
            let is_of_library = |at: &usize| {
                let (step, targets) = (&path[*at], path[*at].targets(&operations.catalogue));
                let is_judged = |name: &String| {
                    operations.catalogue[name].caveat.is_none()
                        && !application.exempt.tables.contains_key(name)
                };
                step.is_background
                    && matches!(step.kind, StepKind::Message | StepKind::Take)
                    && !targets.iter().any(is_judged)
            };
            // A library may declare its queue only once.
            let takes =
                |index: &usize| operations.exchanges[*index].path.iter().any(|other| other.key == step.key);
            let is_shared = is_shared
                || is_of_library(&at) && !self.operation.exchanges.iter().all(takes)
                || is_of_library(&at)
                    && hit[..position].last().is_some_and(is_of_library)
                    && step.kind != StepKind::Take;
            let is_partial = hit[..position].iter().any(|earlier| path[*earlier].is_lasting);
            let is_last = hit[position + 1..].iter().all(|later| path[*later].from != *from);
            let has_replica = application.nodes(from).len() > 1;
            let is_overtaken = is_partial && step.is_lasting && !step.is_background && has_job;
            let needs_power_loss = self.is_first_answered(path, &hit[position..]);
            let own = faults(step, is_partial, is_last, has_replica)
                .into_iter()
                .chain((needs_power_loss && !is_last).then_some((Fault::PowerLoss, 8)))
                .chain(is_overtaken.then_some((Fault::Late, 1)));
            // Among other neighbours it may go wrong in another way, but steps that nobody has asked about come first.
            let delay = if self.is_first(&format!("step:{}", step.key)) { 0 } else { AGAIN };
            let own = own.map(|(fault, rank)| {
                (fault, if is_shared || rank >= RARE { RARE } else { (rank + delay).min(RARE - 1) })
            });
            let spare =
                faults(step, is_partial, !is_last, has_replica).into_iter().map(|(fault, _)| (fault, SPARE));
            for (fault, rank) in own.chain(self.of_role(path, at)).chain(spare) {
                self.add_fault(Kind::Fault { exchange, at, fault }, (step, &again), fault, rank);
                self.mark_last((position, step, &again), has_job, fault);
            }
        }
        self.of_lookups(exchange, &hit);
        self.of_links();
    }

    /// Tells the last experiment the hop that its `fault` hits. A stop before the answer only tests serving.
    fn mark_last(&mut self, (position, step, again): (usize, &Step, &str), has_job: bool, fault: Fault) {
        let hits_work = self.operation.is_write && (fault != Fault::Stop || step.is_background);
        if let Some(topic) = self.all.last_mut().and_then(|last| last.experiment.topic.as_mut()) {
            let (from, to, words) = (step.from.clone(), step.to.clone(), format!("{}{again}", step.words));
            topic.hop = hits_work.then_some(Hop { position, from, to, words, has_job });
        }
    }

    /// Whether the first of the steps `rest` is its request's last commit, and the first such one of its store. That gets a power
    /// loss even if its server goes on writing, since some do after each request.
    fn is_first_answered(&self, path: &[Step], rest: &[usize]) -> bool {
        let step = &path[rest[0]];
        step.is_sql
            && !step.is_background
            && rest[1..].iter().all(|later| path[*later].is_background)
            && self.is_first(&format!("power-loss:{}", step.to))
    }

    /// A read that fails may be taken for one that finds nothing, and a statement in a transaction for one that is done. `hit`
    /// has the steps with faults of their own.
    fn of_lookups(&mut self, exchange: usize, hit: &[usize]) {
        let (lab, mut words) = (self.lab, BTreeSet::new());
        let path = &lab.exchange(exchange).path;
        words.extend(hit.iter().map(|at| &path[*at].words));
        for (at, step) in path.iter().enumerate().filter(|_| self.operation.is_write) {
            if matches!(step.kind, StepKind::Sql | StepKind::Message)
                && words.insert(&step.words)
                && self.is_first(&format!("lookup:{}", step.key))
            {
                self.add_fault(
                    Kind::Fault { exchange, at, fault: Fault::AnswerLost },
                    (step, ""),
                    Fault::AnswerLost,
                    RARE,
                );
            }
        }
    }

    /// `again` tells `step` from earlier ones with the same words.
    fn add_fault(&mut self, kind: Kind, (step, again): (&Step, &str), fault: Fault, rank: usize) {
        let Step { from, to, words, .. } = step;
        let subject = format!("{from}>{to}:{words}{again}");
        let added = self.add(kind, rank, fault.kind().about(&subject), &(fault.describe(step) + again));
        added.roles = vec![from.clone(), to.clone()];
        added.roles.truncate(if step.kind == StepKind::Disk { 1 } else { 2 });
    }

    /// The faults at step `at` for which the longest path of a role stands for its others.
    fn of_role(&self, path: &[Step], at: usize) -> Vec<(Fault, usize)> {
        let step @ Step { from, to, kind, is_background, .. } = &path[at];
        let serves = path.iter().any(|other| other.from == *from && !other.is_background);
        let next = path[at + 1..]
            .iter()
            .find(|later| later.to == *to && (later.is_lasting || later.kind == StepKind::Take));
        let is_queued = *kind == StepKind::Message && next.is_some_and(|next| next.is_background);
        let is_call = *kind == StepKind::HttpWrite && *is_background;
        let all = [
            (Fault::Stop, 6, step.is_sql && !is_background || is_call, from),
            // A broker's client often has no other clock than its own, and a role that serves would take sessions for expired.
            (Fault::ClockAhead, 7, step.is_sql && step.is_lasting && !serves, from),
            (Fault::CalleeCrashes, 5, is_queued, to),
            (Fault::UnreachableCrash, 6, is_queued && !is_background, to),
            (Fault::Silent, 5, is_call, &step.key),
            (Fault::Declined, RARE, is_call, &step.key),
        ];
        let fitting = all.into_iter().filter(|(_, _, fits, _)| *fits);
        let ranked = |(fault, rank, _, subject): (Fault, usize, bool, &String)| {
            (fault, if self.is_first(&format!("{}:{subject}", fault.kind().word())) { rank } else { RARE })
        };
        fitting.map(ranked).collect()
    }

    /// What can happen to the stores and connections of an operation before it comes, and to it without its key.
    fn of_links(&mut self) {
        let exchange = self.lab.exchange(self.operation.exchanges[0]);
        let stored = exchange.path.iter().enumerate().filter(|(_, step)| {
            step.is_lasting && step.kind != StepKind::Disk && (step.is_sql || step.kind == StepKind::Message)
        });
        for (at, step @ Step { from, to, .. }) in stored.clone().filter(|_| self.operation.is_write) {
            let link = format!("{from}>{to}");
            let (restart, broken) =
                (QuestionKind::AfterRestart.about(to), QuestionKind::BrokenOften.about(&link));
            if self.is_first(&restart.to_string()) {
                let question = format!("{to} has restarted while all was idle");
                self.add(Kind::After(Prelude::Restart(to.clone())), 3, restart, &question).roles =
                    vec![to.clone()];
            }
            if step.is_sql && !step.is_background && self.is_first(&broken.to_string()) {
                let question = format!("the connection of {from} to {to} has broken in many requests");
                // The search for leaks breaks the connections of each operation without a password.
                let is_replaced = requests::secrets(&exchange.request).is_empty();
                self.add(
                    Kind::After(Prelude::Broken(at)),
                    if is_replaced { RARE } else { 6 },
                    broken,
                    &question,
                )
                .roles = vec![from.clone(), to.clone()];
            }
            if !step.is_background && self.is_first("late-stores") {
                let kind = Kind::After(Prelude::LateStore(from.clone(), to.clone()));
                self.add(kind, 8, QuestionKind::LateStores, "the stores were late at the start").roles =
                    vec![to.clone()];
            }
        }
        let last = stored.map(|(_, step)| step).rfind(|step| !step.is_background);
        if let Some(step @ Step { from, to, words, .. }) =
            last.filter(|_| requests::key_header(&exchange.request).is_some())
        {
            for (fault, rank) in [(Fault::AnswerLost, 4), (Fault::CrashAfter, RARE)] {
                let subject = format!("{from}>{to}:{words}:no-key");
                let question = format!("{}, without a key", fault.describe(step));
                self.add(Kind::Keyless(fault), rank, fault.kind().about(&subject), &question).roles =
                    vec![from.clone(), to.clone()];
            }
        }
    }
}

/// The faults that make a difference at `step`, each with its rank. It `is_partial` if an earlier step has had a lasting effect.
fn faults(step: &Step, is_partial: bool, is_last: bool, has_replica: bool) -> Vec<(Fault, usize)> {
    let is_between = is_partial || step.is_background;
    let mut faults = match step.kind {
        StepKind::HttpRead => {
            return vec![(Fault::Unreachable, 5), (Fault::Slow, 7), (Fault::Unavailable, 7)];
        }
        // A look that claims nothing leaves the job to another replica too.
        StepKind::Take if !step.is_write => return vec![(Fault::Pause, 3)],
        StepKind::Take if !step.is_lasting => return Vec::new(),
        StepKind::Take => return vec![(Fault::CrashAfter, 1), (Fault::AnswerLost, 4)],
        StepKind::HttpWrite => {
            vec![(Fault::AnswerLost, 1), (Fault::Unreachable, 3), (Fault::Slow, 5), (Fault::Unavailable, 5)]
        }
        // A file is empty just after it is opened.
        StepKind::Disk if step.words.starts_with("WRITE") => vec![(Fault::CrashAfter, 2)],
        StepKind::Disk => Vec::new(),
        StepKind::Sql | StepKind::Message | StepKind::Mail => {
            vec![
                (Fault::Unreachable, if is_between { 2 } else { 6 }),
                (Fault::AnswerLost, if is_last { 6 } else { 5 }),
            ]
        }
    };
    // Before its first lasting step, a crash leaves nothing. After any but its last, it is the crash before the next.
    faults.push((Fault::CrashBefore, if is_between { 1 } else { RARE }));
    faults.extend(is_last.then_some((Fault::CrashAfter, if step.is_background { 5 } else { RARE })));
    faults.extend((step.is_background && !is_last && has_replica).then_some((Fault::Pause, 5)));
    faults.extend((step.is_sql && !step.is_background && is_last).then_some((Fault::PowerLoss, 8)));
    faults
}

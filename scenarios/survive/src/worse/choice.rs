//! Which questions a change touches, the likeliest first, and how many of them a pull request can afford.
//!
//! Harm is likeliest in the races of changed operations, and under faults in operations that make other calls than before.
//! hogwash prefers those questions, and asks as many questions as fit a budget. The budget counts simulated work and not time,
//! so a slow host asks the same questions as a fast one.
//!
//! Two questions are skipped if all changed code is traced to operations, and both versions make the same calls. The result
//! counts them, and they never count as passed.
//!
//! - A database's power loss is skipped if both versions sync their commits alike.
//! - The stop of a service during a request is skipped if no changed function runs at a start, where programs set up their
//!   shutdown.
//!
//! Changed code gets races, crashes, piles, poison and failing calls, in the operations that run it. A setting, an image, or
//! code that isn't traced gets those in all operations, and also the conditions of production, stops, and failing dependencies
//! under load. A store's setting adds power losses, and a service's `restart` policy adds crashes.

use super::Order;
use super::operations::Operations;
use super::settings::{Parts, changed_roles, has_same_image};
use crate::question::{Kind, Question, Spare};
use crate::reach::Reach;
use catalogue::{Compared, Family, Id, Mode, Selector};
use import::change::Comparison;
use judge::Study;
use judge::change::Confinement;
use sim::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};

/// The place of a question under load among those that a setting may change; `None` for any other.
fn load_rank(kind: Kind) -> Option<u8> {
    if let Compared::UnderLoad { rank } = kind.spec().compared { Some(rank) } else { None }
}

/// How many turns a question of this `kind` waits for each one that the likeliest family waits.
/// A race is likeliest only where `has_changed_operation` says that one is known to run changed code.
fn weight(kind: Kind, has_changed_operation: bool) -> usize {
    match kind.main_family() {
        Some(Family::Races) if has_changed_operation => 1,
        Some(Family::Overload) => 1,
        Some(Family::Crashes | Family::Dependencies | Family::PowerLosses | Family::Rollouts) => 2,
        Some(Family::Poison | Family::Duplicates | Family::Races) => 4,
        _ => 10,
    }
}

/// Work, in about system calls, so that the host's speed decides nothing.
#[derive(Clone, Copy)]
pub(super) struct Budget {
    whole: u64,
    /// What a question costs beside its own estimate.
    each: u64,
    /// So many are asked, whatever they cost.
    least: usize,
}

impl Budget {
    pub(super) const CONDITIONS: Self = Self { whole: 9_000_000, each: 0, least: 6 };
    pub(super) const EXPERIMENTS: Self = Self { whole: 6_000_000, each: 220_000, least: 6 };

    pub(super) fn under_load(study: &Study) -> Self {
        // Each version gets about that many requests for a question.
        const REQUESTS: u64 = 300;
        let costs = study.footprints.values().map(|footprint| footprint.cost);
        let mean = costs.sum::<u64>().checked_div(study.footprints.len() as u64).unwrap_or(0);
        Self { whole: 8_000_000, each: 1_800_000 + REQUESTS * mean, least: 2 }
    }

    pub(super) fn take(self, mut all: Vec<Question>) -> Vec<Question> {
        let mut spent = 0;
        let mut count = 0;
        all.retain(|question| {
            let cost = self.each + question.cost;
            let fits = count < self.least || spent + cost <= self.whole;
            tracing::info!(id = question.id, cost, fits, "the change touches a question");
            spent += if fits { cost } else { 0 };
            count += 1;
            fits
        });
        all
    }
}

/// The changed roles in which more may differ than code that `reach` has traced to its operations.
fn untraced(
    plans: [&Plan; 2],
    comparison: &Comparison,
    parts: &Parts,
    reach: Option<&Reach>,
) -> BTreeSet<String> {
    let is_measured = |role: &String| {
        has_same_image(plans, role)
            && reach.is_some_and(|reach| reach.error.is_none() && !reach.unknown.contains(role))
            && comparison.files.iter().any(|file| file.service == *role)
            && !parts.has_setting_of(role)
    };
    changed_roles(&comparison.change).into_iter().filter(|role| !is_measured(role)).collect()
}

/// The requests that run changed code, if the versions of these `plans` differ in nothing else.
pub fn confinement(plans: [&Plan; 2], comparison: &Comparison, reach: &Reach) -> Option<Confinement> {
    let roles = untraced(plans, comparison, &Parts::of(plans, comparison), Some(reach));
    reach.confinement.clone().filter(|_| roles.is_empty())
}

/// What a change touches, as far as that is known without recordings.
#[derive(Default)]
pub(super) struct Touch {
    /// The operations that run changed functions.
    operations: BTreeSet<String>,
    /// The roles of which anything may have changed.
    roles: BTreeSet<String>,
    /// Those of them that keep data.
    stores: BTreeSet<String>,
    pub(super) parts: Parts,
    /// Whether no experiment cuts the power after a changed write, so that a load must.
    pub(super) lacks_power_loss: bool,
    /// Whether only traced code has changed, and that sends and stores the same in both versions.
    is_alike: bool,
    /// Whether that code runs only for requests, and so at no start.
    is_confined: bool,
    is_cluster: bool,
    only: Selector,
}

impl Touch {
    pub(super) fn of(Order { plans, comparison, reach, is_alike, .. }: &Order<'_>) -> Self {
        let parts = Parts::of(*plans, comparison);
        let roles = untraced(*plans, comparison, &parts, *reach);
        let stores =
            crate::roles::all(plans[1]).into_iter().filter(|role| role.is_store()).map(|role| role.name);
        Self {
            operations: reach.iter().flat_map(|reach| reach.operations.keys().cloned()).collect(),
            only: Selector::new(&comparison.change.only),
            stores: stores.filter(|role| roles.contains(role)).collect(),
            is_alike: *is_alike && roles.is_empty(),
            is_confined: reach.is_some_and(|reach| reach.confinement.is_some()),
            roles,
            lacks_power_loss: false,
            is_cluster: crate::cluster::is_cluster(plans[1]),
            parts,
        }
    }

    /// Whether `--only` names its ID, so that no budget keeps it out.
    pub(super) fn names(&self, question: &Question) -> bool {
        self.only.regression_ids().any(|id| id == question.id)
    }

    fn selects(&self, question: &Question, is_touched: bool) -> bool {
        is_touched && self.only.has_regressions_of(question.kind) || self.names(question)
    }

    /// Whether it names that of a question under load.
    pub(super) fn names_a_load(&self) -> bool {
        self.only.regression_ids().filter_map(|id| Id::read(id, None)).any(|id| load_rank(id.kind).is_some())
    }

    /// Whether a whole service may act differently. Changed code that is traced to its operations touches only those.
    pub(super) fn has_whole_service(&self) -> bool {
        !self.roles.is_empty()
    }

    /// Notes whether the `chosen` experiments leave the power loss to a load.
    pub(super) fn note(&mut self, chosen: &[Question], study: &Study) {
        let writes = study.operations.iter().any(|(name, _)| self.operations.contains(name));
        self.lacks_power_loss = writes
            && self.only.has_regressions_of(Kind::PowerLoss)
            && !chosen.iter().any(|question| question.kind == Kind::PowerLossAtStep);
    }

    /// Whether both versions must come out of `question` alike.
    pub(super) fn has_equal_outcome(&self, question: &Question, operations: &Operations) -> bool {
        let mut names = operations.of_question(question);
        self.is_alike
            && match question.kind {
                // What a database keeps of equal commits doesn't depend on their sender.
                Kind::PowerLossAtStep => {
                    question.subject().is_some_and(|store| operations.is_database(store))
                        && names.all(|name| operations.syncs_alike(name))
                }
                // Whether a server finishes its requests is settled at its start. If it doesn't, the stop is a crash.
                Kind::Stop => self.is_confined && names.all(|name| !operations.has_other_steps(name)),
                _ => false,
            }
    }

    /// Whether an operation of `question` runs changed code, or takes other steps.
    fn is_direct(&self, question: &Question, operations: &Operations) -> bool {
        operations
            .of_question(question)
            .any(|name| self.operations.contains(name) || operations.has_other_steps(name))
    }

    /// Whether it is the race of such an operation. Nothing in a run without faults shows a lost lock, so those come first.
    pub(super) fn is_changed_race(&self, question: &Question, operations: &Operations) -> bool {
        question.kind.main_family() == Some(Family::Races) && self.is_direct(question, operations)
    }

    /// Each sort gets a question before any gets many.
    pub(super) fn experiments(&self, mut all: Vec<Question>, operations: &Operations) -> Vec<Question> {
        let is_direct = |question: &Question| self.is_direct(question, operations);
        // Another operation stands for a rare one, but may not have changed.
        let is_due = |one: &Question| {
            is_direct(one) && (!one.is_rare || one.kind.spec().compared == Compared::EvenIfRare)
        };
        let is_fit = |one: &Question| match one.kind {
            // A cluster's own questions replace its pods, and their addresses.
            Kind::NewAddress => !self.is_cluster,
            kind => kind.spec().compared != Compared::Never,
        };
        let is_touched =
            |one: &Question| is_fit(one) && (is_due(one) || !self.roles.is_empty() && !one.is_rare);
        all.retain(|one| self.selects(one, is_touched(one)));
        all.sort_by_cached_key(|one| {
            (!is_direct(one), operations.old_id(one).is_none(), !operations.is_at_new_step(one))
        });
        let has_direct = all.first().is_some_and(is_direct);
        let mut turns = BTreeMap::<&str, usize>::new();
        let mut repeats = BTreeMap::<&str, usize>::new();
        let mut ranked = Vec::from_iter(all.into_iter().map(|question| {
            if question.kind.spec().mode == Mode::Condition {
                return (0, question);
            }
            let weight = if operations.is_among_other_steps(&question) {
                1
            } else {
                weight(question.kind, has_direct)
            };
            let turn = turns.entry(question.kind.accept_word()).and_modify(|turn| *turn += 1).or_default();
            let repeat = repeats.entry(question.kind.word()).and_modify(|count| *count += 1).or_default();
            let is_far = has_direct && !is_direct(&question) || operations.old_id(&question).is_none();
            // Each rival of a changed write sets other columns, so its race repeats little.
            let repeat =
                if question.kind == Kind::With && is_direct(&question) { *repeat / 2 } else { 2 * *repeat };
            (weight * (1 + (*turn).min(4) + repeat) * if is_far { 3 } else { 1 }, question)
        }));
        ranked.sort_by_key(|(rank, _)| *rank);
        ranked.into_iter().map(|(_, question)| question).collect()
    }

    /// The stops of the changed services, and the faults of all that lies behind them or beside them.
    pub(super) fn under_load(&self, mut all: Vec<Question>, operations: &Operations) -> Vec<Question> {
        let has_all = all.iter().any(|question| question.kind == Kind::AllLosePower);
        all.retain(|question| load_rank(question.kind).is_some() && !question.is_skipped);
        let is_touched = |question: &Question| {
            let ends = question.link.iter().flat_map(|link| [&link.from, &link.to]);
            let is_own = question.roles.iter().chain(ends).any(|role| self.roles.contains(role));
            match question.kind {
                Kind::AllLosePower | Kind::PowerLoss if self.roles.is_empty() && !self.lacks_power_loss => {
                    false
                }
                Kind::AllLosePower => true,
                Kind::PowerLoss => !has_all,
                _ if self.roles.is_empty() => false,
                // A callee may have changed along with its caller.
                Kind::Down | Kind::Hang => {
                    self.roles.iter().any(|role| question.subject() != Some(role.as_str()))
                        && question.spare != Some(Spare::Replica)
                        && question.subject().is_some_and(|role| operations.calls(role))
                }
                Kind::Delay => is_own,
                Kind::Burst | Kind::Gone | Kind::RollingRestart => true,
                _ => is_own && !question.is_rare,
            }
        };
        all.retain(|one| self.selects(one, is_touched(one)));
        all.sort_by_key(|one| (!self.is_suspected(one), load_rank(one.kind)));
        let mut counts = BTreeMap::<Kind, usize>::new();
        let mut turn = |kind| *counts.entry(kind).and_modify(|count| *count += 1).or_default() / 2;
        let mut ranked = Vec::from_iter(all.into_iter().map(|question| (turn(question.kind), question)));
        ranked.sort_by_key(|(turn, _)| *turn);
        ranked.into_iter().map(|(_, question)| question).collect()
    }

    /// Whether the kind of the change points to that question under load.
    fn is_suspected(&self, question: &Question) -> bool {
        let subject = question.subject().unwrap_or_default();
        match question.kind {
            Kind::AllLosePower => self.lacks_power_loss || !self.stores.is_empty(),
            Kind::PowerLoss => self.lacks_power_loss || self.stores.contains(subject),
            Kind::Crash => self.parts.has_key(subject, "restart"),
            _ => false,
        }
    }

    /// Whether it is worth the starts that a load needs. Experiments ask most of the others in a branch.
    pub(super) fn is_worth_a_load(&self, question: &Question, operations: &Operations) -> bool {
        let is_usual = match question.kind {
            Kind::Rollout | Kind::SlowDependency | Kind::Gone | Kind::RollingRestart => true,
            // Nearly all requests need their database in either version.
            Kind::Down => question.subject().is_some_and(|role| !operations.is_database(role)),
            _ => false,
        };
        is_usual || self.is_suspected(question) || self.only.is_narrow()
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::comparison;
    use super::*;
    use import::change::ChangedFile;

    #[test]
    fn a_costly_question_keeps_no_cheaper_one_from_being_asked() {
        let all = [50, 5, 60, 20, 30]
            .map(|cost| Question { cost, ..Question::new(Kind::AtOnce, &[], String::new()) });
        let taken = |whole| {
            Vec::from_iter(Budget { whole, each: 5, least: 1 }.take(all.to_vec()).iter().map(|one| one.cost))
        };
        assert_eq!(taken(100), [50, 5, 20]);
        assert_eq!(taken(1), [50]);
    }

    #[test]
    fn a_stop_is_skipped_only_if_the_changed_code_runs_at_no_start_and_takes_the_same_steps() {
        let study = |steps: &str| {
            let mut study = Study::default();
            study
                .footprints
                .insert("PUT /a".into(), judge::Footprint { steps: steps.into(), ..Default::default() });
            study
        };
        let topic = Some(judge::Topic { operation: "PUT /a".into(), what: String::new(), hop: None });
        for (fault, is_alike, is_confined, steps, is_skipped) in [
            ("stop", true, true, "1", true),
            ("stop", false, true, "1", false),
            ("stop", true, false, "1", false),
            ("stop", true, true, "2", false),
            ("crash-before", true, true, "1", false),
        ] {
            let id = format!("PUT /a:{fault}:web>db:INSERT a");
            let question = Question::of_experiment(&judge::Experiment {
                id,
                topic: topic.clone(),
                ..Default::default()
            });
            let touch = Touch { is_alike, is_confined, ..Touch::default() };
            let operations = Operations::of(&study("1"), &study(steps));
            assert_eq!(touch.has_equal_outcome(&question, &operations), is_skipped, "{fault} {steps}");
        }
    }

    #[test]
    fn a_callee_goes_down_if_another_service_has_changed_and_only_selects_that() {
        let mut study = Study::default();
        let calls = judge::Footprint { callees: ["api".to_owned()].into(), ..Default::default() };
        study.footprints.insert("GET /".into(), calls);
        let down =
            Question { roles: vec!["api".into()], ..Question::new(Kind::Down, &["api"], String::new()) };
        for (roles, only, count) in [
            ("web", "worse", 1),
            ("web api", "worse", 1),
            ("api", "worse", 0),
            ("api", "worse:down:api", 1),
            ("web", "dependencies", 1),
            ("web", "races", 0),
        ] {
            let touch = Touch {
                roles: roles.split(' ').map(str::to_owned).collect(),
                only: Selector::one(only),
                ..Touch::default()
            };
            assert_eq!(
                touch.under_load(vec![down.clone()], &Operations::of(&study, &study)).len(),
                count,
                "{roles}, {only}"
            );
        }
    }

    /// Both versions have `PUT /a` and `PUT /b`, which use the database `db`.
    fn operations(is_synced: [bool; 2]) -> Operations {
        let [old, new] = is_synced.map(|is_synced| {
            let databases = ["db".to_owned()].into();
            let footprint = judge::Footprint { databases, is_synced: Some(is_synced), ..Default::default() };
            let mut study = Study::default();
            study.footprints.extend(["PUT /a", "PUT /b"].map(|name| (name.to_owned(), footprint.clone())));
            study
        });
        Operations::of(&old, &new)
    }

    /// One without an operation in its `id` is about the whole system.
    fn experiment(id: &str) -> Question {
        let operation = id.split_once(':').map(|(first, _)| first).filter(|first| first.contains(' '));
        let topic =
            operation.map(|name| judge::Topic { operation: name.into(), what: String::new(), hop: None });
        Question::of_experiment(&judge::Experiment { id: id.into(), topic, ..Default::default() })
    }

    fn of_code() -> Touch {
        Touch { operations: ["PUT /a".to_owned()].into(), ..Touch::default() }
    }

    fn of_service(role: &str) -> Touch {
        Touch { roles: [role.to_owned()].into(), ..Touch::default() }
    }

    fn ids(all: &[Question]) -> Vec<&str> {
        all.iter().map(|one| &*one.id).collect()
    }

    #[test]
    fn traced_code_touches_its_own_operations_and_a_setting_touches_all_and_the_conditions() {
        let all = ["sizes", "PUT /a:at-once", "PUT /b:at-once", "PUT /a:poison"];
        let chosen = |touch: Touch| touch.experiments(all.map(experiment).into(), &operations([true; 2]));
        assert_eq!(ids(&chosen(of_code())), ["PUT /a:at-once", "PUT /a:poison"]);
        assert_eq!(BTreeSet::from_iter(ids(&chosen(of_service("web")))), all.into());
    }

    #[test]
    fn the_race_of_a_changed_operation_comes_first_and_only_selects_a_family_or_one_question() {
        let all = ["PUT /a:poison", "PUT /a:crash-before:web>db:INSERT a", "PUT /a:at-once", "PUT /b:twice"];
        let [poison, crash, race, untouched] = all;
        for (only, expected) in
            [("worse", &[race, crash, poison][..]), ("races", &[race]), ("worse:PUT /b:twice", &[untouched])]
        {
            let touch = Touch { only: Selector::one(only), ..of_code() };
            assert_eq!(ids(&touch.experiments(all.map(experiment).into(), &operations([true; 2]))), expected);
        }
    }

    #[test]
    fn the_faults_of_an_operation_with_other_steps_come_early_and_that_at_a_new_step_first() {
        let crash = |step: &str| format!("PUT /a:crash-after:web>disk:{step} files:/data");
        let [kept, added, poison] = [crash("REMOVE"), crash("WRITE"), "PUT /a:poison".to_owned()];
        let [old, new] = ["renames", "writes"].map(|steps| {
            let mut study = Study::default();
            study
                .footprints
                .insert("PUT /a".into(), judge::Footprint { steps: steps.into(), ..Default::default() });
            study.experiments.push(judge::Experiment { id: kept.clone(), ..Default::default() });
            study
        });
        let fault = |id: &str| Question { roles: vec!["web".into()], ..experiment(id) };
        let all = vec![fault(&kept), fault(&added), experiment(&poison)];
        let chosen = |new: &Study| of_code().experiments(all.clone(), &Operations::of(&old, new));
        assert_eq!(ids(&chosen(&new)), [&added, &kept, &poison]);
        assert_eq!(ids(&chosen(&old)), [&kept, &poison, &added]);
    }

    #[test]
    fn only_a_changed_store_loses_power_under_load_and_traced_code_gets_no_load() {
        let question = |kind, role: &str| Question {
            roles: vec![role.into()],
            ..Question::new(kind, &[role], String::new())
        };
        let all = [
            question(Kind::PowerLoss, "db"),
            question(Kind::Crash, "web"),
            question(Kind::RollingRestart, "web"),
        ];
        let of_store = Touch { stores: ["db".to_owned()].into(), ..of_service("db") };
        for (touch, expected) in [
            (of_code(), &[][..]),
            (of_service("web"), &["rolling-restart:web"]),
            (of_store, &["power-loss:db", "rolling-restart:web"]),
        ] {
            let mut chosen = touch.under_load(all.to_vec(), &Operations::default());
            chosen.retain(|one| touch.is_worth_a_load(one, &Operations::default()));
            assert_eq!(ids(&chosen), expected);
        }
    }

    #[test]
    fn a_service_crashes_under_load_only_if_its_restart_policy_has_changed() {
        let crash =
            Question { roles: vec!["web".into()], ..Question::new(Kind::Crash, &["web"], String::new()) };
        for (key, expected) in [("restart = 'never'", true), ("restart = 'docker', env = { A = 1 }", false)] {
            let [old, new] = ["restart = 'docker'", key]
                .map(|key| crate::plan_of(&format!("nodes.web = {{ run = 'true', {key} }}")));
            let parts = Parts::of([&old, &new], &comparison(&new));
            let touch = Touch { parts, ..of_service("web") };
            assert_eq!(touch.is_worth_a_load(&crash, &Operations::default()), expected, "{key}");
        }
    }

    #[test]
    fn a_databases_power_loss_is_skipped_only_if_equal_versions_sync_alike() {
        for (store, is_alike, is_synced, is_skipped) in [
            ("db", true, true, true),
            ("db", false, true, false),
            ("db", true, false, false),
            ("queue", true, true, false),
        ] {
            let id = format!("PUT /a:power-loss:web>{store}:INSERT a");
            let question = Question { roles: vec![store.into()], ..experiment(&id) };
            let touch = Touch { is_alike, ..of_code() };
            assert_eq!(
                touch.has_equal_outcome(&question, &operations([true, is_synced])),
                is_skipped,
                "{id}"
            );
        }
    }

    #[test]
    fn stages_are_confined_to_requests_only_if_nothing_but_measured_code_differs() {
        let plan =
            |pool: u32| crate::plan_of(&format!("nodes.web = {{ run = 'true', env = {{ POOL = {pool} }} }}"));
        let file = ChangedFile { service: "web".into(), path: None, old: None, new: None, library: None };
        let comparison = Comparison { files: vec![file], ..comparison(&plan(5)) };
        let is_confined = |pool, unknown: Option<&str>| {
            let unknown = unknown.map(str::to_owned).into_iter().collect();
            let reach = Reach { confinement: Some(Confinement::default()), unknown, ..Reach::default() };
            confinement([&plan(5), &plan(pool)], &comparison, &reach).is_some()
        };
        assert_eq!(
            [is_confined(5, None), is_confined(1, None), is_confined(5, Some("web"))],
            [true, false, false]
        );
    }
}

//! The questions that a system is asked, from its [roles] and the links between them.

mod of_clusters;
mod of_links;
mod of_roles;
mod of_system;

use super::question::{Effect, GRACE, Kind, Question, stop};
use super::roles::{self, Link, Role};
use super::routes::Pairs;
use super::start::Start;
use super::stores;
use sim::description::Workload;
use sim::fault::{Cut, Inject};
use sim::plan::Plan;
use std::collections::BTreeSet;

/// What questions are made from.
struct Layout<'a> {
    plan: &'a Plan,
    roles: &'a [Role],
    links: &'a BTreeSet<Link>,
    pairs: &'a Pairs,
    /// The roles that have a leader.
    led: &'a BTreeSet<String>,
    /// When the system serves; 0 if no run has shown that.
    ready_ns: u64,
}

impl Layout<'_> {
    /// The roles that the team runs.
    fn own(&self) -> impl Iterator<Item = &Role> + Clone {
        self.roles.iter().filter(|role| !role.is_outside)
    }

    /// The other roles that `role` connects to.
    fn used_by<'b>(&'b self, role: &'b Role) -> impl Iterator<Item = &'b Role> {
        self.roles.iter().filter(|other| other.name != role.name && self.connects(role, other))
    }

    fn connects(&self, one: &Role, other: &Role) -> bool {
        self.links.contains(&Link::new(&one.name, &other.name))
    }

    /// Whether a proxy has another role that does the same as `role`.
    fn has_twin(&self, role: &Role) -> bool {
        let mut proxies = self.roles.iter().filter(|proxy| proxy.is_proxy() && self.connects(proxy, role));
        let is_replica = |other: &Role| {
            let by_traffic = self.pairs.are_replicas(&role.name, &other.name, self.links);
            other.is_twin_of(role) && by_traffic.unwrap_or_else(|| other.shares() == role.shares())
        };
        proxies.any(|proxy| self.used_by(proxy).any(is_replica))
    }

    fn questions(&self) -> Vec<Question> {
        if crate::cluster::is_cluster(self.plan) {
            return [
                crate::cluster::all(self.plan, self.links, self.ready_ns),
                crate::change::without_load(self.plan),
            ]
            .concat();
        }
        let mut all: Vec<Question> = self.roles.iter().flat_map(|role| of_roles::all(self, role)).collect();
        all.extend(self.own().flat_map(|role| of_links::all(self, role)));
        all.extend(crate::change::without_load(self.plan));
        all.extend(of_clusters::all(self));
        all.extend(of_system::all(self));
        all.extend(crate::passwords::questions(self.plan, self.links));
        all.sort_by_key(|question| question.kind);
        all
    }
}

/// All questions for a system that has started, the likeliest to show a defect first. Roles in `idle` aren't asked.
pub fn questions(plan: &Plan, idle: &BTreeSet<String>, start: &Start) -> Vec<Question> {
    let mut all = Layout {
        plan,
        roles: &roles::serving(plan, idle),
        links: &start.links,
        pairs: &start.pairs,
        led: &start.led,
        ready_ns: start.ready_ns,
    }
    .questions();
    for question in &mut all {
        mark_untested(plan, start, question);
        question.is_stateless = question.subject().is_some_and(|role| start.stateless.contains(role));
    }
    experiments(start).into_iter().chain(all).collect()
}

/// Those of them that are experiments with recorded requests.
pub fn experiments(start: &Start) -> Vec<Question> {
    start.experiments.iter().map(Question::of_experiment).collect()
}

/// Whether the system may have aimed questions, which only its run without faults tells.
pub fn may_aim(plan: &Plan) -> bool {
    Workload::of(&plan.settings).is_application() || judge::has_only_commands(plan)
}

/// The questions as far as they are known without a run: their links are guessed from settings.
pub fn guessed(plan: &Plan) -> Vec<Question> {
    let roles = roles::serving(plan, &BTreeSet::new());
    let mut links = roles::guessed_links(&roles);
    // The replicas of a store most likely talk to each other.
    let has_application = Workload::of(&plan.settings).is_application();
    let is_asked = |role: &Role| !has_application && stores::entrances(plan).contains(&role.name);
    let stores = roles
        .iter()
        .filter(|role| role.nodes.len() > 1 && !role.is_cache && (role.is_store() || is_asked(role)));
    links.extend(stores.map(|role| Link::new(&role.name, &role.name)));
    Layout {
        plan,
        roles: &roles,
        links: &links,
        pairs: &Pairs::default(),
        led: &BTreeSet::new(),
        ready_ns: 0,
    }
    .questions()
}

/// The questions for all links that could exist. With `start`, those that its users' requests don't test are marked.
pub fn possible(plan: &Plan, start: Option<&Start>) -> Vec<Question> {
    let roles = roles::serving(plan, &BTreeSet::new());
    let mut links = roles::possible_links(&roles);
    links.extend(roles.iter().map(|role| Link::new(&role.name, &role.name)));
    let pairs = start.map(|start| start.pairs.clone()).unwrap_or_default();
    let mut all = Layout {
        plan,
        roles: &roles,
        links: &links,
        pairs: &pairs,
        led: &start.map(|start| start.led.clone()).unwrap_or_default(),
        ready_ns: start.map_or(0, |start| start.ready_ns),
    }
    .questions();
    if let Some(start) = start {
        all.iter_mut().for_each(|question| mark_untested(plan, start, question));
    }
    all
}

/// Marks a question on whose target no request depends. It is still asked if it could fail: a store may lose probe keys, and
/// a health check or a cluster may need what no request does.
fn mark_untested(plan: &Plan, start: &Start, question: &mut Question) {
    if question.is_skipped
        || crate::cluster::stand_ins::Witness::marks(plan, (&start.usage, &start.links), question)
    {
        return;
    }
    let (usage, roles) = (&start.usage, &question.roles);
    let (why, has_traffic) = match &question.link {
        Some(link) if usage.links.contains(link) => return,
        Some(link) => (format!("no request made {} use {}", link.from, link.to), start.links.contains(link)),
        None if roles.is_empty() || roles.iter().any(|role| usage.roles.contains(role)) => return,
        None => {
            let has_traffic = start.links.iter().any(|link| roles.contains(&link.to));
            (format!("no request depended on {}", roles.join(" or ")), has_traffic)
        }
    };
    let is_probed = stores::stores(plan).iter().any(|store| store.is_probe && roles.contains(&store.name));
    let may_lose = matches!(question.kind.spec().effect, Effect::EndsProcesses | Effect::LosesDisk);
    let may_spread = matches!(
        question.kind,
        Kind::Down
            | Kind::Unreachable
            | Kind::SlowDependency
            | Kind::DomainPowerLoss
            | Kind::DomainCrash
            | Kind::DomainCutOff
    );
    question.is_skipped = !(is_probed && may_lose || has_traffic && may_spread);
    question.untested = Some(why);
}

fn cut(from: &[String], to: &[String]) -> Inject {
    Inject::Cut(Cut { from: from.to_vec(), to: to.to_vec(), both_ways: true })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::question::Spare;
    use crate::usage::Usage;

    fn asked() -> Vec<Question> {
        let plan = crate::plan_of(
            "nodes.lb.run = 'haproxy'\nnodes.api = { run = 'api', count = 2 }\nnodes.hot.run = 'memcached'\n\
             nodes.db.run = 'postgres'\nnodes.mail.run = 'mail'\nworkload = { client = 'web', target = 'lb', beside = 'postgres://db' }",
        );
        let used = BTreeSet::from([Link::new("lb", "api"), Link::new("api", "hot")]);
        let start = Start {
            links: used.iter().cloned().chain([Link::new("api", "db")]).collect(),
            usage: Usage { roles: ["lb", "api", "hot"].map(str::to_owned).into(), links: used },
            ..Start::default()
        };
        questions(&plan, &BTreeSet::new(), &start)
    }

    fn find(id: &str) -> Question {
        asked().into_iter().find(|question| question.id == id).unwrap_or_else(|| panic!("no {id}"))
    }

    #[test]
    fn ids_and_sentences_are_unique() {
        let all = asked();
        assert_eq!(all.iter().map(|question| &question.id).collect::<BTreeSet<_>>().len(), all.len());
        assert_eq!(all.iter().map(|question| &question.name).collect::<BTreeSet<_>>().len(), all.len());
        assert_eq!(find("crash:api").name, "each api crashes");
    }

    #[test]
    fn only_caches_and_replicas_are_spare() {
        let spares = ["unreachable:api:hot", "gone:api", "down:api", "down:db"].map(|id| find(id).spare);
        assert_eq!(spares, [Some(Spare::Cache), Some(Spare::Replica), None, None]);
    }

    #[test]
    fn roles_that_do_the_same_behind_a_proxy_are_replicas() {
        let plan = crate::plan_of(
            "nodes.lb.run = 'haproxy'\nnodes.blue = { run = 'api 8001', env = 'ID=blue' }\n\
             nodes.green = { run = 'api 8002', env = 'ID=green' }\nnodes.admin = { run = 'api 8003', env = 'ID=admin MODE=x' }",
        );
        let links = ["blue", "green", "admin"].map(|role| Link::new("lb", role)).into();
        let all = questions(&plan, &BTreeSet::new(), &Start { links, ..Start::default() });
        let spare: Vec<&str> =
            all.iter().filter(|one| one.spare.is_some()).map(|one| one.id.as_str()).collect();
        assert_eq!(spare, ["down:blue", "down:green", "hang:blue", "hang:green", "gone:blue", "gone:green"]);
    }

    #[test]
    fn shards_and_versions_are_no_replicas() {
        for (one, other, variable) in [("a1", "a2", "SHARD_INDEX"), ("api-v1", "api-v2", "PORT")] {
            let plan = crate::plan_of(&format!(
                "nodes.lb.run = 'haproxy'\nnodes.{one} = {{ run = 'api', env = '{variable}=1' }}\n\
                 nodes.{other} = {{ run = 'api', env = '{variable}=2' }}"
            ));
            let links = [one, other].map(|role| Link::new("lb", role)).into();
            let all = questions(&plan, &BTreeSet::new(), &Start { links, ..Start::default() });
            assert!(all.iter().all(|question| question.spare.is_none()), "{one}");
        }
    }

    #[test]
    fn what_no_request_needs_is_run_only_if_it_could_fail() {
        let state = |id| (find(id).untested.is_some(), find(id).is_skipped);
        assert_eq!(["crash:api", "burst"].map(state), [(false, false); 2]);
        assert_eq!(["power-loss:db", "unreachable:api:db"].map(state), [(true, false); 2]);
        assert_eq!(["hang:db", "down:mail", "delay:api:db"].map(state), [(true, true); 3]);
    }
}

//! Questions about one role: its processes, hosts, names and rollouts.

use super::{GRACE, Layout, stop};
use crate::question::{Kind, Question, Setting, Spare};
use crate::roles::{Restart, Role};
use crate::stores;
use programs::known_products::Instance;
use programs::misconfig::{self, Flaw};
use sim::description::{Basis, Failover, System};
use sim::fault::{ClockStep, DiskError, Inject, On, Share, SlowDisk};

/// Seconds between the restarts of a rollout.
const ROLLOUT: u64 = 6;
/// Seconds until a supervisor has noticed a crash and a new container runs.
pub(super) const CRASH: u64 = 1;

pub(super) fn all(layout: &Layout<'_>, role: &Role) -> Vec<Question> {
    let spare = role.is_cache.then_some(Spare::Cache).or(layout.has_twin(role).then_some(Spare::Replica));
    // A stop is graceful: what a crash loses is a question of its own.
    let mut all = vec![
        ask(Kind::Down, role, "is down for 30 s").and(0, 30, stop(role.nodes.clone())).sparing(spare),
        ask(Kind::Hang, role, "hangs for 10 s").and(0, 10, Inject::Pause(role.on())).sparing(spare),
    ];
    if !role.is_outside {
        let others = [processes(role), replicas(layout, role), hosts(role), names(layout, role)];
        all.extend(others.into_iter().flatten().chain(rollouts(layout, role)));
    }
    all
}

fn ask(kind: Kind, role: &Role, what: &str) -> Question {
    Question::of_role(kind, role, format!("{} {what}", role.each()))
}

/// Adds a crash of `role`, after which its restart policy applies.
pub(super) fn crashing(question: Question, role: &Role) -> Question {
    let mut question =
        question.and(0, CRASH, Inject::Crash(role.on())).last_if(role.restart == Restart::Never);
    question.harms.last_mut().into_iter().for_each(|harm| harm.supervised = Some(role.name.clone()));
    question
}

/// Adds restarts of the nodes of `role`, one by one from second `after` on.
fn rolling(question: Question, after: u64, role: &Role) -> Question {
    (0..).zip(&role.nodes).fold(question, |question, (number, node)| {
        question.and(after + number * ROLLOUT, GRACE, stop(vec![node.clone()]))
    })
}

fn processes(role: &Role) -> Vec<Question> {
    let memory = Inject::MemoryPressure(Share { nodes: role.nodes.clone(), share: 1.0 });
    vec![
        ask(Kind::Restart, role, "restarts").and(0, GRACE, stop(role.nodes.clone())),
        crashing(ask(Kind::Crash, role, "crashes"), role),
        ask(Kind::PowerLoss, role, "loses power")
            .and(0, 3, Inject::PowerLoss(role.on()))
            .rare_if(role.is_proxy()),
        ask(Kind::OutOfMemory, role, "runs out of memory")
            .and(0, 3, memory)
            .last_if(role.restart == Restart::Never)
            .rare_if(true),
    ]
}

/// Faults that other nodes are there to cover.
fn replicas(layout: &Layout<'_>, role: &Role) -> Vec<Question> {
    let first = &role.nodes[0];
    let gone = |kind, seconds| {
        let inject = Inject::PowerLoss(On { nodes: vec![first.clone()] });
        Question::of_role(kind, role, format!("{first} is gone for {seconds} s")).and(0, seconds, inject)
    };
    let is_monitor = |role: &Role| role.instance.as_ref().is_some_and(Instance::manages_failover);
    let is_monitored = !is_monitor(role)
        && layout.roles.iter().any(|other| is_monitor(other) && layout.connects(other, role));
    let is_seen = is_monitored || role.nodes.len() > 1 && layout.connects(role, role);
    // What the team declares counts before what a run shows.
    let system = System::of(layout.plan);
    let set = system.replicas.iter().find(|set| set.roles.contains(&role.name));
    let declared = set.map(|set| &set.failover).filter(|it| it.basis == Basis::Declared);
    let has_failover = declared.map_or(is_seen, |failover| failover.value != Failover::None);
    let has_spare = set.is_none_or(|set| set.may_fail.basis != Basis::Declared || set.may_fail.value > 0);
    // Users ask the nodes of their own target in turn, with no balancer that avoids a failed one.
    let is_covered = has_spare && !stores::entrances(layout.plan).contains(&role.name);
    let mut all = Vec::new();
    if has_failover && is_covered {
        all.push(gone(Kind::Failover, 60).sparing(Some(Spare::Primary)));
    }
    if role.nodes.len() > 1 {
        let spare = (is_covered && !has_failover).then_some(Spare::Replica);
        all.push(gone(Kind::Gone, 30).sparing(spare));
        all.push(rolling(ask(Kind::RollingRestart, role, "restarts, one by one"), 0, role));
    } else if layout.has_twin(role) {
        let spare = if has_failover && declared.is_some() { Spare::Primary } else { Spare::Replica };
        all.push(gone(Kind::Gone, 30).sparing(has_spare.then_some(spare)));
    }
    all
}

fn hosts(role: &Role) -> Vec<Question> {
    let nodes = || role.nodes.clone();
    let step = |by_s: i64| {
        Inject::ClockStep(ClockStep { nodes: nodes(), by_ns: by_s * 1_000_000_000, stays: false })
    };
    let slow = Inject::SlowDisk(SlowDisk { nodes: nodes(), factor: 50.0 });
    let failing = Inject::DiskError(DiskError { nodes: nodes(), probability: 0.2, once: false });
    // Known products cope with clocks, and caches and proxies keep nothing.
    let (is_known, keeps_nothing) = (role.instance.is_some(), role.is_cache || role.is_proxy());
    let brief = [
        (Kind::FullDisk, "has a full disk", Inject::FullDisk(role.on()), keeps_nothing),
        (Kind::StuckDisk, "has a stuck disk", Inject::StuckDisk(role.on()), true),
        (Kind::SlowDisk, "has a disk that is 50 times slower", slow, true),
        (Kind::FailingDisk, "has a failing disk", failing, true),
        (Kind::ClockAhead, "has a clock that is 1 h ahead", step(3600), is_known),
        (Kind::ClockBehind, "has a clock that is 1 h behind", step(-3600), is_known),
    ];
    let brief =
        brief.map(|(kind, what, inject, is_rare)| ask(kind, role, what).and(0, 5, inject).rare_if(is_rare));
    // Replicas are there so that one may.
    let who = if role.nodes.len() > 1 { &role.nodes[0] } else { &role.name };
    let lost = Question::of_role(Kind::LostDisk, role, format!("{who} loses its disk")).and(
        0,
        3,
        Inject::LostDisk(On { nodes: vec![role.nodes[0].clone()] }),
    );
    brief.into_iter().chain([lost.last_if(role.is_store()).rare_if(keeps_nothing)]).collect()
}

/// Faults of DNS for a role that uses others. Only new connections need a name, so one side restarts.
fn names(layout: &Layout<'_>, role: &Role) -> Vec<Question> {
    let used: Vec<String> = layout.used_by(role).flat_map(|other| other.nodes.clone()).collect();
    if used.is_empty() {
        return Vec::new();
    }
    // Proxies resolve names only at their start by default, as their manuals say.
    let restart = |kind, what: &str, inject| {
        ask(kind, role, what)
            .and(0, 10, inject)
            .and(1, GRACE, stop(role.nodes.clone()))
            .rare_if(role.instance.is_some())
    };
    let stale = format!("{} gets old addresses from DNS for 10 s", role.name);
    vec![
        restart(
            Kind::RestartWithStaleDns,
            "restarts while DNS gives old addresses",
            Inject::StaleNames(role.on()),
        ),
        restart(Kind::RestartWithoutDns, "restarts while DNS is down", Inject::NoNames(role.on())),
        Question::of_role(Kind::StaleDns, role, stale)
            .and(0, 10, Inject::StaleNames(role.on()))
            .and(0, GRACE, stop(used))
            .rare_if(true),
    ]
}

/// New versions, and bad configurations.
fn rollouts(layout: &Layout<'_>, role: &Role) -> Vec<Question> {
    let mut all = Vec::new();
    if role.has_next_version {
        let back = ROLLOUT * role.nodes.len() as u64 + 10;
        let upgrade = |kind, what: &str, seconds| {
            rolling(Question::of_role(kind, role, format!("{} is {what}", role.name)), 0, role)
                .set(role.key("next-during"), Setting::Span(seconds))
                .last_if(true)
        };
        all.push(upgrade(Kind::Upgrade, "upgraded", 86_400));
        all.push(rolling(upgrade(Kind::Rollback, "upgraded and rolled back", back), back, role));
    }
    if let Some((what, bad)) = bad_configuration(layout, role) {
        let question = ask(Kind::BadConfig, role, &format!("gets {what} for 10 s"))
            .and(0, GRACE, stop(role.nodes.clone()))
            .and(10, 1, Inject::Restart(role.on()))
            .set(role.key(misconfig::KEY), Setting::Text(bad))
            .set(role.key("bad-during"), Setting::Span(10))
            .rare_if(
                role.bad_env.is_empty() && crate::setting(layout.plan, &role.key(misconfig::KEY)).is_empty(),
            );
        // The rollback also starts processes that have ended, which only a supervisor can do here.
        all.push(match role.restart {
            Restart::Never => {
                question.set(role.key("restart"), Setting::Text("docker".to_owned())).last_if(true)
            }
            Restart::Always | Restart::Limited => question,
        });
    }
    all
}

/// The bad configuration that the role declares, or else a wrong address in its variables for a role that it uses: its words, and
/// the value of `bad-setting`.
fn bad_configuration(layout: &Layout<'_>, role: &Role) -> Option<(String, String)> {
    let declared = crate::setting(layout.plan, &role.key(misconfig::KEY));
    if !role.bad_env.is_empty() || !declared.is_empty() {
        return Some(("a bad configuration".to_owned(), declared.to_owned()));
    }
    let variables = misconfig::settings(|key| if key == "env" { &role.revealed_env } else { "" });
    layout.used_by(role).find_map(|other| {
        let wrong = |one: &misconfig::Setting| {
            Some(one.with(&Flaw::Host(other.host_in(&one.value)?.name.to_owned())))
        };
        let wrong = Vec::from_iter(variables.iter().filter_map(wrong)).join(" ");
        (!wrong.is_empty())
            .then(|| (format!("a configuration with a wrong address of {}", other.name), wrong))
    })
}

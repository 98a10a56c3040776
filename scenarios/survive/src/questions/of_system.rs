//! Questions about domains, and about the system as a whole.

use super::of_roles::crashing;
use super::{GRACE, Layout, cut, stop};
use crate::question::{Harm, Kind, Question, Setting};
use crate::roles::Role;
use crate::{SECOND_NS, certificates, setting};
use sim::description::{Work, Workload};
use sim::fault::{ClockStep, Inject, On, SlowCpu};
use std::collections::BTreeMap;

pub(super) fn all(layout: &Layout<'_>) -> Vec<Question> {
    let plan = layout.plan;
    let nodes: Vec<String> = layout.own().flat_map(|role| role.nodes.clone()).collect();
    let ask = |kind, name: &str| Question::new(kind, &[], name.to_owned());
    let mut all = domains(layout, &nodes);
    if layout.own().count() > 1 {
        let each = |kind: Kind| layout.own().map(move |role| kind.id(&[&role.name]));
        let power = Inject::PowerLoss(On { nodes: nodes.clone() });
        all.push(
            ask(Kind::AllLosePower, "all lose power together")
                .and(0, 3, power)
                .combining(each(Kind::PowerLoss)),
        );
        all.push(
            layout
                .own()
                .fold(ask(Kind::AllCrash, "all crash together"), crashing)
                .combining(each(Kind::Crash)),
        );
    }
    // Experiments send the poison of a recording, but not the team's own.
    let is_given = crate::stores::has_app_users(plan) && !setting(plan, "workload.poison").is_empty();
    let workload = Workload::of(&plan.settings);
    if is_given || workload.is_http && workload.work != Work::Recording {
        let question = ask(Kind::Poison, "poisonous requests reach all instances").lasting(5);
        all.push(question.set("workload.poison-at".to_owned(), Setting::Start));
    }
    if let Some((name, by_ns)) = certificates::first_to_expire(plan) {
        let step = Inject::ClockStep(ClockStep { nodes: nodes.clone(), by_ns, stays: false });
        let question = ask(Kind::ExpiredCertificate, &format!("the certificate {name} has expired for 20 s"));
        // Only new connections check it.
        let used = layout.own().filter(|role| layout.links.iter().any(|link| link.to == role.name));
        let restarting = |question: Question, role: &Role| question.and(1, GRACE, stop(role.nodes.clone()));
        all.push(used.fold(question.and(0, 20, step), restarting));
    }
    if plan.workload.rate_per_s > 0.0 {
        all.push(Question { load: 10, ..ask(Kind::Burst, "10 times the load for 5 s").lasting(5) });
    }
    all.push(little_cpu(layout, nodes));
    all.extend(crate::capacity::questions(plan, layout.roles));
    all
}

/// Faults of all nodes that share a cause.
fn domains(layout: &Layout<'_>, all: &[String]) -> Vec<Question> {
    let mut domains: BTreeMap<(&str, &str), Vec<String>> = BTreeMap::new();
    for node in layout.plan.nodes.iter().filter(|node| all.contains(&node.name)) {
        for (kind, value) in &node.domains {
            domains.entry((kind, value)).or_default().push(node.name.clone());
        }
    }
    let mut questions = Vec::new();
    for ((kind, value), nodes) in domains.into_iter().filter(|(_, nodes)| nodes.len() > 1) {
        let domain = format!("{kind}={value}");
        let hit = layout.own().filter(|role| role.nodes.iter().any(|node| nodes.contains(node)));
        let roles: Vec<String> = hit.map(|role| role.name.clone()).collect();
        let ask = |kind, name| Question { roles: roles.clone(), ..Question::new(kind, &[&domain], name) };
        let each = |kind: Kind| roles.iter().map(move |role| kind.id(&[role]));
        let on = On { nodes: nodes.clone() };
        questions.push(match kind {
            "release" | "config" => ask(Kind::DomainCrash, format!("all of {domain} crash for 30 s"))
                .and(0, 30, Inject::Crash(on))
                .combining(each(Kind::Crash).chain(each(Kind::Down))),
            _ => ask(Kind::DomainPowerLoss, format!("{domain} loses power"))
                .and(0, 3, Inject::PowerLoss(on))
                .combining(each(Kind::PowerLoss)),
        });
        let others: Vec<String> = all.iter().filter(|node| !nodes.contains(node)).cloned().collect();
        if scenarios::partitions::is_network(kind) && !others.is_empty() {
            let question = ask(Kind::DomainCutOff, format!("{domain} is cut off from the others for 30 s"));
            questions.push(question.and(0, 30, cut(&nodes, &others)));
        }
    }
    questions
}

/// Where computing is free, programs stall instead, as under a CPU quota: for 90 ms of each 100.
fn little_cpu(layout: &Layout<'_>, nodes: Vec<String>) -> Question {
    const PERIOD_NS: u64 = SECOND_NS / 10;
    let slow = Inject::SlowCpu(SlowCpu { nodes, factor: 10.0 });
    let mut question =
        Question::new(Kind::LittleCpu, &[], "all have a tenth of their CPU".to_owned()).and(0, 5, slow);
    let nodes: Vec<String> =
        layout.own().filter(|role| role.is_program).flat_map(|role| role.nodes.clone()).collect();
    let stall = |number| Harm {
        after_ns: number * PERIOD_NS,
        length_ns: PERIOD_NS / 10 * 9,
        inject: Inject::Pause(On { nodes: nodes.clone() }),
        supervised: None,
    };
    if !nodes.is_empty() && !crate::costs::are_charged(layout.plan) {
        question.harms.extend((0..question.length_ns / PERIOD_NS).map(stall));
    }
    question
}

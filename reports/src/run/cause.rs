//! The cause that a run's replicas have in common: a pushed version, poison, or a fault of their domain.

use super::analysis::{Analysis, Block, Subject, Topic};
use super::happened::Happened;
use super::told;
use invariants::processes::Exit;
use scenarios::library;
use sim::duration_text::readable;
use sim::fault::Inject;
use sim::history::Down;
use sim::plan::Plan;
use sim::stack::Stack;
use sim::text::{counted, harmless};
use std::collections::BTreeSet;

fn setting<'a>(plan: &'a Plan, name: &str) -> Option<&'a str> {
    plan.settings.get(name).map(String::as_str)
}

pub(super) fn pushed(run: &Subject<'_>) -> Analysis {
    let is_bad = setting(run.plan, "push.content").is_some_and(|content| content != "good")
        || setting(run.plan, "push.settings-invalid") == Some("true");
    let mut found =
        Analysis::new("push", Topic::Events, if is_bad { "A bad config push" } else { "A config push" });
    let versions = run.happened.versions(run.plan);
    found.field("versions", &versions);
    if let Some((first, others)) = versions.split_first() {
        found.short_line("version", first, 1);
        found.lead = Some(first.clone());
        found.details.extend(others.iter().map(|version| Block::Text(format!("Then {version}."))));
    }
    found
}

pub(super) fn poisoned(run: &Subject<'_>) -> Analysis {
    let mut found = Analysis::new("poison", Topic::Events, "Poison");
    if let Some(text) = poison(run.plan, run.happened) {
        if run.is_example() && run.story().is_none() {
            found.short_line(told::ID, format!("{text}."), 2);
            crashes(run).into_iter().for_each(|sentence| found.line("", sentence));
        } else {
            found.short_line("poison", &text, 1);
        }
        found.lead = Some(text);
    }
    found
}

/// A sentence about the nodes that ended without a fault's order.
fn crashes(run: &Subject<'_>) -> Option<String> {
    let is_own = |exit: &&Exit| exit.why.is_some() || exit.cause == Down::Abort;
    let exits = Vec::from_iter(run.happened.exits.all().iter().filter(is_own));
    let nodes = Vec::from_iter(BTreeSet::from_iter(exits.iter().map(|exit| run.node(exit.node))));
    let (from, times) = (readable(exits.first()?.at_ns), counted(exits.len(), "time"));
    Some(format!("From {from} on, a process ends {times}, on {}.", nodes.join(", ")))
}

pub(super) fn power(run: &Subject<'_>) -> Analysis {
    // Programs fail for reasons of their own, so a fault is their cause only with evidence.
    let first = run.happened.first_shared(run.plan, |inject| matches!(inject, Inject::PowerLoss(_)));
    let lead = first.filter(|_| !run.plan.is_programs() && !run.is_explained());
    Analysis { lead, ..Analysis::new("shared-power-loss", Topic::Events, "A shared power loss") }
}

/// The descriptions of a built-in scenario and its variant.
pub(crate) fn described(name: &str, variant: Option<&str>, stack: &dyn Stack) -> Vec<String> {
    let built_in = library::BUILT_IN.iter().any(|(own, _)| *own == name);
    let Some(scenario) = built_in.then(|| library::find(name, stack).ok()).flatten() else {
        return Vec::new();
    };
    let variant = scenario.variants.iter().find(|own| Some(own.name.as_str()) == variant);
    let whys = [Some(&scenario.why), variant.map(|variant| &variant.why)];
    whys.into_iter().flatten().map(|why| why.trim().to_owned()).collect()
}

/// What poison was sent. The clients of the image service record none, since their setting says it.
pub(crate) fn poison(plan: &Plan, happened: &Happened) -> Option<String> {
    happened.poison().map(|text| harmless(&text)).or_else(|| {
        let clients: u64 = setting(plan, "client.poisonous")?.parse().ok().filter(|clients| *clients > 0)?;
        let harm = setting(plan, "worker.weakness").filter(|harm| *harm != "none")?;
        Some(format!("{} sent pictures that {harm} each worker that takes one", counted(clients, "client")))
    })
}

//! What programs asked for that hogwash doesn't model.

use super::analysis::{Analysis, Block, Subject, Topic};
use serde::Serialize;
use sim::history::NodeIndex;
use std::collections::BTreeSet;

/// The summary has at most this many; `-v` and JSON have all.
const SHOWN: usize = 5;

/// A system call that wasn't answered as on Linux.
#[derive(Debug, PartialEq, Eq, Serialize)]
struct Unmodelled {
    call: String,
    program: String,
    effect: String,
    roles: Vec<String>,
}

impl Unmodelled {
    fn sentence(&self) -> String {
        let Self { call, program, effect, roles } = self;
        format!("{} calls `{call}` in {program}, which hogwash can't answer: {effect}", roles.join(" and "))
    }
}

pub(super) fn analysis(run: &Subject<'_>) -> Analysis {
    let one = |(parts, nodes): (&[String; 3], &BTreeSet<NodeIndex>)| {
        let role = |node: &NodeIndex| run.plan.nodes.get(node.0 as usize).map(|node| node.role.clone());
        let roles: BTreeSet<String> = nodes.iter().filter_map(role).collect();
        let [call, program, effect] = parts.clone();
        Unmodelled { call, program, effect, roles: Vec::from_iter(roles) }
    };
    let all = Vec::from_iter(run.happened.unanswered.iter().map(one));
    let mut found = Analysis::new("unmodelled", Topic::Events, "What hogwash doesn't model");
    for (index, one) in all.iter().take(SHOWN).enumerate() {
        let text = format!("`{}` in {} ({}): {}", one.call, one.program, one.roles.join(", "), one.effect);
        found.line(if index == 0 { "no model" } else { "" }, text);
    }
    if all.len() > SHOWN {
        found.line("", format!("and {} more, with -v", all.len() - SHOWN));
    }
    let sentences = Vec::from_iter(all.iter().map(Unmodelled::sentence));
    found.field("unmodelled", all);
    found.field("unanswered-calls", &sentences);
    found.details.extend(sentences.into_iter().map(Block::Text));
    found
}

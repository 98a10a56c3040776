//! The keys of a scenario's faults: when each comes, and what it injects.

use super::{key, of_program, written_or};
use crate::kinds::{Field, FieldKind, FieldValue, Group, Hits, KINDS, Kind, Text};
use crate::reference::{Key, OWN_NAME, Shape};
use crate::scenario::{CHANGE, CHANGEABLE, NODES_MAX, TIMES_MAX};
use sim::duration_text;
use sim::stack::Stack;

pub(super) fn fault(stack: &dyn Stack) -> Vec<Key> {
    let times = Shape::Written("a duration, a range such as `20s..40s`, or `any`");
    vec![
        key("name", "name, which also selects its random numbers", Shape::Text, "name = \"feed\""),
        key("why", "why it is there", Shape::Text, "why = \"…\""),
        key("at", "start; alternatively `after`", times.clone(), "at = \"20s..40s\""),
        key(
            "after",
            "the event that triggers it",
            Shape::Table(trigger()),
            "after = { fault-end = \"feed\", delay = \"1s..3s\" }",
        ),
        key("for", "how long it lasts", times, "for = \"10s\"").needed(),
        key("chance", "probability that it happens at all", Shape::Number(0.0, 1.0), "chance = 0.5").or("1"),
        key(
            "times",
            "number of times that it happens, each with new random values",
            written_or("a whole number, or a range such as `1..3`", Shape::Whole(0, TIMES_MAX)),
            "times = \"1..3\"",
        )
        .or("1"),
        key(
            "inject",
            "the kind of fault and its targets",
            inject(stack),
            "inject.power-loss = { domain = \"power=A\" }",
        )
        .needed(),
        key(
            "on",
            "with a choice of kinds: roles, `any` or `where it happened`. Neighbouring seeds try each kind at each",
            Shape::Either(vec![Shape::Text, Shape::Texts]),
            "on = \"where it happened\"",
        ),
    ]
}

/// The keys that name an event.
fn event() -> Vec<Key> {
    let cause = |name: &str, why: &str, example: &str| key(name, why, Shape::Text, example);
    let calls = sim::fault::Call::names().chain(["any"]).map(str::to_owned).collect();
    vec![
        cause("fault-start", "another fault begins", "fault-start = \"feed\""),
        cause("fault-end", "another fault ends", "fault-end = \"feed\""),
        cause("lead", "a node of this role becomes leader", "lead = \"queue\""),
        cause("exit", "the process of a node of this role ends", "exit = \"worker\""),
        cause("boot", "the process of a node of this role restarts", "boot = \"worker\""),
        cause("mark", "the program reaches this coverage mark, or `any`", "mark = \"a lease expires\""),
        cause(
            "fact",
            "an event of this kind is recorded; `hogwash events` shows them",
            "fact = \"acknowledge\"",
        ),
        key(
            "message",
            "with `client = \"messages\"`: one of the team's own messages takes this step",
            Shape::Choice(sim::fault::message::STEPS.map(|(step, _)| step.to_owned()).into()),
            "message = \"committed\"",
        ),
        key("call", "a node makes a system call of this kind", Shape::Choice(calls), "call = \"fsync\""),
        cause("role", "with `call`: the role of that node", "role = \"queue\""),
        cause("file", "with `call`: only calls on these files, by path or pattern", "file = \"*.log\""),
        key(
            "returned",
            "with `call`: at its end, and not before it has any effect",
            Shape::Flag,
            "returned = true",
        )
        .or("false"),
    ]
}

fn trigger() -> Vec<Key> {
    let (duration, range) = (Shape::Written("a duration"), Shape::Written("a duration or a range"));
    let others = [
        key("load", "the cores of a node of this role are busy", Shape::Text, "load = \"worker\""),
        key("share", "with `load`: minimum share of the cores", Shape::Number(0.0, 1.0), "share = 0.9")
            .or("1"),
        key("lasts", "with `load`: minimum duration", duration.clone(), "lasts = \"3s\"").or("1s"),
        key(
            "following",
            "an event that must come first",
            Shape::Table(event()),
            "following = { call = \"rename\" }",
        ),
        key("within", "with `following`: the most time between the two", duration, "within = \"2s\""),
        key("from", "earlier events don't count", range.clone(), "from = \"2s..8s\"").or("0s"),
        key("nth", "triggers at the n-th of these events", Shape::Whole(1, 1_000_000_000), "nth = 3").or("1"),
        key("every", "whether each later one triggers it again, up to `times`", Shape::Flag, "every = true")
            .or("false"),
        key("delay", "delay after the event", range, "delay = \"1s..3s\"").or("0s"),
    ];
    event().into_iter().chain(others).collect()
}

fn inject(stack: &dyn Stack) -> Shape {
    let mut words: Vec<String> =
        KINDS.iter().filter(|kind| kind.is_open()).map(|kind| kind.word.to_owned()).collect();
    words.extend(Group::ALL.map(|group| group.word().to_owned()));
    words.push("any".to_owned());
    let kinds = KINDS.iter().map(|kind| {
        let example = format!("inject.{} = {}", kind.word, "{ … }");
        let any = Shape::Choice(vec!["any".to_owned()]);
        key(kind.word, kind.why, Shape::Either(vec![any, Shape::Table(harm(kind))]), &example)
    });
    Shape::Either(vec![
        Shape::Table(kinds.chain(change(stack)).collect()),
        Shape::Choice(words),
        Shape::Texts,
    ])
}

fn harm(kind: &Kind) -> Vec<Key> {
    let target = "`role=queue`, `power=A`, `node=queue-1`, `leader-of=queue`, `follower-of=queue`, `any=2`, `any` or `all`";
    let mut keys = match kind.hits {
        Hits::Nodes => target_keys(),
        Hits::Links => {
            let side =
                || Shape::Either(vec![Shape::Written(target), Shape::Texts, Shape::Table(target_keys())]);
            vec![
                key("from", "nodes on one side", side(), "from = \"leader-of=queue\"").needed(),
                key("to", "nodes on the other", side(), "to = \"role=queue\"").needed(),
            ]
        }
    };
    keys.extend(kind.fields.iter().map(field));
    let each = match kind.hits {
        Hits::Nodes => "whether each node has its own fault with its own random values",
        Hits::Links => "whether each node of `from` has its own fault with its own random values",
    };
    keys.push(key("each", each, Shape::Flag, "each = true").or("false"));
    keys
}

fn target_keys() -> Vec<Key> {
    vec![
        key("nodes", "nodes by name, or `where it happened`", Shape::Texts, "nodes = [\"queue-1\"]"),
        key("role", "the nodes of a role", Shape::Text, "role = \"queue\""),
        key(
            "count",
            "with `role`: number of nodes",
            written_or("a whole number, or a range", Shape::Whole(1, NODES_MAX)),
            "count = \"1..2\"",
        ),
        key(
            "domain",
            "the nodes of a domain: `kind=value`, or `kind` to draw one",
            Shape::Text,
            "domain = \"power=A\"",
        ),
        key(
            "fraction",
            "with `domain`: share of its nodes",
            written_or("a number from 0 to 1, or a range", Shape::Number(0.0, 1.0)),
            "fraction = \"0.2..0.5\"",
        ),
        key(
            "leader-of",
            "the leader of this role when the fault begins",
            Shape::Text,
            "leader-of = \"queue\"",
        ),
        key(
            "follower-of",
            "a node of this role that doesn't lead when the fault begins",
            Shape::Text,
            "follower-of = \"queue\"",
        ),
        key(
            "any",
            "this many random nodes",
            written_or("a whole number, or a range", Shape::Whole(1, NODES_MAX)),
            "any = \"1..3\"",
        ),
        key(
            "target",
            "`any`: a random node, role or domain",
            Shape::Choice(vec!["any".to_owned()]),
            "target = \"any\"",
        ),
    ]
}

fn field(field: &Field) -> Key {
    let shape = match field.kind {
        FieldKind::Duration => Shape::Written("a duration, a range, or `any`"),
        FieldKind::SignedDuration => Shape::Written("a duration with or without a minus, a range, or `any`"),
        FieldKind::Number(least, most) => {
            written_or("a number, a range `LOW..HIGH`, or `any`", Shape::Number(least, most))
        }
        FieldKind::Flag => Shape::Either(vec![Shape::Flag, Shape::Choice(vec!["any".to_owned()])]),
        FieldKind::Text(Text::OneOf(words)) => {
            Shape::Choice(words.iter().map(|word| (*word).to_owned()).collect())
        }
        FieldKind::Text(Text::Command | Text::Files | Text::Stalls | Text::Mark) => Shape::Text,
    };
    let one = key(field.name, field.why, shape, field.example);
    match field.default {
        None => one.needed(),
        Some(FieldValue::Text) => one,
        Some(FieldValue::Duration(range)) => one.or(duration_text::format(range.least)),
        Some(FieldValue::SignedDuration(range)) => one.or(format!("{}ns", range.least)),
        Some(FieldValue::Number(range)) => one.or(range.least.to_string()),
        Some(FieldValue::Flag(flag)) => one.or(flag.to_string()),
    }
}

/// The keys of `inject.change`; `None` if `stack` runs no programs.
fn change(stack: &dyn Stack) -> Option<Key> {
    let keys = stack.program_settings().iter().filter(|key| CHANGEABLE.contains(&key.name));
    let mut keys = Some(Vec::from_iter(keys.map(of_program))).filter(|keys| !keys.is_empty())?;
    let settings = Shape::Map(Box::new(Shape::Setting(Box::new(Shape::Text))));
    keys.push(key(
        "settings",
        "for a role of a service in Rust, the only key: its new settings",
        settings,
        "settings = { fsync = \"never\" }",
    ));
    let role = key(OWN_NAME, "a role", Shape::Table(keys), "api = { run = \"./api-2\" }");
    let keys = vec![
        key(
            "nodes",
            "the new keys by role; `env` and `texts` add to the old ones",
            Shape::Table(vec![role]),
            "nodes.api = { run = \"./api-2\" }",
        )
        .needed(),
        key("together", "whether all nodes of a role are replaced at once", Shape::Flag, "together = true")
            .or("false"),
        key(
            "roll-back-after",
            "the time from the end of the rollout until it is rolled back at the same pace",
            Shape::Written("a duration, or a range"),
            "roll-back-after = \"20s\"",
        ),
    ];
    let why = "nodes restart one by one with a new version or configuration, which stays; `for` is the time of the rollout";
    Some(key(CHANGE, why, Shape::Table(keys), "inject.change.nodes.api = { run = \"./api-2\" }"))
}

//! A story in words: one sentence for each step, in the present tense, as faults are described.

use super::record::{Hit, Kind, Operation};
use super::{Found, Harm, Loss, Place, Proof, Step, Story, What};
use crate::run::words::one_line;
use review::harm;
use sim::duration_text::readable;
use sim::fault::Inject;
use sim::history::NodeIndex;
use sim::plan::Plan;
use sim::text::counted;

/// Of more names than these, the rest is counted.
const NAMES_MOST: usize = 3;
/// Maximum length of what a program or a client has said.
const QUOTE_LETTERS: usize = 90;

/// Each sentence has its full stop.
pub(crate) fn sentences(story: &Story, plan: &Plan) -> Vec<String> {
    story.steps.iter().map(|step| sentence(step, plan)).collect()
}

/// The harm in a few words, if the violation's own message hides it.
pub(crate) fn headline(story: &Story, plan: &Plan) -> Option<String> {
    let step = story.steps.last().filter(|_| story.harm == Harm::Stale)?;
    let What::Answers { operation, .. } = &step.what else { return None };
    let who = step.node.map_or("A server", |node| name(plan, node));
    Some(format!("{who} answered a read of {} with a stale value", operation.key))
}

pub(crate) fn sentence(step: &Step, plan: &Plan) -> String {
    let (at, who) = (readable(step.at_ns), step.node.map_or("a server", |node| name(plan, node)));
    let text = match &step.what {
        What::Fault(hit) => format!("At {at}, {}", fault(hit, plan)),
        What::Faults { faults, last_ns } => {
            let names =
                faults.iter().filter_map(|index| Some(format!("`{}`", plan.faults.get(*index)?.name)));
            let (names, last) = (listed(&Vec::from_iter(names)), readable(*last_ns));
            format!(
                "From {at} to {last}, the faults {names} begin; the events don't tell which of them matters"
            )
        }
        What::Push { version } => format!("At {at}, the config push of version {version} reaches {who}"),
        What::Poison { request } => format!("At {at}, a client sends the poison `{}`", quote(request)),
        What::Exits { others, times, why } => {
            format!("At {at}, {who} {}", exit(*others, *times, why.as_deref()))
        }
        What::TakesOver(Proof::Leads) => format!("By {at}, {who} has taken over as leader"),
        What::TakesOver(Proof::Answers(old)) => {
            format!("By {at}, {who} has taken over from {}", name(plan, *old))
        }
        What::TakesOver(Proof::Confirms(old)) => {
            format!("From {at} on, {who} confirms writes in place of {}", name(plan, *old))
        }
        What::Answers { operation, is_cut_off, result } => {
            let side = if *is_cut_off { ", while it is cut off," } else { "" };
            format!("At {at}, {who}{side} {}", answer(operation, *result))
        }
        What::Position { position, of, place } => {
            let place = match place {
                Place::First => "",
                Place::Second => " once more,",
                Place::Taken => " in its place,",
            };
            format!("At {at}, {who} has message {of}{place} at position {position}")
        }
        What::Applies { id, is_done, is_again } => {
            let verb = if *is_done { "finishes" } else { "enqueues" };
            format!("At {at}, {who} {verb} request {id}{}", if *is_again { " a second time" } else { "" })
        }
        What::Loss(loss) if loss.follows => {
            format!("By {at}, {who} is back as a follower, but {}", end(loss))
        }
        What::Loss(loss) if loss.is_back => format!("At {at}, {who} is back, but {}", end(loss)),
        What::Loss(loss) => capital(&end(loss)),
        What::Differs { others, keys, healed_ns, lacked, own } => {
            let since =
                healed_ns.map(|at_ns| format!(" {} after the fault's end,", readable(step.at_ns - at_ns)));
            let others = listed(&Vec::from_iter(others.iter().map(|node| name(plan, *node).to_owned())));
            let (since, keys) = (since.unwrap_or_default(), counted(*keys, "key"));
            let own = own.map(|id| format!(", and only it has write {id}")).unwrap_or_default();
            format!(
                "At {at},{since} {who} still differs from {others} in {keys}: it lacks write {lacked}{own}"
            )
        }
        What::Fails { outage, error } => {
            let why =
                if error.is_empty() { String::new() } else { format!(", most with `{}`", quote(error)) };
            format!("From {at} on, {} of {} fail{why}", outage.failed, counted(outage.sent, "request"))
        }
        What::Ends { is_over, healed_ns, lacks_leader } => recovery(&at, *is_over, *healed_ns, *lacks_leader),
    };
    text + "."
}

/// A step in a few words, which stand beside its node in a picture.
pub(crate) fn label(step: &Step, plan: &Plan) -> String {
    match &step.what {
        What::Fault(hit) if hit.is_cut => "cut off".to_owned(),
        What::Fault(hit) => plan.faults[hit.index].inject.word().replace('-', " "),
        What::Faults { faults, .. } => counted(faults.len(), "fault"),
        What::Push { version } => format!("version {version}"),
        What::Poison { .. } => "poison".to_owned(),
        What::Exits { .. } => "exits".to_owned(),
        What::TakesOver(_) => "takes over".to_owned(),
        What::Answers { operation, result: Found::Older(_), .. } => {
            format!("older value of {}", operation.key)
        }
        What::Answers { operation, result: Found::Nothing, .. } => format!("no value of {}", operation.key),
        What::Answers { operation, result: Found::Sum { amount, bound }, .. } => {
            format!("{} is {amount}, not {bound}", operation.key)
        }
        What::Answers { operation, .. } if operation.ended_ns.is_none() => {
            format!("no answer to {}", noun(operation))
        }
        What::Answers { operation, .. } if operation.is_read() => format!("answers {}", noun(operation)),
        What::Answers { operation, .. } => format!("confirms {}", noun(operation)),
        What::Position { position, of, .. } => format!("{of} at position {position}"),
        What::Applies { id, is_again, .. } => format!("{id}{}", if *is_again { " again" } else { "" }),
        What::Loss(loss) if loss.is_back => format!("is back; {} lost", loss.lost.max(1)),
        What::Loss(loss) => format!("{} lost", loss.lost.max(1)),
        What::Differs { .. } => "still differs".to_owned(),
        What::Fails { .. } => "requests fail".to_owned(),
        What::Ends { is_over, .. } => if *is_over { "served again" } else { "still failing" }.to_owned(),
    }
}

fn name(plan: &Plan, node: NodeIndex) -> &str {
    plan.nodes.get(node.0 as usize).map_or("world", |node| &node.name)
}

fn quote(text: &str) -> String {
    one_line(text, QUOTE_LETTERS)
}

fn capital(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().into_iter().flat_map(char::to_uppercase).chain(letters).collect()
}

/// `a, b and c`, or `a, b and 4 others`.
fn listed(names: &[String]) -> String {
    match names {
        [] => String::new(),
        [only] => only.clone(),
        [most @ .., last] if names.len() <= NAMES_MOST => format!("{} and {last}", most.join(", ")),
        _ => format!("{} and {} others", names[..NAMES_MOST - 1].join(", "), names.len() + 1 - NAMES_MOST),
    }
}

/// What a fault does, with the names of its nodes and of the leaders among them.
fn fault(hit: &Hit, plan: &Plan) -> String {
    let inject = &plan.faults[hit.index].inject;
    let names = |nodes: &[NodeIndex]| {
        let mut nodes = nodes.to_vec();
        nodes.sort_by_key(|node| !hit.leaders.contains(node));
        let is_marked = |node: &NodeIndex| hit.leaders.contains(node) && hit.nodes.contains(node);
        let title = if hit.leaders.len() > 1 && plan.is_programs() { "a leader" } else { "the leader" };
        let mark = |node: &NodeIndex| if is_marked(node) { format!(" ({title})") } else { String::new() };
        Vec::from_iter(nodes.iter().map(|node| format!("{}{}", name(plan, *node), mark(node))))
    };
    let Some([from, to]) = &hit.sides else { return harm::only(inject, &names(&hit.nodes)).describe() };
    let (own, rest) = if hit.nodes == *from { (from, to) } else { (to, from) };
    let [from, to, few, rest] = [from, to, own, rest].map(|side| listed(&names(side)));
    let is = if own.len() == 1 { "is" } else { "are" };
    match inject {
        Inject::Cut(cut) if cut.both_ways => format!("{few} {is} cut off from {rest}"),
        Inject::Cut(_) => format!("nothing passes any more from {from} to {to}"),
        Inject::Flap(_) => format!("the links between {few} and {rest} begin to go down and up"),
        Inject::Clog(clog) if clog.both_ways => format!("packets are held back between {few} and {rest}"),
        _ => harm::only(inject, &names(own)).describe(),
    }
}

fn exit(others: usize, times: usize, why: Option<&str>) -> String {
    let more = match (others, times) {
        (0, 1) => String::new(),
        (0, _) => format!(" ({times} times in all)"),
        _ => format!(", and so {} {}", if others == 1 { "does" } else { "do" }, counted(others, "other")),
    };
    match why {
        Some(why) => format!("exits by itself{more}: {}", quote(why).trim_end_matches('.')),
        None => format!("aborts{more}"),
    }
}

fn noun(operation: &Operation) -> String {
    let word = match operation.kind {
        Kind::Write { value: None, .. } => "deletion",
        Kind::Write { expected: Some(_), .. } => "update",
        Kind::Write { .. } => "write",
        Kind::Add { .. } => "addition",
        Kind::Read { .. } | Kind::Count { .. } => "read",
        Kind::Publish => "message",
        Kind::Request | Kind::Other(_) => "request",
    };
    format!("{word} {}", operation.id)
}

fn answer(operation: &Operation, result: Found) -> String {
    let link = if matches!(operation.kind, Kind::Add { .. }) { "to" } else { "of" };
    let key = if operation.key.is_empty() { String::new() } else { format!(" {link} `{}`", operation.key) };
    let what = format!("{}{key}", noun(operation));
    match (&operation.kind, result) {
        (Kind::Other(request), _) => format!("gets {what}: {}", quote(request)),
        _ if operation.ended_ns.is_none() => format!("gets {what}, and doesn't confirm it"),
        (_, Found::Value(id)) => format!("answers {what} with the value of write {id}"),
        (_, Found::Older(id)) => format!("answers {what} with the older value of write {id}"),
        (_, Found::Nothing) => format!("answers {what} with no value"),
        (_, Found::SameValue) => format!("confirms {what}, which replaces the same value"),
        (_, Found::Sum { amount, bound }) if amount < bound => {
            format!("answers {what} with {amount}, but the confirmed additions come to {bound}")
        }
        (_, Found::Sum { amount, bound }) => {
            format!("answers {what} with {amount}, but all additions come to only {bound}")
        }
        (Kind::Read { .. } | Kind::Count { .. }, Found::Done) => format!("answers {what}"),
        (Kind::Request, Found::Done) => format!("has accepted {what}, and its client is told so"),
        (_, Found::Done) => format!("confirms {what}"),
    }
}

/// What is known of a lost value in the end, and how many are lost.
fn end(Loss { noun, lost, of, is_final, keeping, lacking, .. }: &Loss) -> String {
    let fate = match (&keeping[..], &lacking[..]) {
        ([_, ..], []) => {
            format!("no consumer handles the message, though it is still on {}", listed(keeping))
        }
        ([_, ..], _) => format!(
            "in the end the {noun} is missing on {}, and still on {}",
            listed(lacking),
            listed(keeping)
        ),
        _ if *is_final => format!("in the end no replica has the {noun}"),
        _ => match *noun {
            "message" => "no consumer ever gets the message".to_owned(),
            "request" => "the request is never done".to_owned(),
            _ => format!("no later read finds the {noun}"),
        },
    };
    let place = if keeping.is_empty() || lacking.is_empty() { "" } else { " on a replica" };
    let confirmed = if *noun == "request" { "accepted" } else { "confirmed" };
    let are = if *lost == 1 { "is" } else { "are" };
    match of {
        Some(all) => {
            format!("{fate}: {lost} of {} {are} lost{place}", counted(*all, &format!("{confirmed} {noun}")))
        }
        None if *lost > 1 => format!("{fate}: at least {lost} confirmed {noun}s are lost"),
        None => fate,
    }
}

fn recovery(at: &str, is_over: bool, healed_ns: Option<u64>, lacks_leader: bool) -> String {
    let leader = lacks_leader.then(|| "no other node takes over as leader".to_owned());
    let healed = healed_ns.map(|at_ns| format!("the fault ends at {}", readable(at_ns)));
    let before = Vec::from_iter(leader.into_iter().chain(healed)).join("; ");
    let (link, end) = match is_over {
        true => ("and", format!("requests succeed again at {at}")),
        false => ("but", format!("requests still fail at {at}")),
    };
    capital(&if before.is_empty() { end } else { format!("{before}, {link} {end}") })
}

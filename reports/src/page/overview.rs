//! The picture with which a run's page opens: the faults, the users' harm and the state of each node, on one time axis.
//!
//! It is HTML with positions in percent, so its words keep their size on any screen.

use super::Page;
use super::data::Data;
use crate::run::words::moment;
use invariants::outage::{Requests, Window};
use render::markup::Markup;
use sim::history::{Fact, NodeIndex};
use sim::text::counted;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

/// Number of bars of requests.
const BARS: u64 = 80;
/// Maximum number of rows for nodes.
const ROWS_MOST: usize = 12;
/// Maximum number of steps on the axis.
const STEPS_MOST: u64 = 6;
/// The class of each sign in the legend, and its meaning.
const LEGEND: [(&str, &str); 9] = [
    ("struck", "fault"),
    ("served", "served"),
    ("unserved", "failed"),
    ("gone", "confirmed, then lost"),
    ("alive", "up"),
    ("leads", "leader"),
    ("off", "down"),
    ("ended", "exits by itself"),
    ("found", "a law is broken"),
];

/// A time on a row's track, or a moment.
#[derive(Clone, PartialEq, Eq)]
struct Span {
    class: &'static str,
    from_ns: u64,
    to_ns: u64,
    title: String,
}

impl Span {
    fn at(class: &'static str, at_ns: u64, what: &str) -> Self {
        Self { class, from_ns: at_ns, to_ns: at_ns, title: format!("{}: {what}", moment(at_ns)) }
    }
}

struct Row {
    label: String,
    spans: Vec<Span>,
}

/// The number of requests that were sent in a bar's time, and of those that failed.
type Bar = (u64, u64);

pub(super) fn draw(page: &Page<'_>, data: &Data<'_>, markup: &mut Markup) {
    let mut requests = Requests::new(&page.run.plan);
    page.run.events().for_each(|event| requests.observe(&event));
    let (faults, harm) = (faults(page, data), harm(data));
    let end_ns = end_ns(page, data, &requests);
    let nodes = nodes(page, data, end_ns);
    let bars = Vec::from_iter((0..BARS).map(|index| {
        let [from_ns, to_ns] = [index, index + 1].map(|index| end_ns / BARS * index);
        let seen = requests.availability(Window { from_ns, to_ns, healed_ns: from_ns }, |_| true);
        (seen.sent, seen.failed)
    }));
    let (sent, failed) = bars.iter().fold((0, 0), |sums, bar| (sums.0 + bar.0, sums.1 + bar.1));
    let mut drawn = BTreeSet::from_iter(
        faults.iter().chain(&harm).chain(&nodes).flat_map(|row| &row.spans).map(|span| span.class),
    );
    drawn.extend(
        [("served", sent > failed), ("unserved", failed > 0)]
            .into_iter()
            .filter_map(|(class, is)| is.then_some(class)),
    );
    markup.element("figure", &[("id", &"overview")], |markup| {
        faults.iter().for_each(|one| row(one, "of-faults", end_ns, markup));
        if sent > 0 {
            track(&format!("requests: {failed} of {sent} failed"), "of-users", markup, |markup| {
                users(&bars, markup)
            });
        }
        harm.iter().for_each(|one| row(one, "of-harm", end_ns, markup));
        nodes.iter().for_each(|one| row(one, "of-node", end_ns, markup));
        track("", "of-time", markup, |markup| axis(end_ns, markup));
        markup.element("figcaption", &[], |markup| {
            for (class, meaning) in LEGEND.iter().filter(|(class, _)| drawn.contains(class)) {
                markup.element("span", &[], |markup| {
                    markup.leaf("i", &[("class", class)], "");
                    markup.text(meaning);
                });
            }
            if end_ns < data.end_ns {
                markup.leaf(
                    "span",
                    &[],
                    format!("The run goes on until {}.", sim::text::length(data.end_ns)),
                );
            }
        });
    });
}

/// Where the axis ends. A long wait for the final reads would squeeze all that happened.
fn end_ns(page: &Page<'_>, data: &Data<'_>, requests: &Requests) -> u64 {
    let failed = requests.failures(0, u64::MAX).map(|failed| failed.sent_ns).last();
    let exits = page.happened.exits.all().iter().map(|exit| exit.at_ns);
    let last_ns = exits.chain(failed).fold(completed_ns(page).unwrap_or(data.duration_ns), u64::max);
    if data.end_ns > last_ns.saturating_mul(2) { last_ns + last_ns / 4 } else { data.end_ns }.max(BARS)
}

/// When the last program ended, if all end once their work is done, as tests do.
fn completed_ns(page: &Page<'_>) -> Option<u64> {
    let ends = page.run.events().filter(|event| matches!(event.fact, Fact::Complete {}));
    let ends = BTreeMap::from_iter(ends.map(|event| (event.node, event.at_ns)));
    let mut programs = (0..).zip(&page.run.plan.nodes).filter(|(_, node)| !node.is_client());
    ends.values().copied().max().filter(|_| programs.all(|(index, _)| ends.contains_key(&NodeIndex(index))))
}

/// A row for each kind of fault.
fn faults(page: &Page<'_>, data: &Data<'_>) -> Vec<Row> {
    let mut rows: Vec<Row> = Vec::new();
    for (index, (from_ns, to_ns)) in super::fault_times(page.run) {
        let Some(fault) = data.faults.get(index as usize) else { continue };
        let span = Span { class: "struck", from_ns, to_ns, title: fault.words.clone() };
        let label = fault.kind.replace('-', " ");
        match rows.iter_mut().find(|row| row.label == label) {
            Some(row) => row.spans.push(span),
            None => rows.push(Row { label, spans: vec![span] }),
        }
    }
    let mut versions = BTreeSet::new();
    let pushes = page.run.events().filter_map(|event| match event.fact {
        Fact::Adopt { version } if versions.insert(version) && versions.len() > 1 => {
            Some(Span::at("struck", event.at_ns, &format!("version {version} reaches its first node")))
        }
        _ => None,
    });
    let spans = Vec::from_iter(pushes);
    if !spans.is_empty() && !page.happened.versions(&page.run.plan).is_empty() {
        rows.push(Row { label: "config push".to_owned(), spans });
    }
    rows
}

/// What was lost, at the times of its confirmation, and the violations.
fn harm(data: &Data<'_>) -> Vec<Row> {
    let is_broken = |law: &str| data.broken.iter().any(|one| one.invariant == law);
    let is_lost = data.programs || is_broken(invariants::delivery::LAW.name);
    let lost = data.ledger.missing.iter().filter(|_| is_lost);
    let mut lost = Vec::from_iter(
        lost.map(|one| Span::at("gone", one.acknowledged_ns, &format!("{} is confirmed", one.id))),
    );
    let label = format!("{} lost", lost.len());
    lost.sort_by_key(|span| span.from_ns);
    lost.dedup_by_key(|span| span.from_ns / (data.end_ns / 2_000).max(1));
    let found = data.broken.iter().map(|one| Span::at("found", one.at_ns, &one.message)).collect();
    let rows = [Row { label, spans: lost }, Row { label: "violations".to_owned(), spans: found }];
    rows.into_iter().filter(|row| !row.spans.is_empty()).collect()
}

/// The times in which each node led.
fn leaders(page: &Page<'_>, end_ns: u64) -> BTreeMap<NodeIndex, Vec<Span>> {
    let mut spans: BTreeMap<NodeIndex, Vec<Span>> = BTreeMap::new();
    let mut leading: BTreeMap<NodeIndex, u32> = BTreeMap::new();
    let role = |node: &NodeIndex| page.run.plan.nodes.get(node.0 as usize).map(|node| &node.role);
    for event in page.run.events() {
        let group = match event.fact {
            Fact::Lead { group, .. } => Some(group),
            Fact::Follow {} | Fact::Exit { .. } => None,
            _ => continue,
        };
        // Models record no `follow`: their leader ends with its successor. Programs are asked.
        let is_replaced = |node: &NodeIndex, led: u32| {
            !page.run.plan.is_programs() && group == Some(led) && role(node) == role(&event.node)
        };
        leading.retain(|node, led| {
            let ends = *node == event.node || is_replaced(node, *led);
            if let Some(span) = spans.get_mut(node).and_then(|spans| spans.last_mut()).filter(|_| ends) {
                span.to_ns = event.at_ns;
            }
            !ends
        });
        if let Some(group) = group {
            leading.insert(event.node, group);
            spans
                .entry(event.node)
                .or_default()
                .push(Span { to_ns: end_ns, ..Span::at("leads", event.at_ns, "leads") });
        }
    }
    spans
}

/// The servers, those with most trouble first. Those of a role with the same fate share a row, and so do all to which nothing happened.
fn nodes(page: &Page<'_>, data: &Data<'_>, end_ns: u64) -> Vec<Row> {
    let mut leaders = leaders(page, end_ns);
    let alive = Span { class: "alive", from_ns: 0, to_ns: end_ns, title: "up".to_owned() };
    let mut all = Vec::new();
    for (lane, node) in (0..).zip(&page.run.plan.nodes).filter(|(_, node)| !node.is_client()) {
        let index = NodeIndex(lane);
        let hit = page.happened.struck().filter(|fault| fault.nodes.contains(&index)).filter_map(|fault| {
            let title = data.faults.get(fault.index)?.words.clone();
            Some(Span { class: "struck", from_ns: fault.from_ns, to_ns: fault.to_ns, title })
        });
        let down = data.down.iter().filter(|down| down.lane == lane).map(|down| Span {
            to_ns: down.to_ns,
            ..Span::at("off", down.from_ns, &format!("down ({})", down.cause))
        });
        let exits = page.happened.exits.all().iter().filter(|exit| exit.node == index);
        let exits = exits.filter_map(|exit| Some(Span::at("ended", exit.at_ns, exit.why.as_ref()?)));
        let led = leaders.remove(&index).unwrap_or_default();
        all.push((node, Vec::from_iter(hit.chain([alive.clone()]).chain(led).chain(down).chain(exits))));
    }
    let weight = |spans: &[Span]| {
        ["ended", "off", "struck", "leads"].map(|class| spans.iter().any(|span| span.class == class))
    };
    all.sort_by_key(|(_, spans)| Reverse(weight(spans)));
    let calm = all.split_off(all.partition_point(|(_, spans)| spans.len() > 1));
    let is_crowded = all.len() > ROWS_MOST;
    let shape = |spans: &[Span]| {
        Vec::from_iter(spans.iter().map(|span| (span.class, span.from_ns / (end_ns / BARS))))
    };
    let groups = all
        .chunk_by(|one, other| is_crowded && one.0.role == other.0.role && shape(&one.1) == shape(&other.1));
    let (mut rows, mut hidden) = (Vec::new(), 0);
    for group in groups {
        let label = match group {
            _ if rows.len() == ROWS_MOST => None,
            [(node, _)] => Some(node.name.clone()),
            _ => Some(format!("{} × {}", group.len(), group[0].0.role)),
        };
        hidden += if label.is_none() { group.len() } else { 0 };
        rows.extend(label.map(|label| Row { label, spans: group[0].1.clone() }));
    }
    rows.extend((hidden > 0).then(|| Row { label: format!("{hidden} more: see below"), spans: Vec::new() }));
    let label = match &calm[..] {
        [] => None,
        [(node, _)] => Some(node.name.clone()),
        _ => Some(counted(calm.len(), if rows.is_empty() { "node" } else { "other node" })),
    };
    rows.extend(label.map(|label| Row { label, spans: vec![alive] }));
    rows
}

/// `part` of `whole`, in percent.
fn percent(part: u64, whole: u64) -> String {
    let hundredths = u128::from(part.min(whole)) * 10_000 / u128::from(whole.max(1));
    format!("{}.{:02}%", hundredths / 100, hundredths % 100)
}

fn track(label: &str, class: &str, markup: &mut Markup, inside: impl FnOnce(&mut Markup)) {
    markup.element("div", &[("class", &format!("track {class}"))], |markup| {
        markup.leaf("span", &[], label);
        markup.element("div", &[], inside);
    });
}

fn row(row: &Row, class: &str, end_ns: u64, markup: &mut Markup) {
    track(&row.label, class, markup, |markup| {
        for Span { class, from_ns, to_ns, title } in &row.spans {
            let width = percent((*to_ns).min(end_ns).saturating_sub(*from_ns), end_ns);
            let place = format!("left:{};width:{width}", percent(*from_ns, end_ns));
            let attributes: [(&str, &dyn Display); 3] =
                [("class", class), ("style", &place), ("title", title)];
            markup.leaf("i", &attributes, "");
        }
    });
}

/// The requests by the time at which they were sent: failed ones below served ones.
fn users(bars: &[Bar], markup: &mut Markup) {
    let most = bars.iter().map(|(sent, _)| *sent).max().unwrap_or(0);
    for (index, (sent, failed)) in (0..).zip(bars) {
        for (class, count) in
            [("served", *sent), ("unserved", *failed)].into_iter().filter(|(_, count)| *count > 0)
        {
            let place = format!("left:{};height:{}", percent(index, BARS), percent(count, most));
            let title = format!("{failed} of {} failed", counted(*sent, "request"));
            let attributes: [(&str, &dyn Display); 3] =
                [("class", &class), ("style", &place), ("title", &title)];
            markup.leaf("i", &attributes, "");
        }
    }
}

fn axis(end_ns: u64, markup: &mut Markup) {
    let step_ns = super::picture::step_ns(end_ns, STEPS_MOST);
    for at_ns in (0..=end_ns / step_ns).map(|tick| tick * step_ns) {
        let place = format!("left:{}", percent(at_ns, end_ns));
        markup.leaf("b", &[("style", &place)], super::picture::tick_name(at_ns, step_ns));
    }
}

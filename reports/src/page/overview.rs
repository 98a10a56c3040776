//! The picture with which a run's page opens: the faults, the users' harm and the state of each node, on one time axis.
//! If the run has a story, the axis has only its time, and each step has a pin.
//!
//! It is HTML with positions in percent, so its words keep their size on any screen.

use super::Page;
use super::data::Data;
use super::story::{self, Pin};
use crate::run::happened::Struck;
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
/// The least time that the axis of a story has.
const STORY_NS: u64 = 1_000_000_000;
/// Confirmations within this share of the axis have one mark.
const MARKS: u64 = 250;
/// The class of each sign in the legend, and its meaning.
const LEGEND: [(&str, &str); 12] = [
    ("struck", "fault"),
    ("apart", "cut off"),
    ("across", "the other side"),
    ("served", "served"),
    ("unserved", "failed"),
    ("kept", "confirms a write"),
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
    /// The node, if it has the row for itself.
    node: Option<NodeIndex>,
}

impl Row {
    fn of(label: String, spans: Vec<Span>) -> Self {
        Self { label, spans, node: None }
    }
}

/// The time that the picture shows.
#[derive(Clone, Copy)]
struct Axis {
    from_ns: u64,
    to_ns: u64,
}

impl Axis {
    /// The time of the steps, with room for their words; or else the run until `end_ns`.
    fn of(data: &Data<'_>, end_ns: u64) -> Self {
        let times = || data.steps.iter().map(|step| step.at_ns);
        let Some((first_ns, last_ns)) = times().min().zip(times().max()) else {
            return Self { from_ns: 0, to_ns: end_ns };
        };
        let length_ns = (last_ns - first_ns).max(STORY_NS);
        let from_ns = if data.story.is_some() { first_ns.saturating_sub(length_ns / 4) } else { 0 };
        Self { from_ns, to_ns: last_ns + (last_ns - from_ns).max(STORY_NS) / 4 }
    }

    fn length_ns(self) -> u64 {
        self.to_ns - self.from_ns
    }

    fn has(self, span: &Span) -> bool {
        span.from_ns <= self.to_ns && span.to_ns >= self.from_ns
    }

    /// Where a time is, in hundredths of a percent.
    fn place(self, at_ns: u64) -> u64 {
        share(at_ns.saturating_sub(self.from_ns), self.length_ns())
    }
}

/// The number of requests that were sent in a bar's time, and of those that failed.
type Bar = (u64, u64);

pub(super) fn draw(page: &Page<'_>, data: &Data<'_>, markup: &mut Markup) {
    let mut requests = Requests::new(&page.run.plan);
    page.run.events().for_each(|event| requests.observe(&event));
    let axis = Axis::of(data, end_ns(page, data, &requests));
    let [faults, mut harm, nodes] =
        [faults(page, data), harm(data, axis), nodes(page, data, axis)].map(|mut rows| {
            rows.iter_mut().for_each(|row| row.spans.retain(|span| axis.has(span)));
            rows
        });
    harm.retain(|row| !row.spans.is_empty());
    let bars = Vec::from_iter((0..BARS).map(|index| {
        let [from_ns, to_ns] = [index, index + 1].map(|index| axis.from_ns + axis.length_ns() / BARS * index);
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
    // A step whose node has no row stands on that of the clients.
    let pins = |node: Option<NodeIndex>| {
        let has_row = |node: &NodeIndex| nodes.iter().any(|row| row.node == Some(*node));
        let own = (1..).zip(&data.steps).filter(|(_, step)| step.node.filter(has_row) == node);
        let mut pins = Vec::from_iter(own.map(|(number, step)| Pin {
            number: data.story.as_ref().map(|_| number),
            step,
            place: axis.place(step.at_ns),
        }));
        pins.sort_by_key(|pin| pin.place);
        pins
    };
    let plan = &page.run.plan;
    let row = |row: &Row, class: &str, markup: &mut Markup| {
        let pins = row.node.map(|node| pins(Some(node))).unwrap_or_default();
        track(&row.label, class, story::height(&pins), markup, |markup| {
            spans(&row.spans, axis, markup);
            story::draw(&pins, plan, markup);
        });
    };
    markup.element("figure", &[("id", &"overview")], |markup| {
        faults.iter().filter(|one| !one.spans.is_empty()).for_each(|one| row(one, "of-faults", markup));
        nodes.iter().for_each(|one| row(one, "of-node", markup));
        let others = pins(None);
        if !others.is_empty() {
            let height = story::height(&others);
            track("", "of-steps", height, markup, |markup| story::draw(&others, plan, markup));
        }
        if sent > 0 {
            let label = format!("requests: {failed} of {sent} failed");
            track(&label, "of-users", 0, markup, |markup| users(&bars, markup));
        }
        harm.iter().for_each(|one| row(one, "of-harm", markup));
        track("", "of-time", 0, markup, |markup| ticks(axis, markup));
        markup.element("figcaption", &[], |markup| legend(&drawn, axis, data.end_ns, markup));
    });
}

fn legend(drawn: &BTreeSet<&str>, axis: Axis, end_ns: u64, markup: &mut Markup) {
    for (class, meaning) in LEGEND.iter().filter(|(class, _)| drawn.contains(class)) {
        markup.element("span", &[], |markup| {
            markup.leaf("i", &[("class", class)], "");
            markup.text(meaning);
        });
    }
    if axis.to_ns < end_ns {
        markup.leaf("span", &[], format!("The run goes on until {}.", sim::text::length(end_ns)));
    }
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
            None => rows.push(Row::of(label, vec![span])),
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
        rows.push(Row::of("config push".to_owned(), spans));
    }
    rows
}

/// What was lost, at the times of its confirmation, and the violations if no step shows them.
fn harm(data: &Data<'_>, axis: Axis) -> Vec<Row> {
    let is_broken = |law: &str| data.broken.iter().any(|one| one.invariant == law);
    let is_lost = data.programs || is_broken(invariants::delivery::LAW.name);
    let lost = data.ledger.missing.iter().filter(|_| is_lost);
    let mut lost = Vec::from_iter(
        lost.map(|one| Span::at("gone", one.acknowledged_ns, &format!("{} is confirmed", one.id))),
    );
    let label = format!("{} lost", lost.len());
    lost.sort_by_key(|span| span.from_ns);
    lost.dedup_by_key(|span| span.from_ns / (axis.length_ns() / MARKS).max(1));
    let found = data.broken.iter().filter(|_| data.story.is_none());
    let found = found.map(|one| Span::at("found", one.at_ns, &one.message)).collect();
    vec![Row::of(label, lost), Row::of("violations".to_owned(), found)]
}

/// The faults of a node. In a partition, it is on one of the two sides, or on neither.
fn hits(page: &Page<'_>, data: &Data<'_>, node: NodeIndex) -> Vec<Span> {
    let own = page.happened.struck().filter(|fault| fault.nodes.contains(&node));
    let span = |struck: Struck<'_>| {
        let fault = data.faults.get(struck.index)?;
        let side = if fault.spares(node.0) { "across" } else { "apart" };
        let class = if fault.sides.is_some() { side } else { "struck" };
        Some(Span { class, from_ns: struck.from_ns, to_ns: struck.to_ns, title: fault.words.clone() })
    };
    own.filter_map(span).collect()
}

/// When a node confirmed writes. They show who serves where nobody is known to lead.
fn confirmations(data: &Data<'_>, node: NodeIndex, axis: Axis) -> Vec<Span> {
    let own = data.confirmations.iter().filter(|one| one.server == node);
    let marks = own.map(|one| ((one.is_lost, one.at_ns / (axis.length_ns() / MARKS).max(1)), one.at_ns));
    let span = |((is_lost, _), at_ns)| match is_lost {
        true => Span::at("gone", at_ns, "it confirms a write that is lost"),
        false => Span::at("kept", at_ns, "it confirms a write"),
    };
    BTreeMap::from_iter(marks).into_iter().map(span).filter(|span| axis.has(span)).collect()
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

/// The servers, those of the story and those with most trouble first. Those of a role with the same fate share a row, and so do all to which nothing happened.
fn nodes(page: &Page<'_>, data: &Data<'_>, axis: Axis) -> Vec<Row> {
    let mut leaders = leaders(page, data.end_ns);
    let alive = Span { class: "alive", from_ns: 0, to_ns: data.end_ns, title: "up".to_owned() };
    let mut all = Vec::new();
    for (lane, node) in (0..).zip(&page.run.plan.nodes).filter(|(_, node)| !node.is_client()) {
        let index = NodeIndex(lane);
        if page.happened.is_unused(&page.run.plan, index) {
            continue;
        }
        let hit = hits(page, data, index).into_iter();
        let down = data.down.iter().filter(|down| down.lane == lane).map(|down| Span {
            to_ns: down.to_ns,
            ..Span::at("off", down.from_ns, &format!("down ({})", down.cause))
        });
        let exits = page.happened.exits.all().iter().filter(|exit| exit.node == index);
        let exits = exits.filter_map(|exit| Some(Span::at("ended", exit.at_ns, exit.why.as_ref()?)));
        let led = leaders.remove(&index).unwrap_or_default();
        let spans = hit.chain([alive.clone()]).chain(led).chain(down).chain(exits);
        let spans = spans.filter(|span| axis.has(span)).chain(confirmations(data, index, axis));
        all.push(((node, index), Vec::from_iter(spans)));
    }
    let is_told = |node: NodeIndex| data.steps.iter().any(|step| step.node == Some(node));
    let weight = |spans: &[Span]| {
        let classes = ["apart", "ended", "off", "struck", "leads", "across", "kept"];
        classes.map(|class| spans.iter().any(|span| span.class == class))
    };
    let is_calm = |node: NodeIndex, spans: &[Span]| spans.len() <= 1 && !is_told(node);
    let is_crowded = all.iter().filter(|((_, node), spans)| !is_calm(*node, spans)).count() > ROWS_MOST;
    all.sort_by_key(|((_, node), spans)| (is_calm(*node, spans), Reverse((is_told(*node), weight(spans)))));
    let calm = all.split_off(all.partition_point(|((_, node), spans)| !is_calm(*node, spans)));
    let shape = |spans: &[Span]| {
        Vec::from_iter(spans.iter().map(|span| (span.class, span.from_ns / (axis.length_ns() / BARS))))
    };
    let groups = all.chunk_by(|((one, node), own), ((other, _), others)| {
        is_crowded && !is_told(*node) && one.role == other.role && shape(own) == shape(others)
    });
    let (mut rows, mut hidden) = (Vec::new(), 0);
    for group in groups {
        let label = match group {
            _ if rows.len() == ROWS_MOST => None,
            [((node, index), _)] => Some((node.name.clone(), Some(*index))),
            _ => Some((format!("{} × {}", group.len(), group[0].0.0.role), None)),
        };
        hidden += if label.is_none() { group.len() } else { 0 };
        rows.extend(label.map(|(label, node)| Row { label, spans: group[0].1.clone(), node }));
    }
    rows.extend((hidden > 0).then(|| Row::of(format!("{hidden} more: see below"), Vec::new())));
    let label = match &calm[..] {
        [] => None,
        [((node, _), _)] => Some(node.name.clone()),
        _ => Some(counted(calm.len(), if rows.is_empty() { "node" } else { "other node" })),
    };
    rows.extend(label.map(|label| Row::of(label, vec![alive])));
    rows
}

/// `part` of `whole`, in hundredths of a percent.
fn share(part: u64, whole: u64) -> u64 {
    u64::try_from(u128::from(part.min(whole)) * 10_000 / u128::from(whole.max(1))).unwrap_or(0)
}

fn percent(hundredths: u64) -> String {
    format!("{}.{:02}%", hundredths / 100, hundredths % 100)
}

/// `room` is for the pins above it, in pixels.
fn track(label: &str, class: &str, room: usize, markup: &mut Markup, inside: impl FnOnce(&mut Markup)) {
    let (class, style) = (format!("track {class}"), format!("padding-top:{room}px"));
    let attributes: [(&str, &dyn Display); 2] = [("class", &class), ("style", &style)];
    markup.element("div", &attributes[..if room > 0 { 2 } else { 1 }], |markup| {
        markup.leaf("span", &[], label);
        markup.element("div", &[], inside);
    });
}

fn spans(all: &[Span], axis: Axis, markup: &mut Markup) {
    for Span { class, from_ns, to_ns, title } in all {
        let [left, right] = [from_ns, to_ns].map(|at_ns| axis.place(*at_ns));
        let place = format!("left:{};width:{}", percent(left), percent(right.saturating_sub(left)));
        let attributes: [(&str, &dyn Display); 3] = [("class", class), ("style", &place), ("title", title)];
        markup.leaf("i", &attributes, "");
    }
}

/// The requests by the time at which they were sent: failed ones below served ones.
fn users(bars: &[Bar], markup: &mut Markup) {
    let most = bars.iter().map(|(sent, _)| *sent).max().unwrap_or(0);
    for (index, (sent, failed)) in (0..).zip(bars) {
        for (class, count) in
            [("served", *sent), ("unserved", *failed)].into_iter().filter(|(_, count)| *count > 0)
        {
            let place =
                format!("left:{};height:{}", percent(share(index, BARS)), percent(share(count, most)));
            let title = format!("{failed} of {} failed", counted(*sent, "request"));
            let attributes: [(&str, &dyn Display); 3] =
                [("class", &class), ("style", &place), ("title", &title)];
            markup.leaf("i", &attributes, "");
        }
    }
}

fn ticks(axis: Axis, markup: &mut Markup) {
    let step_ns = super::picture::step_ns(axis.length_ns(), STEPS_MOST);
    for at_ns in (axis.from_ns.div_ceil(step_ns)..=axis.to_ns / step_ns).map(|tick| tick * step_ns) {
        let place = format!("left:{}", percent(axis.place(at_ns)));
        markup.leaf("b", &[("style", &place)], super::picture::tick_name(at_ns, step_ns));
    }
}

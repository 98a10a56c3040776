//! The `[[initiating-event]]` tables of a review: what happens, how often, and where.

use super::lasting::{self, Lasting};
use crate::models::real;
use catalogue::spread::SharedCause;
use scenarios::diagnostics::Diagnostic;
use scenarios::scenario::{Injection, Targets, events_injection};
use scenarios::section::Section;
use scenarios::target::Target;
use scenarios::value::{self, Between, Wrong};
use serde::Serialize;
use sim::plan::NodePlan;
use statrs::function::factorial::ln_binomial;
use std::collections::{BTreeMap, BTreeSet};
use toml::Spanned;
use toml::de::DeValue;

/// Maximum number of components of a log.
const COMPONENTS_MAX: u64 = 1_000_000_000;
/// Maximum frequency of an event.
const PER_YEAR_MAX: f64 = 1e6;

/// An initiating event: its frequency, duration and fault.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Event {
    /// Its name, which also names its random streams.
    pub name: String,
    /// Frequency.
    pub rate: Rate,
    /// Duration.
    pub lasting: Lasting,
    /// Source of the figures.
    pub source: String,
    /// The fault that it injects.
    pub injection: Injection,
    /// The shared cause in whose row it counts.
    pub cause: Option<SharedCause>,
    /// How many components its events took in a log; they hit as many of the review's nodes as follows from that.
    pub sizes: Option<Sizes>,
    /// Whether it is planned maintenance, of which two windows never overlap.
    pub is_planned: bool,
    /// A time without any answer, whose probability is asked for.
    pub stall_ns: Option<u64>,
}

/// Events of a log by their number of components.
#[derive(Clone, Debug, PartialEq)]
pub struct Sizes {
    /// Number of components that the log watched.
    pub components: u64,
    /// By number of components, the number of events.
    pub events: BTreeMap<u64, u64>,
}

impl Sizes {
    /// The probability that an event hits exactly `hit` of `nodes`, if these are any of the log's components. That maps the log's
    /// impact vectors down to a smaller group (NUREG/CR-5485, appendix C).
    pub fn probability(&self, hit: u64, nodes: u64) -> f64 {
        let all = self.components.max(nodes).max(self.events.keys().last().copied().unwrap_or(0));
        let events: u64 = self.events.values().sum();
        let of_size =
            |(size, number): (&u64, &u64)| real(*number) / real(events) * among(hit, nodes, *size, all);
        self.events.iter().map(of_size).sum()
    }
}

/// The probability that exactly `hit` of `nodes` are among the `down` of `all` components (the hypergeometric law).
pub(crate) fn among(hit: u64, nodes: u64, down: u64, all: u64) -> f64 {
    if hit > down || nodes - hit > all - down {
        return 0.0;
    }
    (ln_binomial(down, hit) + ln_binomial(all - down, nodes - hit) - ln_binomial(all, nodes)).exp()
}

/// Frequency of an event (input).
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Rate {
    /// Frequency per year.
    pub per_year: f64,
    /// Lower end of its range, if given.
    pub per_year_low: Option<f64>,
    /// Upper end of its range, if given.
    pub per_year_high: Option<f64>,
    /// Whether this is the frequency at each location, not at all together.
    pub each: bool,
}

impl Event {
    /// The kind of fault of an event whose outcome a model gives. It hits no place in any run.
    pub(crate) const MODELLED: &str = "model";

    /// The locations among `nodes` that it can hit, all equally likely.
    pub fn places(&self, nodes: &[NodePlan]) -> Vec<Place> {
        if self.injection.kind == Self::MODELLED {
            return Vec::new();
        }
        if let Some((sizes, role)) = self.sizes.as_ref().zip(whole_role(&self.injection)) {
            let number = nodes.iter().filter(|node| node.role == role).count() as u64;
            let place = |hit: u64| {
                let count = Some(Between { least: hit, most: hit });
                Place {
                    name: Some(format!("{hit} of {number} {role} nodes")),
                    per_year: self.rate.per_year * sizes.probability(hit, number),
                    injection: at(&self.injection, Target::Role { role: role.to_owned(), count }),
                }
            };
            return (1..=number).map(place).filter(|place| place.per_year > 0.0).collect();
        }
        let targets = drawn_among(&self.injection, nodes);
        if targets.is_empty() {
            let injection = self.injection.clone();
            return vec![Place { name: None, per_year: self.rate.per_year, injection }];
        }
        let per_year =
            if self.rate.each { self.rate.per_year } else { self.rate.per_year / real(targets.len() as u64) };
        let place =
            |(name, target)| Place { name: Some(name), per_year, injection: at(&self.injection, target) };
        targets.into_iter().map(place).collect()
    }
}

/// A location that an event can hit: a domain or a node.
#[derive(Clone, Debug, PartialEq)]
pub struct Place {
    /// Its name, such as `power=A`; `None` if the event has only one.
    pub name: Option<String>,
    /// Frequency there.
    pub per_year: f64,
    /// The fault there.
    pub injection: Injection,
}

/// Nanoseconds in hours.
#[expect(clippy::cast_precision_loss, reason = "hours are told to few digits")]
pub(super) fn hours(nanoseconds: u64) -> f64 {
    nanoseconds as f64 / 3.6e12
}

/// The domains or nodes from which the target is drawn. Empty if it isn't drawn.
fn drawn_among(injection: &Injection, nodes: &[NodePlan]) -> Vec<(String, Target)> {
    let target = match &injection.targets {
        Targets::On(target) => Some(target),
        Targets::Between { from, .. } => from.first(),
    };
    let named = |pick: &dyn Fn(&&NodePlan) -> bool| {
        let node = |node: &NodePlan| (node.name.clone(), Target::Nodes(vec![node.name.clone()]));
        nodes.iter().filter(pick).map(node).collect()
    };
    match target {
        Some(Target::Domain { kind, value: None, fraction }) => {
            let values: BTreeSet<_> = nodes.iter().filter_map(|node| node.domains.get(kind)).collect();
            let domain = |value: &String| {
                let (kind, value) = (kind.clone(), Some(value.clone()));
                Target::Domain { kind, value, fraction: *fraction }
            };
            values.into_iter().map(|value| (format!("{kind}={value}"), domain(value))).collect()
        }
        Some(Target::Role { role, count: Some(Between { least: 1, most: 1 }) }) => {
            named(&|node| sim::stack::listed_roles(role).any(|one| one == node.role))
        }
        Some(Target::Any(Between { least: 1, most: 1 })) => named(&|node| !node.is_client()),
        _ => Vec::new(),
    }
}

/// The role that a fault hits as a whole.
fn whole_role(injection: &Injection) -> Option<&str> {
    match &injection.targets {
        Targets::On(Target::Role { role, count: None }) => Some(role),
        _ => None,
    }
}

/// The injection with its open target replaced by `target`.
fn at(injection: &Injection, target: Target) -> Injection {
    let mut injection = injection.clone();
    match &mut injection.targets {
        Targets::On(open) => *open = target,
        Targets::Between { from, .. } => from[0] = target,
    }
    injection
}

/// Reads all events. `worlds` is `None` if the topology has errors; then targets aren't checked.
pub(super) fn read(root: &Section<'_>, worlds: Option<&[(Option<String>, Vec<NodePlan>)]>) -> Vec<Event> {
    let sections = root.sections("initiating-event", "an initiating event");
    if sections.is_empty() && root.raw("initiating-event").is_none() {
        root.log
            .push(Diagnostic::of_file("a review needs at least one `[[initiating-event]]`").help(
                "`hogwash evidence incidents.csv --initiating-events FILE` writes a review from a log",
            ));
    }
    let mut names = BTreeSet::new();
    let mut events = Vec::new();
    for section in sections {
        let Some(worlds) = worlds else { continue };
        let event = event(&section, worlds);
        section.finish();
        let Some(event) = event else { continue };
        if !names.insert(event.name.clone()) {
            let place = section.place.clone().unwrap_or_default();
            let title = format!("two initiating events are called `{}`", event.name);
            root.log.push(Diagnostic::new(place.start..place.start + 1, title, "taken by one above"));
        }
        events.push(event);
    }
    events
}

fn event(section: &Section<'_>, worlds: &[(Option<String>, Vec<NodePlan>)]) -> Option<Event> {
    let name = section.need("name", "name = \"feed lost\"", value::text);
    let source = section.need("source", "source = \"the provider's status page, 2019 to 2024\"", value::text);
    let injection = events_injection(section, worlds);
    let rate = rate(section, injection.as_ref(), &worlds.first()?.1);
    let sizes = sizes(section, injection.as_ref());
    let lasting = lasting::read(section);
    let is_planned = section.get("planned", value::flag).is_some_and(Spanned::into_inner);
    let stall_ns =
        section.get("stall", value::duration(1_000_000, super::RUN_MAX_NS)).map(Spanned::into_inner);
    let cause = cause(section).or_else(|| cause_of(injection.as_ref()?));
    // Files of `hogwash evidence` may have these.
    for key in ["confidence", "components-max"] {
        section.raw(key);
    }
    Some(Event {
        name: name?.into_inner(),
        rate: rate?,
        lasting: lasting?,
        source: source?.into_inner(),
        injection: injection?,
        cause,
        sizes,
        is_planned,
        stall_ns,
    })
}

fn cause(section: &Section<'_>) -> Option<SharedCause> {
    let read = |value: &DeValue<'_>| {
        let word = value::text(value)?;
        let cause = SharedCause::ALL.into_iter().find(|cause| cause.word() == word);
        cause.ok_or_else(|| Wrong::expected("`power`, `config` or `poison`"))
    };
    section.get("cause", read).map(Spanned::into_inner)
}

/// The shared cause that a fault plainly is. That one node loses power is none.
fn cause_of(injection: &Injection) -> Option<SharedCause> {
    let hits_one = match &injection.targets {
        Targets::On(Target::Role { count: Some(count), .. } | Target::Any(count)) => count.most == 1,
        Targets::On(Target::Nodes(nodes)) => nodes.len() == 1,
        Targets::On(Target::LeaderOf(_) | Target::FollowerOf(_)) => true,
        _ => false,
    };
    match injection.kind {
        "power-loss" | "mains-loss" if !hits_one => Some(SharedCause::Power),
        "deadly" => Some(SharedCause::Poison),
        _ => None,
    }
}

/// Parses a table whose keys are numbers of components.
pub(super) fn by_number<T>(
    read: impl Fn(&DeValue<'_>) -> Result<T, Wrong>,
) -> impl Fn(&DeValue<'_>) -> Result<BTreeMap<u64, T>, Wrong> {
    move |value| {
        let wrong = || Wrong::expected("a table by number of components, such as `{ 2 = 5, 12 = 1 }`");
        let DeValue::Table(table) = value else { return Err(wrong()) };
        let entries = table.iter().map(|(size, value)| {
            let size = size.get_ref().parse().ok().filter(|size| (1..=COMPONENTS_MAX).contains(size))?;
            Some((size, read(value.get_ref()).ok()?))
        });
        entries.collect::<Option<BTreeMap<u64, T>>>().filter(|all| !all.is_empty()).ok_or_else(wrong)
    }
}

/// Reads how many components the events of a log took.
fn sizes(section: &Section<'_>, injection: Option<&Injection>) -> Option<Sizes> {
    let by_size = section.get("events-by-size", by_number(value::whole(1, COMPONENTS_MAX)))?;
    if injection.is_some_and(|injection| whole_role(injection).is_none()) {
        let title = "`events-by-size` needs a fault of a role's nodes";
        let problem = Diagnostic::new(by_size.span(), title, "how many of which nodes?");
        section.log.push(problem.help("such as `inject.power-loss = { role = \"queue\" }`"));
    }
    let Some(components) = section.get("components", value::whole(1, COMPONENTS_MAX)) else {
        section.missing("components", "components = 1800");
        return None;
    };
    Some(Sizes { components: components.into_inner(), events: by_size.into_inner() })
}

pub(super) fn rate(section: &Section<'_>, injection: Option<&Injection>, nodes: &[NodePlan]) -> Option<Rate> {
    let read = |key: &str| section.get(key, super::above_zero(PER_YEAR_MAX));
    let (all, each) = (read("per-year"), read("per-year-each"));
    let low = section.get("per-year-low", value::number(0.0, PER_YEAR_MAX)).map(Spanned::into_inner);
    let high = section.get("per-year-high", value::number(0.0, PER_YEAR_MAX)).map(Spanned::into_inner);
    let given = section.raw("per-year").is_some() || section.raw("per-year-each").is_some();
    if !given {
        section.missing("per-year", "per-year = 0.5");
    }
    if let (Some(_), Some(each)) = (&all, &each) {
        let problem = Diagnostic::new(each.span(), "an event has one rate", "`per-year` is given already");
        section.log.push(problem);
    }
    let logged = logged(section, all.as_ref());
    if let (Some(rate), Some(injection)) =
        (each.as_ref().or(all.as_ref().filter(|_| logged.is_some())), injection)
        && drawn_among(injection, nodes).is_empty()
        && !is_one(injection)
    {
        let title = "a rate of each needs a target that is drawn among several, or is one";
        let problem = Diagnostic::new(rate.span(), title, "of each of what?");
        section.log.push(
            problem
                .help("`domain = \"rack\"` draws one of the racks, `role = \"queue\", count = 1` one node"),
        );
    }
    let per_year = all.as_ref().or(each.as_ref())?;
    if low.is_some_and(|low| low > *per_year.get_ref()) || high.is_some_and(|high| high < *per_year.get_ref())
    {
        let title = "the rate lies outside of its own interval";
        section.log.push(Diagnostic::new(
            per_year.span(),
            title,
            "not between `per-year-low` and `per-year-high`",
        ));
    }
    let times = logged.unwrap_or(1.0);
    let [low, high] = [low, high].map(|end| end.map(|end| end * times));
    let (per_year, each) = (*per_year.get_ref() * times, all.is_none() || logged.is_some());
    Some(Rate { per_year, per_year_low: low, per_year_high: high, each })
}

/// The factor from a log's rate, which is for all of its components, to the rate of one. `None` if the rate isn't from a log.
fn logged(section: &Section<'_>, per_year: Option<&Spanned<f64>>) -> Option<f64> {
    if section.raw("events-by-size").is_some() {
        return None;
    }
    let mean = section.get("components-mean", super::above_zero(1e9)).map(Spanned::into_inner);
    let components = section.get("components", value::whole(1, 1_000_000_000));
    let per_year = per_year.filter(|_| mean.is_some() || components.is_some())?;
    let Some(components) = components else {
        let title = "this rate is of all components of a log, and of how many is not said";
        let problem = Diagnostic::new(per_year.span(), title, "this review has other nodes than the log");
        section.log.push(problem.help(
            "add `components = 1800`, the number that the log watched, or give the rate of one as `per-year-each`",
        ));
        return None;
    };
    Some(mean.unwrap_or(1.0) / real(components.into_inner()))
}

/// Whether the target is a single location: a domain or a whole role.
fn is_one(injection: &Injection) -> bool {
    let target = match &injection.targets {
        Targets::On(target) => Some(target),
        Targets::Between { from, .. } => from.first(),
    };
    matches!(
        target,
        Some(Target::Domain { value: Some(_), .. } | Target::Role { count: None, .. } | Target::LeaderOf(_))
    )
}

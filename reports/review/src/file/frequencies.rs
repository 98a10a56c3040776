//! How often things happen to a deployed system: labelled defaults, which `[[event]]` tables or an incident log replace.

use super::{Lasting, Rate, above_zero};
use crate::evidence::{self, Options};
use crate::models::real;
use anyhow::{Result, ensure};
use scenarios::diagnostics::Diagnostic;
use scenarios::section::{self, Section};
use scenarios::value;
use toml::Spanned;

/// A default may be off by this factor either way.
const DOUBT: f64 = 3.0;
const FIGURE_MAX: f64 = 1e6;

/// By kind: what happens, how often a year to each host, zone or workload, for how many hours unless it ends by itself, and the source.
const DEFAULTS: [(&str, &str, f64, Option<f64>, &str); 11] = [
    (
        "host-lost",
        "a host is lost",
        0.556,
        Some(1.0),
        "Dean 2008: 1000 failures a year of 1800 machines; the duration is a guess",
    ),
    (
        "zone-lost",
        "a zone is lost",
        0.1,
        Some(6.0),
        "Dean 2008: a power distribution unit is down for about 6 h; the frequency is a guess",
    ),
    ("cluster-restart", "all hosts restart at once", 0.1, None, "a guess"),
    (
        "drain",
        "hosts are drained",
        3.0,
        None,
        "Kubernetes has three minor releases a year, and each upgrade drains all hosts",
    ),
    ("rollout", "a workload is rolled out", 52.0, None, "a guess: one a week"),
    ("store-rollout", "a store is rolled out", 4.0, None, "a guess: one a quarter"),
    (
        "bad-image",
        "a workload gets an image that never answers",
        1.0,
        Some(0.25),
        "a guess: one rollout in 50, taken back after 15 min",
    ),
    (
        "bad-store-image",
        "a store gets an image that never answers",
        0.08,
        Some(0.25),
        "a guess: one rollout in 50, taken back after 15 min",
    ),
    ("bad-configmap", "a ConfigMap gets wrong values", 0.5, Some(0.25), "a guess"),
    ("slow-dependency", "a dependency is slow", 2.0, Some(0.25), "a guess"),
    (
        "crash",
        "a container crashes",
        2.0,
        Some(0.5),
        "a guess; without a restart policy, a person starts it again",
    ),
];

/// How often a kind of event happens.
#[derive(Clone, Debug, PartialEq)]
pub struct Frequency {
    /// Its kind, such as `host-lost`.
    pub kind: &'static str,
    /// What happens.
    pub name: &'static str,
    /// Events a year of each host, zone or workload.
    pub rate: Rate,
    /// How long it lasts; `None` if its runs tell.
    pub lasting: Option<Lasting>,
    /// Where the figures are from.
    pub source: String,
    /// Whether they are hogwash's own.
    pub is_default: bool,
    /// For figures from a log: the number of components that it names with this cause.
    pub(crate) components: u64,
}

impl Frequency {
    /// The rate where this number of `places` can have it. A log names only those that failed, so all share its events.
    pub fn among(&self, places: u64) -> Rate {
        let share =
            if (1..places).contains(&self.components) { real(self.components) / real(places) } else { 1.0 };
        let [low, high] =
            [self.rate.per_year_low, self.rate.per_year_high].map(|end| end.map(|end| end * share));
        rate(self.rate.per_year * share, [low, high])
    }
}

fn rate(per_year: f64, [per_year_low, per_year_high]: [Option<f64>; 2]) -> Rate {
    Rate { per_year, per_year_low, per_year_high, each: true }
}

fn lasting(hours: f64, hours_range: [Option<f64>; 2]) -> Lasting {
    Lasting { hours_range, ..Lasting::always(hours) }
}

pub(super) fn defaults() -> Vec<Frequency> {
    let range = |value: f64| [Some(value / DOUBT), Some(value * DOUBT)];
    let one =
        |(kind, name, per_year, hours, source): (&'static str, &'static str, f64, Option<f64>, &str)| {
            Frequency {
                kind,
                name,
                rate: rate(per_year, range(per_year)),
                lasting: hours.map(|hours| lasting(hours, range(hours))),
                source: source.to_owned(),
                is_default: true,
                components: 0,
            }
        };
    DEFAULTS.map(one).into()
}

/// The range of `value` in the keys that begin with `key`.
fn range(section: &Section<'_>, key: &str, value: f64) -> [Option<f64>; 2] {
    [("low", 0.0..=value), ("high", value..=FIGURE_MAX)].map(|(end, allowed)| {
        let read = section.get(&format!("{key}-{end}"), value::number(0.0, FIGURE_MAX))?;
        if !allowed.contains(read.get_ref()) {
            section.log.push(Diagnostic::new(
                read.span(),
                "the value lies outside of its own range",
                format!("it is {value}"),
            ));
        }
        Some(read.into_inner())
    })
}

/// Replaces those of `all` that `[[event]]` tables name.
pub(super) fn read(root: &Section<'_>, all: &mut [Frequency]) {
    for section in root.sections("event", "an event") {
        let name = section.need("name", "name = \"host-lost\"", value::text);
        let per_year = section
            .need("per-year-each", "per-year-each = 2", value::number(0.0, FIGURE_MAX))
            .map_or(0.0, Spanned::into_inner);
        let source = section.need("source", "source = \"our pager, 2025\"", value::text);
        let known =
            all.iter_mut().find(|known| name.as_ref().is_some_and(|name| known.kind == name.get_ref()));
        let usual = known.as_ref().and_then(|known| known.lasting);
        // What ends by itself has no use for a duration, and may have been given 0.
        let hours = if usual.is_some() {
            section.get("down-hours", above_zero(FIGURE_MAX))
        } else {
            section.get("down-hours", value::number(0.0, FIGURE_MAX))
        };
        let hours = hours.map(Spanned::into_inner);
        let mean = hours.or(usual.map(|usual| usual.hours_mean())).unwrap_or(0.0);
        let (rates, durations) = (range(&section, "per-year", per_year), range(&section, "down-hours", mean));
        section.finish();
        match (known, name, source) {
            (Some(known), _, Some(source)) => {
                let is_usual = hours.is_none() && durations == [None; 2];
                let remark =
                    if hours.is_none() && usual.is_some() { "; the duration is the default" } else { "" };
                known.lasting = usual.map(|usual| if is_usual { usual } else { lasting(mean, durations) });
                (known.rate, known.source) = (rate(per_year, rates), source.into_inner() + remark);
                (known.is_default, known.components) = (false, 0);
            }
            (None, Some(name), _) => {
                let kinds = DEFAULTS.iter().map(|(kind, ..)| *kind);
                root.log.push(section::unknown(name.span(), "event", name.get_ref(), "a review", kinds));
            }
            _ => {}
        }
    }
}

/// Replaces those of `all` that are causes in the incident log `text`.
pub(super) fn read_log(text: &str, name: &str, all: &mut [Frequency]) -> Result<()> {
    let mut is_used = false;
    for cause in evidence::evidence(text, name, &Options { with_planned: true, ..Options::default() })?.causes
    {
        let kind = cause.name.to_lowercase().replace([' ', '_'], "-");
        let Some(known) = all.iter_mut().find(|known| known.kind == kind) else { continue };
        let each = cause.components_mean / real(cause.components_hit);
        known.rate = rate(
            cause.per_year * each,
            [cause.per_year_low, cause.per_year_high].map(|end| Some(end * each)),
        );
        let hours = cause.down_hours_mean.filter(|hours| *hours > 0.0);
        known.lasting = known.lasting.map(|usual| hours.map_or(usual, Lasting::always));
        (known.source, known.is_default, known.components) = (cause.source, false, cause.components_hit);
        is_used = true;
    }
    ensure!(is_used, "it names none of the causes {}", DEFAULTS.map(|(kind, ..)| kind).join(", "));
    Ok(())
}

//! How often things happen to a deployed system: labelled defaults, which `[[event]]` tables or an incident log replace.

use super::{Inputs, Lasting, Rate, Unsimulated, above_zero};
use crate::evidence::InitiatingEvent;
use crate::models::intervals::garwood;
use crate::models::real;
use catalogue::spread::SharedCause;
use scenarios::diagnostics::Diagnostic;
use scenarios::section::{self, Section};
use scenarios::value;
use toml::Spanned;

/// A default may be off by this factor either way.
const DOUBT: f64 = 3.0;
const FIGURE_MAX: f64 = 1e6;
/// A guess: the share of changes that fail.
const FAILING: f64 = 0.05;
/// How a change can be bad: its key, its phrase, and its guessed share.
pub const FLAWS: [(&str, &str, f64); 3] = [
    ("never-ready", "never gets ready", 0.4),
    ("errors", "serves errors", 0.4),
    ("later", "fails later", 0.2),
];
/// The kinds of bad change, each with the kind that counts all such changes, if there is one.
const CHANGES: [(&str, Option<&str>); 4] = [
    ("bad-release", Some("rollout")),
    ("bad-store-release", Some("store-rollout")),
    ("bad-configmap", None),
    ("bad-setting", None),
];
/// The kinds that happen to no single workload or ConfigMap.
const OF_HOSTS: [&str; 3] = ["host-lost", "zone-lost", "cluster-restart"];
const OF_RELEASES: &str = "a guess: 5 % of the rollouts, taken back after 15 min";
const OF_SETTINGS: &str = "a guess: 5 % of ten changes a year, taken back after 15 min";

/// By kind: what happens, how often a year to each host, zone or workload, for how many hours unless it ends by itself, and the source.
const DEFAULTS: [(&str, &str, f64, Option<f64>, &str); 15] = [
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
    ("bad-configmap", "a ConfigMap gets wrong values", 0.5, Some(0.25), OF_SETTINGS),
    ("slow-dependency", "a dependency is slow", 2.0, Some(0.25), "a guess"),
    (
        "crash",
        "a container crashes",
        2.0,
        Some(0.5),
        "a guess; without a restart policy, a person starts it again",
    ),
    ("bad-release", "a workload gets a bad release", 52.0 * FAILING, Some(0.25), OF_RELEASES),
    ("bad-store-release", "a store gets a bad release", 4.0 * FAILING, Some(0.25), OF_RELEASES),
    ("bad-setting", "a workload gets a wrong setting", 0.5, Some(0.25), OF_SETTINGS),
    (
        "poison",
        "a poison request crashes replicas",
        0.2,
        Some(0.5),
        "a guess: once in five years, blocked after 30 min",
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
    /// The only workload or ConfigMap that they are for.
    pub of: Option<String>,
    /// For a bad change: the shares of the [`FLAWS`].
    pub flaws: [f64; 3],
    /// The share of requests that fail where it serves errors.
    pub share: f64,
    /// For figures from a log: the number of components that it names with this cause.
    pub(crate) components: u64,
    /// Whether its events are outages that have happened.
    pub is_logged: bool,
}

pub(super) fn kinds() -> impl Iterator<Item = &'static str> + Clone {
    DEFAULTS.iter().map(|(kind, ..)| *kind)
}

pub(super) fn is_of_hosts(kind: &str) -> bool {
    OF_HOSTS.contains(&kind) || kind == "drain"
}

/// Whether it is a bad change or poison.
pub(super) fn reaches_all_replicas(kind: &str) -> bool {
    kind.starts_with("bad-") || kind == "poison"
}

/// Whether it is a failure of one workload's program, so that this workload's logged outages replace its guess.
pub(super) fn is_of_program(kind: &str) -> bool {
    reaches_all_replicas(kind) || ["crash", "slow-dependency"].contains(&kind)
}

/// The rate of `count` events in these `years`. None count as half an event (Jeffreys).
pub(super) fn counted_rate(count: u64, years: f64) -> Rate {
    let range = garwood(count, years, 0.95).ok();
    rate(
        real(count).max(0.5) / years,
        [range.map(|range| range.low).filter(|low| *low > 0.0), range.map(|range| range.high)],
    )
}

/// Logged outages of a `kind`, or of any other, without their figures.
pub(super) fn logged(kind: Option<&str>) -> Frequency {
    let known = DEFAULTS.iter().find(|(own, ..)| Some(*own) == kind);
    let (kind, name) = known.map_or(("outage", "a logged outage"), |(kind, name, ..)| (*kind, *name));
    Frequency {
        kind,
        name,
        rate: rate(0.0, [None; 2]),
        lasting: None,
        source: String::new(),
        is_default: false,
        of: None,
        // They got past the probes.
        flaws: [0.0, 1.0, 0.0],
        share: 1.0,
        components: 0,
        is_logged: true,
    }
}

impl Frequency {
    /// Whether its rate or its duration is hogwash's own.
    pub fn has_guess(&self) -> bool {
        self.is_default
            || self.lasting.is_some()
                && defaults().iter().any(|one| one.kind == self.kind && one.lasting == self.lasting)
    }

    /// The shared cause in whose row it counts. A lost host is none, and a bad release is none of the three.
    pub fn cause(&self) -> Option<SharedCause> {
        match self.kind {
            "zone-lost" | "cluster-restart" => Some(SharedCause::Power),
            "bad-configmap" | "bad-setting" => Some(SharedCause::Config),
            "poison" => Some(SharedCause::Poison),
            _ => None,
        }
    }

    /// The name of its event.
    pub fn title(&self) -> String {
        self.of.as_ref().map_or(self.name.to_owned(), |of| format!("{} ({of})", self.name))
    }

    /// Its kind and place, as the inputs name them.
    pub fn key(&self) -> String {
        self.of.as_ref().map_or(self.kind.to_owned(), |of| format!("{} of {of}", self.kind))
    }

    /// Its source, and whose figures they are.
    pub(crate) fn credit(&self) -> String {
        format!("{}; {}", if self.is_default { "default" } else { "yours" }, self.source)
    }

    /// The rate where this number of `places` can have it. A log names only those that failed, so all share its events.
    pub fn among(&self, places: u64) -> Rate {
        let share =
            if (1..places).contains(&self.components) { real(self.components) / real(places) } else { 1.0 };
        let [low, high] =
            [self.rate.per_year_low, self.rate.per_year_high].map(|end| end.map(|end| end * share));
        rate(self.rate.per_year * share, [low, high])
    }
}

impl Inputs {
    /// The frequency of `kind` for the workload or ConfigMap `subject`. Guessed bad releases follow the team's rate of rollouts.
    pub fn frequency_of(&self, kind: &str, subject: &str) -> Option<Frequency> {
        let own = self.frequencies.iter().find(|one| one.kind == kind && one.of.as_deref() == Some(subject));
        let own = own.or(self.frequency(kind))?.clone();
        let changes = CHANGES.iter().find(|(bad, _)| *bad == kind && own.is_default);
        let Some(changes) = changes.and_then(|(_, all)| self.frequency_of((*all)?, subject)) else {
            return Some(own);
        };
        let per_year = changes.rate.per_year * FAILING;
        Some(Frequency {
            rate: rate(per_year, doubted(per_year)),
            of: changes.of,
            components: changes.components,
            ..own
        })
    }

    /// Takes the rate of a `cause` in the `log`. Returns whether that is a kind of event.
    pub(super) fn add_rate(&mut self, cause: InitiatingEvent, log: &str) -> bool {
        let hours = cause.down_hours_mean.filter(|hours| *hours > 0.0);
        let Some(usual) = self.frequency(&cause.name).cloned() else {
            let unknown =
                Unsimulated::new(format!("`{}` in {log}", cause.name), "no kind of event has that name");
            self.unsimulated
                .push(Unsimulated { hours: hours.map(|hours| hours * cause.per_year), ..unknown });
            return false;
        };
        let each = cause.components_mean / real(cause.components_hit);
        self.replace(Frequency {
            rate: rate(
                cause.per_year * each,
                [cause.per_year_low, cause.per_year_high].map(|end| Some(end * each)),
            ),
            lasting: usual.lasting.map(|usual| hours.map_or(usual, Lasting::always)),
            source: cause.source,
            is_default: false,
            components: cause.components_hit,
            ..usual
        });
        true
    }

    /// Puts the team's `frequency` in the place of the one before.
    pub(super) fn replace(&mut self, frequency: Frequency) {
        let Some(old) = self.frequencies.iter_mut().find(|old| old.key() == frequency.key()) else {
            return self.frequencies.push(frequency);
        };
        let what = format!("`{}` from {}", old.key(), old.source);
        self.unsimulated
            .extend((!old.is_default).then(|| Unsimulated::new(what, "a later rate replaces it")));
        *old = frequency;
    }
}

fn doubted(value: f64) -> [Option<f64>; 2] {
    [Some(value / DOUBT), Some(value * DOUBT)]
}

fn rate(per_year: f64, [per_year_low, per_year_high]: [Option<f64>; 2]) -> Rate {
    Rate { per_year, per_year_low, per_year_high, each: true }
}

fn lasting(hours: f64, hours_range: [Option<f64>; 2]) -> Lasting {
    Lasting { hours_range, ..Lasting::always(hours) }
}

pub(super) fn defaults() -> Vec<Frequency> {
    let one =
        |(kind, name, per_year, hours, source): (&'static str, &'static str, f64, Option<f64>, &str)| {
            Frequency {
                kind,
                name,
                rate: rate(per_year, doubted(per_year)),
                lasting: hours.map(|hours| lasting(hours, doubted(hours))),
                source: source.to_owned(),
                is_default: true,
                of: None,
                flaws: FLAWS.map(|(.., share)| share),
                share: 1.0,
                components: 0,
                is_logged: false,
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

/// Adds the `[[event]]` tables to `inputs`.
pub(super) fn read(root: &Section<'_>, inputs: &mut Inputs) {
    for section in root.sections("event", "an event") {
        let Some(name) = section.need("name", "name = \"host-lost\"", value::text) else { continue };
        let Some(usual) = inputs.frequency(name.get_ref()).cloned() else {
            root.log.push(section::unknown(name.span(), "event", name.get_ref(), "a review", kinds()));
            continue;
        };
        let frequency = event(&section, usual, &mut inputs.unsimulated);
        section.finish();
        inputs.replace(frequency);
    }
}

/// The frequency in `section`, which is the `usual` one where it is silent.
fn event(section: &Section<'_>, mut usual: Frequency, unsimulated: &mut Vec<Unsimulated>) -> Frequency {
    let is_change = CHANGES.iter().any(|(kind, _)| *kind == usual.kind);
    let per_year = is_change.then(|| of_changes(section)).flatten().unwrap_or_else(|| {
        section
            .need("per-year-each", "per-year-each = 2", value::number(0.0, FIGURE_MAX))
            .map_or(0.0, Spanned::into_inner)
    });
    let source = section.need("source", "source = \"our pager, 2025\"", value::text);
    let mut source = source.map(Spanned::into_inner).unwrap_or_default();
    if !OF_HOSTS.contains(&usual.kind) {
        let prefix = if usual.kind == "bad-configmap" { "configmap/" } else { "" };
        let id = |name: &str| format!("{prefix}{}", name.strip_prefix(prefix).unwrap_or(name));
        usual.of = section.get("of", value::text).map(|name| id(name.get_ref()));
    }
    if is_change {
        match flaws(section) {
            Some(shares) => usual.flaws = shares,
            None => source += "; the shares of its flaws are the default",
        }
        usual.share = section.get("share", value::share(1e-9, 1.0)).map_or(usual.share, Spanned::into_inner);
    }
    // What ends by itself has no use for a duration, and may have been given 0.
    let hours = match usual.lasting {
        Some(_) => section.get("down-hours", above_zero(FIGURE_MAX)),
        None => section.get("down-hours", value::number(0.0, FIGURE_MAX)),
    };
    let hours = hours.map(Spanned::into_inner);
    let mean = hours.or(usual.lasting.map(|usual| usual.hours_mean())).unwrap_or(0.0);
    let (rates, durations) = (range(section, "per-year", per_year), range(section, "down-hours", mean));
    if usual.lasting.is_none() && mean > 0.0 {
        unsimulated.push(Unsimulated::new(
            format!("`down-hours` of `{}`", usual.key()),
            "the runs show how long it lasts",
        ));
    }
    if usual.lasting.is_some() && hours.is_none() {
        source += "; the duration is the default";
    }
    let is_usual = hours.is_none() && durations == [None; 2];
    let lasting = usual.lasting.map(|usual| if is_usual { usual } else { lasting(mean, durations) });
    Frequency { rate: rate(per_year, rates), lasting, source, is_default: false, components: 0, ..usual }
}

/// The rate of changes times the share that fail, if `section` has one of them.
fn of_changes(section: &Section<'_>) -> Option<f64> {
    section.raw("changes-a-year").or(section.raw("failing"))?;
    if let Some(other) = section.raw("per-year-each") {
        section.log.push(Diagnostic::new(
            other.span(),
            "an event has one rate",
            "`changes-a-year` and `failing` give it",
        ));
    }
    let changes = section.need("changes-a-year", "changes-a-year = 200", value::number(0.0, FIGURE_MAX));
    let failing = section.need("failing", "failing = \"5 %\"", value::share(0.0, 1.0));
    Some([changes, failing].into_iter().map(|one| one.map_or(0.0, Spanned::into_inner)).product())
}

fn flaws(event: &Section<'_>) -> Option<[f64; 3]> {
    let section = event.section("flaws", "the table of flaws")?;
    let shares =
        FLAWS.map(|(key, ..)| section.get(key, value::share(0.0, 1.0)).map_or(0.0, Spanned::into_inner));
    section.finish();
    let sum: f64 = shares.iter().sum();
    // Three times 33 % will do.
    if (sum - 1.0).abs() > 0.011 {
        let label = format!("they add up to {}", crate::figures::percent(sum));
        section.log.push(Diagnostic::new(section.place.clone()?, "the flaws must add up to 100 %", label));
        return None;
    }
    Some(shares.map(|share| share / sum))
}

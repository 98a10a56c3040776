//! What a team adds to a deployed system for its review: claims, rates, dependencies, and corrections of a request's way.

use super::frequencies::{self, Frequency};
use super::records::{self, LogFile, Records};
use super::{Claim, Dependency, HOUR, Measure, Production, SECOND, chain, experience};
use anyhow::{Context, Result};
use scenarios::ScenarioError;
use scenarios::diagnostics::Diagnostics;
use scenarios::section::{self, Log, Section};
use scenarios::value::{self, Wrong};
use std::collections::BTreeMap;
use toml::Spanned;
use toml::de::DeValue;

/// A guess: a person notices lost data, and restores a backup.
const USUAL_RESTORE_SECONDS: u64 = 1_800;

/// The inputs of the review of a deployed system.
#[derive(Clone, Debug, PartialEq)]
pub struct Inputs {
    /// The team's claims. One without a role is about each entrance.
    pub claims: Vec<Claim>,
    /// The frequency of each kind of event, and then those of single workloads and ConfigMaps.
    pub frequencies: Vec<Frequency>,
    /// Services that requests need, and that aren't simulated.
    pub dependencies: Vec<Dependency>,
    /// Experience from production.
    pub production: Option<Production>,
    /// The workloads that users reach; none if the manifests decide.
    pub entrances: Vec<String>,
    /// By workload, those that it needs.
    pub needs: BTreeMap<String, Vec<String>>,
    /// By workload, the replicas that it needs to serve.
    pub quorums: BTreeMap<String, Needed>,
    /// The safeguards that manifests don't show.
    pub safeguards: Safeguards,
    /// Whether the guesses about causes in software and about restores count for the exit code.
    pub counts_guesses: bool,
    /// What was given, and can't be simulated in any system.
    pub unsimulated: Vec<Unsimulated>,
    /// The team's logs and surveys.
    pub records: Records,
    /// The time to restore the data of a store that has lost it, if the team has given one.
    pub restore_seconds: Option<u64>,
    /// Whether stand-ins run even where the programs could.
    pub wants_stand_ins: bool,
    /// Changed settings of the system.
    pub settings: Vec<(String, String)>,
}

/// How many replicas a workload needs to serve.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Needed {
    /// This many.
    Replicas(u32),
    /// More than half.
    Majority,
    /// Each one.
    All,
}

/// The safeguards that manifests don't show.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Safeguards {
    /// The workloads that have a canary with analysis.
    pub canaries: Vec<String>,
    /// The seconds after which a failing version is rolled back without a person.
    pub rollback_seconds: Option<u64>,
    /// How often a failed request is sent again at most.
    pub retries: Option<u64>,
}

/// An input that no figure has.
#[derive(Clone, Debug, PartialEq, serde::Serialize)]
pub struct Unsimulated {
    /// The input.
    pub what: String,
    /// Why it isn't simulated.
    pub why: &'static str,
    /// For an event that may hit users: its frequency times its duration.
    pub hours: Option<f64>,
}

impl Unsimulated {
    /// One that adds no downtime.
    pub fn new(what: String, why: &'static str) -> Self {
        Self { what, why, hours: None }
    }
}

impl Needed {
    /// The number among these `replicas`.
    pub fn among(self, replicas: u32) -> u32 {
        match self {
            Self::Replicas(needed) => needed,
            Self::Majority => replicas / 2 + 1,
            Self::All => replicas,
        }
    }

    fn read(value: &DeValue<'_>) -> Result<Self, Wrong> {
        let number = value::whole(1, u64::MAX)(value).ok().and_then(|number| u32::try_from(number).ok());
        match value::text(value).as_deref() {
            Ok("majority") => Ok(Self::Majority),
            Ok("all") => Ok(Self::All),
            _ => number
                .map(Self::Replicas)
                .ok_or_else(|| Wrong::expected("`majority`, `all` or a number of replicas")),
        }
    }
}

impl Safeguards {
    fn read(&mut self, section: &Section<'_>) {
        self.canaries.extend(section.get("canary", value::texts).into_iter().flat_map(Spanned::into_inner));
        let rollback = section.get("rollback-after", value::duration(SECOND, HOUR));
        self.rollback_seconds = rollback.map(|ns| ns.into_inner() / SECOND).or(self.rollback_seconds);
        self.retries =
            section.get("retries", value::whole(0, 1_000)).map(Spanned::into_inner).or(self.retries);
        section.finish();
    }
}

impl Default for Inputs {
    fn default() -> Self {
        let (claims, dependencies, entrances, needs) = Default::default();
        Self {
            claims,
            frequencies: frequencies::defaults(),
            dependencies,
            production: None,
            entrances,
            needs,
            quorums: BTreeMap::new(),
            safeguards: Safeguards::default(),
            counts_guesses: false,
            unsimulated: Vec::new(),
            records: Records::default(),
            restore_seconds: None,
            wants_stand_ins: false,
            settings: Vec::new(),
        }
    }
}

impl Inputs {
    /// Adds the file `origin`: TOML, or an incident log whose causes are kinds of event.
    ///
    /// # Errors
    /// All errors of the file.
    pub fn add(&mut self, text: &str, origin: &str) -> Result<()> {
        if !origin.ends_with(".toml") {
            return self
                .add_incidents(text, &LogFile::new(origin), None)
                .with_context(|| format!("`{origin}` has no frequencies"));
        }
        let log = Log::of_file(origin);
        let table = section::parse(text, &log);
        if log.is_empty() {
            self.read(&Section::root(table.get_ref(), "the inputs of a review", &log));
        }
        if log.is_empty() {
            Ok(())
        } else {
            Err(ScenarioError::from(Diagnostics::new(origin, text, log.into_problems())).into())
        }
    }

    fn read(&mut self, root: &Section<'_>) {
        let entrance = |section: &Section<'_>| {
            Some((
                section.get("role", value::text).map(Spanned::into_inner).unwrap_or_default(),
                1,
                BTreeMap::new(),
            ))
        };
        self.claims.extend(super::claims(root, &entrance));
        frequencies::read(root, self);
        self.dependencies.extend(chain::read(root, &[]));
        self.production = experience::production(root).or(self.production.take());
        self.entrances.extend(root.get("entrances", value::texts).into_iter().flat_map(Spanned::into_inner));
        if let Some(needs) = root.section("needs", "the needs of workloads") {
            for (role, _) in needs.entries() {
                let others = needs.get(role.get_ref(), value::texts).map(Spanned::into_inner);
                self.needs.insert((*role.get_ref()).to_owned(), others.unwrap_or_default());
            }
        }
        if let Some(quorums) = root.section("quorums", "the table of quorums") {
            for role in quorums.entries().map(|(role, _)| role.into_inner()) {
                self.quorums
                    .extend(quorums.get(role, Needed::read).map(|rule| (role.to_owned(), rule.into_inner())));
            }
        }
        if let Some(section) = root.section("safeguards", "the table of safeguards") {
            self.safeguards.read(&section);
        }
        let restore = root.get("restore", value::duration(0, 30 * 24 * HOUR));
        self.restore_seconds = restore.map(|ns| ns.into_inner() / SECOND).or(self.restore_seconds);
        self.counts_guesses |= root.get("count-guesses", value::flag).is_some_and(Spanned::into_inner);
        self.wants_stand_ins |= root.get("stand-ins", value::flag).is_some_and(Spanned::into_inner);
        self.settings.extend(records::assignments(root, "set"));
        self.records.read(root);
        root.finish();
    }

    /// The seconds for which a store that has lost its data is down.
    pub fn restore(&self) -> u64 {
        self.restore_seconds.unwrap_or(USUAL_RESTORE_SECONDS)
    }

    /// The frequency of the events of this `kind`.
    pub fn frequency(&self, kind: &str) -> Option<&Frequency> {
        self.frequencies.iter().find(|one| one.kind == kind)
    }

    /// The claims about the entrance with these `roles`. Without any of the team's, it is that of three nines.
    pub(crate) fn claims_of(&self, roles: &[String]) -> Vec<Claim> {
        let own = self.claims.iter().filter(|claim| claim.role.is_empty() || roles.contains(&claim.role));
        let own = Vec::from_iter(own.cloned());
        let usual = Claim {
            name: USUAL_CLAIM.to_owned(),
            measure: Measure::Downtime,
            role: String::new(),
            failures: 1,
            chain: BTreeMap::new(),
            with_planned: false,
            target: 1e-3,
            promise: None,
            node_unavailability: None,
            source: Some("hogwash's default".to_owned()),
        };
        if own.is_empty() { vec![usual] } else { own }
    }
}

/// The name of the claim that hogwash makes if the team has none.
pub const USUAL_CLAIM: &str = "99.9 % available (a default)";
/// The same about the data of a cluster.
pub const USUAL_LOSS_CLAIM: &str = "no confirmed write is lost (a default)";

#[cfg(test)]
mod tests {
    use super::*;

    fn inputs(text: &str, origin: &str) -> Result<Inputs> {
        let mut inputs = Inputs::default();
        inputs.add(text, origin).map(|()| inputs)
    }

    #[test]
    fn an_event_replaces_only_what_it_names_and_keeps_a_duration() {
        let file = inputs("[[event]]\nname = 'host-lost'\nper-year-each = 3\nsource = 'our pager'", "a.toml")
            .unwrap();
        let (host, drain) = (file.frequency("host-lost").unwrap(), file.frequency("drain").unwrap());
        assert!(!host.is_default && drain.is_default);
        assert_eq!((host.rate.per_year, host.lasting.unwrap().hours_mean()), (3.0, 1.0));
        for (keys, error) in [
            ("name = 'meteor'", "meteor"),
            ("name = 'zone-lost'\ndown-hours = 0", "above 0"),
            ("name = 'drain'\nper-year-low = 2", "own range"),
            ("name = 'host-lost'\nof = 'web'", "unknown key `of`"),
            ("name = 'poison'\nshare = 0.5", "unknown key `share`"),
            ("name = 'bad-release'\nfailing = 0.1", "one rate"),
            ("name = 'bad-release'\nflaws = { errors = 0.5 }", "add up to 50 %"),
        ] {
            let wrong =
                inputs(&format!("[[event]]\n{keys}\nper-year-each = 1\nsource = 'a'"), "a.toml").unwrap_err();
            assert!(wrong.downcast::<ScenarioError>().unwrap().render(false).contains(error), "{keys}");
        }
    }

    #[test]
    fn guessed_releases_follow_the_rate_of_rollouts() {
        let file =
            inputs("[[event]]\nname = 'rollout'\nof = 'web'\nper-year-each = 400\nsource = 'CI'", "a.toml")
                .unwrap();
        let [web, api] = ["web", "api"].map(|role| file.frequency_of("bad-release", role).unwrap());
        assert_eq!((web.rate.per_year, web.is_default, api.rate.per_year), (20.0, true, 2.6));
    }

    #[test]
    fn what_no_figure_can_have_is_kept() {
        let mut file =
            inputs("[[event]]\nname = 'drain'\nper-year-each = 1\ndown-hours = 2\nsource = 'us'", "a.toml")
                .unwrap();
        let log = "start,end,component,cause\n2025-01-01 00:00,2025-01-01 02:00,h1,drain\n2025-12-31 22:00,2026-01-01 00:00,h1,meteor\n";
        file.add(log, "a.csv").unwrap();
        let kept =
            BTreeMap::from_iter(file.unsimulated.iter().map(|one| (one.what.as_str(), one.hours.is_some())));
        assert_eq!(
            kept,
            [("`down-hours` of `drain`", false), ("`drain` from us", false), ("`meteor` in a.csv", true)]
                .into()
        );
    }

    #[test]
    fn the_events_of_a_log_have_a_range_and_are_shared_among_all_places() {
        let log = "start,end,component,cause\n2025-01-01 00:00,2025-01-01 02:00,h1,host lost\n2025-12-31 22:00,2026-01-01 00:00,h1,host lost\n";
        let host = inputs(log, "a.csv").unwrap().frequency("host-lost").cloned().unwrap();
        assert!(
            (host.lasting.unwrap().hours_mean() - 2.0).abs() < 0.01
                && (1.0..2.1).contains(&host.rate.per_year),
            "{host:?}"
        );
        assert!(host.rate.per_year_high.unwrap() > 2.0 * host.rate.per_year);
        assert!((4.0 * host.among(4).per_year / host.rate.per_year - 1.0).abs() < 0.01);
    }
}

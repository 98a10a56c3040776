//! What a team adds to a deployed system for its review: claims, rates, dependencies, and corrections of a request's way.

use super::frequencies::{self, Frequency};
use super::{Claim, Dependency, Measure, Production, chain, experience};
use anyhow::{Context, Result};
use scenarios::ScenarioError;
use scenarios::diagnostics::Diagnostics;
use scenarios::section::{self, Log, Section};
use scenarios::value;
use std::collections::BTreeMap;
use toml::Spanned;

/// The inputs of the review of a deployed system.
#[derive(Clone, Debug, PartialEq)]
pub struct Inputs {
    /// The team's claims. One without a role is about each entrance.
    pub claims: Vec<Claim>,
    /// The frequency of each kind of event.
    pub frequencies: Vec<Frequency>,
    /// Services that requests need, and that aren't simulated.
    pub dependencies: Vec<Dependency>,
    /// Experience from production.
    pub production: Option<Production>,
    /// The workloads that users reach; none if the manifests decide.
    pub entrances: Vec<String>,
    /// By workload, those that it needs.
    pub needs: BTreeMap<String, Vec<String>>,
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
            return frequencies::read_log(text, origin, &mut self.frequencies)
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
        frequencies::read(root, &mut self.frequencies);
        self.dependencies.extend(chain::read(root, &[]));
        self.production = experience::production(root).or(self.production.take());
        self.entrances.extend(root.get("entrances", value::texts).into_iter().flat_map(Spanned::into_inner));
        if let Some(needs) = root.section("needs", "the needs of workloads") {
            for (role, _) in needs.entries() {
                let others = needs.get(role.get_ref(), value::texts).map(Spanned::into_inner);
                self.needs.insert((*role.get_ref()).to_owned(), others.unwrap_or_default());
            }
        }
        root.finish();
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
        ] {
            let wrong =
                inputs(&format!("[[event]]\n{keys}\nper-year-each = 1\nsource = 'a'"), "a.toml").unwrap_err();
            assert!(wrong.downcast::<ScenarioError>().unwrap().render(false).contains(error), "{keys}");
        }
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

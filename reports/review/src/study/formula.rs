//! A claim by formula: P^N for each role of its chain, if all nodes and dependencies fail independently.

use super::Study;
use crate::answer::{Answer, Figure, Link};
use crate::file::{Claim, Dependency, Measure, Promise};
use crate::models::{HOURS_PER_YEAR, Interval};
use crate::strata::NodeFailures;
use crate::worlds::Factor;
use scenarios::ScenarioError;
use scenarios::scenario::Scenario;

/// A probability or a share, in a world.
type Formula<'a> = Box<dyn Fn(&[Factor]) -> f64 + 'a>;

impl Study<'_> {
    /// The formula's result, and its parts if it has several. Without `whole_chain`, only the claim's own role counts.
    pub(super) fn formula(
        &self,
        claim: &Claim,
        topology: &Scenario,
        whole_chain: bool,
    ) -> Result<(Figure, Vec<Link>), ScenarioError> {
        let mut links: Vec<(String, Formula<'_>)> = Vec::new();
        for (role, failures) in claim.links().filter(|(role, _)| whole_chain || *role == claim.role) {
            let Some(rates) = self.strata.failure_rates(topology, role)? else { continue };
            let name = format!("{failures} of {} {role} nodes", rates.at(&[]).nodes);
            let of_role = move |factors: &[Factor]| {
                let nodes = rates.at(factors);
                self.of_nodes(claim, if role == claim.role { stated(claim, nodes) } else { nodes }, failures)
            };
            links.push((name, Box::new(of_role)));
        }
        let dependencies = (self.review.events.len()..).zip(&self.review.dependencies);
        for (index, one) in dependencies.filter(|_| whole_chain && claim.measure == Measure::Downtime) {
            links.push((
                one.name.clone(),
                Box::new(move |factors| of_dependency(claim, one, Factor::of(factors, index))),
            ));
        }
        if links.is_empty() {
            return Ok((nothing_fails(), Vec::new()));
        }
        let any = |factors: &[Factor]| {
            links.iter().map(|(_, link)| link(factors)).fold(0.0, |sum, one| sum + one - sum * one)
        };
        let parts = links.iter().filter(|_| links.len() > 1);
        let parts = parts.map(|(name, link)| Link { name: name.clone(), figure: self.computed(link) });
        Ok((self.computed(any), parts.collect()))
    }

    /// Adds the downtime by formula for the first claim about it, and what has too few replicas for that.
    pub(super) fn add_formula(&self, answer: &mut Answer) -> Result<(), ScenarioError> {
        let (claims, topology) = (&self.review.claims, &self.review.topology);
        let of_downtime = claims.iter().find(|claim| claim.measure == Measure::Downtime);
        let count = |name: &str| match self.strata.deployed {
            Some(deployed) => {
                deployed.way.iter().find(|stop| stop.name() == name).map_or(0, |stop| stop.replicas)
            }
            None => crate::replicas::count(topology, name),
        };
        let names = of_downtime.or(claims.first()).into_iter().flat_map(Claim::links).map(|(name, _)| name);
        let grounds = &mut answer.software.grounds;
        grounds.single = names.filter(|name| count(name) == 1).map(str::to_owned).collect();
        if let Some(claim) = of_downtime {
            let (mean, _) = self.formula(&Claim { promise: None, ..claim.clone() }, topology, true)?;
            grounds.formula_hours = mean.value().map(|share| share * HOURS_PER_YEAR);
        }
        Ok(())
    }

    /// Share of time with at least the claim's number of replicas down at once.
    pub(super) fn replicas_down_by_formula(&self, claim: &Claim) -> Result<Figure, ScenarioError> {
        let rates = self.strata.failure_rates(&self.review.topology, &claim.role)?;
        Ok(rates.map_or_else(nothing_fails, |rates| {
            self.computed(|factors| stated(claim, rates.at(factors)).share_from(claim.failures))
        }))
    }

    /// Failures of the nodes according to the events, with the claim's own P if it states one.
    pub(super) fn nodes_of(
        &self,
        claim: &Claim,
        topology: &Scenario,
    ) -> Result<Option<NodeFailures>, ScenarioError> {
        Ok(self.strata.node_failures(topology, &claim.role)?.map(|nodes| stated(claim, nodes)))
    }

    /// The claim's measure if the service fails with `failures` of `nodes`.
    fn of_nodes(&self, claim: &Claim, nodes: NodeFailures, failures: u32) -> f64 {
        // Maintenance that takes the service down by itself is planned downtime.
        let counts = failures > 1 || claim.with_planned;
        let nodes = NodeFailures { maintenance: nodes.maintenance.filter(|_| counts), ..nodes };
        let per_year = nodes.per_year_to(failures);
        match (&claim.promise, claim.measure) {
            _ if per_year <= 0.0 => 0.0,
            (Some(promise), _) => {
                broken_by(promise, per_year, nodes.share_from(failures) * HOURS_PER_YEAR / per_year)
            }
            (None, Measure::Loss) => -(-per_year * self.review.horizon_hours / HOURS_PER_YEAR).exp_m1(),
            (None, Measure::Downtime) => nodes.share_from(failures),
        }
    }

    /// A formula's result, and its range over the worlds.
    pub(super) fn computed(&self, value: impl Fn(&[Factor]) -> f64) -> Figure {
        let center = value(&[]);
        // What a stated P leaves are errors of rounding.
        let spread = self.worlds.spread(value).filter(|spread| spread.high > spread.low * (1.0 + 1e-9));
        spread.map_or(Figure::Computed { value: center }, |spread| {
            let (low, high) = (spread.low.min(center), spread.high.max(center));
            let interval = Interval { low, high, confidence: self.review.confidence };
            Figure::Estimated { value: center, interval, runs: 0, effective_sample_size: 0.0 }
        })
    }
}

fn of_dependency(claim: &Claim, dependency: &Dependency, factor: Factor) -> f64 {
    let per_year = dependency.rate.per_year * factor.frequency;
    let hours = dependency.lasting.hours_mean() * factor.duration * dependency.share;
    claim
        .promise
        .map_or((per_year * hours / HOURS_PER_YEAR).min(1.0), |promise| broken_by(&promise, per_year, hours))
}

/// The nodes' failures, with the claim's own P if it states one.
fn stated(claim: &Claim, nodes: NodeFailures) -> NodeFailures {
    let per_year = |share: f64| share / (1.0 - share) * HOURS_PER_YEAR / nodes.hours;
    NodeFailures { per_year: claim.node_unavailability.map_or(nodes.per_year, per_year), ..nodes }
}

/// Share of periods with more downtime than `promise` allows, if there are `per_year` outages with exponential durations of `hours`
/// on average.
///
/// Such outages end at the points of a Poisson process in the time that is down. So the period is broken if it has more outages than
/// the allowed time has ends.
pub(super) fn broken_by(promise: &Promise, per_year: f64, hours: f64) -> f64 {
    let (outages, ends) = (per_year * promise.per.hours() / HOURS_PER_YEAR, promise.allowed_hours() / hours);
    if outages <= 0.0 || !ends.is_finite() {
        return 0.0;
    }
    if outages > 500.0 {
        return statrs::function::erf::erfc((ends + 0.5 - outages) / (2.0 * (outages + ends)).sqrt()) / 2.0;
    }
    let (mut of_outages, mut of_ends) = ((-outages).exp(), (-ends).exp());
    let (mut fewer_ends, mut broken, mut number) = (0.0, 0.0, 1.0);
    while number < outages + 8.0 * outages.sqrt() + 12.0 {
        fewer_ends += of_ends;
        of_outages *= outages / number;
        of_ends *= ends / number;
        broken += of_outages * fewer_ends;
        number += 1.0;
    }
    broken.min(1.0)
}

fn nothing_fails() -> Figure {
    Figure::None { reason: "no event takes a node of this role".to_owned() }
}

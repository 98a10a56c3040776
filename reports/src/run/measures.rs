//! Measures latency, the share of good answers, and CPU usage.

use crate::run::past::PastRun;
use crate::run::requests::{Clients, Step};
use invariants::service::is_of_the_input;
use render::figures::figure;
use serde::Serialize;
use sim::history::{Event, Fact, Id, Observer};
use sim::plan::Plan;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

/// Latencies from first submission to result.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Latencies {
    /// Number of results.
    pub received: usize,
    /// Median.
    pub p50_ns: Option<u64>,
    /// 99th percentile.
    pub p99_ns: Option<u64>,
    /// 99.9th percentile.
    pub p999_ns: Option<u64>,
    /// Maximum.
    pub max_ns: Option<u64>,
}

impl Latencies {
    /// Latencies in a run.
    pub fn of(run: &PastRun) -> Self {
        let latencies = latencies(run.events(), &Clients::of(&run.plan));
        Self::of_all(latencies.into_iter().map(|(_, _, latency_ns)| latency_ns).collect())
    }

    fn of_all(mut latencies: Vec<u64>) -> Self {
        latencies.sort_unstable();
        let [p50_ns, p99_ns, p999_ns] = [500, 990, 999].map(|rank| quantile(&latencies, rank));
        let max_ns = latencies.last().copied();
        Self { received: latencies.len(), p50_ns, p99_ns, p999_ns, max_ns }
    }
}

/// Figures of a run.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Figures {
    /// Number of requests sent.
    pub requests: usize,
    /// Share of good answers: the result, or a refusal of an invalid request.
    pub availability: Option<f64>,
    /// Latencies.
    pub latency_ns: Latencies,
    /// By role, if it used any CPU time: utilisation of its cores from the first request until load and
    /// faults ended.
    pub utilisation: BTreeMap<String, f64>,
}

impl Figures {
    /// As text.
    pub(crate) fn lines(&self, plan: &Plan) -> Vec<String> {
        let Self { requests, availability, latency_ns, utilisation } = self;
        let mut lines = Vec::new();
        if let Some(availability) = availability {
            let Latencies { p50_ns, p99_ns, p999_ns, max_ns, .. } = latency_ns;
            let times = [("p50", p50_ns), ("p99", p99_ns), ("p99.9", p999_ns), ("slowest", max_ns)];
            let times = times
                .iter()
                .filter_map(|(name, ns)| Some(format!("{name} {}", sim::duration_text::readable((**ns)?))));
            let times = times.collect::<Vec<_>>().join(", ");
            let well = format!("{requests} requests, {} succeeded in the end", succeeded(*availability));
            lines.push(if times.is_empty() { well } else { format!("{well}: {times}") });
        }
        let busy = utilisation.iter().map(|(role, share)| {
            let cores: u32 = plan.nodes.iter().filter(|node| node.role == *role).map(|node| node.cores).sum();
            format!("the {cores} cores of role {role} were {:.2} % busy", share * 100.0)
        });
        lines.extend(busy);
        lines
    }

    /// Number of requests that have failed for good.
    #[expect(
        clippy::cast_precision_loss,
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "a share of a count"
    )]
    pub(crate) fn failures(&self) -> u64 {
        self.availability.map_or(0, |share| ((1.0 - share) * self.requests as f64).round() as u64)
    }

    /// The most important figures in short; `None` without requests.
    pub(crate) fn line(&self, has_late_ones: bool) -> Option<String> {
        let latency = self.latency_ns.p99_ns.map(|ns| format!(", p99 {}", sim::duration_text::readable(ns)));
        let (succeeded, when) =
            (succeeded(self.availability?), if has_late_ones { " in the end" } else { "" });
        Some(format!("{}, {succeeded} succeeded{when}{}", self.requests, latency.unwrap_or_default()))
    }
}

/// Measures [`Figures`] while the history is written.
pub(crate) struct FiguresObserver(Arc<Mutex<Seen>>);

/// Measurements so far.
#[derive(Default)]
pub(crate) struct Seen {
    clients: Clients,
    /// Open requests with the time of their first submission.
    open: BTreeMap<Id, u64>,
    requests: usize,
    well: usize,
    latencies: Vec<u64>,
    first_sent_ns: Option<u64>,
}

impl FiguresObserver {
    pub(crate) fn new(plan: &Plan) -> (Self, Arc<Mutex<Seen>>) {
        let seen = Arc::new(Mutex::new(Seen { clients: Clients::of(plan), ..Seen::default() }));
        (Self(Arc::clone(&seen)), seen)
    }
}

impl Observer for FiguresObserver {
    fn observe(&mut self, event: &Event) {
        self.observe_all(std::slice::from_ref(event));
    }

    fn observe_all(&mut self, events: &[Event]) {
        let mut seen = self.0.lock().expect("no observer panics");
        events.iter().for_each(|event| seen.observe(event));
    }

    fn is_patient(&self) -> bool {
        true
    }
}

impl Seen {
    fn observe(&mut self, event: &Event) {
        let at_ns = event.at_ns;
        match self.clients.step(event) {
            // A retry of a request that was answered isn't a new one.
            _ if matches!(event.fact, Fact::Submit { attempt: 2.., .. }) => {}
            Some(Step::Sent(id)) => {
                self.first_sent_ns.get_or_insert(at_ns);
                let is_new = self.open.insert(id, at_ns).is_none();
                self.requests += usize::from(is_new);
            }
            Some(Step::Good(id)) => {
                if let Some(sent_ns) = self.open.remove(&id) {
                    self.latencies.push(at_ns - sent_ns);
                    self.well += 1;
                }
            }
            Some(Step::Refused(id, status)) => {
                let well = self.open.remove(&id).is_some() && is_of_the_input(status);
                self.well += usize::from(well);
            }
            Some(Step::GivenUp(id)) => drop(self.open.remove(&id)),
            None => {}
        }
    }

    /// The figures of a run of `plan`, given the busy time of each node.
    #[expect(clippy::cast_precision_loss, reason = "shares")]
    pub(crate) fn figures(&mut self, plan: &Plan, busy_ns: &[u64]) -> Figures {
        // Programs work before their first request, which may even come after the load.
        let from_ns = self.first_sent_ns.filter(|sent_ns| !plan.is_programs() && *sent_ns < plan.duration_ns);
        let window_ns = (plan.duration_ns - from_ns.unwrap_or(0)).max(1);
        let mut roles: BTreeMap<&str, (u64, u64)> = BTreeMap::new();
        for (node, busy_ns) in plan.nodes.iter().zip(busy_ns) {
            let (busy, cores) = roles.entry(&node.role).or_default();
            *busy += busy_ns;
            *cores += u64::from(node.cores);
        }
        let worked = roles.into_iter().filter(|(_, (busy_ns, _))| *busy_ns > 0);
        Figures {
            requests: self.requests,
            availability: (self.requests > 0).then(|| self.well as f64 / self.requests as f64),
            latency_ns: Latencies::of_all(std::mem::take(&mut self.latencies)),
            utilisation: worked
                .map(|(role, (busy_ns, cores))| {
                    (role.to_owned(), busy_ns as f64 / (cores as f64 * window_ns as f64))
                })
                .collect(),
        }
    }
}

/// A share in percent, never rounded up to 100.
fn succeeded(share: f64) -> String {
    format!("{} %", figure((share * 1e4).floor() / 100.0))
}

/// Each request with a result: time of the result, and latency.
pub(crate) fn latencies(events: impl Iterator<Item = Event>, clients: &Clients) -> Vec<(Id, u64, u64)> {
    let mut sent: BTreeMap<Id, u64> = BTreeMap::new();
    let mut latencies = Vec::new();
    for event in events {
        match clients.step(&event) {
            Some(Step::Sent(id)) => {
                sent.entry(id).or_insert(event.at_ns);
            }
            Some(Step::Good(id)) => {
                latencies.extend(sent.remove(&id).map(|sent_ns| (id, event.at_ns, event.at_ns - sent_ns)));
            }
            _ => {}
        }
    }
    latencies
}

/// The quantile of the sorted `values`, in thousandths.
pub(crate) fn quantile(values: &[u64], per_mille: usize) -> Option<u64> {
    let rank = (values.len() * per_mille).div_ceil(1000);
    values.get(rank.saturating_sub(1)).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quantile_is_a_value_that_was_measured() {
        let values: Vec<u64> = (1..=200).collect();
        assert_eq!(
            [500, 990, 1000].map(|per_mille| quantile(&values, per_mille)),
            [Some(100), Some(198), Some(200)]
        );
        assert_eq!(quantile(&[7], 990), Some(7));
        assert_eq!(quantile(&[], 500), None);
    }

    #[test]
    fn one_lost_request_of_many_is_not_rounded_away() {
        assert_eq!([1.0, 0.999_99, 0.5, 0.0].map(succeeded), ["100 %", "99.99 %", "50 %", "0 %"]);
    }

    #[test]
    fn a_request_is_timed_from_its_first_submission_and_once() {
        let text = "1s client submit id=0.1 attempt=1\n3s client submit id=0.1 attempt=2\n\
                    4s client receive id=0.1 output=aa\n5s client receive id=0.1 output=aa\n6s client submit id=0.2 attempt=1";
        let events = sim::history::from_text(text, &["client"]).unwrap();
        let expected = [(Id::new(0, 1), 4_000_000_000, 3_000_000_000)];
        assert_eq!(latencies(events.into_iter(), &Clients::default()), expected);
    }
}

//! JSON lines for runs.

use crate::run::analyses;
use crate::run::ledger::Ledger;
use crate::run::measures::Latencies;
use crate::run::past::PastRun;
use invariants::outage::Outage;
use scenarios::store::RunSummary;
use serde_json::{Value, json};

/// The last line of `run` and `replay`, and one line per run of `fuzz`. `plan` is the path of the plan, if
/// stored.
pub(crate) fn finished(summary: &RunSummary, plan: Option<String>) -> Value {
    let violations = summary.violations.iter().map(|broken| {
        json!({
            "invariant": broken.invariant,
            "at-ns": broken.at_ns,
            "message": broken.message,
            "shape": broken.shape,
            "fingerprint": broken.fingerprint,
            "evidence": broken.evidence,
        })
    });
    json!({
        "v": 1,
        "type": "run-finished",
        "scenario": summary.scenario,
        "variant": summary.variant,
        "seed": summary.seed,
        // Many programs read numbers as floating-point ones, which are exact up to 2^53.
        "seed-text": summary.seed.to_string(),
        "digest": summary.digest,
        "events": summary.events,
        "messages": summary.messages,
        "sim-ns": summary.sim_ns,
        "wall-ns": summary.wall_ns,
        "verdicts": summary.verdicts,
        "exercised": summary.exercised,
        "violations": violations.collect::<Vec<_>>(),
        "nothing-served": summary.nothing_served,
        "outage": summary.outage.map(outage),
        "plan": plan,
    })
}

/// An outage, with its length and its share of failed requests.
pub(crate) fn outage(outage: Outage) -> Value {
    let mut value = json!(outage);
    (value["length-ns"], value["failed-share"]) = (json!(outage.length_ns()), json!(outage.failed_share()));
    value
}

/// The same line for a stored run, with its ledger, latencies and analyses.
pub fn report(run: &PastRun) -> String {
    let mut line = finished(&run.capsule, Some(run.folder.join("plan.toml").display().to_string()));
    line["ledger"] = json!(Ledger::of_run(run));
    line["latency-ns"] = json!(Latencies::of(run));
    line["explanation"] = json!(run.explanation);
    super::analysis::add_to(&mut line, &analyses::of_stored(run));
    format!("{line}\n")
}

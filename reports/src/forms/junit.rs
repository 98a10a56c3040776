//! A run as JUnit XML, with a case for each law.
//!
//! A case fails if its law is violated unexpectedly, and is skipped if the run didn't exercise the law. `recovers` also fails if
//! nothing was served.

use crate::junit::{self, Case, CaseResult, Problem, Suite};
use crate::run::analyses;
use crate::run::analysis::Subject;
use crate::run::happened::Happened;
use crate::run::past::PastRun;
use invariants::{Verdict, all_laws, recovers};
use scenarios::expectation::Judgement;
use scenarios::store::Broken;
use std::time::Duration;

/// The complete file. `reproduce` is the command that repeats the run.
pub fn xml(run: &PastRun, reproduce: &str) -> String {
    let summary = &run.capsule;
    let cases = summary.verdicts.iter().map(|(law, verdict)| case(run, law, *verdict));
    let happened = Happened::of(run.events());
    let faults: String =
        happened.all_faults(&run.plan).iter().map(|fault| format!("fault: {fault}\n")).collect();
    let mut suite = Suite::of(&run.title(), cases);
    suite.set_time(Duration::from_nanos(summary.wall_ns).as_secs_f64());
    let found = super::analysis::text(&analyses::of(&Subject::of(run, &happened)));
    suite.output = format!("{faults}{found}Reproduce with: {reproduce}\n");
    suite.properties = vec![
        ("seed", summary.seed.to_string()),
        ("digest", summary.digest.clone()),
        ("events", summary.events.to_string()),
        ("hogwash", summary.provenance.hogwash.clone()),
        ("toolchain", summary.provenance.toolchain.clone()),
    ];
    junit::document(suite)
}

fn case(run: &PastRun, law: &str, verdict: Verdict) -> Case {
    let summary = &run.capsule;
    let violations: Vec<&Broken> =
        summary.violations.iter().filter(|broken| broken.invariant == law).collect();
    let failure = || {
        let first = violations.first().map(|broken| broken.message.as_str());
        let message = first.or(summary.shows_nothing()).unwrap_or_default().to_owned();
        CaseResult::Failure(Problem { kind: verdict.to_string(), message, text: text(&violations) })
    };
    let skipped = |why: &str| CaseResult::Skipped(format!("{verdict}: {why}"));
    let result = match summary.judgements.get(law).copied().unwrap_or(Judgement::Unexpected) {
        _ if law == recovers::LAW.name && summary.shows_nothing().is_some() => failure(),
        Judgement::Expected | Judgement::Excused => CaseResult::Passed,
        Judgement::Unexpected => failure(),
        Judgement::Weak => skipped("the run says nothing of this law"),
        Judgement::Missing => skipped("a violation is expected on some seed, and this one shows none"),
    };
    let sentence = all_laws().find(|known| known.name == law).map_or("", |law| law.sentence);
    let mut output = format!("{verdict}: {sentence}\n");
    // Expected violations aren't failures, but worth reading.
    if !matches!(result, CaseResult::Failure(_)) {
        output.push_str(&text(&violations));
    }
    Case { output, ..Case::new(&summary.scenario.replace('/', "."), law, result) }
}

fn text(violations: &[&Broken]) -> String {
    let lines = violations.iter().map(|broken| {
        let evidence: String = broken.evidence.iter().map(|line| format!("  {line}\n")).collect();
        format!("{} [{}]\n{evidence}", broken.message, broken.fingerprint)
    });
    lines.collect()
}

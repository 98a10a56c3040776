//! How far the mark of a deadly request has spread.

use super::analysis::{Analysis, Subject, Topic};
use catalogue::spread::words;
use sim::fault::Inject;

pub(super) fn analysis(run: &Subject<'_>) -> Analysis {
    let mut found = Analysis::new("deadly", Topic::Harm, "How far the deadly request got");
    if !run.plan.faults.iter().any(|fault| matches!(fault.inject, Inject::Deadly(_))) {
        return found;
    }
    let trials = survive::spread::of_run(run.plan, &run.events());
    for trial in &trials {
        if trial.falls.is_empty() {
            found.line(
                "deadly",
                "not judged: no replica has read the mark, and none can be seen behind TLS or compression",
            );
            continue;
        }
        let carried = words::carried(trial).map(|words| format!(": {words}")).unwrap_or_default();
        found.line("deadly", format!("{}{carried}", words::fallen(trial)));
        found.line(
            "",
            Vec::from_iter(words::failed(trial).into_iter().chain([words::back(trial)])).join("; "),
        );
    }
    found.field("deadly", trials);
    found
}

//! The path of a request across services, as text or JSON lines.

use crate::run::past::PastRun;
use crate::run::path::{Path, Step};
use crate::run::words::moment;
use serde_json::json;
use sim::text::{counted, harmless, length};

/// A line for each call, below the one that caused it.
pub(crate) fn text(run: &PastRun, path: &Path) -> String {
    let mut lines = vec![format!("request {} of {}", path.id, run.title())];
    let mut is_background = false;
    for step in &path.steps {
        if step.is_background && !std::mem::replace(&mut is_background, true) {
            lines.push("in the background:".to_owned());
        }
        let Step { callee, text, .. } = step;
        let (indent, guess) = ("  ".repeat(step.depth), if step.is_guess { '?' } else { ' ' });
        let took = step.end_ns.map_or(String::new(), |end_ns| format!(" ({})", length(end_ns - step.at_ns)));
        let (at, caller) = (moment(step.at_ns), run.node(step.from));
        lines.push(format!(
            "{at:>12} {guess} {indent}{caller} -> {callee}  {text}  => {}{took}",
            step.outcome()
        ));
    }
    lines.extend(path.steps.is_empty().then(|| "its client sent nothing".to_owned()));
    lines.extend((path.left_out > 0).then(|| format!("and {} more", counted(path.left_out as u64, "call"))));
    lines.extend(
        path.steps.iter().any(|step| step.is_guess).then(|| "? may belong to another request".to_owned()),
    );
    harmless(&lines.join("\n")) + "\n"
}

/// A JSON line for each call.
pub(crate) fn json(run: &PastRun, path: &Path) -> String {
    let line = |step: &Step| {
        let line = json!({"v": 1, "type": "call", "request": path.id.to_string(), "depth": step.depth, "at-ns": step.at_ns,
            "from": run.node(step.from), "to": run.node(step.to), "callee": step.callee,
            "protocol": step.protocol.map(|protocol| protocol.to_string()), "text": step.text, "end": step.end,
            "end-ns": step.end_ns, "answer": step.answer, "is-background": step.is_background, "is-guess": step.is_guess});
        format!("{line}\n")
    };
    path.steps.iter().map(line).collect()
}

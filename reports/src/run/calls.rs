//! The calls of requests across services, each below the one that caused it.

use super::analysis::{Analysis, Block, Column, Row, Subject, Topic};
use super::path::{End, Path, Step};
use super::words::moment;
use serde_json::json;
use sim::text::{counted, length};

const COLUMNS: [Column; 5] = [
    Column::Short("sent"),
    Column::Short("from -> to"),
    Column::Quote("call"),
    Column::Outcome("answer"),
    Column::Short("took"),
];
/// The field with an object for each call of the first request.
pub(crate) const FIELD: &str = "calls";

pub(crate) fn analysis(run: &Subject<'_>) -> Analysis {
    let mut found = Analysis::new("calls", Topic::Requests, "");
    let mut paths = run.paths.iter().filter(|path| !path.steps.is_empty());
    let Some(first) = paths.next() else { return found };
    let title = |path: &Path| format!("The calls of request {} across services", path.id);
    (found.title, found.details) = (title(first), blocks(run, first));
    found.details.extend(paths.map(|path| Block::Folded(title(path), blocks(run, path))));
    let entry = |step: &Step| {
        json!({"v": 1, "type": "call", "request": first.id.to_string(), "depth": step.depth, "at-ns": step.at_ns,
            "from": run.node(step.from), "to": run.node(step.to), "callee": step.callee,
            "protocol": step.protocol.map(|protocol| protocol.to_string()), "text": step.text, "end": step.end,
            "end-ns": step.end_ns, "answer": step.answer, "is-background": step.is_background, "is-guess": step.is_guess})
    };
    found.field(FIELD, Vec::from_iter(first.steps.iter().map(entry)));
    found
}

fn blocks(run: &Subject<'_>, path: &Path) -> Vec<Block> {
    let first_in_background = path.steps.iter().position(|step| step.is_background);
    let (waited, background) = path.steps.split_at(first_in_background.unwrap_or(path.steps.len()));
    let mut blocks = vec![table(run, waited)];
    if !background.is_empty() {
        blocks.extend([Block::Heading("in the background:".to_owned()), table(run, background)]);
    }
    if path.left_out > 0 {
        blocks.push(Block::Text(format!("And {} more.", counted(path.left_out as u64, "call"))));
    }
    if path.steps.iter().any(|step| step.is_guess) {
        blocks.push(Block::Text("A call with ? may belong to another request.".to_owned()));
    }
    blocks
}

fn table(run: &Subject<'_>, steps: &[Step]) -> Block {
    let last_ns = steps.iter().map(|step| step.end_ns.unwrap_or(step.at_ns)).max().unwrap_or(0);
    let row = |step: &Step| Row {
        cells: vec![
            moment(step.at_ns),
            format!("{} -> {}{}", run.node(step.from), step.callee, if step.is_guess { " ?" } else { "" }),
            step.text.clone(),
            step.outcome().to_owned(),
            step.end_ns.map_or(String::new(), |end_ns| length(end_ns - step.at_ns)),
        ],
        depth: step.depth,
        is_bad: !matches!(step.end, End::Answered | End::Sent),
        spans_ns: vec![[step.at_ns, step.end_ns.unwrap_or(last_ns)]],
    };
    Block::table(&COLUMNS, steps.iter().map(row))
}

//! The calls of one request across services, as a table with a bar for each.

use super::passage::Hop;
use crate::run::past::PastRun;
use crate::run::path::{End, Path, Step};
use crate::run::words::moment;
use render::markup::Markup;
use sim::text::{counted, length};

/// The nodes that got the request itself: its client's calls, and the same call from a proxy.
pub(super) fn hops(path: &Path) -> Vec<Hop> {
    let own = path.steps.iter().filter(|step| !step.is_background && !step.is_guess);
    let is_request = |step: &&Step| own.clone().any(|first| first.depth == 0 && first.text == step.text);
    let hop = |step: &Step| Hop { id: path.id, at_ns: step.at_ns, to: step.to, lost: step.end == End::Lost };
    let mut hops: Vec<Hop> = own.clone().filter(is_request).map(hop).collect();
    hops.sort_by_key(|hop| hop.at_ns);
    hops
}

pub(super) fn draw(run: &PastRun, path: &Path, markup: &mut Markup) {
    if path.steps.is_empty() {
        return;
    }
    markup.leaf("h3", &[], format!("The calls of request {} across services", path.id));
    markup.element("table", &[("class", &"calls")], |markup| {
        markup.element("tr", &[], |markup| {
            for head in ["sent", "from → to", "call", "answer", "took", ""] {
                markup.leaf("th", &[], head);
            }
        });
        let first_in_background = path.steps.iter().position(|step| step.is_background);
        let (waited, background) = path.steps.split_at(first_in_background.unwrap_or(path.steps.len()));
        rows(run, waited, markup);
        if !background.is_empty() {
            markup.element("tr", &[], |markup| markup.leaf("th", &[("colspan", &6)], "in the background"));
            rows(run, background, markup);
        }
    });
    if path.steps.iter().any(|step| step.is_guess) {
        markup.leaf("p", &[("class", &"quiet")], "A call with ? may belong to another request.");
    }
    if path.left_out > 0 {
        markup.leaf(
            "p",
            &[("class", &"quiet")],
            format!("And {} more.", counted(path.left_out as u64, "call")),
        );
    }
}

fn rows(run: &PastRun, steps: &[Step], markup: &mut Markup) {
    let from_ns = steps.iter().map(|step| step.at_ns).min().unwrap_or(0);
    let to_ns = steps.iter().map(|step| step.end_ns.unwrap_or(step.at_ns)).max().unwrap_or(0);
    let percent = |at_ns: u64| u128::from(at_ns - from_ns) * 99 / u128::from((to_ns - from_ns).max(1));
    for step in steps {
        let class = if matches!(step.end, End::Answered | End::Sent) { "fine" } else { "failed" };
        markup.element("tr", &[("class", &class)], |markup| {
            markup.leaf("td", &[], moment(step.at_ns));
            let guess = if step.is_guess { " ?" } else { "" };
            let indent = format!("padding-left:{}px", 16 * step.depth);
            markup.leaf(
                "td",
                &[("style", &indent)],
                format!("{} → {}{guess}", run.node(step.from), step.callee),
            );
            markup.element("td", &[], |markup| markup.leaf("code", &[], &step.text));
            markup.element("td", &[], |markup| markup.leaf("code", &[], step.outcome()));
            markup.leaf("td", &[], step.end_ns.map_or(String::new(), |end_ns| length(end_ns - step.at_ns)));
            let (left, right) = (percent(step.at_ns), percent(step.end_ns.unwrap_or(to_ns)));
            let place = format!("margin-left:{left}%;width:{}%", right - left + 1);
            markup
                .element("td", &[], |markup| markup.leaf("div", &[("class", &"bar"), ("style", &place)], ""));
        });
    }
}

//! Verdicts, ledger, explanation and the downtime of replicas.

use super::super::Page;
use super::super::data::{Data, LawData};
use crate::run::sharing::Sharing;
use crate::run::words::moment;
use invariants::{Verdict, delivery, store};
use render::markup::Markup;
use scenarios::explain::Explanation;
use sim::history::Id;

/// Maximum number of missing requests in the ledger.
const MISSING_MOST: usize = 50;
/// The same for messages, which differ only in their times.
const MESSAGES_MOST: usize = 10;
/// Maximum lines of evidence.
const EVIDENCE_MOST: usize = 8;

pub(super) fn laws(data: &Data<'_>, markup: &mut Markup) {
    markup.element("table", &[], |markup| {
        markup.element("thead", &[], |markup| {
            row("th", &["law", "verdict", "expected", "what it demands"], markup)
        });
        markup.element("tbody", &[], |markup| {
            for law in &data.laws {
                markup.element("tr", &[], |markup| {
                    markup.leaf("td", &[], law.name);
                    let (class, sign) = verdict_sign(law.verdict);
                    markup.leaf("td", &[("class", &class)], format!("{sign} {}", law.verdict));
                    let is_any = Verdict::ALL.iter().all(|verdict| law.expected.contains(verdict.word()));
                    markup.leaf("td", &[], if is_any { "any" } else { law.expected });
                    markup.leaf("td", &[], law.sentence);
                });
            }
        });
    });
    data.laws.iter().filter(|law| !law.violations.is_empty()).for_each(|law| evidence(law, markup));
}

fn verdict_sign(verdict: &str) -> (&'static str, &'static str) {
    match verdict {
        "held" => ("good", "✓"),
        "violated" => ("bad", "✗"),
        _ => ("doubtful", "?"),
    }
}

fn evidence(law: &LawData<'_>, markup: &mut Markup) {
    markup.element("details", &[], |markup| {
        markup.leaf("summary", &[], format!("Evidence: {}", law.name));
        for violation in &law.violations {
            markup.leaf(
                "p",
                &[],
                format!("{}: {} [{}]", moment(violation.at_ns), violation.message, violation.fingerprint),
            );
            markup.element("ul", &[("class", &"evidence")], |markup| {
                for line in violation.evidence.iter().take(EVIDENCE_MOST) {
                    markup.leaf("li", &[], line);
                }
                let more = violation.evidence.len().saturating_sub(EVIDENCE_MOST);
                if more > 0 {
                    markup.leaf("li", &[], format!("{more} more lines in result.json"));
                }
            });
        }
    });
}

pub(super) fn row(cell: &'static str, cells: &[&str], markup: &mut Markup) {
    markup.element("tr", &[], |markup| cells.iter().for_each(|text| markup.leaf(cell, &[], text)));
}

/// Programs: requests, and the writes and messages that were lost.
fn ledger_of_programs(data: &Data<'_>, markup: &mut Markup) {
    let ledger = &data.ledger;
    let unanswered = ledger.submitted.saturating_sub(ledger.received + ledger.refused);
    let has_held = |name: &str| data.laws.iter().any(|law| law.name == name && law.verdict == "held");
    let class = |lost: usize, law: &str| match lost {
        0 if has_held(law) => "good",
        0 => "",
        _ => "bad",
    };
    let (messages, lost_messages) = (data.messages.all.len(), data.messages.lost().count());
    let (writes, lost_writes) = (ledger.acknowledged.saturating_sub(messages), data.lost_writes.len());
    let mut counts = vec![
        ("requests", ledger.submitted, ""),
        ("answered", ledger.received, ""),
        ("refused", ledger.refused, ""),
        ("without answer", unanswered, if 2 * unanswered > ledger.submitted { "bad" } else { "" }),
    ];
    if writes + lost_writes > 0 {
        counts.push(("confirmed writes", writes, ""));
        counts.push(("lost writes", lost_writes, class(lost_writes, store::LAW.name)));
    }
    if messages > 0 {
        counts.push(("confirmed messages", messages, ""));
        counts.push((
            if data.messages.is_partial { "lost on a replica" } else { "lost messages" },
            lost_messages,
            class(lost_messages, delivery::LAW.name),
        ));
    }
    tiles(&counts, markup);
    if lost_writes + lost_messages == 0 {
        let is_kept =
            (writes == 0 || has_held(store::LAW.name)) && (messages == 0 || has_held(delivery::LAW.name));
        markup.element("p", &[], |markup| markup.prose(&without_loss(data, writes + messages > 0, is_kept)));
    }
    (lost_writes > 0).then(|| table_of_writes(data, markup));
    (lost_messages > 0).then(|| table_of_messages(data, markup));
}

/// What an empty list of losses means. Other laws find losses that the ledger doesn't count.
fn without_loss(data: &Data<'_>, has_confirmed: bool, is_kept: bool) -> String {
    let broken = data.laws.iter().filter(|law| !law.violations.is_empty());
    let broken = Vec::from_iter(broken.map(|law| format!("`{}`", law.name))).join(" and ");
    match () {
        () if data.ledger.submitted == 0 => "No client has reported a request.".to_owned(),
        () if !has_confirmed => {
            "Clients reported no confirmed write or message, so the ledger counts no loss.".to_owned()
        }
        () if !is_kept => "The run doesn't show that all confirmed writes and messages are kept.".to_owned(),
        () if broken.is_empty() => "No confirmed write or message was found to be lost.".to_owned(),
        () => format!("The ledger lists no loss, but it doesn't cover the violations of {broken}."),
    }
}

fn tiles(counts: &[(&str, usize, &str)], markup: &mut Markup) {
    markup.element("dl", &[("class", &"ledger")], |markup| {
        for (name, count, class) in counts {
            markup.element("div", &[("class", class)], |markup| {
                markup.leaf("dt", &[], name);
                markup.leaf("dd", &[], count);
            });
        }
    });
}

fn table_of_messages(data: &Data<'_>, markup: &mut Markup) {
    markup.element("table", &[("id", &"lost-messages")], |markup| {
        let head = ["lost message", "queue", "confirmed", "found missing"];
        markup.element("thead", &[], |markup| row("th", &head, markup));
        markup.element("tbody", &[], |markup| {
            for lost in data.messages.lost().take(MESSAGES_MOST) {
                let missed = lost.missed_ns.map(moment).unwrap_or_default();
                row("td", &[&lost.id.to_string(), &lost.queue, &moment(lost.at_ns), &missed], markup);
            }
        });
    });
    let more = data.messages.lost().count().saturating_sub(MESSAGES_MOST);
    if more > 0 {
        let text = format!("{more} more are lost. `hogwash report --format json` lists all.");
        markup.element("p", &[("class", &"quiet")], |markup| markup.prose(&text));
    }
}

fn table_of_writes(data: &Data<'_>, markup: &mut Markup) {
    markup.element("table", &[("id", &"missing")], |markup| {
        let head = ["key", "lost value", "has instead", "confirmed", "found missing"];
        markup.element("thead", &[], |markup| row("th", &head, markup));
        markup.element("tbody", &[], |markup| {
            for lost in data.lost_writes.iter().take(MISSING_MOST) {
                let value = |text: &Option<String>, id: Id| {
                    text.as_ref()
                        .map_or_else(|| format!("the value of write {id}"), |text| format!("{text:?}"))
                };
                let older = lost.older.map_or("nothing".to_owned(), |older| value(&lost.older_value, older));
                let lost_value = value(&lost.value, lost.id);
                let (kept, noticed) = (moment(lost.acknowledged_ns), moment(lost.noticed.at_ns));
                row("td", &[&lost.key, &lost_value, &older, &kept, &noticed], markup);
            }
        });
    });
    let more = data.lost_writes.len().saturating_sub(MISSING_MOST);
    if more > 0 {
        markup.leaf("p", &[("class", &"quiet")], format!("{more} more are lost and not shown."));
    }
}

pub(super) fn ledger(data: &Data<'_>, markup: &mut Markup) {
    if data.programs {
        return ledger_of_programs(data, markup);
    }
    let ledger = &data.ledger;
    // If clients gave up most requests, hardly anything was promised, so that nothing is missing isn't a good
    // sign.
    let served = 2 * ledger.given_up < ledger.submitted.max(1);
    let whole = if served { "good" } else { "" };
    let counts = [
        ("sent", ledger.submitted, ""),
        ("acknowledged", ledger.acknowledged, ""),
        ("done", ledger.done, ""),
        ("received", ledger.received, ""),
        ("refused", ledger.refused, ""),
        ("given up", ledger.given_up, if served { "" } else { "bad" }),
        ("missing", ledger.missing.len(), if ledger.missing.is_empty() { whole } else { "bad" }),
    ];
    tiles(&counts, markup);
    if ledger.missing.is_empty() {
        let text = if served {
            "Nothing is missing: every request that was acknowledged is done.".to_owned()
        } else {
            format!("Clients gave up {} of {} requests.", ledger.given_up, ledger.submitted)
        };
        markup.leaf("p", &[], text);
        return;
    }
    markup.leaf("p", &[], "Missing: acknowledged, but not done when the run ended.");
    markup.element("table", &[("id", &"missing")], |markup| {
        let head = ["request", "acknowledged", "last seen in the stack"];
        markup.element("thead", &[], |markup| row("th", &head, markup));
        markup.element("tbody", &[], |markup| {
            for missing in ledger.missing.iter().take(MISSING_MOST) {
                let seen = format!(
                    "{} on {} at {}",
                    missing.last_seen,
                    missing.last_seen_node,
                    moment(missing.last_seen_ns)
                );
                row("td", &[&missing.id, &moment(missing.acknowledged_ns), &seen], markup);
            }
        });
    });
    let more = ledger.missing.len().saturating_sub(MISSING_MOST);
    if more > 0 {
        markup.leaf("p", &[("class", &"quiet")], format!("{more} more are missing and not shown."));
    }
}

pub(super) fn explained(explanation: &Explanation, markup: &mut Markup) {
    let (all, needed) =
        (explanation.faults.len(), explanation.faults.iter().filter(|fault| fault.passes).count());
    let law = &explanation.invariant;
    for setting in explanation.safeguards.iter().filter(|setting| setting.passes) {
        let text = format!("With {} = {}, {law} holds.", setting.setting, setting.default);
        markup.leaf("p", &[("class", &"lead")], text);
    }
    if needed > 0 && needed == all {
        let these = if all == 1 { "this fault" } else { "any one of these faults" };
        markup.leaf("p", &[("class", &"lead")], format!("Take away {these} and {law} holds."));
    }
    // More deeply indented lines belong to the line above.
    markup.element("ul", &[("class", &"explanation")], |markup| {
        for line in explanation.lines().iter().skip(1) {
            let class = if line.starts_with("    ") { "quiet inner" } else { "" };
            markup.leaf("li", &[("class", &class)], line.trim());
        }
    });
    if explanation.no_return.tried.is_empty() {
        return;
    }
    markup.element("details", &[], |markup| {
        markup.leaf("summary", &[], "The moments that were tried");
        markup.element("table", &[], |markup| {
            let head = ["new random choices from", "runs that pass"];
            markup.element("thead", &[], |markup| row("th", &head, markup));
            markup.element("tbody", &[], |markup| {
                for one in &explanation.no_return.tried {
                    row("td", &[&moment(one.at_ns), &format!("{} of {}", one.saved, one.of)], markup);
                }
            });
        });
    });
}

pub(super) fn sharing(page: &Page<'_>, markup: &mut Markup) {
    markup.element("ul", &[], |markup| {
        for line in page.sharing.iter().flat_map(Sharing::lines) {
            markup.leaf("li", &[], line);
        }
    });
}

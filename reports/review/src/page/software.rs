//! Causes in software, and the picture of what a replica and each safeguard save.

use super::{plain, table, unbroken};
use crate::answer::{Answer, Saving};
use crate::words::software;
use render::markup::Markup;

/// A bar for each saving. They are no SVG, so that long names wrap on a narrow screen.
pub(super) fn savings(body: &mut Markup, answer: &Answer) {
    let hours = |one: &Saving| one.hours.value().unwrap_or(0.0).max(0.0);
    let Some(most) = software::savings(answer).map(hours).reduce(f64::max) else { return };
    let of_replica = answer.software.replica.iter().flat_map(|_| ["promised", "replica"]);
    body.element("figure", &[("class", &"savings")], |figure| {
        figure.leaf("figcaption", &[], format!("What {}", software::savings_title(answer)));
        for (one, class) in software::savings(answer).zip(of_replica.chain(std::iter::repeat("safeguard"))) {
            figure.leaf("span", &[], unbroken(&one.name));
            figure.element("span", &[], |row| {
                let width = format!("width: {:.1}%", 70.0 * hours(one) / most.max(f64::MIN_POSITIVE));
                row.leaf("i", &[("class", &class), ("style", &width)], "\u{a0}");
                row.text(unbroken(&software::saved(one)));
            });
        }
    });
}

pub(super) fn causes(body: &mut Markup, answer: &Answer) {
    if !answer.software.causes.is_empty() {
        body.leaf("h2", &[("id", &"software")], "Causes in software");
        body.element("p", &[("class", &"quiet")], |line| {
            line.prose(&format!("{}.", software::method(answer)))
        });
        let rows = answer.software.causes.iter().map(|one| software::cause(one, answer));
        table(body, &software::CAUSE, rows.map(|cells| cells.map(|text| plain(unbroken(&text))).into()));
    }
}

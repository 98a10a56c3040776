//! The changed lines that no request runs, in each form of a rehearsal's result.

use render::markdown::block;
use survive::reach::{Reach, Unreached};
use survive::story::Location;

/// The most items of a list, usually and at length. JSON has all.
pub(super) const ITEMS_MAX: [usize; 2] = [10, 100];
/// The rule of such lines in SARIF and Code Quality, and its meaning.
pub(super) const RULE: (&str, &str) = (
    "change/unreached",
    "No request, job, start or migration runs these changed lines, so they aren't tested.",
);

pub(crate) fn text(reach: &Reach, is_long: bool) -> String {
    let sections = reach.sections(ITEMS_MAX[usize::from(is_long)]);
    sections.iter().map(|(title, lines)| format!("\n{title}:\n  {}\n", lines.join("\n  "))).collect()
}

pub(super) fn markdown(reach: &Reach) -> String {
    let section = |(title, lines): &(&str, Vec<String>)| {
        format!(
            "\n<details><summary>{title}</summary>\n\n{}\n\n</details>\n",
            block(&lines.join("\n")).trim_end()
        )
    };
    reach.sections(ITEMS_MAX[0]).iter().map(section).collect()
}

/// For each function, its first such line and a sentence.
pub(super) fn annotations(reach: &Reach) -> impl Iterator<Item = (Location, String)> {
    reach.unreached.iter().take(ITEMS_MAX[1]).map(|one @ Unreached { file, function, lines, .. }| {
        let line = lines.first().copied().unwrap_or(1);
        let place = Location {
            file: file.clone(),
            is_on_host: true,
            line,
            function: function.clone(),
            code: String::new(),
        };
        (place, format!("Changed, and not reached: {one}. Add a request that runs it to the recording."))
    })
}

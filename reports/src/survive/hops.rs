//! The answer that a survey opens with: whether accepted work is lost or doubled, and at which hop.

use sim::text::{counted, harmless};
use survive::answer::late_words;
use survive::hops::{Counts, Route};

/// A commit may name many writes.
const WORDS_MAX: usize = 48;

/// Such as `POST /orders: nothing lost or doubled in 14 experiments`.
pub(super) fn sentence(Route { operation, total, latest, .. }: &Route<'_>) -> String {
    let tried = counted(total.judged(), "experiment");
    let answer = match (total.lost, total.doubled) {
        _ if total.judged() == 0 => "no experiment is judged".to_owned(),
        (0, 0) => format!("nothing lost or doubled in {tried}"),
        (lost, 0) => format!("lost in {lost} of {tried}"),
        (0, doubled) => format!("doubled in {doubled} of {tried}"),
        (lost, doubled) => format!("lost in {lost} and doubled in {doubled} of {tried}"),
    };
    let remarks = [
        latest.map(|late| format!("; late in {}, {}", total.late, late_words(late))),
        (total.other > 0).then(|| format!("; another finding in {}", total.other)),
        (total.not_judged > 0 && total.judged() > 0)
            .then(|| format!("; {} more not judged", total.not_judged)),
    ];
    harmless(&format!("{operation}: {answer}{}", String::from_iter(remarks.into_iter().flatten())))
}

/// Its headings, and a row for each hop.
pub(super) fn table(route: &Route<'_>) -> Vec<Vec<String>> {
    let columns = 5 + usize::from(route.total.other > 0);
    let row = |first: String, cells: [String; 6]| {
        Vec::from_iter([first].into_iter().chain(cells.into_iter().take(columns)))
    };
    let head = ["once", "lost", "doubled", "late", "not judged", "other"].map(str::to_owned);
    let rows = route.hops.iter().map(|(hop, Counts { once, lost, doubled, late, other, not_judged })| {
        let cell =
            |count: &usize| if *count == 0 { super::words::NOTHING.to_owned() } else { count.to_string() };
        let (words, rest) = hop.words.split_at(hop.words.floor_char_boundary(WORDS_MAX));
        let name = harmless(&format!(
            "{} → {}: {words}{}",
            hop.from,
            hop.to,
            if rest.is_empty() { "" } else { "…" }
        ));
        row(name, [once, lost, doubled, late, not_judged, other].map(cell))
    });
    [row("hop".to_owned(), head)].into_iter().chain(rows).collect()
}

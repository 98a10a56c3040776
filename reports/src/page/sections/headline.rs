//! The title of a run's page: what a user notices, for readers who don't know the laws.

use super::super::Page;
use super::super::data::{Data, is_about};
use crate::run::story;
use crate::run::words::{brief, loss, one_line};
use invariants::recovers;
use sim::text::{counted, length};

/// Maximum length of a violation's message as a title.
const LETTERS_MOST: usize = 160;

/// The result in a few words.
pub(in crate::page) fn headline(page: &Page<'_>, data: &Data<'_>) -> String {
    let of = |verdict: &str| {
        data.laws.iter().filter(|law| law.verdict == verdict).map(|law| law.name).collect::<Vec<_>>()
    };
    if let Some(harm) = harm(page, data) {
        let is_beyond = of("violated").is_empty() && !of("beyond-design").is_empty();
        return harm + if is_beyond { ", under more faults than the design must survive" } else { "" };
    }
    if let Some(why) = data.nothing_served {
        return format!("Nothing served: {why}");
    }
    let gaps = std::collections::BTreeSet::from_iter(
        page.run.capsule.books.gaps().map(|(subject, _)| subject.to_string()),
    );
    if !gaps.is_empty() {
        return format!("Not judged: {}", Vec::from_iter(gaps).join(", "));
    }
    let undecided = of("undecided");
    let verdict = match of("held").len() {
        _ if !undecided.is_empty() => format!("Not judged: the run couldn't decide {}", undecided.join(", ")),
        0 => "Not judged: no law was exercised".to_owned(),
        1 => "The only exercised law held".to_owned(),
        held => format!("All {held} exercised laws held"),
    };
    match page.happened.unordered_exits(&page.run.plan)[..] {
        [] => verdict,
        [first, ref others @ ..] => {
            let is_alone = others.iter().all(|exit| exit.node == first.node);
            let who = if is_alone { page.run.node(first.node) } else { "Servers" };
            let times = if others.is_empty() { "once".to_owned() } else { counted(others.len() + 1, "time") };
            format!("{who} exited {times}. {verdict}")
        }
    }
}

fn were(count: usize) -> &'static str {
    if count == 1 { "was" } else { "were" }
}

fn harm(page: &Page<'_>, data: &Data<'_>) -> Option<String> {
    if let Some(stale) = data.story.as_ref().and_then(|one| story::words::headline(one, &page.run.plan)) {
        return Some(stale);
    }
    if let Some(share) = data.messages.share() {
        return Some(format!("{share} {} lost{}", were(data.messages.lost().count()), data.messages.place()));
    }
    if let Some((first, others)) = data.lost_writes.split_first() {
        // No line below would explain a key that no violation names.
        if !data.broken.first().is_some_and(|broken| is_about(broken, first)) {
            let count = data.lost_writes.len();
            return Some(format!("{} {} lost", counted(count, "confirmed write"), were(count)));
        }
        let first = loss(first);
        return Some(match others.len() {
            0 => first,
            1 => format!("{first}; another confirmed write was lost, too"),
            more => format!("{first}; {more} more confirmed writes were lost"),
        });
    }
    if data.broken.iter().flat_map(|broken| &broken.ids).any(|id| data.lost(*id)) {
        let (missing, all) = (data.ledger.missing.len(), data.ledger.acknowledged);
        return Some(format!("{missing} of {all} accepted requests {} never done", were(missing)));
    }
    if let Some((since_ns, _)) = data.outage {
        return Some(format!("No request was served after {}", length(since_ns)));
    }
    let is_stuck = data.broken.iter().any(|broken| broken.invariant == recovers::LAW.name);
    if let Some(outage) = page.run.capsule.outage.filter(|outage| is_stuck && !outage.is_over) {
        return Some(format!(
            "Requests failed from {} on, and the service didn't recover",
            length(outage.from_ns)
        ));
    }
    let message = title(&brief(&data.broken.first()?.message));
    let mut letters = message.chars();
    // A node's name stays as it is.
    let begins_with_a_name = message.split(' ').next().is_some_and(|word| word.contains(['-', '`']));
    let first = letters.next()?;
    let first = if begins_with_a_name { first.to_string() } else { first.to_uppercase().to_string() };
    Some(first + letters.as_str())
}

/// As many whole clauses of `message` as fit. The line below the headline has the rest.
fn title(message: &str) -> String {
    let line = one_line(message, usize::MAX);
    let Some((room, _)) = line.char_indices().nth(LETTERS_MOST) else { return line };
    let ends = ["; ", ": "].into_iter().flat_map(|mark| line.match_indices(mark)).map(|(end, _)| end);
    let end = ends.filter(|end| *end <= room).max();
    end.map_or_else(|| one_line(&line, LETTERS_MOST), |end| line[..end].to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_title_ends_with_a_whole_clause() {
        let long = "é".repeat(LETTERS_MOST);
        assert_eq!(title("it is lost: db-1 lacks it; 3 more"), "it is lost: db-1 lacks it; 3 more");
        assert_eq!(title(&format!("it is lost: db-1 lacks it; {long}")), "it is lost: db-1 lacks it");
        assert_eq!(title(&format!("{long}; 3 more")), long);
        assert_eq!(title(&format!("{long}s")), format!("{long}…"));
    }
}

//! What became of each part of a run's map.

use super::analysis::{Analysis, Block, Column, Row, Subject, Topic};
use invariants::books::{self, Entry, Standing};
use sim::description::map::{Life, Map, Sort};

/// Its summary has only what the user has accepted, since a [complaint](books::Books::complaint) must not be wrapped.
pub(super) fn analysis(run: &Subject<'_>) -> Analysis {
    let mut found = Analysis::new("books", Topic::Setup, "What is judged");
    let (Some(map), books) = (Map::of(&run.plan.settings), &run.summary.books) else { return found };
    let is_accepted = |entry: &&Entry| {
        entry.standing == Standing::Accepted
            && matches!(
                entry.subject,
                books::Subject::Program(_) | books::Subject::Topic(_) | books::Subject::Command(_)
            )
    };
    let accepted = Vec::from_iter(books.entries().filter(is_accepted).map(|entry| entry.subject.to_string()));
    if !accepted.is_empty() {
        found.line("accepted", format!("the work of {} isn't judged", accepted.join(", ")));
    }
    let row = |Entry { subject, standing, .. }: &Entry| Row {
        is_bad: matches!(standing, Standing::NotJudged(_)),
        ..Row::of([standing.to_string(), subject.to_string(), described(&map, subject)])
    };
    let columns = [Column::Short("standing"), Column::Short("part"), Column::Short("without faults")];
    found.details.extend((!books.is_empty()).then(|| Block::table(&columns, books.entries().map(row))));
    found.field("map", &map);
    found.field("books", books);
    found
}

/// What `map` says of `subject`.
fn described(map: &Map, subject: &books::Subject) -> String {
    match subject {
        books::Subject::Program(role) if map.programs.get(role) == Some(&Life::Runs) => {
            "keeps running".to_owned()
        }
        books::Subject::Program(_) => "ends".to_owned(),
        books::Subject::Link { from, to, port } => {
            let mut links = map.links_of(from).filter(|link| link.to == *to && link.port == *port);
            links.next().map(|link| format!("{}: {}", link.protocol, link.traffic)).unwrap_or_default()
        }
        books::Subject::Place { writer, store, sort, name } => {
            let mut places =
                map.places_of(writer).filter(|one| (&one.store, one.sort, &one.name) == (store, *sort, name));
            let verb = if matches!(sort, Sort::Topic | Sort::Calls) { "sends" } else { "writes" };
            places.next().map(|place| format!("{writer} {verb} {}", place.holds)).unwrap_or_default()
        }
        books::Subject::Command(_) => "a command".to_owned(),
        _ => "messages".to_owned(),
    }
}

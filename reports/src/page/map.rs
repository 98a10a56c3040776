//! Draws the map of a run: its programs and their connections, each marked by what became of it in the books.
//! Only the programs in which harm was done, and what isn't judged, have a colour.

use crate::layout::{self, BOX, Point};
use invariants::books::{Books, Standing, Subject};
use render::markup::Markup;
use sim::description::map::{Holds, Life, Link, Map, Protocol, Sort};
use sim::plan::CLIENT_ROLE;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

const MARGIN: usize = 8;
/// The letters that fit the name of a box, and the line below it.
const LETTERS_MOST: [usize; 2] = [17, 27];

/// The class and the sign of a part. Without books, as after a run that was cut off, it has none.
fn look(standing: Option<&Standing>) -> (&'static str, &'static str) {
    match standing {
        Some(Standing::Judged) => ("judged", "✓"),
        Some(Standing::Accepted) => ("accepted", "○"),
        Some(Standing::NotJudged(_)) => ("unjudged", "?"),
        Some(_) => ("no-work", "–"),
        None => ("no-work", ""),
    }
}

pub(super) fn draw(map: &Map, books: &Books, harmed: &BTreeSet<&str>, markup: &mut Markup) {
    let ends = map.links.iter().flat_map(|link| [&link.from, &link.to]);
    let names = Vec::from_iter(BTreeSet::from_iter(map.programs.keys().chain(ends).map(String::as_str)));
    let index = |name: &str| names.iter().position(|own| *own == name).unwrap_or_default();
    let mut pairs = BTreeMap::<[usize; 2], Vec<&Link>>::new();
    for link in map.links.iter().filter(|link| link.from != link.to) {
        pairs.entry([index(&link.from), index(&link.to)]).or_default().push(link);
    }
    let placed = layout::of(names.len(), &Vec::from_iter(pairs.keys().copied()));
    let width = placed.boxes.iter().map(|(x, _)| x + BOX.0).max().unwrap_or(0) + 2 * MARGIN;
    let attributes: [(&str, &dyn Display); 5] = [
        ("id", &"system-map"),
        ("viewBox", &format!("-{MARGIN} 0 {width} {}", placed.height)),
        ("style", &format!("width:100%;max-width:{width}px")),
        ("role", &"img"),
        ("aria-label", &"The programs of the system and their connections"),
    ];
    let standing = |subject: Subject| {
        books.entries().find(|entry| entry.subject == subject).map(|entry| &entry.standing)
    };
    markup.element("svg", &attributes, |svg| {
        for (links, corners) in pairs.values().zip(&placed.routes) {
            let of = |link: &&Link| {
                standing(Subject::Link { from: link.from.clone(), to: link.to.clone(), port: link.port })
            };
            let all = Vec::from_iter(links.iter().filter_map(of));
            let worst =
                all.iter().copied().filter(|one| **one != Standing::NoWork).max().or(all.first().copied());
            svg.element("g", &[("class", &look(worst).0)], |group| connection(group, links, corners));
        }
        for (name, place) in names.iter().zip(&placed.boxes) {
            let own = standing(Subject::Program((*name).to_owned()));
            let (class, sign) = if harmed.contains(name) { ("harmed", "✗") } else { look(own) };
            svg.element("g", &[("class", &class)], |group| {
                frame(group, *place, sign, [name, &caption(map, name)])
            });
        }
    });
    let legend = "✓ judged, ? not judged, ○ accepted as not judged, – holds no work. An arrow leads from the program that connects.";
    let harm = if harmed.is_empty() { "" } else { "✗ the harm was done here, " };
    markup.leaf("p", &[("class", &"quiet")], format_args!("{harm}{legend}"));
}

fn connection(svg: &mut Markup, links: &[&Link], corners: &[Point]) {
    let told = links.iter().map(|Link { from, to, port, protocol, traffic, .. }| {
        format!("{from} to {to}:{port}, {protocol}: {traffic}")
    });
    svg.leaf("title", &[], Vec::from_iter(told).join("\n"));
    layout::line(svg, corners);
    // Of two links between peers, only the one that leads to the right is labelled.
    if let [from, to, ..] = corners
        && from.0 < to.0
    {
        let word = |link: &&Link| {
            if link.protocol == Protocol::Unknown { "unknown".to_owned() } else { link.protocol.to_string() }
        };
        let words = Vec::from_iter(BTreeSet::from_iter(links.iter().map(word))).join(", ");
        let (x, y) = ((3 * from.0 + to.0) / 4, (3 * from.1 + to.1) / 4);
        svg.leaf("text", &[("class", &"protocol"), ("x", &x), ("y", &y)], words);
    }
}

/// The line below the name of a box: what others write there, or else what it writes itself.
fn caption(map: &Map, name: &str) -> String {
    let kept = |is_on_disk: bool| {
        let own = map.places.iter().filter(|place| place.store == name && place.holds == Holds::Work);
        let names =
            own.filter(|place| (place.sort == Sort::Files) == is_on_disk).map(|place| place.name.as_str());
        Some(Vec::from_iter(BTreeSet::from_iter(names)).join(", ")).filter(|names| !names.is_empty())
    };
    match map.programs.get(name) {
        None if name == CLIENT_ROLE => "hogwash's own".to_owned(),
        None => "a stand-in".to_owned(),
        Some(Life::Runs) => kept(false).or_else(|| kept(true)).unwrap_or_else(|| "keeps running".to_owned()),
        Some(_) => "ends".to_owned(),
    }
}

fn frame(svg: &mut Markup, (x, y): Point, sign: &str, lines: [&str; 2]) {
    svg.leaf("title", &[], lines.join(": "));
    let attributes: [(&str, &dyn Display); 5] =
        [("x", &x), ("y", &(y - BOX.1 / 2)), ("width", &BOX.0), ("height", &BOX.1), ("rx", &6)];
    svg.leaf("rect", &attributes, "");
    let [name, below] = [0, 1].map(|row| match lines[row].char_indices().nth(LETTERS_MOST[row]) {
        Some((end, _)) => format!("{}…", &lines[row][..end]),
        None => lines[row].to_owned(),
    });
    svg.leaf("text", &[("class", &"name"), ("x", &(x + 10)), ("y", &(y - 3))], format!("{sign} {name}"));
    svg.leaf("text", &[("class", &"caption"), ("x", &(x + 10)), ("y", &(y + 14))], below);
}

//! The first screen of a review's page. Its picture is no SVG, so that long names wrap on a narrow screen.

use super::{Cell, earned, plain, table, unbroken};
use crate::words::limit;
use crate::words::opening::Opening;
use crate::words::picture::{Picture, Sort};
use crate::words::rows::RowWords;
use render::markup::Markup;

/// The share of its track that the longest bar takes. Its label needs the rest.
const LONGEST_PERCENT: f64 = 80.0;
const HEADS: [&str; 7] = ["cause", "what happens", "replicas", "lost", "back unaided?", "helps most", "run"];

pub(super) fn draw(body: &mut Markup, opening: &Opening<'_>) {
    body.element("section", &[("id", &"opening")], |section| {
        let (word, class) = earned(opening.claim, opening.answer, limit(opening.answer));
        section.element("p", &[("class", &"says")], |line| {
            line.leaf("strong", &[("class", &class)], format!("{word}: "));
            line.text(unbroken(&format!("{}.", opening.sentence)));
        });
        picture(section, &opening.picture);
        if !opening.rows.is_empty() {
            table(section, &HEADS, opening.rows.iter().map(row));
        }
        let idle = opening.idle.iter().map(|text| ("idle", "Does nothing: ", text));
        for (class, head, text) in idle.chain([("first", "Do first: ", &opening.first)]) {
            section.element("p", &[("class", &class)], |line| {
                line.leaf("strong", &[], head);
                line.prose(&unbroken(&format!("{text}.")));
            });
        }
    });
}

fn picture(section: &mut Markup, picture: &Picture) {
    section.element("figure", &[("id", &"gap")], |figure| {
        figure.leaf("figcaption", &[], &picture.title);
        for bar in &picture.bars {
            let (row, class) = match bar.sort {
                Sort::Formula => ("measure", "by-formula"),
                Sort::Total => ("measure", "simulated"),
                Sort::Part => ("measure part", if bar.is_guessed { "cause guessed" } else { "cause" }),
            };
            let width = format!("width:{:.2}%", LONGEST_PERCENT * bar.value / picture.longest());
            figure.element("div", &[("class", &row)], |row| {
                row.leaf("span", &[], &bar.name);
                row.element("div", &[], |track| {
                    track.leaf("i", &[("class", &class), ("style", &width)], "");
                    track.leaf("b", &[], unbroken(&bar.label()));
                });
            });
        }
        for note in &picture.notes {
            figure.element("p", &[("class", &"quiet")], |line| line.prose(note));
        }
    });
}

fn row(words: &RowWords) -> Vec<Cell> {
    let cells = [words.cause.to_owned(), words.event.clone()].into_iter().chain(words.found.clone());
    let cells = cells.chain([words.remedy.trim_start_matches("helps most: ").to_owned()]);
    let run = Cell { replay: words.replay.clone(), ..plain(&words.seed) };
    cells.map(|text| plain(unbroken(&text))).chain([run]).collect()
}

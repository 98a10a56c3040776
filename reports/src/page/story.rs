//! A story on the page: its sentences, and a numbered pin for each in the picture below them.

use crate::run::story::{Step, Story, What, words};
use render::markup::Markup;
use sim::plan::Plan;
use std::fmt::Display;

/// The height of a row of pins, in pixels, and the share of the axis that a pin's words may take.
const ROW: usize = 20;
const WORDS_PERCENT: u64 = 20;

/// The colour of a step.
fn tone(step: &Step) -> &'static str {
    use crate::run::story::Found::{Done, Value};
    match step.what {
        What::Fault(_) | What::Faults { .. } | What::Push { .. } | What::Poison { .. } => "cause",
        What::TakesOver(_) => "turn",
        What::Answers { ref operation, .. } if operation.ended_ns.is_none() => "cause",
        What::Answers { result: Done | Value(_), .. }
        | What::Applies { is_again: false, .. }
        | What::Ends { is_over: true, .. } => "fine",
        _ => "harm",
    }
}

pub(super) fn tell(story: &Story, plan: &Plan, markup: &mut Markup) {
    markup.element("ol", &[("id", &"story")], |markup| {
        for (number, step) in (1..).zip(&story.steps) {
            markup.element("li", &[("class", &tone(step))], |markup| {
                markup.leaf("em", &[], number);
                markup.element("span", &[], |markup| markup.prose(&words::sentence(step, plan)));
            });
        }
    });
}

/// A step on its track. Those of a contradiction have no number, since no sentence tells them.
pub(super) struct Pin<'a> {
    pub(super) number: Option<usize>,
    pub(super) step: &'a Step,
    /// Its place on the axis, in hundredths of a percent.
    pub(super) place: u64,
}

/// For each of the `pins` of one track, its row. An earlier one stands higher, so that no stem crosses words.
fn rows(pins: &[Pin<'_>]) -> Vec<usize> {
    let mut rows = vec![1; pins.len()];
    for index in (1..pins.len()).rev() {
        if pins[index].place < pins[index - 1].place + 100 * WORDS_PERCENT {
            rows[index - 1] = rows[index] + 1;
        }
    }
    rows
}

/// The room that `pins` need above their track, in pixels.
pub(super) fn height(pins: &[Pin<'_>]) -> usize {
    ROW * rows(pins).into_iter().max().unwrap_or(0)
}

pub(super) fn draw(pins: &[Pin<'_>], plan: &Plan, markup: &mut Markup) {
    for (Pin { number, step, place }, row) in pins.iter().zip(rows(pins)) {
        let style = format!("left:{}.{:02}%;height:{}px", place / 100, place % 100, ROW * row + 11);
        let (class, title) = (format!("pin {}", tone(step)), words::sentence(step, plan));
        let attributes: [(&str, &dyn Display); 3] = [("class", &class), ("style", &style), ("title", &title)];
        markup.element("b", &attributes, |markup| {
            markup.leaf("em", &[], number.map_or("!".to_owned(), |number| number.to_string()));
            markup.leaf("span", &[], words::label(step, plan));
        });
    }
}

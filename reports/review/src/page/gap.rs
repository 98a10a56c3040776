//! The picture with which a review opens: P^N beside the simulation with its interval, and the causes that make the gap.
//!
//! It names its system, its units and its runs, so that it can stand alone. It is no SVG, so that long names wrap on a narrow screen.

use super::{earned, plain, table, unbroken};
use crate::answer::{Answer, ClaimAnswer, Contributor, EventAnswer, Figure, SoftwareCause};
use crate::figures::{Unit, percent, two_digits};
use crate::file::Measure;
use crate::words::{self, TIME, YEAR, time_a_year};
use render::markup::Markup;
use sim::text::counted;

/// Number of causes with a bar of their own.
const CAUSES_MOST: usize = 5;
/// Causes with a smaller share of the whole share a bar.
const SHARE_LEAST: f64 = 0.01;
/// An interval or a target beyond this multiple of the longest bar would squeeze the bars, and is cut off.
const SCALE_MOST: f64 = 3.0;

/// Draws the first claim about downtime and the first about losses. Of several entrances, it takes the one with most downtime.
pub(super) fn draw(body: &mut Markup, answers: &[Answer]) {
    let hours = |answer: &&Answer| answer.down_hours.value().unwrap_or(0.0);
    let Some(answer) = answers.iter().rev().max_by(|one, other| hours(one).total_cmp(&hours(other))) else {
        return;
    };
    let first = |measure| {
        answer
            .claims
            .iter()
            .find(|claim| claim.measure == measure && claim.correlated.figure.below().is_some())
    };
    let claims = Vec::from_iter([Measure::Downtime, Measure::Loss].into_iter().filter_map(first));
    if claims.is_empty() {
        return;
    }
    body.element("figure", &[("id", &"gap")], |figure| {
        for claim in claims {
            figure.element("div", &[("class", &"gap")], |panel| Panel::of(claim, answer).draw(panel));
        }
        if answer.software.grounds.is_cluster {
            figure.element("div", &[("class", &"gap basis")], |panel| basis(panel, answer));
        }
        figure.leaf("figcaption", &[], unbroken(&caption(answer, answers.len())));
    });
}

/// For each cause of a cluster, what runs have shown beside what is assumed.
fn basis(panel: &mut Markup, answer: &Answer) {
    let assumed =
        |per_year: f64, hours: f64| format!("{} a year, for {}", two_digits(per_year), TIME.with(hours, 2));
    let simulated = |event: &EventAnswer| {
        let failing = match event.down_share {
            share if share < SHARE_LEAST => "below 1 %".to_owned(),
            share => Unit::Percent.with(share, 2),
        };
        [event.name.clone(), failing, words::grounds::losses(event), assumed(event.per_year, event.hours)]
    };
    let modelled = |cause: &SoftwareCause| {
        let (time, place) = (TIME.with(cause.down_hours, 2), if cause.in_headline { "in" } else { "beside" });
        let effect =
            format!("{}; by a model, {time} a year {place} the figure", assumed(cause.per_year, cause.hours));
        [cause.name.clone(), "not simulated".to_owned(), "not simulated".to_owned(), effect]
    };
    let events = answer.events.iter().filter(|event| event.runs > 0).map(simulated);
    let rows = events.chain(answer.software.causes.iter().map(modelled));
    if let Some(text) = words::grounds::deciding(answer) {
        panel.element("p", &[("class", &"about")], |line| {
            line.prose(&format!("The answer hangs on an assumption, {text}."))
        });
    }
    let heads = ["cause", "simulated: requests that fail", "simulated: confirmed writes lost", "assumed"];
    table(panel, &heads, rows.map(|row| row.map(plain).into()));
}

fn caption(answer: &Answer, entrances: usize) -> String {
    let mut text = answer.review.clone();
    if !answer.way.is_empty() {
        text += &format!(", {}", answer.why);
        text.extend((entrances > 1).then(|| format!(" (the worst of {entrances} entrances)")));
    }
    text += &format!(
        ". From {}. Solid line: the {} interval. Dotted line: the claim. How often each cause happens is an input, and not measured.",
        counted(answer.made, "simulated run"),
        percent(answer.confidence)
    );
    let guessed: f64 =
        answer.software.causes.iter().filter(|one| !one.in_headline).map(|one| one.down_hours).sum();
    text.extend(
        (guessed > 0.0)
            .then(|| format!(" Guessed causes in software would add {} a year.", TIME.with(guessed, 2))),
    );
    text.extend(
        (!answer.caveats.is_empty())
            .then_some(" Not everything is counted, so the real downtime may be longer."),
    );
    text.extend((answer.made < answer.runs).then_some(" The review was interrupted, so this isn't final."));
    text
}

/// The bars of one claim.
struct Panel<'a> {
    claim: &'a ClaimAnswer,
    answer: &'a Answer,
    /// The value at the right edge.
    scale: f64,
}

impl<'a> Panel<'a> {
    fn of(claim: &'a ClaimAnswer, answer: &'a Answer) -> Self {
        let simulated = &claim.correlated.figure;
        let longest = [claim.formula.figure.value(), simulated.value().or(simulated.below())];
        let longest = longest.into_iter().flatten().fold(f64::MIN_POSITIVE, f64::max);
        let target = Some(claim.target).filter(|target| *target <= SCALE_MOST * longest);
        let high = simulated.below().map(|high| high.min(SCALE_MOST * longest));
        Self { claim, answer, scale: target.into_iter().chain(high).fold(longest, f64::max) }
    }

    /// Whether the figures are mean times, and no probabilities.
    fn is_time(&self) -> bool {
        self.claim.measure == Measure::Downtime && self.claim.promise.is_none()
    }

    fn number(&self, value: f64) -> String {
        if self.is_time() { YEAR.with(value, 2) } else { Unit::Percent.with(value, 2) }
    }

    fn figure(&self, figure: &Figure) -> String {
        if self.is_time() { time_a_year(figure) } else { words::say(figure, Unit::Percent) }
    }

    /// The same without its interval.
    fn value(&self, figure: &Figure) -> String {
        self.figure(figure).split(" (").next().unwrap_or_default().to_owned()
    }

    fn title(&self) -> String {
        if words::is_unproven(self.claim, self.answer) {
            return format!("No confirmed write was lost in {}", counted(self.answer.made, "run"));
        }
        let what = match &self.claim.promise {
            Some(kept) => {
                format!("{}s below {}", kept.promise.per.word(), percent(kept.promise.availability))
            }
            None if self.is_time() => "downtime a year".to_owned(),
            None => format!("risk of losing data in {}", words::years(self.answer.horizon_hours)),
        };
        let (formula, simulated) = (self.claim.formula.figure.value(), &self.claim.correlated.figure);
        let found = self.value(simulated);
        let factor = match (formula, simulated) {
            (Some(formula), Figure::Estimated { value, .. }) if formula > 0.0 && *value >= 2.0 * formula => {
                format!(", {} times as much", two_digits(value / formula))
            }
            _ => String::new(),
        };
        let formula = formula.map_or("has no figure".to_owned(), |_| {
            format!("says {}", self.value(&self.claim.formula.figure))
        });
        let (first, rest) = what.split_at(1);
        format!("{}{rest}: P^N {formula}, the simulation says {found}{factor}", first.to_uppercase())
    }

    fn draw(&self, panel: &mut Markup) {
        let (formula, simulated) = (&self.claim.formula.figure, &self.claim.correlated.figure);
        panel.leaf("p", &[("class", &"says")], unbroken(&self.title()));
        panel.element("p", &[("class", &"about quiet")], |line| {
            let (word, class) = earned(self.claim, self.answer, words::limit(self.answer));
            line.text(unbroken(&format!(
                "Claimed: below {} ({}). ",
                self.number(self.claim.target),
                self.claim.name
            )));
            line.leaf("strong", &[("class", &class)], word);
        });
        // Its bound would only show how few runs there were. The table below has that of each cause.
        if words::is_unproven(self.claim, self.answer) {
            return;
        }
        self.row(panel, ["measure", "P^N: independent failures", &self.figure(formula)], |track| {
            formula.value().into_iter().for_each(|value| self.bar(track, "by-formula", 0.0, value));
        });
        self.row(panel, ["measure", "simulated, with shared causes", &self.figure(simulated)], |track| {
            let high = simulated.below().unwrap_or(0.0);
            let Some(value) = simulated.value() else { return self.bar(track, "bound", 0.0, high) };
            let low = if let Figure::Estimated { interval, .. } = simulated { interval.low } else { 0.0 };
            self.bar(track, "simulated", 0.0, value);
            self.bar(track, if high > self.scale { "interval cut" } else { "interval" }, low, high);
        });
        self.causes(panel);
    }

    /// A bar for each cause, which begins where the one before ends. Together they are as long as the simulation's.
    fn causes(&self, panel: &mut Markup) {
        let Some(whole) = self.claim.correlated.figure.value() else { return };
        let causes =
            Vec::from_iter(words::causes_of(self.claim, self.answer).filter(|one| one.per_year > 0.0));
        let sum = |some: &[&Contributor]| some.iter().map(|one| one.per_year).sum::<f64>();
        let own = causes
            .iter()
            .take(CAUSES_MOST)
            .take_while(|one| one.per_year >= SHARE_LEAST * sum(&causes))
            .count();
        let mut parts = Vec::from_iter(causes[..own].iter().map(|one| (one.name.clone(), one.per_year)));
        parts.extend(
            (own < causes.len()).then(|| (counted(causes.len() - own, "other cause"), sum(&causes[own..]))),
        );
        let mut from = 0.0;
        for (name, per_year) in parts {
            let share = per_year / sum(&causes);
            let of_all =
                if share < SHARE_LEAST { "below 1 %".to_owned() } else { Unit::Percent.with(share, 2) };
            let text = match self.claim.measure {
                Measure::Downtime if self.is_time() => format!("{} ({of_all})", TIME.with(per_year, 2)),
                Measure::Downtime => format!("{of_all} of the downtime"),
                Measure::Loss => format!("{of_all} of the losses"),
            };
            self.row(panel, ["measure part", &name, &text], |track| {
                self.bar(track, "cause", from, from + share * whole)
            });
            from += share * whole;
        }
    }

    fn row(&self, panel: &mut Markup, [class, name, text]: [&str; 3], bars: impl FnOnce(&mut Markup)) {
        panel.element("div", &[("class", &class)], |row| {
            row.leaf("span", &[], name);
            row.element("div", &[], |track| {
                bars(track);
                if self.claim.target <= self.scale {
                    self.bar(track, "target", self.claim.target, self.claim.target);
                }
            });
            row.leaf("b", &[], unbroken(text));
        });
    }

    fn bar(&self, track: &mut Markup, class: &str, from: f64, to: f64) {
        let [from, to] = [from, to].map(|value| (99.0 * value / self.scale).clamp(0.0, 99.0));
        track.leaf(
            "i",
            &[("class", &class), ("style", &format!("left:{from:.2}%;width:{:.2}%", to - from))],
            "",
        );
    }
}

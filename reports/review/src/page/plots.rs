//! The pictures of a review. One that would show nothing is left out.

use crate::answer::{Answer, DownAtOnce, Served, Tornado, Year};
use crate::figures::{Unit, percent, rough, two_digits};
use crate::file::Measure;
use crate::words::TIME;
use render::markup::Markup;
use std::fmt::Write;

const WIDE: f64 = 520.0;
const HIGH: f64 = 276.0;
const LEFT: f64 = 64.0;
const RIGHT: f64 = 16.0;
const TOP: f64 = 14.0;
const BOTTOM: f64 = 56.0;
/// Smaller shares are drawn here.
const SMALLEST: f64 = 1e-12;
/// Number of ticks on a logarithmic scale.
const MARKS: f64 = 4.0;
/// Maximum length of names where space is short.
const NAME_LENGTH_MAX: usize = 28;
/// Maximum number of bars or labelled points in one picture.
const POINTS_MAX: usize = 7;
/// Maximum number of curves in one picture.
const CURVES_MAX: usize = 4;

pub(super) fn all(body: &mut Markup, answer: &Answer) {
    causes(body, answer);
    answer.curves.down_at_once.iter().for_each(|one| down_at_once(body, one));
    if let Some(year) = &answer.curves.year {
        exceeded(body, year);
    }
    served(body, &answer.curves.served);
    tornado(body, answer);
}

/// A bar for each large cause of downtime.
fn causes(body: &mut Markup, answer: &Answer) {
    let all = answer.contributors.iter().filter(|one| one.measure == Measure::Downtime);
    let mut all = Vec::from_iter(all.map(|one| (one.name.clone(), one.per_year)));
    let guessed = answer
        .software
        .causes
        .iter()
        .filter(|one| !one.in_headline && one.down_hours > 0.0 && !answer.way.is_empty());
    all.extend(guessed.map(|one| (format!("{} (beside the headline)", one.name), one.down_hours)));
    all.sort_by(|one, other| other.1.total_cmp(&one.1));
    all.truncate(POINTS_MAX - 1);
    let [(_, most), _, ..] = all[..] else { return };
    figure(body, "Downtime a year by cause", |svg| {
        for (row, (name, hours)) in (0_u32..).zip(&all) {
            let top = TOP + f64::from(row) * 34.0;
            text(svg, LEFT + 4.0, top + 11.0, "start", "", &format!("{name}: {}", TIME.with(*hours, 2)));
            let wide = (across(hours / most) - LEFT).max(1.0);
            let bar = format!("M{LEFT} {} h{wide:.1} v12 H{LEFT} Z", top + 16.0);
            svg.element("path", &[("class", &"bar"), ("d", &bar)], |_| {});
        }
    });
}

/// Draws axes, and what `inside` draws between them.
fn figure(body: &mut Markup, caption: &str, inside: impl FnOnce(&mut Markup)) {
    body.element("figure", &[], |figure| {
        figure.leaf("figcaption", &[], caption);
        let view = format!("0 0 {WIDE} {HIGH}");
        figure.element("svg", &[("viewBox", &view), ("role", &"img"), ("aria-label", &caption)], |svg| {
            let axes = format!("M{LEFT} {TOP} V{} H{}", HIGH - BOTTOM, WIDE - RIGHT);
            svg.element("path", &[("class", &"axis"), ("d", &axes)], |_| {});
            inside(svg);
        });
    });
}

fn text(svg: &mut Markup, x: f64, y: f64, anchor: &str, class: &str, words: &str) {
    svg.leaf("text", &[("x", &x), ("y", &y), ("text-anchor", &anchor), ("class", &class)], words);
}

fn across(share: f64) -> f64 {
    LEFT + share * (WIDE - LEFT - RIGHT)
}

fn up(share: f64) -> f64 {
    HIGH - BOTTOM - share * (HIGH - TOP - BOTTOM)
}

fn path(svg: &mut Markup, class: &str, points: &[(f64, f64)]) {
    let mut d = String::new();
    for (place, (x, y)) in points.iter().enumerate() {
        let _ = write!(d, "{}{x:.1} {y:.1}", if place == 0 { "M" } else { " L" });
    }
    svg.element("path", &[("class", &class), ("d", &d)], |_| {});
}

#[expect(clippy::cast_precision_loss, reason = "places of a few points")]
fn part(place: usize, of: usize) -> f64 {
    if of <= 1 { 0.5 } else { place as f64 / (of - 1) as f64 }
}

fn short(name: &str, most: usize) -> String {
    if name.chars().count() <= most {
        return name.to_owned();
    }
    name.chars().take(most - 1).chain(['…']).collect()
}

/// The entry of a legend below the axes; there is room for four.
fn legend(svg: &mut Markup, place: usize, class: &str, name: &str) {
    let row = if place < 2 { HIGH - 22.0 } else { HIGH - 6.0 };
    let column = if place.is_multiple_of(2) { LEFT } else { across(0.5) };
    path(svg, class, &[(column, row - 4.0), (column + 18.0, row - 4.0)]);
    text(svg, column + 22.0, row, "start", "scale", &short(name, NAME_LENGTH_MAX));
}

fn down_at_once(body: &mut Markup, one: &DownAtOnce) {
    let count = one.formula.len().min(POINTS_MAX);
    if count < 2 {
        return;
    }
    figure(
        body,
        &format!("Share of time by the number of {} nodes that are down at once", one.role),
        |svg| {
            let shown = || one.formula[..count].iter().chain(&one.correlated[..count]).copied();
            let smallest = shown().filter(|share| *share > 0.0).fold(1.0, f64::min);
            // Ticks at whole powers of ten, evenly spaced, and room for a number below the lowest point.
            let apart = ((0.5 - smallest.max(SMALLEST).log10()) * 1.1 / MARKS).ceil();
            let y = |share: f64| up(1.0 + share.max(SMALLEST).log10() / (apart * MARKS));
            for mark in 0..=4 {
                let share = 10_f64.powf(-apart * f64::from(mark));
                text(svg, LEFT - 6.0, up(1.0 - f64::from(mark) / MARKS) + 4.0, "end", "scale", &rough(share));
            }
            let x = |place: usize| across(0.14 + 0.72 * part(place, count));
            let lines =
                [(&one.formula, "sum", "independent (P^N)"), (&one.correlated, "real", "with all causes")];
            for (line, (shares, class, name)) in lines.into_iter().enumerate() {
                let seen = || shares.iter().enumerate().take(count).filter(|(_, share)| **share >= SMALLEST);
                path(svg, class, &seen().map(|(place, share)| (x(place), y(*share))).collect::<Vec<_>>());
                for (place, share) in seen() {
                    let (px, py, dot) = (x(place), y(*share), format!("dot-{class}"));
                    svg.element("circle", &[("cx", &px), ("cy", &py), ("r", &4), ("class", &dot)], |_| {});
                    // Lines fall, so the upper point has its number on the right above, and the lower one on the left below.
                    let is_upper = (line == 1) == (one.correlated[place] >= one.formula[place]);
                    let (aside, below, anchor) =
                        if is_upper { (2.0, -8.0, "start") } else { (-2.0, 16.0, "end") };
                    text(svg, px + aside, py + below, anchor, "scale", &two_digits(*share));
                }
                legend(svg, line, class, name);
            }
            (0..count).for_each(|place| {
                text(svg, x(place), HIGH - BOTTOM + 16.0, "middle", "scale", &format!("≥ {}", place + 1))
            });
        },
    );
}

fn exceeded(body: &mut Markup, year: &Year) {
    let most = year.exceeded.iter().map(|(_, hours)| *hours).fold(0.0, f64::max);
    if most < 1.0 / 60.0 {
        return;
    }
    let caption = format!(
        "Downtime of bad years: {} of years have more than a minute, and one in 100 has more than {}",
        Unit::Percent.with(year.over_a_minute, 1),
        TIME.with(year.exceeded.iter().find(|(share, _)| *share <= 0.01).map_or(0.0, |(_, hours)| *hours), 2),
    );
    figure(body, &caption, |svg| {
        for (place, (share, hours)) in year.exceeded.iter().enumerate() {
            let (x, y) = (across(0.06 + 0.88 * part(place, year.exceeded.len())), up(hours / most * 0.9));
            let (left, high) = (x - 14.0, up(0.0) - y);
            svg.element(
                "rect",
                &[("class", &"bar"), ("x", &left), ("y", &y), ("width", &28), ("height", &high)],
                |_| {},
            );
            text(
                svg,
                x,
                y - 5.0,
                "middle",
                "scale",
                &if *hours > 0.0 { TIME.with(*hours, 2) } else { "none".to_owned() },
            );
            text(svg, x, HIGH - BOTTOM + 16.0, "middle", "scale", &rough(1.0 / share));
        }
        text(
            svg,
            across(0.5),
            HIGH - 16.0,
            "middle",
            "scale",
            "N, where one year in N has more downtime (at the given inputs)",
        );
    });
}

fn served(body: &mut Markup, curves: &[Served]) {
    let Some(first) = curves.first() else { return };
    // A service may still be starting long before the event.
    let from = (first.acts[0] - 3.0).max(0.0);
    let shown = |curve: &Served| -> Vec<(f64, f64)> {
        let seconds = (0_u32..).map(f64::from).zip(curve.shares.iter().copied());
        seconds.filter(|(second, _)| *second >= from).collect()
    };
    let failed = |curve: &Served| shown(curve).iter().map(|(_, share)| 1.0 - share).sum::<f64>();
    let mut worst: Vec<&Served> = curves.iter().filter(|curve| failed(curve) > 0.01).collect();
    worst.sort_by(|one, other| failed(other).total_cmp(&failed(one)));
    let Some((last, _)) = worst.first().and_then(|curve| shown(curve).pop()) else { return };
    // A small dip gets a scale on which it shows.
    let drawn = worst.iter().take(CURVES_MAX).flat_map(|curve| shown(curve));
    let dip = drawn.map(|(_, share)| 1.0 - share).fold(0.0, f64::max);
    let span = [0.01, 0.04, 0.2].into_iter().find(|span| dip <= *span).unwrap_or(1.0);
    figure(body, "Requests served, by the second in which they were sent; shaded: the event", |svg| {
        let x = |second: f64| across((second - from) / (last + 1.0 - from));
        let [start, end] = first.acts.map(x);
        let (wide, high) = (end - start, HIGH - BOTTOM - TOP);
        svg.element(
            "rect",
            &[("class", &"acts"), ("x", &start), ("y", &TOP), ("width", &wide), ("height", &high)],
            |_| {},
        );
        text(svg, start, HIGH - BOTTOM + 16.0, "end", "scale", &format!("{} s", rough(first.acts[0])));
        text(svg, end, HIGH - BOTTOM + 16.0, "start", "scale", &format!("{} s", rough(first.acts[1])));
        let y = |share: f64| up(0.02 + (1.0 - (1.0 - share) / span) * 0.93);
        for share in [1.0 - span, 1.0 - span / 2.0, 1.0] {
            text(svg, LEFT - 6.0, y(share) + 4.0, "end", "scale", &percent(share));
        }
        for (place, curve) in worst.iter().take(CURVES_MAX).enumerate() {
            let points: Vec<(f64, f64)> =
                shown(curve).iter().map(|(second, share)| (x(second + 0.5), y(*share))).collect();
            path(svg, &format!("line c{place}"), &points);
            legend(svg, place, &format!("line c{place}"), &curve.event);
        }
    });
}

fn tornado(body: &mut Markup, answer: &Answer) {
    /// An input that changes the total by less than this share isn't worth a bar.
    const SHARE_MIN: f64 = 0.1;
    let start =
        answer.software.slow_start.zip(answer.down_hours.value()).map(|((seconds, more), hours)| Tornado {
            event: format!("a start (0 to {seconds} s)"),
            of_duration: true,
            given: true,
            low: hours + more.min(0.0),
            high: hours + more.max(0.0),
        });
    let bars = answer.curves.tornado.iter().filter(|bar| bar.high - bar.low > SHARE_MIN * bar.high);
    let bars = Vec::from_iter(start.iter().chain(bars).take(POINTS_MAX));
    let most = bars.iter().map(|bar| bar.high).fold(0.0, f64::max);
    if most <= 0.0 {
        return;
    }
    figure(
        body,
        "Downtime a year if one input is wrong: at the ends of its range, or else at half and double",
        |svg| {
            let step = (HIGH - TOP - BOTTOM) / f64::from(u8::try_from(bars.len().max(4)).unwrap_or(u8::MAX));
            let x = |hours: f64| across(hours / most * 0.95);
            for (place, bar) in (0_u8..).zip(&bars) {
                let top = TOP + step * f64::from(place);
                let (left, y, wide, high) =
                    (x(bar.low), top + 15.0, (x(bar.high) - x(bar.low)).max(1.0), step - 20.0);
                svg.element(
                    "rect",
                    &[("class", &"bar"), ("x", &left), ("y", &y), ("width", &wide), ("height", &high)],
                    |_| {},
                );
                let what = if bar.of_duration { "duration" } else { "frequency" };
                let label = format!(
                    "{}, {what}: {} to {}",
                    short(&bar.event, NAME_LENGTH_MAX + 6),
                    TIME.with(bar.low, 2),
                    TIME.with(bar.high, 2)
                );
                text(svg, LEFT + 6.0, top + 11.0, "start", "", &label);
            }
            for part in [0.0, 0.5, 1.0] {
                let label = if part > 0.0 { TIME.with(most * part, 2) } else { "0".to_owned() };
                text(svg, x(most * part), HIGH - BOTTOM + 16.0, "middle", "scale", &label);
            }
            text(svg, across(0.5), HIGH - 16.0, "middle", "scale", "all causes together");
        },
    );
}

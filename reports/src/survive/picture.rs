//! A picture of the system: its roles and links, each marked as failed, survived or untested.

use super::{Survey, words};
use crate::layout::{self, BOX, END, Layout, Point, line};
use render::markup::Markup;
use std::fmt::Display;
use survive::answer::{Answer, Outcome};
use survive::roles::{self, Link, Role};
use survive::stores;

const MARGIN: usize = 16;
/// The width of the word in the box of users.
const USERS: usize = 48;
/// Number of letters that fit a box.
const LETTERS_MOST: usize = 13;
/// Half the width of a mark, with some room.
const MARK: usize = 15;

/// What the questions about a part showed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Mark {
    Failed,
    Survived,
    Untested,
}

impl Mark {
    fn of<'a>(answers: impl Iterator<Item = &'a Answer> + Clone) -> Self {
        let has = |outcome| answers.clone().any(|answer| answer.outcome == outcome);
        match (has(Outcome::Failed), has(Outcome::Survived)) {
            (true, _) => Self::Failed,
            (false, true) => Self::Survived,
            (false, false) => Self::Untested,
        }
    }

    /// Its class, letter and word.
    fn look(self) -> [&'static str; 3] {
        match self {
            Self::Failed => ["bad", "F", "failed"],
            Self::Survived => ["good", "S", "survived"],
            Self::Untested => ["open", "?", "not judged"],
        }
    }

    /// Draws it around a point: a diamond, a circle or a square, with its letter.
    fn draw(self, svg: &mut Markup, (x, y): (usize, usize)) {
        let outline = match self {
            Self::Failed => "m-14 0l14 -14l14 14l-14 14z",
            Self::Survived => "m-11 0a11 11 0 1 0 22 0a11 11 0 1 0 -22 0z",
            Self::Untested => "m-10 -10h20v20h-20z",
        };
        svg.leaf("path", &[("class", &"mark"), ("d", &format!("M{x} {y}{outline}"))], "");
        svg.leaf("text", &[("class", &"letter"), ("x", &x), ("y", &y)], self.look()[1]);
    }
}

pub(super) fn draw(page: &mut Markup, survey: &Survey<'_>) {
    let roles: Vec<Role> = roles::all(survey.plan).into_iter().filter(|role| !role.is_once).collect();
    // Users have the first box.
    let index = |name: &str| Some(1 + roles.iter().position(|role| role.name == name)?);
    let ends = |link: &&Link| Some([index(&link.from)?, index(&link.to)?]).filter(|[from, to]| from != to);
    let (links, mut all): (Vec<_>, Vec<_>) =
        survey.start.links.iter().filter_map(|link| Some((link, ends(&link)?))).unzip();
    all.extend(stores::entrances(survey.plan).iter().filter_map(|name| Some([0, index(name)?])));
    let Layout { boxes, routes, height: bottom } = layout::of(1 + roles.len(), &all);
    let is_alone = boxes[1..].iter().all(|(x, _)| *x > 0);
    let left = if is_alone { BOX.0 - USERS } else { 0 };
    let width = (boxes.iter().map(|(x, _)| x + BOX.0).max().unwrap_or(0) + 2 * MARGIN - left).max(420);
    let size = format!("{} 0 {width} {}", left as isize - MARGIN as isize, bottom + 3 * MARGIN);
    // It shrinks only as long as it can be read.
    let style = format!("width:100%;max-width:{width}px;min-width:{}px", width * 2 / 3);
    let attributes: [(&str, &dyn Display); 4] = [
        ("viewBox", &size),
        ("style", &style),
        ("role", &"img"),
        ("aria-label", &"Roles and links of the system"),
    ];
    page.element("svg", &attributes, |svg| {
        if routes.len() > links.len() {
            svg.leaf("text", &[("x", &(boxes[0].0 + BOX.0 - USERS)), ("y", &boxes[0].1)], "users");
        }
        routes[links.len()..].iter().for_each(|corners| line(svg, corners));
        draw_links(svg, survey, links.into_iter().zip(&routes), &boxes);
        for (role, place) in roles.iter().zip(&boxes[1..]) {
            let mark = Mark::of(survey.answers.iter().filter(|answer| {
                answer.roles == [role.name.as_str()]
                    || answer.is_aimed && answer.roles.first() == Some(&role.name)
            }));
            part(svg, mark, &role.name, |svg| frame(svg, *place, &words::role(role), mark));
        }
        for (index, mark) in [Mark::Failed, Mark::Survived, Mark::Untested].into_iter().enumerate() {
            let (x, y) = (left + MARGIN + 130 * index, bottom + 2 * MARGIN - 2);
            part(svg, mark, "legend", |svg| {
                mark.draw(svg, (x, y));
                svg.leaf("text", &[("x", &(x + 22)), ("y", &y)], mark.look()[2]);
            });
        }
    });
}

fn part(svg: &mut Markup, mark: Mark, name: &str, inside: impl FnOnce(&mut Markup)) {
    svg.element("g", &[("class", &mark.look()[0])], |group| {
        group.leaf("title", &[], format!("{name}: {}", mark.look()[2]));
        inside(group);
    });
}

/// Points along the link with these `corners`.
fn points(corners: &[Point]) -> Vec<Point> {
    const PARTS: usize = 24;
    let between = |one: usize, other: usize, part: usize| (one * (PARTS - part) + other * part) / PARTS;
    let along = |ends: &[Point]| {
        Vec::from_iter(
            (0..=PARTS)
                .map(|part| (between(ends[0].0, ends[1].0, part), between(ends[0].1, ends[1].1, part))),
        )
    };
    corners.windows(2).flat_map(along).collect()
}

/// The one of a link's `own` points where its mark covers no box, no other mark, and as little of the `others` as can be.
fn free_place(own: &[Point], others: &[Point], boxes: &[Point], marks: &[Point]) -> Option<Point> {
    let is_near =
        |one: Point, other: &Point, room| one.0.abs_diff(other.0) < room && one.1.abs_diff(other.1) < room;
    let is_free = |(x, y): Point| {
        let covers_box = |(left, middle): &Point| {
            x + MARK + END > *left && x < left + BOX.0 + MARK && y.abs_diff(*middle) < BOX.1 / 2 + MARK
        };
        !boxes.iter().any(covers_box) && !marks.iter().any(|mark| is_near((x, y), mark, 2 * MARK))
    };
    let covered = |point: Point| others.iter().filter(|other| is_near(point, other, MARK)).count();
    let free = own.iter().copied().enumerate().filter(|(_, point)| is_free(*point));
    free.min_by_key(|(index, point)| (covered(*point), index.abs_diff(own.len() / 2))).map(|(_, point)| point)
}

/// Draws all links, and then their marks. Failures get a place first, and a link without one has only its line.
fn draw_links<'a>(
    svg: &mut Markup,
    survey: &Survey<'_>,
    links: impl Iterator<Item = (&'a Link, &'a Vec<Point>)>,
    boxes: &[Point],
) {
    let drawn = |(link, corners): (&Link, _)| {
        let is_about = |answer: &&Answer| {
            answer.link.as_ref() == Some(link)
                || answer.is_aimed && answer.roles == [link.from.as_str(), &link.to]
        };
        (Mark::of(survey.answers.iter().filter(is_about)), format!("{} to {}", link.from, link.to), corners)
    };
    let mut links: Vec<(_, _, &Vec<Point>)> = links.map(drawn).collect();
    links.sort_by_key(|(mark, ..)| *mark != Mark::Failed);
    for (mark, name, corners) in links.iter().rev() {
        part(svg, *mark, name, |svg| line(svg, corners));
    }
    let (all, mut marks) = (Vec::from_iter(links.iter().map(|(.., corners)| points(corners))), Vec::new());
    for (index, (mark, name, _)) in links.iter().enumerate() {
        let others = [all[..index].concat(), all[index + 1..].concat()].concat();
        if let Some(place) = free_place(&all[index], &others, boxes, &marks) {
            marks.push(place);
            part(svg, *mark, name, |svg| mark.draw(svg, place));
        }
    }
}

fn frame(svg: &mut Markup, (x, y): (usize, usize), name: &str, mark: Mark) {
    let attributes: [(&str, &dyn Display); 5] =
        [("x", &x), ("y", &(y - BOX.1 / 2)), ("width", &BOX.0), ("height", &BOX.1), ("rx", &6)];
    svg.leaf("rect", &attributes, "");
    mark.draw(svg, (x + 22, y));
    let short: String = name.chars().take(LETTERS_MOST - 1).collect();
    let name = if name.chars().count() > LETTERS_MOST { format!("{short}…") } else { name.to_owned() };
    svg.leaf("text", &[("x", &(x + 42)), ("y", &y)], name);
}

//! A picture of the system: its roles and links, each marked as failed, survived or untested.

use super::{Survey, words};
use render::markup::Markup;
use std::collections::BTreeMap;
use std::fmt::Display;
use survive::answer::{Answer, Outcome};
use survive::roles::{self, Link, Role};
use survive::stores;

/// The size of a role's box, and of the cell that it is in.
const BOX: (usize, usize) = (170, 44);
const CELL: (usize, usize) = (330, 84);
const MARGIN: usize = 16;
/// The width of the column of users.
const USERS: usize = 110;
/// Number of letters that fit a box.
const LETTERS_MOST: usize = 14;
/// Half the width of a mark, with some room.
const MARK: usize = 15;

type Point = (usize, usize);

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
            Self::Untested => ["open", "U", "untested"],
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
    let links: Vec<&Link> = survey.start.links.iter().filter(|link| link.from != link.to).collect();
    let places = places(&roles, &links);
    let width = places.values().map(|(x, _)| x + BOX.0 + MARGIN).max().unwrap_or(0).max(420);
    let bottom = places.values().map(|(_, y)| y + BOX.1).max().unwrap_or(0);
    let size = format!("0 0 {width} {}", bottom + 3 * MARGIN);
    // It shrinks only as long as it can be read.
    let style = format!("width:100%;max-width:{width}px;min-width:{}px", width * 2 / 3);
    let attributes: [(&str, &dyn Display); 4] = [
        ("viewBox", &size),
        ("style", &style),
        ("role", &"img"),
        ("aria-label", &"Roles and links of the system"),
    ];
    page.element("svg", &attributes, |svg| {
        users(
            svg,
            stores::entrances(survey.plan)
                .iter()
                .filter_map(|name| places.get(name.as_str()).copied())
                .collect(),
        );
        draw_links(svg, survey, &links, &places);
        for role in &roles {
            let mark = Mark::of(survey.answers.iter().filter(|answer| {
                answer.roles == [role.name.as_str()]
                    || answer.is_aimed && answer.roles.first() == Some(&role.name)
            }));
            part(svg, mark, &role.name, |svg| {
                frame(svg, places[role.name.as_str()], &words::role(role), mark)
            });
        }
        for (index, mark) in [Mark::Failed, Mark::Survived, Mark::Untested].into_iter().enumerate() {
            let (x, y) = (2 * MARGIN + 130 * index, bottom + 2 * MARGIN - 2);
            part(svg, mark, "legend", |svg| {
                mark.draw(svg, (x, y));
                svg.leaf("text", &[("x", &(x + 22)), ("y", &y)], mark.look()[2]);
            });
        }
    });
}

/// The left middle of each role's box. A role stands to the right of all that call it, unless they call each other.
fn places<'a>(roles: &'a [Role], links: &[&Link]) -> BTreeMap<&'a str, (usize, usize)> {
    let mut columns: BTreeMap<&str, usize> = roles.iter().map(|role| (role.name.as_str(), 0)).collect();
    let is_mutual = |link: &Link| links.iter().any(|back| back.from == link.to && back.to == link.from);
    for _ in roles {
        for link in links.iter().filter(|link| !is_mutual(link) || link.from < link.to) {
            let right = (columns.get(link.from.as_str()).map_or(0, |column| column + 1)).min(roles.len() - 1);
            columns.get_mut(link.to.as_str()).into_iter().for_each(|column| *column = right.max(*column));
        }
    }
    // A worker stands next to what it calls, so that its links cross no column.
    for role in roles.iter().filter(|role| links.iter().all(|link| link.to != role.name)) {
        let called = links
            .iter()
            .filter(|link| link.from == role.name)
            .filter_map(|link| columns.get(link.to.as_str()));
        let left = called.min().map_or(0, |column| column.saturating_sub(1));
        columns.insert(&role.name, left);
    }
    let mut rows: BTreeMap<usize, usize> = BTreeMap::new();
    let place = |role: &'a Role| {
        let column = columns[role.name.as_str()];
        let row = *rows.entry(column).and_modify(|row| *row += 1).or_default();
        (role.name.as_str(), (USERS + column * CELL.0, MARGIN + BOX.1 / 2 + row * CELL.1))
    };
    roles.iter().map(place).collect()
}

fn part(svg: &mut Markup, mark: Mark, name: &str, inside: impl FnOnce(&mut Markup)) {
    svg.element("g", &[("class", &mark.look()[0])], |group| {
        group.leaf("title", &[], format!("{name}: {}", mark.look()[2]));
        inside(group);
    });
}

fn users(svg: &mut Markup, entrances: Vec<(usize, usize)>) {
    let Some((_, level)) = entrances.first().copied() else { return };
    svg.leaf("text", &[("x", &MARGIN), ("y", &level)], "users");
    for (x, y) in entrances {
        svg.leaf("path", &[("class", &"link"), ("d", &format!("M64 {level}L{x} {y}m-8 -5l8 5l-8 5"))], "");
    }
}

/// The corners of a link from the box at one place to that at another.
fn route((left, from_y): Point, (to_x, to_y): Point) -> Vec<Point> {
    let (from_x, gap) = (left + BOX.0, CELL.0 - BOX.0);
    // A link that passes columns runs between their rows.
    let lane_y = from_y + CELL.1 / 2;
    let lane = [(from_x + 14, lane_y), (to_x - gap.min(to_x - MARGIN) / 2, lane_y)];
    let lane = lane.into_iter().filter(|_| to_x != from_x + gap);
    [(from_x, from_y)].into_iter().chain(lane).chain([(to_x - 14, to_y)]).collect()
}

/// Where the mark of a link with these `corners` covers no box and no other mark, as near to its middle as can be.
fn free_place(corners: &[Point], boxes: &[Point], marks: &[Point]) -> Option<Point> {
    const PARTS: usize = 40;
    let between = |one: usize, other: usize, part: usize| (one * (PARTS - part) + other * part) / PARTS;
    let along = |ends: &[Point]| {
        Vec::from_iter(
            (0..=PARTS)
                .map(|part| (between(ends[0].0, ends[1].0, part), between(ends[0].1, ends[1].1, part))),
        )
    };
    let points = Vec::from_iter(corners.windows(2).flat_map(along));
    let is_free = |(x, y): Point| {
        let covers_box = |(left, middle): &Point| {
            x + MARK > *left && x < left + BOX.0 + MARK && y.abs_diff(*middle) < BOX.1 / 2 + MARK
        };
        let covers_mark = |other: &Point| x.abs_diff(other.0) < 2 * MARK && y.abs_diff(other.1) < 2 * MARK;
        !boxes.iter().any(covers_box) && !marks.iter().any(covers_mark)
    };
    let free = points.iter().enumerate().filter(|(_, point)| is_free(**point));
    free.min_by_key(|(index, _)| index.abs_diff(points.len() / 2)).map(|(_, point)| *point)
}

/// Draws all links, and then their marks. Failures get a place first, and a link without one has only its line.
fn draw_links(svg: &mut Markup, survey: &Survey<'_>, links: &[&Link], places: &BTreeMap<&str, Point>) {
    let drawn = |link: &&Link| {
        let corners = route(*places.get(link.from.as_str())?, *places.get(link.to.as_str())?);
        let is_about = |answer: &&Answer| {
            answer.link.as_ref() == Some(link)
                || answer.is_aimed && answer.roles == [link.from.as_str(), &link.to]
        };
        Some((
            Mark::of(survey.answers.iter().filter(is_about)),
            format!("{} to {}", link.from, link.to),
            corners,
        ))
    };
    let mut links = Vec::from_iter(links.iter().filter_map(drawn));
    links.sort_by_key(|(mark, ..)| *mark != Mark::Failed);
    for (mark, name, corners) in links.iter().rev() {
        let path = Vec::from_iter(corners.iter().map(|(x, y)| format!("{x} {y}"))).join("L");
        part(svg, *mark, name, |svg| {
            svg.leaf("path", &[("class", &"link"), ("d", &format!("M{path}h14m-8 -5l8 5l-8 5"))], "")
        });
    }
    let (boxes, mut marks) = (Vec::from_iter(places.values().copied()), Vec::new());
    for (mark, name, corners) in &links {
        if let Some(place) = free_place(corners, &boxes, &marks) {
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

//! Places the boxes of a graph in columns. A link that passes a column has a lane of its own there, so it crosses no box.

use render::markup::Markup;

/// The length of the level end of a link, which has its arrow.
pub(crate) const END: usize = 14;
/// The size of a box, the room between two columns, and between two things in a column.
pub(crate) const BOX: (usize, usize) = (170, 44);
const GAP: (usize, usize) = (130, 22);
/// The height of a lane.
const LANE: usize = 10;
/// How often each column is sorted by where its neighbours are.
const SWEEPS: usize = 4;

pub(crate) type Point = (usize, usize);

pub(crate) struct Layout {
    /// The left middle of each box.
    pub(crate) boxes: Vec<Point>,
    /// The corners of each link, from its caller on.
    pub(crate) routes: Vec<Vec<Point>>,
    pub(crate) height: usize,
}

/// A box or a lane.
struct Slot {
    column: usize,
    height: usize,
    /// The place of its middle.
    y: usize,
}

/// The column of each box. It stands to the right of all that call it, unless that would close a cycle.
fn columns(count: usize, links: &[[usize; 2]]) -> Vec<usize> {
    fn visit(node: usize, links: &[[usize; 2]], is_seen: &mut [bool], order: &mut Vec<usize>) {
        if !std::mem::replace(&mut is_seen[node], true) {
            links
                .iter()
                .filter(|[from, _]| *from == node)
                .for_each(|[_, to]| visit(*to, links, is_seen, order));
            order.insert(0, node);
        }
    }
    let (mut is_seen, mut order, mut columns) = (vec![false; count], Vec::new(), vec![0; count]);
    (0..count).for_each(|node| visit(node, links, &mut is_seen, &mut order));
    let callees = |node: usize| links.iter().filter(move |[from, _]| *from == node).map(|[_, to]| *to);
    for (position, node) in order.iter().enumerate() {
        for to in callees(*node).filter(|to| order[position..].contains(to)) {
            columns[to] = columns[to].max(columns[*node] + 1);
        }
    }
    // A worker stands next to what it calls.
    for node in (0..count).filter(|node| links.iter().all(|[_, to]| to != node)) {
        columns[node] = callees(node).map(|to| columns[to] - 1).min().unwrap_or(0);
    }
    columns
}

/// Stacks the slots of each column in the order of `wish`, around a common middle. Returns the height of all.
fn stack(slots: &mut [Slot], wish: &[usize]) -> usize {
    let mut order = Vec::from_iter(0..slots.len());
    order.sort_by_key(|slot| (wish[*slot], slots[*slot].y));
    let mut heights = vec![0; slots.iter().map(|slot| slot.column + 1).max().unwrap_or(0)];
    for slot in order {
        let Slot { column, height, y } = &mut slots[slot];
        *y = heights[*column] + (*height + GAP.1) / 2;
        heights[*column] += *height + GAP.1;
    }
    let most = heights.iter().copied().max().unwrap_or(0);
    slots.iter_mut().for_each(|slot| slot.y += (most - heights[slot.column]) / 2);
    most
}

/// The layout of `count` boxes. Each link has the indexes of its caller and of another box.
pub(crate) fn of(count: usize, links: &[[usize; 2]]) -> Layout {
    let mut slots =
        Vec::from_iter(columns(count, links).into_iter().map(|column| Slot { column, height: BOX.1, y: 0 }));
    // The slots of each link, from left to right.
    let mut chains = Vec::new();
    for mut ends in links.iter().copied() {
        ends.sort_by_key(|end| slots[*end].column);
        let (first, passed) = (slots.len(), slots[ends[0]].column + 1..slots[ends[1]].column);
        slots.extend(passed.map(|column| Slot { column, height: LANE, y: 0 }));
        chains.push(Vec::from_iter([ends[0]].into_iter().chain(first..slots.len()).chain([ends[1]])));
    }
    let hops = Vec::from_iter(
        chains
            .iter()
            .enumerate()
            .flat_map(|(link, chain)| chain.windows(2).map(move |ends| (link, [ends[0], ends[1]]))),
    );
    // The hops that have `slot` at their left (0) or right (1) end, each with its link and its other end.
    let at = |slot: usize, side: usize| {
        hops.iter()
            .filter(move |(_, ends)| ends[side] == slot)
            .map(move |(link, ends)| (*link, ends[1 - side]))
    };
    let (last, unsorted) = (slots.iter().map(|slot| slot.column).max().unwrap_or(0), vec![0; slots.len()]);
    let mut height = stack(&mut slots, &unsorted);
    for side in (0..=SWEEPS).map(|sweep| 1 - sweep % 2) {
        for column in (0..=last).map(|step| if side == 1 { step } else { last - step }) {
            let wish = |slot: usize| {
                let others =
                    at(slot, side).filter(|_| slots[slot].column == column).map(|(_, other)| slots[other].y);
                others.clone().sum::<usize>().checked_div(others.count()).unwrap_or(slots[slot].y)
            };
            let wishes = Vec::from_iter((0..slots.len()).map(wish));
            height = stack(&mut slots, &wishes);
        }
    }
    let left = |slot: usize| slots[slot].column * (BOX.0 + GAP.0);
    // The ends of links are spread over the side of a box.
    let end = |link: usize, slot: usize, side: usize| {
        let mut all = Vec::from_iter(at(slot, side).map(|(link, other)| (slots[other].y, link)));
        all.sort_unstable();
        let (rank, Slot { height, y, .. }) =
            (all.iter().position(|(_, own)| *own == link).unwrap_or(0), &slots[slot]);
        (left(slot) + (1 - side) * BOX.0, y - height / 2 + height * (2 * rank + 1) / (2 * all.len()))
    };
    let route = |(link, chain): (usize, &Vec<usize>)| {
        let mut corners =
            Vec::from_iter(chain.windows(2).flat_map(|ends| [end(link, ends[0], 0), end(link, ends[1], 1)]));
        if chain[0] != links[link][0] {
            corners.reverse();
        }
        corners
    };
    let boxes = (0..count).map(|slot| (left(slot), slots[slot].y)).collect();
    Layout { boxes, routes: chains.iter().enumerate().map(route).collect(), height }
}

/// A link with these `corners`, which ends level and with an arrow.
pub(crate) fn line(svg: &mut Markup, corners: &[Point]) {
    let [rest @ .., (x, y)] = corners else { return };
    let path = Vec::from_iter(rest.iter().map(|(x, y)| format!("{x} {y}"))).join("L");
    let end = match rest.last().is_some_and(|(before, _)| before < x) {
        true => format!("{} {y}H{x}m-7 -4l7 4l-7 4", x - END),
        false => format!("{} {y}H{x}m7 -4l-7 4l7 4", x + END),
    };
    svg.leaf("path", &[("class", &"link"), ("d", &format!("M{path}L{end}"))], "");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_two_links_share_a_corner_and_none_passes_through_a_box_even_with_cycles() {
        let links = [[0, 1], [1, 2], [2, 3], [0, 3], [0, 2], [1, 3], [3, 1], [2, 1], [4, 3], [0, 5], [5, 3]];
        let Layout { boxes, routes, .. } = of(7, &links);
        let corners = routes.concat();
        assert_eq!(std::collections::BTreeSet::from_iter(&corners).len(), corners.len());
        for (route, [from, to]) in routes.iter().zip(links) {
            let touched = |(x, y): &Point| {
                boxes.iter().position(|(left, middle)| {
                    (*left..=left + BOX.0).contains(x) && y.abs_diff(*middle) <= BOX.1 / 2
                })
            };
            assert_eq!(Vec::from_iter(route.iter().filter_map(touched)), [from, to]);
            assert!(
                route.windows(2).all(|ends| ends[0].0.abs_diff(ends[1].0) == GAP.0 || ends[0].1 == ends[1].1)
            );
        }
    }
}

//! The analyses of a run on its page.

use super::section;
use crate::run::analysis::{Analysis, Block, Column, Row, Topic};
use render::markup::Markup;

/// The sentences at the top of the page, causes first. The story stands above them.
pub(super) fn leads(all: &[Analysis], markup: &mut Markup) {
    let mut all = Vec::from_iter(all.iter().filter_map(|one| Some((one, one.lead.as_ref()?))));
    all.retain(|(one, _)| one.id != crate::run::told::ID);
    all.sort_by_key(|(one, _)| one.topic == Topic::Harm);
    for (one, lead) in all {
        markup.element("p", &[("class", &"lead")], |markup| {
            markup.leaf("strong", &[], format!("{}: ", one.title));
            markup.prose(&format!("{lead}."));
        });
    }
}

/// A section for each analysis of `topic` that has more than a lead.
pub(super) fn sections(all: &[Analysis], topic: Topic, markup: &mut Markup) {
    for one in all.iter().filter(|one| one.topic == topic) {
        let body = one.body();
        if !body.is_empty() {
            section(one.id, &one.title, markup, |markup| blocks(&body, markup));
        }
    }
}

fn blocks(all: &[Block], markup: &mut Markup) {
    for block in all {
        match block {
            Block::Heading(text) => markup.leaf("h3", &[], text),
            Block::Text(text) => markup.element("p", &[], |markup| markup.prose(text)),
            Block::Code(lines) => markup.leaf("pre", &[], lines.join("\n")),
            Block::Table(one) => table(&one.columns, &one.rows, markup),
            Block::Lanes(rows) => table(&[], rows, markup),
            Block::Folded(title, inside) => markup.element("details", &[], |markup| {
                markup.leaf("summary", &[], title);
                blocks(inside, markup);
            }),
        }
    }
}

fn table(columns: &[Column], rows: &[Row], markup: &mut Markup) {
    let times = || rows.iter().flat_map(|row| row.spans_ns.iter().flatten().copied());
    let scale = times().min().zip(times().max());
    markup.element("table", &[("class", &"steps")], |markup| {
        if !columns.is_empty() {
            let headings = columns.iter().map(|column| column.heading()).chain(scale.map(|_| ""));
            super::account::row("th", &Vec::from_iter(headings), markup);
        }
        for row in rows {
            markup.element("tr", &[("class", &if row.is_bad { "failed" } else { "fine" })], |markup| {
                cells(columns, row, markup);
                if let Some(scale) = scale {
                    markup.element("td", &[("class", &"bars")], |markup| bars(row, scale, markup));
                }
            });
        }
    });
}

fn cells(columns: &[Column], row: &Row, markup: &mut Markup) {
    for (index, text) in row.cells.iter().enumerate() {
        let class = match columns.get(index) {
            Some(Column::Quote(_)) => "quote",
            Some(Column::Outcome(_)) => "outcome",
            Some(Column::Short(_)) | None => "short",
        };
        if class != "short" {
            markup.element("td", &[("class", &class)], |markup| markup.leaf("code", &[], text));
        } else if index == 1 && row.depth > 0 {
            let indent = format!("padding-left:{}px", 16 * row.depth);
            markup.leaf("td", &[("class", &class), ("style", &indent)], text);
        } else {
            markup.leaf("td", &[("class", &class)], text);
        }
    }
}

fn bars(row: &Row, (from_ns, to_ns): (u64, u64), markup: &mut Markup) {
    let percent = |at_ns: u64| u128::from(at_ns - from_ns) * 99 / u128::from((to_ns - from_ns).max(1));
    for [left, right] in row.spans_ns.iter().map(|span| span.map(percent)) {
        let place = format!("left:{left}%;width:{}%", right.saturating_sub(left) + 1);
        markup.leaf("div", &[("class", &"bar"), ("style", &place)], "");
    }
}

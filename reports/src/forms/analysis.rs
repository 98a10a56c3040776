//! Analyses as plain text, Markdown and JSON. The summary of a run and the page have their own layouts of them.

use crate::run::analysis::{Analysis, Block, Column, Row, Table};
use render::markdown;
use serde_json::{Value, json};
use sim::text::harmless;

/// The lead of `analysis` with its title, if it has one.
pub(crate) fn lead(analysis: &Analysis) -> Option<String> {
    analysis.lead.as_ref().map(|lead| format!("{}: {lead}.", analysis.title))
}

/// All that the analyses have found, as plain text.
pub(crate) fn text(all: &[Analysis]) -> String {
    let lines = all.iter().filter(|one| !one.is_empty()).flat_map(|one| {
        let title = lead(one).unwrap_or_else(|| format!("{}:", one.title));
        std::iter::once(harmless(&title)).chain(lines(&one.body()))
    });
    lines.map(|line| line + "\n").collect()
}

/// `blocks` as lines. Only headings aren't indented.
pub(crate) fn lines(blocks: &[Block]) -> Vec<String> {
    let of_block = |block: &Block| match block {
        Block::Heading(text) => vec![text.clone()],
        Block::Text(text) => vec![format!("  {text}")],
        Block::Code(all) => all.iter().map(|line| format!("    {line}")).collect(),
        Block::Table(table) => table.rows.iter().map(|row| row_as_line(&table.columns, row)).collect(),
        Block::Lanes(_) => Vec::new(),
        Block::Folded(title, inside) => [vec![format!("{title}:")], lines(inside)].concat(),
    };
    blocks.iter().flat_map(of_block).map(|line| harmless(&line)).collect()
}

fn row_as_line(columns: &[Column], row: &Row) -> String {
    let cells =
        columns.iter().zip(&row.cells).enumerate().map(|(index, (column, text))| match (index, column) {
            (0, _) => format!("{text:>12}"),
            (1, _) => format!("{}{text}", "  ".repeat(row.depth)),
            (_, Column::Outcome(_)) => format!("=> {text}"),
            (_, Column::Short(_) | Column::Quote(_)) => text.clone(),
        });
    Vec::from_iter(cells).join("  ").trim_end().to_owned()
}

/// The same as Markdown: the leads, and then the rest, folded.
pub(crate) fn markdown(all: &[Analysis]) -> String {
    let lead = |one: &Analysis| {
        Some(format!("**{}:** {}.\n\n", markdown::escaped(&one.title), markdown::prose(one.lead.as_ref()?)))
    };
    let bodies = all.iter().map(|one| (one.title.clone(), one.body())).filter(|(_, body)| !body.is_empty());
    let bodies = bodies.map(|(title, body)| block(&Block::Folded(title, body)));
    all.iter().filter_map(lead).chain(bodies).collect()
}

fn block(one: &Block) -> String {
    match one {
        Block::Heading(text) => format!("**{}**\n\n", markdown::escaped(text)),
        Block::Text(text) => format!("{}\n\n", markdown::prose(text)),
        Block::Code(lines) => markdown::block(&lines.join("\n")) + "\n",
        Block::Table(one) => table(one),
        Block::Lanes(_) => String::new(),
        Block::Folded(title, inside) => {
            let (title, inside) = (markdown::escaped(title), String::from_iter(inside.iter().map(block)));
            format!("<details><summary>{title}</summary>\n\n{inside}</details>\n\n")
        }
    }
}

fn table(Table { columns, rows }: &Table) -> String {
    let line = |cells: Vec<String>| format!("| {} |\n", cells.join(" | "));
    let row = |row: &Row| {
        let cells = columns.iter().zip(&row.cells).enumerate().map(|(index, (column, text))| {
            let indent = "&emsp;".repeat(if index == 1 { row.depth } else { 0 });
            indent
                + &if matches!(column, Column::Short(_)) {
                    markdown::escaped(text)
                } else {
                    markdown::code(text)
                }
        });
        line(cells.collect())
    };
    let head = line(columns.iter().map(|column| markdown::escaped(column.heading())).collect());
    format!(
        "{head}{}{}\n",
        line(vec!["---".to_owned(); columns.len()]),
        String::from_iter(rows.iter().map(row))
    )
}

/// Adds the analyses to the JSON `line` of their run: their own fields, and their texts as `analyses`.
pub(crate) fn add_to(line: &mut Value, all: &[Analysis]) {
    for (name, value) in all.iter().flat_map(|one| &one.fields) {
        line[name] = value.clone();
    }
    line["analyses"] = json!(Vec::from_iter(all.iter().filter(|one| !one.is_empty())));
}

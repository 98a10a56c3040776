//! Finds the columns of a table in its `CREATE TABLE`, the only place that has them.

use super::Values;

/// The words that begin a constraint of a table, and no column.
const CONSTRAINTS: [&str; 5] = ["constraint", "primary", "unique", "check", "foreign"];

/// A table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Schema {
    /// Its name.
    pub name: String,
    /// Those that are stored.
    pub columns: Vec<Column>,
    /// Whether a virtual table, such as a full-text index, keeps its own structures there. The table with an index's texts doesn't count.
    pub is_shadow: bool,
    pub(super) root: usize,
}

/// A column.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Column {
    /// Its name.
    pub name: String,
    /// Whether it is part of the primary key.
    pub is_key: bool,
    /// The table of its foreign key.
    pub references: Option<String>,
    /// Its place in a record; `None` if it is the `rowid`.
    pub(super) place: Option<usize>,
}

impl Column {
    /// Whether SQLite numbers new rows in it.
    pub fn is_row_id(&self) -> bool {
        self.place.is_none()
    }
}

#[derive(Debug)]
enum Token {
    Word(String),
    Quoted(String),
    /// What is in parentheses, split at its commas.
    List(Vec<Vec<Token>>),
}

impl Token {
    fn is(&self, word: &str) -> bool {
        matches!(self, Self::Word(own) if own.eq_ignore_ascii_case(word))
    }

    fn name(&self) -> &str {
        if let Self::Word(name) | Self::Quoted(name) = self { name } else { "" }
    }

    fn items(&self) -> Option<&[Vec<Self>]> {
        if let Self::List(items) = self { Some(items) } else { None }
    }
}

fn tokens(mut sql: &str) -> Vec<Token> {
    /// Deeper parentheses are in expressions, which don't matter.
    const DEPTH_MAX: usize = 8;
    let is_letter = |letter: char| letter.is_alphanumeric() || "_$".contains(letter) || !letter.is_ascii();
    let (mut open, mut items, mut item) = (Vec::new(), Vec::new(), Vec::new());
    while let Some(first) = sql.chars().next() {
        let rest = &sql[first.len_utf8()..];
        let after = |end: &str| rest.split_once(end).map_or("", |(_, after)| after);
        sql = match first {
            '-' if rest.starts_with('-') => after("\n"),
            '/' if rest.starts_with('*') => after("*/"),
            '"' | '\'' | '`' | '[' => {
                let (end, mut name, mut rest) = (if first == '[' { ']' } else { first }, String::new(), rest);
                while let Some((piece, after)) = rest.split_once(end) {
                    (name, rest) = (name + piece, after);
                    let Some(after) = after.strip_prefix(first) else { break };
                    name.push(first);
                    rest = after;
                }
                item.push(Token::Quoted(name));
                rest
            }
            '(' => {
                open.push((std::mem::take(&mut items), std::mem::take(&mut item)));
                rest
            }
            ',' | ')' => {
                items.push(std::mem::take(&mut item));
                if let Some(outer) = (first == ')').then(|| open.pop()).flatten() {
                    let list = Token::List(items);
                    (items, item) = outer;
                    item.extend((open.len() < DEPTH_MAX).then_some(list));
                }
                rest
            }
            _ if is_letter(first) => {
                let (word, rest) = sql.split_at(sql.find(|letter| !is_letter(letter)).unwrap_or(sql.len()));
                item.push(Token::Word(word.to_owned()));
                rest
            }
            _ => rest,
        };
    }
    item
}

/// What follows `word` in `item`.
fn after<'a>(item: &'a [Token], word: &str) -> Option<&'a [Token]> {
    item.iter().position(|token| token.is(word)).map(|at| &item[at + 1..])
}

/// The names in the first list of `tokens`.
fn listed(tokens: &[Token]) -> Vec<&str> {
    let items = tokens.iter().find_map(Token::items).unwrap_or_default();
    items.iter().filter_map(|item| item.first()).map(Token::name).collect()
}

fn columns(sql: &str) -> Option<Vec<Column>> {
    let tokens = tokens(sql);
    let is_constraint =
        |item: &&Vec<Token>| item.first().is_none_or(|first| CONSTRAINTS.iter().any(|word| first.is(word)));
    let (constraints, mut own): (Vec<_>, Vec<_>) =
        tokens.iter().find_map(Token::items)?.iter().partition(is_constraint);
    own.retain(|item| after(&item[1..], "as").is_none() || after(item, "stored").is_some());
    let mut key = constraints.iter().find_map(|item| after(item, "primary")).map(listed).unwrap_or_default();
    key.extend(own.iter().filter(|item| after(item, "primary").is_some()).map(|item| item[0].name()));
    let has_row_id = after(&tokens, "without").is_none();
    // Without a `rowid`, a record begins with the key.
    let mut others = if has_row_id { 0 } else { key.len() }..;
    let column = |item: &&Vec<Token>| {
        let name = item[0].name();
        let in_key = key.iter().position(|own| own.eq_ignore_ascii_case(name));
        let place = in_key.filter(|_| !has_row_id).or_else(|| others.next());
        let is_integer = item.get(1).is_some_and(|kind| kind.name().eq_ignore_ascii_case("integer"));
        let is_row_id =
            has_row_id && key.len() == 1 && in_key.is_some() && is_integer && after(item, "desc").is_none();
        let names_it =
            |other: &&&Vec<Token>| after(other, "foreign").is_some_and(|rest| listed(rest) == [name]);
        let references = [item].into_iter().chain(constraints.iter().filter(names_it));
        Column {
            name: name.to_owned(),
            is_key: in_key.is_some(),
            references: references
                .filter_map(|item| after(item, "references")?.first())
                .map(|table| table.name().to_owned())
                .next(),
            place: place.filter(|_| !is_row_id),
        }
    };
    Some(own.iter().map(column).collect())
}

/// How the names end of the tables in which a virtual table has its index. `None` for an extension, which may use any.
fn shadows(sql: &str) -> Option<&'static [&'static str]> {
    match &*after(&tokens(sql), "using")?.first()?.name().to_ascii_lowercase() {
        "fts5" => Some(&["config", "data", "docsize", "idx"]),
        "fts3" | "fts4" => Some(&["docsize", "segdir", "segments", "stat"]),
        "rtree" | "rtree_i32" | "geopoly" => Some(&["node", "parent", "rowid"]),
        _ => None,
    }
}

/// The tables in the rows of `sqlite_schema`.
pub(super) fn all(rows: impl Iterator<Item = Values>) -> Vec<Schema> {
    let (mut tables, mut prefixes) = (Vec::new(), Vec::new());
    for row in rows {
        let [Some(kind), Some(name), _, root, Some(sql)] = &row[..] else { continue };
        match root.as_ref().and_then(|root| root.parse().ok()).unwrap_or(0) {
            _ if kind != "table" || name.starts_with("sqlite_") => {}
            0 => prefixes.push((format!("{name}_"), shadows(sql))),
            root => tables.extend(columns(sql).map(|columns| Schema {
                name: name.clone(),
                columns,
                is_shadow: false,
                root,
            })),
        }
    }
    for table in &mut tables {
        table.is_shadow = prefixes.iter().any(|(prefix, ends)| {
            table.name.strip_prefix(prefix).is_some_and(|end| ends.is_none_or(|ends| ends.contains(&end)))
        });
    }
    tables.sort_by(|one, other| one.name.cmp(&other.name));
    tables
}

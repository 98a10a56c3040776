//! Reads the files of an SQLite database, as <https://sqlite.org/fileformat.html> describes them. No I/O.

mod journals;
mod schema;

pub use journals::log_of_first_page;
pub use schema::{Column, Schema};

use crate::text::hex;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

const MAGIC: &[u8] = b"SQLite format 3\0";
/// The length of the header of the first page.
const HEADER: usize = 100;
/// The kinds of pages in a tree.
const INDEX_INNER: u8 = 2;
const TABLE_INNER: u8 = 5;
const INDEX_LEAF: u8 = 10;
const TABLE_LEAF: u8 = 13;

/// A database after its last commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Image {
    bytes: Vec<u8>,
    page_size: usize,
}

/// The values of a row as text, by column. A blob that is no text is hexadecimal.
pub type Values = Vec<Option<String>>;

/// The contents of a table.
#[derive(Debug, Default)]
pub struct Rows {
    /// Each with its `rowid`, if it has one.
    pub all: Vec<(Option<i64>, Values)>,
    /// The numbers of the pages that hold them.
    pub pages: Vec<usize>,
}

/// Where a table is stored.
#[derive(Debug, Default)]
pub struct Layout {
    /// The number of its rows.
    pub rows: usize,
    /// For each page of its tree, that page and those into which its rows overflow.
    nodes: BTreeMap<usize, Vec<usize>>,
}

impl Layout {
    /// The numbers of all its pages.
    pub fn pages(&self) -> impl Iterator<Item = usize> {
        self.nodes.values().flatten().copied()
    }
}

/// A row, with its `rowid` if it has one.
type Row = (Option<i64>, Values);

/// For two versions of a table, the rows that only each has. Equal pages aren't decoded. `None` if one is damaged.
pub fn differing_rows([(old, old_table), (new, new_table)]: [(&Image, &Schema); 2]) -> Option<[Vec<Row>; 2]> {
    let (mut shared, others) = (old.layout(old_table)?.nodes, new.layout(new_table)?.nodes);
    shared.retain(|at, pages| {
        others.contains_key(at) && pages.iter().all(|page| old.page(*page) == new.page(*page))
    });
    let rows = |image: &Image, table: &Schema| {
        let (rows, _) = image.records(table.root, usize::MAX, &|at| !shared.contains_key(&at))?;
        Some(BTreeSet::from_iter(by_column(rows, table).all))
    };
    let (old, new) = (rows(old, old_table)?, rows(new, new_table)?);
    Some([old.difference(&new), new.difference(&old)].map(|rows| rows.cloned().collect()))
}

/// Puts the stored values in the order of the columns of `table`.
fn by_column(mut rows: Rows, table: &Schema) -> Rows {
    for (id, stored) in &mut rows.all {
        let value = |column: &Column| match column.place {
            Some(place) => stored.get_mut(place)?.take(),
            None => id.map(|id| id.to_string()),
        };
        *stored = table.columns.iter().map(value).collect();
    }
    rows
}

/// The big-endian number of `length` bytes at `at`.
fn number(bytes: &[u8], at: usize, length: usize) -> Option<usize> {
    Some(bytes.get(at..at + length)?.iter().fold(0, |sum, byte| sum << 8 | usize::from(*byte)))
}

/// Takes a number of variable length.
fn varint(bytes: &mut &[u8]) -> Option<i64> {
    let mut sum = 0_i64;
    for index in 0..9 {
        let byte = *bytes.split_off_first()?;
        sum = if index == 8 { sum << 8 | i64::from(byte) } else { sum << 7 | i64::from(byte & 0x7F) };
        if byte < 0x80 {
            break;
        }
    }
    Some(sum)
}

impl Image {
    /// The database in the file `main`, with the commits of its write-ahead `log`, and without what its `journal` takes back.
    /// `None` if it is empty, encrypted, or has texts in UTF-16.
    pub fn new(mut main: Vec<u8>, log: &[u8], journal: &[u8]) -> Option<Self> {
        journals::roll_back(&mut main, journal);
        journals::apply(&mut main, log);
        let page_size = number(&main, 16, 2).map(|size| if size == 1 { 1 << 16 } else { size })?;
        if !main.starts_with(MAGIC) || !journals::is_page_size(page_size) || number(&main, 56, 4)? > 1 {
            return None;
        }
        // Old versions don't keep this length.
        if main.get(24..28) == main.get(92..96) {
            main.truncate(number(&main, 28, 4)?.max(1) * page_size);
        }
        (main.len() >= page_size).then_some(Self { bytes: main, page_size })
    }

    /// The page with this number, from 1.
    pub fn page(&self, number: usize) -> Option<&[u8]> {
        self.bytes.get(number.checked_sub(1)? * self.page_size..number * self.page_size)
    }

    /// All pages, in order.
    pub fn pages(&self) -> impl Iterator<Item = &[u8]> {
        self.bytes.chunks_exact(self.page_size)
    }

    /// Its tables, but for virtual ones and those of SQLite itself. `None` if it is damaged.
    pub fn tables(&self) -> Option<Vec<Schema>> {
        Some(schema::all(self.records(1, usize::MAX, &|_| true)?.0.all.into_iter().map(|(_, values)| values)))
    }

    /// The rows of `table`, but not many more than `most`. `None` if it is damaged.
    pub fn rows(&self, table: &Schema, most: usize) -> Option<Rows> {
        Some(by_column(self.records(table.root, most, &|_| true)?.0, table))
    }

    /// Where `table` is stored. `None` if it is damaged.
    pub fn layout(&self, table: &Schema) -> Option<Layout> {
        Some(self.records(table.root, usize::MAX, &|_| false)?.1)
    }

    /// Walks a tree, and decodes the rows of each page that `is_wanted`.
    fn records(&self, root: usize, most: usize, is_wanted: &dyn Fn(usize) -> bool) -> Option<(Rows, Layout)> {
        let (mut rows, mut layout, mut left) = (Rows::default(), Layout::default(), vec![root]);
        while let Some(at) = left.pop().filter(|_| rows.all.len() <= most) {
            let (first, is_wanted) = (rows.pages.len(), is_wanted(at));
            let (page, start) = (self.visit(at, &mut rows.pages)?, if at == 1 { HEADER } else { 0 });
            let kind = page[start];
            let is_inner = matches!(kind, INDEX_INNER | TABLE_INNER);
            if is_inner {
                left.push(number(page, start + 8, 4)?);
            } else if !matches!(kind, INDEX_LEAF | TABLE_LEAF) {
                return None;
            }
            for index in 0..number(page, start + 3, 2)? {
                let mut cell =
                    page.get(number(page, start + if is_inner { 12 } else { 8 } + 2 * index, 2)?..)?;
                if is_inner {
                    left.push(number(cell.split_off(..4)?, 0, 4)?);
                }
                if kind != TABLE_INNER {
                    let length = usize::try_from(varint(&mut cell)?).ok()?;
                    let id = if kind == TABLE_LEAF { Some(varint(&mut cell)?) } else { None };
                    let payload = self.payload(cell, length, kind, &mut rows.pages)?;
                    layout.rows += 1;
                    if is_wanted {
                        rows.all.push((id, record(&payload)?));
                    }
                }
            }
            layout.nodes.insert(at, rows.pages[first..].to_vec());
        }
        Some((rows, layout))
    }

    /// In a damaged file, pages may form a cycle.
    fn visit(&self, number: usize, visited: &mut Vec<usize>) -> Option<&[u8]> {
        visited.push(number);
        self.page(number).filter(|_| visited.len() <= self.bytes.len() / self.page_size)
    }

    /// The `length` bytes that begin in `cell`, and go on in other pages.
    fn payload<'a>(
        &self,
        cell: &'a [u8],
        length: usize,
        kind: u8,
        visited: &mut Vec<usize>,
    ) -> Option<Cow<'a, [u8]>> {
        let usable = self.page_size - usize::from(self.bytes[20]);
        let most = if kind == TABLE_LEAF { usable - 35 } else { (usable - 12) * 64 / 255 - 23 };
        if length <= most {
            return cell.get(..length).map(Cow::Borrowed);
        }
        let least = (usable - 12) * 32 / 255 - 23;
        let local =
            Some(least + (length - least) % (usable - 4)).filter(|local| *local <= most).unwrap_or(least);
        let (mut payload, mut next) = (cell.get(..local)?.to_vec(), number(cell, local, 4)?);
        while payload.len() < length {
            let page = self.visit(next, visited)?;
            payload.extend_from_slice(&page[4..usable.min(4 + length - payload.len())]);
            next = number(page, 0, 4)?;
        }
        Some(payload.into())
    }
}

fn record(payload: &[u8]) -> Option<Values> {
    let mut rest = payload;
    let (head, mut body) = payload.split_at_checked(usize::try_from(varint(&mut rest)?).ok()?)?;
    let (mut kinds, mut values) = (head.get(payload.len() - rest.len()..)?, Values::new());
    while !kinds.is_empty() {
        values.push(match usize::try_from(varint(&mut kinds)?).ok()? {
            0 => None,
            kind @ 1..=6 => {
                let bytes = body.split_off(..[1, 2, 3, 4, 6, 8][kind - 1])?;
                let sign = if bytes[0] < 0x80 { 0 } else { -1 };
                Some(bytes.iter().fold(sign, |sum: i64, byte| sum << 8 | i64::from(*byte)).to_string())
            }
            7 => Some(f64::from_be_bytes(body.split_off(..8)?.try_into().ok()?).to_string()),
            kind @ (8 | 9) => Some((kind - 8).to_string()),
            kind => {
                let bytes = body.split_off(..kind.checked_sub(12)? / 2)?;
                Some(std::str::from_utf8(bytes).map_or_else(|_| hex(bytes), str::to_owned))
            }
        });
    }
    Some(values)
}

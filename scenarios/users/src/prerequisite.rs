//! The writes that may have to come before an operation that is refused.

use crate::operation::Operation;
use crate::shape::PLENTY;
use crate::{Api, link, login, vary, words};

/// How many actions on the operation's own things are tried, and how many other writes.
const MAX_ACTIONS: usize = 6;
const MAX_OTHERS: usize = 3;
/// Writes that add to a balance or a stock.
const SUPPLIES: &[&str] = &["deposit", "topup", "fund", "credit", "recharge", "refill", "restock", "stock"];
/// What a user fills before another request takes it all.
const HOLDERS: &[&str] = &["cart", "basket", "bag"];

/// `operation` with a write before it.
pub(crate) struct Variant {
    pub(crate) operation: Operation,
    /// The index of that write.
    pub(crate) before: usize,
}

/// The variants of `operation` with one of the writes from `first` on before it. `complaint` is the error that it got.
pub(crate) fn variants(
    operation: &Operation,
    ready: &[Operation],
    first: usize,
    complaint: &str,
) -> Vec<Variant> {
    let writes =
        || (first..ready.len()).filter(|index| ready[*index].is_write && ready[*index].method != "DELETE");
    let is_short =
        |variant: &Variant| link::ancestors(ready, &variant.operation.parents) <= link::MAX_ANCESTORS;
    let acting = |before: usize| {
        let mut changed = operation.clone();
        let parents = changed.parents.iter_mut();
        parents.filter(|parent| ready[before].parents.contains(parent)).for_each(|parent| *parent = before);
        (changed != *operation).then_some(Variant { operation: changed, before })
    };
    let mut actions: Vec<Variant> = writes().filter_map(acting).filter(is_short).collect();
    actions.sort_by_key(|variant| {
        (!is_named(&ready[variant.before], complaint), ready[variant.before].method != "POST")
    });
    actions.truncate(MAX_ACTIONS);
    let is_other = |index: &usize| {
        let write = &ready[*index];
        let is_related = is_named(write, complaint) || is_supply(write) || words::has(&write.path, HOLDERS);
        is_related
            && !operation.parents.contains(index)
            && !login::has_password(write)
            && acting(*index).is_none()
    };
    let preceding = |before: usize| {
        let mut changed = operation.clone();
        changed.parents.push(before);
        Variant { operation: changed, before }
    };
    let mut others: Vec<Variant> = writes().filter(is_other).map(preceding).filter(is_short).collect();
    // What adds to a holder needs more than what only makes one.
    others.sort_by_key(|variant| {
        (!is_named(&ready[variant.before], complaint), ready[variant.before].parents.is_empty())
    });
    actions.extend(others.into_iter().take(if operation.is_write { MAX_OTHERS } else { 0 }));
    actions
}

/// Whether an error has a word of the write's path.
fn is_named(write: &Operation, complaint: &str) -> bool {
    let fixed = crate::http::segments(&write.path).filter(|segment| !words::is_parameter(segment));
    let own: Vec<String> = fixed.rev().take(2).flat_map(words::split).filter(|word| word.len() > 3).collect();
    words::has(complaint, &own.iter().map(String::as_str).collect::<Vec<_>>())
}

impl Api {
    /// The writes that add to what all requests share: the account's credit, or the stock of things that nothing creates.
    pub fn supplies(&self) -> Vec<usize> {
        let is_shared =
            |write: &Operation| write.parents.iter().all(|parent| !self.operations[*parent].is_write);
        let adds = |write: &Operation| {
            write.is_write
                && write.method == "POST"
                && write.timer.is_none()
                && SUPPLIES.contains(&words::noun(&write.path).as_str())
                && is_shared(write)
        };
        (0..self.operations.len()).filter(|index| adds(&self.operations[*index])).collect()
    }
}

pub(crate) fn is_supply(write: &Operation) -> bool {
    words::mentions(&write.path, SUPPLIES)
}

/// The write with larger amounts, if it adds to a balance or a stock.
pub(crate) fn enlarged(write: &Operation) -> Option<Operation> {
    let mut larger = write.clone();
    larger.visit(|field| {
        if field.reference.is_none() && !words::is_id(&field.name) {
            vary::set_amount(field, PLENTY);
        }
    });
    (is_supply(write) && larger != *write).then_some(larger)
}

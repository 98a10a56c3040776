//! The conditions that statements have lost. A recording seldom has the rows of another user or tenant that would show it.

use super::alone::finding;
use super::script::Script;
use super::{Finding, Harm};
use crate::observe::step::{Kind, Step};
use std::collections::{BTreeMap, BTreeSet};

/// The words of SQL after which a condition begins, and those after which none goes on.
const BEGINS: [&str; 3] = ["where", "on", "having"];
const ENDS: [&str; 10] =
    ["select", "join", "set", "group", "order", "limit", "returning", "for", "conflict", "duplicate"];

/// A warning for each statement of the `old` recording whose successor in the `new` one tests fewer columns.
pub(super) fn lost([old, new]: [&Script; 2]) -> Vec<Finding> {
    let columns = columns(old);
    let tested = |step: &Step| tested(step.statement(), &columns);
    let added = own_statements(new, old);
    let mut findings = Vec::new();
    for (operation, gone) in own_statements(old, new) {
        let Some(added) = added.get(&operation) else { continue };
        // The check may have moved to another statement.
        let kept = BTreeSet::from_iter(added.iter().flat_map(|step| tested(step)));
        for step in gone {
            let before = tested(step);
            let is_successor = |next: &&Step| {
                (&next.to, &next.words) == (&step.to, &step.words) && tested(next).is_subset(&before)
            };
            let lost = Vec::from_iter(before.difference(&kept).map(|column| format!("`{column}`")));
            if !lost.is_empty() && added.iter().any(is_successor) {
                let text = format!(
                    "its {} no longer has a condition on {}, so it may reach rows that your recording lacks",
                    step.words,
                    lost.join(" and ")
                );
                findings.push(finding(Harm::OtherEffects, operation.clone(), text));
            }
        }
    }
    findings
}

/// The names of all columns that `script` has seen, in lower case.
fn columns(script: &Script) -> BTreeSet<String> {
    let tables = script.exchanges.iter().flat_map(|exchange| exchange.after.values());
    let fields = tables.filter_map(|table| table.rows.values().next()).flat_map(|row| &row.fields);
    fields.map(|(column, _)| column.to_lowercase()).collect()
}

/// By operation, the distinct statements of `script` that `other` never sends.
fn own_statements<'a>(script: &'a Script, other: &Script) -> BTreeMap<String, Vec<&'a Step>> {
    let known = BTreeSet::from_iter(other.exchanges.iter().flat_map(|one| &one.path).map(|step| &step.key));
    let mut all = BTreeMap::<String, Vec<&Step>>::new();
    for (index, exchange) in script.exchanges.iter().enumerate() {
        let own = all.entry(script.name(index)).or_default();
        for step in exchange.path.iter().filter(|step| step.kind == Kind::Sql && !known.contains(&step.key)) {
            if !step.is_commit() && own.iter().all(|earlier| earlier.key != step.key) {
                own.push(step);
            }
        }
    }
    all
}

/// Those of `columns` that the conditions of `statement` name.
fn tested(statement: &str, columns: &BTreeSet<String>) -> BTreeSet<String> {
    let words = Vec::from_iter(statement.split(' ').map(str::to_lowercase));
    let (mut is_in_condition, mut outer, mut all) = (false, Vec::new(), BTreeSet::new());
    for (at, word) in words.iter().enumerate() {
        // A table or a function may be called like a column.
        let is_column = || !matches!(words.get(at + 1).map(String::as_str), Some("." | "("));
        match word.as_str() {
            "(" => outer.push(is_in_condition),
            ")" => is_in_condition = outer.pop().unwrap_or(false),
            _ if at > 0 && words[at - 1] == "." && is_in_condition => all.extend(columns.get(word).cloned()),
            word if BEGINS.contains(&word) => is_in_condition = true,
            word if ENDS.contains(&word) => is_in_condition = false,
            word if is_in_condition && is_column() => all.extend(columns.get(word).cloned()),
            _ => {}
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::super::tests::{call, script};
    use super::*;
    use decode::{Call, Verb};

    /// What is said of an operation that sends these statements in the old and in the new version.
    fn warnings(versions: [&[&str]; 2]) -> Vec<String> {
        let scripts = versions.map(|statements| {
            let mut script = script("POST /star; set likes 1 id=1 slug=a owner=7 hidden=f version=1; 200");
            let step = |shape: &&str| {
                let action = shape.split(' ').next().unwrap().to_uppercase();
                let call = Call { shape: (*shape).to_owned(), ..call(Verb::Write, &action, "likes") };
                Step::of(&call, "web", "db", 0)
            };
            script.exchanges.last_mut().unwrap().path = statements.iter().map(step).collect();
            script
        });
        lost(scripts.each_ref()).into_iter().flat_map(|one| one.wrong).collect()
    }

    #[test]
    fn a_statement_that_tests_fewer_columns_warns_once_and_names_them() {
        for (old, new, column) in [
            (
                "delete from likes where id in ( ? ) and owner = ?",
                "delete from likes where id in ( ? )",
                "owner",
            ),
            ("delete from likes where owner = ?", "delete from likes", "owner"),
            (
                "select * from likes where not hidden order by id",
                "select * from likes order by hidden",
                "hidden",
            ),
            (
                "select l . owner from likes l where l . id = ? and l . owner in ( select ? )",
                "select l . owner from likes l where l . id = ?",
                "owner",
            ),
            (
                "update likes set version = ? where id in ( select ? ) and version = ?",
                "update likes set version = ? where id in ( select ? )",
                "version",
            ),
        ] {
            let found = warnings([&[old, old], &[new]]);
            assert!(
                matches!(&found[..], [one] if one.contains(&format!("on `{column}`,"))),
                "{old}: {found:?}"
            );
        }
    }

    #[test]
    fn a_condition_may_be_reworded_added_replaced_or_moved_and_a_statement_may_go() {
        let old = "delete from likes where id = ? and owner = ?";
        for new in [
            &[old][..],
            &[],
            &["delete from likes where owner = ? and likes . id in ( ? )"],
            &["delete from likes where id = ? and owner = ? and not hidden"],
            &["delete from likes where slug = ? and owner = ?"],
            &["select id from likes where id = ? and owner = ?", "delete from likes where id = ?"],
            &["delete likes from likes join users on users . id = likes . owner where likes . id = ?"],
            &[old, "delete from likes where id = ?"],
        ] {
            assert_eq!(warnings([&[old], new]), [""; 0], "{new:?}");
        }
    }
}

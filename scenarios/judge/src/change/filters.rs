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

/// By table, its columns. All names are in lower case.
type Columns = BTreeMap<String, BTreeSet<String>>;

/// A warning for each statement of the `old` recording whose successor in the `new` one tests fewer columns.
pub(super) fn lost([old, new]: [&Script; 2]) -> Vec<Finding> {
    let [old_columns, new_columns] = [old, new].map(columns);
    let columns = BTreeSet::from_iter(old_columns.values().chain(new_columns.values()).flatten().cloned());
    let tested = |step: &Step| tested(step.statement(), &columns);
    let tables = |step: &Step| {
        let is_table = |word: &String| old_columns.contains_key(word) || new_columns.contains_key(word);
        let joined = step.statement().split(' ').map(str::to_lowercase).filter(is_table);
        BTreeSet::from_iter(step.objects.iter().map(|name| name.to_lowercase()).chain(joined))
    };
    let now = statements(new);
    let mut findings = Vec::new();
    for (operation, before) in statements(old) {
        let Some(now) = now.get(&operation) else { continue };
        let added = Vec::from_iter(now.values().filter(|step| !before.contains_key(&step.key)));
        for step in before.values().filter(|step| !now.contains_key(&step.key)) {
            let own = tested(step);
            let has_successor = added.iter().any(|next| {
                (&next.to, &next.words) == (&step.to, &step.words) && tested(next).is_subset(&own)
            });
            // The check may have moved to another statement.
            let neighbours = added.iter().filter(|next| !tables(next).is_disjoint(&tables(step)));
            let moved = BTreeSet::from_iter(neighbours.flat_map(|next| tested(next)));
            let has = |all: &Columns, column| {
                tables(step).iter().any(|table| all.get(table).is_some_and(|own| own.contains(column)))
            };
            let is_gone = |column| has(&old_columns, column) && !has(&new_columns, column);
            let lost = own.difference(&moved).filter(|column| !is_gone(*column));
            let lost = Vec::from_iter(lost.map(|column| format!("`{column}`"))).join(" and ");
            if has_successor && !lost.is_empty() {
                let text = format!(
                    "its {} no longer has a condition on {lost}, so it may reach rows that your recording lacks",
                    step.words
                );
                findings.push(finding(Harm::OtherEffects, operation.clone(), text));
            }
        }
    }
    findings
}

/// The columns that `script` has seen.
fn columns(script: &Script) -> Columns {
    let mut all = Columns::new();
    for table in script.exchanges.iter().flat_map(|exchange| exchange.after.values()) {
        let fields = table.rows.values().next().into_iter().flat_map(|row| &row.fields);
        all.entry(table.object.to_lowercase())
            .or_default()
            .extend(fields.map(|(column, _)| column.to_lowercase()));
    }
    all
}

/// By operation and key, the statements of `script`.
fn statements(script: &Script) -> BTreeMap<String, BTreeMap<&String, &Step>> {
    let mut all = BTreeMap::<_, BTreeMap<_, _>>::new();
    for (index, exchange) in script.exchanges.iter().enumerate() {
        let own = exchange.path.iter().filter(|step| step.kind == Kind::Sql && !step.is_commit());
        all.entry(script.name(index)).or_default().extend(own.map(|step| (&step.key, step)));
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

    /// A recording with this `row`, whose first request sends the statements `beside`, and whose last one its `own`.
    fn recording(row: &str, beside: &[&str], own: &[&str]) -> Script {
        let mut script = script(&format!("POST /star; set likes 1 {row}; 200"));
        let step = |shape: &&str| {
            let action = shape.split(' ').next().unwrap().to_uppercase();
            let call = Call { shape: (*shape).to_owned(), ..call(Verb::Write, &action, "likes") };
            Step::of(&call, "web", "db", 0)
        };
        script.exchanges[0].path = beside.iter().map(step).collect();
        script.exchanges.last_mut().unwrap().path = own.iter().map(step).collect();
        script
    }

    /// What is said of an operation that sends these statements in the old and in the new version.
    fn warnings(versions: [&[&str]; 2]) -> Vec<String> {
        let scripts = versions.map(|own| recording("id=1 slug=a owner=7 hidden=f version=1", &[], own));
        lost(scripts.each_ref()).into_iter().flat_map(|one| one.wrong).collect()
    }

    const GUARDED: &str = "delete from likes where id = ? and owner = ?";
    const BARE: &str = "delete from likes where id = ?";

    #[test]
    fn what_other_operations_send_neither_excuses_nor_blames_one() {
        let check = "select id from likes where id = ? and owner = ?";
        for (beside, old, new, count) in [
            (&[GUARDED, BARE][..], &[GUARDED][..], &[BARE][..], 1),
            (&[check], &[GUARDED], &[check, BARE], 0),
        ] {
            let scripts = [old, new].map(|own| recording("id=1 owner=7", beside, own));
            assert_eq!(lost(scripts.each_ref()).len(), count, "{old:?} {new:?}");
        }
    }

    #[test]
    fn an_unchanged_neighbour_with_the_same_condition_excuses_nothing() {
        let count = "select count ( * ) from likes where owner = ?";
        let found =
            warnings([&[count, "select * from likes where owner = ?"], &[count, "select * from likes"]]);
        assert!(matches!(&found[..], [one] if one.contains("on `owner`,")), "{found:?}");
    }

    #[test]
    fn a_column_may_be_renamed_or_dropped_with_its_condition() {
        let old = recording("id=1 owner=7", &[], &[GUARDED]);
        for (row, new) in [("id=1 user=7", "delete from likes where id = ? and user = ?"), ("id=1", BARE)] {
            assert_eq!(lost([&old, &recording(row, &[], &[new])]), [], "{row}");
        }
    }

    #[test]
    fn a_joined_table_may_lose_a_column_with_its_condition() {
        let join = "select * from likes join users on users . id = likes . id";
        let old = recording("id=1; set users 1 id=1 hidden=f", &[], &[&format!("{join} where not hidden")]);
        for (row, count) in [("id=1", 0), ("id=1 hidden=f", 1)] {
            let new = recording(&format!("id=1; set users 1 {row}"), &[], &[join]);
            assert_eq!(lost([&old, &new]).len(), count, "{row}");
        }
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

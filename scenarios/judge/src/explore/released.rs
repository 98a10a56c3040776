//! Reads the names that 0.6.0 has stored in baselines, plans and rules files: those of questions and of operations.

mod questions;

pub(super) use questions::add_aliases;

use super::Lab;
use crate::observe::Failure;
use crate::observe::operations::Operation;
use crate::requests::RUN;
use std::collections::BTreeSet;

/// In the first line of the rules files that 0.6.0 wrote.
const OLD_HEADER: &str = "Strike what isn't promised";

/// The name that 0.6.0 gave a recorded request: it numbered the IDs of a path, and didn't tell its actions apart.
fn former_name(name: &str) -> String {
    let route = Vec::from_iter(name.split([' ', '?']).take(2)).join(" ");
    let mut parts = route.split("{id}");
    let start = parts.next().unwrap_or_default().to_owned();
    (1..).zip(parts).fold(start, |name, (number, part)| match number {
        1 => format!("{name}{{id}}{part}"),
        _ => format!("{name}{{id{number}}}{part}"),
    })
}

impl Lab {
    /// The operations that had another name in 0.6.0, with that name. It sent only the first action of a path.
    fn renamed(&self) -> Vec<(&Operation, String)> {
        let is_recorded = |operation: &&Operation| {
            let first = self.exchange(operation.exchanges[0]);
            first.label.name.is_none() && first.request.method != RUN
        };
        let mut seen = BTreeSet::new();
        let all = self.operations.all.iter().filter(is_recorded).map(|one| (one, former_name(&one.name)));
        all.filter(|(one, former)| seen.insert(former.clone()) && one.name != *former).collect()
    }

    /// Gives the rules under a former name to the operation that had it.
    pub(super) fn rename_headings(&mut self) -> Result<(), Failure> {
        let (mut renamed, mut notes) = (Vec::new(), Vec::new());
        for (first @ Operation { name, .. }, former) in self.renamed() {
            let Some(rules) = self.terms.rules.get(&former).filter(|_| !self.terms.rules.contains_key(name))
            else {
                continue;
            };
            // A later action may have that name today.
            let Some(later) = self
                .operations
                .all
                .iter()
                .find(|one| one.name == former && !self.terms.file.contains(OLD_HEADER))
            else {
                renamed.push((former, name.clone()));
                continue;
            };
            let advice = format!(
                "`[{former}]` in the rules file is ambiguous: write `[{name}]` for the first action at that path, or give both actions a heading"
            );
            if self.promises().breaks(later, rules) && !self.promises().breaks(first, rules) {
                return Err(Failure::Unusable(advice));
            }
            notes.push(advice);
        }
        for (former, name) in renamed {
            let rules = self.terms.rules.remove(&former).unwrap_or_default();
            self.terms.rules.insert(name, rules);
        }
        self.operations.notes.append(&mut notes);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_former_name_has_numbered_ids_and_no_action() {
        assert_eq!(
            ["POST /a?do=move", "POST /a do=move (2)", "PUT /a/{id}/b/{id}"].map(super::former_name),
            ["POST /a", "POST /a", "PUT /a/{id}/b/{id2}"]
        );
    }
}

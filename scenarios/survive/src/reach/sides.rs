//! Whether the requests have taken both ways at a condition of the old version.

use super::conditions::Condition;
use super::{Branch, OneSided};
use judge::Report;
use programs::stacks::coverage::Coverage;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

/// A run of the old version, with probes in the lines of its conditions.
pub(super) struct Sides<'a> {
    pub(super) report: &'a Report,
    pub(super) coverage: &'a Coverage,
}

impl Sides<'_> {
    /// The requests for which a statement in these `lines` of `function` has run. `None` if they have no statement.
    fn requests(
        &self,
        [source, function]: [usize; 2],
        lines: &RangeInclusive<usize>,
    ) -> Option<BTreeSet<usize>> {
        let statements = self.coverage.outlines[&source][&function].statements.range(lines.clone());
        statements.clone().next()?;
        let hits = statements.filter_map(|(line, _)| self.coverage.hits.get(&[source, function, *line]));
        Some(hits.flatten().filter_map(|(at_ns, _)| super::tally::request_at(self.report, *at_ns)).collect())
    }

    /// `None` if they have, or if no request gets there: its function then counts as unreached in the new version.
    pub(super) fn judge(&self, source: usize, file: &str, condition: &Condition) -> Option<OneSided> {
        let Condition { head, branch, next, has_else, .. } = condition;
        let mut functions = self.coverage.outlines.get(&source)?.iter().rev();
        let (first, function) = functions.find(|(_, own)| own.statements.contains_key(head.start()))?;
        let requests = |lines: &RangeInclusive<usize>| self.requests([source, *first], lines);
        let asked = requests(head).filter(|all| !all.is_empty())?;
        let branch = match [branch, next].map(|lines| lines.as_ref().and_then(requests)) {
            [Some(taken), _] if taken.is_empty() => Branch::Never,
            [Some(_), Some(others)] if *has_else && !others.is_empty() => return None,
            [Some(taken), _] if asked.is_subset(&taken) => Branch::Always,
            [Some(_), _] => return None,
            // A branch within the line of its condition shows only if it skips what follows.
            [None, Some(past)] if !past.is_empty() && !asked.is_subset(&past) => return None,
            [None, _] => Branch::Unknown,
        };
        Some(OneSided { function: sim::text::harmless(&function.name), branch, ..unseen(file, condition) })
    }
}

/// What is known of `condition` without a run.
pub(super) fn unseen(file: &str, condition: &Condition) -> OneSided {
    OneSided {
        file: file.to_owned(),
        function: String::new(),
        old_line: *condition.head.start(),
        text: crate::logs::short(&condition.text),
        branch: Branch::Unknown,
    }
}

//! Which faults really happened in a batch: hits by kind and role.

use crate::program::Program;
use scenarios::fuzz::Summary;
use scenarios::library;
use scenarios::store::Hits;
use sim::text::counted;
use std::collections::BTreeSet;
use std::fmt::Write as _;

/// Number of nodes hit, by kind of fault and role, over all runs.
pub(crate) fn hits(summary: &Summary) -> Hits {
    let mut all = Hits::new();
    for hits in summary.faults.values() {
        for (kind, roles) in hits {
            for (role, times) in roles {
                *all.entry(kind.clone()).or_default().entry(role.clone()).or_default() += times;
            }
        }
    }
    all
}

/// Scenario and kind of each fault that a built-in scenario has and that hit nothing in any run. Open choices have no kind.
pub(crate) fn never_fired(program: &Program, summary: &Summary) -> Vec<(String, &'static str)> {
    let mut never = Vec::new();
    for (name, hits) in &summary.faults {
        let Ok(scenario) = library::find(name, program.stack.as_ref()) else { continue };
        let kinds: BTreeSet<&'static str> = scenario
            .faults
            .iter()
            .filter_map(|fault| Some(scenarios::kinds::find(fault.harm.kind()?)?.word))
            .collect();
        let idle = kinds.into_iter().filter(|kind| !hits.contains_key(*kind));
        never.extend(idle.map(|kind| (name.clone(), kind)));
    }
    never
}

/// A table with a row per kind and a column per role. Empty without faults.
pub(crate) fn table(hits: &Hits) -> String {
    let roles: BTreeSet<&str> = hits.values().flat_map(|roles| roles.keys()).map(String::as_str).collect();
    let first = hits.keys().map(String::len).max().unwrap_or(0);
    let mut text = String::new();
    if hits.is_empty() {
        return text;
    }
    let head: String = roles.iter().map(|role| format!("  {role:>6}")).collect();
    let _ = writeln!(text, "  {:first$}{head}", "");
    for (kind, by_role) in hits {
        let cells = roles.iter().map(|role| {
            let width = role.len().max(6);
            match by_role.get(*role) {
                Some(times) => format!("  {times:>width$}"),
                None => format!("  {:>width$}", "."),
            }
        });
        let _ = writeln!(text, "  {kind:first$}{}", cells.collect::<String>());
    }
    text
}

/// The summary as text.
pub(crate) fn show(summary: &Summary) {
    let hits = hits(summary);
    if !hits.is_empty() {
        println!("  {} of fault, and how often each hit a node of each role:", counted(hits.len(), "kind"));
        print!("{}", table(&hits));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_has_a_line_and_each_tier_a_column() {
        let mut hits = Hits::new();
        hits.entry("crash".to_owned())
            .or_default()
            .extend([("api".to_owned(), 3), ("queue".to_owned(), 12_345_678)]);
        hits.entry("power-loss".to_owned()).or_default().insert("balancer".to_owned(), 40);
        insta::assert_snapshot!(table(&hits), @r"
                         api  balancer   queue
          crash            3         .  12345678
          power-loss       .        40       .
        ");
        assert_eq!(table(&Hits::new()), "");
    }
}

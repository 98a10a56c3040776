//! What the new version stores otherwise in plain files. A recording seldom reads all that it has stored, such as old revisions.

use super::alone::{Alone, finding};
use super::oracle::Flaw;
use super::script::Script;
use super::{Finding, Harm};
use crate::observe::exchange::Exchange;
use crate::stores::files;
use invariants::outcomes::Change;
use invariants::outcomes::versions;
use std::collections::{BTreeMap, BTreeSet};

/// A longer end of a name is taken for a part of its stem, as those of temporary files are.
const EXTENSION_MAX: usize = 5;

impl Alone<'_> {
    /// The sent values that the old version keeps in files, and the new one nowhere. It may compress them, so that only warns.
    pub(super) fn of_files(&self) -> Vec<Finding> {
        let script = &self.book.script;
        let steps = script.exchanges.iter().flat_map(|exchange| &exchange.path);
        let folders =
            BTreeSet::from_iter(steps.filter(|step| step.to == files::ROLE).flat_map(|step| &step.objects));
        let mut findings = Vec::new();
        for [old, new, _] in self.tables().filter(|_| !folders.is_empty() && !self.has_failed_write) {
            let mut old = old.clone();
            old.iter_mut().for_each(|(name, table)| table.is_transient = !folders.contains(name));
            for (request, one) in versions::unstored(&[&old], new, &self.sent, &self.shown()) {
                findings.push(finding(Harm::Emptied, script.name(request), Flaw::from(one).text));
            }
        }
        findings
    }
}

/// A warning for each folder in which the `new` recording adds files with another extension, in place of those of the `old` one.
pub(super) fn other_formats([old, new]: [&Script; 2]) -> Vec<Finding> {
    let added = extensions(new);
    let replaced = |(folder, before): (&str, BTreeMap<&str, usize>)| {
        let now = added.get(folder)?;
        let (gone, request) = before.iter().find(|(extension, _)| !now.contains_key(*extension))?;
        let other = now.keys().find(|extension| !before.contains_key(*extension))?;
        let text = format!(
            "it now stores `*{other}` in {folder}, and stored `*{gone}`: check that the old files are still read"
        );
        Some(finding(Harm::OtherEffects, old.name(*request), text))
    };
    extensions(old).into_iter().filter_map(replaced).collect()
}

/// By judged folder, the extensions of the files that `script` adds, each with the first request that does.
fn extensions(script: &Script) -> BTreeMap<&str, BTreeMap<&str, usize>> {
    let mut all = BTreeMap::<_, BTreeMap<_, _>>::new();
    for (request, Exchange { entries, before, after, .. }) in script.exchanges.iter().enumerate() {
        for folder in entries.iter().filter(|entry| entry.change == Change::Added).map(|one| one.part.name())
        {
            let Some(table) = after.get(folder).filter(|one| one.role == files::ROLE && one.caveat.is_none())
            else {
                continue;
            };
            let is_new = |name: &&String| before.get(folder).is_none_or(|old| !old.rows.contains_key(*name));
            for name in table.rows.keys().filter(is_new) {
                all.entry(folder).or_default().entry(extension(name)).or_insert(request);
            }
        }
    }
    all
}

/// Such as `.gz`; empty if `name` has none.
fn extension(name: &str) -> &str {
    let is_extension = |end: &&str| {
        let word = &end[1..];
        word.len() <= EXTENSION_MAX
            && word.starts_with(|sign: char| sign.is_ascii_lowercase())
            && word.chars().all(|sign| sign.is_ascii_lowercase() || sign.is_ascii_digit())
    };
    name.rfind('.').map(|at| &name[at..]).filter(is_extension).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::super::tests::script;
    use super::*;
    use crate::stores::{self, Snapshot, Table};
    use std::rc::Rc;

    /// What is said of a request that adds the files with these names in the old and in the new version.
    fn warnings(versions: [&str; 2]) -> Vec<String> {
        let scripts = versions.map(|names| {
            let mut table = Table::default();
            table.role = files::ROLE.to_owned();
            let row = stores::tests::table("", &["content=Tea"])[""].rows["0"].clone();
            table.rows.extend(names.split_whitespace().map(|name| (name.to_owned(), row.clone())));
            let mut script = script("POST /pages; 201");
            let last = script.exchanges.last_mut().unwrap();
            last.after = Snapshot::from([("files:/attic".to_owned(), Rc::new(table))]).into();
            last.entries = stores::changes(&Snapshot::new(), &last.after);
            script
        });
        other_formats(scripts.each_ref()).into_iter().flat_map(|one| one.wrong).collect()
    }

    #[test]
    fn files_with_another_extension_in_place_of_the_old_ones_warn() {
        for (old, new, words) in [
            ("a.17.txt.gz b.18.txt.gz", "a.19.txt b.20.txt", "`*.txt` in files:/attic, and stored `*.gz`"),
            ("a.json a.meta", "a.bz2 a.meta", "`*.bz2` in files:/attic, and stored `*.json`"),
            ("7f3a", "91c2.json", "`*.json` in files:/attic, and stored `*`"),
        ] {
            let found = warnings([old, new]);
            assert!(matches!(&found[..], [one] if one.contains(words)), "{old}: {found:?}");
        }
    }

    #[test]
    fn other_stems_numbered_or_random_ends_and_further_files_do_not() {
        for versions in
            [["a.17.gz", "b.19.gz"], ["a.1", "a.2"], ["a.xk3pqw", "a.Zb9ttr"], ["a.txt", "a.txt a.sum"]]
        {
            assert_eq!(warnings(versions), [""; 0], "{versions:?}");
        }
    }
}

//! Renders a chart for a change: with the objects of an upgrade, and with the same random values in both versions.

use super::document::{self, Object, Source};
use crate::notes::some_of;
use anyhow::Result;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// The lines with random values that the versions of a chart share, by their template, key and occurrence.
#[derive(Clone, Default)]
pub struct RandomLines(Rc<RefCell<BTreeMap<(String, String, usize), String>>>);

impl std::fmt::Debug for RandomLines {
    /// They are mostly passwords.
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("RandomLines")
    }
}

impl RandomLines {
    /// `text`, where a line that differs in its `repeat` has the value that it had first. Adds the `templates` of those lines.
    fn pin(&self, text: &str, repeat: &str, templates: &mut BTreeSet<String>) -> String {
        let (stable, mut template, mut counts) = (BTreeSet::from_iter(repeat.lines()), "", BTreeMap::new());
        let mut pinned = String::new();
        for line in text.lines() {
            template = line.strip_prefix("# Source: ").unwrap_or(template);
            if stable.contains(line) {
                pinned += line;
            } else {
                let indented = &line[..line.len() - line.trim_start().len()];
                let key = line.split_once(": ").map_or(indented, |(key, _)| key);
                let count = counts.entry((template, key)).and_modify(|count| *count += 1).or_insert(0);
                let place = (template.to_owned(), key.to_owned(), *count);
                pinned += self.0.borrow_mut().entry(place).or_insert_with(|| line.to_owned());
                templates.insert(template.to_owned());
            }
            pinned.push('\n');
        }
        pinned
    }

    /// The objects of a chart, which `render` prints with these flags of Helm.
    pub(super) fn objects(
        &self,
        mut render: impl FnMut(&[&str]) -> Result<Source>,
        notes: &mut Vec<String>,
    ) -> Result<Vec<Object>> {
        let mut templates = BTreeSet::new();
        let mut objects_of = |flags: &[&str]| {
            let source = render(flags)?;
            let text = self.pin(&source.text, &render(flags)?.text, &mut templates);
            document::objects(Source { text, ..source })
        };
        let (mut objects, mut others) = (objects_of(&[])?, Vec::new());
        match objects_of(&["--is-upgrade"]) {
            Ok(upgraded) => {
                for object in upgraded {
                    match objects.iter_mut().find(|known| known.is(&object, false)) {
                        Some(known) if known.value() == object.value() => {}
                        Some(known) if known.kind == "Job" => *known = object,
                        Some(known) => others.push(known.title()),
                        None => objects.push(object),
                    }
                }
            }
            // Many charts refuse an upgrade whose passwords they can't look up.
            Err(_) => others.push("the whole chart, which fails with `--is-upgrade`".to_owned()),
        }
        if !others.is_empty() {
            notes.push(format!(
                "rendered as for an installation, although an upgrade differs: {}",
                some_of(&others)
            ));
        }
        if !templates.is_empty() {
            let templates = some_of(&Vec::from_iter(templates));
            notes.push(format!("both versions get the same random values in {templates}, as if the chart kept them by `lookup`"));
        }
        Ok(objects)
    }
}

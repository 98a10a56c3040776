//! Renders a chart for a change: with the objects of an upgrade, and with the same random values in both versions.

use super::document::{self, Object, Source};
use crate::notes::some_of;
use anyhow::Result;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::Value;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// What the versions of a chart know of each other.
#[derive(Clone, Default)]
pub struct Charts {
    /// The first value of each random word, by its template, key and occurrence.
    random: Rc<RefCell<BTreeMap<(String, usize), String>>>,
    /// For each version, the objects that an upgrade renders differently.
    upgraded: Rc<RefCell<Vec<BTreeMap<String, Value>>>>,
}

impl std::fmt::Debug for Charts {
    /// Random words are mostly passwords.
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Charts")
    }
}

/// `text`, with what `pin` gives for each word that differs in its `repeat`.
fn pin_words(text: &str, repeat: &str, pin: &mut impl FnMut(&str) -> String) -> String {
    let [words, others] =
        [text, repeat].map(|text| Vec::from_iter(text.split_inclusive([' ', '\n', ':', '@', '&', ';'])));
    // Random signs leave no words to compare, and the lines of a key belong together.
    if words.len() != others.len() || text.contains("-----BEGIN") {
        return pin(text);
    }
    words
        .into_iter()
        .zip(others)
        .map(|(word, other)| if word == other { word.to_owned() } else { pin(word) })
        .collect()
}

/// The value of a line in a Secret's `data`.
fn decoded(line: &str) -> Option<String> {
    String::from_utf8(BASE64_STANDARD.decode(line.split_once(": ")?.1.trim_matches([' ', '"', '\''])).ok()?)
        .ok()
}

impl Charts {
    /// `text` with the first values of its random words. Adds the `templates` that have some.
    fn pin(&self, text: &str, repeat: &str, templates: &mut BTreeSet<String>) -> String {
        let (mut template, mut is_data, mut counts, mut pinned) = ("", false, BTreeMap::new(), String::new());
        let repeat = if text.lines().count() == repeat.lines().count() { repeat } else { text };
        for (line, other) in text.lines().zip(repeat.lines()) {
            template = line.strip_prefix("# Source: ").unwrap_or(template);
            is_data =
                if line.starts_with(char::is_alphabetic) { line.trim_end() == "data:" } else { is_data };
            let key = line.split_once(": ").map_or("", |(key, _)| key);
            let pin = &mut |word: &str| {
                templates.insert(template.to_owned());
                let count = counts.entry((template, key)).and_modify(|count| *count += 1).or_insert(0);
                self.random
                    .borrow_mut()
                    .entry((format!("{template} {key}"), *count))
                    .or_insert_with(|| word.to_owned())
                    .clone()
            };
            pinned += &match decoded(line).zip(decoded(other)).filter(|_| is_data) {
                _ if line == other => line.to_owned(),
                Some((value, other)) => {
                    format!("{key}: \"{}\"", BASE64_STANDARD.encode(pin_words(&value, &other, pin)))
                }
                None => pin_words(line, other, pin),
            };
            pinned.push('\n');
        }
        pinned
    }

    /// The objects of one version, which `render` prints with these flags of Helm.
    pub(super) fn objects(
        &self,
        is_new: bool,
        mut render: impl FnMut(&[&str]) -> Result<Source>,
        notes: &mut Vec<String>,
    ) -> Result<Vec<Object>> {
        let mut templates = BTreeSet::new();
        let mut objects_of = |flags: &[&str]| {
            let source = render(flags)?;
            let text = self.pin(&source.text, &render(flags)?.text, &mut templates);
            document::objects(Source { text, ..source })
        };
        let (mut objects, mut others) = (objects_of(&[])?, BTreeMap::new());
        let upgraded = objects_of(&["--is-upgrade"]).unwrap_or_else(|_| {
            // Many charts refuse an upgrade whose passwords they can't look up.
            notes.push(
                "the chart is rendered as for an installation, since `helm template --is-upgrade` fails"
                    .to_owned(),
            );
            others.insert("the chart".to_owned(), Value::Null);
            Vec::new()
        });
        for object in upgraded {
            match objects.iter_mut().find(|known| known.is(&object, false)) {
                Some(known) if known.value() == object.value() => {}
                Some(known) if known.kind != "Job" => {
                    _ = others.insert(known.title(), object.value().clone())
                }
                Some(known) if is_new || known.value()["spec"] == object.value()["spec"] => *known = object,
                Some(_) => {}
                None => objects.push(object),
            }
        }
        self.upgraded.borrow_mut().push(others);
        if !templates.is_empty() {
            let templates = some_of(&Vec::from_iter(templates));
            notes.push(format!("both versions get the same random values in {templates}, as if the chart kept them by `lookup`"));
        }
        Ok(objects)
    }

    /// The differences that only an upgrade would show.
    pub fn unapplied(&self) -> BTreeSet<String> {
        let all = self.upgraded.borrow();
        let differing = all
            .iter()
            .flatten()
            .filter(|(title, value)| all.iter().any(|other| other.get(*title) != Some(value)));
        differing
            .map(|(title, _)| {
                format!("what `.Release.IsUpgrade` changes in {title}: it is rendered as for an installation")
            })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_random_part_of_a_value_is_shared() {
        let charts = Charts::default();
        let secret = |password: &str, host: &str| {
            let url = format!("postgres://app:{password}@{host}/shop");
            format!("data:\n  a: \"{}\"\nstringData:\n  b: {url}\n", BASE64_STANDARD.encode(&url))
        };
        charts.pin(&secret("first", "new"), &secret("fifth", "new"), &mut BTreeSet::new());
        assert_eq!(
            charts.pin(&secret("third", "old"), &secret("sixth", "old"), &mut BTreeSet::new()),
            secret("first", "old")
        );
    }
}

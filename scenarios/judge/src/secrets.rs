//! Keeps secrets out of experiments, and out of the JSON that a run records.

use serde::de::DeserializeOwned;
use serde_json::Value;
use sim::history::Fact;
use sim::node::with_mask;
use sim::secrets::{Mask, is_harmless, references};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

/// The judge's own words, which give nothing of a dump away. See `build.rs`.
const PHRASES: &str = include_str!(concat!(env!("OUT_DIR"), "/phrases.txt"));

thread_local! {
    /// The secrets that the team has declared. Each world has its own thread.
    static DECLARED: RefCell<Mask> = RefCell::default();
}

/// Takes note of the plan's secrets. Call it before the recording, which masks more.
pub(crate) fn declare_those_of_plan() {
    with_mask(|mask| PHRASES.lines().for_each(|phrase| mask.publish(phrase)));
    DECLARED.set(with_mask(|mask| mask.clone()));
}

pub(crate) fn declare(name: &str, value: &str) {
    DECLARED.with_borrow_mut(|mask| mask.add(name, value, true));
}

/// Whether `new` lacks a declared secret that `old` has. It may have most of it, which no mask would hide.
pub(crate) fn is_altered(old: &str, new: &str) -> bool {
    DECLARED.with_borrow(|mask| {
        !references(&mask.conceal(old)).all(|(reference, _)| {
            let [old, new] = [old, new].map(|text| mask.conceal(text).matches(reference).count());
            old <= new
        })
    })
}

/// Masks a value of the recording, also as SQL and string literals escape it.
pub(crate) fn hide(name: &str, value: &str, is_password: bool) {
    let in_literal = value.replace('\\', r"\\").replace('\'', r"\'");
    let escaped = [value.replace('\'', "''"), in_literal.replace('"', "\\\""), in_literal];
    with_mask(|mask| {
        mask.learn(name, value, is_password);
        for (number, text) in (2..).zip(escaped).filter(|(_, text)| text != value) {
            mask.learn(&format!("{name}~{number}"), &text, is_password);
        }
    });
}

/// The first `most` letters of `text`. The mask wouldn't know the start of a secret, so it comes first.
pub(crate) fn cut(text: &str, most: usize) -> String {
    crate::fields::cut(&with_mask(|mask| mask.conceal(text).into_owned()), most)
}

/// `value` with its secrets masked.
pub(crate) fn masked<T: serde::Serialize + DeserializeOwned>(value: &T) -> T {
    let mut json = serde_json::to_string(value).expect("its keys are texts");
    with_mask(|mask| conceal_json(mask, &mut json, &|json| T::deserialize(json).is_ok()));
    serde_json::from_str(&json).expect("a mask keeps it valid")
}

/// Records a `fact` whose JSON is a `T`.
pub(crate) fn record_as<T: DeserializeOwned>(fact: Fact) {
    record_with(fact, &|json| T::deserialize(json).is_ok());
}

/// Records `fact` with its secrets masked, such that its JSON still `is_valid`.
pub(crate) fn record_with(mut fact: Fact, is_valid: &dyn Fn(&Value) -> bool) {
    // The history would mask the text of the JSON, in which a password may be `null`, or end within an escape.
    let mut mask = with_mask(std::mem::take);
    match &mut fact {
        Fact::Lesson { json } => conceal_json(&mask, json, is_valid),
        Fact::Compare { experiment, json } => {
            *experiment = mask.conceal(experiment).into_owned();
            conceal_json(&mask, json, is_valid);
        }
        other => mask.conceal_fact(other),
    }
    sim::node::record(fact);
    with_mask(|own| *own = mask);
}

/// Masks the strings of `json`, but for the names of variants, without which it isn't valid.
fn conceal_json(mask: &Mask, json: &mut String, is_valid: &dyn Fn(&Value) -> bool) {
    let mut value: Value = serde_json::from_str(json).expect("the judge has written it");
    let (mut names, mut has_changed) = (BTreeSet::new(), conceal_keys(mask, &mut value));
    each_string(&mut value, "", &mut |place, text| match concealed(mask, text) {
        Some(_) if is_name(text) => _ = names.insert((place.to_owned(), text.clone())),
        Some(new) => (*text, has_changed) = (new, true),
        None => {}
    });
    for (place, name) in names {
        let (mut trial, new) = (value.clone(), concealed(mask, &name).unwrap_or_default());
        each_string(&mut trial, "", &mut |own, text| {
            if own == place && *text == name {
                text.clone_from(&new);
            }
        });
        if is_valid(&trial) || !is_valid(&value) {
            (value, has_changed) = (trial, true);
        }
    }
    if has_changed {
        *json = value.to_string();
    }
}

/// Whether `text` may be the name of a field or a variant.
fn is_name(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_alphabetic() || b"-_".contains(&byte))
}

/// `None` if `text` has no secret. A lesson is revealed as a whole, so each reference stands for valid JSON.
fn concealed(mask: &Mask, text: &str) -> Option<String> {
    let new = Some(mask.conceal(text)).filter(|new| new != text)?;
    let special = references(&new)
        .filter(|(reference, _)| mask.reveal(reference).contains(['"', '\\', '\n', '\r', '\t']));
    Some(special.fold(new.to_string(), |new, (reference, _)| {
        new.replace(reference, &format!("{}|json}}", reference.split(['|', '}']).next().unwrap_or_default()))
    }))
}

/// Visits each string with its place, which all items of a list share.
fn each_string(value: &mut Value, place: &str, visit: &mut dyn FnMut(&str, &mut String)) {
    match value {
        Value::String(text) => visit(place, text),
        Value::Array(items) => items.iter_mut().for_each(|item| each_string(item, place, visit)),
        Value::Object(members) => {
            members
                .iter_mut()
                .for_each(|(name, member)| each_string(member, &format!("{place}/{name}"), visit));
        }
        _ => {}
    }
}

/// Masks the keys of maps. A plain word in the name of a field stays. Returns whether any has changed.
fn conceal_keys(mask: &Mask, value: &mut Value) -> bool {
    let mut has_changed = false;
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| has_changed |= conceal_keys(mask, item)),
        Value::Object(members) => {
            members.values_mut().for_each(|member| has_changed |= conceal_keys(mask, member));
            let is_plain =
                |new: &str| references(new).all(|(reference, _)| is_harmless("", &mask.reveal(reference)));
            let renamed = |key: &String| {
                Some((key.clone(), concealed(mask, key).filter(|new| !is_name(key) || !is_plain(new))?))
            };
            for (old, new) in BTreeMap::from_iter(members.keys().filter_map(renamed)) {
                let member = members.remove(&old).unwrap_or_default();
                members.insert(new, member);
                has_changed = true;
            }
        }
        _ => {}
    }
    has_changed
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde::{Deserialize, Serialize};

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    #[serde(rename_all = "kebab-case")]
    enum Kind {
        Request,
    }

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Event {
        kind: Kind,
        text: String,
        at_ns: u64,
        end: Option<u64>,
    }

    #[test]
    fn no_password_changes_the_shape_of_json() {
        for password in ["null", "request", "kind", "0", "n", "Invented7\\", "Invented7\"pass9", "\":\""] {
            let event = Event { kind: Kind::Request, text: password.to_owned(), at_ns: 0, end: None };
            let (mut mask, mut json) = (Mask::default(), serde_json::to_string(&event).unwrap());
            mask.add("A", password, true);
            conceal_json(&mask, &mut json, &|json| Event::deserialize(json).is_ok());
            let masked: Event = serde_json::from_str(&json).unwrap();
            assert!(masked.text.starts_with("{secret:A") && masked.kind == Kind::Request, "{json}");
            assert_eq!(serde_json::from_str::<Event>(&mask.reveal(&json)).unwrap(), event);
        }
    }
}

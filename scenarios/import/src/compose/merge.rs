//! Merges [normalised](super::forms) documents as compose does.

use yaml_serde::Value;

/// Removes from `base` what `later` tags with `!reset` or `!override`.
pub(super) fn clear(base: &mut Value, later: &Value) {
    let (Value::Mapping(base), Value::Mapping(later)) = (base, later) else { return };
    for (key, value) in later {
        if matches!(value, Value::Tagged(_)) {
            base.shift_remove(key);
        } else if let Some(inner) = base.get_mut(key) {
            clear(inner, value);
        }
    }
}

/// Removes what has the tag `!reset`, and the tag `!override`.
pub(super) fn untag(value: &mut Value) {
    let is_kept = |value: &Value| !matches!(value, Value::Tagged(tagged) if tagged.tag == "reset");
    match value {
        Value::Tagged(tagged) => {
            *value = std::mem::take(&mut tagged.value);
            untag(value);
        }
        Value::Mapping(entries) => {
            entries.retain(|_, value| is_kept(value));
            entries.values_mut().for_each(untag);
        }
        Value::Sequence(items) => {
            items.retain(is_kept);
            items.iter_mut().for_each(untag);
        }
        _ => {}
    }
}

/// Adds `more` to `base`, which is at `path` of a document: tables are joined, lists continued, and the rest is replaced.
pub(super) fn merge(base: &mut Value, more: Value, path: &[&str]) {
    let is_replaced = matches!(
        path,
        ["services", _, "command" | "entrypoint"]
            | ["services", _, "healthcheck", "test"]
            | ["services", _, "environment" | "volumes" | "secrets" | "configs" | "env_file", _]
            | ["services", _, "build", "args", _]
    );
    match (base, more) {
        (base, more) if is_replaced => *base = more,
        (Value::Mapping(entries), Value::Mapping(more)) => {
            for (key, value) in more {
                match entries.get_mut(&key) {
                    Some(known) => merge(known, value, &[path, &[key.as_str().unwrap_or_default()]].concat()),
                    None => drop(entries.insert(key, value)),
                }
            }
        }
        (Value::Sequence(items), Value::Sequence(more)) => {
            let mut known: yaml_serde::Mapping =
                items.iter().map(|item| (item.clone(), Value::Null)).collect();
            items.extend(more.into_iter().filter(|item| known.insert(item.clone(), Value::Null).is_none()));
        }
        (_, Value::Null) => {}
        (base, more) => *base = more,
    }
}

//! Reads tables that change some fields of a struct with defaults. It works for any struct, so new fields of
//! the network or the disk need no code here.

use crate::diagnostics::Diagnostic;
use crate::section::Section;
use crate::value::{self, Wrong};
use serde::{Serialize, de::DeserializeOwned};
use sim::plan::{DiskPlan, NetworkPlan};
use toml::de::DeValue;

/// A part of a plan that a table can change.
pub(crate) trait Part: Default + Serialize + DeserializeOwned {
    /// All its keys with their defaults.
    fn defaults() -> toml::Table;
}

impl Part for NetworkPlan {
    /// Plans have `drain-after-retransmissions` only if it is set.
    fn defaults() -> toml::Table {
        let mut defaults = written(Self::default());
        defaults.insert("drain-after-retransmissions".to_owned(), false.into());
        defaults
    }
}

impl Part for DiskPlan {
    /// Plans have `warm` only if it is set.
    fn defaults() -> toml::Table {
        let mut defaults = written(Self::default());
        defaults.insert("warm".to_owned(), "0s".into());
        defaults
    }
}

fn written(part: impl Serialize) -> toml::Table {
    toml::Table::try_from(part).expect("a plan's part is a table")
}

/// The least and the greatest value of the number called `key`.
pub(crate) fn bounds(key: &str) -> (u64, u64) {
    match key {
        "slow-tail" => (0, 1),
        "jitter" => (0, 1_000_000),
        // As `tcp_syn_linear_timeouts`.
        "syn-linear-timeouts" => (0, 127),
        _ if key.contains("bytes") => (1, 1 << 50),
        _ => (1, 1 << 30),
    }
}

/// The defaults of `T` with the changes in `section`. With `complete`, every field is required. `None` if a
/// field is invalid.
pub(crate) fn overlay<T: Part>(section: &Section<'_>, complete: bool) -> Option<T> {
    let defaults = T::defaults();
    let mut table = defaults.clone();
    let mut whole = true;
    for (key, default) in &defaults {
        if section.raw(key).is_some() {
            match section.get(key, |value| read(key, default, value)) {
                Some(value) => drop(table.insert(key.clone(), value.into_inner())),
                None => whole = false,
            }
        } else if complete && !is_optional::<T>(&defaults, key) {
            section.missing(key, &format!("{key} = {default}"));
            whole = false;
        }
    }
    section.finish();
    if !whole {
        return None;
    }
    let part = table.try_into();
    part.map_err(|error| {
        let place = section.place.clone().unwrap_or_default();
        section.log.push(Diagnostic::new(place, "a value is not possible", error.message().to_owned()));
    })
    .ok()
}

/// Whether a complete part may lack `key`, as plans from before that key do.
fn is_optional<T: DeserializeOwned>(defaults: &toml::Table, key: &str) -> bool {
    let mut without = defaults.clone();
    without.remove(key);
    without.try_into::<T>().is_ok()
}

/// Reads `value` for a field with this default.
fn read(key: &str, default: &toml::Value, value: &DeValue<'_>) -> Result<toml::Value, Wrong> {
    let (least, most) = bounds(key);
    Ok(match default {
        toml::Value::String(_) => {
            let length = value::duration(0, value::DURATION_MAX_NS)(value)?;
            toml::Value::String(sim::duration_text::format(length))
        }
        #[expect(clippy::cast_precision_loss, reason = "small bounds")]
        toml::Value::Float(_) => toml::Value::Float(value::number(least as f64, most as f64)(value)?),
        toml::Value::Integer(_) => {
            let number = if key.contains("bytes") {
                value::bytes(least, most)(value)?
            } else {
                value::whole(least, most)(value)?
            };
            toml::Value::Integer(i64::try_from(number).expect("at most 2^50"))
        }
        toml::Value::Boolean(_) => toml::Value::Boolean(value::flag(value)?),
        other => return Err(Wrong::expected(format!("a value such as `{other}`"))),
    })
}

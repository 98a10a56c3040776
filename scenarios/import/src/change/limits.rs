//! The settings that differ between two configurations of a server, and which of them tighten a limit.
//!
//! Flags, variables and files all write a name before its value, so a setting that moves between them stays the same.

use std::collections::BTreeSet;

/// How a word begins in the name of a limit on sizes, counts or ages.
const OF_LIMITS: [&str; 6] = ["max", "limit", "quota", "retention", "ttl", "expir"];

/// A word of a configuration after which the versions have different ones.
pub(super) struct Changed {
    /// In lower case, with hyphens.
    pub(super) name: String,
    /// The old and the new ones.
    pub(super) values: [BTreeSet<String>; 2],
}

/// Each word with the next one in its line.
fn pairs(text: &str) -> BTreeSet<(String, String)> {
    let mut all = BTreeSet::new();
    for line in text.to_lowercase().lines() {
        let words = line.split(|sign: char| sign.is_whitespace() || "=:,;{}\"'".contains(sign));
        let words = Vec::from_iter(words.filter(|word| !word.is_empty()));
        // A flag is no value.
        let named = words.windows(2).filter(|pair| !pair[0].contains('/') && !pair[1].starts_with("--"));
        let name = |word: &str| word.trim_start_matches('-').replace(['_', '.'], "-");
        all.extend(named.map(|pair| (name(pair[0]), pair[1].to_owned())));
    }
    all
}

/// Those of the old and the new of the `texts`.
pub(super) fn changed(texts: &[String; 2]) -> Vec<Changed> {
    let both = texts.each_ref().map(|text| pairs(text));
    let names = BTreeSet::from_iter(both[0].symmetric_difference(&both[1]).map(|(name, _)| name));
    let changed = |name: &String| {
        // A variable has its product's name in front.
        let is_long_for =
            |long: &str, short: &str| long.split_once('-').is_some_and(|(_, rest)| rest == short);
        let is_it = |own: &str| own == name || is_long_for(own, name) || is_long_for(name, own);
        let values = both.each_ref().map(|pairs| {
            BTreeSet::from_iter(pairs.iter().filter(|(own, _)| is_it(own)).map(|(_, value)| value.clone()))
        });
        (values[0] != values[1]).then(|| Changed { name: name.clone(), values })
    };
    names.into_iter().filter_map(changed).collect()
}

/// The number of `value`, and its unit, unless that is one of bytes. Zero and less lift a limit.
fn amount(value: &str) -> Option<(f64, &str)> {
    let (number, unit) = value.split_at(value.find(char::is_alphabetic).unwrap_or(value.len()));
    let number = number.parse().ok().map(|number: f64| if number > 0.0 { number } else { f64::INFINITY })?;
    let prefix = unit.strip_suffix("ib").or(unit.strip_suffix('b'));
    Some(match (0..).zip(["", "k", "m", "g", "t"]).find(|(_, own)| prefix == Some(own)) {
        Some((power, _)) => (number * 1024_f64.powi(power), ""),
        None => (number, unit),
    })
}

impl Changed {
    /// Whether it is about a limit, and doesn't just raise that. Without a value, a limit has a default that isn't known.
    pub(super) fn may_tighten(&self) -> bool {
        let is_limit = self.name.split('-').any(|word| OF_LIMITS.iter().any(|start| word.starts_with(start)));
        let [old, new] = self.values.each_ref().map(|all| all.first().filter(|_| all.len() == 1));
        let is_raised = match [old, new].map(|value| amount(value?)) {
            [Some((old, unit)), Some((new, same))] if unit == same => new >= old,
            [_, new] => new.is_some_and(|(new, _)| new.is_infinite()),
        };
        is_limit && !is_raised
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_counts_unless_it_is_only_raised_or_moved() {
        for (old, new, tightened) in [
            ("redis-server", "redis-server --maxmemory 64mb --hz 5", "maxmemory"),
            ("maxmemory 1gb", "--maxmemory 900MB", "maxmemory"),
            ("maxmemory 0", "maxmemory 1gb", "maxmemory"),
            ("maxmemory-policy noeviction", "maxmemory-policy allkeys-lru", "maxmemory-policy"),
            ("KAFKA_LOG_RETENTION_HOURS=168", "KAFKA_LOG_RETENTION_HOURS=1", "kafka-log-retention-hours"),
            ("jetstream { max_file_store: 8GB }", "jetstream { }", "max-file-store"),
            ("maxmemory 900mb", "maxmemory 1gb", ""),
            ("maxmemory 1gb", "maxmemory 0", ""),
            ("ETCD_MAX_REQUEST_BYTES=1500", "etcd --max-request-bytes=2000", ""),
            ("--maxclients 50 --hz 5", "hz 5\nmaxclients 50", ""),
            ("--dir /srv/max", "--dir /srv/max --hz 5", ""),
        ] {
            let all = changed(&[old, new].map(str::to_owned));
            let names = Vec::from_iter(all.iter().filter(|one| one.may_tighten()).map(|one| &*one.name));
            assert_eq!(names.join(" "), tightened, "{old} -> {new}");
        }
    }
}

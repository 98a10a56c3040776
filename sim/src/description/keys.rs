//! The keys with which a scenario declares what a product's row would say.

use super::map::Map;
use super::{Duty, Failover, Kind};
use crate::stack::{CLUSTER, listed_roles, program_roles};
use std::collections::BTreeMap;

/// The key of a role whose program stays down once it has ended well.
pub const ONCE: &str = "once";
/// The key of a role for its [`Kind`].
pub const KIND: &str = "kind";
/// The key of a role that names its [`Product`](super::Product).
pub const PRODUCT: &str = "product";
/// The key of a role for its [`Duty`].
pub const DUTY: &str = "duty";
/// The key of a role for its [`Failover`].
pub const FAILOVER: &str = "failover";
/// The key of a role for the number of its replicas that may be down at once.
pub const MAY_FAIL: &str = "may-fail";
/// The key of a role whose program ends if it can't reach the others within this time of its start.
pub const GIVES_UP_AFTER: &str = "gives-up-after";

/// Whether a role's program stays down once it has ended well. `key` returns the value of one of the role's keys.
pub fn runs_once<'a>(key: impl Fn(&str) -> &'a str) -> bool {
    key(ONCE) == "true" || matches!(Kind::named(key(KIND)), Some(Kind::Job | Kind::Test))
}

/// The settings of a plan, by role and key.
#[derive(Clone, Copy)]
pub(super) struct Keys<'a>(pub(super) &'a BTreeMap<String, String>);

impl<'a> Keys<'a> {
    /// Empty if it isn't set.
    pub(super) fn get(self, role: &str, key: &str) -> &'a str {
        self.0.get(&format!("{role}.{key}")).map_or("", |value| value.trim())
    }

    /// The roles that `workload.target` lists.
    pub(super) fn targets(self) -> impl Iterator<Item = &'a str> {
        let roles =
            listed_roles(self.get("workload", "target")).filter_map(|target| target.split(':').next());
        roles.filter(|role| !role.is_empty())
    }

    /// Whether one of the `keys` of `role` has the host name of `other`, as `redis://redis-1:6379` has `redis`.
    pub(super) fn names(self, role: &str, keys: &[&str], other: &str) -> bool {
        let is_letter = |letter: char| letter.is_alphanumeric() || letter == '_';
        let has_name = |text: &str| {
            text.match_indices(other).any(|(at, _)| {
                let (before, after) = (&text[..at], &text[at + other.len()..]);
                !before.ends_with(|letter| is_letter(letter) || letter == '-')
                    && !after.starts_with(is_letter)
            })
        };
        role != other && keys.iter().any(|key| has_name(self.get(role, key)))
    }
}

/// Checks that these keys fit each other in `settings`.
///
/// # Errors
/// One that contradicts another, or that would be ignored. A map that can't be read.
pub fn check_keys(settings: &BTreeMap<String, String>) -> Result<(), String> {
    settings.get(Map::KEY).map(|text| Map::parse(text)).transpose()?;
    let keys = Keys(settings);
    let declared =
        |role: &str, key: &str| Some(keys.get(role, key)).filter(|text| !["", "auto"].contains(text));
    let mut of_clusters = BTreeMap::new();
    for role in program_roles(settings) {
        let (kind, ends) = (Kind::named(keys.get(role, KIND)), runs_once(|key| keys.get(role, key)));
        if kind == Some(Kind::Server) && ends {
            return Err(format!("`{role}` has `{ONCE}`, but a server doesn't end: choose another `{KIND}`"));
        }
        if ends && keys.get(role, ONCE) == "false" {
            return Err(format!(
                "`{role}` has `{ONCE} = false`, but a job or a test ends: choose another `{KIND}`"
            ));
        }
        if declared(role, MAY_FAIL).is_some_and(|count| count.parse::<usize>().is_err()) {
            return Err(format!("`{role}.{MAY_FAIL}` must be a number of nodes, such as 1"));
        }
        let is_cache = Duty::named(keys.get(role, DUTY)) == Some(Duty::Cache);
        if is_cache && Failover::named(keys.get(role, FAILOVER)).is_some_and(|it| it != Failover::None) {
            return Err(format!(
                "`{role}` is a cache, so users don't wait for its `{FAILOVER}`: remove one of the two"
            ));
        }
        for key in [DUTY, FAILOVER, MAY_FAIL] {
            let Some(value) = declared(role, key) else { continue };
            if ends || kind == Some(Kind::Client) {
                return Err(format!("`{role}` is no server, so it has no use for `{key}`"));
            }
            let Some(cluster) = Some(keys.get(role, CLUSTER)).filter(|name| !name.is_empty()) else {
                continue;
            };
            let (first, its_value) = *of_clusters.entry((cluster, key)).or_insert((role, value));
            if its_value != value {
                return Err(format!(
                    "`{first}` and `{role}` form the cluster `{cluster}`, so they need the same `{key}`"
                ));
            }
        }
    }
    Ok(())
}

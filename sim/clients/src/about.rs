//! The row of a protocol: all in which its clients differ from others, beside the requests themselves.

use super::leader::Leader;
use super::mix::Repertoire;
use super::reread::Reading;
use super::settings::{Endpoint, Settings};
use super::trouble::Trouble;
use sim::stack::Choice;
use std::pin::Pin;

/// What the replicas hold, once they have answered.
pub(super) type Readings<'a> = Pin<Box<dyn Future<Output = Vec<Reading>> + Send + 'a>>;

/// Why a member isn't healthy, once it has answered.
pub(super) type Health<'a> = Pin<Box<dyn Future<Output = Result<(), Trouble>> + Send + 'a>>;

/// Returns the value of a setting.
pub(super) type Setting<'a> = &'a dyn Fn(&str) -> String;

/// A protocol's properties. Those that laws and the planner need are in its [`Workload`](sim::description::Workload).
pub(super) struct About {
    /// Its name in scenarios, and as the scheme of a URL.
    pub(super) name: &'static str,
    /// The default port.
    pub(super) port: u16,
    /// Whether only one node takes writes, and the others refuse them.
    pub(super) has_one_writer: bool,
    /// Whether several targets are replicas of one store, rather than servers that may each have their own.
    pub(super) is_one_store: bool,
    /// Whether a client can't open a session while the cluster lacks its quorum.
    pub(super) has_sessions: bool,
    /// Whether each key is written only once, unless the scenario says otherwise.
    pub(super) writes_once: bool,
    /// Whether even plain requests need something that clients must make first, such as a topic.
    pub(super) needs_preparation: bool,
    /// Records what the first client knows of the product's promise, before its first request.
    pub(super) begin: Option<fn(&Settings)>,
    /// The settings that only some clients have, and that these use.
    pub(super) settings: &'static [&'static str],
    pub(super) repertoire: &'static Repertoire,
    /// What a seed may draw beside operations and options, given the values of settings.
    pub(super) choices: fn(Setting<'_>) -> Vec<Choice>,
    /// Reads the log or the revisions of each replica in the end. The [agents](super::agent) read keys.
    pub(super) read_replicas: Option<for<'a> fn(&'a Settings) -> Readings<'a>>,
    /// Reads the copies of those logs.
    pub(super) read_copies: Option<for<'a> fn(&'a Settings, &'a [Reading]) -> Readings<'a>>,
    /// How a node says whether it leads.
    pub(super) leader: Option<Leader>,
    /// What an operator asks before the next member may stop, if a greeting doesn't show that a member has caught up.
    pub(super) health: Option<for<'a> fn(&'a Settings, &'a Endpoint) -> Health<'a>>,
}

impl About {
    /// A store of keys whose clients only read and write.
    pub(super) const fn plain(name: &'static str, port: u16) -> Self {
        Self {
            name,
            port,
            has_one_writer: false,
            is_one_store: true,
            has_sessions: false,
            writes_once: false,
            needs_preparation: false,
            begin: None,
            settings: &[],
            repertoire: &Repertoire::PLAIN,
            choices: super::mix::of_keys,
            read_replicas: None,
            read_copies: None,
            leader: None,
            health: None,
        }
    }

    /// A service that may be any application, whose limits are unknown.
    pub(super) const fn of_any_service(name: &'static str, port: u16) -> Self {
        Self { is_one_store: false, choices: |_| Vec::new(), ..Self::plain(name, port) }
    }
}

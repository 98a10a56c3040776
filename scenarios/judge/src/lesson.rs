//! What the run without faults teaches later runs. It becomes part of their plan, so it has no request and no secret.

use crate::requests::vary::Place;
use crate::rules::{Count, Rule};
use invariants::outcomes::Entry;
use serde::{Deserialize, Serialize};
use sim::history::{Digest, Limit};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use users::Api;

/// The setting with the [`Lesson`].
pub(crate) const LEARNED: &str = "workload.learned";

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Lesson {
    /// The operations of the OpenAPI description that work.
    pub(crate) api: Option<Api>,
    /// The other requests of the repository that work.
    #[serde(default, skip_serializing_if = "Collected::is_empty")]
    pub(crate) collected: Collected,
    /// The number of rows by table, after a start at which one replica came first.
    pub(crate) start: BTreeMap<String, usize>,
    pub(crate) steady: Steady,
    /// The operations that depend on what programs remember, which no restore takes back.
    #[serde(default)]
    pub(crate) forgetting: BTreeMap<String, Forgetting>,
    /// Whether no request was repeated for it, so that it lacks the two above.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_draft: bool,
    /// By operation, the damages that its rules permit, each with its table, column or call.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) unpromised: BTreeMap<String, BTreeSet<(String, String)>>,
    /// The kinds of the requests that are refused or fail without faults, each with that status.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) failing: BTreeSet<(String, u16)>,
    /// By experiment.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) focus: BTreeMap<String, Focus>,
    /// In a rehearsal, the IDs of the partial rollouts that fail.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) unsafe_stages: BTreeSet<String>,
}

impl Lesson {
    pub(crate) fn teach(&self, plan: &mut sim::plan::Plan) {
        plan.settings.insert(LEARNED.to_owned(), serde_json::to_string(self).expect("its keys are texts"));
    }
}

/// The requests that a repository shows, beside the description of its front. A port is a published one; `None` is the front.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Collected {
    pub(crate) apis: Vec<(Option<u16>, Api)>,
    pub(crate) leads: Vec<Lead>,
    /// The files and pages that those with an effect are from.
    pub(crate) sources: Vec<String>,
}

impl Collected {
    pub(crate) fn is_empty(&self) -> bool {
        self.apis.is_empty() && self.leads.is_empty()
    }
}

/// Where a request is shown, and the ports that may serve it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Lead {
    pub(crate) origin: Origin,
    pub(crate) ports: Vec<Option<u16>>,
}

/// Each `index` counts the requests of its file or page.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum Origin {
    Example { file: usize, index: usize },
    Form { page: String, index: usize },
}

/// Where a race has failed, or which poison has done harm.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Focus {
    /// For each scene up to its own, the number of earlier ones whose actors work. Later scenes depend on that.
    pub(crate) scenes: Vec<usize>,
    /// The held actor, the key of its step, and how often it has taken that before. Without one, they take turns.
    pub(crate) hold: Option<(usize, String, usize)>,
    /// The damage of a request, in words.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) poison: Option<String>,
}

/// How programs come to forget what they have in memory, the cheapest way first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Forgetting {
    /// Their caches expire in this time.
    Wait(Duration),
    Restart,
    /// All restart at the time of the recording, before `# @after`: logins are valid again, and no timer is due yet.
    Rewind,
}

/// How to make a steady load of the recording.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Steady {
    /// The load begins at the first write of the recording after this request.
    pub(crate) last: Option<Spot>,
    /// The longest that the job of a request takes.
    pub(crate) settling: Duration,
    /// The roles whose data is read.
    pub(crate) stores: BTreeSet<String>,
    pub(crate) writes: Vec<Write>,
    /// The [kinds](crate::requests::kind) of the reads that change nothing.
    pub(crate) reads: BTreeSet<String>,
    /// For each column in which jobs keep a state, all that it has without faults.
    pub(crate) states: Vec<(String, String, BTreeSet<String>)>,
    /// The tables that workers poll.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) queues: BTreeSet<String>,
    /// The kinds of the requests in whose answers a false `ok` or `success` is data.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) data_flags: BTreeSet<String>,
}

/// A request of the recording, in any run: its kind, and how many of that kind have succeeded before.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Spot(pub(crate) String, pub(crate) usize);

/// A request that can be sent again and again.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Write {
    pub(crate) name: String,
    pub(crate) spot: Spot,
    /// Where each repeat gets another text.
    pub(crate) places: Vec<Place>,
    pub(crate) rules: Vec<Rule>,
    /// The kind of a read that shows its text, if no store does.
    pub(crate) view: Option<String>,
    /// The [wording](crate::requests::wording) that all its answers have.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) wording: BTreeSet<u16>,
    /// The values that all its repeats give to new rows and calls, each as often as they do.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) values: Vec<Column>,
    /// What can't be seen of its effects.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) unseen: BTreeSet<String>,
}

/// A short digest of a part, a column or path, and its values in one row or call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Column(u32);

/// Those of `entry`, by their path.
pub(crate) fn columns(Entry { part, fields, .. }: &Entry) -> BTreeMap<String, Column> {
    let mut all = BTreeMap::<String, Column>::new();
    for field @ (path, _) in fields {
        let digest = Digest::of(serde_json::json!([part, field]).to_string().as_bytes()).to_string();
        // A sum doesn't depend on the order of a list.
        let Column(sum) = all.entry(path.clone()).or_insert(Column(0));
        *sum = sum.wrapping_add(u32::from_str_radix(&digest[..8], 16).unwrap_or_default());
    }
    all
}

impl Write {
    pub(crate) fn counts(&self) -> impl Iterator<Item = (&Count, Limit, i64)> {
        self.rules.iter().filter_map(|rule| match rule {
            Rule::Moves { count, limit, amount } => Some((count, *limit, *amount)),
            Rule::Reaches(_) | Rule::Shows { .. } => None,
        })
    }

    pub(crate) fn is_judged(&self) -> bool {
        self.view.is_some()
            || self.rules.iter().any(|rule| !matches!(rule, Rule::Moves { limit: Limit::Any, .. }))
    }
}

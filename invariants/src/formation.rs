//! A member of a cluster that ends before the first request and the first fault is set up wrongly, unless it joins after a restart.
//! That is no verdict on it. Nor is there one on an image if the host's program that stands in for it never starts.

use crate::general::processes::Log;
use crate::names::Names;
use crate::tolerances::LOG_RECENT_NS;
use sim::description::{Work, Workload, runs_once};
use sim::history::{Down, Event, Fact, NodeIndex};
use sim::plan::Plan;
use sim::stack::{CLUSTER, IMAGE, RESTART, is_image_path};
use std::collections::BTreeMap;

/// Watches the start of a plan's clusters.
pub(crate) struct Formation {
    /// Until the start is over.
    members: BTreeMap<NodeIndex, Member>,
    /// The first end of a member that is restarted. It counts only if clients never get to their first request.
    pending: Option<String>,
}

struct Member {
    cluster: String,
    log: Log,
    has_restart_policy: bool,
}

impl Formation {
    pub(crate) fn new(plan: &Plan) -> Self {
        let members = (0..).zip(&plan.nodes).filter_map(|(index, node)| {
            let key = |key: &str| plan.settings.get(&format!("{}.{key}", node.role));
            let cluster = key(CLUSTER).filter(|name| !name.is_empty())?.clone();
            let has_restart_policy =
                key(RESTART).is_some_and(|policy| ["docker", "on-failure"].contains(&policy.as_str()));
            Some((NodeIndex(index), Member { cluster, log: Log::default(), has_restart_policy }))
        });
        Self { members: members.collect(), pending: None }
    }

    /// Whether `node` may end now, and leave its next attempt to join to its restart policy.
    pub(crate) fn may_retry(&self, node: NodeIndex) -> bool {
        self.members.get(&node).is_some_and(|member| member.has_restart_policy)
    }

    /// Why a cluster doesn't form, if `event` shows that.
    pub(crate) fn error(&mut self, event: &Event, names: &Names) -> Option<String> {
        match &event.fact {
            Fact::Submit { .. }
            | Fact::Read { .. }
            | Fact::Write { .. }
            | Fact::Publish { .. }
            | Fact::Transact { .. } => {
                self.members.clear();
                self.pending = None;
            }
            Fact::FaultStart { .. } | Fact::Healed {} | Fact::RunError { .. } | Fact::End { .. } => {
                self.members.clear();
                return self.pending.take();
            }
            Fact::Exit { cause: cause @ (Down::Returned | Down::OutOfMemory) } => {
                let Member { cluster, log, has_restart_policy } = self.members.get(&event.node)?;
                let why = log.why_ended(event.at_ns).filter(|_| *cause == Down::Returned);
                let (node, why) = (names.name(event.node), why.unwrap_or_else(|| cause.to_string()));
                let error = format!("the cluster `{cluster}` doesn't form: {node} ends at its start: {why}");
                if !has_restart_policy || *cause != Down::Returned || log.shows_bug(event.at_ns) {
                    return Some(error);
                }
                self.pending.get_or_insert(error);
            }
            fact => self.members.get_mut(&event.node)?.log.hear(event.at_ns, fact),
        }
        None
    }
}

/// Watches the host's programs that stand in for images, until each has shown that it starts.
pub(crate) struct StandIns {
    unproven: BTreeMap<NodeIndex, StandIn>,
    /// Whether one answer shows that the system does without them, as an application may.
    are_optional: bool,
}

#[derive(Default)]
struct StandIn {
    image: String,
    log: Log,
    /// The start of its process, while that runs.
    booted_ns: Option<u64>,
    /// The end of its first process, and why that ended.
    failure: Option<(u64, String)>,
}

impl StandIns {
    pub(crate) fn new(plan: &Plan) -> Self {
        // The judge of an application starts and stops programs itself, and has its own words for that.
        let work = Workload::of(&plan.settings).work;
        let is_watched = work != Work::Recording;
        let unproven = (0..).zip(&plan.nodes).filter_map(|(index, node)| {
            let key =
                |key: &str| plan.settings.get(&format!("{}.{key}", node.role)).map_or("", String::as_str);
            let image = key(IMAGE).to_owned();
            let stands_in = !image.is_empty() && !is_image_path(&image) && key("digest").is_empty();
            (is_watched && stands_in && !runs_once(key))
                .then(|| (NodeIndex(index), StandIn { image, ..StandIn::default() }))
        });
        Self { unproven: unproven.collect(), are_optional: work == Work::Pages }
    }

    /// When and why a stand-in failed for the first time, if the run ends with `event`, and it never did better.
    pub(crate) fn error(&mut self, event: &Event, names: &Names) -> Option<(u64, String)> {
        // A process has started if it lasts much longer than the first, which may have lacked another server.
        let has_lasted = |own: &StandIn| {
            let lasted = own.failure.as_ref().zip(own.booted_ns);
            lasted.is_some_and(|((failed_ns, _), booted_ns)| {
                event.at_ns - booted_ns > failed_ns + LOG_RECENT_NS
            })
        };
        match &event.fact {
            Fact::Receive { .. } if self.are_optional => self.unproven.clear(),
            Fact::FaultStart { .. } | Fact::Receive { .. } => {
                self.unproven.retain(|_, own| own.failure.is_some())
            }
            Fact::End { .. } => {
                let failed = self.unproven.iter().filter(|(_, own)| !has_lasted(own));
                let ((at_ns, why), node, image) =
                    failed.filter_map(|(node, own)| Some((own.failure.as_ref()?, node, &own.image))).min()?;
                let node = names.name(*node);
                let advice = "`--pull` fetches the image";
                return Some((
                    *at_ns,
                    format!(
                        "{node} never starts with the host's program in place of {image}: {why}; {advice}"
                    ),
                ));
            }
            Fact::Boot { .. } => self.unproven.get_mut(&event.node)?.booted_ns = Some(event.at_ns),
            Fact::Exit { cause } => {
                let own = self.unproven.get_mut(&event.node)?;
                if *cause != Down::Returned && own.failure.is_none() || has_lasted(own) {
                    self.unproven.remove(&event.node);
                } else {
                    let why = own.log.why_ended(event.at_ns).unwrap_or_else(|| cause.to_string());
                    own.failure.get_or_insert((event.at_ns, why));
                    own.booted_ns = None;
                }
            }
            fact => self.unproven.get_mut(&event.node)?.log.hear(event.at_ns, fact),
        }
        None
    }
}

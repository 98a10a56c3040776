//! Workloads that serve only while enough of their pods do.

use crate::objects::Objects;
use crate::state::Cluster;
use crate::way::Stop;
use serde::{Deserialize, Serialize};

/// Workloads that need several pods to serve.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Quorum {
    /// Their roles.
    pub roles: Vec<String>,
    /// The number of pods that they need together.
    pub pods: u32,
    /// Whether the cluster enforces it, since stand-ins know no quorum.
    pub is_enforced: bool,
}

impl Objects {
    /// The quorum that the workload `role` is a part of.
    pub fn quorum_of(&self, role: &str) -> Option<&Quorum> {
        self.quorums.iter().find(|quorum| quorum.roles.iter().any(|other| other == role))
    }

    /// The stops of `way` and their quorums, each with the number of pods that a request needs there.
    pub fn needed(&self, way: &[Stop]) -> Vec<(Stop, u32)> {
        let mut all = Vec::new();
        for stop in way {
            let quorum = self.quorums.iter().find(|quorum| quorum.roles == stop.roles);
            all.extend(quorum.map(|quorum| (Stop { pod: String::new(), ..stop.clone() }, quorum.pods)));
            all.extend((quorum.is_none() || !stop.pod.is_empty()).then(|| (stop.clone(), 1)));
        }
        all
    }
}

impl Cluster {
    pub(crate) fn lacks_quorum(&self, workload: usize) -> bool {
        self.objects.quorum_of(&self.workload(workload).role).is_some_and(|quorum| {
            let members = quorum.roles.iter().filter_map(|role| self.objects.index_of(role));
            quorum.is_enforced && members.map(|member| self.ready(member)).sum::<u32>() < quorum.pods
        })
    }
}

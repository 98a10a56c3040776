//! What a team asks of its system.

use super::answer::{Answer, Outage};
use super::question::Spare;
use super::{SECOND_NS, roles, setting};
use invariants::outage::SHARE_OF_REPLICA;
use invariants::tolerances::{
    CACHE_OUTAGE_NS, FAILOVER_OUTAGE_NS, OUTAGE_FAILED_PERCENT, REPLICA_OUTAGE_NS, RETURN_OUTAGE_NS,
};
use sim::plan::Plan;

/// The limits within which a system survives.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Targets {
    /// Maximum number of confirmed writes that may be lost (recovery point).
    pub data_loss: usize,
    /// Maximum time after a fault until users are served again (recovery time).
    pub back_after_ns: u64,
    /// Maximum length of any outage. Without it, only outages for want of a [`Spare`] part are limited.
    pub errors_for_ns: Option<u64>,
    /// Stores that may lose any data.
    pub caches: Vec<String>,
}

impl Targets {
    /// The targets in the settings and objectives of `plan`.
    pub fn of(plan: &Plan) -> Self {
        let duration = |name| sim::duration_text::parse(setting(plan, name)).ok();
        Self {
            data_loss: setting(plan, "workload.data-loss").parse().unwrap_or(0),
            back_after_ns: duration("workload.back-after")
                .or(plan.objectives.recovery_ns)
                .unwrap_or(60 * SECOND_NS),
            errors_for_ns: plan.objectives.errors_for_ns,
            caches: roles::all(plan).into_iter().filter(|role| role.is_cache).map(|role| role.name).collect(),
        }
    }

    /// Whether `answer` has lost more than it may.
    pub fn is_too_much(&self, answer: &Answer) -> bool {
        let counts = answer.lost.iter().filter(|(store, _)| !self.caches.contains(store));
        counts.map(|(_, count)| count).sum::<usize>() > self.data_loss
    }

    /// Whether `outage` is too long, for a fault that takes only `spare` away if there is one.
    #[expect(clippy::cast_precision_loss, reason = "a share")]
    pub(crate) fn is_too_long(&self, outage: Outage, spare: Option<Spare>) -> bool {
        if let Some(most_ns) = self.errors_for_ns {
            return outage.length_ns > most_ns;
        }
        let most_ns = match spare {
            None => return false,
            Some(Spare::Cache | Spare::Optional) => CACHE_OUTAGE_NS,
            Some(Spare::Replica) => REPLICA_OUTAGE_NS,
            Some(Spare::Member) if (outage.failed as f64) < SHARE_OF_REPLICA * outage.sent as f64 => {
                return false;
            }
            Some(Spare::Primary | Spare::Member) => FAILOVER_OUTAGE_NS,
            Some(Spare::Returned) => RETURN_OUTAGE_NS,
        };
        outage.length_ns > most_ns && outage.failed_percent() >= OUTAGE_FAILED_PERCENT
    }
}

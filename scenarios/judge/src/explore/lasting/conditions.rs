//! What production has and a smoke test lacks: many users, long pauses, large requests, full memory, slow stops and new addresses.
//!
//! Every system fails under some of these, so nothing is graded here. Each experiment only counts which requests are served, and
//! two versions are compared by that.

mod addresses;
mod crowds;
mod eviction;
mod idle;
mod sizes;
mod stops;
mod users;

use super::Report;
use crate::explore::{Lab, Skip};
use crate::strain::Strain;
use crate::study::{Company, Experiment};
use invariants::outcomes::Lasting;
use invariants::release::Release;
use users::Users;

/// The first words of their IDs.
pub const CONDITIONS: [&str; 7] =
    ["crowd", "idle", "sizes", "eviction", "slow-stop", "new-address", "endurance"];

/// About how many requests find out which operations can be repeated.
const OF_LEARNING: u64 = 40;
/// About how many system calls the timers of an idle system make.
const OF_TIMERS: u64 = 200_000;

pub(super) enum Condition {
    Crowd,
    Idle,
    Sizes,
    /// Each with its role.
    Eviction(String),
    SlowStop(String),
    NewAddress,
    Endurance,
}

impl Condition {
    /// Its ID, and its question.
    fn names(&self) -> (String, String) {
        let (id, question) = match self {
            Self::Eviction(store) => {
                return (format!("eviction:{store}"), format!("{store} runs short of memory"));
            }
            Self::SlowStop(role) => {
                return (format!("slow-stop:{role}"), format!("{role} is stopped during slow work"));
            }
            Self::Crowd => ("crowd", "more and more users come while callees are slow"),
            Self::Idle => ("idle", "requests come after a pause"),
            Self::Sizes => ("sizes", "requests have large headers and bodies"),
            Self::NewAddress => ("new-address", "each service moves to another address"),
            Self::Endurance => ("endurance", "many requests come in a row"),
        };
        (id.to_owned(), question.to_owned())
    }
}

impl Lab {
    /// The likeliest to tell two versions apart come first. Only a run that is [compared](crate::COMPARED) has any.
    fn conditions(&self) -> Vec<Condition> {
        if !self.application.is_compared() {
            return Vec::new();
        }
        let mut all = vec![Condition::Crowd, Condition::Idle, Condition::Sizes];
        all.extend(eviction::stores(self).iter().map(|store| Condition::Eviction(store.role().to_owned())));
        all.extend(stops::roles(self).into_iter().map(Condition::SlowStop));
        all.extend((!addresses::callees(self).is_empty()).then_some(Condition::NewAddress));
        all.push(Condition::Endurance);
        all
    }

    pub(super) fn condition(&self, id: &str) -> Option<Condition> {
        self.conditions().into_iter().find(|one| one.names().0 == id)
    }

    pub(super) fn condition_experiments(&self) -> Vec<Experiment> {
        let each = self.usual_request_cost();
        let experiment = |condition: Condition| {
            let own = match condition {
                Condition::Crowd => crowds::requests(&crowds::GROWING) * each,
                Condition::Endurance => crowds::requests(&crowds::LASTING) * each / 2,
                Condition::Idle => OF_TIMERS,
                Condition::SlowStop(_) => self.start.cost,
                Condition::Sizes | Condition::Eviction(_) | Condition::NewAddress => OF_LEARNING * each,
            };
            let (id, question) = condition.names();
            Experiment {
                id,
                question,
                company: Company::Lasting,
                cost: OF_LEARNING * each + own,
                since: Some(Release::V0_9),
                ..Experiment::default()
            }
        };
        self.conditions().into_iter().map(experiment).collect()
    }

    pub(super) async fn under(&self, condition: &Condition) -> Result<Report, Skip> {
        self.is_harmed.set(true);
        let users = Users::learn(self).await?;
        let mut report = Report::new("the recording", Lasting::Repeats, &self.terms.accepted);
        let mut judged = Ok(());
        match condition {
            _ if users.all.is_empty() => judged = Err("no recorded request can be repeated".to_owned()),
            Condition::Crowd => users.in_crowds(&crowds::GROWING).await,
            Condition::Endurance => users.in_crowds(&crowds::LASTING).await,
            Condition::Idle => users.after_pauses().await,
            Condition::Sizes => users.with_large_requests().await,
            Condition::NewAddress => users.with_new_addresses().await,
            Condition::SlowStop(role) => judged = users.during_stops(role).await,
            Condition::Eviction(store) => judged = users.short_of_memory(store).await,
        }
        if let Err(why) = judged {
            report.not_judged(why);
        }
        let tolerances = users.into_rows();
        report
            .comparison
            .story
            .extend(tolerances.iter().filter(|row| row.is_harmed()).map(ToString::to_string));
        report.strain = Some(Strain { tolerances, ..Strain::default() });
        Ok(report)
    }
}

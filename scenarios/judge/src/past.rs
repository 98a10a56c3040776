//! The dates at which a system writes its old data. Its clocks are set back, so no time has to pass.
//!
//! These questions have a past or a future:
//!
//! - After poison that the application has stored, each schedule fires twice.
//! - An interrupted start meets entities that are 400, 20 and 2 days old, and safely on disk. Power is also cut 12 s after the
//!   start.
//! - A crash or power loss under load meets writes that the disk has had for 40 s.
//! - A rehearsal meets rows that are 400, 20 and 2 days old, and each schedule then fires twice, with both versions.

use crate::observe::Application;
use std::time::Duration;

const DAY: Duration = Duration::from_secs(86_400);
/// The ages of old data, the oldest first. They lie between the usual times for which data is kept.
pub(crate) const AGES: [Duration; 3] =
    [DAY.saturating_mul(400), DAY.saturating_mul(20), DAY.saturating_mul(2)];
/// Programs restart for a longer jump, since a scheduler might work through each turn that it has missed.
const JUMP_MAX: Duration = DAY.saturating_mul(30);

/// Such as `20 days old`.
pub(crate) fn words(age: Duration) -> String {
    match age.as_secs() / DAY.as_secs() {
        0 => "minutes old".to_owned(),
        days => format!("{days} days old"),
    }
}

/// The note on a system that is tested without old data.
pub(crate) fn refused(why: &str) -> String {
    format!("the application is tested without its past, since it doesn't work at an earlier date: {why}")
}

impl Application {
    /// Whether running programs can be taken to the date that is this long `ago`.
    pub(crate) fn can_jump_to(&self, ago: Duration) -> bool {
        self.ago.get().checked_sub(ago).is_some_and(|jump| jump <= JUMP_MAX)
    }

    /// Sets all clocks to the date that is this long `ago`.
    pub(crate) fn set_date(&self, ago: Duration) {
        let [new_ns, old_ns] =
            [ago, self.ago.replace(ago)].map(|time| i64::try_from(time.as_nanos()).unwrap_or(i64::MAX));
        self.step_clocks(old_ns - new_ns);
    }
}

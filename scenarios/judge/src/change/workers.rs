//! Decides when a server whose master keeps replacing its workers has failed. The master itself never ends, and each try is costly.
//!
//! A server counts as not started if its worker processes keep failing, even if its master process still listens. After five
//! failures in a row, hogwash pauses it for 30 s, in case it waits for another service, and allows three more tries.

use sim::control;
use sim::history::NodeIndex;
use sim::time::sleep;
use std::time::Duration;

/// The workers that a server may lose in a row at each of its starts. Several may race for a migration.
const PER_START: u32 = 2;
/// The pause before its last tries. Its workers may lack a service that starts beside them.
const PAUSE: Duration = Duration::from_secs(30);
pub(super) const ARE_LOST: &str = "keeps replacing workers that end with an error";

/// Those of one launch.
#[derive(Clone, Copy, Default)]
pub(super) struct Workers {
    /// How many have failed in a row, now and before its pause.
    pub(super) lost: u32,
    pub(super) lost_before_pause: Option<u32>,
}

impl Workers {
    /// Whether more have failed than its first start and these `restarts` explain.
    pub(super) fn keep_failing(self, restarts: u32) -> bool {
        self.lost > self.lost_before_pause.unwrap_or(0) + PER_START * (restarts + 1)
    }

    /// Whether the last tries have failed too.
    pub(super) fn are_given_up(self) -> bool {
        self.lost_before_pause.is_some() && self.keep_failing(0)
    }

    /// Lets the other services go on without its `nodes`, once.
    pub(super) async fn pause_if_failing(&mut self, nodes: &[NodeIndex], restarts: u32) {
        if self.lost_before_pause.is_none() && self.keep_failing(restarts) {
            self.lost_before_pause = Some(self.lost);
            nodes.iter().copied().for_each(control::pause);
            sleep(PAUSE).await;
            nodes.iter().copied().for_each(control::resume);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_is_paused_after_five_failures_in_a_row_and_gets_three_more_tries() {
        let before = |lost| Workers { lost, lost_before_pause: None };
        assert_eq!([4, 5].map(|lost| before(lost).keep_failing(1)), [false, true]);
        assert!(!before(99).are_given_up());
        let after = |lost| Workers { lost, lost_before_pause: Some(5) };
        assert_eq!([7, 8].map(|lost| after(lost).are_given_up()), [false, true]);
    }
}

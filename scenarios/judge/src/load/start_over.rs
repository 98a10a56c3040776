//! A user who is refused starts over: logs in, and makes its things anew. That tells an ended session, a used-up quota or a lost
//! thing from an outage.

use super::Load;
use crate::clock::now;
use crate::lesson::Write;
use crate::requests::{self, Trace, vary};
use decode::{HttpRequest, HttpResponse};
use invariants::outcomes::HIDDEN_ERROR;
use sim::history::Fact;
use sim::time::sleep;
use std::collections::BTreeSet;
use std::io;
use std::rc::{Rc, Weak};
use std::time::Duration;

/// The least time from one start to the next: after one that has failed, and after one that has worked.
const APART: [Duration; 2] = [Duration::from_secs(2), Duration::from_secs(10)];

#[derive(Default)]
pub(super) struct Restarts {
    /// When the last one ended, and whether the service worked.
    last: Option<(Duration, bool)>,
    /// Held by the one under way, which a timeout may cancel.
    under_way: Weak<()>,
    count: u32,
    /// The kinds of request that are refused although it has worked, and haven't succeeded since.
    used_up: BTreeSet<String>,
}

impl Load {
    /// The answer; `None` for a refusal by a service that works.
    pub(super) async fn ask_or_start_over(
        &self,
        request: &HttpRequest,
        write: Option<&Write>,
    ) -> io::Result<Option<HttpResponse>> {
        let current = || self.trace.borrow().apply(request);
        let (response, kind) = (self.ask(&current(), write).await?, requests::kind(request));
        if response.status < 400 {
            self.restarts.borrow_mut().used_up.remove(&kind);
        }
        if !is_refusal(&response) {
            return Ok(Some(response));
        } else if response.status == HIDDEN_ERROR && write.is_some() {
            // It may have been done, so only later requests get the new login.
            self.start_over().await;
            return Ok(Some(response));
        } else if self.restarts.borrow().used_up.contains(&kind) && response.status != 401 {
            return Ok(None);
        } else if !self.start_over().await {
            return Ok(Some(response));
        }
        let again = self.ask(&current(), write).await?;
        if response.status == 401 && again.status < 400 {
            self.tell(Fact::LoggedOut {});
        }
        // A user who can't get in again has an outage, and an error inside a success may be one.
        let is_used_up = is_refusal(&again) && ![401, HIDDEN_ERROR].contains(&again.status);
        self.restarts.borrow_mut().used_up.extend(is_used_up.then_some(kind));
        Ok((!is_used_up).then_some(again))
    }

    /// Sends the requests before the load again, unless that has just been done. Returns whether the service works.
    async fn start_over(&self) -> bool {
        while self.restarts.borrow().under_way.strong_count() > 0 {
            sleep(APART[0] / 100).await;
        }
        let last = self.restarts.borrow().last;
        if let Some((_, works)) = last.filter(|(ended, works)| now() < *ended + APART[usize::from(*works)]) {
            return works;
        }
        let under_way = Rc::new(());
        let turn = {
            let mut restarts = self.restarts.borrow_mut();
            (restarts.under_way, restarts.count) = (Rc::downgrade(&under_way), restarts.count + 1);
            10_000 * restarts.count
        };
        self.round.borrow_mut().has_others = true;
        let (mut trace, mut usual, mut has_written) = (Trace::default(), 0, false);
        for (index, exchange) in self.exchanges.iter().enumerate() {
            let request = trace.apply(&vary::varied(&exchange.request, &[], turn));
            let write = self.writes.iter().find(|(own, _)| *own == index).map(|(_, write)| write);
            match self.ask(&request, write).await {
                Ok(live) if live.status == exchange.response.status => {
                    trace.learn(&exchange.request, &exchange.response, &live);
                    usual += 1;
                    has_written |= write.is_some();
                }
                Ok(live) if live.status < 500 => {}
                _ => {
                    (usual, has_written) = (0, false);
                    break;
                }
            }
        }
        let has_new_things = 2 * usual >= self.exchanges.len();
        if has_new_things {
            self.trace.replace(trace.into());
        }
        // Things with unique names can't be made again, but a service that still takes a write of the load isn't down.
        let works = has_new_things || has_written;
        self.restarts.borrow_mut().last = Some((now(), works));
        works
    }
}

/// A timeout or a rate limit is a failure of the service.
fn is_refusal(response: &HttpResponse) -> bool {
    (400..500).contains(&response.status) && !matches!(response.status, 408 | 429 | 499)
}

//! An idempotency key that a fault has left "in progress". If it stays so, no retry ever gets through.

use crate::aim::Aim;
use crate::app::{nanos, now_ns};
use crate::round::{Round, Sent, Users, until_expired};
use crate::script::Script;
use crate::things;
use sim::history::{Fact, Manner};
use sim::time::sleep;
use std::collections::BTreeSet;
use std::time::Duration;
use users::Response;

const PAUSE: Duration = Duration::from_secs(32);

impl Script<'_> {
    /// Goes on to retry a request that has got no result, while it is said to be in progress. Returns whether that ends.
    pub(crate) async fn is_key_released(&self, aim: &Aim, sent: Sent) -> Result<bool, String> {
        let users @ Users { app, learned, .. } = self.users;
        let end_ns = now_ns() + nanos(until_expired(app.settings.within));
        let answer = loop {
            let answer = app.submit(&learned.api, &sent.draft).await;
            if !answer.as_ref().is_ok_and(is_in_progress) {
                things::settle(app, learned, aim.index).await;
                return Ok(true);
            }
            if now_ns() >= end_ns {
                break answer;
            }
            sleep(PAUSE.min(Duration::from_nanos(end_ns - now_ns()))).await;
        };
        let all = [Sent { id: self.next_id(), ..sent }];
        let before = self.begin(aim, Manner::Served, &all).await?;
        users.tell(Fact::Strike { what: "a fault has left its idempotency key in use".to_owned() });
        users.tell(Fact::Submit { id: all[0].id, attempt: 2 });
        users.answered(all[0].id, 2, &answer, &learned.api.operations[aim.index], false);
        let round = Round::counting(before, all.into(), BTreeSet::new());
        Ok(users.end(&round, Duration::ZERO, true).await.is_some_and(|(_, is_right)| is_right))
    }
}

fn is_in_progress(response: &Response) -> bool {
    let text = String::from_utf8_lossy(&response.body).to_lowercase().replace(['_', '-'], " ");
    matches!(response.status, 409 | 423 | 425)
        && ["in progress", "in flight", "processing", "being processed"]
            .iter()
            .any(|words| text.contains(words))
}

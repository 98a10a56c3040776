//! Another service refuses a job's call for good, as it does a card without funds.

use crate::aim::Aim;
use crate::round::{Round, Users};
use crate::script::{Script, USUAL};
use crate::strike::answer_for_callee;
use crate::things;
use crate::trap::Prey;
use futures_util::future::select;
use sim::history::{Fact, Manner};
use sim::time::sleep;
use std::collections::BTreeSet;
use std::pin::pin;
use std::time::Duration;

const DECLINED: &[u8] =
    b"HTTP/1.1 422 Unprocessable Entity\r\ncontent-type: application/json\r\ncontent-length: 20\r\n\
    connection: close\r\n\r\n{\"error\":\"declined\"}";
/// How long an application gets to give such a request up.
const GIVING_UP: Duration = Duration::from_secs(20);
/// The number of further requests that are declined: more than usual workers have threads.
const CROWD: usize = 8;

impl Script<'_> {
    /// The callee of step `at` declines some requests. If one is stored as failed, it must be taken back. Later ones must be done.
    pub(crate) async fn declined(&self, aim: &Aim, at: usize) -> Result<bool, String> {
        let users = self.users;
        let decline = async {
            loop {
                users
                    .caught(GIVING_UP)
                    .await
                    .into_iter()
                    .for_each(|caught| answer_for_callee(caught, DECLINED));
            }
        };
        let result = select(pin!(self.while_declined(aim, at)), pin!(decline)).await.factor_first().0;
        users.open_trap();
        // Jobs that are still tried again now succeed.
        users.app.until_quiet(GIVING_UP).await;
        result
    }

    async fn while_declined(&self, aim: &Aim, at: usize) -> Result<bool, String> {
        let users @ Users { app, learned, .. } = self.users;
        let step = &learned.behaviours[aim.index].path[at];
        // Their things come first, since these may need the same call.
        let crowd = things::parents(app, learned, aim.index, USUAL.1, CROWD).await?;
        let (mut first, mut last) =
            ([self.fresh(aim.index, USUAL).await?], [self.fresh(aim.index, USUAL).await?]);
        let takes_new = |is_taking: bool| app.traffic.borrow_mut().trap.takes_new = is_taking;
        let before = self.begin(aim, Manner::Struck, &first).await?;
        users.set_trap(Some(Prey::Repeats(step.key.clone(), BTreeSet::new())));
        takes_new(true);
        self.send(&mut first[0], false).await;
        sleep(GIVING_UP).await;
        if !matches!(&app.traffic.borrow().trap.prey, Some(Prey::Repeats(_, known)) if !known.is_empty()) {
            return Ok(self.end(aim, Round::thorough(before, first.into())).await);
        }
        users.tell(Fact::Strike { what: format!("{} declines {} for good", step.to, step.words) });
        let round = Round::thorough(before, first.into());
        // An application may also try again for ever, or do without the call.
        let is_given_up = !users.given_up(&round, &app.state(false).await?).0.is_empty();
        if is_given_up && !self.end(aim, round).await {
            return Ok(false);
        }
        for parents in crowd {
            drop(things::send(app, learned, aim.index, parents, USUAL.1).await);
        }
        sleep(GIVING_UP).await;
        takes_new(false);
        let before = self.begin(aim, Manner::Later, &last).await?;
        users.tell(Fact::Strike {
            what: format!("{} has declined {} of earlier requests", step.to, step.words),
        });
        self.send(&mut last[0], false).await;
        // The earlier requests may still move the totals, so only its own text and reads judge it.
        Ok(self
            .end(aim, Round { counts: Some(BTreeSet::new()), ..Round::thorough(before, last.into()) })
            .await)
    }
}

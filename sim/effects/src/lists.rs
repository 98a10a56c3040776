//! Requests with two items: the sides of a transfer, or two products in the list of an order, of which learning sends only one.

use crate::aim::Aim;
use crate::app::{Draft, brief};
use crate::round::{Round, Sent, Users};
use crate::rules::Rule;
use crate::script::{Script, USUAL};
use crate::things;
use crate::trap::Prey;
use futures_util::future::{join_all, select};
use serde_json::Value;
use sim::history::{Fact, Limit, Manner};
use std::pin::pin;
use std::time::Duration;
use users::{Numbers, Thing};

/// The delay of each message to the database, so that two transactions take turns.
const TURN: Duration = Duration::from_millis(15);
/// How often each is tried. The order of random IDs, and a connection that is still to be made, can hide a bug once.
const TRIES: usize = 3;

impl Script<'_> {
    /// Requests for the same two things, in opposite orders. Neither may fail at step `at`, if that doesn't happen in one order too.
    pub(crate) async fn crossed(&self, aim: &Aim, at: usize) -> Result<bool, String> {
        let users @ Users { app, learned, .. } = self.users;
        let behaviour = &learned.behaviours[aim.index];
        // A lock on the user would keep the requests of one user apart.
        let mut sender = app.other_user(learned).await.ok();
        // The same pair in turn gives the amounts, since the second request for a thing may have other effects than the first.
        let before = loop {
            let [first, second] = self.pair(aim, sender, true).await?;
            let before = app.state(false).await?;
            self.accepted(&first).await.map_err(|why| format!("a request with two items gets {why}"))?;
            match (self.accepted(&second).await, sender) {
                (Ok(()), _) => break before,
                (Err(_), Some(_)) => sender = None,
                (Err(why), None) => return Err(format!("a second request for two items gets {why}")),
            }
            things::settle(app, learned, aim.index).await;
        };
        things::settle(app, learned, aim.index).await;
        let (after, operation) = (app.state(false).await?, format!("{} with two items", aim.operation));
        for rule in &behaviour.rules {
            let Rule::Moves { count, limit, .. } = rule else { continue };
            let (effect, both) = (count.to_string(), count.between(&before, &after));
            // Opposite transfers cancel each other, which says nothing about one of them.
            let limit = if both % 2 == 0 && both != 0 { *limit } else { Limit::Any };
            users.tell(Fact::Rule { operation: operation.clone(), effect, limit, amount: both / 2 });
        }
        let link = || Prey::Link(behaviour.path[at].from.clone(), behaviour.path[at].to.clone());
        let alike = self.pair(aim, sender, false).await?;
        for answer in self.in_step(link(), join_all(alike.iter().map(|draft| self.accepted(draft)))).await {
            answer.map_err(|why| format!("even with their items in one order, a request gets {why}"))?;
        }
        things::settle(app, learned, aim.index).await;
        for _ in 0..TRIES {
            let mut all = self.pair(aim, sender, true).await?.map(|draft| self.counted(draft));
            let before = self.begin(aim, Manner::Served, &[]).await?;
            all.iter()
                .for_each(|sent| users.tell(Fact::Perform { id: sent.id, operation: operation.clone() }));
            self.in_step(link(), join_all(all.iter_mut().map(|sent| self.send(sent, false)))).await;
            if !self
                .end(aim, Round::counting(before, all.into(), users.counts([aim.index].into_iter())))
                .await
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// A request whose second item is scarce. If it is refused, its first item must have no effect either.
    pub(crate) async fn partly_refused(&self, aim: &Aim) -> Result<bool, String> {
        let users @ Users { app, learned, .. } = self.users;
        let operation = &learned.api.operations[aim.index];
        let [usual, _] = self.pair(aim, None, false).await?;
        self.accepted(&usual).await.map_err(|why| format!("a request with two items gets {why}"))?;
        things::settle(app, learned, aim.index).await;
        for _ in 0..TRIES {
            let plenty = self.parents(aim.index, USUAL.1).await?;
            let scarce = self.parents(aim.index, Numbers::Scarce).await?;
            let (sent, before) =
                (self.counted(self.with_both(aim, [&plenty, &scarce])?), app.state(false).await?);
            let answer = app.submit(&learned.api, &sent.draft).await;
            if !answer.as_ref().is_ok_and(|response| matches!(response.status, 400..=428)) {
                things::settle(app, learned, aim.index).await;
                return Err("a request for more than there is isn't refused".to_owned());
            }
            users.begin(Manner::Later, &aim.id);
            users.perform(&sent);
            users.tell(Fact::Strike { what: "there isn't enough of its second item".to_owned() });
            users.tell(Fact::Submit { id: sent.id, attempt: 1 });
            users.answered(sent.id, 1, &answer, operation, false);
            if !self
                .end(aim, Round::counting(before, vec![sent], users.counts([aim.index].into_iter())))
                .await
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Two requests for the same two new things, the second by `sender`.
    async fn pair(&self, aim: &Aim, sender: Option<usize>, is_crossed: bool) -> Result<[Draft; 2], String> {
        let Users { app, learned, .. } = self.users;
        let one = self.parents(aim.index, USUAL.1).await?;
        if !learned.api.operations[aim.index].lists_things() {
            let draft = |parents| app.draft(&learned.api, aim.index, parents, app.new_mark(), USUAL);
            let mut other = one.clone();
            other.rotate_left(is_crossed.into());
            return Ok([draft(one), Draft { sender, ..draft(other) }]);
        }
        let other = self.parents(aim.index, USUAL.1).await?;
        let second = if is_crossed { [&other, &one] } else { [&one, &other] };
        Ok([self.with_both(aim, [&one, &other])?, Draft { sender, ..self.with_both(aim, second)? }])
    }

    /// A request for the first of these things, whose list also has the item of the second.
    fn with_both(&self, aim: &Aim, things: [&Vec<Thing>; 2]) -> Result<Draft, String> {
        let Users { app, learned, .. } = self.users;
        let drafts =
            things.map(|parents| app.draft(&learned.api, aim.index, parents.clone(), app.new_mark(), USUAL));
        let [mut body, other] =
            drafts.each_ref().map(|draft| serde_json::from_slice(&draft.request.body).unwrap_or_default());
        if !join_lists(&mut body, &other) {
            return Err("users have only one item for its list".to_owned());
        }
        let [mut draft, _] = drafts;
        draft.request.body = body.to_string().into_bytes();
        Ok(draft)
    }

    fn counted(&self, draft: Draft) -> Sent {
        Sent { id: self.next_id(), draft, views: Vec::new(), thing: None, is_only_counted: true }
    }

    /// Sends `draft` outside any round. An error is its answer.
    async fn accepted(&self, draft: &Draft) -> Result<(), String> {
        let Users { app, learned, .. } = self.users;
        let response = app.submit(&learned.api, draft).await.map_err(|error| error.to_string())?;
        learned.api.operations[draft.operation]
            .accepts(&response)
            .then_some(())
            .ok_or_else(|| brief(&response))
    }

    /// Runs `requests` while each message on `link` waits for a turn.
    async fn in_step<T>(&self, link: Prey, requests: impl Future<Output = T>) -> T {
        self.users.set_trap(Some(link));
        let delays = async {
            self.users.delay_writes(|_| TURN).await;
            std::future::pending().await
        };
        let result = select(pin!(requests), pin!(delays)).await.factor_first().0;
        self.users.open_trap();
        result
    }
}

/// Adds to each list in `body` the items of that in `other`, if they differ. Returns whether any do.
fn join_lists(body: &mut Value, other: &Value) -> bool {
    match (body, other) {
        (Value::Array(items), Value::Array(others)) if items != others => {
            items.extend(others.iter().cloned());
            true
        }
        (Value::Object(fields), _) => {
            let joined = fields.iter_mut().map(|(name, value)| usize::from(join_lists(value, &other[name])));
            joined.sum::<usize>() > 0
        }
        _ => false,
    }
}

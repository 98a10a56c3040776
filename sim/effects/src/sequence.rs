//! Requests that follow others for the same things, without a fault.

use crate::aim::{Aim, BURST};
use crate::app::TIMEOUT;
use crate::round::{Round, Users};
use crate::rules::Count;
use crate::script::{Script, USUAL};
use crate::state::State;
use crate::views::{self, ABSENT};
use crate::{inputs, things};
use sim::history::{Fact, Id, Manner};
use sim::time::sleep;
use std::collections::BTreeSet;
use users::{Numbers, Request, Thing};

/// How many requests of an operation are refused, so that each replica gets one.
const REFUSALS: usize = 4;
/// They are repeated up to this number, at which two usual pools have run dry if each refusal keeps its connection.
const REFUSED_MOST: usize = 2 * BURST;

impl Script<'_> {
    /// A second request for the same things. Only its calls with new content are judged: their receiver must not take them for retries.
    pub(crate) async fn again(&self, aim: &Aim) -> Result<bool, String> {
        let Users { app, learned, .. } = self.users;
        let parents = self.parents(aim.index, Numbers::Usual).await?;
        things::make_among(app, learned, aim.index, &mut parents.clone()).await?;
        let mut all = [self.request(aim.index, parents, app.new_mark(), USUAL).await?];
        let before = self.begin(aim, Manner::Later, &all).await?;
        self.send(&mut all[0], false).await;
        things::settle(app, learned, aim.index).await;
        let after = app.state(false).await?;
        let distinct = |state: &State, kind: &String| state.calls.get(kind).map_or(0, |calls| calls.distinct);
        let is_new = |count: &Count| matches!(count, Count::Calls(kind) if distinct(&after, kind) > distinct(&before, kind));
        let counts = self.users.counts([aim.index].into_iter()).into_iter().filter(is_new).collect();
        Ok(self.end(aim, Round::counting(before, all.into(), counts)).await)
    }

    /// An update, before and after which each replica gets a request of `user` for the same thing.
    pub(crate) async fn followed(&self, aim: &Aim, user: usize) -> Result<bool, String> {
        let Users { app, learned, .. } = self.users;
        let parents = self.parents(user, Numbers::Usual).await?;
        drop(self.answers(aim, user, &parents, Id::new(0, 0)).await);
        let own = things::parents_among(app, learned, aim.index, &mut parents.clone()).await?;
        let mut all = [self.request(aim.index, own, app.new_mark(), USUAL).await?];
        let before = self.begin(aim, Manner::Later, &all).await?;
        self.send(&mut all[0], false).await;
        things::settle(app, learned, aim.index).await;
        let mut facts = self.answers(aim, user, &parents, all[0].id).await;
        if facts.iter().any(|fact| matches!(fact, Fact::Shown { found, learned, .. } if found != learned)) {
            // A cache may keep the old values for a while.
            sleep(app.settings.within).await;
            facts = self.answers(aim, user, &parents, all[0].id).await;
        }
        facts.into_iter().for_each(|fact| self.users.tell(fact));
        let round = Round::counting(before, all.into(), BTreeSet::new());
        Ok(self
            .users
            .end(&round, std::time::Duration::ZERO, true)
            .await
            .is_some_and(|(_, is_right)| is_right))
    }

    /// What each replica answers to `user`, in the fields that the update `id` of `aim` changes.
    async fn answers(&self, aim: &Aim, user: usize, parents: &[Thing], id: Id) -> Vec<Fact> {
        let Users { app, learned, .. } = self.users;
        let (behaviour, name) = (&learned.behaviours[user], &learned.api.operations[user].name);
        let is_server =
            |(role, _): &&(String, u16)| behaviour.path.first().is_some_and(|step| step.from == *role);
        let mut facts = Vec::new();
        for replica in views::replicas(app, learned.servers.values().find(is_server)) {
            let Some(answer) = inputs::answer(app, learned, user, parents, replica.as_ref()).await else {
                continue;
            };
            let replica = views::replica_name(app, replica);
            let fields = behaviour
                .inputs
                .iter()
                .filter(|input| input.update == aim.index)
                .flat_map(|input| &input.fields);
            for (field, (old, new)) in fields {
                let found = answer.get(field).map_or(ABSENT, String::as_str);
                // Any other value depends on more than the update.
                facts.extend((found == old || found == new).then(|| Fact::Shown {
                    id,
                    view: format!("{name} {field}"),
                    replica: replica.clone(),
                    found: found.to_owned(),
                    learned: new.clone(),
                    before: old.clone(),
                }));
            }
        }
        things::settle(app, learned, user).await;
        facts
    }

    /// A request that undoes its parent, after an `update` of what that was made from. It must take back what was done then.
    pub(crate) async fn after_update(&self, aim: &Aim, update: usize) -> Result<bool, String> {
        let Users { app, learned, .. } = self.users;
        let parents = self.parents(aim.index, Numbers::Usual).await?;
        things::make_among(app, learned, update, &mut things::with_ancestors(&parents)).await?;
        let counts = learned.undone(aim.index, parents[0].operation);
        let mut all = [self.request(aim.index, parents, app.new_mark(), USUAL).await?];
        let before = self.begin(aim, Manner::Later, &all).await?;
        self.send(&mut all[0], false).await;
        Ok(self.end(aim, Round::counting(before, all.into(), counts)).await)
    }

    /// A request that undoes its parent, with one repeat at once and one after its job. It must undo it once.
    pub(crate) async fn repeated(&self, aim: &Aim) -> Result<bool, String> {
        let Users { app, learned, .. } = self.users;
        let mut all = [self.fresh(aim.index, USUAL).await?];
        let parents = all[0].draft.parents.clone();
        let before = self.begin(aim, Manner::Later, &all).await?;
        self.send(&mut all[0], false).await;
        for _ in 0..2 {
            drop(things::send(app, learned, aim.index, parents.clone(), USUAL.1).await);
            things::settle(app, learned, aim.index).await;
        }
        let counts = learned.undone(aim.index, parents[0].operation);
        Ok(self.end(aim, Round::counting(before, all.into(), counts)).await)
    }

    /// Requests that will be refused, since equal ones have been accepted.
    pub(crate) async fn refusals(&self) -> Result<Vec<Request>, String> {
        let Users { app, learned, .. } = self.users;
        let mut requests = Vec::new();
        for operation in learned.refusable() {
            // Each has things of its own, since one that keeps a lock would make the others fail instead.
            for parents in things::parents(app, learned, operation, Numbers::Usual, REFUSALS).await? {
                let mark = app.new_mark();
                let draft =
                    || app.draft(&learned.api, operation, parents.clone(), mark.clone(), USUAL).request;
                drop(app.ask(&learned.api, &draft(), TIMEOUT).await);
                requests.push(draft());
            }
            things::settle(app, learned, operation).await;
        }
        Ok(requests)
    }

    /// Sends `requests`, and returns the state after them. It is read without the application, whose connections stay as they are.
    pub(crate) async fn refuse(&self, requests: &[Request]) -> Result<State, String> {
        for (number, request) in requests.iter().cycle().take(requests.len().max(REFUSED_MOST)).enumerate() {
            let answer = self.users.app.ask(&self.users.learned.api, request, TIMEOUT).await;
            // A rate limit would refuse the request that is judged too.
            if answer.as_ref().is_ok_and(|response| response.status == 429) {
                sleep(self.users.app.settings.within).await;
                break;
            }
            if number >= requests.len() && !answer.is_ok_and(|response| (400..500).contains(&response.status))
            {
                break;
            }
        }
        self.users.app.state(false).await
    }
}

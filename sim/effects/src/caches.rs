//! Reads that come before a request must not change what reads show after it, and no read may need its cache.
//!
//! Learning reads each thing before its request, so it takes a cache that nothing invalidates for the rule.

use crate::aim::Aim;
use crate::app::{Draft, Failed, TIMEOUT, persist};
use crate::round::{Round, Sent, Users, until_expired};
use crate::script::{Script, USUAL};
use crate::things;
use crate::traffic::Step;
use crate::trap::Prey;
use crate::views::{self, Fields, View};
use futures_util::future::{join, select};
use sim::history::{Fact, Manner, Then};
use sim::net::tap;
use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::time::Duration;

/// How long a read's write to its cache is held: longer than a request takes, and shorter than usual timeouts.
const LATE_FILL: Duration = Duration::from_millis(150);

impl Script<'_> {
    /// A request for things that were read before. With `late`, only by the read with the first index, whose step with the
    /// second index comes after the request.
    pub(crate) async fn after_reads(&self, aim: &Aim, late: Option<(usize, usize)>) -> Result<bool, String> {
        let (users, app, learned) = (self.users, &self.users.app, &self.users.learned);
        // Two neighbours differ in what alternates, such as a shard.
        let earlier = [self.unread(aim.index).await?, self.unread(aim.index).await?];
        let mut sent = self.with_views(aim.index).await?;
        // Clocks and serial numbers that are equal in the twins before and after it are so in between, too.
        let mut expected = self.unread(aim.index).await?;
        for (view, fields) in &mut expected {
            fields.retain(|field, value| {
                earlier.iter().all(|twin| twin.get(view).and_then(|twin| twin.get(field)) == Some(value))
            });
        }
        let (mut views, mark) = (std::mem::take(&mut sent.views), sent.draft.mark.clone());
        views.retain(|view| late.is_none_or(|(read, _)| view.name == learned.api.operations[read].name));
        let before = self.begin(aim, Manner::Later, std::slice::from_ref(&sent)).await?;
        if let Some(((read, at), view)) = late.zip(views.first_mut()) {
            let path = &learned.behaviours[read].path;
            users.set_trap(Some(Prey::call(path, at)));
            let between = async {
                if let Some(node) = users.hold_first(LATE_FILL * 8, LATE_FILL).await {
                    let (step, node) = (&path[at], app.name(node));
                    users.tell(Fact::Strike {
                        what: format!("{} of {node} reaches {} late", step.words, step.to),
                    });
                }
                self.send(&mut sent, false).await;
            };
            view.before = join(view.read(app, &learned.api, None, &mark), between).await.0?;
        } else {
            for view in &mut views {
                view.before = self.steady(view, &mark).await?;
            }
            self.send(&mut sent, false).await;
        }
        things::settle(app, learned, aim.index).await;
        if sent.thing.is_some() {
            let mut facts = Vec::new();
            let is_stale =
                |fact: &Fact| matches!(fact, Fact::Shown { found, learned, .. } if found != learned);
            // A cache may keep the old values for a while.
            let is_fresh = async || {
                facts = self.changed(&sent, &views, &expected).await?;
                (!facts.iter().any(is_stale)).then_some(()).ok_or_else(String::new)
            };
            let within = app.settings.within;
            drop(persist(if late.is_some() { until_expired(within) } else { within }, is_fresh).await);
            facts.into_iter().for_each(|fact| users.tell(fact));
        }
        let round = Round::counting(before, vec![sent], BTreeSet::new());
        Ok(users.end(&round, Duration::ZERO, true).await.is_some_and(|(_, is_right)| is_right))
    }

    /// A read that can't reach the callee of step `at`. It must be served, unless reads without a cache fail too, as for a session.
    pub(crate) async fn without_cache(&self, aim: &Aim, at: usize) -> Result<bool, String> {
        let users @ Users { app, learned, .. } = self.users;
        let Step { from, to, .. } = &learned.behaviours[aim.index].path[at];
        let (sent, others) = (self.fresh(aim.index, USUAL).await?, self.uncached_reads(aim, from).await?);
        if others.is_empty() {
            return Err(format!("no other read shows that users can do without {to}"));
        }
        let before = app.state(false).await?;
        let reads = async {
            for other in &others {
                if !app.submit(&learned.api, other).await.is_ok_and(|response| response.is_success()) {
                    return Err(format!("reads without a cache need {to} too"));
                }
            }
            users.begin(Manner::Served, &aim.id);
            users.perform(&sent);
            users.tell(Fact::Strike { what: format!("{from} can't reach {to}") });
            users.tell(Fact::Submit { id: sent.id, attempt: 1 });
            let Failed { kind, detail } = match &app.submit(&learned.api, &sent.draft).await {
                Ok(response) if response.is_success() => {
                    users.tell(Fact::Acknowledge { id: sent.id });
                    users.served(sent.id);
                    return Ok(());
                }
                Ok(response) => response.into(),
                Err(error) => error.into(),
            };
            // The thing exists, so "not found" is a failure too.
            users.tell(Fact::Failure { id: sent.id, kind, then: Then::GiveUp, detail });
            users.tell(Fact::GiveUp { id: sent.id });
            Ok(())
        };
        let resets = async {
            loop {
                users.caught(TIMEOUT).await.into_iter().for_each(|caught| tap::reset(caught.stream));
            }
        };
        users.set_trap(Some(Prey::Link(from.clone(), to.clone())));
        let result = select(pin!(reads), pin!(resets)).await.factor_first().0;
        users.open_trap();
        result?;
        Ok(self.end(aim, Round::counting(before, vec![sent], BTreeSet::new())).await)
    }

    /// Reads without a cache of things that `role` makes. They need a login if the read of `aim` does.
    async fn uncached_reads(&self, aim: &Aim, role: &str) -> Result<Vec<Draft>, String> {
        let Users { app, learned, .. } = self.users;
        let is_public = async |draft: &Draft| {
            app.exchange(&app.front(), &draft.request, TIMEOUT)
                .await
                .is_ok_and(|response| response.is_success())
        };
        let is_made_here =
            |parent: &usize| learned.behaviours[*parent].path.first().is_some_and(|step| step.from == role);
        let (needs_login, mut reads) =
            (!is_public(&self.fresh(aim.index, USUAL).await?.draft).await, Vec::new());
        for (index, operation) in learned.api.operations.iter().enumerate() {
            let mut alike = learned
                .writes()
                .map(|(write, ..)| write)
                .filter(|write| learned.api.operations[*write].path() == operation.path());
            if !operation.is_write
                && (operation.parents.iter().any(is_made_here) || alike.any(|write| is_made_here(&write)))
                && learned.behaviours[index].path.is_empty()
                && let Ok(Sent { draft, .. }) = self.fresh(index, USUAL).await
                && !(needs_login && is_public(&draft).await)
            {
                reads.push(draft);
            }
        }
        Ok(reads)
    }

    /// A request for new things that nobody has read, with the views of these and of their ancestors.
    async fn with_views(&self, operation: usize) -> Result<Sent, String> {
        let (app, api) = (&self.users.app, &self.users.learned.api);
        let parents = self.parents(operation, USUAL.1).await?;
        let mut own = things::with_ancestors(&parents);
        own.retain(|thing| api.operations[thing.operation].is_write);
        let mut views = views::of_parents(api, &own);
        views.retain(|view| !view.is_list);
        let draft = app.draft(api, operation, parents, app.new_mark(), USUAL);
        Ok(Sent { id: self.next_id(), draft, views, thing: None, is_only_counted: false })
    }

    /// What each view shows if it is first read after a request of `operation`.
    async fn unread(&self, operation: usize) -> Result<BTreeMap<String, Fields>, String> {
        let (app, learned) = (&self.users.app, &self.users.learned);
        let Sent { draft, views, .. } = self.with_views(operation).await?;
        let answer = app.ask(&learned.api, &draft.request, TIMEOUT).await;
        if !answer.is_ok_and(|response| learned.api.operations[operation].accepts(&response)) {
            return Err(format!("{} isn't accepted", learned.api.operations[operation].name));
        }
        things::settle(app, learned, operation).await;
        let mut all = BTreeMap::new();
        for view in views {
            all.extend(self.steady(&view, &draft.mark).await?.map(|fields| (view.key, fields)));
        }
        Ok(all)
    }

    /// The fields of `view` that are equal in two reads at each replica.
    async fn steady(&self, view: &View, mark: &str) -> Result<Option<Fields>, String> {
        let (app, learned, mut steady) = (&self.users.app, &self.users.learned, None::<Fields>);
        for replica in view.replicas(app, learned).iter().flat_map(|replica| [replica, replica]) {
            if let Some(fields) = view.read(app, &learned.api, replica.as_ref(), mark).await? {
                steady
                    .get_or_insert_with(|| fields.clone())
                    .retain(|field, value| fields.get(field) == Some(value));
            }
        }
        Ok(steady)
    }

    /// What each replica shows in the fields that `sent` should have changed to the `expected` values.
    async fn changed(
        &self,
        sent: &Sent,
        views: &[View],
        expected: &BTreeMap<String, Fields>,
    ) -> Result<Vec<Fact>, String> {
        let (app, learned, mut facts) = (&self.users.app, &self.users.learned, Vec::new());
        for view in views {
            let Some((before, expected)) = view.before.as_ref().zip(expected.get(&view.key)) else {
                continue;
            };
            for replica in view.replicas(app, learned) {
                let fields = view.read(app, &learned.api, replica.as_ref(), &sent.draft.mark).await?;
                let replica = views::replica_name(app, replica);
                let fact = |(field, found): (String, String)| {
                    let (old, new) = (before.get(&field)?, expected.get(&field)?);
                    // Any other value depends on more than the request.
                    (old != new && (found == *old || found == *new)).then(|| Fact::Shown {
                        id: sent.id,
                        view: format!("{} {field}", view.key),
                        replica: replica.clone(),
                        found,
                        learned: new.clone(),
                        before: old.clone(),
                    })
                };
                facts.extend(fields.into_iter().flatten().filter_map(fact));
            }
        }
        Ok(facts)
    }
}

//! The question `without-cache`. It is no comparison, since under a fault, the oracle lets any read fail.

use crate::explore::scene::{Actor, Scene};
use crate::explore::{Lab, Skip};
use crate::observe::operations::Operation;
use crate::observe::step::{Kind, Step};
use crate::requests;
use futures_util::future::select;
use sim::history::{Fact, FailureKind, Id, Manner, Then};
use sim::net::tap;
use std::collections::BTreeSet;
use std::pin::pin;
use std::time::Duration;

impl Lab {
    /// The step at which a read fills a cache in a store that has jobs too. The outage of that whole store is no finding.
    pub(in crate::explore) fn cache_fill(&self, operation: &Operation) -> Option<&Step> {
        let has_jobs = |role: &String| {
            let mut steps = self.operations.exchanges.iter().flat_map(|exchange| &exchange.path);
            steps.any(|step| step.kind == Kind::Take && step.to == *role)
        };
        let read = Some(self.exchange(operation.exchanges[0])).filter(|exchange| exchange.is_read())?;
        let is_fill =
            |step: &&Step| step.kind == Kind::Message && step.words.starts_with("SET") && !step.is_background;
        read.path.iter().filter(is_fill).find(|step| has_jobs(&step.to))
    }

    /// Records a round with the ID `aim`, in which the read must work without its cache if other reads of stored things do.
    pub(in crate::explore) async fn without_cache(
        &self,
        aim: &str,
        operation: &Operation,
    ) -> Result<(), Skip> {
        let (application, index) = (&self.application, operation.exchanges[0]);
        let Step { from, to, .. } =
            self.cache_fill(operation).ok_or(Skip::NotApplicable("it fills no cache".to_owned()))?;
        let own = self.exchange(index);
        let answer = async |index: usize| {
            requests::answer(application.send(&self.exchange(index).request).await.ok().as_ref())
        };
        let works =
            async |index: usize| answer(index).await.status == Some(self.exchange(index).response.status);
        Scene::new(self, own.before.clone(), vec![Actor::recorded(self, index)]).begin().await?;
        let (mut others, mut names) = (Vec::new(), BTreeSet::from([&operation.name]));
        for (other, read) in self.operations.exchanges.iter().enumerate() {
            let is_uncached = read.is_read() && read.path.iter().all(|step| !step.is_write);
            let is_alike = read.server == own.server
                && ["authorization", "cookie"]
                    .iter()
                    .all(|name| read.request.header(name) == own.request.header(name));
            let name = &self.operations.names[other];
            if is_uncached && is_alike && name.contains('{') && !names.contains(name) && works(other).await {
                names.insert(name);
                others.push(other);
            }
        }
        if others.is_empty() || !works(index).await {
            return Err(Skip::NotApplicable(format!("no other read shows that users can do without {to}")));
        }
        let reads = async {
            for other in others {
                if !works(other).await {
                    return Err(Skip::NotApplicable(format!("reads without a cache need {to} too")));
                }
            }
            Ok(answer(index).await)
        };
        let resets = async {
            loop {
                application
                    .held(Duration::from_secs(1))
                    .await
                    .into_iter()
                    .for_each(|held| tap::reset(held.stream));
            }
        };
        application.wire.borrow_mut().cut = Some((from.clone(), to.clone()));
        let found = select(pin!(reads), pin!(resets)).await.factor_first().0;
        application.clear_breakpoint().into_iter().for_each(|held| tap::reset(held.stream));
        let (found, id) = (found?, Id::new(0, u32::try_from(index).unwrap_or(0)));
        let kind = found.status.map_or(FailureKind::Timeout, |status| FailureKind::Status(status.into()));
        let detail = format!("it gets {} while {from} can't reach {to}, and other reads work", found.words());
        let end = match found.status == Some(own.response.status) {
            true => Fact::Acknowledge { id },
            false => Fact::Failure { id, kind, then: Then::GiveUp, detail },
        };
        let round = Fact::Round { manner: Manner::Served, aim: aim.to_owned() };
        let facts = [
            round,
            Fact::Perform { id, operation: operation.name.clone() },
            end,
            Fact::Quiet { obstacle: String::new() },
        ];
        facts.into_iter().for_each(sim::node::record);
        Ok(())
    }
}

//! All nodes of a store lose power together, at the moment when their file system leaves most zeros. The store must start.

use crate::clock::now;
use crate::explore::aftermath::ordinary::Ordinary;
use crate::explore::aftermath::{Kind, Listed, Report, Stop, harm_in};
use crate::explore::strikes::AWAY;
use crate::explore::{Lab, Skip};
use crate::observe::step::Kind as StepKind;
use invariants::outcomes::Lasting;
use invariants::release::Release;
use sim::control;
use sim::text::counted;
use sim::time::sleep;
use std::collections::BTreeSet;
use std::time::Duration;

/// The writes before the power loss. A store that syncs once a second syncs the first at once.
const WRITES: usize = 3;
/// The time in which a store has done a write.
const ARRIVAL: Duration = Duration::from_millis(20);
const WHY: &str =
    "ext4 leaves such zeros with its default options, since it can store a file's length before its data";

impl Lab {
    /// One for each store that a request writes to.
    pub(in crate::explore) fn listed_zeros(&self, examples: &[usize]) -> Vec<Listed> {
        let mut stores = BTreeSet::new();
        let mut all = Vec::new();
        for index in examples.iter().copied() {
            for step in self.exchange(index).path.iter().filter(|step| step.is_lasting) {
                if step.kind != StepKind::Disk && self.is_to_store(step) && stores.insert(&step.to) {
                    all.push(self.brief(index, Kind::Zeros(step.to.clone()), false));
                }
            }
        }
        all
    }

    pub(in crate::explore) async fn with_zeros(&self, exchange: usize, store: &str) -> Result<Report, Skip> {
        let ordinary = Ordinary::without_witnesses(self, exchange).await?;
        let cause = Lasting::Zeros(store.to_owned());
        let mut report = Report::new(&self.operations.names[exchange], cause, &self.terms.accepted);
        self.is_harmed.set(true);
        ordinary.begin().await?;
        for _ in 0..WRITES {
            ordinary.write_to(store).await.map_err(Stop::into_skip)?;
        }
        let mut watch = ordinary.watch;
        // Other questions ask how the application takes a restart of its store.
        watch.nodes = watch.replicas(store);
        watch.nodes.iter().copied().for_each(control::crash);
        let lost =
            counted(watch.nodes.iter().copied().map(control::zero_unsynced).sum::<u64>(), "unsynced byte");
        watch.fault(format!("{store} loses power with {lost}; what it has appended may come back as zeros"));
        report.comparison.story = vec![format!("{store} loses {lost}")];
        sleep(AWAY).await;
        match harm_in(watch.start(None).await)? {
            Some(mut found) if found.harm.subject == store => {
                found.harm.sentence += &format!("; {WHY}");
                // Earlier releases only warned of it.
                found.since = Some(Release::V0_11);
                report.add(found);
            }
            // The application may be down for its broken connections.
            _ => {
                let read = crate::clock::retry_until(self.terms.within, async || {
                    self.application.snapshot(false).await
                });
                read.await.err().into_iter().for_each(|why| report.not_judged(why));
            }
        }
        Ok(report)
    }
}

impl Ordinary<'_> {
    /// Sends a request, and waits only until it or its job has written to `store`.
    async fn write_to(&self, store: &str) -> Result<(), Stop> {
        let application = &self.lab.application;
        if self.works_only_once() {
            self.restore(&self.lab.exchange(self.exchange).before).await?;
        }
        self.tell(self.exchange, &self.send(self.exchange, &self.request()).await?);
        application.unpark();
        let end = now() + self.scene(self.exchange).quiet();
        let has_written =
            || application.wire.borrow().steps.iter().any(|step| step.is_lasting && step.to == store);
        while !has_written() && now() < end {
            sleep(ARRIVAL).await;
        }
        sleep(ARRIVAL).await;
        Ok(())
    }
}

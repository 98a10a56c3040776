//! What a run may spare if its failures are confirmed by another: reads that show only the stores, and restarts.

use super::Lab;
use super::scene::Scene;
use crate::observe::Application;
use crate::observe::operations::Operations;
use crate::observe::step::Step;
use sim::history::NodeIndex;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

/// By exchange, the tables that a read gets from no cache.
#[derive(Default)]
pub(super) struct UncachedReads(RefCell<BTreeMap<usize, BTreeSet<String>>>);

impl UncachedReads {
    /// The tables that a read asks for each time, and so doesn't keep in memory. None if it asks anything but SQL databases.
    async fn tables(
        &self,
        application: &Application,
        operations: &Operations,
        read: usize,
    ) -> BTreeSet<String> {
        let exchange = &operations.exchanges[read];
        if let Some(known) = self.0.borrow().get(&read) {
            return known.clone();
        }
        let mut tables = BTreeSet::new();
        if exchange.path.iter().all(|step| step.is_sql) && application.restore(&exchange.before).await.is_ok()
        {
            // The first may fill a cache.
            drop(application.send(&exchange.request).await);
            let sent = application.logged();
            drop(application.send(&exchange.request).await);
            tables = operations.access(&application.path(sent, sent), &[]).reads;
        }
        self.0.borrow_mut().insert(read, tables.clone());
        tables
    }
}

impl Lab {
    pub(crate) fn screening(self) -> Self {
        Self { is_screening: true, ..self }
    }

    /// Whether this is the run for lines of code, whose verdicts don't count.
    pub(super) fn only_shows_calls(&self) -> bool {
        self.is_screening && linux::stacks::are_watched()
    }

    /// Whether only the user would notice a crash at `step`. A proxy in between might try another replica.
    pub(super) fn can_stage_crash(&self, step: &Step) -> bool {
        let application = &self.application;
        let is_front = |node: &NodeIndex| {
            let name = &application.deployment.nodes[node.0 as usize].name;
            application.front.addresses.iter().any(|(own, _)| own == name)
        };
        self.is_screening && !step.is_background && application.nodes(&step.from).iter().any(is_front)
    }
}

impl Scene<'_> {
    /// In a screening, leaves out the reads that can differ only if the rows do, which are compared anyway.
    pub(super) async fn spare_reads(&mut self) {
        let (lab, Operations { accesses, catalogue, .. }) = (self.lab, &self.lab.operations);
        if !lab.is_screening
            || lab.only_shows_calls()
            || !lab.application.wire.borrow().undecodable.is_empty()
        {
            return;
        }
        let written =
            BTreeSet::from_iter(self.actors.iter().flat_map(|actor| &accesses[actor.exchange].writes));
        for read in std::mem::take(&mut self.reads) {
            let is_judged = |table: &String| catalogue.get(table).is_some_and(|table| table.caveat.is_none());
            let mut shown = accesses[read].reads.iter().filter(|table| written.contains(table));
            let fresh = lab.uncached.tables(&lab.application, &lab.operations, read).await;
            if fresh.is_empty() || !shown.all(|table| fresh.contains(table) && is_judged(table)) {
                self.reads.push(read);
            }
        }
    }
}

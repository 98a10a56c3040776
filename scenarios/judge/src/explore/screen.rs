//! What a run may spare if its failures are confirmed by another: reads that show only the stores, and restarts.

use super::Lab;
use super::scene::Scene;
use super::strikes::AWAY;
use crate::observe::now;
use crate::observe::step::Step;
use crate::observe::wire::{Held, Moment};
use sim::control;
use sim::history::NodeIndex;
use sim::net::tap;
use sim::time::sleep;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub(super) struct Screen {
    /// By exchange, whether a read asks SQL databases each time, and nothing else.
    direct: RefCell<BTreeMap<usize, bool>>,
}

impl Lab {
    pub(crate) fn screening(self) -> Self {
        Self { screen: Some(Screen::default()), ..self }
    }

    async fn is_direct(&self, screen: &Screen, read: usize) -> bool {
        let (application, exchange) = (&self.application, &self.operations.exchanges[read]);
        if let Some(known) = screen.direct.borrow().get(&read) {
            return *known;
        }
        let mut is_direct = exchange.path.iter().all(|step| step.is_sql)
            && application.restore(&exchange.before).await.is_ok();
        // The first may fill a cache in memory.
        for _ in 0..2 * usize::from(is_direct) {
            let sent = application.logged();
            drop(application.send(&exchange.request).await);
            let tables = |path: &[Step]| self.operations.access(path, &[]).reads;
            is_direct &= tables(&application.path(sent, sent)).is_superset(&tables(&exchange.path));
        }
        screen.direct.borrow_mut().insert(read, is_direct);
        is_direct
    }

    /// Whether only the user would notice a crash at `step`. A proxy in between might try another replica.
    pub(super) fn can_stage_crash(&self, step: &Step) -> bool {
        let application = &self.application;
        let is_front = |node: &NodeIndex| {
            let name = &application.deployment.nodes[node.0 as usize].name;
            application.front.addresses.iter().any(|(own, _)| own == name)
        };
        self.screen.is_some() && !step.is_background && application.nodes(&step.from).iter().any(is_front)
    }

    /// Stands in for a crash at the `held` step: all calls of its node fail for as long as it would be away. If the request has
    /// ended by then, the stores are as after a crash. Returns whether it has.
    ///
    /// The program may still come back to the `rest` of its steps. These are then held until [`Self::end_staged_crash`].
    pub(super) async fn stage_crash(&self, held: Held, rest: &[Step], is_answered: &Cell<bool>) -> bool {
        let (application, end) = (&self.application, now() + AWAY);
        application.wire.borrow_mut().isolated = Some(held.caller);
        tap::reset(held.stream);
        while let Some(held) = application.held(end.saturating_sub(now())).await {
            tap::reset(held.stream);
        }
        application.open_trap().into_iter().for_each(|held| tap::reset(held.stream));
        if is_answered.get() {
            let from = rest[0].from.clone();
            let keys = BTreeSet::from_iter(
                rest.iter().filter(|step| step.is_write && !step.is_background).map(|step| step.key.clone()),
            );
            application.wire.borrow_mut().trap = Some(Box::new(move |step, moment| {
                moment == Moment::Call && step.from == from && keys.contains(&step.key)
            }));
        }
        is_answered.get()
    }

    /// Crashes a program that has gone on with a request after its staged crash.
    pub(super) async fn end_staged_crash(&self) {
        let all = self.application.open_trap();
        if let Some(Held { caller, .. }) = all.first() {
            control::crash(*caller);
            all.iter().for_each(|held| tap::reset(held.stream));
            sleep(AWAY).await;
            control::bring_up(*caller);
        }
    }
}

impl Scene<'_> {
    /// In a screening, leaves out the reads that can differ only if the stores do.
    pub(super) async fn spare_reads(&mut self) {
        let Some(screen) = &self.lab.screen else { return };
        for read in std::mem::take(&mut self.reads) {
            if !self.lab.is_direct(screen, read).await {
                self.reads.push(read);
            }
        }
    }
}

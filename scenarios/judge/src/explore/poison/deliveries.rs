//! Follows poison from node to node, through proxies and queues, for the trail of its harm.

use super::Client;
use crate::explore::aftermath::Stop;
use crate::explore::aftermath::ordinary::Ordinary;
use crate::observe::step::Kind as StepKind;
use crate::observe::wire::USER_HEADER;
use crate::programs;
use crate::service::Kind as Program;
use crate::timeline::{Hop, Kind};
use sim::history::NodeIndex;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

/// The class and method of `basic.deliver` in a frame of AMQP.
const DELIVER: [u8; 4] = [0, 60, 0, 60];

/// Bytes on their way to a server.
pub(super) struct Delivery {
    at_ns: u64,
    pub(super) ends: [NodeIndex; 2],
    is_request: bool,
    pub(super) is_message: bool,
}

impl Client<'_> {
    pub(super) fn follow_deliveries(&self) -> Rc<RefCell<Vec<Delivery>>> {
        let all = Rc::<RefCell<Vec<Delivery>>>::default();
        let noted = all.clone();
        self.ordinary.lab.application.wire.borrow_mut().probe = Some(Box::new(move |written| {
            let mut ends = [written.callee, written.caller];
            ends.rotate_left(usize::from(written.is_callers));
            if ends[0] != ends[1] && programs::kind(ends[1]) == Some(Program::Server) {
                let is_request =
                    written.is_callers && String::from_utf8_lossy(written.bytes).contains(USER_HEADER);
                let is_message = !written.is_callers && written.bytes.get(7..11) == Some(&DELIVER);
                noted.borrow_mut().push(Delivery { at_ns: written.at_ns, ends, is_request, is_message });
            }
            false
        }));
        all
    }

    /// Who has carried the request or its job to which replica.
    fn hops(&self, all: &[Delivery]) -> Vec<Hop> {
        let Ordinary { lab, watch, .. } = &self.ordinary;
        let (wire, mut counts) = (lab.application.wire.borrow(), BTreeMap::<NodeIndex, usize>::new());
        let takes = Vec::from_iter(
            wire.steps.iter().filter(|step| step.kind == StepKind::Take).map(|step| step.at_ns),
        );
        let carried = all.iter().filter(|one| one.is_request || one.is_message || takes.contains(&one.at_ns));
        let hop = |Delivery { at_ns, ends: [from, to], is_request, .. }: &Delivery| {
            let count = *counts.entry(*from).and_modify(|count| *count += 1).or_insert(1);
            let (is_client, to) = (wire.nodes[from.0 as usize].is_client(), watch.name(*to).to_owned());
            let text = match is_request {
                true if is_client => format!("reaches {to}"),
                true => format!("passes it on to {to} (try {count})"),
                false => format!("gives its job to {to} (delivery {count})"),
            };
            let actor = if is_client { "client" } else { watch.name(*from) }.to_owned();
            Hop { at: Duration::from_nanos(*at_ns), kind: Kind::Request, actor, to, text }
        };
        carried.map(hop).collect()
    }

    /// Adds `all` to the trail, also to that of a harm which has come meanwhile.
    pub(super) fn with_deliveries<T>(
        &self,
        mut result: Result<T, Stop>,
        all: &[Delivery],
    ) -> Result<T, Stop> {
        let hops = self.hops(all);
        match &mut result {
            Err(Stop::Harm(found)) => {
                found.trail.hops.extend(hops);
                found.trail.hops.sort_by_key(|hop| hop.at);
            }
            _ => hops.into_iter().for_each(|hop| self.ordinary.watch.add(hop)),
        }
        result
    }
}

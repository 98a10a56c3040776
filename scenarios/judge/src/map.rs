//! Makes the [map](sim::description::map) of a system from a run without faults. It only listens, and so changes nothing in that run.
//!
//! The start ends once the system works and the map hasn't grown for three simulated seconds. A program without a connection
//! gets ten seconds, and a pipeline runs for eight deliveries.

mod places;
mod start;
mod traffic;

pub use start::Unstarted;

use places::Places;
use sim::description::System;
use sim::description::map::Map;
use sim::history::{Event, NodeIndex, Observer};
use sim::net::tap::Written;
use sim::plan::Plan;
use sim::secrets::Mask;
use start::Start;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use traffic::Links;

/// Hears the events, connections and files of one run. It must be among the run's observers, and [read](Self::read) its bytes.
#[derive(Clone)]
pub struct Mapper(Arc<Mutex<Heard>>);

struct Heard {
    /// By node.
    roles: Vec<String>,
    mask: Mask,
    start: Start,
    links: Links,
    places: Places,
    /// Set once the map is complete, if the run is only made for it.
    stop: Option<Arc<AtomicBool>>,
    is_complete: bool,
    hears_files: bool,
}

impl Mapper {
    /// For a run of `plan`. With a flag to `stop` it, the run ends once it shows nothing new, or a program doesn't start.
    pub fn new(plan: &Plan, stop: Option<Arc<AtomicBool>>) -> Self {
        let system = System::of(plan);
        Self(Arc::new(Mutex::new(Heard {
            roles: plan.nodes.iter().map(|node| node.role.clone()).collect(),
            mask: Mask::of(&plan.secrets),
            start: Start::new(plan, &system),
            links: Links::new(&system),
            places: Places::new(plan, system),
            stop,
            is_complete: false,
            hears_files: false,
        })))
    }

    fn heard(&self) -> MutexGuard<'_, Heard> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes the bytes of a connection.
    pub fn read(&self, written: Written<'_>) {
        let heard = &mut *self.heard();
        if written.caller == written.callee || heard.is_over(written.at_ns) {
            return;
        }
        let role = |node: NodeIndex| heard.roles.get(node.0 as usize).map(String::as_str);
        let Some(ends) = role(written.caller).zip(role(written.callee)) else { return };
        if heard.links.read(ends, &written, &mut heard.places) {
            heard.start.note_work(&written);
        }
    }

    /// The map so far.
    pub fn map(&self) -> Map {
        let heard = self.heard();
        let mut map = Map::default();
        (map.programs, map.links, map.places) = (heard.start.lives(), heard.links.all(), heard.places.all());
        for place in &mut map.places {
            place.name = heard.mask.conceal(&place.name).into_owned();
        }
        map
    }

    /// When a write was first confirmed.
    pub fn written_ns(&self) -> Option<u64> {
        self.heard().start.written_ns
    }

    /// When a node first said that it leads.
    pub fn led_ns(&self) -> Option<u64> {
        self.heard().start.led_ns
    }

    /// The program that doesn't start, if there is one.
    pub fn unstarted(&self) -> Option<Unstarted> {
        self.heard().start.unstarted()
    }
}

impl Heard {
    /// Whether the map was complete before `now_ns`. Nothing later counts, so it doesn't matter when the run notices its flag.
    fn is_over(&mut self, now_ns: u64) -> bool {
        let Some(stop) = &self.stop else { return false };
        let Self { start, links, places, .. } = self;
        start.note_size(links.size() + places.size(), now_ns);
        self.is_complete |= start.is_over(now_ns, |role| links.has(role), places.deliveries());
        if self.is_complete {
            stop.store(true, Ordering::Relaxed);
        }
        self.is_complete
    }
}

impl Observer for Mapper {
    fn observe(&mut self, event: &Event) {
        let mut heard = self.heard();
        // The first event comes on the world's thread, before any program runs.
        if !std::mem::replace(&mut heard.hears_files, true) {
            let mapper = self.clone();
            linux::files::overhear(Box::new(move |node, path, appends| {
                let heard = &mut *mapper.heard();
                if let Some(role) = heard.roles.get(node.0 as usize).filter(|_| !heard.is_complete) {
                    heard.places.open(role, path, appends);
                }
            }));
        }
        if !heard.is_over(event.at_ns) {
            heard.start.observe(event);
            heard.is_over(event.at_ns);
        }
    }
}

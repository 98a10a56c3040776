//! What one run shows of its processes, of the reads of a mark, and of its users.

use crate::SECOND_NS;
use crate::roles::Role;
use catalogue::spread::{Back, Fall, Losses, Trial};
use invariants::Verdict;
use invariants::outage::{Requests, Window};
use invariants::tolerances::UNANSWERED_NS;
use scenarios::runner::RunReport;
use sim::history::{Down, Event, Fact, Hop, Observer};
use sim::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// The last time of a window, which shows what lasts. Later requests may be served after the window.
const LAST_NS: [u64; 2] = [12 * SECOND_NS, 2 * SECOND_NS];
/// Fewer failures in that time may be chance.
const TELLING: u64 = 2;
/// The steps that show that a consumer is done with a message, the surest first.
const DONE: [Hop; 4] = [Hop::Committed, Hop::Written, Hop::Acknowledged, Hop::Taken];

/// Roles whose nodes do the same work.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ReplicaSet {
    pub(super) roles: Vec<String>,
    pub(super) nodes: Vec<String>,
    /// How many of those run at once.
    pub(super) replicas: usize,
}

impl ReplicaSet {
    pub(super) fn of<'a>(roles: impl Iterator<Item = &'a Role> + Clone) -> Self {
        Self {
            roles: roles.clone().map(|role| role.name.clone()).collect(),
            nodes: roles.clone().flat_map(|role| role.nodes.clone()).collect(),
            replicas: roles.map(|role| role.replicas).sum(),
        }
    }
}

/// A process reads a mark.
#[derive(Clone, Debug)]
pub(super) struct Sighting {
    pub(super) at_ns: u64,
    pub(super) node: String,
    pub(super) source: Source,
    pub(super) kills: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Source {
    Node(String),
    File(String),
}

#[derive(Default)]
struct Message {
    /// The first time of each of its steps.
    steps: Vec<(Hop, u64)>,
    lacks_effect: bool,
}

pub(super) struct Course {
    nodes: Vec<String>,
    requests: Requests,
    /// By node, when its processes fell, and when they started.
    falls: BTreeMap<String, Vec<u64>>,
    boots: BTreeMap<String, Vec<u64>>,
    /// Those of the falls that no fault has made itself.
    exits: BTreeMap<String, Vec<u64>>,
    /// The nodes that have started with a wrong value, and when they first did.
    pub(super) misconfigured: BTreeMap<String, u64>,
    pub(super) sightings: Vec<Sighting>,
    messages: BTreeMap<u64, Message>,
    /// The brokers of a pipeline's flows, and their effects.
    brokers: BTreeSet<String>,
    effects: Vec<String>,
    /// When the flows of a pipeline were learned, their producers, and else why there are none.
    pub(super) learned_ns: Option<u64>,
    pub(super) producers: BTreeSet<String>,
    pub(super) unfollowed: Option<String>,
}

pub(super) struct Recorder(pub(super) Arc<Mutex<Course>>);

impl Observer for Recorder {
    fn observe(&mut self, event: &Event) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).note(event);
    }
}

impl Message {
    fn at(&self, steps: &[Hop]) -> Option<u64> {
        self.steps.iter().find(|(step, _)| steps.contains(step)).map(|(_, at_ns)| *at_ns)
    }

    fn sent_ns(&self) -> Option<u64> {
        self.at(&[Hop::Sent, Hop::SentUnconfirmed])
    }
}

fn seconds(nanoseconds: u64) -> f64 {
    Duration::from_nanos(nanoseconds).as_secs_f64()
}

#[expect(clippy::cast_precision_loss, reason = "a share")]
fn share(part: u64, whole: u64) -> f64 {
    part as f64 / whole.max(1) as f64
}

impl Course {
    pub(super) fn new(plan: &Plan) -> Self {
        let (falls, boots, sightings, messages, learned_ns, producers, unfollowed) = Default::default();
        let (nodes, requests) =
            (plan.nodes.iter().map(|node| node.name.clone()).collect(), Requests::new(plan));
        let (exits, misconfigured, brokers, effects) = Default::default();
        Self {
            nodes,
            requests,
            falls,
            boots,
            exits,
            misconfigured,
            sightings,
            messages,
            brokers,
            effects,
            learned_ns,
            producers,
            unfollowed,
        }
    }

    pub(super) fn note(&mut self, event: &Event) {
        self.requests.observe(event);
        let node = || self.nodes.get(event.node.0 as usize).cloned().unwrap_or_default();
        match &event.fact {
            Fact::Boot { .. } => self.boots.entry(node()).or_default().push(event.at_ns),
            // Operators stop and restart processes.
            Fact::Exit { cause: Down::Stop | Down::Restart | Down::Crash } => {}
            Fact::Exit { cause } => {
                self.falls.entry(node()).or_default().push(event.at_ns);
                let is_own = !matches!(cause, Down::Mark | Down::PowerLoss);
                self.exits.entry(node()).or_default().extend(is_own.then_some(event.at_ns));
            }
            Fact::Note { text } if text == programs::misconfig::STARTED => {
                self.misconfigured.entry(node()).or_insert(event.at_ns);
            }
            Fact::Mark { from, file, kills, .. } => {
                let peer = from.first().map(|peer| Source::Node(self.nodes[peer.0 as usize].clone()));
                let source = peer.unwrap_or_else(|| Source::File(file.clone()));
                self.sightings.push(Sighting { at_ns: event.at_ns, node: node(), source, kills: *kills });
            }
            Fact::Hop { step: Hop::Written | Hop::Committed, place, .. } if self.is_bookkeeping(place) => {}
            Fact::Hop { message, step, at_ns, .. } => {
                let message = self.messages.entry(*message).or_default();
                message.steps.extend(message.at(&[*step]).is_none().then_some((*step, *at_ns)));
            }
            Fact::Tally { message, times: 0, .. } => {
                self.messages.entry(*message).or_default().lacks_effect = true
            }
            Fact::FlowEffect { effect, .. } => self.effects.push(effect.clone()),
            Fact::Flow { producer, broker, .. } => {
                self.brokers.extend(sim::stack::listed_roles(broker).map(str::to_owned));
                self.learned_ns.get_or_insert(event.at_ns);
                self.producers.extend(sim::stack::listed_roles(producer).map(str::to_owned));
            }
            Fact::Unfollowed { reason, .. } => _ = self.unfollowed.get_or_insert_with(|| reason.clone()),
            _ => {}
        }
    }

    /// Whether a write to `place` is a framework's note at its broker, and no work.
    fn is_bookkeeping(&self, place: &str) -> bool {
        place.split_once('.').is_some_and(|(role, _)| self.brokers.contains(role))
            && !self.effects.iter().any(|effect| effect.ends_with(place))
    }

    fn within<'a>(
        all: &'a BTreeMap<String, Vec<u64>>,
        node: &str,
        window: Window,
    ) -> impl Iterator<Item = u64> + 'a {
        all.get(node)
            .into_iter()
            .flatten()
            .copied()
            .filter(move |at_ns| (window.from_ns..window.to_ns).contains(at_ns))
    }

    /// How often the process of `node` has ended by itself in `window`.
    pub(super) fn own_exits(&self, node: &str, window: Window) -> usize {
        Self::within(&self.exits, node, window).count()
    }

    /// Takes those ends of `node` for no falls, if it has started again after each.
    pub(super) fn forgive(&mut self, node: &str) {
        let (exits, last_boot) = (self.exits.get(node), self.boots.get(node).and_then(|all| all.last()));
        let is_usual = |at_ns: &u64| exits.is_some_and(|all| all.contains(at_ns)) && last_boot > Some(at_ns);
        self.falls.get_mut(node).into_iter().for_each(|falls| falls.retain(|at_ns| !is_usual(at_ns)));
    }

    /// What has happened to `set` and to users in `window`. Requests may succeed while the work of a set that `is_worker` waits.
    pub(super) fn trial(&self, set: &ReplicaSet, window: Window, is_worker: bool) -> Trial {
        let watched = Losses { watched_seconds: seconds(window.to_ns - window.from_ns), ..Losses::default() };
        let (mut losses, served_ns) = self.losses(window).unwrap_or((watched, None));
        let mut falls = self.falls(&set.nodes, window);
        falls.truncate(set.replicas);
        let down = falls.iter().filter(|fall| self.stays_down(&fall.node, window)).count();
        if down == set.replicas && (is_worker || losses.sent == 0) {
            (losses.lasting_share, losses.down_seconds) = (1.0, losses.watched_seconds);
        }
        let up_ns = falls.iter().filter_map(|fall| self.return_ns(&fall.node, window)).max();
        let back = match served_ns.max(up_ns) {
            _ if losses.lasting_share >= 0.5 => Back::No,
            _ if losses.lasting_share > 0.0 || down > 0 => Back::Partly,
            Some(at_ns) => Back::Unaided(at_ns.saturating_sub(window.from_ns)),
            None => Back::NeverDown,
        };
        Trial { roles: set.roles.clone(), replicas: set.replicas, falls, losses, back, ..Trial::default() }
    }

    /// Those of `nodes` whose processes fell in `window`, in that order.
    pub(super) fn falls(&self, nodes: &[String], window: Window) -> Vec<Fall> {
        let fall = |node: &String| {
            let times = Vec::from_iter(Self::within(&self.falls, node, window));
            let after_ns = times.first()? - window.from_ns;
            Some(Fall { node: node.clone(), after_ns, times: times.len(), carrier: None, again: None })
        };
        let mut all = Vec::from_iter(nodes.iter().filter_map(fall));
        all.sort_by_key(|fall| fall.after_ns);
        all
    }

    /// When `node` starts again after its last fall in `window`.
    fn return_ns(&self, node: &str, window: Window) -> Option<u64> {
        let fall_ns = Self::within(&self.falls, node, window).last()?;
        Self::within(&self.boots, node, window).find(|at_ns| *at_ns >= fall_ns)
    }

    /// Whether each node that has fallen in `window` has started again.
    pub(super) fn have_all_returned(&self, window: Window) -> bool {
        self.nodes.iter().all(|node| {
            let first_ns = Self::within(&self.falls, node, window).next();
            first_ns
                .is_none_or(|fall_ns| Self::within(&self.boots, node, window).any(|at_ns| at_ns >= fall_ns))
        })
    }

    /// Whether `node` is down at the end of `window`, or still falls again in its last third.
    pub(super) fn stays_down(&self, node: &str, window: Window) -> bool {
        let falls = Vec::from_iter(Self::within(&self.falls, node, window));
        let late_ns = window.to_ns - (window.to_ns - window.from_ns) / 3;
        falls.last().is_some_and(|last_ns| {
            self.return_ns(node, window).is_none() || falls.len() > 1 && *last_ns >= late_ns
        })
    }

    /// What users lose in `window`, and from when on they are served again, if they ever weren't. `None` if none asked.
    pub(super) fn losses(&self, window: Window) -> Option<(Losses, Option<u64>)> {
        let watched = Losses { watched_seconds: seconds(window.to_ns - window.from_ns), ..Losses::default() };
        match self.learned_ns {
            Some(_) => self.of_messages(window, Losses { are_messages: true, ..watched }),
            None => self.of_requests(window, watched),
        }
    }

    fn of_requests(&self, window: Window, mut losses: Losses) -> Option<(Losses, Option<u64>)> {
        let counts = |from_ns: u64, to_ns: u64| {
            let seen = self.requests.availability(Window { from_ns, healed_ns: from_ns, to_ns }, |_| true);
            (seen.failed, seen.sent)
        };
        let (mut failing, mut served_ns) = (0.0, None);
        for from_ns in (window.from_ns..window.to_ns).step_by(usize::try_from(SECOND_NS).ok()?) {
            let (failed, sent) = counts(from_ns, window.to_ns.min(from_ns + SECOND_NS));
            // A second without requests is like the one before.
            failing = if sent == 0 { failing } else { share(failed, sent) };
            served_ns = served_ns.max((failed > 0).then_some(from_ns + SECOND_NS));
            (losses.failed, losses.sent) = (losses.failed + failed, losses.sent + sent);
            losses.down_seconds += failing;
        }
        let [from_ns, to_ns] =
            LAST_NS.map(|before_ns| window.to_ns.saturating_sub(before_ns).max(window.from_ns));
        losses.lasting_share = match counts(from_ns, to_ns) {
            (_, 0) => failing,
            (failed, sent) if failed >= TELLING.min(sent) => share(failed, sent),
            _ => 0.0,
        };
        (losses.sent > 0).then_some((losses, served_ns))
    }

    /// A pipeline is down while no message gets done, for longer than it pauses without faults.
    fn of_messages(&self, window: Window, mut losses: Losses) -> Option<(Losses, Option<u64>)> {
        let is_usual = |step: &Hop| {
            self.messages.values().any(|one| one.at(&[*step]).is_some_and(|at| at < window.from_ns))
        };
        let done = [DONE.into_iter().find(is_usual)?];
        let mut times = Vec::from_iter(self.messages.values().filter_map(|one| one.at(&done)));
        times.retain(|at_ns| *at_ns < window.to_ns);
        times.sort_unstable();
        let (calm, later) = times.split_at(times.partition_point(|at_ns| *at_ns < window.from_ns));
        let usual_ns = calm.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or(0);
        let (patience_ns, mut served_ns) = (UNANSWERED_NS.max(3 * usual_ns), None);
        let ends = Vec::from_iter([window.from_ns].iter().chain(later).chain([&window.to_ns]).copied());
        for pause in ends.windows(2).filter(|pair| pair[1] - pair[0] > SECOND_NS + 2 * usual_ns) {
            losses.down_seconds += seconds(pause[1] - pause[0] - usual_ns);
            served_ns = Some(pause[1]);
        }
        let due_ns = window.to_ns.saturating_sub(patience_ns);
        let counts = |from_ns: u64| {
            let due = self
                .messages
                .values()
                .filter(|one| one.sent_ns().is_some_and(|at| (from_ns..due_ns).contains(&at)));
            let waits = |one: &&Message| one.at(&done).is_none_or(|at_ns| at_ns >= window.to_ns);
            (due.clone().filter(waits).count() as u64, due.count() as u64)
        };
        (losses.failed, losses.sent) = counts(window.from_ns);
        losses.lasting_share = match counts(due_ns.saturating_sub(LAST_NS[0]).max(window.from_ns)) {
            _ if ends[ends.len() - 2] < due_ns => 1.0,
            (waiting, sent) if waiting >= TELLING => share(waiting, sent),
            _ => 0.0,
        };
        Some((losses, served_ns))
    }

    /// The messages that their carrier has taken, and that have no effect and no prospect of one. The marked one doesn't count.
    pub(super) fn lost_messages(&self, report: &RunReport) -> u64 {
        let law = report.laws.iter().find(|law| law.law.name == invariants::messages::LAW.name);
        if law.is_some_and(|law| law.finding.verdict == Verdict::Violated) { self.gone() } else { 0 }
    }

    fn gone(&self) -> u64 {
        let sent_before = |at_ns: u64| {
            self.messages.iter().rfind(|(_, one)| one.sent_ns().is_some_and(|sent| sent <= at_ns))
        };
        let marked =
            self.sightings.first().and_then(|first| sent_before(first.at_ns)).map(|(number, _)| number);
        let last_done =
            self.messages.iter().rfind(|(_, one)| one.at(&DONE).is_some()).map(|(number, _)| number);
        let is_lost = |(number, one): &(&u64, &Message)| {
            // Nothing says that a message is gone while the consumers haven't got to it.
            let is_ahead = Some(*number) > last_done;
            let waits = is_ahead || one.at(&[Hop::Left]).is_some() && one.at(&[Hop::Acknowledged]).is_none();
            Some(*number) != marked
                && one.lacks_effect
                && one.at(&[Hop::Confirmed, Hop::SentUnconfirmed]).is_some()
                && !waits
                && one.at(&[Hop::SetAside]).is_none()
        };
        self.messages.iter().filter(is_lost).count() as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_without_its_effect_is_lost_only_once_the_consumers_have_passed_it() {
        let gone = |later: &[&[Hop]]| {
            let mut course = Course::new(&crate::plan_of("nodes.a.run = 'a'"));
            let message = |steps: &&[Hop]| Message {
                steps: [Hop::Sent, Hop::Confirmed].iter().chain(*steps).map(|step| (*step, 0)).collect(),
                lacks_effect: !steps.contains(&Hop::Written),
            };
            course.messages.extend((0..).zip(later.iter().map(message)));
            course.gone()
        };
        assert_eq!(gone(&[&[Hop::Written], &[Hop::Left], &[], &[]]), 0);
        assert_eq!(gone(&[&[], &[Hop::Left], &[Hop::Written], &[]]), 1);
        assert_eq!(gone(&[&[Hop::Written], &[Hop::Acknowledged]]), 1);
    }
}

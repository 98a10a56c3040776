//! Compares the map of a plan with what its workload has judged.

use super::{Books, Entry, Reason, Standing, Subject, UNJUDGED};
use crate::accepted::{self, Accepted};
use crate::messages::{self, Framework};
use sim::description::map::{Holds, Life, Link, Map, Place, Sort, Traffic};
use sim::description::{Duty, Kind, Role, System, Work, Workload};
use sim::history::{Channel, Fact, Limit};
use sim::plan::{CLIENT_ROLE, Plan};
use sim::stack::listed_roles;
use std::collections::{BTreeMap, BTreeSet};

/// Collects the evidence of what was judged.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Accountant {
    /// The roles whose work is known to be judged.
    judged: BTreeSet<String>,
    /// Whether clients have looked for a way to write, and found none.
    only_reads: bool,
    /// The effects of flows, by the names that results have for them.
    effects: Vec<(String, Limit)>,
    /// By topic, the carriers through which work is followed by its values.
    carriers: BTreeMap<String, BTreeSet<String>>,
    /// The producers and consumers of those topics, each with its carrier.
    carried: BTreeSet<(String, String)>,
    /// The frameworks of flows.
    frameworks: Vec<&'static Framework>,
    /// By topic, the first reason why its messages can't be followed.
    unfollowed: BTreeMap<String, String>,
}

impl Accountant {
    /// For a survey, whose requests give work to the `judged` roles.
    pub fn of_survey(judged: BTreeSet<String>, only_reads: bool) -> Self {
        Self { judged, only_reads, ..Self::default() }
    }

    /// Takes note of a fact of a run.
    pub fn hear(&mut self, fact: &Fact) {
        match fact {
            Fact::Flow { topic, channel, producer, broker, .. } => {
                if *channel == Channel::Carried {
                    self.carriers.insert(topic.clone(), listed_roles(broker).map(str::to_owned).collect());
                }
                self.takes_part(topic, producer);
            }
            Fact::Framework { name, .. } => self.frameworks.extend(Framework::named(name)),
            Fact::FlowEffect { topic, effect, consumer, limit, .. } => {
                self.takes_part(topic, consumer);
                self.effects.push((effect.to_lowercase(), *limit));
            }
            Fact::Unfollowed { topic, reason } => {
                self.unfollowed.entry(topic.clone()).or_insert_with(|| reason.clone());
            }
            Fact::Discover { settings } => {
                let found: serde_json::Value = serde_json::from_str(settings).unwrap_or_default();
                self.only_reads = found["pages"].as_str().is_some_and(|pages| !pages.is_empty());
            }
            _ => {}
        }
    }

    fn takes_part(&mut self, topic: &str, roles: &str) {
        for role in listed_roles(roles) {
            self.judged.insert(role.to_owned());
            let carriers = self.carriers.get(topic).into_iter().flatten();
            self.carried.extend(carriers.map(|carrier| (role.to_owned(), carrier.clone())));
        }
    }

    /// The books of `plan`.
    pub fn books(&self, plan: &Plan) -> Books {
        let Some(map) = Map::of(&plan.settings) else { return Books::default() };
        let mut audit = Audit {
            evidence: self,
            plan,
            system: System::of(plan),
            map: &map,
            accepted: Accepted::of(plan),
            reached: BTreeSet::new(),
        };
        audit.reached = audit.reach();
        let mut entries = BTreeSet::new();
        let callers = map.programs.keys().map(String::as_str).chain([CLIENT_ROLE]);
        for name in callers {
            let own = audit.program(name);
            entries.extend(map.links_of(name).map(|link| audit.link(link, &own.standing)));
            entries.extend(map.places_of(name).map(|place| audit.place(place, &own.standing)));
            entries.extend((name != CLIENT_ROLE).then_some(own));
        }
        entries.extend(self.unfollowed.iter().map(|(topic, why)| audit.topic(topic, why)));
        Books { entries, accepted: accepted::lines_of(plan).map(str::to_owned).collect() }
    }
}

impl Books {
    /// The same with further `gaps` of a run of `plan`.
    pub(crate) fn with(mut self, gaps: impl Iterator<Item = (Subject, Reason)>, plan: &Plan) -> Self {
        for (subject, reason) in gaps {
            let is_accepted = Accepted::of(plan).has(UNJUDGED, &subject.to_string());
            let standing = if is_accepted { Standing::Accepted } else { Standing::NotJudged(reason) };
            self.entries.insert(Entry { subject, standing });
            self.accepted.extend(accepted::lines_of(plan).map(str::to_owned));
        }
        self
    }
}

struct Audit<'a> {
    evidence: &'a Accountant,
    plan: &'a Plan,
    system: System,
    map: &'a Map,
    accepted: Accepted,
    /// The roles that the workload's own work passes.
    reached: BTreeSet<&'a str>,
}

impl<'a> Audit<'a> {
    fn setting(&self, role: &str, key: &str) -> &'a str {
        self.plan.settings.get(&format!("{role}.{key}")).map_or("", |value| value.trim())
    }

    fn targets(&self) -> impl Iterator<Item = &'a str> + use<'a> {
        let targets = listed_roles(self.setting("workload", "target"));
        targets.filter_map(|target| target.split(':').next()).filter(|role| !role.is_empty())
    }

    /// Whether the workload is the team's own, and so may check anything.
    fn is_driven(&self) -> bool {
        *self.system.workload == Workload::ADAPTER
            || matches!(self.system.workload.work, Work::Own | Work::Harness)
    }

    /// The roles at which work begins, their replicas, and all that these call.
    fn reach(&self) -> BTreeSet<&'a str> {
        let mut reached = BTreeSet::from_iter(self.evidence.judged.iter().map(String::as_str));
        reached.extend(self.targets().chain(self.map.links_of(CLIENT_ROLE).map(|link| link.to.as_str())));
        loop {
            let sets = self
                .system
                .replicas
                .iter()
                .filter(|set| set.roles.iter().any(|one| reached.contains(&**one)));
            let replicas =
                sets.flat_map(|set| &set.roles).filter_map(|role| self.map.programs.get_key_value(role));
            let called =
                self.map.links.iter().filter(|link| reached.contains(&*link.from)).map(|link| &link.to);
            let more = Vec::from_iter(replicas.map(|(role, _)| role).chain(called).map(String::as_str));
            let known = reached.len();
            reached.extend(more);
            if reached.len() == known {
                return reached;
            }
        }
    }

    fn entry(&self, subject: Subject, standing: Standing) -> Entry {
        let is_accepted =
            matches!(standing, Standing::NotJudged(_)) && self.accepted.has(UNJUDGED, &subject.to_string());
        Entry { subject, standing: if is_accepted { Standing::Accepted } else { standing } }
    }

    fn program(&self, name: &str) -> Entry {
        let standing = self.system.role(name).map_or(Standing::Judged, |role| self.standing(role));
        self.entry(Subject::Program(name.to_owned()), standing)
    }

    fn standing(&self, role: &Role) -> Standing {
        let (is_reached, work) = (self.reached.contains(&*role.name), self.system.workload.work);
        if role.kind.value == Kind::Job || self.map.programs.get(&role.name) == Some(&Life::Job) {
            return if is_reached { Standing::Judged } else { Standing::NoWork };
        } else if self.is_spared_server(role) {
            return Standing::NotJudged(Reason::TakenForDriver);
        } else if role.kind.value != Kind::Server || self.is_driven() {
            return Standing::Judged;
        } else if self.evidence.only_reads && self.is_front(role) && self.may_keep_something() {
            let reason = if self.has_peers(&role.name) { Reason::OnlyReadOfPeers } else { Reason::OnlyRead };
            return Standing::NotJudged(reason);
        } else if is_reached || self.serves_reached(role) {
            return Standing::Judged;
        } else if !self.is_own(role) || !self.has_work(role) {
            return Standing::NoWork;
        }
        match work {
            Work::Flows if self.only_feeds_flows(&role.name) => Standing::Judged,
            Work::Flows if self.may_serve_accepted_topic(&role.name) => Standing::Accepted,
            Work::Flows => Standing::NotJudged(Reason::BesideFlows),
            Work::Pages | Work::Recording => Standing::NotJudged(Reason::BesideRequests),
            _ if self.map.is_aimed => Standing::Accepted,
            _ => Standing::NotJudged(Reason::BesideStores(self.targets().map(str::to_owned).collect())),
        }
    }

    /// Whether faults spare it as a driver of a harness, although it serves other drivers, or does nothing but serve.
    fn is_spared_server(&self, role: &Role) -> bool {
        let is_driver =
            |name: &str| self.system.role(name).is_some_and(|role| role.kind.value == Kind::Client);
        let is_served = |link: &Link| {
            link.to == role.name
                && link.from != role.name
                && link.traffic != Traffic::Idle
                && (is_driver(&link.from) || self.map.links_of(&role.name).next().is_none())
        };
        self.system.workload.work == Work::Harness
            && is_driver(&role.name)
            && self.setting(&role.name, "exempt").is_empty()
            && self.map.links.iter().any(is_served)
    }

    /// Whether it is a program of the team. A known product only keeps or passes on the work of those.
    fn is_own(&self, role: &Role) -> bool {
        role.product.is_none() && !role.is_outside
    }

    /// Whether requests are its work: it is their target, a program of the team behind that, or one of their peers.
    fn is_front(&self, role: &Role) -> bool {
        let is_own_and_reached = |role: &Role| self.is_own(role) && self.reached.contains(&*role.name);
        let stands_in = || {
            self.targets().any(|target| target == role.name)
                && !self.system.roles.iter().any(is_own_and_reached)
        };
        is_own_and_reached(role) || self.is_own(role) && self.has_peers(&role.name) || stands_in()
    }

    /// Whether it and another program of the team call each other in a protocol of their own.
    fn has_peers(&self, name: &str) -> bool {
        let is_between_peers = |link: &&Link| {
            let is_mutual =
                || self.map.links.iter().any(|other| other.to == link.from && other.port == link.port);
            let is_alike = || {
                ["image", "run"]
                    .iter()
                    .all(|key| self.setting(&link.from, key) == self.setting(&link.to, key))
            };
            link.traffic == Traffic::Unreadable && (is_mutual() || is_alike())
        };
        self.map.links.iter().filter(is_between_peers).any(|link| link.from == name || link.to == name)
    }

    /// Whether the programs that requests reach show a sign of taking writes: a form, a volume, files or a store.
    fn may_keep_something(&self) -> bool {
        let mut own =
            self.system.roles.iter().filter(|role| self.is_own(role) && self.reached.contains(&*role.name));
        let keeps = |role: &Role| {
            let is_to_store = |link: &Link| {
                link.traffic == Traffic::Unreadable && self.has_peers(&link.from) || self.is_store(&link.to)
            };
            !self.setting(&role.name, "folders").is_empty()
                || self.map.places_of(&role.name).any(|place| place.holds == Holds::Work)
                || self.map.links_of(&role.name).any(is_to_store)
        };
        self.map.links.iter().any(|link| link.has_form) || own.any(keeps)
    }

    /// Whether `name` keeps data for others, and is no cache.
    fn is_store(&self, name: &str) -> bool {
        let mut sets = self.system.replicas.iter().filter(|set| set.roles.iter().any(|role| role == name));
        let has_files =
            || self.map.places_of(name).any(|place| place.sort == Sort::Files && place.holds == Holds::Work);
        let keeps = |role: &Role| role.product.map_or_else(has_files, |product| product.value.holds_data);
        self.system.role(name).is_some_and(keeps) && sets.all(|set| set.duty.value != Duty::Cache)
    }

    /// Whether it is a replica or a manager of a reached server: faults hit it, and the clients would notice its mistakes.
    fn serves_reached(&self, role: &Role) -> bool {
        let mut sets = self.system.replicas.iter().filter(|set| set.roles.contains(&role.name));
        let is_helper =
            !self.is_own(role) || sets.any(|set| set.duty.value.manages()) || self.has_peers(&role.name);
        is_helper && self.map.links_of(&role.name).any(|link| self.reached.contains(&*link.to))
    }

    /// Whether it changes something elsewhere, or may. Beside a test of stores, so does an application that got no request.
    fn has_work(&self, role: &Role) -> bool {
        let name = role.name.as_str();
        let is_application = self.system.workload.has_own_data()
            && !self.setting(name, "volumes").is_empty()
            && !["", "0"].contains(&self.setting(name, "ready"));
        is_application
            || self.map.links_of(name).any(|link| link.traffic >= Traffic::Messages)
            || self.map.places_of(name).any(|place| place.sort != Sort::Files && place.holds == Holds::Work)
    }

    /// Whether all its work is in topics, which have entries of their own, or in requests to the programs of flows.
    fn only_feeds_flows(&self, name: &str) -> bool {
        let is_fed = |place: &Place| match place.sort {
            Sort::Data => place.holds != Holds::Work,
            Sort::Calls => self.reached.contains(&*place.store),
            _ => true,
        };
        self.map.links_of(name).all(|link| link.traffic != Traffic::Unreadable)
            && self.map.places_of(name).all(is_fed)
    }

    /// Whether it uses a broker in a readable way, and the user has accepted each topic that isn't followed.
    fn may_serve_accepted_topic(&self, name: &str) -> bool {
        let topics = &self.evidence.unfollowed;
        self.map.links_of(name).map(|link| link.traffic).max() == Some(Traffic::Messages)
            && !topics.is_empty()
            && topics.keys().all(|topic| messages::accepts_unjudged(self.plan, topic))
    }

    /// Whether the ledger of messages is all that judges the work of `name`.
    fn is_in_flows(&self, name: &str) -> bool {
        self.system.workload.work == Work::Flows
            && self.system.role(name).is_some_and(|role| self.is_own(role))
    }

    fn link(&self, link: &Link, of_program: &Standing) -> Entry {
        let Link { from, to, port, protocol, traffic, .. } = link;
        // The judge reads the TLS of databases, and sees what a service without data does by the stores behind it.
        let is_hidden = *traffic == Traffic::Unreadable
            && !protocol.is_decoded()
            && self.is_in_flows(from)
            && self.is_store(to)
            && !self.evidence.carried.contains(&(from.clone(), to.clone()));
        let standing = match of_program {
            Standing::Judged if is_hidden && from != to => Standing::NotJudged(Reason::Unreadable(*protocol)),
            _ if *traffic == Traffic::Idle => Standing::NoWork,
            other => inherited(other),
        };
        self.entry(Subject::Link { from: from.clone(), to: to.clone(), port: *port }, standing)
    }

    fn place(&self, place: &Place, of_program: &Standing) -> Entry {
        let Place { writer, store, sort, name, holds, is_effect, .. } = place;
        let standing = match of_program {
            _ if *holds != Holds::Work => Standing::NoWork,
            Standing::Judged if *is_effect && self.is_in_flows(writer) => {
                let effects = self.evidence.effects.iter().filter(|(effect, _)| is_at(effect, name));
                match effects.map(|(_, limit)| *limit != Limit::AtLeast).max() {
                    Some(true) => Standing::Judged,
                    Some(false) => Standing::NotJudged(Reason::Uncounted),
                    None if self.evidence.frameworks.iter().any(|framework| framework.keeps(name)) => {
                        Standing::NoWork
                    }
                    None => Standing::NotJudged(Reason::NoEffect),
                }
            }
            other => inherited(other),
        };
        let [writer, store, name] = [writer, store, name].map(String::clone);
        self.entry(Subject::Place { writer, store, sort: *sort, name }, standing)
    }

    fn topic(&self, topic: &str, why: &str) -> Entry {
        let standing = match messages::accepts_unjudged(self.plan, topic) {
            true => Standing::Accepted,
            false => Standing::NotJudged(Reason::Unfollowed(why.to_owned())),
        };
        self.entry(Subject::Topic(topic.to_owned()), standing)
    }
}

/// The standing of a link or place of a program.
fn inherited(of_program: &Standing) -> Standing {
    match of_program {
        Standing::NotJudged(_) => Standing::NotJudged(Reason::OfProgram),
        other => other.clone(),
    }
}

/// Whether `effect`, such as `value in db.order:*`, is in the place with this `name`. The two may disagree on where an ID ends.
fn is_at(effect: &str, name: &str) -> bool {
    let name = format!(".{}", name.to_lowercase());
    let mut pieces = name.split('*');
    let first = pieces.next().unwrap_or_default();
    effect.match_indices(first).any(|(at, _)| {
        let rest = &effect[at + first.len()..];
        let goes_on = rest.starts_with(|letter: char| letter.is_alphanumeric() || letter == '_');
        if first == name { !goes_on } else { pieces.clone().all(|piece| rest.contains(piece)) }
    })
}

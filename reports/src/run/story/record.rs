//! What a history says about operations, faults and leaders, in the form that stories need.

use super::Found;
use crate::run::loss::{self, Confirmations};
use invariants::outage::{Requests, stays_with};
use invariants::processes::Exits;
use invariants::store::{Fate, Losses, Miss};
use sim::description::System;
use sim::fault::{Inject, Leaders, Member, WHERE_IT_HAPPENED};
use sim::history::{Digest, Event, Fact, Id, NodeIndex};
use sim::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};

/// Versions adopted before this time are the initial ones.
const BEGUN_NS: u64 = 1_000_000_000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A deletion has no value. An update expects one, or an empty key.
    Write {
        value: Option<Digest>,
        expected: Option<Vec<Digest>>,
    },
    Read {
        values: Vec<Digest>,
    },
    /// An addition to a counter, whose amount is 0 if it has surely failed, and a read of one.
    Add {
        amount: i64,
    },
    Count {
        amount: i64,
    },
    Publish,
    /// A request of a service that records its steps.
    Request,
    /// Another request to a replica, in its client's words.
    Other(String),
}

/// A client's operation on a key or a queue.
#[derive(Clone, Debug)]
pub(crate) struct Operation {
    pub(crate) id: Id,
    pub(crate) kind: Kind,
    pub(crate) key: String,
    pub(crate) sent_ns: u64,
    pub(crate) attempts: usize,
    /// The server that got its first attempt, if the history names that.
    pub(super) asked: Option<NodeIndex>,
    /// When it succeeded, and the server that answered, if the history names that.
    pub(crate) ended_ns: Option<u64>,
    pub(crate) server: Option<NodeIndex>,
}

impl Operation {
    pub(crate) fn is_read(&self) -> bool {
        matches!(self.kind, Kind::Read { .. } | Kind::Count { .. })
    }

    pub(super) fn is_write(&self) -> bool {
        matches!(self.kind, Kind::Write { .. } | Kind::Add { .. } | Kind::Publish)
    }

    /// Whether it is a read that has found what `write` wrote.
    pub(super) fn finds(&self, write: &Self) -> bool {
        let (Kind::Read { values }, Kind::Write { value, .. }) = (&self.kind, &write.kind) else {
            return false;
        };
        self.ended_ns.is_some() && value.map_or(values.is_empty(), |value| values.contains(&value))
    }
}

/// A fault that had an effect, with the nodes that it really hit.
#[derive(Clone, Debug)]
pub(crate) struct Hit {
    /// Its index in the plan.
    pub(crate) index: usize,
    pub(crate) from_ns: u64,
    pub(crate) to_ns: u64,
    /// For a fault of links, those of its smaller side.
    pub(crate) nodes: Vec<NodeIndex>,
    /// For a fault of links, the nodes that send and those that receive.
    pub(crate) sides: Option<[Vec<NodeIndex>; 2]>,
    /// Whether nothing passes between its sides for its whole time.
    pub(crate) is_cut: bool,
    /// Whether its nodes serve nobody, and whether it took data from a disk.
    pub(super) disables: bool,
    pub(super) takes_data: bool,
    /// Who led when it began.
    pub(crate) leaders: Vec<NodeIndex>,
    /// Whether one of its sides has only clients.
    is_of_clients: bool,
}

impl Hit {
    pub(crate) fn overlaps(&self, from_ns: u64, to_ns: u64) -> bool {
        self.from_ns <= to_ns && self.to_ns >= from_ns
    }

    pub(super) fn separates(&self, one: NodeIndex, other: NodeIndex) -> bool {
        let is_between = |[from, to]: &[Vec<NodeIndex>; 2]| {
            from.contains(&one) && to.contains(&other) || from.contains(&other) && to.contains(&one)
        };
        self.sides.as_ref().is_some_and(is_between)
    }

    /// Whether `node` is on a side that isn't the larger one, and servers are on the other.
    pub(super) fn isolates(&self, node: NodeIndex) -> bool {
        let Some([from, to]) = self.sides.as_ref().filter(|_| !self.is_of_clients) else { return false };
        from.contains(&node) && from.len() <= to.len() || to.contains(&node) && to.len() <= from.len()
    }
}

/// The nodes that send and receive, if `inject` is a fault of links that has hit `nodes`. Each node is on one side.
pub(crate) fn sides(
    plan: &Plan,
    inject: &Inject,
    nodes: &[NodeIndex],
    leaders: &Leaders,
) -> Option<[Vec<NodeIndex>; 2]> {
    let (from, to) = inject.links()?;
    let node = |name: &String| match Member::of(name) {
        Some(member) => leaders.node(member, plan.nodes.iter().map(|node| node.role.as_str())),
        None => index_of(plan, name),
    };
    let mut sides = [from, to].map(|side| Vec::from_iter(BTreeSet::from_iter(side.iter().filter_map(node))));
    let named = sides.concat();
    for (side, names) in sides.iter_mut().zip([from, to]) {
        if names.iter().any(|name| name == WHERE_IT_HAPPENED) {
            side.extend(nodes.iter().filter(|node| !named.contains(node)));
        }
    }
    let [mut from, mut to] = sides;
    if from.len() <= to.len() {
        to.retain(|node| !from.contains(node));
    } else {
        from.retain(|node| !to.contains(node));
    }
    (!from.is_empty() && !to.is_empty()).then_some([from, to])
}

fn index_of(plan: &Plan, name: &str) -> Option<NodeIndex> {
    (0..).zip(&plan.nodes).find(|(_, node)| node.name == name).map(|(index, _)| NodeIndex(index))
}

/// A place in which a server has a message or a request.
#[derive(Clone, Copy, Debug)]
pub(super) struct Copy {
    pub(super) at_ns: u64,
    pub(super) node: Option<NodeIndex>,
    pub(super) position: u64,
    /// Whether it is the result of a request.
    pub(super) is_done: bool,
}

/// A server confirms a write or a message.
pub(crate) struct Confirmation {
    pub(crate) at_ns: u64,
    pub(crate) server: NodeIndex,
    pub(crate) is_lost: bool,
}

pub(crate) struct Record {
    pub(super) names: Vec<String>,
    pub(super) is_programs: bool,
    /// In the order in which they were sent.
    pub(super) operations: Vec<Operation>,
    by_id: BTreeMap<Id, usize>,
    pub(super) faults: Vec<Hit>,
    /// When nodes said that they lead, or with `false` that they follow.
    pub(super) standings: Vec<(u64, NodeIndex, bool)>,
    /// The different positions of the requests that violations name.
    pub(super) copies: BTreeMap<Id, Vec<Copy>>,
    /// The requests that a service has done or set aside.
    pub(super) done: BTreeSet<Id>,
    pub(super) misses: Vec<Miss>,
    /// What each replica has in the end, and when that was read.
    pub(super) holds: BTreeMap<NodeIndex, BTreeMap<String, Vec<Digest>>>,
    pub(super) held_ns: u64,
    pub(super) messages: Confirmations,
    pub(super) about_messages: Vec<Event>,
    pub(super) requests: Requests,
    pub(super) exits: Exits,
    /// When nodes adopted pushed versions, and when poison was sent.
    pub(super) pushes: Vec<(u64, NodeIndex, u64)>,
    pub(super) poison: Vec<(u64, String)>,
    pub(super) healed_ns: u64,
    /// When each server was first asked.
    pub(super) asked_ns: BTreeMap<NodeIndex, u64>,
}

/// Reads a history.
struct Reader<'a> {
    plan: &'a Plan,
    named: &'a BTreeSet<Id>,
    record: Record,
    leaders: Leaders,
    leading: BTreeSet<NodeIndex>,
    /// The server that each open request was last sent to.
    asked: BTreeMap<Id, NodeIndex>,
    /// The server that clients ask if no event names one.
    only: Option<NodeIndex>,
    /// The last event that names a server, and the last operation that ended: when, and on which node.
    last_named: Option<((u64, NodeIndex), NodeIndex)>,
    last_ended: Option<((u64, NodeIndex), usize)>,
}

impl Record {
    /// Reads the `events` of a run of `plan`, whose violations are about the `named` requests.
    pub(crate) fn of(plan: &Plan, events: impl Iterator<Item = Event>, named: &BTreeSet<Id>) -> Self {
        let record = Self {
            names: plan.nodes.iter().map(|node| node.name.clone()).collect(),
            is_programs: plan.is_programs(),
            operations: Vec::new(),
            by_id: BTreeMap::new(),
            faults: Vec::new(),
            standings: Vec::new(),
            copies: BTreeMap::new(),
            done: BTreeSet::new(),
            misses: Vec::new(),
            holds: BTreeMap::new(),
            held_ns: 0,
            messages: Confirmations::default(),
            about_messages: Vec::new(),
            requests: Requests::new(plan),
            exits: Exits::default(),
            pushes: Vec::new(),
            poison: Vec::new(),
            healed_ns: u64::MAX,
            asked_ns: BTreeMap::new(),
        };
        let (leaders, leading, asked, last_named, last_ended) = Default::default();
        let only = only_server(plan);
        let mut reader =
            Reader { plan, named, record, leaders, leading, asked, only, last_named, last_ended };
        let mut losses = Losses::new(plan);
        for event in events {
            losses.observe(&event);
            reader.note(event);
        }
        let messages = Confirmations::of(plan, reader.record.about_messages.iter().cloned());
        Self { misses: losses.misses(), messages, ..reader.record }
    }

    /// Forgets the faults with these indexes, so that no story blames them.
    pub(crate) fn acquit(&mut self, faults: &[usize]) {
        self.faults.retain(|hit| !faults.contains(&hit.index));
    }

    pub(crate) fn operation(&self, id: Id) -> Option<&Operation> {
        self.by_id.get(&id).map(|index| &self.operations[*index])
    }

    /// The operations that have succeeded.
    pub(crate) fn answered(&self) -> impl DoubleEndedIterator<Item = &Operation> + Clone {
        self.operations.iter().filter(|one| one.ended_ns.is_some())
    }

    /// Whether the server of `operation` is cut off when that ends.
    pub(super) fn is_cut_off(&self, operation: &Operation) -> bool {
        let at_ns = operation.ended_ns.unwrap_or(operation.sent_ns);
        let mut cuts = self.faults.iter().filter(|hit| hit.is_cut && hit.overlaps(at_ns, at_ns));
        operation.server.is_some_and(|node| cuts.any(|hit| hit.isolates(node)))
    }

    /// The confirmations whose server the history names.
    pub(crate) fn confirmations(&self) -> Vec<Confirmation> {
        let writes = self.misses.iter().filter(|miss| miss.fate == Fate::Lost).map(|miss| miss.write.id);
        let lost = BTreeSet::from_iter(writes.chain(self.messages.lost().map(|one| one.id)));
        let confirmation = |one: &Operation| {
            Some(Confirmation { at_ns: one.ended_ns?, server: one.server?, is_lost: lost.contains(&one.id) })
        };
        self.answered().filter(|one| one.is_write()).filter_map(confirmation).collect()
    }

    /// The write whose value `read` has found.
    pub(super) fn write_of(&self, read: &Operation) -> Option<&Operation> {
        let has_value = |one: &&Operation| matches!(one.kind, Kind::Write { value: Some(_), .. });
        self.operations.iter().filter(has_value).find(|one| one.key == read.key && read.finds(one))
    }

    pub(super) fn found(&self, operation: &Operation) -> Found {
        match &operation.kind {
            Kind::Read { values } if values.is_empty() && operation.ended_ns.is_some() => Found::Nothing,
            _ => self.write_of(operation).map_or(Found::Done, |write| Found::Value(write.id)),
        }
    }

    pub(super) fn node(&self, name: &str) -> Option<NodeIndex> {
        (0..).zip(&self.names).find(|(_, own)| *own == name).map(|(index, _)| NodeIndex(index))
    }
}

/// The one server of a plan, or else the one that built-in clients use.
fn only_server(plan: &Plan) -> Option<NodeIndex> {
    let system = System::of(plan);
    let targets = plan.settings.get("workload.target").map_or("", String::as_str);
    let targets = Vec::from_iter(sim::stack::listed_roles(targets));
    let servers = || system.roles.iter().filter(|role| role.is_server());
    let all = Vec::from_iter(servers().flat_map(|role| &role.nodes));
    let used = servers().filter(|role| targets.contains(&role.name.as_str())).flat_map(|role| &role.nodes);
    match (&all[..], &Vec::from_iter(used)[..]) {
        ([only], _) | (_, [only]) if plan.is_programs() => index_of(plan, only),
        _ => None,
    }
}

impl Reader<'_> {
    fn note(&mut self, event: Event) {
        self.record.requests.observe(&event);
        self.record.exits.observe(&event);
        self.note_operation(&event);
        self.note_copy(&event);
        self.note_change(&event);
        self.leaders.observe(&event);
        if loss::is_about_messages(&event.fact) {
            self.record.about_messages.push(event);
        }
    }

    fn note_operation(&mut self, event: &Event) {
        let place = (event.at_ns, event.node);
        // A client records who it asks just before an operation's start, and who has answered just before its end.
        let named = self.last_named.take().filter(|(then, _)| *then == place).map(|(_, server)| server);
        let write = |value, expected| Kind::Write { value, expected };
        match &event.fact {
            Fact::Write { id, key, value, .. } => {
                self.begin(event, *id, key, write(Some(*value), None), named)
            }
            Fact::Delete { id, key, .. } => self.begin(event, *id, key, write(None, None), named),
            Fact::CompareAndSet { id, key, expected, value } => {
                self.begin(event, *id, key, write(Some(*value), Some(expected.clone())), named)
            }
            Fact::Read { id, key, .. } => {
                self.begin(event, *id, key, Kind::Read { values: Vec::new() }, named)
            }
            Fact::Add { id, key, amount } => {
                self.begin(event, *id, key, Kind::Add { amount: *amount }, named)
            }
            Fact::Publish { id, queue } => self.begin(event, *id, queue, Kind::Publish, named),
            Fact::Submit { id, .. } if !self.record.is_programs => {
                self.begin(event, *id, "", Kind::Request, None)
            }
            Fact::Invoke { id, replica, request } => {
                if self.named.contains(id) && !self.record.by_id.contains_key(id) {
                    self.begin(event, *id, "", Kind::Other(request.clone()), None);
                }
                let server = index_of(self.plan, replica);
                self.last_named = server.map(|server| (place, server));
                server.inspect(|server| _ = self.record.asked_ns.entry(*server).or_insert(event.at_ns));
                _ = match server {
                    Some(server) => self.asked.insert(*id, server),
                    None => self.asked.remove(id),
                };
            }
            Fact::Apply { id, replica, .. } | Fact::View { id, replica, .. } => {
                let server = index_of(self.plan, replica);
                self.last_named = server.map(|server| (place, server));
                if self.record.operation(*id).is_some_and(|one| matches!(one.kind, Kind::Other(_))) {
                    self.end(event, *id, server);
                }
            }
            Fact::Stat { .. } | Fact::Value { .. } => self.last_named = named.map(|server| (place, server)),
            Fact::Found { id, values } => {
                self.answer(event, *id, named, Kind::Read { values: values.clone() })
            }
            Fact::Sum { id, amount } => self.answer(event, *id, named, Kind::Count { amount: *amount }),
            Fact::NotWritten { id } => self.refuse(*id),
            Fact::Written { id } | Fact::Confirm { id } => _ = self.end(event, *id, named),
            Fact::Acknowledge { id } if !self.record.is_programs => _ = self.end(event, *id, None),
            // An operation that has its own number ends together with the request that it is a part of.
            Fact::Receive { id, .. } => {
                let part = self.last_ended.take().filter(|(then, _)| *then == place);
                if let Some(((_, index), server)) = part.zip(self.asked.remove(id)) {
                    self.record.operations[index].server.get_or_insert(server);
                }
            }
            _ => {}
        }
    }

    fn begin(&mut self, event: &Event, id: Id, key: &str, kind: Kind, server: Option<NodeIndex>) {
        if let Some(server) = server.filter(|_| stays_with(id).is_none()) {
            self.asked.entry(id).or_insert(server);
        }
        let asked = self.asked.get(&id).copied().or(stays_with(id));
        let Record { operations, by_id, asked_ns, .. } = &mut self.record;
        stays_with(id).inspect(|server| _ = asked_ns.entry(*server).or_insert(event.at_ns));
        let (key, sent_ns) = (key.to_owned(), event.at_ns);
        let new = Operation { id, kind, key, sent_ns, attempts: 1, asked, ended_ns: None, server: None };
        match by_id.get(&id).map(|index| &mut operations[*index]) {
            Some(known) if matches!(known.kind, Kind::Other(_)) => *known = new,
            // Only the last attempt of a read has an answer.
            Some(known) if known.is_read() => known.sent_ns = sent_ns,
            Some(known) => known.attempts += 1,
            None => {
                by_id.insert(id, operations.len());
                operations.push(new);
            }
        }
    }

    fn end(&mut self, event: &Event, id: Id, named: Option<NodeIndex>) -> Option<&mut Operation> {
        let index = *self.record.by_id.get(&id)?;
        let server = self.asked.get(&id).copied().or(named).or(stays_with(id)).or(self.only);
        let operation = Some(&mut self.record.operations[index]).filter(|one| one.ended_ns.is_none())?;
        (operation.ended_ns, operation.server) = (Some(event.at_ns), operation.server.or(server));
        self.last_ended = Some(((event.at_ns, event.node), index));
        Some(operation)
    }

    fn answer(&mut self, event: &Event, id: Id, named: Option<NodeIndex>, kind: Kind) {
        if let Some(read) = self.end(event, id, named) {
            read.kind = kind;
        }
    }

    fn refuse(&mut self, id: Id) {
        let Record { operations, by_id, .. } = &mut self.record;
        if let Some(Kind::Add { amount }) = by_id.get(&id).map(|index| &mut operations[*index].kind) {
            *amount = 0;
        }
    }

    fn note_copy(&mut self, event: &Event) {
        let (at_ns, own) = (event.at_ns, Some(event.node));
        match &event.fact {
            Fact::Append { id, position, replica } => {
                let node = index_of(self.plan, replica);
                if let Some(index) = self.record.by_id.get(id).filter(|_| node.is_some()) {
                    self.record.operations[*index].server = node;
                }
                self.add_copy(*id, Copy { at_ns, node, position: *position, is_done: false });
            }
            Fact::Fetch { replica, entries, .. }
            | Fact::Scan { replica, entries, .. }
            | Fact::Contents { replica, entries, copy: false, .. } => {
                let node = index_of(self.plan, replica);
                for entry in entries {
                    self.add_copy(entry.id, Copy { at_ns, node, position: entry.position, is_done: false });
                }
            }
            Fact::Enqueue { id, position } => {
                if let Some(index) = self.record.by_id.get(id) {
                    self.record.operations[*index].server.get_or_insert(event.node);
                }
                self.add_copy(*id, Copy { at_ns, node: own, position: *position, is_done: false });
            }
            Fact::Finish { id, position, .. } => {
                self.record.done.insert(*id);
                self.add_copy(*id, Copy { at_ns, node: own, position: *position, is_done: true });
            }
            Fact::Hold { key, values } => {
                self.record.holds.entry(event.node).or_default().insert(key.clone(), values.clone());
                self.record.held_ns = at_ns;
            }
            Fact::Quarantine { id, .. } => _ = self.record.done.insert(*id),
            _ => {}
        }
    }

    fn add_copy(&mut self, id: Id, copy: Copy) {
        if self.named.contains(&id) {
            let known = self.record.copies.entry(id).or_default();
            if known.iter().all(|one| (one.position, one.is_done) != (copy.position, copy.is_done)) {
                known.push(copy);
            }
        }
    }

    /// Faults, leaders, pushes and poison.
    fn note_change(&mut self, event: &Event) {
        let (at_ns, node, record) = (event.at_ns, event.node, &mut self.record);
        let is_it = |hit: &Hit, fault: &u32| hit.index == *fault as usize;
        match &event.fact {
            Fact::FaultStart { fault, nodes } if !nodes.is_empty() => {
                let hit = self.hit(*fault as usize, at_ns, nodes);
                self.record.faults.extend(hit);
            }
            Fact::FaultEnd { fault } => {
                record.faults.iter_mut().filter(|hit| is_it(hit, fault)).for_each(|hit| hit.to_ns = at_ns)
            }
            Fact::FaultEffect { fault, effect, .. } if effect.is_empty() => {
                record.faults.retain(|hit| !is_it(hit, fault) || hit.takes_data)
            }
            Fact::DiskLoss { unsynced_bytes, synced } if *unsynced_bytes > 0 || *synced => {
                let is_cause = |hit: &&mut Hit| hit.from_ns == at_ns && hit.sides.is_none();
                let causes = record.faults.iter_mut().filter(is_cause);
                causes.filter(|hit| hit.nodes.contains(&node)).for_each(|hit| hit.takes_data = true);
            }
            Fact::Lead { .. } => {
                let role = |node: &NodeIndex| self.plan.nodes.get(node.0 as usize).map(|node| &node.role);
                // Models record no `follow`.
                self.leading.retain(|other| record.is_programs || role(other) != role(&node));
                self.leading.insert(node);
                record.standings.push((at_ns, node, true));
            }
            Fact::Follow {} => {
                self.leading.remove(&node);
                record.standings.push((at_ns, node, false));
            }
            Fact::Exit { .. } => _ = self.leading.remove(&node),
            Fact::Adopt { version } if at_ns >= BEGUN_NS => record.pushes.push((at_ns, node, *version)),
            Fact::Poison { request } => record.poison.push((at_ns, request.clone())),
            Fact::Healed {} => record.healed_ns = at_ns,
            _ => {}
        }
    }

    fn hit(&self, index: usize, from_ns: u64, nodes: &[NodeIndex]) -> Option<Hit> {
        let inject = &self.plan.faults.get(index)?.inject;
        let sides = sides(self.plan, inject, nodes, &self.leaders);
        let is_server =
            |node: &NodeIndex| self.plan.nodes.get(node.0 as usize).is_some_and(|node| !node.is_client());
        let servers = sides.iter().flatten().filter(|side| side.iter().any(is_server));
        Some(Hit {
            index,
            from_ns,
            to_ns: u64::MAX,
            nodes: servers.clone().min_by_key(|side| side.len()).map_or(nodes, Vec::as_slice).to_vec(),
            is_of_clients: servers.count() < 2,
            is_cut: matches!(inject, Inject::Cut(_) | Inject::Clog(_)),
            disables: inject.links().is_none()
                && (inject.kind().takes_down || matches!(inject, Inject::Pause(_))),
            takes_data: false,
            leaders: self.leading.iter().copied().collect(),
            sides,
        })
    }
}

//! Merges equivalent moments into points, and says what to strike each with.
//!
//! Two moments are equivalent if a role makes the same call on the same kind of file, between the same calls. The fewer of its
//! neighbours it takes to tell a point from those before it, the lower its rank.

use super::census::Census;
use super::strike::{Family, Strike};
use super::system::{Role, System, on};
use super::times::{COMMITTED_NS, DOWN_NS, ELECTION_NS, LONG_NS, MILLISECOND, SYNCING_NS};
use crate::fuzz::files;
use sim::coverage::{Moment, Step};
use sim::fault::{After, Call, Cause, Cut, FilePattern, Inject, On, OnChance, Trigger, WHERE_IT_HAPPENED};
use sim::history::NodeIndex;
use sim::rng::Stream;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};

/// How many calls before and after it tell a point from others, at each level.
const LEVELS: [(usize, usize); 4] = [(0, 0), (1, 1), (3, 3), (8, 6)];
/// After a longer pause, a node's next call belongs to another piece of work.
const PAUSE_NS: u64 = 20 * MILLISECOND;
/// The most points for one call on one kind of file. Threads interleave in endless ways.
const POINTS_MAX: u32 = 24;
/// A node that never pauses has pieces of work of this length.
const WORK_NS: u64 = 200 * MILLISECOND;

/// What a strike does at a point.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Harm {
    Crash,
    /// Of all nodes of the role, since others could repair what one loses.
    PowerLoss,
    PowerLossOfOne,
    /// Within a sync, which tears what it writes.
    PowerLossInSync,
    /// When changed names are durable, and unsynced data isn't.
    LatePowerLoss,
    Cut,
    /// Longer than most leases and timeouts.
    Pause,
    /// The first write to a new file fails, and a restart shows what is left.
    FullDisk,
    /// One sync fails, and a power loss shows whether the next one was trusted.
    FailedSync,
}

/// Equal calls of a node in a row, or a mark.
struct Group<'a> {
    /// The indexes of its first and last moment.
    first: usize,
    last: usize,
    role: &'a Role,
    /// The call's name, or the mark.
    name: &'static str,
    is_mark: bool,
    returned: bool,
    /// The kind of its file.
    file: Option<&'a str>,
    /// Whether it syncs what the group before has written.
    syncs_last_write: bool,
    /// Whether the group after it writes its file.
    is_written_next: bool,
    /// Whether its piece of work changes a file.
    changes: bool,
    /// Just before its piece of work.
    work_ns: u64,
    /// What it has in common with equivalent groups, at each level.
    keys: Vec<u64>,
}

/// A moment that stands for all equivalent ones.
pub(super) struct Point<'a> {
    pub(super) moment: &'a Moment,
    pub(super) role: &'a Role,
    pub(super) harm: Harm,
    pub(super) rank: u32,
    /// The same for this call and harm between the same two calls, in every run.
    pub(super) key: u64,
    /// The same for its call on its kind of file.
    pub(super) kind: u64,
    /// Whether it stands for its call on its kind of file, whatever the neighbours.
    pub(super) is_of_new_kind: bool,
    /// Whether it is the answer to a change, after which work may be left to do.
    pub(super) is_promise: bool,
    /// Just before its piece of work.
    pub(super) work_ns: u64,
    event: Cause,
    /// Which of these events it is: of all that were counted, and since `work_ns`.
    nth: u64,
    pub(super) nth_of_work: u64,
}

fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// Number of calls and marks of the roles under test.
pub(super) fn count(system: &System, census: &Census) -> u64 {
    let counts = |moment: &&Moment| {
        !matches!(moment.step, Step::Call { returned: true, .. }) && system.role_of(moment.node).is_some()
    };
    census.moments.iter().filter(counts).count() as u64
}

/// The strikes after the warm start.
pub(super) fn steady(system: &System, points: &[Point<'_>]) -> Vec<Strike> {
    let from_ns = system.plan.disk.warm_ns;
    let strike = |point: &Point<'_>| {
        let family = match point.harm {
            Harm::Crash => Family::Crash,
            Harm::PowerLoss | Harm::PowerLossOfOne | Harm::PowerLossInSync => Family::PowerLoss,
            Harm::LatePowerLoss => Family::LatePowerLoss,
            Harm::Cut | Harm::Pause => Family::Outage,
            Harm::FullDisk | Harm::FailedSync => Family::Disk,
        };
        let strike = point.add_to(Strike::new(family, point.rank, &point.role.name), from_ns, system);
        let (later_ns, all) = (strike.over_ns + system.recovery_ns(), on(&point.role.nodes));
        match point.harm {
            Harm::FullDisk => strike.at(later_ns, DOWN_NS, Inject::Crash(all)),
            Harm::FailedSync => strike.at(later_ns + DOWN_NS, DOWN_NS, Inject::PowerLoss(all)),
            _ => strike,
        }
    };
    points.iter().map(strike).collect()
}

/// The points among those `moments` that are `wanted`, for faults that wait from `from_ns` on.
pub(super) fn merge<'a>(
    system: &'a System,
    moments: &'a [Moment],
    from_ns: u64,
    wanted: &dyn Fn(&Moment) -> bool,
) -> Vec<Point<'a>> {
    let moments = &moments[moments.partition_point(|moment| moment.at_ns < from_ns)..];
    let kinds = files::kinds(moments);
    let mut groups: Vec<Group<'_>> =
        [false, true].into_iter().flat_map(|returned| groups(system, moments, &kinds, returned)).collect();
    groups.retain(|group| wanted(&moments[group.last]));
    let rng = &mut Stream::named(system.plan.seed, "sweep/points");
    rng.shuffle(&mut groups);
    // The first of its class stands for it, so those that fit into the run come first.
    groups.sort_by_key(|group| Strike::is_late(moments[group.last].at_ns + DOWN_NS, system.plan.duration_ns));
    let (mut covered, mut taken, mut points) = (BTreeSet::new(), BTreeMap::<u64, u32>::new(), Vec::new());
    let mut numbers = Numbers { system, moments, known: BTreeMap::new() };
    for level in 0..=LEVELS.len() {
        let mut chosen: Vec<&Group<'_>> = Vec::new();
        for group in &groups {
            let taken = taken.entry(group.keys[0]).or_default();
            if *taken < POINTS_MAX && !covered.contains(&(level, group.keys[level])) {
                *taken += 1;
                covered.extend(group.keys.iter().copied().enumerate());
                chosen.push(group);
            }
        }
        // Otherwise frequent calls would come before rare ones.
        rng.shuffle(&mut chosen);
        for group in chosen {
            for (index, harm, penalty) in group.harms(system) {
                let moment = &moments[index];
                let role = system.role_of(moment.node).expect("groups are of roles under test");
                let (rank, key) = (
                    u32::try_from(level).expect("few") + penalty,
                    hash((group.keys[1], harm, index == group.last)),
                );
                let work_ns = group.work_ns.max(moment.at_ns.saturating_sub(WORK_NS)).max(from_ns);
                let [nth, nth_of_work] = numbers.of(group, index, [from_ns, work_ns]);
                let (event, is_of_new_kind) = (group.event(), level == 0 && index == group.last);
                points.push(Point {
                    moment,
                    role,
                    harm,
                    rank,
                    key,
                    kind: group.keys[0],
                    is_of_new_kind,
                    is_promise: group.name == "answer" && group.returned && group.changes,
                    work_ns,
                    event,
                    nth,
                    nth_of_work,
                });
            }
        }
    }
    points
}

/// The groups of calls at their start, or of those that have `returned` and of marks.
fn groups<'a>(
    system: &'a System,
    moments: &[Moment],
    kinds: &'a BTreeMap<&str, String>,
    returned: bool,
) -> Vec<Group<'a>> {
    let mut by_node: BTreeMap<(NodeIndex, bool), Vec<Group<'a>>> = BTreeMap::new();
    for (index, moment) in moments.iter().enumerate() {
        let (name, is_mark) = match moment.step {
            Step::Call { name, returned: has_returned, .. } if has_returned == returned => (name, false),
            Step::Mark(mark) if returned => (mark, true),
            _ => continue,
        };
        let path = files::path(moment);
        let Some(role) = system.role_of(moment.node).filter(|_| path.is_none_or(FilePattern::is_state))
        else {
            continue;
        };
        let file = path.and_then(|path| kinds.get(path)).map(String::as_str);
        let groups = by_node.entry((moment.node, is_mark)).or_default();
        match groups
            .last_mut()
            .filter(|last| last.file == file && moment.at_ns - moments[last.last].at_ns <= PAUSE_NS)
        {
            Some(last) if last.name == name && name != "fsync" => last.last = index,
            last => {
                let syncs_last_write = last.as_ref().is_some_and(|last| last.name == "write");
                if let Some(last) = last {
                    last.is_written_next = name == "write";
                }
                groups.push(Group {
                    first: index,
                    last: index,
                    role,
                    name,
                    is_mark,
                    returned,
                    file,
                    syncs_last_write,
                    is_written_next: false,
                    changes: false,
                    work_ns: 0,
                    keys: Vec::new(),
                });
            }
        }
    }
    let span_ns = moments.last().zip(moments.first()).map_or(0, |(last, first)| last.at_ns - first.at_ns) + 1;
    for groups in by_node.values_mut() {
        for work in
            groups.chunk_by_mut(|one, next| moments[next.first].at_ns - moments[one.last].at_ns <= PAUSE_NS)
        {
            let changes = work.iter().any(|group| group.file.is_some());
            let own =
                work.iter().map(|group| hash((&group.role.name, group.name, group.file, returned, changes)));
            let own: Vec<u64> = own.collect();
            let work_ns = moments[work[0].first].at_ns.saturating_sub(PAUSE_NS / 2);
            for (index, group) in work.iter_mut().enumerate() {
                (group.changes, group.work_ns) = (changes, work_ns);
                let around = |(before, after): (usize, usize)| {
                    hash((
                        &own[index.saturating_sub(before)..=index],
                        &own[index..own.len().min(index + after + 1)],
                    ))
                };
                group.keys = LEVELS.map(around).into();
                // Files grow and fill, so the last level tries each point early, midway and late.
                let third = (moments[group.last].at_ns - moments[0].at_ns) * 3 / span_ns;
                group.keys.push(hash((group.keys[1], third)));
            }
        }
    }
    by_node.into_values().flatten().collect()
}

impl Group<'_> {
    fn event(&self) -> Cause {
        if self.is_mark {
            return Cause::Mark(self.name.to_owned());
        }
        let (role, file) = (Some(self.role.name.clone()), self.file.map(str::to_owned));
        Cause::Call(Call { name: self.name.to_owned(), role, file, returned: self.returned })
    }

    /// What to do at which of its moments, and by how many ranks that is less likely to find a bug.
    ///
    /// What a crash leaves changes with each call that returns. What a power loss leaves changes at a sync, so most is
    /// promised and not durable just before the next one, or after an answer.
    fn harms(&self, system: &System) -> Vec<(usize, Harm, u32)> {
        let mut harms = match (self.name, self.returned) {
            _ if self.is_mark => {
                vec![(Harm::Crash, 0), (Harm::PowerLoss, 1), (Harm::Cut, 2), (Harm::Pause, 2)]
            }
            ("fsync", false) => vec![(Harm::PowerLoss, 0), (Harm::PowerLossInSync, 2), (Harm::FailedSync, 1)],
            ("fsync", true) if self.syncs_last_write => vec![(Harm::PowerLoss, 1)],
            ("fsync", true) => vec![(Harm::Crash, 1), (Harm::PowerLoss, 1)],
            ("rename" | "unlink", false) => vec![(Harm::LatePowerLoss, 0)],
            ("truncate" | "create", false) => vec![(Harm::LatePowerLoss, 1)],
            ("truncate" | "create", true) if self.is_written_next => {
                vec![(Harm::Crash, 0), (Harm::FullDisk, 2)]
            }
            ("rename" | "unlink" | "truncate" | "create", true) => vec![(Harm::Crash, 0)],
            ("write", true) => vec![(Harm::Crash, 0), (Harm::PowerLoss, 2)],
            // A read, or a heartbeat.
            ("answer" | "send", true) if !self.changes && !self.role.files.is_empty() => {
                vec![(Harm::Crash, 3), (Harm::PowerLoss, 2)]
            }
            ("answer", true) => vec![(Harm::Crash, 1), (Harm::PowerLoss, 0)],
            ("send", true) => vec![(Harm::Crash, 1), (Harm::PowerLoss, 2), (Harm::Pause, 3)],
            // Its work may be in another service, which no call of a file shows.
            ("answer", false) if system.roles.len() > 1 => vec![(Harm::Crash, 1)],
            _ => Vec::new(),
        };
        harms.retain(|(harm, _)| match harm {
            Harm::Crash => true,
            Harm::Cut | Harm::Pause => system.nodes().len() > 1,
            _ => !self.role.files.is_empty(),
        });
        let of_one = harms.iter().find(|(harm, _)| *harm == Harm::PowerLoss && self.role.nodes.len() > 1);
        harms.extend(of_one.map(|(_, penalty)| (Harm::PowerLossOfOne, penalty + 1)));
        let mut harms: Vec<_> = harms.into_iter().map(|(harm, penalty)| (self.last, harm, penalty)).collect();
        if self.first != self.last && self.returned && self.file.is_some() {
            harms.push((self.first, Harm::Crash, 1));
        }
        harms
    }
}

/// Finds the number that a trigger needs to get to a moment.
struct Numbers<'a> {
    system: &'a System,
    moments: &'a [Moment],
    /// By the first key of a group, the indexes of all moments that its trigger counts.
    known: BTreeMap<u64, Vec<usize>>,
}

impl Numbers<'_> {
    /// The number of moment `index` of `group`, for triggers that wait from each of these times on.
    fn of(&mut self, group: &Group<'_>, index: usize, times_ns: [u64; 2]) -> [u64; 2] {
        let Self { system, moments, known } = self;
        let counted = known.entry(group.keys[0]).or_insert_with(|| {
            let (pattern, mut matches) = (group.file.and_then(FilePattern::new), BTreeMap::new());
            let counts = |index: &usize| match &moments[*index].step {
                Step::Mark(mark) => group.is_mark && *mark == group.name,
                Step::Call { name, file, returned } => {
                    (*name, *returned, false) == (group.name, group.returned, group.is_mark)
                        && system
                            .role_of(moments[*index].node)
                            .is_some_and(|role| role.name == group.role.name)
                        && pattern.as_ref().is_none_or(|pattern| {
                            file.as_ref().is_some_and(|file| {
                                *matches.entry(file).or_insert_with(|| pattern.matches(file))
                            })
                        })
                }
            };
            (0..moments.len()).filter(counts).collect()
        });
        let until = counted.partition_point(|other| *other <= index);
        times_ns
            .map(|from_ns| (until - counted.partition_point(|other| moments[*other].at_ns < from_ns)) as u64)
    }
}

impl Point<'_> {
    pub(super) fn has_file(&self) -> bool {
        files::path(self.moment).is_some()
    }

    /// `strike` with a fault at this point, which waits from `from_ns` on.
    pub(super) fn add_to(&self, strike: Strike, from_ns: u64, system: &System) -> Strike {
        let length_ns = match self.harm {
            Harm::Cut => LONG_NS,
            Harm::Pause => ELECTION_NS,
            Harm::FailedSync => SYNCING_NS,
            _ => DOWN_NS,
        };
        self.add_for(strike, from_ns, length_ns, system)
    }

    /// The same with a fault of this length.
    pub(super) fn add_for(&self, strike: Strike, from_ns: u64, length_ns: u64, system: &System) -> Strike {
        let (after, inject) = self.fault(self.nth, length_ns, system);
        let node = system.plan.nodes[self.moment.node.0 as usize].name.clone();
        let hit =
            inject.targets().into_iter().map(|name| if name == WHERE_IT_HAPPENED { &node } else { name });
        let hit = hit.map(str::to_owned).collect();
        strike.after([from_ns, self.moment.at_ns], after, inject, hit)
    }

    /// `strike` with a fault at the `nth` event of this point's kind between two times.
    pub(super) fn add_within(
        &self,
        strike: Strike,
        times_ns: [u64; 2],
        nth: u64,
        length_ns: u64,
        system: &System,
    ) -> Strike {
        let (after, inject) = self.fault(nth, length_ns, system);
        strike.within(times_ns, after, inject)
    }

    fn fault(&self, nth: u64, length_ns: u64, system: &System) -> (After, Inject) {
        let (here, all) = (vec![WHERE_IT_HAPPENED.to_owned()], self.role.nodes.clone());
        let power_loss = |nodes| Inject::PowerLoss(On { nodes });
        let is_sent = matches!(self.moment.step, Step::Call { name: "answer" | "send", .. });
        let arrival_ns = if is_sent { system.arrival_ns() } else { 0 };
        let (inject, delay_ns) = match self.harm {
            Harm::Crash => (Inject::Crash(On { nodes: here }), 0),
            Harm::PowerLoss => (power_loss(all), arrival_ns),
            Harm::PowerLossOfOne => (power_loss(here), arrival_ns),
            Harm::PowerLossInSync => (power_loss(all), SYNCING_NS),
            Harm::LatePowerLoss => (power_loss(all), self.role.commit_ns + COMMITTED_NS),
            Harm::Cut => (Inject::Cut(Cut { from: here, to: system.nodes(), both_ways: true }), 0),
            Harm::Pause => (Inject::Pause(On { nodes: here }), 0),
            Harm::FullDisk => (Inject::FullDisk(On { nodes: here }), 0),
            Harm::FailedSync => (Inject::FailedSync(OnChance { nodes: here, probability: 1.0 }), 0),
        };
        let event = Trigger { event: self.event.clone(), nth, every: false }.into();
        (After { event, delay_ns, length_ns }, inject)
    }
}

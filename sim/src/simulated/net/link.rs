//! Links: latency and loss between two nodes, and the effects of faults.

use crate::history::{NodeIndex, WORLD};
use crate::plan::{NetworkPlan, NodePlan, Plan};
use crate::rng::Stream;
use bytes::Bytes;
use std::time::Duration;

/// Latency from a node to itself.
const LOOPBACK_NS: u64 = 5_000;
/// Slowdown of packets in the slow tail.
const SLOW_TAIL_FACTOR: u64 = 10;

/// A fault's effect on a link.
#[derive(Clone, Debug)]
pub(crate) enum LinkEffect {
    /// No packet passes.
    Cut,
    /// Additional latency, plus a uniform jitter.
    Delay { by_ns: u64, jitter_ns: u64 },
    /// Packets are lost at random.
    Loss { probability: f64 },
    /// Packets are held back until this time.
    Clog { until_ns: u64 },
    /// Packets are duplicated at random.
    Duplicate { probability: f64 },
    /// Packets are delayed at random, uniformly up to this time.
    Reorder { probability: f64, by_ns: u64 },
    /// Packets are damaged at random; checksums miss a share of that.
    Corrupt { probability: f64, undetected: f64 },
    /// Maximum bandwidth, until this time.
    Bandwidth { bytes_per_second: f64, until_ns: u64 },
}

/// All links.
pub(super) struct Links {
    seed: u64,
    nodes: Vec<NodePlan>,
    plan: NetworkPlan,
    /// By sender and receiver; created on first use.
    links: Vec<Option<Box<Link>>>,
    /// Active faults: index, sender, receiver, effect. [`WORLD`] stands for every node.
    effects: Vec<(u32, NodeIndex, NodeIndex, LinkEffect)>,
}

/// A link in one direction.
pub(super) struct Link {
    latency_ns: u64,
    jitter_ns: u64,
    slow_tail: f64,
    /// Randomness of latencies, drawn for every packet.
    rng: Stream,
    /// Jitter of the next packets and whether they are slow, and how many of these are used.
    ahead: [(u64, bool); 4],
    used: usize,
    pub(super) cut: bool,
    /// Packets are held back until this time.
    pub(super) clogged_until_ns: u64,
    delay_ns: u64,
    /// When the last datagram that keeps its order arrives.
    ordered_ns: u64,
    /// Made by the first fault, and kept.
    harm: Option<Box<Harm>>,
}

/// What faults do to packets at random, or by their length.
struct Harm {
    /// Separate, so that faults don't change latencies.
    rng: Stream,
    delay_jitter_ns: u64,
    loss: f64,
    /// Probabilities of undetected damage, of duplication, and of delays with their maximum.
    corruption: f64,
    duplication: f64,
    reordering: Vec<(f64, u64)>,
    /// Bandwidth limits with their ends, the lowest first, and the time when the link is free again.
    bandwidths: Vec<(f64, u64)>,
    passed_ns: u64,
}

impl Links {
    pub(super) fn new(plan: &Plan) -> Self {
        let count = plan.nodes.len();
        let links = std::iter::repeat_with(|| None).take(count * count).collect();
        Self {
            seed: plan.seed,
            nodes: plan.nodes.clone(),
            plan: plan.network.clone(),
            links,
            effects: Vec::new(),
        }
    }

    #[inline]
    pub(super) fn get(&mut self, from: NodeIndex, to: NodeIndex) -> &mut Link {
        let index = from.0 as usize * self.nodes.len() + to.0 as usize;
        if self.links[index].is_none() {
            self.add(from, to, index);
        }
        self.links[index].as_mut().expect("just made")
    }

    #[cold]
    fn add(&mut self, from: NodeIndex, to: NodeIndex, index: usize) {
        self.links[index] = Some(Box::new(self.make(from, to)));
        self.refresh(from, to);
    }

    /// Adds a node that is made during the run.
    pub(super) fn add_node(&mut self, node: NodePlan) {
        let count = self.nodes.len();
        self.nodes.push(node);
        self.links.resize_with((count + 1) * (count + 1), || None);
        // Each row becomes one longer.
        for index in (count..count * count).rev() {
            if self.links[index].is_some() {
                self.links.swap(index, index + index / count);
            }
        }
    }

    pub(super) fn affect(&mut self, fault: u32, from: NodeIndex, to: NodeIndex, effect: &LinkEffect) {
        if from != to || from == WORLD {
            self.effects.push((fault, from, to, effect.clone()));
            self.refresh_all(from, to);
        }
    }

    pub(super) fn heal(&mut self, fault: u32) {
        let healed: Vec<_> = self.effects.extract_if(.., |(of, ..)| *of == fault).collect();
        for (_, from, to, _) in healed {
            self.refresh_all(from, to);
        }
    }

    fn refresh_all(&mut self, from: NodeIndex, to: NodeIndex) {
        let count = u32::try_from(self.nodes.len()).expect("fewer than 2^32 nodes");
        let nodes =
            |node: NodeIndex| (if node == WORLD { 0..count } else { node.0..node.0 + 1 }).map(NodeIndex);
        nodes(from).for_each(|from| nodes(to).for_each(|to| self.refresh(from, to)));
    }

    fn refresh(&mut self, from: NodeIndex, to: NodeIndex) {
        let index = from.0 as usize * self.nodes.len() + to.0 as usize;
        let (one, other) = (&self.nodes[from.0 as usize], &self.nodes[to.0 as usize]);
        let rng = || Stream::named(self.seed, &format!("net/{}>{}/harm", one.name, other.name));
        if let Some(link) = &mut self.links[index] {
            let effects = self.effects.iter().filter(|(_, one, other, _)| {
                [from, WORLD].contains(one) && [to, WORLD].contains(other) && from != to
            });
            link.combine(effects, rng);
        }
    }

    fn make(&self, from: NodeIndex, to: NodeIndex) -> Link {
        let (one, other) = (&self.nodes[from.0 as usize], &self.nodes[to.0 as usize]);
        let latency_ns = if from == to { LOOPBACK_NS } else { self.distance_ns(one, other) };
        Link {
            latency_ns,
            jitter_ns: part_of(latency_ns, self.plan.jitter),
            slow_tail: if from == to { 0.0 } else { self.plan.slow_tail },
            rng: Stream::named(self.seed, &format!("net/{}>{}", one.name, other.name)),
            ahead: [(0, false); 4],
            used: 4,
            cut: false,
            clogged_until_ns: 0,
            delay_ns: 0,
            ordered_ns: 0,
            harm: None,
        }
    }

    fn distance_ns(&self, one: &NodePlan, other: &NodePlan) -> u64 {
        let share = |kind: &str| one.domains.get(kind) == other.domains.get(kind);
        match (share("region"), share("zone"), share("rack")) {
            (false, ..) => self.plan.other_region_ns,
            (true, false, _) => self.plan.same_region_ns,
            (true, true, false) => self.plan.same_zone_ns,
            (true, true, true) => self.plan.same_rack_ns,
        }
    }
}

impl Link {
    /// Latency of a packet sent now, without transmission time.
    pub(super) fn latency_ns(&mut self) -> u64 {
        let (jitter_ns, slow) = self.draw();
        let latency_ns = self.latency_ns * if slow { SLOW_TAIL_FACTOR } else { 1 };
        let total_ns = latency_ns.saturating_add(jitter_ns).saturating_add(self.delay_ns);
        self.harm.as_mut().map_or(total_ns, |harm| total_ns.saturating_add(harm.delay_ns()))
    }

    /// When a datagram arrives that would at `arrives_ns`, if it overtakes no earlier one.
    pub(super) fn in_order_ns(&mut self, arrives_ns: u64) -> u64 {
        if self.harm.as_ref().is_some_and(|harm| harm.delay_jitter_ns > 0 || !harm.reordering.is_empty()) {
            return arrives_ns;
        }
        self.ordered_ns = arrives_ns.max(self.ordered_ns.saturating_add(1));
        self.ordered_ns
    }

    /// Jitter of a packet sent now, and whether it is slow.
    fn draw(&mut self) -> (u64, bool) {
        if !self.rng.may_draw_ahead() {
            self.used = self.ahead.len();
            let [only] = self.rng.waits(self.jitter_ns, self.slow_tail);
            return only;
        }
        if self.used == self.ahead.len() {
            (self.ahead, self.used) = (self.rng.waits(self.jitter_ns, self.slow_tail), 0);
        }
        self.used += 1;
        self.ahead[self.used - 1]
    }

    /// When `bytes` have passed a bandwidth limit.
    #[inline]
    pub(super) fn passed_ns(&mut self, ready_ns: u64, bytes: usize) -> u64 {
        self.harm.as_mut().map_or(ready_ns, |harm| harm.passed_ns(ready_ns, bytes))
    }

    /// Whether a packet sent now is duplicated.
    #[inline]
    pub(super) fn duplicates(&mut self) -> bool {
        self.harm.as_mut().is_some_and(|harm| harm.duplication > 0.0 && harm.rng.chance(harm.duplication))
    }

    /// The bit that is flipped in a packet sent now, if it is damaged and no checksum finds that.
    #[inline]
    pub(super) fn damages(&mut self, length: usize) -> Option<u64> {
        self.harm.as_mut()?.damages(length)
    }

    /// Whether a packet sent now is lost.
    pub(super) fn loses(&mut self) -> bool {
        self.loses_of(1).is_some()
    }

    /// Number of packets after the first lost one, of those sent now; `None` if all arrive.
    #[inline]
    pub(super) fn loses_of(&mut self, packets: usize) -> Option<usize> {
        self.harm.as_mut()?.loses_of(packets)
    }

    /// The typical latency, without a draw.
    #[inline]
    pub(super) fn usual_ns(&self) -> u64 {
        self.latency_ns.saturating_add(self.delay_ns)
    }

    /// Combines all active faults: delays add up, a packet must survive each loss, and the lowest bandwidth
    /// counts. `rng` makes the randomness of faults.
    fn combine<'a>(
        &mut self,
        effects: impl Iterator<Item = &'a (u32, NodeIndex, NodeIndex, LinkEffect)>,
        rng: impl FnOnce() -> Stream,
    ) {
        (self.cut, self.clogged_until_ns, self.delay_ns, self.ordered_ns) = (false, 0, 0, 0);
        let mut effects = effects.peekable();
        if effects.peek().is_none() && self.harm.is_none() {
            return;
        }
        let harm = self.harm.get_or_insert_with(|| Box::new(Harm::none(rng())));
        harm.delay_jitter_ns = 0;
        harm.bandwidths.clear();
        harm.reordering.clear();
        let (mut survives, mut intact, mut single) = (1.0, 1.0, 1.0);
        for (.., effect) in effects {
            match *effect {
                LinkEffect::Cut => self.cut = true,
                LinkEffect::Clog { until_ns } => self.clogged_until_ns = self.clogged_until_ns.max(until_ns),
                LinkEffect::Delay { by_ns, jitter_ns } => {
                    self.delay_ns = self.delay_ns.saturating_add(by_ns);
                    harm.delay_jitter_ns = harm.delay_jitter_ns.saturating_add(jitter_ns);
                }
                LinkEffect::Loss { probability } => survives *= 1.0 - probability,
                LinkEffect::Duplicate { probability } => single *= 1.0 - probability,
                LinkEffect::Reorder { probability, by_ns } => harm.reordering.push((probability, by_ns)),
                LinkEffect::Corrupt { probability, undetected } => {
                    survives *= 1.0 - probability * (1.0 - undetected);
                    intact *= 1.0 - probability * undetected;
                }
                LinkEffect::Bandwidth { bytes_per_second, until_ns } => {
                    harm.bandwidths.push((bytes_per_second.max(1.0), until_ns));
                }
            }
        }
        harm.bandwidths.sort_by(|one, other| one.0.total_cmp(&other.0));
        (harm.loss, harm.corruption, harm.duplication) = (1.0 - survives, 1.0 - intact, 1.0 - single);
    }
}

impl Harm {
    fn none(rng: Stream) -> Self {
        Self {
            rng,
            delay_jitter_ns: 0,
            loss: 0.0,
            corruption: 0.0,
            duplication: 0.0,
            reordering: Vec::new(),
            bandwidths: Vec::new(),
            passed_ns: 0,
        }
    }

    /// Random delay of a packet sent now.
    fn delay_ns(&mut self) -> u64 {
        let mut total_ns = 0_u64;
        if self.delay_jitter_ns > 0 {
            total_ns = self.rng.below(0..self.delay_jitter_ns);
        }
        for (probability, by_ns) in &self.reordering {
            if self.rng.chance(*probability) {
                total_ns = total_ns.saturating_add(self.rng.below(0..*by_ns));
            }
        }
        total_ns
    }

    /// What still waits when a limit ends passes under the next.
    fn passed_ns(&mut self, ready_ns: u64, bytes: usize) -> u64 {
        if self.bandwidths.is_empty() {
            return ready_ns;
        }
        #[expect(clippy::cast_precision_loss, reason = "a packet's length is exact")]
        let mut left_bytes = bytes as f64;
        self.passed_ns = self.passed_ns.max(ready_ns);
        for (bytes_per_second, until_ns) in &self.bandwidths {
            let lasts = Duration::from_nanos(until_ns.saturating_sub(self.passed_ns));
            let takes = Duration::from_secs_f64(left_bytes / bytes_per_second);
            self.passed_ns += u64::try_from(takes.min(lasts).as_nanos()).expect("at most `until_ns`");
            if takes <= lasts {
                break;
            }
            left_bytes = (left_bytes - lasts.as_secs_f64() * bytes_per_second).max(0.0);
        }
        self.passed_ns
    }

    fn damages(&mut self, length: usize) -> Option<u64> {
        let damaged = self.corruption > 0.0 && length > 0 && self.rng.chance(self.corruption);
        damaged.then(|| self.rng.below(0..length as u64 * 8))
    }

    fn loses_of(&mut self, packets: usize) -> Option<usize> {
        if self.loss <= 0.0 {
            return None;
        }
        let first = (0..packets).find(|_| self.rng.chance(self.loss))?;
        Some(packets - 1 - first)
    }
}

/// `bytes` with this bit flipped.
pub(super) fn damaged(bytes: &[u8], bit: u64) -> Bytes {
    let mut damaged = bytes.to_vec();
    let index = usize::try_from(bit / 8).expect("a place in the packet");
    damaged[index] ^= 1 << (bit % 8);
    damaged.into()
}

fn part_of(whole_ns: u64, part: f64) -> u64 {
    #[expect(clippy::cast_precision_loss, reason = "a latency of 104 days is exact")]
    let scaled = whole_ns as f64 * part;
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "plans hold no negative part; saturates"
    )]
    let whole = scaled.round() as u64;
    whole
}

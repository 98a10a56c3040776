//! A walk: members leave and return one at a time, around the bare quorum.
//!
//! Replication is easy while all take part. Its hard cases need a history: a write that reached no quorum, a member that leads just
//! after it has caught up, or a quorum of those that know least. A random walk comes by each within some steps.
//!
//! A step after which the cluster has a quorum lasts about as long as a failover, which is timed once by cutting the leader
//! off. A walk writes each key once, so that no later write hides a lost one. In a walk that aims at catch-ups, a returning member often has a
//! slow disk or slow links, and the next step may follow at once. So operators' actions and further faults meet it while it
//! catches up.
//!
//! A *relay* is a walk in a fixed order. The member that most likely leads loses its quorum for a moment, and the same follower
//! then returns. Next, that leader leaves, and the member with the oldest data takes its place.

use super::faults::Faults;
use super::kind::Kind;
use super::recipe::draw;
use super::style::Trigger;
use crate::fuzz::sweep::times::MILLISECOND;
use sim::rng::Stream;

/// A member, and the steps at which it leaves and returns.
type Absence = (usize, [usize; 2]);

/// The steps of a walk.
struct Route {
    absences: Vec<Absence>,
    /// For each step, whether a quorum is left.
    quorums: Vec<bool>,
}

impl Route {
    /// The members that are still `away`, each since some step, return at its end.
    fn ending(mut absences: Vec<Absence>, away: Vec<(usize, usize)>, quorums: Vec<bool>) -> Self {
        absences.extend(away.into_iter().map(|(member, left)| (member, [left, quorums.len()])));
        absences.sort_by_key(|(_, [left, _])| *left);
        Self { absences, quorums }
    }
}

/// Draws `steps` steps for this many `members`, of which `most` may be away.
fn walk(members: usize, most: usize, steps: usize, rng: &mut Stream) -> Route {
    let spare = (members - 1) / 2;
    let (mut away, mut absences, mut quorums) = (Vec::<(usize, usize)>::new(), Vec::new(), Vec::new());
    for step in 0..steps {
        let leaves = match away.len() {
            count if count < spare => count == 0 || rng.chance(0.8),
            count if count == spare => rng.chance(0.85),
            count => count < most && rng.chance(0.1),
        };
        if leaves {
            let present = (0..members).filter(|member| away.iter().all(|(gone, _)| gone != member));
            away.push((draw(&Vec::from_iter(present), rng), step));
        } else {
            let (member, left) = away.remove(rng.below(0..away.len() as u64) as usize);
            absences.push((member, [left, step]));
        }
        quorums.push(away.len() <= spare);
    }
    Route::ending(absences, away, quorums)
}

/// The same for a relay. The member that has been present longest most likely leads. It loses its quorum when the newest member
/// leaves for a while. Then it leaves itself, and is replaced by the member that knows least.
fn relay(members: usize, steps: usize, rng: &mut Stream) -> Route {
    let spare = (members - 1) / 2;
    let mut present = Vec::from_iter(0..members);
    rng.shuffle(&mut present);
    let (mut away, mut absences, mut quorums) = (Vec::<(usize, usize)>::new(), Vec::new(), Vec::new());
    let mut has_leader_left = true;
    for step in 0..steps {
        if away.len() > spare {
            let (member, left) = away.remove(if has_leader_left { 0 } else { spare });
            absences.push((member, [left, step]));
            present.push(member);
        } else {
            has_leader_left ^= away.len() == spare;
            let place = if has_leader_left && away.len() == spare { 0 } else { present.len() - 1 };
            away.push((present.remove(place), step));
        }
        quorums.push(away.len() <= spare);
    }
    Route::ending(absences, away, quorums)
}

impl Faults<'_> {
    /// Walks at random with `members`.
    pub(super) fn add_walk(&mut self, members: &[String]) {
        let kinds = &self.recipe.kinds;
        let spares_one = kinds.iter().any(|kind| self.dense.avoids_shared(*kind));
        let most = members.len() - usize::from(spares_one);
        let route = walk(members.len(), most, self.recipe.style.beats as usize, &mut self.rng);
        self.follow(route, members, kinds);
    }

    pub(super) fn add_relay(&mut self, members: &[String], kind: Kind) {
        let route = relay(members.len(), self.recipe.style.beats as usize, &mut self.rng);
        self.follow(route, members, &[kind]);
    }

    /// Members stay away by one of `kinds`, and each quorum gets the time of a failover.
    ///
    /// Catching up takes milliseconds, so nothing would ever meet it. If the recipe aims at that, a returning member is often slow,
    /// and the next step may follow at once.
    fn follow(&mut self, Route { absences, quorums }: Route, members: &[String], kinds: &[Kind]) {
        let is_rough = self.recipe.has(Trigger::CatchUps);
        let mut times_ns = vec![self.span_ns[0] + self.recipe.beat_ns / 2];
        for has_quorum in quorums {
            // A leader may not even notice that it has lost its quorum.
            let percents = match has_quorum {
                true if is_rough => &[5, 20, 50, 100, 130][..],
                true => &[50, 100, 100, 130],
                false => &[5, 30, 100, 130],
            };
            let length_ns = self.jittered(self.failover_ns, percents);
            times_ns.push(times_ns[times_ns.len() - 1] + length_ns);
        }
        let end_ns = self.span_ns[1].next_multiple_of(MILLISECOND);
        for (member, steps) in absences.into_iter().filter(|(_, [left, _])| times_ns[*left] < end_ns) {
            let [from_ns, until_ns] = steps.map(|step| times_ns[step].min(end_ns));
            let kind = draw(kinds, &mut self.rng);
            let inject = self.inject(kind, &members[member..=member]);
            self.strike = self.strike.clone().at(from_ns, until_ns - from_ns, inject);
            let limp = draw(&[Kind::SlowDisk, Kind::SlowDisk, Kind::Delay], &mut self.rng);
            if is_rough && self.rng.chance(0.6) && !self.dense.avoids_kind(limp) {
                let length_ns = self.jittered(self.failover_ns, &[30, 100]);
                let inject = self.inject(limp, &members[member..=member]);
                self.strike = self.strike.clone().at(until_ns, length_ns, inject);
            }
        }
        // What the last steps have caused shows only if the cluster goes on.
        self.strike = self.strike.clone().followed_by(self.failover_ns);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STEPS: usize = 18;

    /// The members that are away after each step.
    fn states(members: usize, seed: u64) -> Vec<Vec<usize>> {
        states_on(walk(members, members, STEPS, &mut Stream::named(seed, "walk")), members)
    }

    fn relay_states(members: usize, seed: u64) -> Vec<Vec<usize>> {
        states_on(relay(members, STEPS, &mut Stream::named(seed, "walk")), members)
    }

    fn states_on(Route { absences, quorums }: Route, members: usize) -> Vec<Vec<usize>> {
        let state = |(step, has_quorum): (usize, bool)| {
            let away = absences.iter().filter(|(_, [left, back])| (*left..*back).contains(&step));
            let away = Vec::from_iter(away.map(|(member, _)| *member));
            assert_eq!(2 * away.len() < members, has_quorum, "step {step}");
            away
        };
        quorums.into_iter().enumerate().map(state).collect()
    }

    #[test]
    fn one_member_moves_at_a_time_and_a_quorum_returns() {
        for (members, seed) in
            [3, 4, 5, 7].into_iter().flat_map(|members| (0..50).map(move |seed| (members, seed)))
        {
            for states in [states(members, seed), relay_states(members, seed)] {
                assert!(
                    states.windows(2).all(|pair| pair[0].len().abs_diff(pair[1].len()) == 1),
                    "{states:?}"
                );
                assert!(states[members..].iter().any(|away| 2 * away.len() < members), "{states:?}");
            }
        }
    }

    #[test]
    fn most_walks_and_all_relays_let_a_member_pass_on_what_only_one_other_had() {
        // One member is alone, a second joins it, and then the third joins the second.
        let hands_on = |steps: &[Vec<usize>]| {
            let alone = |away: &Vec<usize>| (away.len() == 2).then(|| 3 - away[0] - away[1]);
            let lonely = [alone(&steps[0]), alone(&steps[2])];
            lonely[0].is_some()
                && lonely[1].is_some()
                && steps[1].len() == 1
                && lonely[0] != lonely[1]
                && steps[3] == Vec::from_iter(lonely[0])
        };
        let count = (0..100).filter(|seed| states(3, *seed).windows(4).any(hands_on)).count();
        assert!(count > 50, "{count} of 100");
        assert_eq!(relay_states(3, 0).windows(4).filter(|steps| hands_on(steps)).count(), 4);
    }
}

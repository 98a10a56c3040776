//! The review of a cluster that has no review file. Its real servers run under the built-in client, and hogwash brings the events,
//! the claims and the cures.

use crate::answer::Answer;
use crate::file::{Claim, Event, Frequency, Good, Inputs, Lasting, Measure, Review, Run};
use crate::file::{USUAL_LOSS_CLAIM, Unsimulated};
use crate::models::HOURS_PER_YEAR;
use crate::software::{Exposure, Software};
use crate::{compose, replicas};
use anyhow::{Context, Result, ensure};
use scenarios::planner;
use scenarios::scenario::{Injection, Placement, RoleChange, Scenario, Targets, Variant};
use scenarios::target::Target;
use scenarios::value::Between;
use sim::description::{Cure, Group, Kind, System};
use sim::plan::Plan;
use sim::stack::{Stack, listed_roles};
use std::collections::BTreeMap;

const SECOND: u64 = 1_000_000_000;
const POWER: &str = "power";
const OPTIONS: &str = "workload.options";
/// The time for the servers' start, unless `disk.warm` says, and that of the load before an event.
const START_NS: u64 = 15 * SECOND;
const BEFORE_NS: u64 = 6 * SECOND;
/// Its second half counts as steady, so the first must hold a failover: Kafka's takes over 10 s.
const FAULT_NS: u64 = 30 * SECOND;
const AFTER_NS: u64 = 20 * SECOND;
/// Requests a second. Fewer couldn't tell up from down.
const RATE_LEAST_PER_S: f64 = 4.0;
/// The default claim allows a loss in one of this many years.
const YEARS_PER_LOSS: f64 = 100.0;
/// The seeds that an event may get on average. A run of real servers takes seconds, and what a power loss does to them varies little.
const SEEDS_MOST: u64 = 6;
/// With more cures, their pairs would take too long.
const COMBINED_MOST: usize = 3;

/// A cluster under review.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Servers {
    /// Its review.
    pub review: Review,
    /// What its figures take for granted.
    pub assumptions: Vec<String>,
    /// The roles of the cluster that clients use.
    pub roles: Vec<String>,
    /// The events with a default rate or duration.
    guessed: Vec<String>,
    unsimulated: Vec<Unsimulated>,
}

fn setting<'a>(scenario: &'a Scenario, name: &str) -> &'a str {
    scenario.settings.get(name).map_or("", String::as_str)
}

/// The roles of `topology` that run on the hosts under review. An adapter and a job that has ended don't.
fn servers(topology: &Scenario) -> Vec<String> {
    let system = System::new(&topology.settings, &topology.plan_nodes());
    let serves = |role: &&String| system.role(role).is_some_and(|role| role.kind.value == Kind::Server);
    topology.nodes.iter().map(|nodes| &nodes.role).filter(serves).cloned().collect()
}

impl Servers {
    /// The review of the cluster in `scenario`, whose faults don't count. `feeds` spreads its members over this many power feeds.
    ///
    /// # Errors
    /// If built-in clients use no replicas of programs, or `inputs` don't fit them.
    pub fn of(scenario: &Scenario, stack: &dyn Stack, inputs: &Inputs, feeds: Option<u32>) -> Result<Self> {
        let mut topology = without_faults(scenario, stack, inputs);
        let plan = planner::plan(scenario, stack, None, 0, &inputs.settings)?;
        let system = System::of(&plan);
        let mut groups = system.groups();
        let target =
            listed_roles(setting(&topology, "workload.target")).next().and_then(|one| one.split(':').next());
        // A scenario may name none.
        let target = target.filter(|role| !role.is_empty());
        let tested = groups
            .iter()
            .position(|group| target.is_none_or(|role| group.roles.iter().any(|own| own == role)));
        let tested = tested.filter(|_| plan.is_programs() && system.workload.has_own_data());
        let tested = tested.with_context(|| {
            format!(
                "`{}` has no cluster to review: that is two or more replicas of a program, which a built-in `client` uses. \
                 For another scenario, write a review file with `topology.scenario`",
                scenario.name
            )
        })?;
        ensure!(
            ["", "none"].contains(&setting(&topology, "workload.isolation")),
            "a review finds lost writes by their keys: remove `isolation` from the workload"
        );
        groups.swap(0, tested);
        let mut assumptions = Vec::from_iter(place(&mut topology, &groups, feeds));
        let claims = claims(&topology, &system, &groups, inputs)?;
        let (events, unsimulated) = events(&topology, inputs);
        ensure!(!events.is_empty(), "no event can happen: all have the frequency 0");
        let is_guessed =
            |event: &&Event| inputs.frequencies.iter().any(|one| title(one) == event.name && one.has_guess());
        let mut mitigations = cures(&topology, &groups, &system, &mut assumptions);
        mitigations.extend(scenario.variants.iter().cloned());
        let at_ns = topology.disk.warm_ns.next_multiple_of(SECOND) + BEFORE_NS;
        let run = Run {
            at_ns,
            fault_ns: FAULT_NS,
            after_ns: AFTER_NS,
            drain_ns: topology.drain_ns,
            good: Good::Answered,
            ..crate::deployed::RUN
        };
        let feeds = sim::text::counted(feeds_of(&topology, &groups[0]), "power feed");
        Ok(Self {
            guessed: events.iter().filter(is_guessed).map(|event| event.name.clone()).collect(),
            review: Review {
                name: scenario.name.clone(),
                why: format!("What are {} replicas on {feeds} worth?", groups[0].nodes.len()),
                horizon_hours: HOURS_PER_YEAR,
                confidence: 0.95,
                seeds: SEEDS_MOST,
                base: 0,
                run,
                topology,
                claims,
                events,
                dependencies: inputs.dependencies.clone(),
                past_outages: Vec::new(),
                combinations: mitigations.len() <= COMBINED_MOST,
                mitigations,
                mitigation_seeds: 1,
                floor_seeds: None,
                floor_replicas: 0,
                set_seeds: None,
                production: inputs.production.clone(),
                repair_crews: None,
                costs: BTreeMap::new(),
            },
            assumptions,
            roles: groups[0].roles.clone(),
            unsimulated,
        })
    }

    /// Its clusters, each with its number of members and how many of them a request needs. Clients use the first.
    pub fn clusters(&self) -> Vec<(String, u32, u32)> {
        let claim = self.review.claims.iter().find(|claim| claim.measure == Measure::Downtime);
        let cluster = |(name, failures): (&str, u32)| {
            let count = replicas::count(&self.review.topology, name);
            (name.to_owned(), count, (count + 1).saturating_sub(failures))
        };
        claim.into_iter().flat_map(Claim::links).map(cluster).collect()
    }

    /// Adds the cure with this `name`, which changes `settings`.
    pub fn offer(&mut self, name: String, why: &str, settings: BTreeMap<String, String>) {
        self.review.mitigations.push(Variant { settings, ..cure(name, why) });
        self.review.combinations = self.review.mitigations.len() <= COMBINED_MOST;
    }

    /// The name of the cluster that has `role`.
    pub fn cluster_of(&self, role: &str) -> Option<String> {
        let mut names = self.clusters().into_iter().map(|(name, ..)| name);
        names.find(|name| replicas::has(&self.review.topology, name, role))
    }

    /// Counts bad releases, bad settings and poison. No cure changes these `exposures`.
    pub fn expose(&mut self, exposures: Vec<Exposure>) -> Software {
        for one in &exposures {
            self.unsimulated.retain(|left_out| left_out.what != format!("`{}`", one.frequency.key()));
        }
        self.review.expose(exposures)
    }

    /// A run without any event, which ends when one would begin.
    ///
    /// # Errors
    /// If a setting isn't one of the stack.
    pub fn calm_plan(&self, stack: &dyn Stack) -> Result<Plan> {
        let calm = Scenario { duration_ns: self.review.run.at_ns, ..self.review.topology.clone() };
        let mut plan = planner::plan(&calm, stack, None, self.review.base, &[])?;
        plan.nodes.iter_mut().for_each(|node| drop(node.domains.remove(POWER)));
        Ok(plan)
    }

    /// Adds to the `answer` of its review what that rests on, and what it leaves out.
    pub fn complete(&self, answer: &mut Answer) {
        answer.mark_guessed(self.guessed.clone());
        answer.software.grounds.is_cluster = true;
        answer.software.unsimulated.clone_from(&self.unsimulated);
        answer.caveats.clone_from(&self.assumptions);
        answer.caveats.push(
            "no partitions, lost or full disks, or overload are simulated. Bad releases come from a model; `survive --from` rehearses a real one".to_owned(),
        );
        if self.review.production.is_none() {
            let reason = "the file of `--inputs` has no `[production]` with hours and outages";
            for claim in &mut answer.claims {
                claim.production.figure = crate::answer::Figure::None { reason: reason.to_owned() };
            }
        }
    }
}

/// The servers and clients of `scenario`, the same for every seed.
fn without_faults(scenario: &Scenario, stack: &dyn Stack, inputs: &Inputs) -> Scenario {
    let mut topology = Scenario {
        faults: Vec::new(),
        expect: BTreeMap::new(),
        objectives: sim::plan::Objectives::default(),
        variants: Vec::new(),
        ..scenario.clone()
    };
    topology.settings.extend(inputs.settings.iter().cloned());
    topology.settings.insert("workload.draw".to_owned(), "false".to_owned());
    // A later write would hide a lost one, and threads that poll would take much of the CPU time.
    for (name, value) in [("workload.writes-per-key", "1"), ("workload.timer-slack", "1ms")] {
        let mut settings = topology.settings.clone();
        settings.entry(name.to_owned()).or_insert_with(|| value.to_owned());
        // A broker's clients have no keys.
        if stack.check_settings(&settings).is_ok() {
            topology.settings = settings;
        }
    }
    topology.workload.rate_per_s = topology.workload.rate_per_s.max(RATE_LEAST_PER_S);
    if topology.disk.warm_ns == 0 {
        topology.disk.warm_ns = START_NS;
    }
    topology
}

/// The change that puts the members of each of `groups` on this many feeds in turn, and other servers on the first.
fn spread(topology: &Scenario, groups: &[Group], feeds: u32) -> Variant {
    let servers = servers(topology);
    let nodes = topology.nodes.iter().filter(|nodes| servers.contains(&nodes.role)).map(|nodes| {
        let roles = groups.iter().map(|group| &group.roles).find(|roles| roles.contains(&nodes.role));
        let earlier = roles.into_iter().flatten().take_while(|role| **role != nodes.role);
        let before: u32 = earlier
            .filter_map(|role| topology.nodes.iter().find(|other| other.role == *role))
            .map(|other| other.count)
            .sum();
        let placement = Placement::SpreadFrom(feeds, before % feeds);
        (nodes.role.clone(), RoleChange::default().with_domain(POWER, placement))
    });
    Variant {
        nodes: nodes.collect(),
        ..cure(format!("{feeds} separate feeds"), "No two replicas lose power together.")
    }
}

fn cure(name: String, why: &str) -> Variant {
    let (settings, nodes, expect) = Default::default();
    Variant { name, why: why.to_owned(), settings, nodes, expect }
}

/// Gives each server a feed: one of `feeds`, or else its own or that of its zone. Returns what that assumes.
fn place(topology: &mut Scenario, groups: &[Group], feeds: Option<u32>) -> Option<String> {
    if let Some(feeds) = feeds {
        *topology = topology.with(&spread(topology, groups, feeds));
    }
    let (mut unplaced, servers) = (Vec::new(), servers(topology));
    for nodes in topology.nodes.iter_mut().filter(|nodes| servers.contains(&nodes.role)) {
        let placement = nodes.domains.get(POWER).or(nodes.domains.get("zone")).cloned();
        unplaced.extend(placement.is_none().then(|| nodes.role.clone()));
        nodes.domains.insert(POWER.to_owned(), placement.unwrap_or(Placement::Same("A".to_owned())));
    }
    (!unplaced.is_empty()).then(|| {
        format!(
            "each node has its own host, and the feed of {} is taken to be `A`: `--zones 3` or `domains` say otherwise",
            unplaced.join(", ")
        )
    })
}

/// The number of feeds that the members of `group` have.
fn feeds_of(topology: &Scenario, group: &Group) -> usize {
    let members = topology.plan_nodes().into_iter().filter(|node| group.nodes.contains(&node.name));
    std::collections::BTreeSet::from_iter(members.map(|mut node| node.domains.remove(POWER))).len()
}

/// The team's claims, and a default for each measure that they lack. Clients use the first of `groups`, which needs the others.
fn claims(topology: &Scenario, system: &System, groups: &[Group], inputs: &Inputs) -> Result<Vec<Claim>> {
    let names = Vec::from_iter(groups.iter().map(|group| replicas::name(&topology.settings, group)));
    for name in inputs.quorums.keys() {
        ensure!(
            names.contains(name),
            "`{name}` in `quorums` is no cluster here; there are {}",
            names.join(", ")
        );
    }
    for Claim { name, role, .. } in inputs.claims.iter().filter(|claim| !claim.role.is_empty()) {
        ensure!(
            *role == names[0],
            "`{role}` of the claim `{name}` isn't the cluster that clients use, `{}`",
            names[0]
        );
    }
    let too_many = |(name, group): (&String, &Group)| {
        let count = replicas::count(topology, name);
        let set = system.replicas.iter().find(|set| set.nodes == group.nodes);
        let may_fail = set.and_then(|set| u32::try_from(set.may_fail.value).ok()).unwrap_or(0);
        let needed =
            inputs.quorums.get(name).map_or(count.saturating_sub(may_fail), |rule| rule.among(count));
        ensure!(needed <= count, "`{name}` has {count} replicas, and can't need {needed}");
        Ok((name.clone(), (needed > 0).then_some(count + 1 - needed)))
    };
    let mut chain = names.iter().zip(groups).map(too_many).collect::<Result<BTreeMap<_, _>>>()?;
    let failures = chain.remove(&names[0]).flatten().unwrap_or_else(|| replicas::count(topology, &names[0]));
    // Requests do without a cache or a coordinator.
    let chain = BTreeMap::from_iter(chain.into_iter().filter_map(|(name, failures)| Some((name, failures?))));
    let mut all = inputs.claims.clone();
    let usual = Inputs::default().claims_of(&[]).remove(0);
    let of_loss = Claim {
        name: USUAL_LOSS_CLAIM.to_owned(),
        measure: Measure::Loss,
        target: 1.0 / YEARS_PER_LOSS,
        ..usual.clone()
    };
    all.extend(
        [usual, of_loss].into_iter().filter(|one| inputs.claims.iter().all(|own| own.measure != one.measure)),
    );
    let about = |claim: Claim| match claim.measure {
        Measure::Downtime => Claim { role: names[0].clone(), failures, chain: chain.clone(), ..claim },
        Measure::Loss => {
            Claim { role: names[0].clone(), failures: replicas::count(topology, &names[0]), ..claim }
        }
    };
    Ok(all.into_iter().map(about).collect())
}

fn title(frequency: &Frequency) -> String {
    match frequency.kind {
        "zone-lost" => "a power feed is lost".to_owned(),
        "cluster-restart" => "all hosts lose power briefly".to_owned(),
        _ => frequency.title(),
    }
}

/// The events that are simulated, and the team's inputs that aren't.
fn events(topology: &Scenario, inputs: &Inputs) -> (Vec<Event>, Vec<Unsimulated>) {
    let (mut events, mut unsimulated) = (Vec::new(), inputs.unsimulated.clone());
    let servers = servers(topology);
    let hosts = Vec::from_iter(topology.plan_nodes().into_iter().filter(|node| servers.contains(&node.role)));
    let feeds = std::collections::BTreeSet::from_iter(hosts.iter().map(|node| node.domains.get(POWER))).len();
    let servers = servers.join(", ");
    for frequency in inputs.frequencies.iter().filter(|one| one.rate.per_year > 0.0) {
        let (target, places) = match frequency.kind {
            "host-lost" => {
                (Target::Role { role: servers.clone(), count: Some(Between::exactly(1)) }, hosts.len())
            }
            "zone-lost" => (Target::Domain { kind: POWER.to_owned(), value: None, fraction: None }, feeds),
            "cluster-restart" => (Target::Role { role: servers.clone(), count: None }, 1),
            _ if frequency.is_default => continue,
            _ => {
                let hours = frequency.lasting.map(|lasting| frequency.rate.per_year * lasting.hours_mean());
                let left_out = Unsimulated::new(
                    format!("`{}`", frequency.key()),
                    "a cluster only loses hosts and feeds here",
                );
                unsimulated.push(Unsimulated { hours, ..left_out });
                continue;
            }
        };
        events.push(Event {
            name: title(frequency),
            rate: frequency.among(places as u64),
            lasting: frequency.lasting.unwrap_or(Lasting::always(compose::seconds(FAULT_NS) / 3_600.0)),
            source: frequency.credit(),
            injection: Injection {
                kind: "power-loss",
                targets: Targets::On(target),
                fields: Vec::new(),
                texts: Vec::new(),
            },
            cause: frequency.cause(),
            sizes: None,
            is_planned: false,
            stall_ns: None,
        });
    }
    (events, unsimulated)
}

/// The cures that hogwash can apply by itself. `untried` gets those that it can't.
fn cures(topology: &Scenario, groups: &[Group], system: &System, untried: &mut Vec<String>) -> Vec<Variant> {
    let (mut all, tested) = (Vec::new(), &groups[0]);
    let count = u32::try_from(tested.nodes.len()).unwrap_or(u32::MAX);
    if groups.iter().any(|group| feeds_of(topology, group) < group.nodes.len().min(tested.nodes.len())) {
        all.push(spread(topology, groups, count));
    }
    let options = setting(topology, OPTIONS);
    let is_untried = |one: &Cure| !options.split_whitespace().any(|option| option == one.option);
    if let Some(Cure { option, title, why, .. }) = system.workload.cure.filter(is_untried) {
        let settings = [(OPTIONS.to_owned(), format!("{options} {option}").trim().to_owned())].into();
        all.push(Variant { settings, ..cure(title.to_owned(), why) });
    }
    let can_grow = system.workload.product().is_some_and(|product| product.can_grow);
    // Only then does hogwash tell the members their peers.
    let is_open = |role: &str| system.role(role).is_some_and(|role| role.is_plain_image);
    match &tested.roles[..] {
        [role] if is_open(role) && can_grow => {
            let nodes = [(role.clone(), RoleChange::default().with_count(count + 2))].into();
            all.push(Variant { nodes, ..cure(format!("{} replicas", count + 2), "One more may fail.") });
        }
        _ => untried.push(
            "a larger quorum isn't tried, since that takes another configuration: review that one too"
                .to_owned(),
        ),
    }
    all
}

//! The dependencies of an entrance: their evidence, the doubtful ones, and the file in which a team corrects them.

use super::stated;
use super::surveyed::Surveyed;
use programs::cluster::{Kind, Named, Objects, Setup};
use review::answer::{Certainty, Guess, Need};
use review::file::Inputs;
use sim::text::harmless;
use std::collections::{BTreeMap, BTreeSet};
use survive::trial::{Reason, Stop, Subject};

/// The usual ports of SMTP, OTLP, StatsD, Datadog, Zipkin and Jaeger. They only raise a question.
const SIDE_PORTS: [u16; 10] = [25, 587, 1025, 4317, 4318, 8125, 8126, 9411, 14250, 14268];

/// The way of an entrance's requests, with all that is known about it.
pub(super) struct Way<'a> {
    pub(super) subject: Subject,
    objects: Objects,
    inputs: &'a Inputs,
    surveyed: &'a Surveyed,
    /// What isn't on it and may be needed, each with the reason.
    possible: Vec<(Stop, &'static str)>,
}

/// The other answer to a doubt.
pub(super) struct Alternative {
    pub(super) workloads: Vec<String>,
    pub(super) guess: Guess,
    pub(super) subject: Subject,
}

pub(super) fn name(stop: &Stop) -> String {
    stop.roles.join(" or ")
}

impl<'a> Way<'a> {
    /// That of `subject`, which is one of `entrances`. A survey corrects it, except where the team has stated it.
    pub(super) fn new(
        mut subject: Subject,
        entrances: &[Stop],
        inputs: &'a Inputs,
        surveyed: &'a Surveyed,
    ) -> Self {
        let objects = Setup::of(subject.plan()).map(|setup| setup.objects).unwrap_or_default();
        let is_stated = subject.way[0].roles.iter().any(|role| inputs.needs.contains_key(role));
        if subject.has_stand_ins && !surveyed.uses.is_empty() {
            let optional = subject.way[1..]
                .iter()
                .flat_map(|stop| &stop.roles)
                .filter(|role| surveyed.is_optional(role));
            let optional = Vec::from_iter(optional.cloned());
            let needed = surveyed.uses.iter().filter(|(_, one)| !is_stated && one.is_needed() == Some(true));
            let needed = Vec::from_iter(needed.map(|(role, _)| objects.stop_at(role, Reason::Observed)));
            subject.way = objects.rerouted(&subject.way, &optional, &needed, &inputs.needs);
        }
        let mut way = Self { subject, objects, inputs, surveyed, possible: Vec::new() };
        if !way.subject.has_stand_ins {
            let declared = way.objects.way(&way.subject.way[0], entrances, &inputs.needs);
            way.add_possible(declared, "the review's own requests don't reach it");
        }
        if !is_stated {
            way.add_omitted(entrances);
        }
        way
    }

    fn add_possible(&mut self, stops: Vec<Stop>, why: &'static str) {
        for stop in stops {
            let mut known = self.subject.way.iter().chain(self.possible.iter().map(|(stop, _)| stop));
            if !known.any(|one| one.roles.contains(&stop.roles[0]))
                && !self.surveyed.is_optional(&stop.roles[0])
            {
                self.possible.push((stop, why));
            }
        }
    }

    /// Adds what code may call, although no setting on the way names it.
    fn add_omitted(&mut self, entrances: &[Stop]) {
        let Self { subject, objects, .. } = &*self;
        let namespace = |stop: &Stop| objects.workload_of(&stop.roles[0]).map(|one| &one.namespace);
        let is_near = |stop: &Stop| namespace(stop) == namespace(&subject.way[0]);
        let stop = |role: &String| objects.stop_at(role, Reason::Unnamed);
        let called = self.surveyed.uses.keys().map(stop).collect();
        let guessed = entrances
            .iter()
            .filter(|stop| stop.reason == Reason::Guessed && is_near(stop))
            .cloned()
            .collect();
        let lacks_store = !subject.roles().any(|role| subject.is_store(role));
        let is_offered = |role: &String| {
            objects.index_of(role).is_none()
                || objects.services.iter().any(|one| !one.is_auxiliary && one.roles.contains(role))
        };
        let unreached = if lacks_store { subject.gaps().unreached } else { Vec::new() };
        let stores = unreached
            .iter()
            .filter(|role| subject.is_store(role) && is_offered(role))
            .map(stop)
            .filter(is_near)
            .collect();
        let followers = objects.unnamed(&subject.way[0], entrances, &self.inputs.needs);
        self.add_possible(called, "the survey's requests called it");
        self.add_possible(guessed, "taken for another entrance, since no setting names it");
        self.add_possible(followers, "taken for a worker or a read replica, since no setting names it");
        self.add_possible(stores, "a store, while these requests seem to have none");
        self.add_rest();
    }

    /// Adds every other workload of manifests that keeps running. Code may find it through a registry or a queue.
    fn add_rest(&mut self) {
        for role in self.subject.gaps().unreached {
            let is_known = |role: &String| {
                let mut known = self.subject.way.iter().chain(self.possible.iter().map(|(stop, _)| stop));
                known.any(|stop| stop.roles.contains(role))
            };
            let runs =
                self.objects.workload_of(&role).is_some_and(|one| one.replicas > 0 && !one.kind.ends());
            if runs && !is_known(&role) {
                let mut stop = self.objects.stop_at(&role, Reason::Unnamed);
                stop.roles.retain(|other| !is_known(other));
                self.add_possible(
                    vec![stop],
                    "no setting on the way names it, but code may find it, as through a registry",
                );
            }
        }
    }

    /// What may be needed, each with a subject that has nothing else. Only manifests have the stand-ins for that.
    pub(super) fn uncounted(&self) -> Vec<(&Stop, Subject)> {
        let stops = self.possible.iter().map(|(stop, _)| stop).filter(|_| !self.objects.workloads.is_empty());
        stops
            .map(|stop| (stop, self.subject.with_stand_ins(vec![Stop { caller: None, ..stop.clone() }])))
            .collect()
    }

    fn evidence(&self, stop: &Stop) -> (Certainty, String) {
        let Some(caller) = stop.caller.map(|index| &self.subject.way[index]) else {
            return match stop.reason {
                Reason::Stated => (Certainty::Stated, "the entrance, as you say".to_owned()),
                Reason::Exposed => (Certainty::Stated, "the manifests lead users to it".to_owned()),
                _ if self.objects.workloads.is_empty() => {
                    (Certainty::Stated, "the compose file leads users to it".to_owned())
                }
                _ => (
                    Certainty::Guessed,
                    "the entrance, since nothing is exposed and nothing calls it".to_owned(),
                ),
            };
        };
        let measured = self.surveyed.uses.get(&stop.roles[0]).filter(|one| one.is_needed().is_some());
        if let Some(measured) = measured.filter(|_| stop.reason != Reason::Stated) {
            return (Certainty::Measured, measured.evidence());
        }
        match (stop.reason, self.objects.call_source(caller, stop)) {
            (Reason::Stated, _) => (Certainty::Stated, "your `needs`".to_owned()),
            (Reason::Observed, _) => (Certainty::Measured, "its traffic grows with the requests".to_owned()),
            (Reason::Named, Some((setting, host))) => match self.dispensable(stop) {
                Some(sort) => (
                    Certainty::Guessed,
                    format!("{setting} names {host}, but requests may do without {sort}"),
                ),
                None => (Certainty::Stated, format!("{setting} names {host}")),
            },
            (Reason::Member, Some((_, ring))) => {
                (Certainty::Guessed, format!("a member of the gossip ring {ring}"))
            }
            (_, Some((variable, _))) => {
                (Certainty::Guessed, format!("{variable} has no value here, and is called after it"))
            }
            (_, None) => (Certainty::Guessed, "no setting names its Service, so code may".to_owned()),
        }
    }

    /// What `stop` is, if requests often do without such a thing.
    fn dispensable(&self, stop: &Stop) -> Option<&'static str> {
        let services = self.objects.services.iter().filter(|one| one.roles.contains(&stop.roles[0]));
        let is_aside = services.flat_map(|one| &one.ports).any(|one| SIDE_PORTS.contains(&one.port));
        self.subject.is_cache(&stop.roles[0]).then_some("a cache").or(is_aside.then_some("telemetry or mail"))
    }

    /// What the workloads of `stop` name or the survey needed, and neither the system nor a `[[dependency]]` has.
    fn outside(&self, stop: &Stop) -> BTreeSet<String> {
        let needed = self
            .surveyed
            .strangers
            .iter()
            .filter(|(_, used)| stop.caller.is_none() && used.is_needed() == Some(true));
        let mut all = BTreeSet::from_iter(needed.map(|(name, _)| name.clone()));
        for workload in stop.roles.iter().filter_map(|role| self.objects.workload_of(role)) {
            if self.inputs.needs.contains_key(&workload.role) {
                continue;
            }
            all.extend(workload.outside.iter().cloned());
            for named in
                workload.calls.iter().filter_map(|host| self.objects.named(host, &workload.namespace))
            {
                let (Named::Service(index) | Named::Pod(index, _)) = named else { continue };
                let service = &self.objects.services[index];
                let is_empty = service.roles.iter().all(|role| self.objects.index_of(role).is_none());
                all.extend(is_empty.then(|| format!("Service/{}", service.name)));
            }
        }
        all.retain(|name| self.inputs.dependencies.iter().all(|one| !one.name.eq_ignore_ascii_case(name)));
        all
    }

    /// What requests may need, and no run can count. Only manifests have stand-ins to try another way with.
    pub(super) fn unrated(&self) -> Vec<String> {
        let untried =
            self.possible.iter().filter(|_| self.objects.workloads.is_empty()).map(|(stop, _)| name(stop));
        let outside = self.subject.way.iter().flat_map(|stop| self.outside(stop));
        Vec::from_iter(BTreeSet::from_iter(untried.chain(outside)))
    }

    /// All dependencies with their evidence. Those of the way come first, in its order.
    pub(super) fn needs(&self) -> Vec<Need> {
        let counted = |stop: &Stop| {
            let (certainty, evidence) = self.evidence(stop);
            let mut need = Need::new(name(stop), stop.caller, certainty, evidence);
            need.replicas = Some(self.subject.replicas(stop));
            need
        };
        let mut all = Vec::from_iter(self.subject.way.iter().map(counted));
        for (index, stop) in self.subject.way.iter().enumerate() {
            for name in self.outside(stop) {
                let (certainty, why) = match self.surveyed.strangers.get(&name) {
                    Some(used) => (Certainty::Measured, used.evidence()),
                    None => (Certainty::Guessed, "the manifests lack that host".to_owned()),
                };
                all.push(Need::new(
                    name,
                    Some(index),
                    certainty,
                    format!("{why}; a `[[dependency]]` counts it"),
                ));
            }
        }
        for (stop, why) in &self.possible {
            all.push(Need::new(name(stop), Some(0), Certainty::Guessed, (*why).to_owned()));
        }
        for (role, used) in &self.surveyed.uses {
            if used.is_needed().is_some() && self.subject.roles().all(|known| known != role) {
                all.push(Need::new(role.clone(), Some(0), Certainty::Measured, used.evidence()));
            }
        }
        all
    }

    /// How badly a lost host hits `stop`: not at all, until its pod has moved, or until the host is back.
    fn fragility(&self, stop: &Stop) -> u8 {
        let waits = self
            .objects
            .workload_of(&stop.roles[0])
            .is_some_and(|one| one.kind == Kind::StatefulSet || one.has_claim);
        if self.subject.replicas(stop) > 1 { 0 } else { 1 + u8::from(waits) }
    }

    /// The way with the `added` stops, the one without the guesses that cost most, and those with another entrance or other pods.
    pub(super) fn alternatives(&self, added: Vec<Stop>) -> Vec<Alternative> {
        let way = &self.subject.way;
        let rerouted = |left_out: &[String], added: &[Stop]| {
            self.objects.rerouted(way, left_out, added, &self.inputs.needs)
        };
        let cost = |guess: &Stop| {
            let rest = rerouted(&guess.roles, &[]);
            let gone = way.iter().filter(|stop| rest.iter().all(|kept| kept.roles != stop.roles));
            gone.map(|stop| self.fragility(stop)).max()
        };
        let mut guesses = Vec::from_iter(
            way.iter().skip(1).filter(|stop| self.evidence(stop).0 == Certainty::Guessed).cloned(),
        );
        let most = guesses.iter().filter_map(cost).max();
        guesses.retain(|guess| cost(guess) == most);
        let left_out = Vec::from_iter(guesses.iter().flat_map(|stop| stop.roles.clone()));
        let both = [
            (&added, Guess::Unneeded, rerouted(&[], &added)),
            (&guesses, Guess::Needed, rerouted(&left_out, &[])),
        ];
        let alternative = |(stops, guess, way): (&Vec<Stop>, Guess, Vec<Stop>)| {
            (!stops.is_empty() && !self.objects.workloads.is_empty()).then(|| Alternative {
                workloads: stops.iter().map(name).collect(),
                guess,
                subject: self.subject.with_stand_ins(way),
            })
        };
        let sharded = Some(self.maybe_sharded()).filter(|all| !all.is_empty()).map(|workloads| Alternative {
            workloads,
            guess: Guess::AnyPod,
            subject: self.subject.clone(),
        });
        both.into_iter()
            .filter_map(alternative)
            .chain(self.other_entrance())
            .chain(sharded)
            .chain(self.other_pods())
            .collect()
    }

    /// The stand-ins for unknown stores whose pods each have a volume. Manifests don't tell whether those hold the same data.
    fn maybe_sharded(&self) -> Vec<String> {
        let Self { subject, objects, inputs, .. } = self;
        let quorums = stated::quorums(subject, inputs);
        let has_rule = |stop: &Stop| {
            quorums.iter().any(|one| one.roles == stop.roles)
                || stop.roles.iter().any(|role| inputs.quorums.contains_key(role))
        };
        let open = subject
            .way
            .iter()
            .filter(|stop| subject.has_stand_ins && subject.replicas(stop) > 1 && !has_rule(stop));
        open.filter_map(|stop| objects.workload_of(&stop.roles[0]))
            .filter(|one| {
                one.kind == Kind::StatefulSet && one.has_claim && !one.is_known_store && !one.is_cache
            })
            .map(|one| one.role.clone())
            .collect()
    }

    /// A setting that names one of several pods may be only a seed, from which clients learn the others.
    fn other_pods(&self) -> Option<Alternative> {
        let mut way = self.subject.way.clone();
        let mut workloads = Vec::new();
        for stop in way.iter_mut().filter(|stop| stop.reason == Reason::Named && !stop.pod.is_empty()) {
            stop.pod.clear();
            workloads.extend((self.subject.replicas(stop) > 1).then(|| name(stop)));
        }
        (!workloads.is_empty()).then(|| Alternative {
            workloads,
            guess: Guess::NamedPod,
            subject: self.subject.with_stand_ins(way),
        })
    }

    /// A guessed entrance that calls a single program may be only a console or a worker of it.
    fn other_entrance(&self) -> Option<Alternative> {
        let first = Some(&self.subject.way[0]).filter(|stop| stop.reason == Reason::Guessed)?;
        let [only] = &self.objects.called(first, &self.inputs.needs)[..] else { return None };
        let way = self.objects.rerouted(std::slice::from_ref(only), &[], &[], &self.inputs.needs);
        (!self.objects.is_known_store(only) && only.pod.is_empty() && only.reason != Reason::Stated).then(
            || Alternative {
                workloads: vec![name(only)],
                guess: Guess::NoEntrance,
                subject: self.subject.with_stand_ins(way),
            },
        )
    }

    /// The line of `stop` in a list of the file.
    fn entry(&self, stop: &Stop) -> (String, String) {
        let has_peers = self.objects.workload_of(&stop.roles[0]).is_some_and(|one| one.replicas > 1);
        let is_pod = has_peers && stop.caller.is_some() && self.objects.stop_at_pod(&stop.pod).is_some();
        let name = if is_pod { &stop.pod } else { &stop.roles[0] };
        let (certainty, evidence) = self.evidence(stop);
        (name.clone(), format!("  {name:?},  # {}: {}\n", certainty.word(), harmless(&evidence)))
    }
}

/// The inputs that state these `ways`.
pub(super) fn file(ways: &[Way<'_>]) -> String {
    let mut lists = BTreeMap::<&String, BTreeMap<String, String>>::new();
    for way in ways {
        let stops = &way.subject.way;
        for (index, stop) in stops.iter().enumerate() {
            // A way has each stop once, below its first caller.
            let mut called = way.objects.called(stop, &way.inputs.needs);
            called.retain(|one| stops.iter().any(|known| known.roles == one.roles));
            called.extend(stops.iter().filter(|one| one.caller == Some(index)).cloned());
            for role in &stop.roles {
                let list = lists.entry(role).or_default();
                list.extend(called.iter().map(|one| way.entry(&Stop { caller: Some(index), ..one.clone() })));
                for name in way.outside(stop) {
                    let line = format!(
                        "  # {} is outside: if requests need it, add a [[dependency]] with that name\n",
                        harmless(&name)
                    );
                    list.insert(name, line);
                }
            }
        }
        for (Stop { roles, .. }, why) in &way.possible {
            let list = lists.entry(&stops[0].roles[0]).or_default();
            list.entry(roles[0].clone()).or_insert(format!("  # {:?},  # not counted: {why}\n", roles[0]));
        }
    }
    let entrances = String::from_iter(ways.iter().map(|way| way.entry(&way.subject.way[0]).1));
    let list = |(role, lines): (&String, BTreeMap<String, String>)| {
        let opening = if lines.is_empty() { "[" } else { "[\n" };
        format!("{role:?} = {opening}{}]\n", String::from_iter(lines.into_values()))
    };
    let sharded = BTreeSet::from_iter(ways.iter().flat_map(Way::maybe_sharded));
    let quorums = String::from_iter(sharded.iter().map(|role| {
        format!(
            "quorums.{role:?} = 1  # guessed: any one pod will do; or \"majority\", or \"all\" for shards\n"
        )
    }));
    format!(
        "# Correct a copy of this file, and pass it with `--inputs`. All that it has then counts as stated.\n\
         entrances = [\n{entrances}]\n{quorums}\n# By workload, those without which its requests fail.\n[needs]\n{}",
        String::from_iter(lists.into_iter().map(list))
    )
}

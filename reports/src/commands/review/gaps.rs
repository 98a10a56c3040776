//! Says what the review of a deployed system counts, and what it doesn't.

use programs::cluster::Fleet;
use review::deployed::Stop;
use review::file::Inputs;
use survive::trial::{Reason, Subject};

/// The stops of a request. Each says only whether a single pod counts, since its evidence comes from the way.
pub(super) fn way(subject: &Subject) -> Vec<Stop> {
    let stop = |stop: &survive::trial::Stop| {
        let why = if stop.pod.is_empty() { String::new() } else { format!("; only its pod {}", stop.pod) };
        Stop { roles: stop.roles.clone(), replicas: subject.replicas(stop), why }
    };
    subject.way.iter().map(stop).collect()
}

/// What may make the figures too good, and why lost data isn't measured if it isn't.
pub(super) fn caveats(subject: &Subject, fleet: &Fleet, inputs: &Inputs) -> (Vec<String>, Option<String>) {
    let mut gaps = subject.gaps();
    gaps.perfect.retain(|name| inputs.dependencies.iter().all(|one| !one.name.eq_ignore_ascii_case(name)));
    gaps.perfect.push("and any outside service that only code names".to_owned());
    gaps.replicated
        .retain(|role| fleet.objects.quorum_of(role).is_none() && !inputs.quorums.contains_key(role));
    let never = inputs.frequencies.iter().filter(|one| one.rate.per_year <= 0.0).map(|one| one.key());
    let guessed =
        subject.way.iter().filter(|stop| stop.reason == Reason::Guessed).flat_map(|stop| stop.roles.clone());
    let lists = [
        ("the entrance is a guess, which `entrances` corrects", guessed.collect()),
        ("assumed perfect, unless a `[[dependency]]` has that name", gaps.perfect),
        (
            if subject.has_stand_ins {
                "workloads that aren't on the way"
            } else {
                "workloads that the review's requests don't reach"
            },
            gaps.unreached,
        ),
        (
            "stores that count as up with any one replica and without a failover, unless `quorums` names them",
            gaps.replicated,
        ),
        (
            "lost volumes, and writes that aren't synced or replicated: data is lost only with the last pod or host that has it",
            if gaps.checks_copies { gaps.stores.clone() } else { Vec::new() },
        ),
        (
            "the writes since the last backup of the stores without a volume claim, unless the annotation `hogwash/workload.caches` names them",
            gaps.volatile,
        ),
        ("forced drains of workloads whose budgets allow none", gaps.undrained),
        ("rollouts of workloads whose preStop hooks need their images", gaps.unrolled),
        ("the time until a person makes a bare Pod again", gaps.unreplaced),
        ("events with the frequency 0", never.collect()),
    ];
    let programs = "the programs themselves: stand-ins run, which start at once unless their time is known, stop gracefully, and mind no slow dependency";
    let lists = lists.into_iter().filter(|(_, names): &(&str, Vec<String>)| !names.is_empty());
    let lists = lists.map(|(what, names)| format!("{what}: {}", names.join(", ")));
    let caveats = subject.has_stand_ins.then(|| programs.to_owned()).into_iter().chain(lists).collect();
    let why = match () {
        () if gaps.checks_writes => None,
        () if gaps.stores.is_empty() => {
            Some("none is counted, since no store is on the way of these requests")
        }
        () if gaps.checks_copies => None,
        () => Some("not measured, since no write of clients can be repeated and seen in a store"),
    };
    (caveats, why.map(str::to_owned))
}

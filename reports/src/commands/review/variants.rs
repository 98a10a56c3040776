//! Changed systems that a review tries: with volumes, further replicas, zones or standbys, and with other times to start.

use import::IdleSafeguard;
use programs::cluster::{
    Fleet, Form, HOST, Kind, OBJECTS, Objects, Patch, Places, Probe, Setup, Spread, Topology, Workload,
};
use programs::known_products::Product;
use sim::plan::{NodePlan, Plan};
use std::collections::{BTreeMap, BTreeSet};
use survive::trial::{Remedy, Subject};

/// The seconds of a slower start.
pub(super) const SLOW_START: u64 = 30;

/// `subject` with a `change` of its objects, if it is a cluster.
pub(super) fn changed(subject: &Subject, change: impl FnOnce(&mut Objects)) -> Subject {
    let mut plan = subject.plan().clone();
    if let Some(Setup { mut objects, .. }) = Setup::of(&plan) {
        let before = Vec::from_iter(objects.workloads.iter().map(|one| one.slots(0)));
        change(&mut objects);
        for (workload, _) in
            objects.workloads.iter().zip(before).filter(|(one, slots)| one.slots(0) != *slots)
        {
            workload
                .containers
                .iter()
                .for_each(|one| resize(&mut plan, &one.role, workload.slots(0) as usize));
        }
        plan.settings.insert(Setup::setting(OBJECTS), objects.json());
    }
    subject.with_plan(plan)
}

/// Gives `role` this `count` of nodes.
fn resize(plan: &mut Plan, role: &str, count: usize) {
    let Some(first) = plan.nodes.iter().position(|node| node.role == role) else { return };
    let old = Vec::from_iter(plan.nodes.extract_if(.., |node| node.role == role));
    let node =
        |index: usize| NodePlan { name: format!("{role}-{}", index + 1), ..old[index % old.len()].clone() };
    plan.nodes.splice(first..first, (0..count).map(node));
}

/// Where the known product in `image` keeps its data.
fn data_folder(image: &str) -> Option<&'static str> {
    let mut folders = Product::find(image)?.data_folders.iter().copied();
    let major = image.rsplit_once(':').and_then(|(_, tag)| tag.split(['.', '-']).next()?.parse::<u32>().ok());
    match (folders.find(|folder| folder.contains("bitnami") == image.contains("bitnami"))?, major) {
        // Its own volume would hide a claim above it.
        ("/var/lib/postgresql", Some(..18)) => Some("/var/lib/postgresql/data"),
        (folder, _) => Some(folder),
    }
}

/// Volume claims for the stores that have none, if any can get one.
pub(super) fn with_volumes(subject: &Subject) -> Option<Remedy> {
    let folder = |role: &str| data_folder(subject.plan().settings.get(&format!("{role}.image"))?);
    let (mut roles, mut patches) = (Vec::<String>::new(), Vec::<Patch>::new());
    let cured = changed(subject, |objects| {
        let claim = |role: String| objects.add_claim(&role, folder(&role)).map(|patch| (role, patch));
        (roles, patches) = subject.gaps().volatile.into_iter().filter_map(claim).unzip();
    });
    (!roles.is_empty()).then(|| Remedy {
        name: format!("a volume claim for {}", roles.join(", ")),
        patch: Patch::from_iter(patches).to_string(),
        contains: Vec::new(),
        subject: cured,
    })
}

/// What corrects the `idle` safeguard, if it is one of a workload on the way of `subject`.
pub(super) fn repaired(subject: &Subject, idle: &IdleSafeguard) -> Option<Remedy> {
    let repair = idle.repair.as_ref().filter(|one| subject.roles().any(|role| role == one.role()))?;
    let subject = changed(subject, |objects| repair.apply(objects));
    Some(Remedy { name: correction(idle), patch: String::new(), contains: Vec::new(), subject })
}

/// The name of that.
pub(super) fn correction(idle: &IdleSafeguard) -> String {
    format!("correct {}", idle.name)
}

/// The stores without a volume claim to which no patch can give one.
pub(super) fn without_volumes(subject: &Subject) -> Vec<String> {
    with_volumes(subject).as_ref().map_or(subject, |remedy| &remedy.subject).gaps().volatile
}

/// The workloads of `fleet` that can take a further replica, and `subject` with these.
pub(super) fn with_replicas(subject: &Subject, fleet: &Fleet) -> (Vec<String>, Subject) {
    // A second instance of a store would have other data, and a quorum grows with its members.
    let can_grow = |one: &&Workload| {
        let has_data = one.is_store || one.has_claim || subject.has_stand_ins && one.may_keep_data;
        (one.replicas > 1 || !has_data)
            && one.kind != Kind::DaemonSet
            && one.form != Form::Pod
            && fleet.objects.quorum_of(&one.role).is_none()
    };
    let roles = Vec::from_iter(fleet.objects.workloads.iter().filter(can_grow).map(|one| one.role.clone()));
    let mut plan = subject.plan().clone();
    for role in roles.iter().filter(|_| fleet.hosts.is_empty()) {
        let count = plan.nodes.iter().filter(|node| node.role == *role).count();
        resize(&mut plan, role, count + 1);
    }
    let grown = changed(&subject.with_plan(plan), |objects| {
        for workload in objects.workloads.iter_mut().filter(|one| roles.contains(&one.role)) {
            workload.replicas += 1;
            workload
                .autoscaler
                .iter_mut()
                .for_each(|one| (one.least, one.most) = (one.least + 1, one.most + 1));
        }
    });
    (roles, grown)
}

/// `subject` in three zones if it has fewer, and that change as a phrase.
pub(super) fn with_three_zones(subject: &Subject) -> Option<(String, Subject)> {
    let hosts = Setup::of(subject.plan())?.hosts;
    let name = match BTreeSet::from_iter(hosts.iter().map(|host| &host.zone)).len() {
        1 => "three zones",
        2 => "a third zone",
        _ => return None,
    };
    let mut plan = subject.plan().clone();
    if hosts.len() < 3 {
        resize(&mut plan, HOST, 3);
    }
    for (index, node) in plan.nodes.iter_mut().filter(|node| node.role == HOST).enumerate() {
        node.domains.insert("zone".to_owned(), format!("zone-{}", index % 3 + 1));
    }
    Some((name.to_owned(), subject.with_plan(plan)))
}

/// `subject` with a standby for each store of which only one pod can serve, and that change as a phrase.
pub(super) fn with_standbys(subject: &Subject) -> Option<(String, Subject)> {
    let single = Vec::from_iter(
        subject.way.iter().filter(|stop| subject.replicas(stop) == 1).map(|stop| &stop.roles[0]),
    );
    let mut roles = Vec::new();
    let mut grown = changed(subject, |objects| {
        let stores = objects.workloads.iter_mut().filter(|one| one.has_claim || one.may_keep_data);
        for store in stores.filter(|one| single.contains(&&one.role)) {
            let image = subject.plan().settings.get(&format!("{}.image", store.role));
            let apart = |topology| Spread {
                roles: vec![store.role.clone()],
                topology,
                max_skew: 1,
                is_required: true,
                ..Spread::default()
            };
            *store = Workload {
                kind: Kind::StatefulSet,
                form: Form::Usual,
                is_parallel: true,
                replicas: store.replicas.max(
                    if image.is_some_and(|image| sim::description::Product::image_needs_majority(image)) {
                        3
                    } else {
                        2
                    },
                ),
                spreads: vec![apart(Topology::Zone), apart(Topology::Host)],
                shared_claims: Vec::new(),
                hosts: Places::default(),
                zones: Places::default(),
                autoscaler: None,
                ..store.clone()
            };
            roles.push(store.role.clone());
        }
    });
    grown.way.iter_mut().filter(|stop| roles.contains(&stop.roles[0])).for_each(|stop| stop.pod.clear());
    (!roles.is_empty())
        .then(|| (format!("a standby with automatic failover for {}", roles.join(", ")), grown))
}

/// The setting with which the stand-in of `workload` starts in these `seconds`.
fn start(workload: &Workload, seconds: u64) -> (String, String) {
    // The real program starts before its probes kill it.
    let allowed = |probe: &Probe| {
        u64::from(probe.delay_seconds)
            + u64::from(probe.period_seconds) * u64::from(probe.failures.saturating_sub(1))
    };
    let probe = workload.main().and_then(|main| main.startup.as_ref().or(main.liveness.as_ref()));
    let seconds = probe.map_or(seconds, |probe| allowed(probe).saturating_sub(1).min(seconds));
    (format!("{}.start", workload.role), format!("{seconds}s"))
}

/// `subject` with the measured `starts_ns` for its stand-ins, unless the team has stated theirs.
pub(super) fn with_starts(subject: &Subject, starts_ns: &BTreeMap<String, u64>) -> Subject {
    let mut plan = subject.plan().clone();
    let workloads = Setup::of(&plan)
        .filter(|_| subject.has_stand_ins)
        .into_iter()
        .flat_map(|setup| setup.objects.workloads);
    for (key, value) in
        workloads.filter_map(|one| Some(start(&one, starts_ns.get(&one.role)?.div_ceil(1_000_000_000))))
    {
        plan.settings.entry(key).or_insert(value);
    }
    subject.with_plan(plan)
}

/// `subject` with a slow start for the workloads of `fleet` whose start isn't known, if there are any.
pub(super) fn with_slow_starts(subject: &Subject, fleet: &Fleet) -> Option<Subject> {
    let mut plan = subject.plan().clone();
    let unknown = fleet.objects.workloads.iter().filter(|one| !fleet.starts.contains_key(&one.role));
    plan.settings.extend(unknown.map(|one| start(one, SLOW_START)));
    (plan.settings != subject.plan().settings).then(|| subject.with_plan(plan))
}

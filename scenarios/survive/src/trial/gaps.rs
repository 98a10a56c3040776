//! What the runs of a review leave out, although it may fail.

use super::Subject;
use crate::cluster::without_hook;
use crate::{roles, setting};
use programs::cluster::{Form, Named, Setup, Volume, Workload};

/// The parts of a system that no run of an entrance counts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Gaps {
    /// The workloads that aren't on its way.
    pub unreached: Vec<String>,
    /// What never fails in a run: parts of the platform, operators' resources, and variables that name hosts outside.
    pub perfect: Vec<String>,
    /// The workloads whose budgets allow no drain.
    pub undrained: Vec<String>,
    /// The workloads whose rollouts aren't run, for want of their preStop hooks.
    pub unrolled: Vec<String>,
    /// The bare Pods.
    pub unreplaced: Vec<String>,
    /// The stores whose stand-ins serve as long as one replica is left.
    pub replicated: Vec<String>,
    /// The stores on the way, without caches.
    pub stores: Vec<String>,
    /// Those whose data stays with their pods or hosts.
    pub volatile: Vec<String>,
    /// Whether clients write and read again, so that runs show lost data.
    pub checks_writes: bool,
    /// Whether runs check instead that some pod or volume keeps each store's data.
    pub checks_copies: bool,
}

impl Subject {
    /// What its runs leave out.
    pub fn gaps(&self) -> Gaps {
        let (plan, setup) = (&self.plan, Setup::of(&self.plan));
        let (outside, own): (Vec<_>, Vec<_>) =
            roles::serving(plan, &self.idle).into_iter().partition(|role| role.is_outside);
        let is_workload =
            |name: &String| setup.as_ref().is_none_or(|setup| setup.objects.index_of(name).is_some());
        let unreached = own
            .into_iter()
            .map(|role| role.name)
            .filter(|name| is_workload(name) && self.roles().all(|role| role != name));
        let gaps = Gaps {
            unreached: unreached.collect(),
            perfect: outside.iter().map(|_| "outside services".to_owned()).take(1).collect(),
            stores: self.keepers(),
            checks_writes: self.checks_writes(),
            checks_copies: setup.is_some() && !self.checks_writes(),
            ..Gaps::default()
        };
        let Some(setup) = &setup else {
            let absent = setting(plan, "workload.absent").split_whitespace().map(str::to_owned);
            return Gaps {
                perfect: gaps.perfect.iter().cloned().chain(absent).chain(["network".to_owned()]).collect(),
                ..gaps
            };
        };
        let objects = &setup.objects;
        let needed = || objects.workloads.iter().filter(|one| self.roles().any(|role| *role == one.role));
        let those = |counts: &dyn Fn(&Workload) -> bool| {
            needed().filter(|one| counts(one)).map(|one| one.role.clone()).collect()
        };
        let mut perfect = ["ingress", "dns", "control plane"].map(str::to_owned).to_vec();
        perfect.extend(objects.operated.iter().chain(needed().flat_map(|one| &one.outside)).cloned());
        let is_empty = |roles: &[String]| roles.iter().all(|role| objects.index_of(role).is_none());
        let is_alias =
            |name: &str, namespace: &str| matches!(objects.named(name, namespace), Some(Named::Service(_)));
        let podless = objects.services.iter().filter(|one| {
            is_empty(&one.roles) && (one.external.is_empty() || !is_alias(&one.name, &one.namespace))
        });
        perfect.extend(podless.map(|service| format!("Service/{}", service.name)));
        let mut known = std::collections::BTreeSet::new();
        perfect.retain(|name| known.insert(name.clone()));
        let is_undrained = |workload: &Workload| {
            let mut cluster = setup.started(plan.seed);
            let first = objects
                .index_of(&workload.role)
                .and_then(|index| cluster.pods_of(index).next().map(|pod| pod.id));
            first.is_some_and(|id| cluster.evict(id).is_err())
        };
        Gaps {
            perfect,
            undrained: those(&|one| {
                objects.budgets.iter().any(|budget| budget.roles.contains(&one.role)) && is_undrained(one)
            }),
            unrolled: those(&|one| !self.has_stand_ins && without_hook(setup, &one.role).is_some()),
            unreplaced: those(&|one| one.form == Form::Pod),
            replicated: those(&|one| self.has_stand_ins && one.replicas > 1 && self.is_store(&one.role)),
            volatile: those(&|one| {
                !one.has_claim && one.volume != Volume::Storage && gaps.stores.contains(&one.role)
            }),
            ..gaps
        }
    }
}

//! The model's side of `.ci/kubernetes`: it reads a command as JSON from each line, and answers with one.
#![expect(clippy::print_stdout, reason = "the script reads it")]

use hogwash_cluster::{Cluster, Cure, Host, Objects, Pod, PodId};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::time::Duration;

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Command {
    /// Begins anew, with these objects and hosts in these zones.
    Load(Objects, Vec<String>),
    /// The hosts that the first workload's next pod may get, and would get, beside these pods: workload and host of each.
    Place(Vec<(usize, usize)>),
    Cordon(usize),
    /// Cordons the host of the first pod that has one, and evicts its pods.
    Drain(()),
    /// The patch of a cure.
    Cure(Cure),
    RollOut(usize),
    RollBack(usize),
    /// The pods with hosts get ready, unless they have this revision.
    Start(Option<u32>),
    /// The pods that were told to stop are gone.
    Finish(()),
    /// One ready pod isn't ready any more.
    Fail(()),
    /// Evicts a pod that is ready, or one that isn't.
    Evict(bool),
    /// Lets seconds pass in which this host sends no heartbeats, and tells when its pods change.
    Lose(usize, u64),
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut cluster = Cluster::new(Objects::default(), Vec::new(), 0);
    for line in std::io::stdin().lines() {
        let result = obey(&mut cluster, serde_json::from_str(&line?)?);
        println!("{}", json!({"result": result, "pods": Vec::from_iter(cluster.pods.iter().map(describe))}));
    }
    Ok(())
}

fn describe(pod: &Pod) -> Value {
    json!({"workload": pod.workload, "name": pod.name, "revision": pod.revision, "placed": pod.host.is_some(), "host": pod.host,
        "ready": pod.is_ready(), "stopping": !pod.is_active()})
}

fn obey(cluster: &mut Cluster, command: Command) -> Value {
    let (pods, mut result) = (cluster.pods.clone(), Value::Null);
    match command {
        Command::Load(objects, zones) => {
            let host = |(index, zone): (usize, &String)| Host::new(&index.to_string(), zone, 4000, 16 << 30);
            *cluster = Cluster::new(objects, zones.iter().enumerate().map(host).collect(), 0);
        }
        Command::Place(others) => return place(cluster, &others),
        Command::Cordon(host) => cluster.hosts[host].is_cordoned = true,
        Command::Drain(()) => {
            let host = pods.iter().find_map(|pod| pod.host);
            host.into_iter().for_each(|host| cluster.hosts[host].is_cordoned = true);
            pods.iter()
                .filter(|pod| host.is_some() && pod.host == host)
                .for_each(|pod| _ = cluster.evict(pod.id));
        }
        Command::Cure(cure) => result = json!(cure.apply(&mut cluster.objects.clone())),
        Command::RollOut(workload) => _ = cluster.roll_out(workload),
        Command::RollBack(workload) => cluster.roll_back(workload),
        Command::Start(bad) => {
            pods.iter().filter(|pod| Some(pod.revision) != bad).for_each(|pod| cluster.report(pod.id, true))
        }
        Command::Finish(()) => {
            pods.iter().filter(|pod| !pod.is_active()).for_each(|pod| cluster.remove(pod.id, true))
        }
        Command::Fail(()) => {
            pods.iter().filter(|pod| pod.is_ready()).take(1).for_each(|pod| cluster.report(pod.id, false))
        }
        Command::Evict(is_ready) => {
            let pod = pods.iter().find(|pod| pod.is_active() && pod.is_ready() == is_ready);
            result = json!(pod.map(|pod| cluster.evict(pod.id).is_ok()));
        }
        Command::Lose(host, seconds) => return lose(cluster, host, seconds),
    }
    // The second step sees what the first has deleted.
    (0..2).for_each(|_| cluster.step(Duration::ZERO));
    result
}

fn place(cluster: &Cluster, others: &[(usize, usize)]) -> Value {
    let (mut allowed, mut best) = (Vec::new(), BTreeSet::new());
    for seed in 0..64 {
        let mut trial = Cluster::new(cluster.objects.clone(), cluster.hosts.clone(), seed);
        let pod = |(id, (workload, host)): (u32, (usize, Option<usize>))| Pod {
            id: PodId(id),
            name: String::new(),
            workload,
            ordinal: id,
            revision: 0,
            host,
            created: Duration::ZERO,
            ready_since: None,
            deleted: None,
        };
        trial.pods = (0..)
            .zip(others.iter().map(|(workload, host)| (*workload, Some(*host))).chain([(0, None)]))
            .map(pod)
            .collect();
        allowed = trial.allowed_hosts(&trial.pods[others.len()]);
        trial.schedule();
        best.extend(trial.pods[others.len()].host);
    }
    json!({"allowed": allowed, "best": best})
}

/// For each workload, the seconds until its pod isn't ready, until it is told to stop, and until another is made.
fn lose(cluster: &mut Cluster, host: usize, seconds: u64) -> Value {
    cluster.pods.iter_mut().for_each(|pod| pod.host = Some(host));
    let mut times = vec![[None; 3]; cluster.objects.workloads.len()];
    for now in 1..=seconds {
        (0..cluster.hosts.len())
            .filter(|other| *other != host)
            .for_each(|other| cluster.heartbeat(other, Duration::from_secs(now)));
        cluster.step(Duration::from_secs(now));
        for (workload, times) in times.iter_mut().enumerate() {
            let mut pods = cluster.pods_of(workload);
            let first = pods.next();
            let changes = [
                first.is_some_and(|pod| !pod.is_ready()),
                first.is_some_and(|pod| !pod.is_active()),
                pods.next().is_some(),
            ];
            times
                .iter_mut()
                .zip(changes)
                .filter(|(_, has_changed)| *has_changed)
                .for_each(|(time, _)| _ = time.get_or_insert(now));
        }
    }
    json!(times)
}

//! Runs the versions of a [change](judging::change): nodes stay down until the rehearsal launches them.

mod routes;

use crate::judging::change::{Call, Change, Container, Disk, Group, Platform, Status, Users};
use crate::known_products::{Config, Instance, Product};
use crate::rehearsal::{STATE, State, disks, with};
use crate::{End, health, judging, kube, lessons};
use sim::control;
use sim::history::{Down, NodeIndex};
use sim::stack::{Deployment, RESTART, Stack, Task};
use std::any::Any;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// How long a program may take to stop unless its role says, and to reload.
const GRACE: Duration = Duration::from_secs(30);

/// The client that rehearses the change of `deployment`, if it has one.
pub(crate) fn rehearsal(stack: &dyn Stack, deployment: &Arc<Deployment>) -> Option<Task> {
    let (change, deployment) = (judging::rehearsed(deployment)?.ok()?, deployment.clone());
    let mut settings = change.new_users.clone();
    settings.values_mut().for_each(|value| *value = sim::node::with_mask(|mask| mask.reveal(value)));
    let next = Deployment::clone(&deployment).changed(stack, &settings).map_or(deployment.clone(), Arc::new);
    let users = |deployment: Arc<Deployment>| Users { shell: lessons::shell(deployment.clone()), deployment };
    Some(Box::pin(async move {
        let Some(node) = sim::control::current() else { return };
        // Its state belongs to this thread.
        let rehearsing = sim::control::spawn(node, async move {
            let fleet = Rc::new(Fleet::new(deployment.clone(), change.clone()));
            judging::change::rehearse(change, fleet, [deployment, next].map(users)).await;
        });
        let _ = rehearsing.await;
    }))
}

#[derive(Clone)]
struct Fleet {
    deployment: Arc<Deployment>,
    change: Rc<Change>,
}

impl Fleet {
    /// Takes over the nodes of this world.
    fn new(deployment: Arc<Deployment>, change: Change) -> Self {
        kube::begin(&deployment);
        linux::inside::share_bytecode();
        STATE.set(Some(State::default()));
        let fleet = Self { deployment, change: change.into() };
        fleet.change.units.iter().flat_map(|unit| unit.groups.values()).for_each(|group| fleet.kill(group));
        sim::net::overlay::install(Rc::new(fleet.clone()));
        fleet
    }

    fn is_cluster(&self) -> bool {
        kube::is_cluster(&self.deployment)
    }

    fn nodes(&self, role: &str) -> Vec<NodeIndex> {
        let own = (0..).zip(&self.deployment.nodes).filter(|(_, node)| node.role == role);
        own.map(|(index, _)| NodeIndex(index)).collect()
    }

    fn all_nodes(&self) -> BTreeSet<NodeIndex> {
        self.change.containers().flat_map(|container| self.nodes(&container.role)).collect()
    }

    /// The nodes of `role` that have been launched. One may be waiting for its restart.
    fn launched(&self, role: &str) -> Vec<NodeIndex> {
        let count = with(|state| state.wanted.get(role).copied()).unwrap_or(0);
        self.nodes(role).into_iter().take(count as usize).collect()
    }

    fn withdraw(&self, group: &Group, end: impl Fn(NodeIndex)) {
        if self.is_cluster() {
            kube::scale(&group.role, 0);
        }
        for Container { role, .. } in &group.containers {
            self.nodes(role).into_iter().for_each(&end);
            with(|state| (state.wanted.remove(role), state.shunned.insert(role.clone())));
        }
    }
}

impl Platform for Fleet {
    fn launch(&self, group: &Group, replicas: u32, disk: Disk<'_>) {
        for container @ Container { role, .. } in &group.containers {
            let before = with(|state| state.wanted.insert(role.clone(), replicas)).unwrap_or(0);
            for (number, node) in self.nodes(role).into_iter().enumerate().skip(before as usize) {
                if let Disk::New(before) = disk {
                    let earlier = before
                        .iter()
                        .flat_map(|group| &group.containers)
                        .find(|one| one.name == container.name);
                    let earlier = earlier.and_then(|earlier| self.nodes(&earlier.role).get(number).copied());
                    disks::replace(node, earlier, &container.kept, &container.moved);
                    health::forget(&self.deployment.nodes[node.0 as usize].name);
                }
                if !self.is_cluster() && number < replicas as usize {
                    judging::launch(node);
                }
            }
        }
        if self.is_cluster() {
            kube::scale(&group.role, replicas);
        }
    }

    fn stop(&self, group: &Group) {
        self.withdraw(group, |node| {
            if !self.is_cluster() {
                judging::stop(node, GRACE);
            }
        });
    }

    fn kill(&self, group: &Group) {
        self.withdraw(group, |node| match self.is_cluster() {
            // Its kubelet starts the node again when it frees the slot.
            true if kube::has_pod(node) => control::stop(node, Down::Crash),
            true => {}
            false => control::crash(node),
        });
    }

    fn status(&self, Group { role, .. }: &Group) -> Status {
        let is_healthy = |node: NodeIndex| {
            health::has_passed(&self.deployment, role, &self.deployment.nodes[node.0 as usize].name)
                && crate::readiness::ready_nodes(&self.deployment, role)
                    .is_none_or(|ready| ready.contains(&node))
        };
        let running = self.nodes(role).into_iter().filter(|node| control::process(*node).is_some());
        let all = if self.is_cluster() {
            kube::pods(role)
        } else {
            running.map(|node| (node, is_healthy(node))).collect()
        };
        Status {
            nodes: all.iter().map(|(node, _)| *node).collect(),
            ready: all.iter().map(|(_, is_ready)| u32::from(*is_ready)).sum(),
            is_restarted: match self.is_cluster() {
                true => kube::is_retried(role),
                false => self.deployment.program(role, RESTART) != Some("never"),
            },
        }
    }

    fn prefer(&self, group: &Group) {
        for own in &group.containers {
            let versions = self.change.containers().filter(|other| other.name == own.name);
            with(|state| {
                state.shunned.extend(versions.map(|other| other.role.clone()));
                state.shunned.remove(&own.role);
            });
        }
    }

    fn push(&self, running: &Group, next: &Group) -> Task<bool> {
        let mut reloads = Vec::new();
        for (own, next) in running.containers.iter().zip(&next.containers) {
            let key = |key: &str| self.deployment.program(&next.role, key).unwrap_or_default();
            let config = Config::of_role(key);
            let texts =
                next.pushed.iter().filter_map(|path| Some((path.clone(), config.read(path)?))).collect();
            for node in self.launched(&own.role) {
                control::on(node, || linux::inside::replace_texts(&texts));
                let command = ["sh", "-c", key("reload")].map(str::to_owned).into();
                reloads.extend(
                    (!key("reload").is_empty())
                        .then(|| control::spawn(node, linux::inside::execute_aloud(command))),
                );
            }
        }
        Box::pin(async move {
            for reload in reloads {
                if !matches!(sim::time::timeout(GRACE, reload).await, Ok(Ok(Ok(End::Exited(0))))) {
                    return false;
                }
            }
            true
        })
    }

    fn has_made(&self, group: &Group, call: &Call) -> bool {
        with(|state| {
            group.containers.iter().any(|one| {
                state.calls.contains(&(
                    one.role.clone(),
                    call.namespace.clone(),
                    call.service.clone(),
                    call.port,
                ))
            })
        })
    }

    fn pools_transactions(&self, role: &str) -> bool {
        let key = |key: &str| self.deployment.program(role, key).unwrap_or_default();
        Product::of_role(key)
            .is_some_and(|product| Instance { product, config: Config::of_role(key) }.pools_transactions())
    }

    fn owner(&self, role: &str) -> [String; 2] {
        let key = |key: &str| self.deployment.program(role, key).unwrap_or_default();
        let passwords = Product::of_role(key).and_then(|product| product.passwords.as_ref());
        let last = passwords.and_then(|passwords| (passwords.accounts)(&Config::of_role(key)).pop());
        last.map_or(["root".to_owned(), String::new()], |login| [login.user, login.password])
    }

    fn save(&self) -> Result<Box<dyn Any>, String> {
        Ok(Box::new(disks::Saved::of(&self.all_nodes()).ok_or("a disk has more than 1 GiB: use less data")?))
    }

    fn restore(&self, saved: Option<&dyn Any>) {
        saved
            .and_then(<dyn Any>::downcast_ref)
            .unwrap_or(&disks::Saved::default())
            .restore(&self.all_nodes());
    }
}

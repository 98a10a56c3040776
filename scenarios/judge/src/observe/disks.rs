//! Which disks are watched, and which of their files are the work of requests.

use super::Application;
use super::exchange::Exchange;
use super::step::Kind;
use super::wire::Wire;
use crate::requests::{is_read, vary};
use crate::stores::{files, services};
use invariants::outcomes::{Change, FILES};
use sim::history::NodeIndex;
use sim::stack::Deployment;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// Lets `wire` hear the programs that aren't the servers of stores.
pub(super) fn watch(wire: &Rc<RefCell<Wire>>, deployment: &Deployment) {
    let mut servers = BTreeSet::from_iter(services::beside(deployment).map(|(_, role, _)| role.to_owned()));
    servers.extend(services::products(deployment).into_keys());
    let is_own = |(_, node): &(u32, &sim::plan::NodePlan)| !node.is_client() && !servers.contains(&node.role);
    let nodes =
        BTreeSet::from_iter((0..).zip(&deployment.nodes).filter(is_own).map(|(index, _)| NodeIndex(index)));
    let roles = nodes.iter().map(|node| wire.borrow().nodes[node.0 as usize].role.clone()).collect();
    wire.borrow().local.borrow_mut().roles = roles;
    let heard = wire.clone();
    // No URL names a broker that hogwash's own clients don't use.
    let is_in_store = || sim::control::current().is_some_and(crate::programs::is_store);
    linux::files::watch(
        nodes,
        Box::new(move |touch| if is_in_store() { None } else { heard.borrow_mut().touch(touch) }),
    );
}

impl Application {
    /// See [`files::Files::synced`]. Only a comparison with another version needs them.
    pub(super) fn synced_files(&self, since_ns: u64) -> Option<files::SyncedFiles> {
        self.is_compared().then(|| self.wire.borrow().local.borrow().files.synced(since_ns))
    }

    /// The `early` ones, and those that have changed only since, as a job's files do.
    pub(super) fn with_later_syncs(&self, early: files::SyncedFiles, since_ns: u64) -> files::SyncedFiles {
        self.synced_files(since_ns).into_iter().flatten().chain(early).collect()
    }

    /// From now on, only the `earlier` folders count, and those in which `exchanges` leave something. All others have temporary files or programs.
    pub(super) fn learn_files(&mut self, exchanges: &mut [Exchange], earlier: BTreeMap<String, bool>) {
        let local = self.wire.borrow().local.clone();
        let (logs, tables): (BTreeMap<_, _>, BTreeMap<_, _>) =
            folders(exchanges).into_iter().partition(|(name, _)| local.borrow().files.is_log(name));
        self.exempt.tables.extend(logs.into_keys().map(|name| (name, files::LOG)));
        let is_judged = |name: &str| tables.get(name) == Some(&false);
        for exchange in exchanges.iter_mut() {
            exchange
                .path
                .retain(|step| step.to != files::ROLE || step.objects.iter().any(|name| is_judged(name)));
        }
        let of_reads = tables.keys().filter(|name| !is_judged(name));
        self.exempt.tables.extend(of_reads.map(|name| (name.clone(), files::READS)));
        let steps = exchanges.iter().flat_map(|exchange| &exchange.path);
        self.store_roles.extend(
            steps.filter(|step| step.kind == Kind::Disk && step.is_lasting).map(|step| step.from.clone()),
        );
        local.borrow_mut().files.learn(tables.into_iter().chain(earlier).collect());
    }
}

/// Whether it removes a file that its URL names, as a download for one time does.
fn consumes(Exchange { request, entries, .. }: &Exchange) -> bool {
    let is_named = |file: &str| {
        let name = file.rsplit('/').next().unwrap_or(file);
        request
            .target
            .split(['/', '?', '&', '='])
            .any(|word| !word.is_empty() && (word == name || name.split('.').next() == Some(word)))
    };
    let mut of_files = entries.iter().filter(|entry| entry.part.name().starts_with(FILES));
    of_files.any(|entry| matches!(&entry.change, Change::Removed(file) if is_named(file)))
}

/// The folders that `exchanges` change, each with whether it is kept by reads, as a cache or the sessions are.
fn folders(exchanges: &[Exchange]) -> BTreeMap<String, bool> {
    let logins =
        BTreeSet::from_iter(exchanges.iter().flat_map(|exchange| vary::credentials(&exchange.request)));
    // The numbers of its files that are named by a login, and of all.
    let sessions = |name: &String| {
        let tables = exchanges.iter().filter_map(|exchange| exchange.after.get(name));
        let files = BTreeSet::from_iter(tables.flat_map(|table| table.rows.keys()));
        (files.iter().filter(|file| logins.iter().any(|login| file.contains(login))).count(), files.len())
    };
    // The numbers of writes and of reads that change each.
    let mut changers = BTreeMap::<String, [usize; 2]>::new();
    for exchange in exchanges {
        let names = BTreeSet::from_iter(exchange.entries.iter().map(|entry| entry.part.name()));
        for name in names.into_iter().filter(|name| name.starts_with(FILES)) {
            changers.entry(name.to_owned()).or_default()
                [usize::from(is_read(&exchange.request) && !consumes(exchange))] += 1;
        }
    }
    // A few reads may change a store too: one makes its first file, and a link deletes something.
    let all_reads = exchanges.iter().filter(|exchange| is_read(&exchange.request)).count();
    let is_of_reads = |name, [writes, reads]: [usize; 2]| {
        let (sessions, files) = sessions(name);
        sessions > 0 && (reads > 0 || 2 * sessions > files) || writes < 2 * reads || 2 * reads > all_reads
    };
    changers.iter().map(|(name, counts)| (name.clone(), is_of_reads(name, *counts))).collect()
}

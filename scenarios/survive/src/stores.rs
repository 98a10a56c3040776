//! The stores that clients use: the service itself, and those beside it to which they write probe keys.

use super::{roles, setting};
use sim::description::{Work, Workload};
use sim::history::Id;
use sim::plan::Plan;
use std::collections::BTreeSet;

/// The setting with the URLs of the stores beside the service.
pub(crate) const BESIDE: &str = "workload.beside";

/// Something that clients write to and read from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Store {
    /// The path or role that they write to.
    pub name: String,
    /// Whether its keys are hogwash's own, and not the application's data.
    pub is_probe: bool,
}

/// The stores that clients use by turns. The first is the one that users reach.
pub fn stores(plan: &Plan) -> Vec<Store> {
    let first = plan.nodes.iter().find(|node| !node.is_client()).map(|node| node.role.as_str());
    let path = setting(plan, "workload.http-create").split_once(' ').map(|(_, path)| path);
    let target = Some(setting(plan, "workload.target")).filter(|target| !target.is_empty());
    let main = Store { name: path.or(target).or(first).unwrap_or_default().to_owned(), is_probe: false };
    let beside = setting(plan, BESIDE).split_whitespace().filter(|_| !has_app_users(plan)).filter_map(host);
    std::iter::once(main).chain(beside.map(|name| Store { name: name.to_owned(), is_probe: true })).collect()
}

/// Whether users use the whole application, and judge its effects. They only read the stores beside it.
pub(crate) fn has_app_users(plan: &Plan) -> bool {
    Workload::of(&plan.settings).work == Work::Recording
}

/// Lets a program stand for the application if clients use a store or broker, and the recording has only commands. That store
/// then is one of those beside it.
pub(crate) fn leave_to_commands(plan: &mut Plan) {
    let workload = Workload::of(&plan.settings);
    if workload.is_http || !judge::has_only_commands(plan) {
        return;
    }
    let mut all = sim::description::System::of(plan).roles.into_iter();
    let application = all.find(|role| role.is_server() && role.product.is_none() && !role.is_outside);
    let Some(application) = application else { return };
    let targets = entrances(plan);
    let used =
        roles::all(plan).into_iter().filter(|role| workload.has_users() && targets.contains(&role.name));
    let urls = used.filter_map(|role| role.instance?.url(&role.name));
    let beside = Vec::from_iter(urls.chain([setting(plan, BESIDE).to_owned()])).join(" ");
    plan.settings.insert(BESIDE.to_owned(), beside.trim().to_owned());
    plan.settings.insert("workload.target".to_owned(), application.name);
    plan.settings.retain(|name, _| !["workload.port", "workload.storage"].contains(&name.as_str()));
}

/// The index of the store that the request `id` goes to.
pub(crate) fn of_request(stores: &[Store], id: Id) -> usize {
    id.client() as usize % stores.len()
}

/// The index of the store that has `key`. Probe keys begin with the name of theirs.
pub(crate) fn of_key(stores: &[Store], key: &str) -> usize {
    let prefix = key.split_once('/').map(|(prefix, _)| prefix);
    stores.iter().position(|store| store.is_probe && Some(store.name.as_str()) == prefix).unwrap_or(0)
}

/// The roles that users send their requests to.
pub fn entrances(plan: &Plan) -> Vec<String> {
    let named = setting(plan, "workload.target").split([',', ' ']).filter(|word| !word.is_empty());
    let named: Vec<String> = named.filter_map(|word| word.split(':').next()).map(str::to_owned).collect();
    if named.is_empty() {
        roles::all(plan).into_iter().take(1).map(|role| role.name).collect()
    } else {
        named
    }
}

/// Stops the probes of caches, which may lose anything.
pub(crate) fn spare_caches(plan: &mut Plan) {
    let caches = roles::all(plan).into_iter().filter(|role| role.is_cache).map(|role| role.name);
    stop_probes(plan, &caches.collect());
}

/// Stops the probes of these roles. The load on other stores stays the same.
pub(crate) fn stop_probes(plan: &mut Plan, roles: &BTreeSet<String>) {
    let is_spared = |url: &&str| host(url).is_some_and(|host| roles.contains(host));
    let (spared, others): (Vec<&str>, Vec<&str>) =
        setting(plan, BESIDE).split_whitespace().partition(is_spared);
    if spared.is_empty() {
        return;
    }
    let cached =
        [setting(plan, programs::effects::CACHE_URLS), &spared.join(" ")].join(" ").trim().to_owned();
    let count = |urls: &[&str]| u32::try_from(urls.len()).unwrap_or(0);
    let (left, before, urls) = (1 + count(&others), 1 + count(&others) + count(&spared), others.join(" "));
    plan.workload.rate_per_s *= f64::from(left) / f64::from(before);
    plan.workload.clients = (plan.workload.clients * left / before).max(left);
    plan.settings.extend([(BESIDE.to_owned(), urls), (programs::effects::CACHE_URLS.to_owned(), cached)]);
}

fn host(url: &str) -> Option<&str> {
    let (_, rest) = url.rsplit_once('@').or(url.split_once("://"))?;
    rest.split([':', '/', '?']).next()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cache_gets_no_probes_and_the_others_keep_their_load() {
        let mut plan = crate::plan_of(
            "nodes.web.run = 'true'\nnodes.db.run = 'true'\nnodes.hot.run = \"redis-server --save ''\"\n\
             workload = { client = 'web', target = 'web', beside = 'redis://hot postgres://a:b@db/c', clients = 6, rate = '30/s' }",
        );
        spare_caches(&mut plan);
        let stores = stores(&plan);
        assert_eq!(stores.iter().map(|store| store.name.as_str()).collect::<Vec<_>>(), ["web", "db"]);
        assert_eq!((plan.workload.clients, plan.workload.rate_per_s.round()), (4, 20.0));
        assert_eq!((of_key(&stores, "db/k1"), of_key(&stores, "k1")), (1, 0));
    }
}

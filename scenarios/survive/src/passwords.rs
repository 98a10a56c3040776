//! Questions in which the password of a store changes.

use crate::question::{Kind, Question};
use crate::roles::Link;
use programs::rotation::{self, Role};
use sim::fault::{Command, Inject};
use sim::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};

/// The seconds in which a store changes its passwords, and for which its clients are then stopped.
const STEP: u64 = 2;

fn nodes(plan: &Plan, roles: &[&str]) -> Vec<String> {
    plan.nodes.iter().filter(|node| roles.contains(&&*node.role)).map(|node| node.name.clone()).collect()
}

/// Another of `roles` that has a password of `store`. Its clients would get the new one too.
fn sharer<'a>(settings: &BTreeMap<String, String>, roles: &[&'a str], store: &str) -> Option<&'a str> {
    let accounts = Role::in_plan(settings, store).accounts();
    roles.iter().copied().find(|role| *role != store && Role::in_plan(settings, role).shares(&accounts))
}

/// A server that has a password of `store` without using that. So it is its own, and its clients would lose it.
fn other_server<'a>(
    settings: &BTreeMap<String, String>,
    links: &'a BTreeSet<Link>,
    store: &str,
) -> Option<&'a str> {
    let accounts = Role::in_plan(settings, store).accounts();
    let is_client = |role: &str| links.contains(&Link::new(role, store));
    let called = links.iter().filter(|link| is_client(&link.from)).map(|link| link.to.as_str());
    called
        .filter(|role| *role != store && !is_client(role))
        .find(|role| !Role::in_plan(settings, role).places(&accounts).is_empty())
}

/// Skips the `question` that rotates the passwords of `store`, if another server has one of them.
pub(crate) fn skip_if_shared(question: &mut Question, plan: &Plan, links: &BTreeSet<Link>, store: &str) {
    let (settings, roles) = (plan.revealed_settings(), plan.nodes.iter().map(|node| node.role.as_str()));
    let sharer =
        sharer(&settings, &Vec::from_iter(roles), store).or_else(|| other_server(&settings, links, store));
    question.untested = sharer.map(|other| format!("{other} has the same password: give it another"));
    question.is_skipped = sharer.is_some();
}

/// `question`, at whose start `store` changes its passwords.
pub(crate) fn rotating(question: Question, plan: &Plan, store: &str) -> Question {
    let nodes = nodes(plan, &[store]).into_iter().take(1).collect();
    question.and(0, STEP, Inject::Command(Command { nodes, run: rotation::COMMAND.to_owned() }))
}

/// Without a cluster, an operator recreates the clients. Only one with a volume can then still have the old password.
pub(crate) fn questions(plan: &Plan, links: &BTreeSet<Link>) -> Vec<Question> {
    let settings = plan.revealed_settings();
    let question = |store: &str| {
        let accounts = Some(Role::in_plan(&settings, store).accounts()).filter(|all| !all.is_empty())?;
        let is_client = |link: &&Link| {
            link.to == store
                && !sim::description::runs_once(|key| crate::setting(plan, &format!("{}.{key}", link.from)))
        };
        let names = Vec::from_iter(links.iter().filter(is_client).map(|link| link.from.as_str()));
        let clients = Vec::from_iter(names.iter().map(|name| Role::in_plan(&settings, name)));
        let can_follow = clients.iter().all(|client| !client.places(&accounts).is_empty());
        (can_follow && clients.iter().any(Role::keeps_files) && nodes(plan, &[store]).len() == 1).then(|| {
            let name =
                format!("the password of {store} is rotated, and its clients restart with the new one");
            let mut question = Question::new(Kind::RotatedPassword, &[store], name).last_if(true);
            question.roles = names.iter().map(|name| (*name).to_owned()).collect();
            skip_if_shared(&mut question, plan, links, store);
            rotating(question, plan, store).and(STEP, STEP, crate::question::stop(nodes(plan, &names)))
        })
    };
    // Other users probe the store with the old password.
    let stores = links.iter().filter(|_| crate::stores::has_app_users(plan)).map(|link| link.to.as_str());
    BTreeSet::from_iter(stores).into_iter().filter_map(question).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_server_shares_a_password_unless_it_uses_the_store() {
        let settings = [
            ("store.image", "redis:7"),
            ("store.run", "redis-server --requirepass example"),
            ("search.env", "ADMIN_PASSWORD=example"),
        ];
        let settings = settings.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        let mut links = BTreeSet::from(["mail", "search", "store"].map(|to| Link::new("app", to)));
        assert_eq!(other_server(&settings, &links, "store"), Some("search"));
        links.insert(Link::new("search", "store"));
        assert_eq!(other_server(&settings, &links, "store"), None);
    }

    #[test]
    fn a_password_is_shared_with_other_stores_and_not_with_clients_or_replicas() {
        for (image, key, value, is_shared) in [
            ("redis:7", "run", "redis-server --requirepass example", true),
            ("redis:7", "run", "redis-server --requirepass another", false),
            ("mysql:8", "env", "MYSQL_USER=app MYSQL_PASSWORD=another MYSQL_ROOT_PASSWORD=example", true),
            ("postgres:15", "env", "POSTGRES_PASSWORD=example", true),
            ("redis:7", "run", "redis-server --requirepass example --replicaof store 6379", false),
            ("rabbitmq:3", "env", "RABBITMQ_DEFAULT_PASS=example", true),
            ("python:3", "env", "POSTGRES_PASSWORD=example", false),
        ] {
            let key = format!("other.{key}");
            let settings = [
                ("store.image", "redis:7"),
                ("store.run", "redis-server --requirepass example"),
                ("other.image", image),
                (key.as_str(), value),
            ];
            let settings = settings.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
            assert_eq!(
                sharer(&settings, &["store", "other"], "store").is_some(),
                is_shared,
                "{image} {value}"
            );
        }
    }
}

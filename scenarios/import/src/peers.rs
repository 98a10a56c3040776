//! Finds a cluster by what its servers do: they run the same program, listen on the same ports, and connect to each other.

mod orders;

use crate::Project;
use crate::service::Service;
use programs::clients::scout::{Port, Report};
use sim::description::map::{Link, Place, Protocol};
use std::collections::BTreeSet;

/// What starts without faults have shown of a system.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Seen {
    /// The roles that are jobs.
    pub jobs: BTreeSet<String>,
    /// The connections of a start without load.
    pub links: Vec<Link>,
    /// Where its programs have written.
    pub places: Vec<Place>,
    /// What the scout of that start has found.
    pub report: Report,
    /// The user, password and database with which it has written.
    pub login: [String; 3],
    /// After how many seconds the system takes writes; 0 if that isn't known.
    pub start_seconds: u64,
    /// Whether a node has said that it leads.
    pub has_leader: bool,
}

/// Servers that are a cluster, or are meant to be one.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Peers {
    /// Their roles.
    pub roles: Vec<String>,
    /// The port that their clients most likely use; 0 if none is open.
    pub port: u16,
    /// Why no write to them can be checked.
    pub obstacle: Option<Obstacle>,
}

/// Why a cluster gets no verdict.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Obstacle {
    /// Its members name each other, but these never connect to another.
    Apart(Vec<String>),
    /// No built-in client speaks to it.
    NoClient,
    /// It speaks the protocol of this client, and answers each write with these errors.
    NoWrite(String, BTreeSet<String>),
}

/// Peers among the services of a project.
pub(super) struct Group<'a> {
    /// Their indexes.
    pub(super) members: Vec<usize>,
    services: &'a [Service],
    seen: &'a Seen,
}

impl Seen {
    fn ports_of(&self, role: String) -> impl Iterator<Item = &Port> {
        self.report.ports.iter().filter(move |port| port.role == role)
    }

    fn listens(&self, role: &str, number: u16) -> bool {
        self.ports_of(role.to_owned()).any(|port| port.number == number)
    }

    fn calls(&self, from: &str, to: &str) -> bool {
        self.links.iter().any(|link| link.from == from && link.to == to)
    }

    /// Whether `link`, between two of the `alike` roles, joins peers.
    fn joins_peers(&self, link: &Link, alike: &[String]) -> bool {
        // Servers and agents of one program differ in the ports that they open for the others.
        let is_common = |port: &u16| alike.iter().filter(|role| self.listens(role, *port)).count() > 1;
        let among = self.links.iter().filter(|link| alike.contains(&link.from) && alike.contains(&link.to));
        let mut common = among.map(|link| link.port).filter(is_common);
        let is_same_role = common.all(|port| self.listens(&link.from, port) == self.listens(&link.to, port));
        is_same_role && (self.listens(&link.from, link.port) || self.calls(&link.to, &link.from))
    }
}

impl<'a> Group<'a> {
    /// All groups of `project`. The one that clients use comes first: it has taken a write, or else a client speaks to it, or else it
    /// is the largest.
    pub(super) fn all(project: &'a Project, seen: &'a Seen) -> Vec<Self> {
        let services = &project.services[..];
        let mut groups = Vec::new();
        for alike in orders::alike(project).into_iter().filter(|_| !seen.links.is_empty()) {
            let roles = Vec::from_iter(alike.iter().map(|index| services[*index].role()));
            let index = |role: &String| Some(alike[roles.iter().position(|one| one == role)?]);
            let mut sets: Vec<BTreeSet<usize>> = Vec::new();
            for link in seen.links.iter().filter(|link| seen.joins_peers(link, &roles)) {
                let Some((from, to)) = index(&link.from).zip(index(&link.to)) else { continue };
                let joined = sets.extract_if(.., |set| set.contains(&from) || set.contains(&to)).flatten();
                let joined = joined.chain([from, to]).collect();
                sets.push(joined);
            }
            groups.extend(sets.into_iter().map(|set| Self { members: Vec::from_iter(set), services, seen }));
        }
        groups.sort_by_key(|group| {
            let has_written = group.doors().iter().any(|port| port.error.is_none());
            (!has_written, group.doors().is_empty(), std::cmp::Reverse(group.nodes()), group.members[0])
        });
        groups
    }

    pub(super) fn roles(&self) -> Vec<String> {
        self.members.iter().map(|index| self.services[*index].role()).collect()
    }

    pub(super) fn nodes(&self) -> u64 {
        self.members.iter().map(|index| self.services[*index].deployment.replicas).sum()
    }

    /// The ports at which a built-in client reaches it: one of each member, or else those of the servers in front of it.
    pub(super) fn doors(&self) -> Vec<&'a Port> {
        let (roles, Report { ports, writer, .. }) = (self.roles(), &self.seen.report);
        let speaks = |port: &&Port| {
            port.client.as_ref().is_some_and(|own| writer.as_ref().is_none_or(|(client, _)| client == own))
        };
        let mut doors = Vec::from_iter(ports.iter().filter(speaks).filter(|port| roles.contains(&port.role)));
        if doors.is_empty() {
            doors.extend(ports.iter().filter(speaks).filter(|port| self.is_called_by(&port.role)));
        }
        let written =
            Vec::from_iter(doors.iter().filter(|port| port.error.is_none()).map(|port| port.number));
        doors.sort_by_key(|port| (&port.role, !written.contains(&port.number)));
        doors.dedup_by_key(|port| &port.role);
        doors
    }

    /// Whether it watches the members of `other`, and takes no writes itself.
    pub(super) fn manages(&self, other: &Self) -> bool {
        self.roles().iter().all(|role| other.is_called_by(role))
            && self.doors().iter().all(|port| port.error.is_some())
    }

    pub(super) fn is_called_by(&self, role: &str) -> bool {
        self.roles().iter().any(|own| self.seen.calls(role, own))
    }

    pub(super) fn calls(&self, role: &str) -> bool {
        self.roles().iter().any(|own| self.seen.calls(own, role))
    }

    /// Whether its members only copy one primary, in the protocol of a store, and no service elects a leader for them. A member
    /// that writes to the primary does more, such as to sign up for a failover.
    pub(super) fn only_follows(&self) -> bool {
        let roles = self.roles();
        let links = Vec::from_iter(self.seen.links.iter().filter(|link| roles.contains(&link.from)));
        let is_copy = |link: &&Link| {
            link.to == links[0].to
                && link.from != link.to
                && matches!(link.protocol, Protocol::Redis | Protocol::Postgres | Protocol::Mysql)
        };
        let is_on_peer = |place: &Place| {
            place.writer != place.store && [&place.writer, &place.store].iter().all(|it| roles.contains(it))
        };
        links.iter().all(is_copy) && !self.seen.places.iter().any(is_on_peer)
    }

    /// The port that its own clients most likely use: a published one, or else one that no peer calls.
    fn client_port(&self) -> u16 {
        let declared = Vec::from_iter(self.members.iter().flat_map(|index| &self.services[*index].ports));
        let open = self.seen.ports_of(self.services[self.members[0]].role()).map(|port| port.number);
        let is_called = |number: u16| self.seen.links.iter().any(|link| link.port == number);
        open.min_by_key(|number| (!declared.contains(&number), is_called(*number))).unwrap_or_default()
    }

    fn obstacle(&self) -> Option<Obstacle> {
        let doors = self.doors();
        match doors.first().and_then(|port| port.client.clone()) {
            _ if doors.iter().any(|port| port.error.is_none()) => None,
            Some(client) => {
                Some(Obstacle::NoWrite(client, doors.iter().filter_map(|port| port.error.clone()).collect()))
            }
            // hogwash has further clients for the products that it knows.
            None if self.services[self.members[0]].known().is_some() => None,
            None => Some(Obstacle::NoClient),
        }
    }
}

impl Project {
    /// The cluster that a start has `seen`, with the `overrides` of the command.
    pub fn peers(&self, seen: &Seen, overrides: &[(String, String)]) -> Option<Peers> {
        let roles = |set: &[usize]| Vec::from_iter(set.iter().map(|index| self.services[*index].role()));
        for set in orders::alike(self).into_iter().filter(|set| orders::name_each_other(&self.services, set))
        {
            let roles = roles(&set);
            let is_apart = |role: &&String| {
                roles.iter().all(|other| !seen.calls(role, other) && !seen.calls(other, role))
            };
            let apart = Vec::from_iter(roles.iter().filter(is_apart).cloned());
            if !apart.is_empty() {
                return Some(Peers { roles, port: 0, obstacle: Some(Obstacle::Apart(apart)) });
            }
        }
        let group = Group::all(self, seen).into_iter().next()?;
        let has_client = self.given("client", overrides).is_some();
        let obstacle = group.obstacle().filter(|it| !has_client || matches!(it, Obstacle::NoWrite(..)));
        Some(Peers { roles: group.roles(), port: group.client_port(), obstacle })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Selection;
    use serde_json::json;

    const MEMBERS: &str = "services:\n  a: { command: cat }\n  b: { command: cat }\n  c: { command: cat }\n";

    /// The scenario of [`MEMBERS`] and these `further` services, if the `callers` call `a` or the role after their name, and the `writers` write to it.
    fn scenario(further: &str, callers: &[&str], writers: &[&str]) -> String {
        let ports =
            ["a", "b", "c"].map(|role| json!([role, 6666, "redis", (role != "a").then_some("READONLY")]));
        let settings = json!({ "scout": [0, ports, ["redis", 0]] }).to_string();
        let link = |&caller: &&str| {
            let (from, to) = caller.split_once(' ').unwrap_or((caller, "a"));
            json!({ "from": from, "to": to, "port": 6666, "protocol": "redis" })
        };
        let place = |writer| json!({ "writer": writer, "store": "a" });
        let seen = Seen {
            links: serde_json::from_value(callers.iter().map(link).collect()).unwrap(),
            places: serde_json::from_value(writers.iter().map(place).collect()).unwrap(),
            report: Report::of(&sim::history::Fact::Discover { settings }).unwrap(),
            ..Seen::default()
        };
        let folder = crate::tests::folder(&format!("{MEMBERS}{further}"), &[]);
        let selection = Selection { tests_cluster: true, seen, ..Selection::default() };
        let project = Project::read(folder.path(), &selection).unwrap();
        project.scenario(folder.path()) + &project.tested.unwrap().faults()
    }

    #[test]
    fn members_that_write_to_their_primary_do_more_than_copy_it() {
        let lacks_failover = |writers| scenario("", &["b", "c"], writers).contains("failover = \"none\"");
        assert!(lacks_failover(&["a"]) && !lacks_failover(&["b", "c"]));
    }

    #[test]
    fn a_known_manager_replaces_the_primary_of_any_product_and_a_cut_parts_them() {
        let watcher = "  watcher: { image: redis, command: redis-server /sentinel.conf --sentinel }\n";
        let managed = scenario(watcher, &["b", "c", "watcher"], &[]);
        assert!(managed.contains("failover = \"manager\""), "{managed}");
        assert!(managed.contains("to = { role = \"a, b, c, watcher\" }"), "{managed}");
        assert!(scenario(watcher, &["b", "c"], &[]).contains("failover = \"none\""));
    }

    #[test]
    fn a_cut_parts_a_member_from_the_single_server_that_it_calls() {
        let cut = scenario("  arbiter: { command: cat arbiter }\n", &["b", "c", "a arbiter"], &[]);
        assert!(cut.contains("to = { role = \"a, b, c, arbiter\" }"), "{cut}");
    }
}

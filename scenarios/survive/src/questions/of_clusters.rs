//! Questions about partitions among replicas that talk to each other.

use super::Layout;
use crate::question::{Kind, Question, Spare};
use crate::roles::Link;
use crate::stores;
use scenarios::partitions::{Cluster, Shape};
use sim::description::Group;

pub(super) fn all(layout: &Layout<'_>) -> Vec<Question> {
    let talks = |group: &Group| {
        let has = |Link { from, to }: &Link| group.roles.contains(from) && group.roles.contains(to);
        layout.links.iter().any(has) && layout.own().any(|role| role.name == group.roles[0])
    };
    let is_led = |group: &Group| group.roles.iter().any(|role| layout.led.contains(role));
    let cluster = |group: Group| Cluster { has_leader: is_led(&group), group };
    let clusters = sim::description::System::of(layout.plan).groups().into_iter().filter(talks).map(cluster);
    clusters.flat_map(|cluster| of(layout, &cluster)).collect()
}

fn of(layout: &Layout<'_>, cluster: &Cluster) -> Vec<Question> {
    let (role, leader, follower) = (cluster.name(), cluster.words(0), cluster.words(1));
    let is_entrance = stores::entrances(layout.plan).iter().any(|name| cluster.group.roles.contains(name));
    let spare = Some(if is_entrance { Spare::Member } else { Spare::Primary });
    // Those with a limit last longer than that. Under the others, a correct cluster may be unable to keep a leader.
    let all = [
        (Kind::LeaderCutOff, Shape::Leader, 60, spare, format!("{leader} is cut off from its peers")),
        (Kind::FollowerCutOff, Shape::Follower, 60, spare, format!("{follower} is cut off from its peers")),
        (
            Kind::Rejoin,
            Shape::Follower,
            30,
            Some(Spare::Returned),
            format!("{follower} returns after it was cut off"),
        ),
        (Kind::MinorityCutOff, Shape::Minority, 60, spare, format!("{leader} is cut off with a minority")),
        (Kind::Bridge, Shape::Bridge, 30, None, format!("{role} is split, and one node reaches both sides")),
        (Kind::OneWayOut, Shape::Mute, 30, None, format!("packets from {leader} to its peers are lost")),
        (Kind::OneWayIn, Shape::Deaf, 30, None, format!("packets to {leader} from its peers are lost")),
        (Kind::Flapping, Shape::Flapping, 30, None, format!("the links of {leader} flap")),
    ];
    let ask = |(kind, shape, seconds, spare, what): (Kind, Shape, u64, Option<Spare>, String)| {
        let question = Question::new(kind, &[role], format!("{what} for {seconds} s"));
        let question = Question { roles: vec![role.to_owned()], ..question };
        Some(question.and(0, seconds, cluster.partition(shape)?).sparing(spare))
    };
    all.into_iter().filter_map(ask).collect()
}

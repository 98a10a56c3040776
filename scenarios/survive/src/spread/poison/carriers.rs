//! Says who has carried a mark to each replica that died of it.

use crate::roles::Link;
use crate::spread::bench::{Bench, ReplicaSet};
use crate::spread::course::{Sighting, Source};
use catalogue::spread::{Carrier, Fall};

/// Gives the `falls` of `set` their carriers. `sender` has made the request.
pub(super) fn name(bench: &Bench<'_>, falls: &mut [Fall], seen: &[Sighting], set: &ReplicaSet, sender: &str) {
    let role = |node: &str| bench.role_of(node).map_or(node, |role| role.name.as_str()).to_owned();
    let is_from = |one: &Sighting, wanted: &str| matches!(&one.source, Source::Node(peer) if role(peer) == role(wanted));
    for (index, death) in seen.iter().enumerate().filter(|(_, one)| one.kills) {
        let carrier = match &death.source {
            Source::File(path) => Carrier::File(path.clone()),
            Source::Node(peer) if set.nodes.contains(peer) => Carrier::Replication(peer.clone()),
            Source::Node(peer) => {
                let is_again = seen[..index].iter().any(|one| one.kills && is_from(one, peer));
                let is_fetched = bench.start.links.contains(&Link::new(&role(&death.node), &role(peer)));
                let is_sender = role(peer) == role(sender) || bench.role_of(peer).is_none();
                let carrier = match (is_sender, is_fetched, is_again) {
                    (true, _, false) => Carrier::Client,
                    (true, _, true) => Carrier::Retry,
                    (false, true, false) => Carrier::Delivery,
                    (false, true, true) => Carrier::Redelivery,
                    (false, false, _) => Carrier::Proxy,
                };
                carrier(peer.clone())
            }
        };
        match falls.iter_mut().find(|fall| fall.node == death.node) {
            Some(Fall { carrier: first @ None, .. }) => *first = Some(carrier),
            Some(fall) => fall.again = Some(carrier),
            None => {}
        }
    }
}

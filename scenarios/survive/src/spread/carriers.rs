//! Says who has carried a mark to each replica that died of it.

use super::course::{Sighting, Source};
use crate::roles::{Link, Role};
use catalogue::spread::{Carrier, Trial};
use programs::known_products::Kind;
use std::collections::BTreeSet;

/// Gives the falls of `trial` their carriers. `serving` has no clients and jobs, and `sender` is the node that has made the request,
/// if that is known.
pub(super) fn name(
    trial: &mut Trial,
    seen: &[Sighting],
    serving: &[Role],
    links: &BTreeSet<Link>,
    sender: &str,
) {
    let role = |node: &str| serving.iter().find(|role| role.nodes.iter().any(|own| own == node));
    let name = |node: &str| role(node).map_or(node, |role| role.name.as_str()).to_owned();
    let is_from = |one: &Sighting, wanted: &str| matches!(&one.source, Source::Node(peer) if name(peer) == name(wanted));
    for (index, death) in seen.iter().enumerate().filter(|(_, one)| one.kills) {
        let carrier = match &death.source {
            Source::File(path) => Carrier::File(path.clone()),
            Source::Node(peer) if trial.roles.contains(&name(peer)) => Carrier::Replication(peer.clone()),
            Source::Node(peer) => {
                let is_again = seen[..index].iter().any(|one| one.kills && is_from(one, peer));
                let is_fetched = role(peer).is_some_and(Role::is_store)
                    || links.contains(&Link::new(&name(&death.node), &name(peer)));
                let is_broker = role(peer)
                    .and_then(|role| role.instance.as_ref())
                    .is_some_and(|it| it.kind() == Kind::Broker);
                let serves = !is_broker && links.iter().any(|link| link.to == name(&death.node));
                let carrier = match (name(peer) == name(sender) || role(peer).is_none(), is_fetched, is_again)
                {
                    (true, _, false) => Carrier::Client,
                    (true, _, true) => Carrier::Retry,
                    (false, true, _) if serves => Carrier::Store,
                    (false, true, false) => Carrier::Delivery,
                    (false, true, true) => Carrier::Redelivery,
                    (false, false, _) => Carrier::Proxy,
                };
                carrier(peer.clone())
            }
        };
        if let Some(fall) = trial.falls.iter_mut().find(|fall| fall.node == death.node) {
            *(if fall.carrier.is_none() { &mut fall.carrier } else { &mut fall.again }) = Some(carrier);
        }
    }
}

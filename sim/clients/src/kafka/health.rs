//! A broker's health, as `kafka-topics --under-replicated-partitions` shows it.

use super::requests::Link;
use crate::Trouble;
use crate::settings::{Endpoint, Settings};

pub(super) async fn check(_: &Settings, member: &Endpoint) -> Result<(), Trouble> {
    for (number, partition) in Link::open(member).await?.metadata().await?.partitions {
        if let Some(id) = partition.replicas.iter().find(|id| !partition.in_sync.contains(id)) {
            return Err(Trouble::unavailable(format!(
                "broker {id} isn't in sync for `{}`",
                super::queue(number)
            )));
        }
    }
    Ok(())
}

//! A member's health, as `etcdctl endpoint health` shows it: it answers a read that needs the quorum.

use super::Connection;
use crate::settings::{Endpoint, Settings};
use crate::{Speak, Trouble};

pub(super) async fn check(settings: &Settings, member: &Endpoint) -> Result<(), Trouble> {
    Connection::open(settings, member).await?.get("health", false).await.map(drop)
}

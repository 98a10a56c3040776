//! A server's health, as `nats stream info` shows it: the stream has a leader, and its other replicas are current.

use super::{Connection, description};
use crate::leader::Replica as _;
use crate::settings::{Endpoint, Settings};
use crate::{QUEUE, Trouble};

pub(super) async fn check(settings: &Settings, member: &Endpoint) -> Result<(), Trouble> {
    let mut connection = Connection::connect(settings, member).await?;
    let info = connection.call(&format!("$JS.API.STREAM.INFO.{QUEUE}"), "").await?;
    let info = info.map_err(|error| Trouble::unavailable(description(&error)))?;
    let mut replicas = info["cluster"]["replicas"].as_array().into_iter().flatten();
    match replicas.find(|replica| replica["current"] != true) {
        Some(replica) => {
            let name = replica["name"].as_str().unwrap_or("another server");
            Err(Trouble::unavailable(format!("the stream's replica on {name} isn't current")))
        }
        None => Ok(()),
    }
}

//! A stream of Redis with a consumer group: <https://redis.io/docs/latest/develop/data-types/streams/>.

use super::settings::{Endpoint, Settings};
use super::{About, Broker, Delivery, QUEUE, REDELIVER_AFTER, Speak, Trouble, redis};

pub(super) const ABOUT: About = About { name: "redis-streams", ..redis::ABOUT };

const GROUP: &str = "workers";
const CONSUMER: &str = "worker";
const FIELD: &str = "body";

#[derive(Debug)]
pub(super) struct Connection(redis::Connection);

impl Broker for Connection {
    async fn open(settings: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble> {
        let mut redis = redis::Connection::open(settings, endpoint).await?;
        match redis.follow(&["XGROUP", "CREATE", QUEUE, GROUP, "0", "MKSTREAM"]).await {
            Err(trouble) if !trouble.why().starts_with("BUSYGROUP") => Err(trouble),
            _ => Ok(Self(redis)),
        }
    }

    async fn publish(&mut self, body: &str) -> Result<(), Trouble> {
        self.0.follow(&["XADD", QUEUE, "*", FIELD, body]).await.map(drop)
    }

    /// Redis delivers nothing again by itself: a consumer claims what has waited too long.
    async fn fetch(&mut self) -> Result<Option<Delivery>, Trouble> {
        let idle = REDELIVER_AFTER.as_millis().to_string();
        let claimed =
            self.0.values(&["XAUTOCLAIM", QUEUE, GROUP, CONSUMER, &idle, "0", "COUNT", "1"]).await?;
        if let Some(delivery) = delivery(&claimed, true) {
            return Ok(Some(delivery));
        }
        let read = ["XREADGROUP", "GROUP", GROUP, CONSUMER, "COUNT", "1", "STREAMS", QUEUE, ">"];
        Ok(delivery(&self.0.values(&read).await?, false))
    }

    async fn acknowledge(&mut self, receipt: &str) -> Result<(), Trouble> {
        self.0.follow(&["XACK", QUEUE, GROUP, receipt]).await.map(drop)
    }

    fn is_idle(&mut self) -> bool {
        self.0.is_idle()
    }
}

/// The entry in an answer, which follows a cursor or the stream's name.
fn delivery(values: &[Option<String>], is_redelivered: bool) -> Option<Delivery> {
    let [_, Some(id), Some(field), Some(body), ..] = values else { return None };
    (field == FIELD).then(|| Delivery { body: body.clone(), receipt: id.clone(), is_redelivered })
}

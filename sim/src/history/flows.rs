//! Fields of the facts about a team's own messages.

use super::effects::words;
use super::fields::Show;
use super::wire::{Malformed, Wire};
use serde::{Deserialize, Serialize};

words! {
    /// What carries the messages of a flow.
    #[non_exhaustive]
    Channel {
        /// A topic of Kafka.
        Topic = 0 "topic",
        /// An exchange or queue of AMQP.
        Queue = 1 "queue",
        /// A subject of NATS that JetStream stores.
        StoredSubject = 2 "stored-subject",
        /// A stream of Redis.
        Stream = 3 "stream",
        /// A list of Redis.
        List = 4 "list",
        /// A channel of Redis or a plain subject of NATS. It reaches only those who listen at that moment.
        Broadcast = 5 "broadcast",
        /// Anything that is known only by the values that pass it, such as a table, scripts in Redis, or SQS.
        Carried = 6 "carried",
    }
}

words! {
    /// One step of a message.
    #[non_exhaustive]
    Hop {
        /// A producer sends it, and asks for a confirmation.
        Sent = 0 "sent",
        /// A producer sends it, and asks for none.
        SentUnconfirmed = 1 "sent-unconfirmed",
        /// hogwash sends it as poison.
        Poison = 2 "poison",
        /// The broker confirms it to a producer.
        Confirmed = 3 "confirmed",
        /// The broker refuses it, or returns it.
        Refused = 4 "refused",
        /// The broker delivers it to a consumer, and keeps it until that acknowledges it.
        Delivered = 5 "delivered",
        /// The broker delivers it to a consumer, and expects no acknowledgement.
        Taken = 6 "taken",
        /// A consumer sends a write or a call with its ID.
        Written = 7 "written",
        /// The store or service has confirmed that, with its transaction if it has one.
        Committed = 8 "committed",
        /// A consumer acknowledges it.
        Acknowledged = 9 "acknowledged",
        /// A consumer asks for it to be delivered again.
        Requeued = 10 "requeued",
        /// A consumer gives it up, and the broker drops it.
        Rejected = 11 "rejected",
        /// It is in another queue or table, in place of its effects.
        SetAside = 12 "set-aside",
        /// Its producer's transaction is aborted, so that send must have no effect.
        Aborted = 13 "aborted",
        /// The broker answers that an acknowledgement has settled nothing.
        Ignored = 14 "ignored",
        /// Its carrier still has it in the end.
        Left = 15 "left",
    }
}

words! {
    /// A trouble that needs the flows to be known, and so is no fault of the plan.
    #[non_exhaustive]
    Upset {
        /// A second copy of a consumer runs.
        SecondConsumer = 0 "second-consumer",
        /// Stores and services refuse the writes of consumers.
        Refusal = 1 "refusal",
    }
}

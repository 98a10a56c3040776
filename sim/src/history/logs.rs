//! Fields of the facts about a broker's answers.

use super::effects::words;
use super::fields::Show;
use super::wire::{Malformed, Wire};
use serde::{Deserialize, Serialize};

words! {
    /// How outdated an answer about a log may be.
    #[non_exhaustive]
    Lag {
        /// Not at all: the log has one replica.
        None = 0 "none",
        /// A leader answers. Only a former or a new one may be behind.
        Leader = 1 "leader",
        /// Any replica answers, and may be behind the others.
        Follower = 2 "follower",
    }
}

words! {
    /// Why a broker refuses a message.
    #[non_exhaustive]
    Ground {
        /// Another message of its subject is being stored.
        Contention = 0 "contention",
        /// It doesn't follow the last message of its idempotent producer.
        Sequence = 1 "sequence",
        /// Any other reason, such as too few replicas.
        Other = 2 "other",
    }
}

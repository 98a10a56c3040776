//! The steps of a team's own messages as triggers. Whoever follows the messages reaches these marks, on the node of the producer
//! or consumer.

/// A producer has written a message to its connection.
pub const SENT: &str = "a message is sent";
/// The broker has written its confirmation.
pub const CONFIRMED: &str = "a message is confirmed";
/// The broker has written a message to a consumer's connection.
pub const DELIVERED: &str = "a message is delivered";
/// A consumer has sent a write to a store or a service.
pub const WRITTEN: &str = "a consumer writes";
/// That has confirmed the write, or its transaction.
pub const COMMITTED: &str = "a consumer's write is committed";
/// A consumer has written an acknowledgement to its connection.
pub const ACKNOWLEDGED: &str = "a message is acknowledged";

/// Each step as scenarios name it, and its mark.
pub const STEPS: [(&str, &str); 6] = [
    ("sent", SENT),
    ("confirmed", CONFIRMED),
    ("delivered", DELIVERED),
    ("written", WRITTEN),
    ("committed", COMMITTED),
    ("acknowledged", ACKNOWLEDGED),
];

/// Whether `mark` is one of [`STEPS`].
pub fn is_step(mark: &str) -> bool {
    STEPS.iter().any(|(_, own)| *own == mark)
}

//! NATS, with JetStream.

use crate::description::{Activity, Product, Workload};

/// Its row.
pub const ROW: Product = Product {
    elects: true,
    workloads: &[Workload { asks_for_copies: true, ..Workload::of_messages("nats") }],
    activities: &[
        Activity::new(
            "elections",
            &[
                "Self is new JetStream cluster metadata leader",
                "new stream leader for",
                "new consumer leader for",
            ],
        ),
        Activity::new(
            "snapshots of the metadata",
            &["Metalayer blocking snapshot took", "Metalayer async snapshot took"],
        ),
        Activity::new("catch-ups by snapshot", &["' complete"]).echoed(),
        Activity::new("truncations", &["Truncating and repairing WAL", "Resetting WAL state"]),
        Activity::new("resets of a stream", &["Resetting stream cluster state"]),
    ],
    ..Product::store(&["nats"], &["nats-server"])
};

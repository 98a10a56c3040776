//! Redis, and Valkey.

use crate::description::{Activity, Product, Workload};

/// Its row.
pub const ROW: Product = Product {
    elects: true,
    workloads: &[Workload::of_keys("redis"), Workload::of_messages("redis-streams")],
    activities: &[
        Activity::new("elections", &["Failover election won"])
            .after(&["Starting a failover election"])
            .unless(&["Failover attempt expired", "Clear FAIL state", "Start of election delayed"]),
        Activity::new("snapshots", &["DB saved on disk"])
            .after(&["Background saving started", "Saving the final RDB snapshot"])
            .unless(&[
                "Background saving error",
                "Background saving terminated",
                "Error trying to save the DB",
            ]),
        Activity::new("rewrites of the log", &["Background AOF rewrite finished successfully"])
            .after(&["append only file rewriting started"])
            .unless(&["AOF rewrite terminated with error", "AOF rewrite terminated by"]),
        Activity::new("catch-ups by snapshot", &["REPLICA sync: Finished with success"])
            .after(&["Full resync from", "PSYNC is not possible, initialize RDB channel"])
            .unless(&["REPLICA sync started"]),
        Activity::new("truncations", &["Truncating the AOF", "Successfully truncated AOF"]),
    ],
    ..Product::store(
        &["redis", "redismod", "redis-stack", "redis-stack-server", "valkey"],
        &["redis-server", "valkey-server", "redis-stack-server"],
    )
};

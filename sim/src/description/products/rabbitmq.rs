//! RabbitMQ. Its nodes are brokers of their own unless they are told to join.

use crate::description::{Activity, Product, Workload};

/// Its row.
pub const ROW: Product = Product {
    workloads: &[Workload { asks_for_copies: true, ..Workload::of_messages("amqp") }],
    activities: &[Activity::new("elections", &["candidate -> leader in term"])],
    ..Product::store(&["rabbitmq"], &["rabbitmq-server"])
};

//! RabbitMQ. Its nodes are brokers of their own unless they are told to join.

use crate::description::{Product, Workload};

/// Its row.
pub const ROW: Product = Product {
    workloads: &[Workload { asks_for_copies: true, ..Workload::of_messages("amqp") }],
    ..Product::store(&["rabbitmq"], &["rabbitmq-server"])
};

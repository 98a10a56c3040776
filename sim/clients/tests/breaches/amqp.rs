//! A queue behind AMQP 0-9-1.

use crate::Product;
use crate::log::{self, Connection};
use std::io;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

pub(crate) const PRODUCT: Product = Product {
    law: "delivery",
    settings: &[("workload.client", "amqp")],
    serve: |_, breach| Box::pin(log::serve(5672, breach, talk)),
    adapt: |_, _| {},
    breaches: &[
        ("invents-a-message", "message invented"),
        ("drops-a-message", "message lost"),
        ("forgets-a-delivery", "message not redelivered"),
        ("redelivers-late", "late"),
    ],
};

pub(crate) const ORDER: Product =
    Product { law: "order", breaches: &[("swaps-deliveries", "message overtaken")], ..PRODUCT };

/// Only a publisher that keeps its channel without a confirmation meets this breach.
const STREAM: Product = Product {
    settings: &[("workload.client", "amqp"), ("workload.operations", "stream")],
    breaches: &[("drops-messages-after-an-unanswered-one", "message lost")],
    ..PRODUCT
};

fn frame(kind: u8, payload: &[u8]) -> Vec<u8> {
    [&[kind, 0, 1], &u32::try_from(payload.len()).unwrap().to_be_bytes()[..], payload, &[0xCE]].concat()
}

async fn talk(mut connection: Connection) -> io::Result<()> {
    let method = |class: u8, method: u8, fields: &[u8]| frame(1, &[&[0, class, 0, method], fields].concat());
    connection.read_u64().await?;
    connection.write_all(&method(10, 10, &[])).await?;
    let (mut published, mut has_gap) = (0_u64, false);
    loop {
        let (kind, _channel) = (connection.read_u8().await?, connection.read_u16().await?);
        let mut payload = vec![0; connection.read_u32().await? as usize];
        connection.read_exact(&mut payload).await?;
        connection.read_u8().await?;
        let answer = log::with(|log| match (kind, &payload[..]) {
            (3, body) => {
                published += 1;
                if !has_gap && log.has("drops-messages-after-an-unanswered-one") && !sim::fault::are_over() {
                    has_gap = true;
                    return Vec::new();
                } else if !has_gap {
                    log.append(body);
                }
                method(60, 80, &[&published.to_be_bytes()[..], &[0]].concat())
            }
            (1, [0, 10, 0, 11, ..]) => method(10, 30, &[]),
            (1, [0, 60, 0, 70, ..]) => match log.deliver() {
                Some((position, is_again, body)) => [
                    method(60, 71, &[&position.to_be_bytes()[..], &[is_again.into()]].concat()),
                    frame(2, &[&[0; 4], &(body.len() as u64).to_be_bytes()[..]].concat()),
                    frame(3, &body),
                ]
                .concat(),
                None => method(60, 72, &[]),
            },
            (1, [0, 60, 0, 80, tag @ .., _]) => {
                log.pending.remove(&u64::from_be_bytes(tag.try_into().unwrap()));
                Vec::new()
            }
            (2, _) | (1, [0, 10, 0, 31, ..] | [0, 60, 0, 40, ..]) => Vec::new(),
            (_, other) => method(other[1], other[3] + 1, &[]),
        });
        connection.write_all(&answer).await?;
    }
}

#[test]
fn each_breach_of_amqp_is_caught() {
    PRODUCT.assert_breaches_are_caught();
    ORDER.assert_breaches_are_caught();
    STREAM.assert_breaches_are_caught();
}

//! Malformed pictures are converted or refused cleanly.

use crate::malformed::malformed;
use hogwash_system::resize::{Limits, Request, inspect, resize};
use std::collections::BTreeSet;

/// A mutation may declare millions of pixels, which take long to decode.
fn limits() -> Limits {
    Limits { pixels_max: 1 << 18, ..Limits::default() }
}

#[test]
fn every_refusal_is_a_4xx_with_a_message_on_one_line() {
    let mut statuses = BTreeSet::new();
    for (name, bytes) in malformed(100) {
        if let Err(refusal) = resize(&bytes, &Request::default(), &limits()) {
            let message = refusal.message();
            assert!(
                !message.is_empty() && !message.contains('\n') && message.len() < 300,
                "{name}: {message}"
            );
            statuses.insert(refusal.status());
        }
    }
    assert_eq!(statuses, [413, 415, 422].into());
}

#[test]
fn the_headers_of_all_that_decodes_are_read_alike_by_us_and_by_the_decoder() {
    let mut decodable = 0;
    for (name, bytes) in malformed(100) {
        let Ok(output) = resize(&bytes, &Request::default(), &limits()) else { continue };
        let header = inspect(&bytes).unwrap();
        let (mut ours, mut decoded) = ([header.width, header.height], [output.width, output.height]);
        ours.sort_unstable();
        decoded.sort_unstable();
        assert_eq!(ours, decoded, "{name}, but for a quarter turn");
        decodable += 1;
    }
    assert!(decodable > 50, "only {decodable} decode");
}

//! When certificates are valid, and whether one can take the place of another.

mod succession;

pub use succession::{Succession, is_for};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

/// A file with more certificates is a list of authorities, of which the system uses few.
const CHAIN_MOST: usize = 5;

/// When all certificates of the chain in a PEM file are valid. It may also have keys.
pub fn validity(pem: &str) -> Option<(i64, i64)> {
    let chain: Vec<&str> = pem.split("-----BEGIN CERTIFICATE-----").skip(1).collect();
    let used = if chain.len() > CHAIN_MOST { &chain[..1] } else { &chain };
    let each = used.iter().filter_map(|rest| validity_of(rest.split_once("-----END CERTIFICATE-----")?.0));
    each.reduce(|one, other| (one.0.max(other.0), one.1.min(other.1)))
}

/// The validity of one certificate in Base64.
fn validity_of(text: &str) -> Option<(i64, i64)> {
    let certificate = STANDARD.decode(String::from_iter(text.split_whitespace())).ok()?;
    let fields = items(items(&certificate)?.first()?)?;
    // No other field is a pair of times (RFC 5280, 4.1).
    fields.iter().find_map(|field| match &items(field)?[..] {
        [from, until] => seconds(from).zip(seconds(until)),
        _ => None,
    })
}

/// The items of a sequence in DER.
fn items(der: &[u8]) -> Option<Vec<Vec<u8>>> {
    yasna::parse_der(der, |sequence| sequence.collect_sequence_of(|item| item.read_der())).ok()
}

/// A time in DER, whose year has two digits or four, in seconds since 1970.
fn seconds(der: &[u8]) -> Option<i64> {
    let short = yasna::parse_der(der, |time| Ok(*time.read_utctime()?.datetime()));
    let time = short.or_else(|_| yasna::parse_der(der, |time| Ok(*time.read_generalized_time()?.datetime())));
    Some(time.ok()?.unix_timestamp())
}

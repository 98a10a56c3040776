//! How clients prove to servers that they know a password.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hmac::{EagerHash, Hmac, KeyInit, Mac};
use md5::Md5;
use sha1::Sha1;
use sha2::{Digest, Sha256};
use std::cell::RefCell;
use std::collections::BTreeMap;

/// The client's first message in SCRAM, without channel binding. PostgreSQL knows the user already, and nobody replays a
/// simulated login, so the nonce is fixed.
pub(super) const SCRAM_FIRST: &str = "n,,n=,r=hogwash";
/// Hashing takes real time, which no timeout of the simulation ends.
const ITERATIONS_MOST: u32 = 1_000_000;

/// The keys of SCRAM, by their first round and the number of rounds.
type Keys = BTreeMap<(Vec<u8>, u32), Vec<u8>>;

thread_local! {
    /// Clients log in again after each error.
    static KEYS: RefCell<Keys> = RefCell::default();
}

/// The client's last message in SCRAM with the hash `H` (RFC 7677), after the first ones of both; `None` if the server's is malformed.
pub(super) fn scram<H: EagerHash>(password: &str, [client, server]: [&str; 2]) -> Option<String> {
    let field = |name: &str| server.split(',').find_map(|field| field.strip_prefix(name));
    let salt = STANDARD.decode(field("s=")?).ok()?;
    let iterations = field("i=")?.parse().ok().filter(|count| *count <= ITERATIONS_MOST)?;
    let key = KEYS.with_borrow_mut(|keys| {
        let key = || mac::<H>(&salted::<H>(password, &salt, iterations), b"Client Key");
        keys.entry((salted::<H>(password, &salt, 1), iterations)).or_insert_with(key).clone()
    });
    let last = format!("c=biws,r={}", field("r=")?);
    let signed = format!("{},{server},{last}", client.strip_prefix("n,,")?);
    let signature = mac::<H>(&H::digest(&key), signed.as_bytes());
    Some(format!("{last},p={}", STANDARD.encode(xor(&key, &signature))))
}

/// What PostgreSQL stores of `password`, with one round of hashing in place of 4096.
pub(super) fn quick_verifier(password: &str) -> String {
    let salt = b"hogwash";
    let [client, server] =
        [b"Client Key", b"Server Key"].map(|name| hmac(&salted::<Sha256>(password, salt, 1), name));
    let [salt, stored, server] =
        [&salt[..], &Sha256::digest(client), &server].map(|bytes| STANDARD.encode(bytes));
    format!("SCRAM-SHA-256$1:{salt}${stored}:{server}")
}

/// The answer to PostgreSQL's method `md5`.
pub(super) fn md5(user: &str, password: &str, salt: &[u8]) -> String {
    let stored = hex(&Md5::digest(format!("{password}{user}")));
    format!("md5{}", hex(&Md5::digest([stored.as_bytes(), salt].concat())))
}

/// The answer to a `challenge` of DIGEST-MD5 (RFC 2831) by the server of `service`; `None` if that is malformed.
pub(super) fn digest_md5([user, password]: [&str; 2], service: &str, challenge: &str) -> Option<String> {
    const NONCE: &str = "OA6MHXh6VqTrRk";
    let field =
        |name: &str| Some(challenge.split(',').find_map(|it| it.strip_prefix(name))?.trim_matches('"'));
    let (realm, nonce) = (field("realm=")?, field("nonce=")?);
    let secret = Md5::digest(format!("{user}:{realm}:{password}"));
    let session = hex(&Md5::digest([&secret[..], format!(":{nonce}:{NONCE}").as_bytes()].concat()));
    let request = hex(&Md5::digest(format!("AUTHENTICATE:{service}")));
    let proof = hex(&Md5::digest(format!("{session}:{nonce}:00000001:{NONCE}:auth:{request}")));
    Some(format!(
        r#"charset=utf-8,username="{user}",realm="{realm}",nonce="{nonce}",nc=00000001,cnonce="{NONCE}",digest-uri="{service}",response={proof},qop=auth"#
    ))
}

pub(super) fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// The answer to `mysql_native_password`.
pub(super) fn native(password: &str, salt: &[u8]) -> Vec<u8> {
    if password.is_empty() {
        return Vec::new();
    }
    let once = Sha1::digest(password);
    xor(&once, &Sha1::digest([salt, &Sha1::digest(once)].concat()))
}

/// The answer to `caching_sha2_password`.
pub(super) fn caching_sha2(password: &str, salt: &[u8]) -> Vec<u8> {
    let once = Sha256::digest(password);
    xor(&once, &Sha256::digest([&Sha256::digest(once), salt].concat()))
}

/// The first block of PBKDF2.
fn salted<H: EagerHash>(password: &str, salt: &[u8], iterations: u32) -> Vec<u8> {
    let mut block = mac::<H>(password.as_bytes(), &[salt, &1_u32.to_be_bytes()].concat());
    (1..iterations).fold(block.clone(), |all, _| {
        block = mac::<H>(password.as_bytes(), &block);
        xor(&all, &block)
    })
}

pub(super) fn hmac(key: &[u8], message: &[u8]) -> Vec<u8> {
    mac::<Sha256>(key, message)
}

fn mac<H: EagerHash>(key: &[u8], message: &[u8]) -> Vec<u8> {
    let mac = Hmac::<H>::new_from_slice(key).expect("HMAC takes keys of any length");
    mac.chain_update(message).finalize().into_bytes().to_vec()
}

pub(super) fn xor(one: &[u8], other: &[u8]) -> Vec<u8> {
    one.iter().zip(other).map(|(one, other)| one ^ other).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quick_verifier_is_that_of_pythons_hashlib() {
        let expected = "SCRAM-SHA-256$1:aG9nd2FzaA==$W6iy2msbCI14YSnt9W/8rV8gVU+8mn1vS+d3R94XzoE=:fXNrkTGdx1AZeTaK2F1hPlLpKKLOr58zYrA828FqttA=";
        assert_eq!(quick_verifier("secret"), expected);
    }

    #[test]
    fn a_digest_is_that_of_the_example_in_its_rfc() {
        let challenge = r#"realm="elwood.innosoft.com",nonce="OA6MG9tEQGm2hh",qop="auth",algorithm=md5-sess"#;
        let answer = digest_md5(["chris", "secret"], "imap/elwood.innosoft.com", challenge).unwrap();
        assert!(answer.contains("response=d388dad90d4bbd760a152321f2143af7"), "{answer}");
    }

    // Python's `hashlib` computed the expected values. `.ci/clients` tries real servers.
    #[test]
    fn each_method_gives_the_answer_that_servers_expect() {
        let server = "r=hogwashXY,s=c2FsdA==,i=4096";
        assert_eq!(
            scram::<Sha256>("secret", [SCRAM_FIRST, server]).unwrap(),
            "c=biws,r=hogwashXY,p=GZYwS4nr+hpO7nM832KBEmRsG+aF6IiIBtU++qOSOLI="
        );
        assert_eq!(scram::<Sha256>("secret", [SCRAM_FIRST, "r=hogwashXY,s=c2FsdA==,i=4000000000"]), None);
        assert_eq!(md5("ann", "secret", b"salt"), "md5b8f5ba9f485dba302ec0963f7ee9ba8f");
        assert_eq!(STANDARD.encode(native("secret", b"salt")), "MEURE0ZEOa+/vAr0vaV//lX/Zp4=");
        assert_eq!(
            STANDARD.encode(caching_sha2("secret", b"salt")),
            "zoyGUW3qDWZIr19tCP1cb/rg9j6w0Y5dyspHR1uOYNg="
        );
    }
}

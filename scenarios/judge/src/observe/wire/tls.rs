//! Reads a connection to a simulated database through TLS 1.3 (RFC 8446), with the keys that OpenSSL has in the server's memory.
//!
//! Declining TLS instead would change the system: some clients insist on it, and MySQL's login differs without it.

use decode::Side;
use ring::{aead, hmac};

const HEADER: usize = 5;
/// The types of records.
const HANDSHAKE: u8 = 22;
const DATA: u8 = 23;
/// The length of an encrypted alert, with which a client says goodbye.
const ALERT_BYTES: usize = 24;
/// Where the record of a hello has its random number, and the length of its session ID.
const RANDOM: usize = 11;
const SESSION_ID: usize = 43;
/// OpenSSL keeps the secrets of a connection within this distance of both.
const REACH: u64 = 2048;
/// The room for one secret. The server's follows the client's.
const SECRET_BYTES: usize = 64;

/// The connection can't be read.
pub(super) struct Unreadable;

#[derive(Clone, Copy)]
struct Suite(&'static aead::Algorithm, hmac::Algorithm);

impl Suite {
    fn chosen_in(hello: &[u8]) -> Option<Self> {
        match hello.get(SESSION_ID + 1 + usize::from(*hello.get(SESSION_ID)?)..)? {
            [0x13, 1, ..] => Some(Self(&aead::AES_128_GCM, hmac::HMAC_SHA256)),
            [0x13, 2, ..] => Some(Self(&aead::AES_256_GCM, hmac::HMAC_SHA384)),
            [0x13, 3, ..] => Some(Self(&aead::CHACHA20_POLY1305, hmac::HMAC_SHA256)),
            _ => None,
        }
    }
}

/// Decrypts one direction.
struct Key {
    cipher: aead::LessSafeKey,
    iv: [u8; aead::NONCE_LEN],
    records: u64,
}

impl Key {
    /// The key of the traffic secret with which `memory` begins.
    fn new(Suite(cipher, hash): Suite, memory: &[u8]) -> Option<Self> {
        let secret = memory.get(..hash.digest_algorithm().output_len())?;
        // Most memory is far from random.
        let secret = Some(secret).filter(|secret| !secret.windows(6).any(|run| run == [0; 6]))?;
        let secret = hmac::Key::new(hash, secret);
        // HKDF-Expand-Label needs only one block for these.
        let expand = |label: &[u8], length: usize| {
            let info = [&[0, length as u8, label.len() as u8], label, &[0, 1]].concat();
            hmac::sign(&secret, &info).as_ref()[..length].to_vec()
        };
        let cipher = aead::LessSafeKey::new(
            aead::UnboundKey::new(cipher, &expand(b"tls13 key", cipher.key_len())).ok()?,
        );
        Some(Self { cipher, iv: expand(b"tls13 iv", aead::NONCE_LEN).try_into().ok()?, records: 0 })
    }

    /// The application's data in the next `record`. `None` if that has another key.
    fn open(&mut self, record: &[u8]) -> Option<Vec<u8>> {
        let (mut nonce, mut body) = (self.iv, record[HEADER..].to_vec());
        nonce.iter_mut().rev().zip(self.records.to_le_bytes()).for_each(|(byte, count)| *byte ^= count);
        let (nonce, header) = (aead::Nonce::assume_unique_for_key(nonce), aead::Aad::from(&record[..HEADER]));
        let plain = self.cipher.open_in_place(nonce, header, &mut body).ok()?;
        self.records += 1;
        let end = plain.iter().rposition(|byte| *byte != 0)?;
        Some(if plain[end] == DATA { plain[..end].to_vec() } else { Vec::new() })
    }
}

#[derive(Default)]
enum Keys {
    #[default]
    Awaited,
    /// The client's and the server's.
    Found(Box<[Key; 2]>),
    Missing,
}

#[derive(Default)]
pub(super) struct Session {
    /// The unfinished record of the client, and of the server.
    unread: [Vec<u8>; 2],
    /// Bytes of the client's hello that lead to the secrets.
    mark: Option<[u8; 8]>,
    suite: Option<Suite>,
    /// The client's encrypted records while the keys are awaited: the end of its handshake, and its login.
    waiting: Vec<Vec<u8>>,
    keys: Keys,
}

impl Session {
    /// Takes the next bytes of one side, and returns the data that can be read now. `server` is the name of a node.
    pub(super) fn feed(
        &mut self,
        side: Side,
        bytes: &[u8],
        server: &str,
    ) -> Result<Vec<(Side, Vec<u8>)>, Unreadable> {
        let (index, mut plain) = (usize::from(side == Side::Server), Vec::new());
        self.unread[index].extend_from_slice(bytes);
        while let Some(record) = next_record(&mut self.unread[index])? {
            match (record[0], side, &mut self.keys) {
                (DATA, _, Keys::Found(keys)) => {
                    plain.push((side, keys[index].open(&record).ok_or(Unreadable)?))
                }
                // A server that refuses the login may have dropped its keys, but then no statement follows.
                (DATA, Side::Client, Keys::Missing) if record.len() > ALERT_BYTES => return Err(Unreadable),
                (DATA, Side::Client, Keys::Awaited) => self.waiting.push(record),
                (DATA, Side::Server, Keys::Awaited) if !self.waiting.is_empty() => {
                    self.keys = Keys::Missing;
                    let Some((mut keys, answer)) = self.find_keys(&record, server) else { continue };
                    let login = self.waiting.drain(..).filter_map(|record| keys[0].open(&record));
                    plain.extend(login.map(|data| (Side::Client, data)).chain([(side, answer)]));
                    self.keys = Keys::Found(keys.into());
                }
                (HANDSHAKE, Side::Client, _) => {
                    // Before version 3, OpenSSL keeps the random number elsewhere.
                    let at = if record.get(SESSION_ID) == Some(&0) { RANDOM } else { SESSION_ID + 1 };
                    self.mark = self.mark.or_else(|| record.get(at..)?.first_chunk().copied());
                }
                (HANDSHAKE, Side::Server, _) => {
                    self.suite = Some(Suite::chosen_in(&record).ok_or(Unreadable)?)
                }
                _ => {}
            }
        }
        Ok(plain)
    }

    /// Both keys, and the data in the server's `first` record after the handshake.
    fn find_keys(&self, first: &[u8], server: &str) -> Option<([Key; 2], Vec<u8>)> {
        let (suite, mut found) = (self.suite?, None);
        linux::inspect::search_memory(server, self.mark?, REACH, &mut |memory| {
            found = memory.windows(2 * SECRET_BYTES).step_by(4).find_map(|secrets| {
                let mut key = Key::new(suite, &secrets[SECRET_BYTES..])?;
                let data = key.open(first)?;
                Some(([Key::new(suite, secrets)?, key], data))
            });
            found.is_some()
        });
        found
    }
}

fn next_record(unread: &mut Vec<u8>) -> Result<Option<Vec<u8>>, Unreadable> {
    let Some(header) = unread.first_chunk::<HEADER>() else { return Ok(None) };
    let [_, 3, _, high, low] = *header else { return Err(Unreadable) };
    let length = HEADER + usize::from(u16::from_be_bytes([high, low]));
    let rest = (unread.len() >= length).then(|| unread.split_off(length));
    Ok(rest.map(|rest| std::mem::replace(unread, rest)))
}

//! Keeps rehearsals on the host's disk, for later processes.
//!
//! A rehearsal may have secrets in its environment or its files, and leave them on its disks in any form. So an entry is encrypted
//! with keys that are derived from all that it depends on, and stored nowhere. That also finds out whether it still holds: one that
//! is stale or damaged can't be opened, and is made anew.
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the cache is the host's, and ages in real time"
)]

mod encoding;
#[cfg(test)]
mod tests;

use super::rehearsal::Rehearsed;
use bytes::Bytes;
use linux::inputs::Inputs;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::pbkdf2;
use ring::rand::{SecureRandom, SystemRandom};
use sim::history::Digest;
use std::fs::{self, File};
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::time::SystemTime;

/// The limit of all entries together.
const BYTES_MAX: u64 = 2 << 30;
/// Rounds of the key derivation for a plan with secrets, which slow down guessing them.
const ROUNDS: NonZeroU32 = NonZeroU32::new(10_000).expect("it isn't 0");

/// A folder with the disks after setups and migrations.
#[derive(Clone, Debug)]
pub struct StartCache {
    folder: PathBuf,
    build: fn() -> String,
    bytes_max: u64,
}

/// The place of one rehearsal. Its file has the paths that the rehearsal looked at, and then the result.
pub(super) struct Slot<'a> {
    cache: &'a StartCache,
    rounds: NonZeroU32,
    /// The key of the paths.
    key: [u8; 32],
}

impl StartCache {
    /// The cache in `folder`. `build` identifies this program, since another one may simulate differently.
    pub fn new(folder: PathBuf, build: fn() -> String) -> Self {
        Self { folder, build, bytes_max: BYTES_MAX }
    }

    /// The place of the rehearsal with this `description`.
    pub(super) fn slot(&self, description: &str, has_secrets: bool) -> Slot<'_> {
        let rounds = if has_secrets { ROUNDS } else { NonZeroU32::MIN };
        Slot { cache: self, rounds, key: derive((self.build)().as_bytes(), description.as_bytes(), rounds) }
    }

    /// Removes what was used least recently, until `bytes` more fit. That includes what killed processes have left.
    fn make_room(&self, bytes: u64) {
        let files = fs::read_dir(&self.folder).into_iter().flatten().flatten();
        let about = |file: fs::DirEntry| {
            let status = file.metadata().ok()?;
            Some((status.modified().ok()?, status.len(), file.path()))
        };
        let (mut files, mut total) = (Vec::from_iter(files.filter_map(about)), bytes);
        files.sort();
        for (_, length, path) in files.into_iter().rev() {
            total += length;
            if total > self.bytes_max {
                let _ = fs::remove_file(path);
            }
        }
    }
}

impl Slot<'_> {
    fn path(&self) -> PathBuf {
        self.cache.folder.join(Digest::of(&self.key).to_string())
    }

    /// The key of the result, which follows from the content of its inputs too.
    fn key_of(&self, inputs: &Inputs) -> [u8; 32] {
        derive(&self.key, inputs.digest().to_string().as_bytes(), self.rounds)
    }

    /// The rehearsal, if it is there, whole, and its inputs have the same content.
    pub(super) fn read(&self) -> Option<Rehearsed> {
        let mut paths = fs::read(self.path()).ok()?;
        let length = usize::try_from(u64::from_le_bytes(*paths.last_chunk()?)).ok()?;
        paths.truncate(paths.len() - size_of::<u64>());
        let result = (length <= paths.len()).then(|| paths.split_off(length))?;
        let inputs = Inputs::of(serde_json::from_slice(&open(&self.key, paths)?).ok()?);
        let starts = encoding::decode(Bytes::from(open(&self.key_of(&inputs), result)?))?;
        let _ = File::open(self.path()).and_then(|file| file.set_modified(SystemTime::now()));
        Some(Rehearsed { starts, inputs })
    }

    /// Keeps a rehearsal that has succeeded. If it can't, as on a full disk, the next process rehearses again.
    pub(super) fn write(&self, rehearsed: &Rehearsed) {
        let Some(bytes) = self.sealed(rehearsed).filter(|bytes| bytes.len() as u64 <= self.cache.bytes_max)
        else {
            return;
        };
        self.cache.make_room(bytes.len() as u64);
        // The first bytes are random, so processes that write at once have a draft each. Readers see only whole files.
        let draft = self.cache.folder.join(format!("draft-{}", Digest::of(&bytes[..NONCE_LEN])));
        let made = fs::create_dir_all(&self.cache.folder);
        if made
            .and_then(|()| fs::write(&draft, bytes))
            .and_then(|()| fs::rename(&draft, self.path()))
            .is_err()
        {
            let _ = fs::remove_file(draft);
        }
    }

    fn sealed(&self, Rehearsed { starts, inputs }: &Rehearsed) -> Option<Vec<u8>> {
        let key = (!starts.is_empty()).then(|| self.key_of(inputs)).filter(|_| inputs.are_unchanged())?;
        let paths = seal(&self.key, serde_json::to_vec(&inputs.paths()).ok()?)?;
        let result = seal(&key, encoding::encode(starts)?)?;
        Some([&paths[..], &result, &(paths.len() as u64).to_le_bytes()].concat())
    }
}

fn derive(salt: &[u8], secret: &[u8], rounds: NonZeroU32) -> [u8; 32] {
    let mut key = [0; 32];
    pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, rounds, salt, secret, &mut key);
    key
}

fn cipher(key: &[u8; 32]) -> Option<LessSafeKey> {
    UnboundKey::new(&CHACHA20_POLY1305, key).ok().map(LessSafeKey::new)
}

/// A random nonce, and `bytes` encrypted.
fn seal(key: &[u8; 32], mut bytes: Vec<u8>) -> Option<Vec<u8>> {
    let mut nonce = [0; NONCE_LEN];
    SystemRandom::new().fill(&mut nonce).ok()?;
    cipher(key)?
        .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut bytes)
        .ok()?;
    bytes.splice(..0, nonce);
    Some(bytes)
}

fn open(key: &[u8; 32], mut bytes: Vec<u8>) -> Option<Vec<u8>> {
    let nonce = Nonce::assume_unique_for_key(*bytes.first_chunk()?);
    let length = cipher(key)?.open_within(nonce, Aad::empty(), &mut bytes, NONCE_LEN..).ok()?.len();
    bytes.truncate(length);
    Some(bytes)
}

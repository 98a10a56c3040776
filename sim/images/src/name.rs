//! Names and digests of images (OCI Distribution Specification, and Docker's `reference` package for short names).

use crate::Error;
use sha2::{Digest as _, Sha256};
use std::fmt;
use std::io;
use std::str::FromStr;

/// The registry of names without one.
pub const DOCKER_HUB: &str = "docker.io";

/// `sha256:` and 64 hexadecimal digits, so it is safe as a file name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Digest(String);

impl Digest {
    /// The digest of `bytes`.
    pub fn of(bytes: &[u8]) -> Self {
        Hasher(Sha256::new_with_prefix(bytes)).finish()
    }

    /// As it is written.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Its digits.
    pub fn hex(&self) -> &str {
        &self.0["sha256:".len()..]
    }

    /// Its first digits, as engines show them.
    pub fn short(&self) -> &str {
        &self.hex()[..12]
    }
}

impl FromStr for Digest {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let is_hex = |hex: &str| {
            hex.len() == 64 && hex.bytes().all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f'))
        };
        let is_one = text.strip_prefix("sha256:").is_some_and(is_hex);
        is_one.then(|| Self(text.to_owned())).ok_or_else(|| Error::Digest(text.to_owned()))
    }
}

impl fmt::Display for Digest {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

/// Computes the digest of what is written to it.
#[derive(Default)]
pub struct Hasher(Sha256);

impl Hasher {
    /// The digest of all that was written.
    pub fn finish(self) -> Digest {
        let hex: String = self.0.finalize().iter().map(|byte| format!("{byte:02x}")).collect();
        Digest(format!("sha256:{hex}"))
    }
}

impl io::Write for Hasher {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.update(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The name of an image, such as `postgres:16` or `ghcr.io/acme/api@sha256:…`. It is shown as it was written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Name {
    /// Without tag and digest, as it was written.
    written: String,
    tag: Option<String>,
    /// It counts in place of the tag.
    pub digest: Option<Digest>,
}

impl Name {
    fn split(&self) -> (&str, &str) {
        let is_host = |first: &str| first.contains(['.', ':']) || first == "localhost";
        match self.written.split_once('/').filter(|(first, _)| is_host(first)) {
            Some(("index.docker.io" | "registry-1.docker.io", path)) => (DOCKER_HUB, path),
            Some(parts) => parts,
            None => (DOCKER_HUB, &self.written),
        }
    }

    /// The host of its registry, with any port.
    pub fn registry(&self) -> &str {
        self.split().0
    }

    /// Its path in the registry, such as `library/postgres`.
    pub fn repository(&self) -> String {
        match self.split() {
            (DOCKER_HUB, path) if !path.contains('/') => format!("library/{path}"),
            (_, path) => path.to_owned(),
        }
    }

    /// Its tag; by default `latest`.
    pub fn tag(&self) -> &str {
        self.tag.as_deref().unwrap_or("latest")
    }

    /// The same name for the image `digest`.
    pub fn at(&self, digest: &Digest) -> Self {
        Self { digest: Some(digest.clone()), ..self.clone() }
    }

    /// With a tag or a digest, so that no engine takes a name such as `db` for the start of an ID.
    pub(crate) fn exact(&self) -> String {
        match &self.digest {
            Some(digest) => format!("{}@{digest}", self.written),
            None => format!("{}:{}", self.written, self.tag()),
        }
    }

    /// Its registry and repository, however they were written.
    pub(crate) fn place(&self) -> String {
        format!("{}/{}", self.registry(), self.repository())
    }
}

impl FromStr for Name {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let (rest, digest) = text.split_once('@').map_or((text, None), |(rest, digest)| (rest, Some(digest)));
        let tagged = rest.rsplit_once(':').filter(|(_, tag)| !tag.contains('/'));
        let (written, tag) = tagged.map_or((rest, None), |(written, tag)| (written, Some(tag.to_owned())));
        let name = Self { written: written.to_owned(), tag, digest: digest.map(str::parse).transpose()? };
        let is_word = |word: &str, others: &str| {
            word.starts_with(|first: char| first.is_ascii_alphanumeric() || "_[".contains(first))
                && word.chars().all(|letter| letter.is_ascii_alphanumeric() || others.contains(letter))
        };
        let (registry, path) = name.split();
        let is_valid = is_word(registry, ".-:[]")
            && path.split('/').all(|part| is_word(part, "._-") && part == part.to_ascii_lowercase())
            && is_word(name.tag(), "._-");
        if is_valid { Ok(name) } else { Err(Error::Name(text.to_owned())) }
    }
}

impl fmt::Display for Name {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.written)?;
        self.tag.iter().try_for_each(|tag| write!(formatter, ":{tag}"))?;
        self.digest.iter().try_for_each(|digest| write!(formatter, "@{digest}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_names_are_completed_as_docker_does() {
        for (text, place, tag) in [
            ("postgres", "docker.io/library/postgres", "latest"),
            ("bitnami/redis:7.2", "docker.io/bitnami/redis", "7.2"),
            ("index.docker.io/nginx:1", "docker.io/library/nginx", "1"),
            ("localhost/api", "localhost/api", "latest"),
            ("registry:5000/a/b/c", "registry:5000/a/b/c", "latest"),
            ("registry:5000", "docker.io/library/registry", "5000"),
            ("[::1]:5000/api:V1", "[::1]:5000/api", "V1"),
        ] {
            let name: Name = text.parse().unwrap();
            assert_eq!((&*name.place(), name.tag(), &*name.to_string()), (place, tag, text));
        }
        let digest = Digest::of(b"");
        assert_eq!(digest.short(), "e3b0c44298fc");
        assert_eq!(format!("db:1@{digest}").parse::<Name>().unwrap().exact(), format!("db@{digest}"));
    }

    #[test]
    fn no_name_is_a_flag_or_leaves_its_repository() {
        for text in ["", "--help", "a/../b", "a:", "Api", "a b", "a?x=1", "a@sha256:../x", "https://a.b/c"] {
            assert!(text.parse::<Name>().is_err(), "{text}");
        }
    }
}

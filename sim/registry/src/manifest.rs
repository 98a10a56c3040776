//! Manifests and indexes, in OCI's format and in Docker's second.

use images::{Config, Digest, Error};
use serde_json::Value;
use std::collections::BTreeSet;

/// The media types that are read.
pub(crate) const TYPES: [&str; 4] = [
    "application/vnd.oci.image.index.v1+json",
    "application/vnd.oci.image.manifest.v1+json",
    "application/vnd.docker.distribution.manifest.list.v2+json",
    "application/vnd.docker.distribution.manifest.v2+json",
];
const CONFIGS: [&str; 2] =
    ["application/vnd.oci.image.config.v1+json", "application/vnd.docker.container.image.v1+json"];

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Blob {
    pub(crate) digest: Digest,
    pub(crate) bytes: u64,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Manifest {
    /// A list, with this manifest for linux/amd64.
    Index(Digest),
    Image {
        config: Blob,
        layers: Vec<Blob>,
    },
}

impl Manifest {
    pub(crate) fn read(text: &[u8]) -> Result<Self, Error> {
        let wrong = |why: &str| Error::Format(why.to_owned());
        let manifest: Value = serde_json::from_slice(text).map_err(|_| wrong("its manifest is no JSON"))?;
        if manifest["schemaVersion"] != 2 {
            return Err(wrong("its manifest isn't of version 2"));
        }
        if let Some(entries) = manifest["manifests"].as_array() {
            return Ok(Self::Index(blob(choose(entries)?)?.digest));
        }
        if !CONFIGS.iter().any(|kind| manifest["config"]["mediaType"] == *kind) {
            return Err(wrong("it is another artifact, such as a chart"));
        }
        let layers =
            manifest["layers"].as_array().into_iter().flatten().map(blob).collect::<Result<_, _>>()?;
        Ok(Self::Image { config: blob(&manifest["config"])?, layers })
    }
}

/// The first entry for this platform, and for its oldest processors, so that all hosts run the same programs.
fn choose(entries: &[Value]) -> Result<&Value, Error> {
    let other = |entry: &Value| Config::other_platform(&entry["platform"]);
    let fitting = entries.iter().filter(|entry| other(entry).is_none());
    fitting
        .min_by_key(|entry| {
            (entry["platform"].is_null(), entry["platform"]["variant"].as_str().unwrap_or("v1"))
        })
        .ok_or_else(|| {
            // Attestations have the platform `unknown/unknown`.
            let platforms: BTreeSet<_> =
                entries.iter().filter_map(other).filter(|name| !name.starts_with("unknown")).collect();
            match Vec::from_iter(platforms).join(", ").replace(char::is_control, " ") {
                names if names.is_empty() => Error::Format("its index lists no image".to_owned()),
                names => Error::Platform(names),
            }
        })
}

fn blob(descriptor: &Value) -> Result<Blob, Error> {
    let digest = descriptor["digest"].as_str().and_then(|digest| digest.parse().ok());
    let blob = digest.zip(descriptor["size"].as_u64()).map(|(digest, bytes)| Blob { digest, bytes });
    blob.ok_or_else(|| Error::Format("a part has no size, or no digest of SHA-256".to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn index(platforms: &[&str]) -> Result<Manifest, Error> {
        let entry = |name: &&str| {
            let parts: Vec<&str> = name.split('/').collect();
            let platform = json!({ "os": parts[0], "architecture": parts[1], "variant": parts.get(2) });
            json!({ "digest": Digest::of(name.as_bytes()).as_str(), "size": 1, "platform": platform })
        };
        let entries: Vec<Value> = platforms.iter().map(entry).collect();
        Manifest::read(json!({ "schemaVersion": 2, "manifests": entries }).to_string().as_bytes())
    }

    #[test]
    fn an_index_gives_the_image_that_every_host_runs() {
        let all = ["unknown/unknown", "windows/amd64", "linux/arm64/v8", "linux/amd64/v3", "linux/amd64"];
        assert_eq!(index(&all).unwrap(), Manifest::Index(Digest::of(b"linux/amd64")));
        assert!(
            index(&all[..3]).unwrap_err().to_string().starts_with("it is for linux/arm64, windows/amd64,")
        );
    }

    #[test]
    fn other_content_is_no_image() {
        let chart =
            r#"{"schemaVersion": 2, "config": {"mediaType": "application/vnd.cncf.helm.config.v1+json"}}"#;
        let outside = format!(
            r#"{{"schemaVersion": 2, "config": {{"mediaType": "{}", "digest": "sha256:../a", "size": 1}}}}"#,
            CONFIGS[0]
        );
        for text in ["<html>", "[]", r#"{"schemaVersion": 1}"#, chart, &outside] {
            assert!(matches!(Manifest::read(text.as_bytes()), Err(Error::Format(_))), "{text}");
        }
    }
}

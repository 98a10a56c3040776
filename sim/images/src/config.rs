//! How an image wants to be started (OCI Image Format Specification: config).

use crate::{Digest, invalid};
use serde_json::Value;
use std::collections::BTreeMap;
use std::io;

/// The only platform whose programs run.
pub(crate) const PLATFORM: &str = "linux/amd64";
/// Docker's `PATH` for images without one.
const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// What the Dockerfile said. A plain root file system says nothing.
#[derive(Debug, Default)]
pub struct Config {
    /// `ENTRYPOINT`.
    pub entrypoint: Vec<String>,
    /// `CMD`.
    pub command: Vec<String>,
    /// `ENV`.
    pub environment: BTreeMap<String, String>,
    /// `WORKDIR`.
    pub folder: String,
    /// `USER`: a name or number, and maybe a group after a colon.
    pub user: String,
    /// `STOPSIGNAL`: a name or number.
    pub stop_signal: String,
    /// The TCP ports of `EXPOSE`, in ascending order.
    pub ports: Vec<u16>,
    /// `VOLUME`.
    pub volumes: Vec<String>,
    /// The command of `HEALTHCHECK`.
    pub health: Option<Vec<String>>,
    /// The digests of its uncompressed layers, lowest first.
    pub(crate) layers: Vec<Digest>,
}

impl Config {
    pub(crate) fn read(json: &[u8]) -> io::Result<Self> {
        let all: Value = serde_json::from_slice(json)
            .map_err(|error| invalid(format!("its configuration is no JSON ({error})")))?;
        if let Some(platform) = Self::other_platform(&all) {
            return Err(invalid(format!("it is for {platform} (build with `--platform {PLATFORM}`)")));
        }
        let config = &all["config"];
        let keys = |key: &str| config[key].as_object().into_iter().flatten().map(|(name, _)| name);
        let variable =
            |line: String| line.split_once('=').map(|(name, value)| (name.to_owned(), value.to_owned()));
        let mut ports: Vec<u16> =
            keys("ExposedPorts").filter_map(|port| port.trim_end_matches("/tcp").parse().ok()).collect();
        ports.sort_unstable();
        Ok(Self {
            entrypoint: texts(&config["Entrypoint"]),
            command: texts(&config["Cmd"]),
            environment: texts(&config["Env"]).into_iter().filter_map(variable).collect(),
            folder: text(&config["WorkingDir"]),
            user: text(&config["User"]),
            stop_signal: text(&config["StopSignal"]),
            ports,
            volumes: keys("Volumes").cloned().collect(),
            health: health(&config["Healthcheck"]),
            layers: texts(&all["rootfs"]["diff_ids"])
                .iter()
                .map_while(|digest| digest.parse().ok())
                .collect(),
        })
    }

    /// The platform that an image's configuration or its entry in an index names, unless its programs run here.
    pub fn other_platform(described: &Value) -> Option<String> {
        let of =
            |key: &str, default| described[key].as_str().filter(|text| !text.is_empty()).unwrap_or(default);
        Some(format!("{}/{}", of("os", "linux"), of("architecture", "amd64")))
            .filter(|platform| platform != PLATFORM)
    }

    /// Its `PATH`.
    pub fn path(&self) -> &str {
        self.environment.get("PATH").map_or(PATH, String::as_str)
    }

    /// The command that `docker run [--entrypoint ENTRYPOINT] IMAGE WORDS` starts. Another entrypoint drops `CMD`.
    pub fn command(&self, entrypoint: Option<Vec<String>>, words: Vec<String>) -> Vec<String> {
        match entrypoint {
            Some(entrypoint) => [entrypoint, words],
            None if words.is_empty() => [self.entrypoint.clone(), self.command.clone()],
            None => [self.entrypoint.clone(), words],
        }
        .concat()
    }
}

fn health(check: &Value) -> Option<Vec<String>> {
    match texts(&check["Test"]).split_first()? {
        (kind, words) if kind == "CMD" => Some(words.to_vec()),
        (kind, words) if kind == "CMD-SHELL" => {
            Some(vec!["/bin/sh".to_owned(), "-c".to_owned(), words.join(" ")])
        }
        _ => None,
    }
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

fn texts(value: &Value) -> Vec<String> {
    value.as_array().into_iter().flatten().map(text).collect()
}

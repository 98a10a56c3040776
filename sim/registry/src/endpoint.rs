//! Where an image is asked for: Docker's settings, and hogwash's own mirror.

use crate::login::docker_folder;
use images::{DOCKER_HUB, Error, Name};
use reqwest::Certificate;
use serde_json::Value;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

/// The variable with mirrors that replace their registries: `URL` for Docker Hub, or `REGISTRY=URL`, separated by commas.
const MIRROR: &str = "HOGWASH_MIRROR";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scheme {
    Https,
    Http,
    /// HTTPS, and HTTP if that fails.
    Either,
}

/// A repository in a registry or mirror.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Endpoint {
    pub(crate) scheme: Scheme,
    /// With any port.
    pub(crate) host: String,
    pub(crate) repository: String,
}

pub(crate) struct Settings {
    /// The value of [`MIRROR`].
    mirrors: String,
    /// Docker's `daemon.json`.
    daemon: Value,
}

impl Settings {
    pub(crate) fn of_host() -> Self {
        let text = folders().find_map(|folder| std::fs::read(folder.join("daemon.json")).ok());
        Self {
            mirrors: std::env::var(MIRROR).unwrap_or_default(),
            daemon: text.and_then(|text| serde_json::from_slice(&text).ok()).unwrap_or_default(),
        }
    }

    fn list(&self, key: &str) -> impl Iterator<Item = &str> {
        self.daemon[key].as_array().into_iter().flatten().filter_map(Value::as_str)
    }
}

/// The folders of Docker's settings: of Docker Desktop, of rootless Docker, and of the system's.
fn folders() -> impl Iterator<Item = PathBuf> {
    let home = std::env::home_dir().unwrap_or_else(|| "/".into());
    [docker_folder(), home.join(".config/docker"), "/etc/docker".into()].into_iter()
}

/// The places to ask for `name`, in order.
pub(crate) fn of(name: &Name, settings: &Settings) -> Result<Vec<Endpoint>, Error> {
    for entry in settings.mirrors.split(',').map(str::trim).filter(|entry| !entry.is_empty()) {
        let (registry, url) = entry.split_once('=').unwrap_or((DOCKER_HUB, entry));
        let wrong =
            || Error::Setting(format!("{MIRROR} has no URL such as `https://mirror.example` for {registry}"));
        let endpoint = mirror(url, name).ok_or_else(wrong)?;
        if registry == name.registry() {
            return Ok(vec![endpoint]);
        }
    }
    let host = name.registry();
    let is_insecure = is_loopback(host) || settings.list("insecure-registries").any(|known| known == host);
    let scheme = if is_insecure { Scheme::Either } else { Scheme::Https };
    let mirrors =
        settings.list("registry-mirrors").filter(|_| host == DOCKER_HUB).filter_map(|url| mirror(url, name));
    Ok(mirrors.chain([Endpoint { scheme, host: host.to_owned(), repository: name.repository() }]).collect())
}

/// A path in the URL is a project of the mirror, as in Harbor.
fn mirror(url: &str, name: &Name) -> Option<Endpoint> {
    let (scheme, rest) = match url.trim_end_matches('/').split_once("://")? {
        ("https", rest) => (Scheme::Https, rest),
        ("http", rest) => (Scheme::Http, rest),
        _ => return None,
    };
    let whole = format!("{rest}/{}", name.repository());
    let (host, repository) =
        whole.split_once('/').filter(|(host, _)| !host.is_empty() && !host.contains('@'))?;
    Some(Endpoint { scheme, host: host.to_owned(), repository: repository.to_owned() })
}

fn is_loopback(host: &str) -> bool {
    let name = host.rsplit_once(':').filter(|(_, port)| !port.contains(']')).map_or(host, |(name, _)| name);
    name == "localhost"
        || name.trim_matches(['[', ']']).parse().is_ok_and(|address: IpAddr| address.is_loopback())
}

impl Endpoint {
    /// The authorities that Docker or Podman trusts for this host, beside the system's.
    pub(crate) fn authorities(&self) -> Vec<Certificate> {
        let own =
            folders().chain(["/etc/containers".into()]).map(|folder| folder.join("certs.d").join(&self.host));
        let files = own.flat_map(std::fs::read_dir).flatten().flatten().map(|entry| entry.path());
        let texts = files
            .filter(|file| file.extension() == Some(Path::new("crt").as_os_str()))
            .flat_map(std::fs::read);
        texts.flat_map(|text| Certificate::from_pem_bundle(&text)).flatten().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn places(name: &str, mirrors: &str) -> Result<Vec<String>, Error> {
        let daemon = serde_json::json!({ "registry-mirrors": ["https://near.test/"], "insecure-registries": ["lab.test:5000"] });
        let endpoints = of(&name.parse()?, &Settings { mirrors: mirrors.to_owned(), daemon })?;
        Ok(endpoints.iter().map(|one| format!("{:?} {}/{}", one.scheme, one.host, one.repository)).collect())
    }

    #[test]
    fn dockers_mirrors_come_before_its_hub_and_our_own_replace_a_registry() {
        assert_eq!(
            places("redis", "").unwrap(),
            ["Https near.test/library/redis", "Https docker.io/library/redis"]
        );
        let own = "http://own.test:81/hub, code.test=https://own.test";
        assert_eq!(places("redis", own).unwrap(), ["Http own.test:81/hub/library/redis"]);
        assert_eq!(places("code.test/a/b", own).unwrap(), ["Https own.test/a/b"]);
        assert_eq!(places("other.test/a", own).unwrap(), ["Https other.test/a"]);
        assert!(places("redis", "own.test").is_err());
    }

    #[test]
    fn only_loopback_and_listed_registries_may_speak_plain_http() {
        for host in ["localhost", "127.0.0.2:5000", "[::1]:5000", "lab.test:5000"] {
            assert_eq!(places(&format!("{host}/a"), "").unwrap(), [format!("Either {host}/a")]);
        }
        assert_eq!(places("localhost.test/a", "").unwrap(), ["Https localhost.test/a"]);
    }
}

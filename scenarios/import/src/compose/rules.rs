//! Reads what the engine does with a service: how it is restarted, stopped and checked, and which networks it joins.

use super::yaml::{entries, text, texts};
use crate::files::within;
use crate::model::{Mount, Restart, Rules, Source, Volume};
use anyhow::{Context, Result, bail, ensure};
use std::time::Duration;
use yaml_serde::Value;

/// Docker's defaults for a health check.
const INTERVAL: Duration = Duration::from_secs(30);
const TIMEOUT: Duration = Duration::from_secs(30);
const START_INTERVAL: Duration = Duration::from_secs(5);
const RETRIES: u32 = 3;

/// The rules for the service `name` of `document`.
pub(super) fn read(name: &str, service: &Value, document: &Value) -> Result<Rules> {
    let stop_signal = service.get("stop_signal").and_then(text);
    let unknown = stop_signal.as_ref().filter(|signal| programs::signal_number(signal).is_none());
    ensure!(unknown.is_none(), "`stop_signal` is no signal such as `SIGQUIT`");
    let in_memory =
        entries(service.get("volumes")).filter(|(_, volume)| is_in_memory(volume)).map(|(target, _)| target);
    let tmpfs = service.get("tmpfs").map(texts).unwrap_or_default();
    let tmpfs = tmpfs.iter().map(|mount| within("/", mount.split(':').next().unwrap_or_default()));
    let tmpfs = Vec::from_iter(tmpfs.chain(in_memory));
    let (health_timeout, health_within) =
        service.get("healthcheck").map(health).transpose()?.flatten().unzip();
    Ok(Rules {
        restart: restart(service)?,
        stop_signal,
        stop_grace: duration(service, "stop_grace_period")?,
        has_init: is_set(&service["init"]),
        has_read_only_root: is_set(&service["read_only"]),
        networks: networks(name, service, document),
        addresses: entries(service.get("networks"))
            .filter_map(|(_, own)| text(own.get("ipv4_address")?))
            .collect(),
        mounts: tmpfs.iter().map(|target| Mount::new(target, Source::Temporary)).collect(),
        tmpfs,
        health_timeout,
        health_within,
        is_watched: false,
        update_batch: update_batch(&service["deploy"]["update_config"]),
    })
}

fn update_batch(config: &Value) -> Option<u32> {
    let batch = text(&config["parallelism"]).and_then(|count| count.parse().ok()).unwrap_or(1);
    let goes_on = text(&config["failure_action"]).is_some_and(|action| action == "continue");
    (config.is_mapping() && batch > 0 && !goes_on).then_some(batch)
}

fn is_set(flag: &Value) -> bool {
    text(flag).is_some_and(|flag| flag == "true")
}

/// How `service` mounts `volume` at `target`.
pub(super) fn mount((target, volume): &(String, Volume), service: &Value, document: &Value) -> Mount {
    let source = match volume {
        Volume::Empty { name: None } => Source::Anonymous,
        Volume::Empty { name: Some(key) } => {
            let declared = &document["volumes"][key];
            let name = text(&declared["name"]).or(text(&declared["external"]["name"]));
            Source::Volume {
                key: key.clone(),
                name: name.or(is_set(&declared["external"]).then(|| key.clone())),
            }
        }
        Volume::Bind(path) => Source::Host(path.clone()),
        Volume::File(_) | Volume::Text(_) => Source::Config,
    };
    let options = &service["volumes"][target];
    Mount {
        part: within("/", &text(&options["volume"]["subpath"]).unwrap_or_default()),
        is_read_only: is_set(&options["read_only"]),
        ..Mount::new(target, source)
    }
}

pub(super) fn is_in_memory(volume: &Value) -> bool {
    volume.get("type").is_some_and(|kind| kind == "tmpfs")
}

fn restart(service: &Value) -> Result<Restart> {
    let limit = |text: &str| text.parse().ok().context("the limit of `on-failure` isn't a number");
    if let Some(policy) = service.get("deploy").and_then(|deploy| deploy.get("restart_policy")) {
        return Ok(match policy.get("condition").and_then(text).as_deref() {
            None | Some("none" | "no") => Restart::Never,
            Some("any" | "always" | "unless-stopped") => Restart::Always,
            Some("on-failure") => Restart::OnFailure(
                policy.get("max_attempts").and_then(text).map_or(Ok(0), |most| limit(&most))?,
            ),
            Some(other) => {
                bail!("`restart_policy.condition` is `{other}`, and must be `none`, `on-failure` or `any`")
            }
        });
    }
    let policy = service.get("restart").and_then(text).unwrap_or_default();
    Ok(match policy.split_once(':').unwrap_or((&policy, "0")) {
        ("" | "no" | "none" | "false", _) => Restart::Never,
        ("always" | "any" | "unless-stopped", _) => Restart::Always,
        ("on-failure", most) => Restart::OnFailure(limit(most)?),
        _ => bail!("`restart` is `{policy}`, and must be `no`, `always`, `on-failure` or `unless-stopped`"),
    })
}

/// How long one try of a health check may take, and when the container is unhealthy at the latest if none succeeds. `None` if the
/// image's own check, with its times, counts.
fn health(check: &Value) -> Result<Option<(Duration, Duration)>> {
    let time = |key, default| {
        Ok::<_, anyhow::Error>(duration(check, key)?.filter(|time| !time.is_zero()).unwrap_or(default))
    };
    let retries = check
        .get("retries")
        .and_then(text)
        .map_or(Ok(0), |text| text.parse())
        .context("`retries` isn't a number")?;
    let start = match time("start_period", Duration::ZERO)? {
        Duration::ZERO => Duration::ZERO,
        period => period.saturating_add(time("start_interval", START_INTERVAL)?),
    };
    let tries = time("interval", INTERVAL)?.saturating_mul(if retries == 0 { RETRIES } else { retries });
    Ok(check.get("test").is_some().then_some((time("timeout", TIMEOUT)?, start.saturating_add(tries))))
}

/// The duration at `key`, as Go writes it: `1m30s`.
fn duration(table: &Value, key: &str) -> Result<Option<Duration>> {
    const UNITS: [(&str, f64); 9] = [
        ("ns", 1e-9),
        ("us", 1e-6),
        ("µs", 1e-6),
        ("ms", 1e-3),
        ("s", 1.0),
        ("m", 60.0),
        ("h", 3600.0),
        ("d", 86_400.0),
        ("w", 604_800.0),
    ];
    let Some(written) = table.get(key).and_then(text) else { return Ok(None) };
    let wrong = || format!("`{key}` is `{written}`, which is no duration such as `1m30s`");
    let is_digit = |letter: char| letter.is_ascii_digit() || letter == '.';
    let (mut seconds, mut rest) = (0.0, if written == "0" { "" } else { &written });
    while !rest.is_empty() {
        let (number, after) = rest.split_at(rest.find(|letter| !is_digit(letter)).with_context(wrong)?);
        let (unit, after) = after.split_at(after.find(is_digit).unwrap_or(after.len()));
        let (_, factor) = UNITS.iter().find(|(name, _)| *name == unit).with_context(wrong)?;
        seconds += number.parse::<f64>().ok().with_context(wrong)? * factor;
        rest = after;
    }
    Duration::try_from_secs_f64(seconds).ok().map(Some).with_context(wrong)
}

/// The networks that a service joins.
fn networks(name: &str, service: &Value, document: &Value) -> Vec<String> {
    let mode = service.get("network_mode").and_then(text).unwrap_or_default();
    let beside = mode.strip_prefix("service:").and_then(|other| document["services"].get(other));
    let joined = |service: &Value| {
        let mut names: Vec<String> = entries(service.get("networks")).map(|(name, _)| name).collect();
        names.extend(names.is_empty().then(|| "default".to_owned()));
        names
    };
    let mut names = match mode.as_str() {
        "none" => vec![format!("none-{name}")],
        "" => joined(service),
        _ if beside.is_some() => beside.map(joined).unwrap_or_default(),
        // The host reaches them all.
        _ => entries(document.get("networks")).map(|(name, _)| name).chain(["default".to_owned()]).collect(),
    };
    for name in &mut names {
        *name = real_name(document, "networks", name);
    }
    names.sort();
    names.dedup();
    names
}

/// The name that the engine has for a network or volume. Two of a file may be one.
pub(super) fn real_name(document: &Value, kind: &str, name: &str) -> String {
    let same = |own: &Value| entries(document.get(kind)).find(|(_, other)| other.get("name") == Some(own));
    let first = document.get(kind).and_then(|all| same(all.get(name)?.get("name")?));
    first.map_or(name.to_owned(), |(first, _)| first)
}

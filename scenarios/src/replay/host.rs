//! A replay on another host, or in another folder: finds the plan's files there, and names what differs.

use crate::store::RunSummary;
use sim::host;
use sim::plan::Plan;
use sim::stack::{FILES, IMAGE, is_image_path};
use sim::text::{counted, quoted};
use std::collections::BTreeMap;
use std::path::Path;

/// How [`Replay::changed`](super::Replay::changed) calls a file that differs.
pub const FILE: &str = "program or library";
/// The number of those that are named.
const FILES_MOST: usize = 10;

/// `plan` with the paths that its files have here.
pub(super) fn located(mut plan: Plan) -> Plan {
    let locate = |path: &str| host::locate(Path::new(path)).display().to_string();
    let moved = host::of_plan(&plan, || moved_settings(&plan.settings, &locate));
    plan.settings.extend(moved);
    let mut secrets = std::mem::take(&mut plan.secrets);
    for secret in secrets.values_mut().filter(|secret| secret.contents.is_none()) {
        secret.dump = host::of_plan(&plan, || secret.dump.as_deref().map(locate));
        secret.contents = secret.dump.as_deref().and_then(crate::secrets::read_dump);
    }
    plan.secrets = secrets;
    plan
}

/// Gives each file that `plan` names the path that `locate` has for it, and reads the secrets of those that move anew.
pub fn relocate(plan: &mut Plan, locate: &dyn Fn(&str) -> String) {
    let moved = moved_settings(&plan.settings, locate);
    plan.settings.extend(moved);
    for secret in plan.secrets.values_mut() {
        for path in [&mut secret.file, &mut secret.env_file, &mut secret.manifest].into_iter().flatten() {
            let there = locate(path);
            if there != *path {
                *path = there;
                secret.value = None;
            }
        }
    }
    crate::secrets::find_values(&mut plan.secrets);
}

/// Those of `settings` that name files, with the paths of `locate`.
fn moved_settings(
    settings: &BTreeMap<String, String>,
    locate: &dyn Fn(&str) -> String,
) -> Vec<(String, String)> {
    let moved = |(name, value): (&String, &String)| {
        let there = match name.rsplit_once('.')? {
            _ if value.is_empty() => return None,
            ("workload", "description") => {
                Vec::from_iter(value.lines().map(|line| located_pattern(line, locate))).join("\n")
            }
            ("workload", "rules" | "folder") | (_, FILES | "answers") => locate(value),
            (_, IMAGE) if is_image_path(value) => locate(value),
            (_, "volumes") => {
                let volume = |volume: &String| match volume.rsplit_once(':') {
                    Some((source, target)) => format!("{}:{target}", locate(source)),
                    None => volume.clone(),
                };
                let before = shell_words::split(value).ok()?;
                let now = Some(Vec::from_iter(before.iter().map(volume))).filter(|now| *now != before)?;
                Vec::from_iter(now.iter().map(|volume| quoted(volume))).join(" ")
            }
            _ => return None,
        };
        Some((name.clone(), there))
    };
    settings.iter().filter_map(moved).collect()
}

/// Only the folder before a wildcard can be looked for.
fn located_pattern(pattern: &str, locate: &dyn Fn(&str) -> String) -> String {
    let end = pattern.find(['*', '?']).map(|wildcard| pattern[..wildcard].rfind('/').unwrap_or(0));
    match pattern.split_at(end.unwrap_or(pattern.len())) {
        ("", _) => pattern.to_owned(),
        (path, rest) => format!("{}{rest}", locate(path)),
    }
}

/// What the run of `plan` has had of this host that differs from the `recorded` one's: name, value now, value then. `now` has the
/// digests of its files.
pub(super) fn changed(
    plan: &Plan,
    now: &BTreeMap<String, String>,
    recorded: &RunSummary,
) -> Vec<(&'static str, String, String)> {
    let mut changed = changed_files(now, &recorded.programs);
    if changed.len() > FILES_MOST {
        let more = changed.split_off(FILES_MOST).len();
        changed.push((
            FILE,
            format!("{} differ or aren't used", counted(more, "more file")),
            "they were used".to_owned(),
        ));
    }
    let path = host::of_plan(plan, host::path);
    changed.extend(
        plan.settings.get(host::PATH).filter(|then| **then != path).map(|then| ("PATH", path, then.clone())),
    );
    changed
}

/// Those with another content come first, since a run that parts early leaves many unused.
fn changed_files(
    now: &BTreeMap<String, String>,
    then: &BTreeMap<String, String>,
) -> Vec<(&'static str, String, String)> {
    let mut by_name: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for new in now.iter().filter(|(path, _)| !then.contains_key(*path)) {
        by_name.entry(Path::new(new.0).file_name()).or_default().push(new);
    }
    let (mut changed, mut unused) = (Vec::new(), Vec::new());
    for (path, digest) in then {
        // A file that has moved ends in the most same folders.
        let likeness = |(other, _): &&(&String, &String)| {
            path.rsplit('/').zip(other.rsplit('/')).take_while(|(one, other)| one == other).count()
        };
        let moved = || by_name.get(&Path::new(path).file_name())?.iter().max_by_key(likeness).copied();
        let was = format!("{path} was {digest}");
        match now.get_key_value(path).or_else(moved) {
            // Up to 0.10.0, all but binaries had three digits of another hash.
            Some((_, same)) if same == digest || digest.len() == 3 => {}
            Some((path, digest)) => changed.push((FILE, format!("{path} is {digest}"), was)),
            None => unused.push((FILE, "not used".to_owned(), was)),
        }
    }
    [changed, unused].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_compared_with_itself_in_another_checkout() {
        let files = |all: &[(&str, &str)]| {
            all.iter().map(|(path, digest)| (path.to_string(), digest.to_string())).collect()
        };
        let then = files(&[
            ("/ci/api/main.py", "1"),
            ("/ci/gone.py", "2"),
            ("/ci/jobs/main.py", "3"),
            ("/bin/sh", "4"),
        ]);
        let now = files(&[("/me/api/main.py", "1"), ("/me/jobs/main.py", "9"), ("/bin/sh", "4")]);
        let changed = Vec::from_iter(
            changed_files(&now, &then).into_iter().map(|(_, now, then)| format!("{now}; {then}")),
        );
        assert_eq!(changed, ["/me/jobs/main.py is 9; /ci/jobs/main.py was 3", "not used; /ci/gone.py was 2"]);
    }
}

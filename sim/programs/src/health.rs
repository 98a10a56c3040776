//! Health checks: a command that runs beside a program until it first succeeds, and for which other roles wait.

use crate::known_products::{Config, Product};
use sim::stack::{Deployment, FILES, RUN};
use sim::time;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::Duration;

/// The key of a role.
const HEALTH: &str = "health";
/// What [`WATCH`] prints at the end.
const HEALTHY: &str = "hogwash: the health check is over";
/// What it prints before that if the host lacks a program of the check.
pub const CHECK_SKIPPED: &str = "hogwash: the health check is skipped";
const POLL: Duration = Duration::from_millis(20);

/// Repeats the check `$1` in the background, and runs the rest. `$2` has the seconds that one try may take, the number of tries,
/// and whether a missing program skips the check: an image may have programs that the host lacks.
const WATCH: &str = r#"
check=$1 limits=$2; shift 2
( (
  # Where our entrypoint of `postgres` has its socket, and where others do.
  export PGHOST="${PGHOST:-/tmp,/var/run/postgresql}"
  set -- $limits
  tries=0 limit=
  if [ $1 != 0 ] && command -v timeout >/dev/null; then limit="timeout -s KILL $1"; fi
  while sleep 1; do
    said=$($limit sh -c "$check" 2>&1) && break
    case "$3 $? $said" in
      "true 127 "* | true*"sh: "[0-9]*": not found"*) echo "hogwash: the health check is skipped: $said"; break ;;
    esac
    tries=$((tries + 1))
    if [ $tries = $2 ]; then echo "hogwash: error: unhealthy after $2 s, so nothing that waits for it starts: \`$check\`: $said"; exit; fi
    if [ $tries = 20 ]; then echo "hogwash: error: the health check \`$check\` fails: $said"; fi
  done
  echo "hogwash: the health check is over"
) & )
exec "$@""#;

thread_local! {
    /// The nodes of this world that have been healthy. Each world has its own thread.
    static PASSED: RefCell<BTreeSet<String>> = const { RefCell::new(BTreeSet::new()) };
}

fn check<'a>(deployment: &'a Deployment, role: &str, node: &str) -> Option<&'a str> {
    let has_passed = PASSED.with_borrow(|passed| passed.contains(node));
    deployment.program(role, HEALTH).filter(|check| !check.trim().is_empty() && !has_passed)
}

/// The command `words`, with the health check of `node` beside it unless that has passed.
pub(crate) fn watched(words: Vec<String>, deployment: &Deployment, role: &str, node: &str) -> Vec<String> {
    let option = |key: &str| deployment.program(role, key).unwrap_or_default();
    let Some(check) = check(deployment, role, node) else { return words };
    let [timeout, within] = ["health-timeout", "health-within"]
        .map(|key| sim::duration_text::parse(option(key)).unwrap_or(0).div_ceil(1_000_000_000));
    let limits = format!("{timeout} {within} {}", !crate::images::has_image(option));
    ["sh", "-c", WATCH, "start", check, &limits].map(str::to_owned).into_iter().chain(words).collect()
}

/// The command `words` without its health check.
pub(crate) fn unwatched(words: &[String]) -> &[String] {
    if words.get(2).is_some_and(|word| word == WATCH) { &words[6..] } else { words }
}

/// The current node needs no check any more, since its program has done its work.
pub(crate) fn pass() {
    PASSED.with_borrow_mut(|passed| passed.insert(sim::node::name()));
}

/// Whether `node` is healthy, or has no check.
pub(crate) fn has_passed(deployment: &Deployment, role: &str, node: &str) -> bool {
    check(deployment, role, node).is_none()
}

/// The next start of `node` is checked again.
pub(crate) fn forget(node: &str) {
    PASSED.with_borrow_mut(|passed| passed.remove(node));
}

/// Takes note of a line that the current node's program printed.
pub(crate) fn hear(line: &str) {
    if line.ends_with(HEALTHY) {
        pass();
    }
}

/// Waits until the health checks of these roles have passed.
pub(crate) async fn all_passed(deployment: &Deployment, roles: &[&str]) {
    for node in deployment.nodes.iter().filter(|node| roles.contains(&node.role.as_str())) {
        while check(deployment, &node.role, &node.name).is_some() {
            time::sleep(POLL).await;
        }
    }
}

/// The port of `role` that roles with `after` wait for; 0 for none. Without `ready`, it is that of a known product, unless a
/// command, a file or a variable may have changed it.
pub(crate) fn awaited_port(deployment: &Deployment, role: &str) -> u16 {
    let option = |key: &str| deployment.program(role, key).unwrap_or_default().trim();
    let is_plain = [RUN, crate::keys::ENTRYPOINT, FILES, "volumes", "texts", "setup"]
        .into_iter()
        .all(|key| option(key).is_empty());
    let is_usual = is_plain && !option("env").contains("PORT");
    let known = || Product::of_role(option).filter(|_| is_usual)?.port_with(&Config::of_role(option));
    option("ready").parse().ok().or_else(known).unwrap_or(0)
}

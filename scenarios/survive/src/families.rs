//! Families of questions, which `--only` selects and `accept worse` accepts by one word.

use crate::question::Question;

/// Each family, with the kinds in the IDs of its questions. A finding names the first that has its kind.
const FAMILIES: [(&str, &str); 14] = [
    ("races", "at-once other-values at-once-later scarce with during early overtaken-by midway late start"),
    ("crashes", "crash-before crash-after crash unreachable-crash callee-crashes"),
    ("poison", "poison"),
    (
        "dependencies",
        "down hang delay slow-dependency unreachable answer-lost slow unavailable silent declined without-cache after-restart late-stores",
    ),
    ("duplicates", "twice again answer-lost pause"),
    (
        "power-losses",
        "power-loss all-lose-power domain-power-loss host-lost zone-lost start-power-cut first-start-power-cut",
    ),
    (
        "network",
        "unreachable answer-lost broken-often delay packet-loss long-unreachable stale-dns restart-with-stale-dns restart-without-dns idle new-address",
    ),
    (
        "partitions",
        "leader-cut-off rejoin minority-cut-off follower-cut-off bridge one-way-out one-way-in flapping domain-cut-off host-cut-off zone-cut-off",
    ),
    ("failovers", "gone failover demoted lag backup"),
    ("disks", "lost-disk full-disk stuck-disk slow-disk failing-disk zeros"),
    ("clocks", "clock-behind clock-ahead expired-certificate"),
    (
        "overload",
        "burst crowd endurance sizes eviction pile leak capacity loaded-stall loaded-restart loaded-replica-loss little-cpu out-of-memory",
    ),
    (
        "startup",
        "start late-stores start-killed start-power-cut first-start-killed first-start-power-cut crash-while-down",
    ),
    (
        "rollouts",
        "rollout upgrade rollback rolling-restart stop slow-stop bad-config bad-image bad-configmap latent-configmap",
    ),
];

/// Their names.
pub fn names() -> Vec<&'static str> {
    FAMILIES.iter().map(|(name, _)| *name).collect()
}

/// Those that have the questions of this `kind`.
pub(crate) fn with(kind: &str) -> impl Iterator<Item = &'static str> {
    FAMILIES
        .into_iter()
        .filter(move |(_, kinds)| kinds.split(' ').any(|own| own == kind))
        .map(|(name, _)| name)
}

/// Whether `name` is a family, and `question` is in it.
pub fn has(name: &str, question: &Question) -> bool {
    with(question.sort()).any(|own| own == name)
}

/// The first family of `question`, or else its kind.
pub(crate) fn of(question: &Question) -> &str {
    with(question.sort()).next().unwrap_or(question.sort())
}

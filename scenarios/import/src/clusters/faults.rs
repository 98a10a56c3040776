//! The faults and the timing that every cluster gets, whichever clients use it.

use std::fmt::Write;

/// The seconds of load and faults after a cluster's start.
pub(crate) const SECONDS: u64 = 30;
/// The chance of each further shape of partition in a run that may have any fault. With `--faults partitions`, they take turns.
const SHAPE_CHANCE: &str = "chance = 0.03";

/// Servers that share their data.
pub(crate) struct Members {
    /// Their roles, as a target lists them.
    pub(crate) roles: String,
    pub(crate) nodes: u64,
    /// Whether a fault can aim at their leader.
    pub(crate) has_leader: bool,
}

/// The blocks of a scenario's faults, which all have the trigger `after`.
pub(crate) struct Blocks {
    pub(crate) after: String,
    pub(crate) text: String,
}

/// The scenario's keys for the length of a run, and for a start of this many seconds.
pub(crate) fn timing(duration: u64, start: u64) -> String {
    format!(
        "duration = \"{duration}s\"\n# Faults meet a cluster whose first files are on disk.\ndisk.warm = \"{start}s\"\n"
    )
}

impl Members {
    /// What the names of faults call their leader, or else any one of them, and its target.
    pub(crate) fn first(&self) -> (&str, String) {
        match self.has_leader {
            true => ("leader", format!("leader-of = \"{}\"", self.roles)),
            false => (
                self.roles.split(',').next().unwrap_or_default(),
                format!("role = \"{}\", count = 1", self.roles),
            ),
        }
    }
}

impl Blocks {
    pub(crate) fn add(&mut self, name: &str, how_often: &str, length: &str, inject: &str) {
        let Self { after, text } = self;
        let _ = write!(
            text,
            "\n[[fault]]\nname = \"{name}\"\n{how_often}\nafter = {after}\nfor = \"{length}\"\ninject.{inject}\n"
        );
    }

    /// Adds the shapes of partition beside a short cut, between `members` and the servers with the roles `everyone`.
    pub(crate) fn add_shapes(&mut self, members: &Members, everyone: &str) {
        let Members { roles, nodes, has_leader } = members;
        let (first, all) = (format!("{{ {} }}", members.first().1), format!("{{ role = \"{everyone}\" }}"));
        let some = |count: u64| format!("{{ role = \"{roles}\", count = {count} }}");
        let cut = |from: &str, to: &str, both_ways: bool| {
            format!("cut = {{ from = {from}, to = {to}, both-ways = {both_ways} }}")
        };
        // It outlasts the limit of a failover, so that a missing one shows.
        self.add("long-cut", SHAPE_CHANCE, "60s", &cut(&first, &all, true));
        let minority = (nodes - 1) / 2;
        if minority > 1 {
            self.add("cut-of-a-minority", SHAPE_CHANCE, "8s..20s", &cut(&some(minority), &all, true));
        }
        if minority > 0 {
            let (from, to) = match roles.split_once(", ") {
                _ if *has_leader => (first.clone(), format!("{{ follower-of = \"{roles}\" }}")),
                Some((one, rest)) => {
                    [one, rest].map(|role| format!("{{ role = \"{role}\", count = 1 }}")).into()
                }
                None => [1, 2].map(|number| format!("\"node={roles}-{number}\"")).into(),
            };
            self.add("bridge", SHAPE_CHANCE, "8s..20s", &cut(&from, &to, true));
        }
        self.add("one-way-out", SHAPE_CHANCE, "8s..20s", &cut(&first, &all, false));
        self.add("one-way-in", SHAPE_CHANCE, "8s..20s", &cut(&all, &first, false));
        let flap = format!("flap = {{ from = {first}, to = {all}, down = \"1s..6s\", up = \"1s..3s\" }}");
        self.add("flapping", SHAPE_CHANCE, "8s..20s", &flap);
    }
}

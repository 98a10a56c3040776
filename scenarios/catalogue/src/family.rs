//! Families of questions, which `--only` selects and `accept worse` accepts by one word.

macro_rules! families {
    ($($family:ident $name:literal $summary:literal,)+) => {
        /// Kinds of question that look for related defects.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Family { $(#[doc = $summary] $family),+ }

        impl Family {
            /// All families.
            pub const ALL: &[Self] = &[$(Self::$family),+];

            /// Its word in `--only` and in `accept worse` lines.
            pub fn name(self) -> &'static str {
                match self { $(Self::$family => $name),+ }
            }

            /// What happens in its questions.
            pub fn summary(self) -> &'static str {
                match self { $(Self::$family => $summary),+ }
            }
        }
    };
}

families! {
    Races "races" "Requests, jobs or replicas overlap.",
    Crashes "crashes" "Processes are killed, alone or together.",
    Poison "poison" "A client sends malformed requests.",
    Dependencies "dependencies" "A service that another one calls is down, slow or refuses.",
    Duplicates "duplicates" "A request, a callback or a job comes twice.",
    PowerLosses "power-losses" "Hosts lose power, and with it what they haven't synced.",
    Network "network" "Links are cut, slow or lossy, and addresses change.",
    Partitions "partitions" "The nodes of a cluster are cut off from each other.",
    CutLinks "cut-links" "A service is cut off from one that it calls.",
    Failovers "failovers" "A replica takes over, lags, or returns from a backup.",
    Disks "disks" "Disks are lost, full, slow or faulty.",
    Clocks "clocks" "Clocks jump, and certificates expire.",
    Overload "overload" "The load rises, or a resource runs out.",
    Startup "startup" "A start is interrupted, or meets a fault.",
    Rollouts "rollouts" "Versions, configurations or secrets change, and programs are restarted in order.",
    Config "config" "Settings or secrets get wrong values.",
    StaleReads "stale-reads" "A read follows a write at another replica, or through a cache.",
    Inputs "inputs" "Single requests come without a fault, with usual or unusual values.",
}

impl Family {
    /// The family with this name.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|family| family.name() == name)
    }
}

//! What is counted as the effect of a fault, and the words for it.

/// What a kind of fault does, and how often it did that.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Effect {
    /// What counts as an effect.
    pub counted: Counted,
    verb: &'static str,
    one: &'static str,
    many: &'static str,
}

/// What counts as an effect of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Counted {
    /// Its nodes.
    Nodes,
    /// Its nodes whose process runs when it begins.
    Running,
    /// Processes of its nodes that end during it, other than by themselves.
    Exits,
    /// Messages on its links.
    Messages,
    /// Messages on its links that don't arrive.
    Lost,
    /// Operations that the simulator reports where it applies the fault.
    Calls,
    /// Nothing: its effects aren't counted.
    Unknown,
}

impl Effect {
    pub(crate) const fn new(
        counted: Counted,
        verb: &'static str,
        one: &'static str,
        many: &'static str,
    ) -> Self {
        Self { counted, verb, one, many }
    }

    /// Such as `ended 3 processes`; empty if it had no effect.
    ///
    /// ```
    /// # extern crate hogwash_sim as sim;
    /// let crash = sim::fault::KINDS.iter().find(|kind| kind.word == "crash").unwrap();
    /// assert_eq!(crash.effect.words(3), "ended 3 processes");
    /// assert_eq!(crash.effect.words(0), "");
    /// ```
    pub fn words(&self, times: u64) -> String {
        match times {
            0 => String::new(),
            1 => format!("{} 1 {}", self.verb, self.one),
            _ => format!("{} {times} {}", self.verb, self.many),
        }
    }
}

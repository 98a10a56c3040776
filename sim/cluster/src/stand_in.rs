//! When a stand-in takes the place of a container's program.

/// The key of a role that says so.
pub const STAND_IN: &str = "stand-in";
/// The port at which each stand-in answers, beside those of its Services.
pub const STAND_IN_PORT: u16 = 9;

/// The values of [`STAND_IN`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum StandIn {
    /// Its program runs.
    #[default]
    Never,
    /// A survey uses one if the program doesn't work without faults.
    Fallback,
    /// No program runs.
    Always,
}

impl StandIn {
    /// The words for all values, the default first.
    pub const WORDS: [&str; 3] = ["never", "fallback", "always"];

    /// Its word.
    pub fn word(self) -> &'static str {
        Self::WORDS[self as usize]
    }

    /// The value that `word` names, or else the default.
    pub fn named(word: &str) -> Self {
        [Self::Fallback, Self::Always].into_iter().find(|one| one.word() == word).unwrap_or_default()
    }
}

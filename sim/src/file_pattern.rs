//! Patterns that name files of a node.

use glob::{MatchOptions, Pattern};

/// Paths as a shell names them: `*` stands for letters other than `/`, and `**` for folders. A pattern that doesn't begin with
/// `/` matches in any folder.
///
/// ```
/// # extern crate hogwash_sim as sim;
/// let pattern = sim::fault::FilePattern::new("wal/*.log").unwrap();
/// assert!(pattern.matches("/data/wal/7.log"));
/// assert!(!pattern.matches("/data/wal/old/7.log"));
/// ```
#[derive(Clone, Debug)]
pub struct FilePattern(Pattern);

impl FilePattern {
    /// `None` if `text` is no pattern, such as `[a`.
    pub fn new(text: &str) -> Option<Self> {
        let anywhere = if text.starts_with('/') { "" } else { "/**/" };
        Pattern::new(&format!("{anywhere}{text}")).ok().map(Self)
    }

    /// The pattern that matches only `text`.
    pub fn escape(text: &str) -> String {
        Pattern::escape(text)
    }

    /// Whether it names the absolute `path`.
    pub fn matches(&self, path: &str) -> bool {
        self.0.matches_with(path, MatchOptions { require_literal_separator: true, ..MatchOptions::new() })
    }
}

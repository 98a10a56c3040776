//! Patterns that name files of a node.

use glob::{MatchOptions, Pattern};

/// The least length of the random part of a temporary name.
const RANDOM_LETTERS: usize = 6;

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

    /// Whether a file may be part of a program's state, unlike devices, unnamed temporary files and Python's caches.
    pub fn is_state(path: &str) -> bool {
        let is_special = ["/dev/", "/proc/"].iter().any(|folder| path.starts_with(folder));
        !is_special && path != "/tmp" && !path.contains("/__pycache__/")
    }

    /// The pattern of the files that are like `path`: it has `*` for each word that looks counted or random.
    pub fn kind_of(path: &str) -> String {
        // As `mkstemp` and its like name files.
        if let Some((folder, name)) = path.rsplit_once('/')
            && let Some((start @ ("" | "."), random)) = name.split_once("tmp")
            && random.len() >= RANDOM_LETTERS
            && random.chars().all(|letter| letter.is_alphanumeric() || letter == '_')
        {
            return format!("{}/{start}tmp*", Self::kind_of(folder));
        }
        let is_part = |letter: char| letter.is_alphanumeric();
        let mut pattern = String::new();
        let mut rest = path;
        while !rest.is_empty() {
            let (word, after) = rest.split_at(rest.find(|letter| !is_part(letter)).unwrap_or(rest.len()));
            let (signs, after) = after.split_at(after.find(is_part).unwrap_or(after.len()));
            let is_made_up = word.contains(|letter: char| letter.is_ascii_digit())
                || word.len() >= 4 && word.bytes().all(|byte| byte.is_ascii_hexdigit());
            if is_made_up {
                // The parts of a date or a UUID are one word.
                let joined = pattern.trim_end_matches(['-', '_']).len();
                if pattern[..joined].ends_with('*') {
                    pattern.truncate(joined);
                } else {
                    pattern.push('*');
                }
            } else {
                pattern.push_str(word);
            }
            pattern.push_str(&Self::escape(signs));
            rest = after;
        }
        pattern
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counted_and_random_names_are_one_kind() {
        for (path, kind) in [
            ("/data/000012.log", "/data/*.log"),
            ("/data/MANIFEST-000004", "/data/MANIFEST-*"),
            ("/data/tasks/data.mdb", "/data/tasks/data.mdb"),
            ("/i/0b5e1c1a-beef-4c6b-9f3e-1d2c3b4a5f60/lock", "/i/*/lock"),
            ("/db/.tmpAbCdEf", "/db/.tmp*"),
            ("/tmp/tmp_z_k4xy", "/tmp/tmp*"),
            ("/db/index.tmp", "/db/index.tmp"),
            ("/a [b]/c*-1", "/a [[]b[]]/c[*]-*"),
            ("/é/7", "/é/*"),
        ] {
            assert_eq!(FilePattern::kind_of(path), kind);
            assert!(FilePattern::new(kind).unwrap().matches(path), "{kind}");
        }
    }
}

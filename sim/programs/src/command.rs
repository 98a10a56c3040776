//! Parses commands in scenarios: splits them into words like a shell, and fills in `{node}` and `{number}`.

use sim::stack::CannotRun;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The node that a command is for.
pub(crate) struct Target<'a> {
    pub(crate) node: &'a str,
    pub(crate) role: &'a str,
}

impl Target<'_> {
    /// Replaces `{node}` and `{number}` in `text`.
    pub(crate) fn fill(&self, text: &str) -> String {
        sim::text::fill_placeholders(text, self.node)
    }
}

/// The words of `run` for this node. The program is searched in `folders` first.
pub(crate) fn read(run: &str, target: &Target<'_>, folders: &[PathBuf]) -> Result<Vec<String>, CannotRun> {
    let cannot = |reason: &str| CannotRun { program: run.to_owned(), reason: reason.to_owned() };
    let words = words(run).ok_or_else(|| cannot("a quotation mark is never closed"))?;
    let mut words: Vec<String> = words.iter().map(|word| target.fill(word)).collect();
    let program = words.first_mut().ok_or_else(|| cannot("the command is empty"))?;
    let found =
        folders.iter().map(|folder| folder.join(Path::new(program.as_str()))).find(|path| path.is_file());
    if let Some(found) = found {
        *program = found.display().to_string();
    }
    Ok(words)
}

/// The `NAME=value` words of `text`, on this node.
pub(crate) fn assignments(text: &str, target: &Target<'_>) -> BTreeMap<String, String> {
    let words = words(text).unwrap_or_default();
    let pairs = words.iter().filter_map(|word| word.split_once('='));
    pairs.map(|(name, value)| (name.to_owned(), target.fill(value))).collect()
}

/// The sources and targets of the key `volumes`.
pub(crate) fn volumes(text: &str) -> Vec<(PathBuf, String)> {
    let whole = |path: &str| std::path::absolute(path).unwrap_or_else(|_| path.into());
    let words = words(text).unwrap_or_default();
    let pairs = words.iter().filter_map(|volume| volume.rsplit_once(':'));
    pairs.map(|(source, target)| (whole(source), target.to_owned())).collect()
}

/// Refuses an environment of `role` that has anything but `NAME=value` words.
pub(crate) fn check_assignments(text: &str, role: &str) -> Result<(), CannotRun> {
    let cannot = |why: &str| CannotRun { program: role.to_owned(), reason: format!("in its `env`, {why}") };
    let words = words(text).ok_or_else(|| cannot("a quotation mark is never closed"))?;
    match words.iter().find(|word| !word.contains('=')) {
        Some(word) => {
            Err(cannot(&format!("`{word}` isn't `NAME=value`: quote values with spaces, as in `A='-f 0'`")))
        }
        None => Ok(()),
    }
}

/// Splits a line into words like a POSIX shell, with quotation marks and backslashes but no substitutions. `None` if a quotation
/// mark isn't closed.
pub fn words(line: &str) -> Option<Vec<String>> {
    // As in Docker's commands, `#` starts no comment. No argument can have a NUL, which stands in for it.
    let words = shell_words::split(&line.replace('#', "\0")).ok()?;
    Some(words.iter().map(|word| word.replace('\0', "#")).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_is_split_as_a_shell_does() {
        let split = |line| words(line).unwrap();
        assert_eq!(split("redis-server --port  80"), ["redis-server", "--port", "80"]);
        assert_eq!(
            split(r#"sh -c 'echo "a b"' "it's" a\ b """#),
            ["sh", "-c", r#"echo "a b""#, "it's", "a b", ""]
        );
        assert_eq!(
            split(r#"sed "s/\(one\)x/\1-/" "\$A \"b\"" a\$b"#),
            ["sed", r"s/\(one\)x/\1-/", r#"$A "b""#, "a$b"]
        );
        assert_eq!(split("a \\\n b"), ["a", "b"]);
        assert_eq!(split("join #general '#b' c#"), ["join", "#general", "#b", "c#"]);
        assert_eq!(words("sh -c 'echo"), None);
    }

    #[test]
    fn no_word_of_an_environment_is_dropped() {
        assert!(check_assignments("A='-f 0' B=", "web").is_ok());
        assert!(check_assignments("A=-f 0", "web").unwrap_err().reason.contains("`0` isn't `NAME=value`"));
    }

    #[test]
    fn a_node_has_its_own_name_and_number() {
        let target = Target { node: "etcd-2", role: "etcd" };
        assert_eq!(
            read("etcd --name {node} --id {number}", &target, &[]).unwrap(),
            ["etcd", "--name", "etcd-2", "--id", "2"]
        );
        assert_eq!(
            assignments("A=1 B='x {node}'", &target),
            [("A", "1"), ("B", "x etcd-2")].map(|(a, b)| (a.to_owned(), b.to_owned())).into()
        );
    }
}

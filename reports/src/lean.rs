//! A build with `--cfg hogwash_lean` has no importers and no surveys, and refuses what needs them.

/// The error for `what`, which this build can't do.
pub(crate) fn lacks(what: &str) -> anyhow::Error {
    anyhow::Error::msg(programs::lean::lacks(what))
}

/// Compose files are recognised, so that their error names the cure.
pub(crate) mod compose {
    use crate::program::Program;
    use scenarios::scenario::Scenario;

    pub(crate) fn is_file(word: &str) -> bool {
        [".yaml", ".yml"].iter().any(|ending| word.ends_with(ending))
    }

    pub(crate) fn with_declared(words: &[String]) -> Vec<String> {
        words.to_vec()
    }

    pub(crate) fn scenario(_: &Program, word: &str, _: bool) -> anyhow::Result<Scenario> {
        Err(super::lacks(&format!("the importer for `{word}`")))
    }
}

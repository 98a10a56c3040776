//! The answers of an interrupted survey, so that the next one continues.

use super::answer::Answer;
use super::question::Question;
use scenarios::store::{plan_digest, program_digest};
use sim::history::Digest;
use sim::plan::Plan;
use std::fs::{self, OpenOptions};
use std::io::Write;
use std::path::{Path, PathBuf};

/// A file with a JSON line for each answer.
pub struct Journal {
    path: PathBuf,
}

impl Journal {
    /// The journal of these `questions` to the system of `plan`. It belongs to this build of hogwash.
    pub fn of(store: &Path, plan: &Plan, questions: &[Question]) -> Self {
        let names: String = questions.iter().map(|question| question.id.as_str()).collect();
        let asked = Digest::of(names.as_bytes()).to_string();
        let name = format!("{}-{}-{}", &plan_digest(plan)[..16], &asked[..8], &program_digest()[..8]);
        Self { path: store.join("survive").join(format!("{name}.jsonl")) }
    }

    /// Whether a survey of `plan` was interrupted.
    pub(crate) fn is_open(store: &Path, plan: &Plan) -> bool {
        let start = plan_digest(plan);
        let mut files = store.join("survive").read_dir().into_iter().flatten().flatten();
        files.any(|file| file.file_name().to_string_lossy().starts_with(&start[..16]))
    }

    /// The answers so far.
    pub fn answers(&self) -> Vec<Answer> {
        let text = fs::read_to_string(&self.path).unwrap_or_default();
        // An interrupted write leaves half a line.
        text.lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
    }

    /// The journal for the present content of the files that `plan` names, but for those that the survey has `written`.
    /// Also returns whether there was one for other content, which is removed.
    #[must_use]
    pub fn for_files(self, plan: &Plan, written: &[&Path]) -> (Self, bool) {
        let files = super::inputs::digest(plan, written).to_string();
        let path = self.path.with_extension(format!("{}.jsonl", &files[..8]));
        let all = self
            .path
            .parent()
            .into_iter()
            .flat_map(Path::read_dir)
            .flatten()
            .flatten()
            .map(|file| file.path());
        let stale = all
            .filter(|other| *other != path && other.with_extension("").file_stem() == self.path.file_stem());
        let removed = stale.filter(|other| fs::remove_file(other).is_ok()).count();
        (Self { path }, removed > 0)
    }

    /// Appends an answer.
    pub fn add(&self, answer: &Answer) -> std::io::Result<()> {
        self.path.parent().map_or(Ok(()), fs::create_dir_all)?;
        let mut file = OpenOptions::new().create(true).append(true).open(&self.path)?;
        writeln!(file, "{}", serde_json::to_string(answer)?)
    }

    /// All questions are answered, so the next survey asks again.
    pub fn close(&self) {
        let _ = fs::remove_file(&self.path);
    }
}

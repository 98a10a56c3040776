//! The answers of an interrupted survey, so that the next one continues.

use super::answer::Answer;
use scenarios::ScenarioError;
use scenarios::campaign;
use scenarios::costs::Profile;
use scenarios::store::{plan_digest, program_digest};
use sim::history::Digest;
use sim::plan::Plan;
use std::path::{Path, PathBuf};

/// Names the file with a JSON line for each answer.
pub struct Journal {
    path: PathBuf,
    /// The system before its start.
    plan: Plan,
    /// A digest of the host's files that its recording has used.
    programs: Option<Digest>,
}

impl Journal {
    /// The journal of the survey of `plan` with this `choice` of questions. It belongs to this build of hogwash.
    pub fn of(store: &Path, plan: Plan, choice: &str) -> Self {
        let asked = Digest::of(choice.as_bytes()).to_string();
        let name = format!("{}-{}-{}", &plan_digest(&plan)[..16], &asked[..8], &program_digest()[..8]);
        Self { path: store.join("survive").join(format!("{name}.jsonl")), plan, programs: None }
    }

    /// Lets [`Self::for_files`] also depend on these [programs](crate::system::Studied::programs).
    #[must_use]
    pub fn with_programs(self, programs: Digest) -> Self {
        Self { programs: Some(programs), ..self }
    }

    /// Whether any survey of its system was interrupted.
    pub(crate) fn is_open(&self) -> bool {
        let start = plan_digest(&self.plan);
        self.siblings()
            .iter()
            .flat_map(|path| path.file_name())
            .any(|name| name.to_string_lossy().starts_with(&start[..16]))
    }

    fn siblings(&self) -> Vec<PathBuf> {
        self.path.parent().map(campaign::Journal::all).unwrap_or_default()
    }

    /// Where the store keeps the cost profile of its system.
    pub(crate) fn profile_path(&self) -> PathBuf {
        let system =
            Digest::of(format!("{}{:?}", self.plan.scenario, self.plan.settings).as_bytes()).to_string();
        self.path.with_file_name(format!("costs-{}.toml", &system[..8]))
    }

    /// Locks the file for further answers, and reads those that it has.
    ///
    /// # Errors
    /// If another survey has it open.
    pub fn open(&self) -> Result<(campaign::Journal, Vec<Answer>), ScenarioError> {
        let (file, mut answers) = (campaign::Journal::open(&self.path, "survey")?, Vec::new());
        // What can't be read is asked again.
        let _ = campaign::Journal::read(&self.path, &mut |line| {
            answers.extend(serde_json::from_slice::<Answer>(line))
        });
        Ok((file, answers))
    }

    /// The journal for the present content of `profile` and of the files that the plan names, but for those that the survey has `written`.
    /// Also returns whether there was one for other content, which is removed.
    #[must_use]
    pub fn for_files(self, profile: Option<&Profile>, written: &[&Path]) -> (Self, bool) {
        let profile = profile.map(Profile::to_string).unwrap_or_default();
        let files = format!(
            "{}{profile}{:?}",
            super::inputs::digest(&self.plan, written),
            self.programs.map(|digest| digest.0)
        );
        let files = Digest::of(files.as_bytes()).to_string();
        let path = self.path.with_extension(format!("{}.jsonl", &files[..8]));
        let is_stale = |other: &&PathBuf| {
            **other != path && other.with_extension("").file_stem() == self.path.file_stem()
        };
        let removed =
            self.siblings().iter().filter(is_stale).filter(|other| campaign::Journal::remove(other)).count();
        (Self { path, ..self }, removed > 0)
    }

    /// All questions are answered, so the next survey asks again.
    pub fn close(&self) {
        campaign::Journal::remove(&self.path);
    }
}

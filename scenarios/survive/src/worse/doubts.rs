//! The places that only the team can judge. Most grown systems have some, so a change answers only for those that it adds.

use super::Work;
use crate::answer::Answer;
use crate::question::Question;
use crate::questions;
use crate::start::Start;
use anyhow::Result;

impl Work<'_, '_> {
    /// Adds the doubts of the new version's `answer` to the result, unless the old version has them in the same question.
    pub(super) fn name_doubts(&mut self, question: &Question, answer: &Answer) -> Result<()> {
        self.tally.masked.extend(answer.masked.iter().cloned());
        let mut new =
            Vec::from_iter(answer.doubts.iter().filter(|why| !self.tally.doubts.contains_key(*why)));
        if new.is_empty() || self.is_decided() {
            return Ok(());
        }
        let (start, id) = (Start::of(&self.old.study), self.operations.old_id(question));
        if let Some(same) = questions::experiments(&start).iter().find(|old| Some(&old.id) == id.as_ref()) {
            self.tell(&format!("asking the old version: {}", question.name));
            let old = self.old.recall(&self.old.system, same, None, &start)?;
            new.retain(|why| old.iter().all(|old| !old.doubts.contains(why)));
        }
        self.tally.doubts.extend(new.into_iter().map(|why| (why.clone(), question.name.clone())));
        Ok(())
    }
}

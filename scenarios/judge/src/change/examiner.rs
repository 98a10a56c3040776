//! Answers one question: makes its trial, repeats it from old to old if it fails, and gives its verdict.
//!
//! The repeat is a control, with the same pace and time of day. What fails there too isn't judged.

use super::acceptance::{self, AcceptLines, Accepted};
use super::noise::Noises;
use super::pass::{Event, Pass};
use super::references::{Book, Mismatch};
use super::rig::{Checkpoint, Rig};
use super::trials::{Act, Trial};
use super::verdict::Verdict;
use super::{Answer, Finding, News, Question, Version, tell};
use crate::clock::now;
use catalogue::Selector;
use sim::history::Fact;
use std::collections::BTreeSet;

pub(super) struct Examiner {
    pub(super) rig: Rig,
    pub(super) accepted: AcceptLines,
    pub(super) noises: Noises,
}

/// Where a trial begins.
#[derive(Clone, Copy)]
pub(super) struct Origin<'a> {
    pub(super) book: &'a Book,
    pub(super) disks: &'a Checkpoint,
    /// The clients, if they have sent requests before.
    pub(super) clients: Option<&'a Pass>,
}

impl Examiner {
    /// `lines` are the `accept` lines of the rules file.
    pub(super) fn new(rig: Rig, lines: &BTreeSet<String>) -> Self {
        Self { accepted: AcceptLines::new(lines, &rig.change), noises: Noises::named_in(lines), rig }
    }

    /// Whether `question` is to be asked.
    pub(super) fn begins(&self, question: &Question) -> bool {
        question.is_in(&Selector::new(&self.rig.change.only))
    }

    /// Takes out of `all` those whose `finding` the team has accepted, and tells each use of a line.
    pub(super) fn drop_accepted<T>(&self, all: &mut Vec<T>, finding: fn(&T) -> &Finding) {
        let mut told = BTreeSet::new();
        all.retain(|one| {
            let one @ Finding { subject, wrong, .. } = finding(one);
            let Some(line) = self.accepted.accepting(one) else { return true };
            if told.insert(line) {
                let what = wrong.first().cloned().unwrap_or_default();
                tell(&News::Accepted(Accepted { line: line.clone(), subject: subject.clone(), what }));
            }
            false
        });
    }

    /// `answer` as it is recorded: without what the team has accepted, and with all fingerprints.
    pub(super) fn finished(&self, mut answer: Answer) -> Answer {
        self.drop_accepted(&mut answer.findings, |one| one);
        for one in &mut answer.findings {
            one.fingerprint = acceptance::of_finding(one);
        }
        answer
    }

    /// Records `answer`.
    pub(super) fn answer(&self, answer: Answer) {
        let answer = self.finished(answer);
        for one in &answer.findings {
            let reason = one.reason(&self.rig.change);
            tracing::info!(harm = ?one.harm, stage = one.stage.when, severity = ?reason.severity(), "graded: {}", reason.words());
        }
        // The laws judge a replay of the run.
        for one in answer.findings.iter().filter(|one| one.fails(&self.rig.change)) {
            let detail = format!("{}, {}", one.stage.when, one.wrong.join("; "));
            sim::node::record(Fact::Check { name: one.subject.clone(), ok: false, detail });
        }
        tell(&News::Answer(answer.into()));
    }

    pub(super) async fn perform(&mut self, origin: Origin<'_>, acts: &[Act], next: Version) -> Pass {
        let mut pass = origin.clients.cloned().unwrap_or_default();
        pass.seen.clear();
        pass.resume(&mut self.rig, origin.disks, &origin.book.script, acts, next).await;
        pass
    }

    /// Makes `trial`. `sift` may regrade a mismatch, and says whether it counts.
    pub(super) async fn ask(
        &mut self,
        origin: Origin<'_>,
        trial: &Trial,
        sift: impl Fn(&mut Mismatch) -> bool,
    ) -> (Answer, Pass) {
        loop {
            let known = self.rig.lessons();
            let pass = self.perform(origin, &trial.acts, Version::New).await;
            let answer = self.judge(origin, trial, &pass, &sift).await;
            // The control may show that what has spoiled this pass happens in any deployment.
            if self.rig.lessons() == known {
                return (answer, pass);
            }
        }
    }

    /// Repeats requests with the old version, to find the noise in the `findings` of a book.
    pub(super) async fn learn_noise(&mut self, origin: Origin<'_>, findings: impl Fn(&Book) -> Vec<Finding>) {
        self.noises.learn(&mut self.rig, origin.book, origin.disks, origin.clients, findings).await;
    }

    /// Repeats the trial of `pass` from old to old, at its pace and its time of day.
    async fn control(&mut self, origin: Origin<'_>, trial: &Trial, pass: &Pass) -> Pass {
        let clients = origin.clients.cloned().unwrap_or_default().in_step_with(pass);
        let since = (now() - pass.resumed_at()).as_nanos();
        let since_ns = i64::try_from(since).unwrap_or(0);
        self.rig.application.step_clocks(-since_ns);
        let control =
            self.perform(Origin { clients: Some(&clients), ..origin }, &trial.acts, Version::Control).await;
        self.rig.application.step_clocks(since_ns);
        control
    }

    /// Lets clients log in again from now on, if the `excused` mismatches show that any rollout ends their sessions.
    /// Returns whether that is new.
    fn learn_logouts(&mut self, book: &Book, excused: &[Mismatch]) -> bool {
        let is_logged_out = |one: &Mismatch| {
            one.place.is_empty()
                && one.status.is_some_and(|status| (300..500).contains(&status))
                && one.slot.is_some_and(|slot| !book.script.login_for(slot.request, slot.request).is_empty())
        };
        let is_new = !self.rig.renews_logins && excused.iter().any(is_logged_out);
        if is_new {
            self.rig.renews_logins = true;
            tell(&News::Warning(
                "sessions end in a rollout without the change too, so clients log in again".to_owned(),
            ));
        }
        is_new
    }

    pub(super) async fn judge(
        &mut self,
        origin: Origin<'_>,
        trial: &Trial,
        pass: &Pass,
        sift: impl Fn(&mut Mismatch) -> bool,
    ) -> Answer {
        let change = self.rig.change.clone();
        let sifted = |book: &Book| {
            let mut all = book.mismatches(pass, &change);
            all.retain_mut(|one| sift(one) && !(trial.may_wait && pass.has_no_request()));
            all
        };
        let mut all = sifted(&self.noises.mask(origin.book));
        if trial.has_control && all.iter().any(|one| !one.place.is_empty()) {
            all.retain(|one| self.accepted.accepting(&one.finding).is_none());
            // After a failed write, most values differ, and repeats would cost minutes.
            let consequences = Verdict::consequences(origin.book, &change, pass, &all);
            let suspects = |book: &Book| {
                let own = sifted(book).into_iter().filter(|one| !consequences.contains(&one.event));
                own.map(|one| one.finding).collect()
            };
            self.learn_noise(origin, suspects).await;
            all = sifted(&self.noises.mask(origin.book));
        }
        self.drop_accepted(&mut all, |one| &one.finding);
        let mut unjudged = pass.seen.iter().find_map(|seen| match &seen.event {
            Event::Down(down) if seen.stage.is_none() => Some(format!("before its stage, {}", down.how)),
            Event::Rows(Err(why)) => Some(why.clone()),
            _ => None,
        });
        let mut answer = Verdict::of(origin.book, &change, pass, &all, &[]);
        if trial.has_control && !answer.findings.is_empty() {
            let control = self.control(origin, trial, pass).await;
            let control = self.noises.mask(origin.book).mismatches(&control, &change);
            let is_explained = |one: &Mismatch| control.iter().any(|other| one.is_explained_by(other));
            // After a failure of both, an answer that is wrong in both may also differ in fields that only the new version has.
            let both_fail = all.iter().any(|one| one.place.is_empty() && is_explained(one));
            let follows = |one: &Mismatch| {
                let is_same = |other: &Mismatch| (other.act, other.slot) == (one.act, one.slot);
                both_fail && one.slot.is_some() && !one.place.is_empty() && control.iter().any(is_same)
            };
            let excused = Vec::from_iter(all.extract_if(.., |one| is_explained(one) || follows(one)));
            let is_repeated = self.learn_logouts(origin.book, &excused);
            for one @ Mismatch { finding: Finding { harm, subject, stage, wrong, .. }, place, .. } in &excused
            {
                if stage.is_reached && !is_explained(one) {
                    unjudged
                        .get_or_insert(format!("{subject} is wrong {} without the change too", stage.when));
                } else if !place.is_empty() {
                    tracing::info!(
                        ?harm,
                        stage = stage.when,
                        "masked: a rollout from old to old has this difference too"
                    );
                } else if stage.is_reached {
                    unjudged.get_or_insert(format!(
                        "{subject} fails {} without the change too: {}",
                        stage.when, wrong[0]
                    ));
                } else if !is_repeated {
                    tell(&News::Warning(format!(
                        "even without the change, the system fails {}; this rollout doesn't get there",
                        stage.when
                    )));
                }
            }
            answer = Verdict::of(origin.book, &change, pass, &all, &excused);
        }
        Answer { question: trial.question.clone(), unjudged: unjudged.or(answer.unjudged), ..answer }
    }
}

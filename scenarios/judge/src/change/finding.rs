//! What a rehearsal records in its history, and which of its findings fail.

use super::{Accepted, Change, Requirement, Unit, Version, acceptance};
use crate::service::{Clues, without_numbers};
use catalogue::{Id, Kind, Selector};
use invariants::effects::Damage;
use invariants::outcomes::{Difference, Reason};
use invariants::release::Release;
use serde::{Deserialize, Serialize};

/// What goes wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Harm {
    /// Docker or Kubernetes refuses an object, or can't create its containers.
    Rejected,
    /// No port, Service, Ingress or NetworkPolicy leads a caller to a service.
    Unreachable,
    /// A database no longer finds its volume.
    Detached,
    /// A server doesn't start, or a job doesn't end well.
    NoStart,
    /// A request that worked fails.
    Fails,
    /// Its job ends in an error, or isn't done.
    JobFails,
    /// A request that was denied succeeds.
    Admits,
    /// The new version alone loses what a user has sent, or leaves out a write.
    Dropped,
    /// A mail or a writing call isn't sent.
    NoCall,
    /// A value that both versions have is missing.
    Lost,
    /// Both versions agree on a value, and the stage has another.
    Differs,
    /// A row, an entry, a mail or a call is there twice.
    Doubled,
    /// Entities have each other's values.
    Swapped,
    /// An old and a new replica get the same write at once, and leave other data than in either order.
    Races,
    /// The new version fails the team's smoke test.
    TestFails,
    /// It breaks a line of the rules file.
    RuleFails,
    /// A migration that is killed and run again leaves other data.
    Repeated,
    /// So does one that two replicas start at once, or one of them fails.
    AtOnce,
    /// Requests wait while a migration scans or rewrites a table.
    Blocks,
    /// The old version doesn't start after the new one.
    NoRollback,
    /// A migration that was killed doesn't run again.
    NoResume,
    /// Requests wait behind a migration that waits for a transaction.
    Waits,
    /// A link or form of one version doesn't work with the other.
    Link,
    /// A lock stays on a connection that returns to a pool.
    PooledLock,
    /// The versions differ in a value, and the stage has that of neither.
    ThirdValue,
    /// The new version alone gives an empty field or list where the old one gives values.
    Emptied,
    /// It gives another value or order for the same data.
    OtherResult,
    /// It accepts a request that was refused as invalid.
    Lenient,
    /// It leaves out an update, a deletion or a reading call, or writes a row twice or elsewhere.
    OtherEffects,
    /// The rollout gives rows other keys.
    Renumbered,
    /// It removes rows or values that no recorded request has sent, such as those of a dump.
    Shrinks,
}

impl Harm {
    /// Its word in IDs and `accept` lines.
    pub fn word(self) -> String {
        serde_json::json!(self).as_str().unwrap_or_default().to_owned()
    }

    /// The harms as which 0.8.0 reported some cases of it. Their `accept` lines still hold.
    pub(super) fn released(self) -> &'static [Self] {
        match self {
            Self::Admits => &[Self::Fails, Self::Differs],
            Self::NoCall => &[Self::Fails, Self::JobFails, Self::Lost],
            Self::Dropped => &[Self::Emptied],
            Self::Shrinks => &[Self::Lost],
            Self::Doubled | Self::OtherResult => &[Self::Differs],
            _ => &[],
        }
    }

    pub(super) fn is_of_whole_request(self) -> bool {
        matches!(self, Self::Fails | Self::JobFails | Self::Admits)
    }

    pub(super) fn health(self) -> Health {
        if self < Self::Link { Health::Fails } else { Health::Warns }
    }

    /// Its damage, and its row in the table of severities, in a stage that the rollout reaches.
    fn grade(self) -> (Damage, Reason) {
        match self {
            Self::Rejected | Self::NoStart => (Damage::NoStart, Reason::ProgramDown),
            Self::Unreachable | Self::Fails => (Damage::Fails, Reason::OthersFail),
            Self::JobFails => (Damage::HalfDone, Reason::Stuck),
            Self::Admits => (Damage::OtherValues, Reason::AccessGranted),
            Self::Detached | Self::Dropped | Self::Lost => (Damage::Lost, Reason::LostWrite),
            Self::Doubled | Self::Repeated => (Damage::DoneTwice, Reason::DoneTwice),
            Self::Swapped => (Damage::OtherValues, Reason::WrongEntity),
            Self::TestFails | Self::RuleFails => (Damage::OtherValues, Reason::TestFails),
            Self::NoCall => (Damage::HalfDone, Reason::Unexplained),
            Self::Differs => (Damage::OtherValues, Reason::Unexplained),
            Self::AtOnce => (Damage::StartedTwice, Reason::Unexplained),
            Self::Blocks => (Damage::Blocked, Reason::Unexplained),
            Self::NoRollback | Self::NoResume => (Damage::NoStart, Reason::Conditional),
            Self::Races => (Damage::Race, Reason::Unexplained),
            Self::Waits | Self::PooledLock => (Damage::Blocked, Reason::Conditional),
            Self::Link => (Damage::Fails, Reason::Conditional),
            Self::ThirdValue | Self::OtherResult | Self::Lenient | Self::OtherEffects => {
                (Damage::OtherValues, Reason::MayBeIntended)
            }
            Self::Emptied | Self::Shrinks => (Damage::Lost, Reason::MayBeIntended),
            Self::Renumbered => (Damage::OtherValues, Reason::Renumbered),
        }
    }

    /// What makes it fail, if it only warns by default.
    fn requirement(self) -> Option<Requirement> {
        match self {
            Self::NoRollback => Some(Requirement::Rollback),
            Self::NoResume => Some(Requirement::Resume),
            Self::Waits | Self::PooledLock => Some(Requirement::NoWaits),
            Self::Link => Some(Requirement::Links),
            _ if self >= Self::ThirdValue => Some(Requirement::KnownValues),
            _ => None,
        }
    }
}

/// The kind of a [`Stage`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StageKind {
    /// A migration is under way.
    Migrating,
    /// Some services are new, and others old.
    Partial,
    /// Both versions of one service serve.
    Both,
    /// The old processes have the new configuration.
    Pushed,
    /// All services are new.
    Finished,
    /// All are old again.
    RolledBack,
}

/// A state that a rollout may pass through.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Stage {
    /// Its kind.
    pub kind: StageKind,
    /// Such as `after the rollback`.
    pub when: String,
    /// Whether this team's rollout can get there.
    pub is_reached: bool,
    /// Whether the rollout itself starts the new replicas in it, and no later restart.
    #[serde(default)]
    pub is_rollout: bool,
    /// The release that added it to its question. Against an older baseline, its findings only warn.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<Release>,
}

impl Stage {
    pub(super) fn new(kind: StageKind, when: impl Into<String>, is_reached: bool) -> Self {
        Self { kind, when: when.into(), is_reached, is_rollout: false, since: None }
    }
}

/// What goes wrong in one stage.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Finding {
    /// Its kind.
    pub harm: Harm,
    /// The operation, service or table.
    pub subject: String,
    /// Where the rollout is.
    pub stage: Stage,
    /// What is wrong, in sentences.
    pub wrong: Vec<String>,
    /// What programs say.
    pub clues: Clues,
    /// The values, rows or calls that differ. Empty if something fails as a whole.
    #[serde(default)]
    pub differences: Vec<Difference>,
    /// Tells it from other differences with its harm and subject, in `accept` lines. Empty in what 0.9.0 has stored.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub fingerprint: String,
}

impl Finding {
    /// One without clues or differences.
    pub fn new(harm: Harm, subject: String, stage: Stage, wrong: Vec<String>) -> Self {
        Self {
            harm,
            subject,
            stage,
            wrong,
            clues: Clues::default(),
            differences: Vec::new(),
            fingerprint: String::new(),
        }
    }

    /// Equal for findings with one cause.
    pub fn cause(&self) -> String {
        let what = self.clues.error.as_deref().map_or(self.subject.clone(), without_numbers);
        format!("{}:{what}", self.harm.word())
    }

    /// Why it has its severity in the team's rollout.
    pub fn reason(&self, change: &Change) -> Reason {
        let unless =
            |requirement, mild| if change.required.contains(&requirement) { Reason::Required } else { mild };
        let (_, usual) = self.harm.grade();
        let is_outage = matches!(usual, Reason::OthersFail | Reason::Stuck);
        match self.harm.requirement() {
            Some(requirement) => unless(requirement, usual),
            None if is_outage && self.stage.kind == StageKind::RolledBack => {
                match change.units.iter().any(Unit::is_rolling) && !change.is_overlap_guessed {
                    true => Reason::RollbackFails,
                    false => unless(Requirement::Rollback, Reason::Conditional),
                }
            }
            None if self.stage.is_reached => self.differences.first().map_or(usual, |worst| worst.reason),
            None if self.harm == Harm::Blocks => unless(Requirement::NoWaits, Reason::NotReached),
            None => Reason::NotReached,
        }
    }

    /// Whether it fails, or only warns.
    pub fn fails(&self, change: &Change) -> bool {
        self.reason(change).severity().fails()
    }

    /// Its differences as the team's rollout grades them, the worst first; never empty.
    pub fn graded(&self, change: &Change) -> Vec<Difference> {
        let reason = self.reason(change);
        let mut all = self.differences.clone();
        if all.is_empty() {
            all.push(Difference::new(self.harm.grade().0, reason, self.wrong.join("; ")));
        }
        for (index, one) in all.iter_mut().enumerate() {
            if index == 0 || one.severity < reason.severity() {
                one.reason = reason;
                one.severity = reason.severity();
            }
            one.accept = self.accepting();
        }
        all
    }

    /// Whether it keeps the first new replicas from getting ready, while old ones still serve.
    pub fn stops_rollout(&self, change: &Change) -> bool {
        let is_rolled = change.units.iter().any(|unit| unit.name == self.subject && unit.is_rolling());
        is_rolled && self.stage.is_rollout
    }

    /// The line of the rules file that accepts it.
    pub fn accepting(&self) -> String {
        acceptance::with_fingerprint(&acceptance::line(&self.harm.word(), &self.subject), &self.fingerprint)
    }
}

/// One thing that is tried.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub struct Question {
    /// Such as `change:both:api`.
    pub id: String,
    /// As a sentence.
    pub text: String,
    /// Whether it ends with a rollback.
    pub rolls_back: bool,
}

impl Question {
    /// One without a rollback.
    pub fn new<'a>(id: impl Into<Id<'a>>, text: impl Into<String>) -> Self {
        Self { id: id.into().to_string(), text: text.into(), rolls_back: false }
    }

    /// Its kind; `None` if a later release has stored one that this one lacks.
    pub fn kind(&self) -> Option<Kind> {
        Some(Id::read(&self.id, None)?.kind)
    }

    /// Whether it is of this `kind`.
    pub fn is(&self, kind: Kind) -> bool {
        self.kind() == Some(kind)
    }

    /// Whether `selector` selects it.
    pub fn is_in(&self, selector: &Selector) -> bool {
        selector.has_stage(&self.id, &self.text)
    }
}

/// What comes of a question.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub struct Answer {
    /// The question.
    pub question: Question,
    /// The first of each cause, unless the team has accepted it.
    pub findings: Vec<Finding>,
    /// Why it isn't wholly judged.
    pub unjudged: Option<String>,
    /// The stages that it has passed through, in order.
    pub visits: Vec<Visit>,
}

/// How an operation does in a stage, the worst last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Health {
    /// It agrees with the references.
    Works,
    /// The team accepts a difference of it.
    Accepted,
    /// It depends on a request that has failed, or fails without the change too.
    NotJudged,
    /// It has a mild difference.
    Warns,
    /// It fails, or has wrong data.
    Fails,
}

/// What runs in a stage, and what works there.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Visit {
    /// The stage.
    pub stage: Stage,
    /// The running versions of each service, by step. A job has the one that ran last.
    pub services: Vec<(String, Vec<Version>)>,
    /// The operations that were sent, and the services and tables with a finding.
    pub operations: Vec<(String, Health)>,
}

/// What a rehearsal records, as the JSON of [`Fact::Lesson`](sim::history::Fact::Lesson).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum News {
    /// It begins with this.
    Begins(String),
    /// The old version, or the team's requests, don't work.
    Unusable(String),
    /// Something isn't judged.
    Warning(String),
    /// A line of the rules file has accepted a difference.
    Accepted(Accepted),
    /// The team names no requests, and those that hogwash finds don't all work.
    NoTraffic {},
    /// Before any recording, the rollout has ended well, and the new version answers.
    Starts {
        /// Whether it has written to a database.
        migrates: bool,
        /// That of `GET /`.
        status: u16,
    },
    /// The migration command that hogwash has guessed works with neither version.
    WrongGuess {},
    /// What the versions do differently, each alone.
    Differences(Vec<String>),
    /// The columns of both versions in which they store different values, each alone.
    Columns(Vec<String>),
    /// The statements with which the new version changes the databases at its start.
    Migration(Vec<String>),
    /// What the upgrade shows without the new version's references. Its whole answer follows, unless a limit ends the run.
    Upgraded(Box<Answer>),
    /// A question has its answer.
    Answer(Box<Answer>),
    /// The upgrade is over, and the other questions follow from this.
    Outline(Box<super::Outline>),
    /// One of those is over.
    Probed(super::Probed),
}

#[cfg(test)]
mod tests {
    use super::super::Update;
    use super::*;

    #[test]
    fn what_fails_depends_on_the_stages_that_the_rollout_reaches() {
        let rolling = Unit { update: Update::Rolling { first: 1, unavailable: 0 }, ..Unit::default() };
        let teams = [
            Change::default(),
            Change { units: vec![rolling], ..Change::default() },
            Change { required: [Requirement::Rollback].into(), ..Change::default() },
        ];
        for (harm, kind, is_reached, expected) in [
            (Harm::NoStart, StageKind::Finished, true, [true; 3]),
            (Harm::Fails, StageKind::Both, true, [true; 3]),
            (Harm::Lost, StageKind::Both, false, [false; 3]),
            (Harm::Lost, StageKind::RolledBack, true, [true; 3]),
            (Harm::Fails, StageKind::RolledBack, true, [false, true, true]),
            (Harm::NoRollback, StageKind::RolledBack, true, [false, false, true]),
            (Harm::Repeated, StageKind::Migrating, true, [true; 3]),
            (Harm::NoResume, StageKind::Migrating, true, [false; 3]),
        ] {
            let stage = Stage::new(kind, "", is_reached);
            let finding = Finding::new(harm, String::new(), stage, vec![]);
            assert_eq!(teams.each_ref().map(|team| finding.fails(team)), expected, "{harm:?} {kind:?}");
        }
    }
}

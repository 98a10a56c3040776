//! Answers to questions.

mod capacity;
pub(crate) mod released;

pub use capacity::Capacity;
pub(crate) use capacity::rough;

use super::SECOND_NS;
use super::cause::{Cause, Risk, Symptom};
pub use super::logs::Logged;
use super::question::{Kind, Question};
use super::roles::{Link, Role};
use invariants::effects::{Damage, Total};
use invariants::outcomes::{Difference, Reason, Setup, Severity};
use invariants::release::Release;
use judge::timeline::Late;
use serde::{Deserialize, Serialize};
use sim::text::{counted, length};
use std::collections::BTreeMap;

/// The ID of the answer about the run without faults.
pub(crate) const NO_FAULT: &str = "no-fault";
/// The result of a stage without findings.
pub(crate) const WORKS: &str = "works";
/// The [law](Broken::law) that no request may end a server.
pub(crate) const POISON: &str = "poison";
/// The law that all findings of a rehearsal have.
pub const CHANGE: &str = "change";
/// What [`Answer::data`] is if nothing is known.
pub const NOT_CHECKED: &str = "not checked";

/// Whether the system survives a question.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// Users' requests depended on what the fault hit, and the system met all targets.
    Survived,
    /// It missed a target, or broke a law.
    Failed,
    /// The fault hit nothing, so nothing was tested.
    NoEffect,
    /// No request of users depended on what the fault hit.
    NotTested,
    /// Nothing that was seen is wrong, but some calls or writes couldn't be seen.
    NotJudged,
    /// The run had an error or took too long, or two runs disagree.
    #[default]
    Undecided,
}

impl Outcome {
    /// Whether the question tested nothing.
    pub fn is_untested(self) -> bool {
        matches!(self, Self::NoEffect | Self::NotTested)
    }
}

/// A law that a question broke.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Broken {
    /// The law's name.
    pub law: String,
    /// A stable key: equal keys are one finding.
    pub cause: String,
    /// What happens to users, as a sentence.
    pub headline: String,
    /// The kind of damage and the operation that has it, for the law `effects`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub damage: Option<(Damage, String)>,
    /// The operation and step at which an experiment held or hit it. One damage at one step is one finding.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub step: String,
    /// Whether only the team can say if it matters.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub needs_decision: bool,
    /// Whether it doesn't fail the survey meanwhile.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_tolerated: bool,
    /// Whether requests only fail, and nothing that was accepted is wrong.
    pub is_outage: bool,
    /// Whether these are only single requests, after which all is well.
    pub is_transient: bool,
    /// Lines that show it.
    pub evidence: Vec<String>,
    /// What happened, if an experiment shows it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub story: Option<Box<crate::story::Story>>,
    /// Number of requests that it happened to.
    pub count: usize,
    /// Number of requests that it could have happened to; 0 if that is unknown.
    pub of: usize,
    /// `None` for laws that don't grade, and in older baselines. See [`Self::severity`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub severity: Option<Severity>,
    /// All that differs from the nearest reference, the worst first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub differences: Vec<Difference>,
    /// Under a load, the totals that are wrong.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub totals: Vec<Total>,
    /// How to repeat it, if an experiment shows it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub setup: Option<Box<Setup>>,
    /// Whether 0.8.0 added its check. Later checks have `since`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_new_check: bool,
    /// The release that added its check. It only warns against an older baseline.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<Release>,
}

impl Broken {
    /// One with this severity, and nothing else.
    pub fn graded(severity: Severity) -> Self {
        let is_tolerated = !severity.fails();
        Self {
            severity: Some(severity),
            is_tolerated,
            needs_decision: is_tolerated,
            count: 1,
            ..Self::default()
        }
    }

    /// Names the `settings` that may cause it.
    pub fn blame(&mut self, settings: &[String]) {
        let told = self.story.as_ref().map_or(0, |story| story.told).min(self.evidence.len());
        self.evidence.splice(told..told, settings.iter().map(|setting| format!("change: {setting}")));
        if let Some(story) = &mut self.story {
            story.change = settings.to_vec();
            story.told += settings.len();
        }
    }

    /// Whether data is gone that the disks had before the last writes.
    pub(crate) fn loses_old_data(&self) -> bool {
        self.differences.first().is_some_and(|worst| worst.reason == Reason::LostOldData)
    }

    /// How bad it is.
    pub fn severity(&self) -> Severity {
        self.severity.unwrap_or(match () {
            () if self.is_tolerated => Severity::Low,
            () if self.needs_decision || self.is_transient => Severity::Medium,
            () => Severity::High,
        })
    }
}

/// A time in which requests of users failed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Outage {
    /// From the first failed request until all succeed again.
    pub length_ns: u64,
    /// Number of requests in that time.
    pub sent: u64,
    /// Number of those that failed.
    pub failed: u64,
}

impl Outage {
    /// The share of its requests that failed.
    pub fn failed_percent(self) -> u64 {
        (100 * self.failed + self.sent / 2) / self.sent.max(1)
    }
}

/// The requests of one operation during a fault.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Served {
    /// Their number.
    pub sent: usize,
    /// The number of those that failed.
    pub failed: usize,
}

/// The answer to a question.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub struct Answer {
    /// The question's ID; empty in baselines of versions without IDs.
    pub id: String,
    /// The question as a sentence.
    pub question: String,
    /// Set for an experiment with an operation.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub topic: Option<judge::Topic>,
    /// The roles that the question hit.
    pub roles: Vec<String>,
    /// The link that it is about.
    pub link: Option<Link>,
    /// Whether the system survives it.
    pub outcome: Outcome,
    /// Whether the system survives each part alone and not both together.
    pub only_together: bool,
    /// The laws that it broke. Any fails the answer.
    pub broken: Vec<Broken>,
    /// Whether its fault is aimed at one request, so that there is no outage to measure.
    pub is_aimed: bool,
    /// Whether it judges only what its cause does to other requests.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_aftermath: bool,
    /// A digest of the steps of its operations. With a baseline, those whose steps have changed are asked first.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub steps: String,
    /// Whether it had nothing to test, as for two requests that never work in the same state.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_void: bool,
    /// Whether stand-ins got its requests. It then tests only the manifests, and isn't survived.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_stand_ins: bool,
    /// The number of acknowledged requests whose effects were all there, if they were looked for and none is wrong.
    pub effects: Option<u64>,
    /// How long its work was waited for, if that wasn't done in the usual time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub late: Option<Late>,
    /// Whether it only warns, since a service with one replica can't avoid its outage.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_unavoidable: bool,
    /// Confirmed writes that are gone, by store.
    pub lost: BTreeMap<String, usize>,
    /// For how long reads returned an old value, by store.
    pub stale_ns: BTreeMap<String, u64>,
    /// The stores whose confirmed writes were all read again.
    pub kept: Vec<String>,
    /// The stores whose keys are hogwash's probes, and not the application's data.
    pub probed: Vec<String>,
    /// Whether users wrote, and no store is unchecked.
    pub is_all_checked: bool,
    /// From the end of the faults until all requests succeed and all programs run; `None` if that never happened.
    pub back_ns: Option<u64>,
    /// Whether that meets the target.
    pub is_back_in_time: bool,
    /// How long the run waited for that; `None` if a process has ended for good.
    pub waited_ns: Option<u64>,
    /// From the first failure of users until all their requests succeed.
    pub out_ns: u64,
    /// The longest outage in that time.
    pub outage: Option<Outage>,
    /// Whether that is longer than the target or the design allows.
    pub is_out_too_long: bool,
    /// Number of users' requests.
    pub requests: usize,
    /// Failed requests by reason.
    pub failed: BTreeMap<String, usize>,
    /// By operation, if two versions are compared.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub operations: BTreeMap<String, Served>,
    /// Whether users had to log in again.
    pub is_logged_out: bool,
    /// The loads that the system bears, if the question is about that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub capacity: Option<Capacity>,
    /// What the judge has replied, if it is about a stage of a rollout.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stage: Option<judge::change::Probed>,
    /// What a pile or a search for leaks has measured.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub strain: Option<judge::strain::Strain>,
    /// Those of a race that fails, if two versions are compared.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub other_schedules: Option<judge::timeline::OtherSchedules>,
    /// The targets that it missed, each with its cause.
    pub symptoms: Vec<Symptom>,
    /// All that explains the outcome, in sentences.
    pub causes: Vec<String>,
    /// If it fails, the errors that programs and proxies log only since its fault.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub logged: Vec<Logged>,
    /// Safeguards that were tried with the same seed.
    pub safeguards: Vec<Tried>,
    /// The limit that its run reached, if that is why it is undecided.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub limit: Option<scenarios::sandbox::Cut>,
    /// The stored run that shows it, if it fails.
    pub run: Option<String>,
    /// What couldn't be seen, and so isn't judged.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unseen: Vec<String>,
    /// Those of them that were seen, and that only the team can judge.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub doubts: Vec<String>,
    /// The fields whose numbers aren't compared, since they differ between runs without faults.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub masked: Vec<String>,
    /// Whether it has failed in a screening, and no run of its own has confirmed that yet.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_unconfirmed: bool,
    /// Whether it is from a baseline without severities, as 0.7.0 wrote them.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_ungraded: bool,
    /// The release that added its question, if that came after 0.7.0. It only warns against an older baseline.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<Release>,
    /// The release that wrote it, if it is from a baseline that says so.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub release: Option<Release>,
}

/// A safeguard that was tried.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Tried {
    /// The change, such as `--appendonly yes`.
    pub with: String,
    /// Whether the system survives with it.
    pub survived: bool,
    /// Whether that is so only with stand-ins.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_stand_ins: bool,
    /// What happens with it, in short.
    pub then: String,
    /// The change as a patch of the manifests, if it helps.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub patch: Option<String>,
}

/// A sentence about the [`masked`](Answer::masked) fields of some answers, if they have any.
pub fn masked_numbers<'a>(fields: impl IntoIterator<Item = &'a String>) -> Option<String> {
    let fields =
        Vec::from_iter(std::collections::BTreeSet::from_iter(fields.into_iter().map(String::as_str)));
    let list = sim::text::harmless(&fields.join(", "));
    (!fields.is_empty()).then(|| format!("the numbers that differ even between runs without faults: {list}"))
}

impl Answer {
    /// Whether it is the answer to `question`. A stage keeps its ID if another order leads to it.
    pub fn is_to(&self, question: &Question) -> bool {
        self.id == question.id && (!question.is_stage() || self.steps == question.steps)
    }

    /// The answer to a question that no request tests.
    pub(crate) fn untested(question: &Question) -> Self {
        Self {
            id: question.id.clone(),
            question: question.name.clone(),
            topic: question.topic.clone(),
            roles: question.roles.clone(),
            link: question.link.clone(),
            steps: question.steps.clone(),
            since: question.kind.added_in(),
            outcome: Outcome::NotTested,
            causes: Vec::from_iter(question.untested.clone()),
            ..Self::default()
        }
    }

    /// Adds sentences on what couldn't be seen. With any, it isn't survived.
    #[must_use]
    pub fn with_unseen(mut self, unseen: impl IntoIterator<Item = String>) -> Self {
        self.unseen.extend(unseen);
        self.unseen.dedup();
        if self.outcome == Outcome::Survived && !self.unseen.is_empty() {
            (self.outcome, self.effects, self.is_all_checked) = (Outcome::NotJudged, None, false);
            self.causes.clone_from(&self.unseen);
        }
        self
    }

    /// That of its worst failure; `None` unless it has failed, or isn't judged.
    pub fn severity(&self) -> Option<Severity> {
        match self.outcome {
            Outcome::Failed if self.is_unavoidable => Some(Severity::Low),
            Outcome::Failed => {
                let of_symptoms = self.symptoms.iter().map(|symptom| symptom.cause.severity());
                Some(
                    self.broken
                        .iter()
                        .map(Broken::severity)
                        .chain(of_symptoms)
                        .min()
                        .unwrap_or(Severity::High),
                )
            }
            Outcome::NotJudged => Some(Severity::NotJudged),
            _ => None,
        }
    }

    /// Lets it only warn if all that fails is an outage while the one replica of a service is away.
    pub fn spare_one_replica(&mut self, roles: &[Role]) {
        let is_single =
            self.roles.iter().all(|name| roles.iter().any(|role| role.name == *name && role.replicas == 1));
        let is_stop = released::id(self).is_some_and(|id| id.kind == Kind::Stop);
        self.is_unavoidable = self.has_failed()
            && self.broken.iter().all(|broken| is_stop && is_single && broken.is_outage)
            && self
                .symptoms
                .iter()
                .all(|one| matches!(one.cause, Cause::Cluster { risk: Risk::OneReplica, .. }));
    }

    /// Whether the system doesn't survive the question.
    pub fn has_failed(&self) -> bool {
        self.outcome == Outcome::Failed
    }

    /// Whether it is survived, or would be if any data had been checked.
    pub(crate) fn has_come_through(&self) -> bool {
        self.outcome == Outcome::Survived
            || self.outcome == Outcome::NotTested && self.is_back_in_time && !self.failed.is_empty()
    }

    /// Whether all that it shows is of low severity.
    pub fn is_tolerated(&self) -> bool {
        !self.broken.is_empty() && self.broken.iter().all(|broken| broken.is_tolerated)
    }

    /// What happened to data. Probe keys are named as such.
    pub fn data(&self) -> String {
        let lost = |(store, count): (&String, &usize)| {
            let noun = if self.probed.contains(store) { "test write" } else { "write" };
            format!("{} to {store}", counted(*count, noun))
        };
        let stale_ns =
            self.stale_ns.iter().filter(|(store, _)| !self.probed.contains(store)).map(|(_, ns)| *ns).max();
        match stale_ns {
            _ if !self.lost.is_empty() => {
                format!("lost {}", self.lost.iter().map(lost).collect::<Vec<_>>().join(", "))
            }
            Some(stale_ns) => format!("stale for {}", seconds(stale_ns)),
            None if self.broken.iter().any(|broken| broken.law == invariants::effects::LAW.name) => {
                "wrong".to_owned()
            }
            None if self.is_aftermath && self.effects.is_some() => "no lasting harm".to_owned(),
            None if self.effects == Some(0) => "all or nothing".to_owned(),
            None if self.effects.is_some() => {
                "exactly once".to_owned()
                    + &self.late.map(|late| format!(", {}", late_words(late))).unwrap_or_default()
            }
            None if self.kept.is_empty() => NOT_CHECKED.to_owned(),
            None if self.is_all_checked => "kept".to_owned(),
            None if self.kept.iter().all(|store| self.probed.contains(store)) => {
                format!("kept in {} (test keys only)", self.kept.join(", "))
            }
            None => format!("kept in {}", self.kept.join(", ")),
        }
    }

    /// How long after the faults the system serves again.
    pub fn recovery(&self) -> String {
        match (self.back_ns, self.waited_ns) {
            (Some(0), _) => "back when the fault ends".to_owned(),
            (Some(back_ns), _) => format!("back after {}", seconds(back_ns)),
            (None, Some(waited_ns)) => format!("not back in {} s", waited_ns / SECOND_NS),
            (None, None) => "never back".to_owned(),
        }
    }

    /// The answer by its failed requests, unless it has worse to tell.
    pub(crate) fn as_users_see_it(&self) -> String {
        let has_worse = !self.lost.is_empty() || !self.broken.is_empty() || !self.is_back_in_time;
        if has_worse { self.brief() } else { self.failures() }
    }

    /// The requests that failed.
    pub(crate) fn failures(&self) -> String {
        let failed: usize = self.failed.values().sum();
        match self.outage {
            Some(outage) if outage.length_ns > 10 * SECOND_NS => {
                format!("{} % of requests fail for {}", outage.failed_percent(), seconds(outage.length_ns))
            }
            _ => format!("{failed} of {} fail", counted(self.requests, "request")),
        }
    }

    /// What an experiment has counted that grades nothing.
    fn counted(&self) -> Option<String> {
        let rows = &self.strain.as_ref().filter(|strain| !strain.tolerances.is_empty())?.tolerances;
        Some(match rows.iter().find(|row| row.is_harmed()) {
            Some(row) => format!("{} suffers if {}", row.operation, row.condition),
            None => "its requests are served".to_owned(),
        })
    }

    /// The answer in one sentence.
    pub fn brief(&self) -> String {
        if let Some(capacity) = &self.capacity {
            return capacity.to_string();
        }
        if let Some(counted) = self.counted().filter(|_| self.outcome == Outcome::Survived) {
            return counted;
        }
        let back = self.recovery();
        let outage = self.outage.filter(|_| self.is_out_too_long).map(|outage| {
            format!(", {} % of requests fail for {}", outage.failed_percent(), seconds(outage.length_ns))
        });
        let data = if self.lost.is_empty() { "data " } else { "" };
        match (self.outcome, self.broken.first()) {
            (Outcome::NoEffect, _) => "no effect".to_owned(),
            (Outcome::NotTested, _) if self.has_stand_ins => "passed with stand-ins".to_owned(),
            (Outcome::NotTested, _) => "not judged, since nothing was exercised".to_owned(),
            (Outcome::Undecided, _) => "not judged, since the check couldn't finish".to_owned(),
            (Outcome::NotJudged, _) => "not judged".to_owned(),
            (_, Some(broken)) if self.is_unconfirmed => format!("{} (not confirmed yet)", broken.headline),
            (_, Some(broken)) => broken.headline.clone(),
            (_, None) if self.stage.is_some() => WORKS.to_owned(),
            (_, None) if self.is_aimed => self.data(),
            (_, None) if self.effects.is_some() => {
                format!("{}, {back}{}", self.data(), outage.unwrap_or_default())
            }
            (_, None) => format!("{data}{}, {back}{}", self.data(), outage.unwrap_or_default()),
        }
    }
}

/// Such as `done after 5 min`.
pub fn late_words(Late { is_done, after, has_skipped }: Late) -> String {
    let time = match (after.as_secs() + 30) / 60 {
        minutes @ ..120 => format!("{minutes} min"),
        minutes => format!("{} h", (minutes + 30) / 60),
    };
    match (is_done, has_skipped) {
        (true, false) => format!("done after {time}"),
        (true, true) => format!("done after at most {time}"),
        (false, false) => format!("still not done after {time}"),
        (false, true) => {
            format!("still not done after {time}, for a part of which the clocks were set ahead")
        }
    }
}

/// A time that users notice: requests come too seldom to measure less than a tenth of a second.
pub fn seconds(nanoseconds: u64) -> String {
    let tenths = nanoseconds.div_ceil(SECOND_NS / 10);
    if nanoseconds < 10 * SECOND_NS {
        format!("{}.{} s", tenths / 10, tenths % 10)
    } else {
        length(nanoseconds)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_outage_of_a_single_replica_is_spared() {
        let severity = |replicas: usize, kind: Kind, is_outage: bool| {
            let plan = crate::plan_of(&format!("[nodes]\napi = {{ run = 'true', count = {replicas} }}"));
            let mut answer = Answer {
                id: kind.about("api>db:COMMIT").of("POST /").to_string(),
                topic: Some(judge::Topic { operation: "POST /".into(), what: String::new(), hop: None }),
                roles: vec!["api".to_owned()],
                outcome: Outcome::Failed,
                broken: vec![Broken { is_outage, ..Broken::default() }],
                ..Answer::default()
            };
            answer.spare_one_replica(&crate::roles::all(&plan));
            answer.severity().unwrap()
        };
        assert_eq!(severity(1, Kind::Stop, true), Severity::Low);
        for (replicas, kind, is_outage) in
            [(2, Kind::Stop, true), (1, Kind::Stop, false), (1, Kind::CrashAfter, true)]
        {
            assert_eq!(severity(replicas, kind, is_outage), Severity::High);
        }
    }
}

//! The books of a change: each difference is judged, accepted by the user, or not judged. Only books that balance give a "yes".
#![expect(clippy::disallowed_methods, reason = "the changed files are the host's")]

use crate::setting;
use import::change::Members;
use judge::change::{fingerprint, with_fingerprint};
use sim::history::Digest;
use std::collections::BTreeSet;
use std::fmt;

/// The setting with the differences that may stay unjudged.
pub const ACCEPT: &str = "workload.accept-changes";

/// What has become of one difference.
#[derive(Clone)]
enum Standing {
    /// The steps that could have noticed it were taken.
    Judged,
    Accepted,
    /// It has the reason, as a sentence.
    NotJudged(String),
}

#[derive(Clone)]
struct Entry {
    /// What [`ACCEPT`] needs for it. It ends with a fingerprint, and so accepts no later change of the same setting.
    line: String,
    standing: Standing,
}

/// See [the module](self).
#[derive(Clone)]
pub(super) struct Books {
    accepted: BTreeSet<String>,
    entries: Vec<Entry>,
}

/// The proof that each difference is judged or accepted. Only [`Books::reply`] makes one.
pub(super) struct Balanced(());

/// The answer to whether a change can roll out, or can be rolled back.
pub(super) enum Reply {
    Yes(Balanced),
    No(String),
    NotKnown(String),
}

impl Books {
    /// The books of `members`. `gap` says why some step isn't judged, and so none of the differences that the steps apply.
    pub(super) fn of(members: &Members, gap: Option<&str>) -> Self {
        let lines = setting(&members.plans[1], ACCEPT).split([',', '\n']).map(str::trim);
        let accepted = lines.filter(|line| !line.is_empty()).map(str::to_owned).collect();
        let mut books = Self { accepted, entries: Vec::new() };
        for what in &members.unapplied {
            books.enter("unapplied", what, Some(format!("this isn't applied: {what}")));
        }
        for one in &members.unnoticed {
            books.enter(&one.subject, &one.values, Some(one.why.clone()));
        }
        for (role, words) in members.roles.iter().zip(&members.differences) {
            books.enter(role, &format!("{words} {}", start(members, role)), gap.map(str::to_owned));
        }
        books
    }

    /// Enters the difference of `subject` that has these `values`. It is judged unless there is a `gap`.
    pub(super) fn enter(&mut self, subject: &str, values: &str, gap: Option<String>) {
        let subject = subject.replace(|sign: char| !sign.is_alphanumeric() && !"_-.*".contains(sign), " ");
        let line = with_fingerprint(subject.trim(), &fingerprint(&format!("{subject}: {values}")));
        let standing = match gap {
            None => Standing::Judged,
            Some(_) if self.accepted.contains(&line) => Standing::Accepted,
            Some(why) => Standing::NotJudged(why),
        };
        self.entries.push(Entry { line, standing });
    }

    /// The reasons of the entries that aren't judged, each once.
    pub(super) fn gaps(&self) -> Vec<&String> {
        let mut seen = BTreeSet::new();
        let reasons = self.entries.iter().filter_map(|entry| match &entry.standing {
            Standing::NotJudged(why) => Some(why),
            Standing::Judged | Standing::Accepted => None,
        });
        reasons.filter(|why| seen.insert(*why)).collect()
    }

    /// The answer, if the steps have done this `harm`.
    pub(super) fn reply(&self, harm: Option<String>) -> Reply {
        match (harm, self.gaps().first()) {
            (Some(harm), _) => Reply::No(harm),
            (None, Some(gap)) => Reply::NotKnown((*gap).clone()),
            (None, None) => Reply::Yes(Balanced(())),
        }
    }

    fn lines(&self, is_wanted: impl Fn(&Standing) -> bool) -> BTreeSet<&str> {
        self.entries.iter().filter(|entry| is_wanted(&entry.standing)).map(|entry| &*entry.line).collect()
    }

    /// The flag that accepts all that isn't judged.
    pub(super) fn accepting(&self) -> String {
        let lines = Vec::from_iter(self.lines(|standing| !matches!(standing, Standing::Judged)));
        format!("--set '{ACCEPT}={}'", lines.join(", "))
    }

    /// The user's lines that accept a difference, and those that name none of this change.
    pub(super) fn used_and_spent(&self) -> [Vec<&str>; 2] {
        let all = self.lines(|_| true);
        let spent = self.accepted.iter().map(String::as_str).filter(|line| !all.contains(line));
        [Vec::from_iter(self.lines(|standing| matches!(standing, Standing::Accepted))), spent.collect()]
    }
}

/// The new command and variables of `role`, without the values of secrets, and the digests of its changed files.
fn start(members: &Members, role: &str) -> String {
    let files = members.files.iter().filter(|file| file.service == role);
    let digests =
        files.filter_map(|file| Some(Digest::of(&std::fs::read(file.new.as_ref()?).ok()?).to_string()));
    let keys = ["run", "env"].map(|key| setting(&members.plans[1], &format!("{role}.{key}")).to_owned());
    Vec::from_iter(keys.into_iter().chain(digests)).join(" ")
}

/// What tells the whole change of `members` from others.
pub(super) fn whole(members: &Members) -> String {
    let starts = members.roles.iter().map(|role| start(members, role));
    Vec::from_iter(members.differences.iter().cloned().chain(starts)).join("; ")
}

impl Reply {
    pub(super) fn is_known(&self) -> bool {
        !matches!(self, Self::NotKnown(_))
    }
}

impl fmt::Display for Reply {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Yes(Balanced(())) => formatter.write_str("yes"),
            Self::No(harm) => write!(formatter, "no. {harm}"),
            Self::NotKnown(gap) => write!(formatter, "not known. Nothing fails, but {gap}"),
        }
    }
}

//! The `[incident]` of a scenario: the public report that it reproduces, and what people see when they have it.

use crate::diagnostics::one_of;
use crate::section::Section;
use crate::value::{self, Wrong};
use toml::Spanned;
use toml::de::DeValue;

/// A reported failure of public software.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Incident {
    /// What its users see.
    pub symptom: &'static Symptom,
    /// The program or library whose behaviour it shows.
    pub program: String,
    /// A part of the message that the failure leaves in a log, if it leaves one.
    pub log: Option<String>,
    /// What the nodes that fail together have in common, if several do.
    pub shared_cause: Option<String>,
    /// The address of the report.
    pub source: String,
    /// The Debian packages that its nodes run.
    pub packages: Vec<String>,
}

/// A kind of trouble, as those see it who don't know its cause yet.
#[derive(Debug, PartialEq, Eq)]
pub struct Symptom {
    /// Its name in scenario files.
    pub word: &'static str,
    /// Its heading in lists.
    pub heading: &'static str,
}

/// All symptoms, in the order of lists.
pub const SYMPTOMS: &[Symptom] = &[
    Symptom { word: "some-errors", heading: "Some requests fail, and all servers look healthy" },
    Symptom { word: "errors-at-restarts", heading: "Requests fail at each deployment or restart" },
    Symptom { word: "everything-down", heading: "One part fails, and everything is down" },
    Symptom { word: "no-recovery", heading: "The fault is over, but the outage isn't" },
    Symptom { word: "no-start", heading: "A server doesn't start again" },
    Symptom { word: "fails-with-time", heading: "It worked for a long time, and nothing has changed" },
    Symptom { word: "lost-work", heading: "Jobs, messages or data are missing" },
    Symptom { word: "done-twice", heading: "Something is done twice" },
    Symptom { word: "wrong-answers", heading: "Users get wrong answers" },
];

/// The table `incident` of a scenario.
pub(crate) fn read(root: &Section<'_>) -> Option<Incident> {
    let section = root.section("incident", "the incident")?;
    let symptom = section.need("symptom", "symptom = \"no-recovery\"", symptom);
    let program = section.need("program", "program = \"nginx\"", value::text);
    let log = section.get("log", value::text);
    let shared_cause = section.get("shared-cause", value::text);
    let source = section.need("source", "source = \"https://example.com/issues/1\"", value::text);
    let packages = section.get("packages", value::texts);
    section.finish();
    Some(Incident {
        symptom: symptom?.into_inner(),
        program: program?.into_inner(),
        log: log.map(Spanned::into_inner),
        shared_cause: shared_cause.map(Spanned::into_inner),
        source: source?.into_inner(),
        packages: packages.map(Spanned::into_inner).unwrap_or_default(),
    })
}

fn symptom(value: &DeValue<'_>) -> Result<&'static Symptom, Wrong> {
    SYMPTOMS.iter().find(|symptom| value.as_str() == Some(symptom.word)).ok_or_else(|| {
        let words = one_of(SYMPTOMS.iter().map(|symptom| symptom.word));
        Wrong::expected("a symptom").help(format!("symptoms: {words}"))
    })
}

//! The findings of a survey on the lines of a pull request: SARIF 2.1.0, and GitLab's Code Quality report.

use super::{Survey, story, words};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};
use sim::history::Digest;
use std::collections::BTreeSet;
use std::path::Path;
use survive::cause::Cause;
use survive::finding::{Class, Finding};
use survive::story::{Location, Step, Story};

const IN_URI: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'.').remove(b'-').remove(b'_');

/// `path` from the root of the repository that has the current folder, or else from that folder.
fn in_repository(path: &Path) -> Option<String> {
    let here = Path::new(".").canonicalize().ok()?;
    let root = here.ancestors().find(|folder| folder.join(".git").exists()).unwrap_or(&here);
    let path = path.canonicalize().unwrap_or_else(|_| here.join(path));
    Some(path.strip_prefix(root).ok()?.to_string_lossy().replace('\\', "/"))
}

fn file_of(location: &Location) -> Option<String> {
    location.is_on_host.then(|| in_repository(Path::new(&location.file)))?
}

/// The file of a finding, and its line. One that has none is put on the file of the system.
fn place<'a>(survey: &Survey<'_>, finding: &'a Finding<'_>) -> (String, Option<&'a Location>) {
    let own = finding
        .story
        .as_ref()
        .and_then(Story::location)
        .and_then(|location| Some((file_of(location)?, Some(location))));
    own.unwrap_or_else(|| {
        (survey.file.and_then(in_repository).unwrap_or_else(|| survey.plan.scenario.clone()), None)
    })
}

/// It stays the same if lines move.
fn fingerprint(survey: &Survey<'_>, finding: &Finding<'_>) -> String {
    Digest::of(format!("{} {}", survey.plan.scenario, finding.cause.key()).as_bytes()).to_string()
}

fn rule(finding: &Finding<'_>) -> String {
    finding
        .cause
        .key()
        .split(':')
        .take(if matches!(finding.cause, Cause::Law { .. }) { 2 } else { 1 })
        .collect::<Vec<_>>()
        .join("/")
}

fn fails(survey: &Survey<'_>, finding: &Finding<'_>) -> bool {
    finding.answers.iter().any(|answer| survey.fails(answer))
}

/// All of `finding` below its headline.
fn details(survey: &Survey<'_>, finding: &Finding<'_>) -> Vec<String> {
    finding.story.as_ref().map_or_else(
        || {
            let tried = finding.safeguards.iter().map(words::tried);
            let check = format!("Check fix: {}", survey.check(finding));
            [words::when(finding)]
                .into_iter()
                .chain(finding.evidence.clone())
                .chain(tried)
                .chain([check])
                .collect()
        },
        |told| story::lines(survey, finding, told),
    )
}

/// A message of SARIF, in which brackets would make a link and braces a placeholder.
fn message(text: &str) -> Value {
    let text = sim::text::harmless(text).replace('\\', r"\\").replace('[', r"\[").replace(']', r"\]");
    json!({"text": text.replace('{', "{{").replace('}', "}}")})
}

fn location(file: &str, line: Option<&Location>) -> Value {
    let uri = utf8_percent_encode(file, IN_URI).to_string();
    let mut place = json!({"physicalLocation": {"artifactLocation": {"uri": uri, "uriBaseId": "%SRCROOT%"}}});
    if let Some(Location { line, function, code, .. }) = line {
        place["physicalLocation"]["region"] = json!({"startLine": line, "snippet": {"text": code}});
        if !function.is_empty() {
            place["logicalLocations"] = json!([{"name": function, "kind": "function"}]);
        }
    }
    place
}

/// The steps of `story` that have a line in the repository.
fn flow(story: &Story) -> Vec<Value> {
    let step = |step: &Step| {
        let line = step.location.as_ref().or(step.via.first())?;
        let mut place = location(&file_of(line)?, Some(line));
        place["message"] = message(&format!("{}: {}", step.actor, step.text));
        Some(json!({"location": place}))
    };
    story.steps.iter().filter_map(step).collect()
}

pub(crate) fn sarif(survey: &Survey<'_>) -> String {
    let findings = survey.findings();
    let result = |finding: &Finding<'_>| {
        let (file, line) = place(survey, finding);
        let mut result = json!({
            "ruleId": rule(finding),
            "level": if fails(survey, finding) { "error" } else { "warning" },
            "message": message(&format!("{}.\n{}", words::headline(finding), details(survey, finding).join("\n"))),
            "locations": [location(&file, line)],
            "partialFingerprints": {"hogwashCause/v1": fingerprint(survey, finding)},
        });
        if let Some(steps) = finding.story.as_ref().map(flow).filter(|steps| !steps.is_empty()) {
            result["codeFlows"] = json!([{"threadFlows": [{"locations": steps}]}]);
        }
        result
    };
    let rules = BTreeSet::from_iter(findings.iter().map(rule));
    let rules =
        rules.iter().map(|id| json!({"id": id, "shortDescription": message(&id.replace(['/', '-'], " "))}));
    let driver =
        json!({"name": "hogwash", "version": env!("CARGO_PKG_VERSION"), "rules": Vec::from_iter(rules)});
    let run = json!({"tool": {"driver": driver}, "results": Vec::from_iter(findings.iter().map(result))});
    format!(
        "{:#}\n",
        json!({"$schema": "https://json.schemastore.org/sarif-2.1.0.json", "version": "2.1.0", "runs": [run]})
    )
}

pub(crate) fn code_quality(survey: &Survey<'_>) -> String {
    let issue = |finding: &Finding<'_>| {
        let (path, line) = place(survey, finding);
        let severity = match finding.class {
            _ if !fails(survey, finding) => "minor",
            Class::WrongResult | Class::NoRecovery => "critical",
            Class::Outage | Class::Transient | Class::Configuration | Class::Decision => "major",
        };
        let told = finding
            .story
            .as_ref()
            .map(|story| format!(": {}. Usual fix: {}", story.wrong.join("; "), story.fix));
        json!({
            "description": words::headline(finding) + &told.unwrap_or_default(),
            "content": {"body": render::markdown::block(&details(survey, finding).join("\n"))},
            "check_name": format!("hogwash/{}", rule(finding)),
            "fingerprint": fingerprint(survey, finding),
            "severity": severity,
            "location": {"path": path, "lines": {"begin": line.map_or(1, |line| line.line)}},
        })
    };
    format!("{:#}\n", Value::from_iter(survey.findings().iter().map(issue)))
}

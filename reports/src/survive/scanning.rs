//! The findings of a survey on the lines of a pull request: SARIF 2.1.0, and GitLab's Code Quality report.

use super::{Survey, reach, story, words};
use invariants::outcomes::Severity;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};
use sim::history::Digest;
use sim::text::counted;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use survive::answer::Outcome;
use survive::cause::Cause;
use survive::finding::Finding;
use survive::start::Start;
use survive::story::{Location, Step, Story};

const IN_URI: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'.').remove(b'-').remove(b'_');

/// GitHub shows this beside each alert.
const HELP: &str = "hogwash found this in a simulation of your system. The message says what happened. \
    After a fix, run the command that follows \"Check fix\": it exits with 0 once the cause is gone.";

/// The root of the repository that has the current folder, or else that folder.
fn repository() -> Option<PathBuf> {
    let here = Path::new(".").canonicalize().ok()?;
    Some(here.ancestors().find(|folder| folder.join(".git").exists()).unwrap_or(&here).to_owned())
}

fn in_repository(path: &Path) -> Option<String> {
    let path = path.canonicalize().or_else(|_| std::path::absolute(path)).ok()?;
    Some(path.strip_prefix(repository()?).ok()?.to_string_lossy().replace('\\', "/"))
}

fn file_of_system(survey: &Survey<'_>) -> String {
    survey.file.and_then(in_repository).unwrap_or_else(|| survey.plan.scenario.clone())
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
    own.unwrap_or_else(|| (file_of_system(survey), None))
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

/// What all findings of its rule have in common.
fn meaning(cause: &Cause) -> &'static str {
    match cause {
        Cause::Law { .. } => {
            "The system breaks an invariant, such as that each acknowledged request takes effect exactly once."
        }
        Cause::Lost { .. } => "Writes that were confirmed to users are gone after a fault.",
        Cause::CrashLoop { .. } => "A process exits each time that it is started.",
        Cause::StaleAddress { .. } => "A service keeps using an address that DNS no longer gives.",
        Cause::Stuck { .. } => "All programs run again after a fault, but requests still fail.",
        Cause::Overload { .. } => "An overload sustains itself, at a load that the system otherwise serves.",
        Cause::Outage { .. } => "Users aren't served while a redundant or optional part is down.",
        Cause::Cluster { .. } => "The Kubernetes manifests let one event take a workload down.",
        Cause::LongOutage => "An outage lasts longer than its target allows.",
        Cause::NoRestart { .. } => "A process exits, and nothing starts it again.",
        Cause::NotDurable { .. } => "A store loses writes that it has confirmed.",
        Cause::OneDisk { .. } => "Data is kept on one disk only.",
    }
}

/// Whether a rollout fails, and no limit has ended its rehearsal. The stages behind a failure can't be judged, so it lacks nothing.
fn is_decided_rollout(survey: &Survey<'_>) -> bool {
    survey.rollout.is_some()
        && survey.answers.iter().any(|answer| survey.fails(answer))
        && survey.answers.iter().all(|answer| answer.id != catalogue::Kind::Unfinished.id(&[]))
}

/// Why the survey may lack findings. Platforms take a finding that is absent for fixed.
fn incompleteness(survey: &Survey<'_>) -> Option<String> {
    let decided = survey.answers.iter().filter(|answer| answer.outcome != Outcome::Undecided).count();
    let why = if let Some(shard) = survey.lost.first() {
        format!("shard {shard} has left no answer")
    } else if survey.lacks_application() {
        "stand-ins ran in place of the application".to_owned()
    } else if survey.answers.iter().any(|answer| answer.id == Start::ID && answer.has_failed())
        && survey.answers.len() == 1
    {
        "the system fails even without faults".to_owned()
    } else if let Some(warning) = survey.start.unmatched.first() {
        warning.clone()
    } else if is_decided_rollout(survey) {
        return None;
    } else if let Some(why) = survey.answers.iter().find_map(|answer| answer.unseen.first()) {
        format!("{} not judged ({why})", counted(survey.not_judged(), "question"))
    } else if survey.is_weak() || decided == 0 {
        format!("it decided {decided} of {}", counted(survey.questions, "question"))
    } else {
        return None;
    };
    Some(format!("The survey is incomplete: {why}. A finding that is absent here may not be fixed."))
}

fn invocation(survey: &Survey<'_>) -> Value {
    let (error, caveats) = (incompleteness(survey), survey.caveats());
    let all = error.iter().map(|text| ("error", text)).chain(caveats.iter().map(|text| ("note", text)));
    let all = Vec::from_iter(all.map(|(level, text)| json!({"level": level, "message": message(text)})));
    json!({"executionSuccessful": error.is_none(), "toolExecutionNotifications": all})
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

#[expect(clippy::disallowed_methods, reason = "the repository is on the host")]
fn location(file: &str, line: Option<&Location>) -> Value {
    let uri = utf8_percent_encode(file, IN_URI).to_string();
    // GitHub requires all four bounds. SARIF counts columns in UTF-16.
    let number = line.map_or(1, |line| line.line).max(1);
    let bytes = repository().and_then(|root| std::fs::read(root.join(file)).ok()).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let width = (1..)
        .zip(text.lines())
        .find(|(own, _)| *own == number)
        .map_or(0, |(_, text)| text.encode_utf16().count());
    let region = json!({"startLine": number, "startColumn": 1, "endLine": number, "endColumn": width + 1});
    let mut place = json!({"physicalLocation": {"artifactLocation": {"uri": uri, "uriBaseId": "%SRCROOT%"}, "region": region}});
    if let Some(Location { function, code, .. }) = line {
        if !code.is_empty() {
            place["physicalLocation"]["region"]["snippet"] = json!({"text": code});
        }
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

/// For each function of the repository with changed lines that haven't run: its file, its line, a sentence, and a fingerprint.
fn unreached(survey: &Survey<'_>) -> Vec<(String, Location, String, String)> {
    let mut counts = BTreeMap::<String, usize>::new();
    let placed = |(line, text): (Location, String)| {
        let file = file_of(&line)?;
        let name = format!("{} {file} {}", reach::RULE.0, line.function);
        let count = counts.entry(name.clone()).and_modify(|count| *count += 1).or_default();
        Some((file, line, text, Digest::of(format!("{name} {count}").as_bytes()).to_string()))
    };
    survey.reach().into_iter().flat_map(reach::annotations).filter_map(placed).collect()
}

pub(crate) fn sarif(survey: &Survey<'_>) -> String {
    let findings = survey.findings();
    let result = |finding: &Finding<'_>| {
        let (file, line) = place(survey, finding);
        let fingerprint = fingerprint(survey, finding);
        let mut result = json!({
            "ruleId": rule(finding),
            "level": if survey.is_failed_by(finding) { "error" } else { "warning" },
            "message": message(&format!("{}.\n{}", words::headline(finding), details(survey, finding).join("\n"))),
            "locations": [location(&file, line)],
            "properties": {"severity": finding.severity},
            // GitHub reads only the second. Its own hash of the line would join findings on the file of the system.
            "partialFingerprints": {"hogwashCause/v1": fingerprint, "primaryLocationLineHash": fingerprint},
        });
        if let Some(steps) = finding.story.as_ref().map(flow).filter(|steps| !steps.is_empty()) {
            result["codeFlows"] = json!([{"threadFlows": [{"locations": steps}]}]);
        }
        result
    };
    let notes = Vec::from_iter(unreached(survey).iter().map(|(file, line, text, fingerprint)| {
        json!({
            "ruleId": reach::RULE.0,
            "level": "note",
            "message": message(text),
            "locations": [location(file, Some(line))],
            "partialFingerprints": {"primaryLocationLineHash": fingerprint},
        })
    }));
    let mut rules =
        BTreeMap::from_iter(findings.iter().map(|finding| (rule(finding), meaning(&finding.cause))));
    rules.extend(notes.first().map(|_| (reach::RULE.0.to_owned(), reach::RULE.1)));
    let rules = rules.iter().map(|(id, meaning)| {
        json!({
            "id": id,
            "shortDescription": message(&id.replace(['/', '-'], " ")),
            "fullDescription": message(meaning),
            "help": message(&format!("{meaning} {HELP}")),
            "properties": {"tags": ["reliability"]},
        })
    });
    let driver =
        json!({"name": "hogwash", "version": env!("CARGO_PKG_VERSION"), "rules": Vec::from_iter(rules)});
    let results = Vec::from_iter(findings.iter().map(result).chain(notes));
    let run = json!({"tool": {"driver": driver}, "invocations": [invocation(survey)], "results": results});
    format!(
        "{:#}\n",
        json!({"$schema": "https://json.schemastore.org/sarif-2.1.0.json", "version": "2.1.0", "runs": [run]})
    )
}

pub(crate) fn code_quality(survey: &Survey<'_>) -> String {
    let issue = |finding: &Finding<'_>| {
        let (path, line) = place(survey, finding);
        let severity = match finding.severity {
            _ if !survey.is_failed_by(finding) => "minor",
            Severity::High => "critical",
            _ => "major",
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
    let incomplete = incompleteness(survey).map(|description| {
        json!({
            "description": description,
            "check_name": "hogwash/incomplete",
            "fingerprint": Digest::of(format!("{} {description}", survey.plan.scenario).as_bytes()).to_string(),
            "severity": "info",
            "location": {"path": file_of_system(survey), "lines": {"begin": 1}},
        })
    });
    let notes = unreached(survey).into_iter().map(|(path, line, text, fingerprint)| {
        json!({
            "description": sim::text::harmless(&text),
            "check_name": format!("hogwash/{}", reach::RULE.0),
            "fingerprint": fingerprint,
            "severity": "info",
            "location": {"path": path, "lines": {"begin": line.line}},
        })
    });
    format!("{:#}\n", Value::from_iter(survey.findings().iter().map(issue).chain(notes).chain(incomplete)))
}

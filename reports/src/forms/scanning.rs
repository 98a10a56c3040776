//! Findings on the lines of a pull request: SARIF 2.1.0, and GitLab's Code Quality report.

use crate::finding::{Finding, Note, Place, Report, Rule, repository};
use invariants::outcomes::Severity;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};
use sim::history::Digest;
use std::collections::BTreeMap;

const IN_URI: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'.').remove(b'-').remove(b'_');

/// GitHub shows this beside each alert.
const HELP: &str = "hogwash found this in a simulation of your system. The message says what happened.";

fn invocation(Report { incompleteness, caveats, .. }: &Report) -> Value {
    let all =
        incompleteness.iter().map(|text| ("error", text)).chain(caveats.iter().map(|text| ("note", text)));
    let all = Vec::from_iter(all.map(|(level, text)| json!({"level": level, "message": message(text)})));
    json!({"executionSuccessful": incompleteness.is_none(), "toolExecutionNotifications": all})
}

/// A message of SARIF, in which brackets would make a link and braces a placeholder.
fn message(text: &str) -> Value {
    let text = sim::text::harmless(text).replace('\\', r"\\").replace('[', r"\[").replace(']', r"\]");
    json!({"text": text.replace('{', "{{").replace('}', "}}")})
}

#[expect(clippy::disallowed_methods, reason = "the repository is on the host")]
fn location(Place { file, line, function, code }: &Place) -> Value {
    let uri = utf8_percent_encode(file, IN_URI).to_string();
    // GitHub requires all four bounds. SARIF counts columns in UTF-16.
    let number = line.unwrap_or(1).max(1);
    let bytes = repository().and_then(|root| std::fs::read(root.join(file)).ok()).unwrap_or_default();
    let width =
        String::from_utf8_lossy(&bytes).lines().nth(number - 1).map_or(0, |text| text.encode_utf16().count());
    let region = json!({"startLine": number, "startColumn": 1, "endLine": number, "endColumn": width + 1});
    let mut place = json!({"physicalLocation": {"artifactLocation": {"uri": uri, "uriBaseId": "%SRCROOT%"}, "region": region}});
    if !code.is_empty() {
        place["physicalLocation"]["region"]["snippet"] = json!({"text": code});
    }
    if !function.is_empty() {
        place["logicalLocations"] = json!([{"name": function, "kind": "function"}]);
    }
    place
}

fn result(finding: &Finding) -> Value {
    let fingerprint = finding.fingerprint();
    let mut result = json!({
        "ruleId": finding.rule.id,
        "level": if finding.fails { "error" } else { "warning" },
        "message": message(&format!("{}.\n{}", finding.headline, finding.evidence.join("\n"))),
        "locations": [location(&finding.place)],
        "properties": {"severity": finding.severity, "run": finding.run},
        // GitHub reads only the second. Its own hash of the line would join findings on the file of the system.
        "partialFingerprints": {"hogwashCause/v1": fingerprint, "primaryLocationLineHash": fingerprint},
    });
    let step = |(place, text): &(Place, String)| {
        let mut place = location(place);
        place["message"] = message(text);
        json!({"location": place})
    };
    if !finding.steps.is_empty() {
        result["codeFlows"] =
            json!([{"threadFlows": [{"locations": Vec::from_iter(finding.steps.iter().map(step))}]}]);
    }
    result
}

pub(crate) fn sarif(report: &Report) -> String {
    let Report { findings: all, notes, help, .. } = report;
    let note = |Note { rule, place, text, fingerprint }: &Note| {
        json!({
            "ruleId": rule.id,
            "level": "note",
            "message": message(text),
            "locations": [location(place)],
            "partialFingerprints": {"primaryLocationLineHash": fingerprint},
        })
    };
    let rules = all.iter().map(|one| &one.rule).chain(notes.iter().map(|one| &one.rule));
    let rules = BTreeMap::from_iter(rules.map(|Rule { id, meaning }| (id, meaning)));
    let rules = rules.iter().map(|(id, meaning)| {
        json!({
            "id": id,
            "shortDescription": message(&id.replace(['/', '-'], " ")),
            "fullDescription": message(meaning),
            "help": message(&format!("{meaning} {HELP} {help}")),
            "properties": {"tags": ["reliability"]},
        })
    });
    let driver =
        json!({"name": "hogwash", "version": env!("CARGO_PKG_VERSION"), "rules": Vec::from_iter(rules)});
    let results = Vec::from_iter(all.iter().map(result).chain(notes.iter().map(note)));
    let run = json!({"tool": {"driver": driver}, "invocations": [invocation(report)], "results": results});
    format!(
        "{:#}\n",
        json!({"$schema": "https://json.schemastore.org/sarif-2.1.0.json", "version": "2.1.0", "runs": [run]})
    )
}

pub(crate) fn code_quality(report: &Report) -> String {
    let issue = |description: &str, rule: &str, fingerprint: &str, severity: &str, place: &Place| {
        json!({
            "description": sim::text::harmless(description),
            "check_name": format!("hogwash/{rule}"),
            "fingerprint": fingerprint,
            "severity": severity,
            "location": {"path": place.file, "lines": {"begin": place.line.unwrap_or(1)}},
        })
    };
    let all = report.findings.iter().map(|finding @ Finding { rule, headline, gist, place, .. }| {
        let severity = match finding.severity {
            _ if !finding.fails => "minor",
            Severity::High => "critical",
            _ => "major",
        };
        let description = gist.iter().fold(headline.clone(), |start, gist| format!("{start}: {gist}"));
        let mut issue = issue(&description, &rule.id, &finding.fingerprint(), severity, place);
        issue["content"] = json!({"body": render::markdown::block(&finding.evidence.join("\n"))});
        issue
    });
    let notes = report
        .notes
        .iter()
        .map(|note| issue(&note.text, &note.rule.id, &note.fingerprint, "info", &note.place));
    let incomplete = report.incompleteness.iter().map(|why| {
        let fingerprint = Digest::of(format!("{} {why}", report.subject).as_bytes()).to_string();
        issue(why, "incomplete", &fingerprint, "info", &Place::of(report.file.clone()))
    });
    format!("{:#}\n", Value::from_iter(all.chain(notes).chain(incomplete)))
}

//! The gallery by symptom, for the terminal and for the manual.

use render::terminal::Paint;
use scenarios::incident::{Incident, SYMPTOMS, Symptom};
use scenarios::scenario::Scenario;
use serde_json::{Value, json};
use std::fmt::Write as _;

/// The scenarios with an incident, under each symptom that has any.
fn by_symptom(scenarios: &[Scenario]) -> impl Iterator<Item = (&Symptom, Vec<(&Scenario, &Incident)>)> {
    let groups = SYMPTOMS.iter().map(move |symptom| {
        let all = scenarios.iter().filter_map(|scenario| Some((scenario, scenario.incident.as_ref()?)));
        (symptom, all.filter(|(_, incident)| incident.symptom == symptom).collect::<Vec<_>>())
    });
    groups.filter(|(_, entries)| !entries.is_empty())
}

/// Whether each word of `query` is in the entry, or `query` is a line of a log with the entry's message.
pub(super) fn matches(scenario: &Scenario, query: &str) -> bool {
    let Some(incident) = &scenario.incident else { return false };
    let (query, log) = (query.to_lowercase(), incident.log.as_deref().unwrap_or_default().to_lowercase());
    let Symptom { word, heading } = incident.symptom;
    let text = format!("{} {} {word} {heading} {} {log}", scenario.name, scenario.why, incident.program);
    let text = text.to_lowercase();
    query.split_whitespace().all(|word| text.contains(word)) || !log.is_empty() && query.contains(&log)
}

pub(super) fn json(incident: &Incident) -> Value {
    json!({"symptom": incident.symptom.word, "program": incident.program, "log": incident.log,
        "shared_cause": incident.shared_cause, "source": incident.source, "packages": incident.packages})
}

pub(super) fn print(scenarios: &[Scenario], paint: Paint) {
    for (symptom, entries) in by_symptom(scenarios) {
        println!("{}", paint.strong(&format!("Gallery: {}", symptom.heading)));
        for (scenario, incident) in entries {
            println!(
                "  {} ({})\n      {}",
                paint.strong(&scenario.name),
                incident.program,
                scenario.why.trim()
            );
            incident.log.iter().for_each(|log| println!("      log     {log}"));
            incident.shared_cause.iter().for_each(|cause| println!("      shared  {cause}"));
            println!("      report  {}\n      needs   {}", incident.source, incident.packages.join(" "));
            for variant in &scenario.variants {
                println!("    --variant {}\n      {}", paint.strong(&variant.name), variant.why.trim());
            }
        }
    }
}

pub(super) fn markdown(text: &mut String, scenarios: &[Scenario]) {
    for (symptom, entries) in by_symptom(scenarios) {
        let _ = writeln!(text, "\n## {}", symptom.heading);
        for (scenario, incident) in entries {
            let _ = writeln!(
                text,
                "\n### {}: `{}`\n\n{}\n",
                incident.program,
                scenario.name,
                scenario.why.trim()
            );
            if let Some(log) = &incident.log {
                let _ = writeln!(text, "- In the log: `{log}`");
            }
            if let Some(cause) = &incident.shared_cause {
                let _ = writeln!(text, "- Shared cause: {cause}");
            }
            for variant in &scenario.variants {
                let _ = writeln!(text, "- Variant `{}`: {}", variant.name, variant.why.trim());
            }
            let _ = writeln!(text, "- Report: <{}>", incident.source);
            let _ = writeln!(text, "- Packages: `{}`", incident.packages.join(" "));
        }
    }
}

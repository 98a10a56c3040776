//! `hogwash list`: lists scenarios and variants, roles, faults, laws and settings.

mod gallery;
mod markdown;

use crate::cli::ListArgs;
use crate::exit::Exit;
use crate::program::Program;
use crate::terminal::coloured;
use anyhow::Result;
use invariants::laws_of;
use render::terminal::Paint;
use scenarios::scenario::Scenario;
use scenarios::{library, reference};
use serde_json::json;
use sim::fault::KINDS;
use sim::stack::SettingKind;

pub(crate) fn list(program: &Program, arguments: &ListArgs) -> Result<Exit> {
    if let Some(page) = arguments.markdown {
        print!("{}", markdown::page(page, program.stack.as_ref())?);
        return Ok(Exit::Success);
    }
    if arguments.schema {
        println!("{:#}", reference::schema(program.stack.as_ref()));
        return Ok(Exit::Success);
    }
    if arguments.review_schema {
        let keys = ::review::reference::keys(program.stack.as_ref());
        println!("{:#}", reference::schema_of(&keys, "a hogwash review"));
        return Ok(Exit::Success);
    }
    if arguments.gallery.is_some() || !arguments.words.is_empty() {
        return search(program, &arguments.gallery.clone().unwrap_or_else(|| arguments.words.join(" ")));
    }
    let scenarios = library::all(program.stack.as_ref())?;
    if program.json() {
        scenarios.iter().for_each(print_json);
        for role in program.stack.roles() {
            println!("{}", json!({"v": 1, "type": "role", "role": role.name, "why": role.why}));
        }
        for kind in KINDS {
            println!("{}", json!({"v": 1, "type": "fault", "fault": kind.word, "why": kind.why}));
        }
        for law in laws_of(program.stack.name()) {
            println!(
                "{}",
                json!({"v": 1, "type": "law", "law": law.name, "sentence": law.sentence, "survives": law.promise(),
                    "needs": law.needs})
            );
        }
        for setting in program.stack.settings() {
            println!(
                "{}",
                json!({"v": 1, "type": "setting", "setting": setting.name, "why": setting.why, "default": setting.default,
                    "kind": kind(setting.kind)})
            );
        }
        return Ok(Exit::Success);
    }
    print_all(program, &scenarios);
    Ok(Exit::Success)
}

fn search(program: &Program, query: &str) -> Result<Exit> {
    let mut scenarios = library::all(program.stack.as_ref())?;
    scenarios.retain(|scenario| gallery::matches(scenario, query) || matches(scenario, query));
    if scenarios.is_empty() {
        eprintln!(
            "nothing in the gallery has these words, nor does another scenario: `hogwash list` shows all"
        );
    } else if program.json() {
        scenarios.iter().for_each(print_json);
    } else {
        print_scenarios(&scenarios, Paint(coloured(program.common.color, &std::io::stdout())));
    }
    Ok(Exit::Success)
}

/// Whether a scenario outside the gallery has each word of `query` in its name, descriptions or the names of its settings.
fn matches(scenario: &Scenario, query: &str) -> bool {
    let variants = scenario.variants.iter().flat_map(|variant| [&variant.name, &variant.why]);
    let texts = [&scenario.name, &scenario.why].into_iter().chain(variants).chain(scenario.settings.keys());
    let texts = Vec::from_iter(texts.map(|text| text.to_lowercase()));
    scenario.incident.is_none()
        && !query.trim().is_empty()
        && query.to_lowercase().split_whitespace().all(|word| texts.iter().any(|text| text.contains(word)))
}

fn print_json(scenario: &Scenario) {
    let variants: Vec<_> = scenario.variants.iter().map(|variant| variant.name.as_str()).collect();
    let mut line = json!({"v": 1, "type": "scenario", "scenario": scenario.name, "why": scenario.why, "variants": variants});
    if let Some(incident) = &scenario.incident {
        line["incident"] = gallery::json(incident);
    }
    println!("{line}");
}

fn print_scenarios(scenarios: &[Scenario], paint: Paint) {
    for scenario in scenarios.iter().filter(|scenario| scenario.incident.is_none()) {
        println!("  {}\n      {}", paint.strong(&scenario.name), scenario.why.trim());
        for variant in &scenario.variants {
            println!("    --variant {}\n      {}", paint.strong(&variant.name), variant.why.trim());
        }
    }
    gallery::print(scenarios, paint);
}

fn print_all(program: &Program, scenarios: &[Scenario]) {
    let paint = Paint(coloured(program.common.color, &std::io::stdout()));
    println!("{}", paint.strong("Scenarios"));
    print_scenarios(scenarios, paint);
    println!("{}", paint.strong("Roles"));
    for role in program.stack.roles() {
        println!("  {:<12} {}", role.name, role.why);
    }
    println!("{}", paint.strong("Faults"));
    for kind in KINDS {
        println!("  {:<17} {}", kind.word, kind.why);
    }
    println!("{}", paint.strong("Laws"));
    for law in laws_of(program.stack.name()) {
        println!("  {:<12} {}\n      survives {}", law.name, law.sentence, law.promise());
        if law.is_on_request() {
            println!("      checked only where `[expect]` names it");
        }
    }
    println!("{}", paint.strong("Settings"));
    for setting in program.stack.settings() {
        println!("  {} = {} ({})\n      {}", setting.name, setting.default, kind(setting.kind), setting.why);
    }
}

fn kind(kind: SettingKind) -> String {
    match kind {
        SettingKind::Flag => "true or false".to_owned(),
        SettingKind::Choice(words) => words.join(" or "),
        SettingKind::Duration => "a duration".to_owned(),
        SettingKind::Number { least, most } => format!("{least} to {most}"),
        SettingKind::Text => "a text".to_owned(),
    }
}

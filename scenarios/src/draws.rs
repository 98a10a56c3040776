//! Draws: the settings and the load that a seed chooses for a run.
//!
//! Each becomes an ordinary setting of the plan, whose [`usual`](Plan::usual) has the plain value. So a run replays without them,
//! and shrinking takes them back.

use crate::diagnostics::Diagnostic;
use crate::section::{Section, unknown};
use crate::value::{self, Wrong};
use serde::{Deserialize, Serialize};
use sim::description::Workload;
use sim::plan::Plan;
use sim::rng::Stream;
use sim::stack::{Choice, DRAW, DRAWN_SEED, Stack};
use std::collections::BTreeMap;
use std::fmt;
use toml::de::DeValue;

/// The setting that says when the stack's choices and the load are drawn.
const WHEN: &str = "workload.draw";
/// The setting with the scenario's own draws, as JSON.
const DECLARED: &str = "draw:*";
/// The key of a draw of several words.
pub(crate) const SOME_OF: &str = "some-of";
/// Factors of the scenario's rate, and of its number of clients. Fewer clients might leave a store without one.
const RATES: [f64; 5] = [0.25, 0.5, 0.5, 1.0, 2.0];
const CLIENTS: [u32; 3] = [1, 1, 3];
/// The shares of its words that a setting gets. Some bugs need few operations, so that none hides them, and others many.
const SHARES: [f64; 3] = [0.3, 0.5, 0.8];
const WIDE_SHARE: f64 = 0.9;

/// A drawn part of a run.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Drawn {
    /// The setting.
    pub setting: String,
    /// One of its words; `None` for any value but the plain one.
    pub word: Option<String>,
}

impl fmt::Display for Drawn {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.word {
            Some(word) => write!(formatter, "`{word}` in `{}`", self.setting),
            None => write!(formatter, "a drawn `{}`", self.setting),
        }
    }
}

/// A scenario's own draw.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Declared {
    OneOf(Vec<String>),
    SomeOf(Vec<String>),
}

/// Reads `[draw]` into `settings`. Those and the settings of the `variants` must use each draw, and no other.
pub(crate) fn read(
    root: &Section<'_>,
    settings: &mut BTreeMap<String, String>,
    variants: &[&BTreeMap<String, String>],
) {
    let Some(section) = root.section("draw", "the draws") else { return };
    let texts = Vec::from_iter(variants.iter().flat_map(|own| own.values()).chain(settings.values()));
    let (mut all, mut names) = (BTreeMap::new(), vec!["seed"]);
    for (key, value) in section.entries() {
        let (name, placeholder) = (*key.get_ref(), format!("{{{DRAW}{}}}", key.get_ref()));
        names.push(name);
        if !is_name(name) || placeholder == DRAWN_SEED {
            let label = "it must have only letters, digits, `-` and `_`, and `seed` is taken";
            root.log.push(Diagnostic::new(key.span(), format!("a draw can't be called `{name}`"), label));
        } else if !texts.iter().any(|text| text.contains(&placeholder)) {
            let problem =
                Diagnostic::new(key.span(), format!("nothing uses the draw `{name}`"), "it has no effect");
            root.log.push(problem.help(format!("write `{placeholder}` in a role's `run`, `env` or `texts`")));
        }
        match declared(value.get_ref()) {
            Ok(draw) => drop(all.insert(format!("{DRAW}{name}"), draw)),
            Err(wrong) => section.wrong(name, value, wrong),
        }
    }
    let used =
        texts.iter().flat_map(|text| text.split("{draw:").skip(1)).filter_map(|rest| rest.split_once('}'));
    let span = root.raw("draw").map(toml::Spanned::span).unwrap_or_default();
    for (name, _) in used.filter(|(name, _)| is_name(name) && !names.contains(name)) {
        root.log.push(unknown(span.clone(), "draw", name, "the scenario", names.iter().copied()));
    }
    settings.insert(DECLARED.to_owned(), serde_json::to_string(&all).expect("all keys are texts"));
}

fn is_name(name: &str) -> bool {
    !name.is_empty() && name.chars().all(|sign| sign.is_ascii_alphanumeric() || "-_".contains(sign))
}

fn declared(value: &DeValue<'_>) -> Result<Declared, Wrong> {
    let wrong = || {
        Wrong::expected("a list of values such as `[1000, 5, 30]`, or `{ some-of = [\"put\", \"watch\"] }`")
    };
    let one = |item: &DeValue<'_>| {
        let text = match item {
            DeValue::String(text) => text.to_string(),
            DeValue::Boolean(flag) => flag.to_string(),
            DeValue::Integer(number) if number.radix() == 10 => number.as_str().to_owned(),
            DeValue::Float(number) => number.as_str().to_owned(),
            other => value::text(other)?,
        };
        // They would end the quotation that their placeholder is in.
        if text.contains('\'') { Err(Wrong::expected("values without `'`")) } else { Ok(text) }
    };
    let list = |value: &DeValue<'_>| {
        let items = value.as_array().filter(|items| !items.is_empty()).ok_or_else(wrong)?;
        items.iter().map(|item| one(item.get_ref())).collect::<Result<Vec<_>, _>>()
    };
    let Some(table) = value.as_table() else { return list(value).map(Declared::OneOf) };
    let words = list(table.get(SOME_OF).filter(|_| table.len() == 1).ok_or_else(wrong)?.get_ref())?;
    if words.iter().any(|word| word.is_empty() || word.contains(char::is_whitespace)) {
        return Err(Wrong::expected("words without spaces"));
    }
    Ok(Declared::SomeOf(words))
}

/// The scenario's own draws.
pub(crate) fn own(settings: &BTreeMap<String, String>) -> Vec<Choice> {
    let all: BTreeMap<String, Declared> =
        settings.get(DECLARED).and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default();
    let choice = |(setting, draw)| match draw {
        Declared::OneOf(values) => Choice::OneOf { setting, values },
        Declared::SomeOf(words) => Choice::SomeOf { setting, words },
    };
    all.into_iter().map(choice).collect()
}

/// All that a seed could draw for `plan`.
pub(crate) fn choices(plan: &Plan, stack: &dyn Stack) -> Vec<Choice> {
    [stack.choices(&plan.settings), own(&plan.settings)].concat()
}

/// The name of the setting that `choice` draws.
pub(crate) fn name(choice: &Choice) -> &str {
    match choice {
        Choice::OneOf { setting, .. } | Choice::SomeOf { setting, .. } => setting,
        _ => "",
    }
}

/// What the draws of `plan` have made other than plain.
pub fn drawn(plan: &Plan, stack: &dyn Stack) -> Vec<Drawn> {
    let of = |choice: &Choice| {
        let setting = name(choice);
        let usual = plan.usual.get(setting);
        let value = plan.settings.get(setting).filter(|value| usual.is_some_and(|usual| usual != *value));
        let words = match choice {
            Choice::SomeOf { .. } => {
                Vec::from_iter(value.iter().flat_map(|value| value.split_whitespace()).map(Some))
            }
            _ => Vec::from_iter(value.map(|_| None)),
        };
        Vec::from_iter(
            words
                .into_iter()
                .map(|word| Drawn { setting: setting.to_owned(), word: word.map(str::to_owned) }),
        )
    };
    choices(plan, stack).iter().flat_map(of).collect()
}

/// `plan`, as if it had drawn the operations, options and limits that its scenario names. So shrinking takes those back too.
pub(crate) fn as_drawn(mut plan: Plan, stack: &dyn Stack) -> Plan {
    for choice in stack.choices(&plan.settings) {
        let Choice::SomeOf { setting, words } = &choice else { continue };
        let plain = plain(&choice, stack);
        if let Some(value) = plan.settings.get_mut(setting).filter(|value| **value != plain) {
            if value.trim() == "all" {
                *value = words.join(" ");
            }
            plan.usual.insert(setting.clone(), plain);
        }
    }
    plan
}

/// Whether `edited` makes more operations than `plan`, since an adapter without any makes all that it offers.
pub(crate) fn widens(plan: &Plan, edited: &Plan) -> bool {
    let has_some =
        |plan: &Plan| plan.settings.get("workload.operations").is_some_and(|words| !words.trim().is_empty());
    *Workload::of(&plan.settings) == Workload::ADAPTER && has_some(plan) && !has_some(edited)
}

/// What is left to draw for a plan.
#[derive(Clone, Debug, Default)]
pub(crate) struct Open {
    pub(crate) choices: Vec<Choice>,
    pub(crate) has_load: bool,
    /// The settings that get nearly all of their words, and one that gets its smallest number.
    pub(crate) wide: Vec<String>,
    pub(crate) small: Option<&'static str>,
}

impl Open {
    /// That of `plan` in a sweep, or else in any run, without the settings that are `given`. Gives each its plain
    /// value.
    pub(crate) fn of(plan: &mut Plan, stack: &dyn Stack, given: &[String], is_sweep: bool) -> Self {
        let has_load = match plan.settings.get(WHEN).map(String::as_str) {
            Some("true") => true,
            Some("false") => false,
            _ => is_sweep,
        };
        let mut choices = if has_load { choices(plan, stack) } else { own(&plan.settings) };
        choices.retain(|choice| !given.iter().any(|given| given == name(choice)));
        // Only a sweep learns which operations an adapter offers.
        if !is_sweep && *Workload::of(&plan.settings) == Workload::ADAPTER {
            choices.retain(|choice| name(choice) != "workload.operations");
        }
        for choice in &choices {
            let (name, plain) = (name(choice), plain(choice, stack));
            if name.starts_with(DRAW) || stack.setting(name).is_some_and(|setting| setting.default != plain) {
                set(plan, stack, name, plain);
            }
        }
        Self { choices, has_load, wide: Vec::new(), small: None }
    }

    /// Draws into `plan` all but what `is_avoided`. `stream` returns the random stream of a setting, or of the load.
    pub(crate) fn draw(
        &self,
        plan: &mut Plan,
        stack: &dyn Stack,
        stream: &dyn Fn(&str) -> Stream,
        is_avoided: &dyn Fn(&Drawn) -> bool,
    ) {
        for choice in &self.choices {
            let (setting, plain) = (name(choice), plain(choice, stack));
            let is_free = |word: Option<&String>| {
                !is_avoided(&Drawn { setting: setting.to_owned(), word: word.cloned() })
            };
            let rng = &mut stream(setting);
            let value = match choice {
                Choice::OneOf { values, .. } if is_free(None) && self.small == Some(setting) => {
                    values.iter().min_by_key(|value| value.parse::<u64>().ok()).cloned()
                }
                Choice::OneOf { values, .. } if is_free(None) => rng.pick(values).cloned(),
                Choice::SomeOf { words, .. } => {
                    let shares = if self.wide.iter().any(|wide| wide == setting) {
                        &[WIDE_SHARE][..]
                    } else {
                        &SHARES
                    };
                    subset(words, shares, &is_free, rng)
                }
                _ => None,
            };
            if let Some(value) = value.filter(|value| *value != plain)
                && set(plan, stack, setting, value)
            {
                plan.usual.insert(setting.to_owned(), plain);
            }
        }
        if self.has_load {
            let (rng, load) = (&mut stream("load"), &mut plan.workload);
            let factor = rng.pick(&RATES).copied().unwrap_or(1.0);
            let scale = |rate_per_s: &mut f64| {
                *rate_per_s = (*rate_per_s * factor).min(crate::limits::RATE_MAX_PER_S)
            };
            load.steps
                .iter_mut()
                .map(|step| &mut step.rate_per_s)
                .chain([&mut load.rate_per_s])
                .for_each(scale);
            let clients = load.clients.saturating_mul(rng.pick(&CLIENTS).copied().unwrap_or(1));
            load.clients = clients.min(u32::try_from(crate::limits::CLIENTS_MAX).unwrap_or(clients));
        }
    }
}

/// Gives `plan` a setting, if that fits the others.
pub(crate) fn set(plan: &mut Plan, stack: &dyn Stack, name: &str, value: String) -> bool {
    let mut settings = plan.settings.clone();
    settings.insert(name.to_owned(), value);
    let fits = stack.check_settings(&settings).is_ok();
    if fits {
        plan.settings = settings;
    }
    fits
}

/// The value that a setting has unless it is drawn.
fn plain(choice: &Choice, stack: &dyn Stack) -> String {
    match choice {
        Choice::SomeOf { setting, .. } if !setting.starts_with(DRAW) => {
            stack.setting(setting).map_or("", |setting| setting.default).to_owned()
        }
        Choice::OneOf { values, .. } | Choice::SomeOf { words: values, .. } => {
            values.first().cloned().unwrap_or_default()
        }
        _ => String::new(),
    }
}

/// One of these `shares` of the free `words`; `None` if it has drawn none.
fn subset(
    words: &[String],
    shares: &[f64],
    is_free: &dyn Fn(Option<&String>) -> bool,
    rng: &mut Stream,
) -> Option<String> {
    let share = *rng.pick(shares)?;
    let kept = Vec::from_iter(words.iter().filter(|word| rng.chance(share) && is_free(Some(word))).cloned());
    (!kept.is_empty()).then(|| kept.join(" "))
}

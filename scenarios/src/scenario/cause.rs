//! Triggers of faults: `after = { fault-end = "feed", delay = "1s..3s" }`.

use super::World;
use crate::diagnostics::Diagnostic;
use crate::kinds::{self, Text};
use crate::section::{Section, unknown};
use crate::target::{ANY, Target};
use crate::value::{self, Between};
use sim::description::Workload;
use sim::fault::{CALLS_OF_CONNECTIONS, Call, Cause, Load, Sequence, Trigger, message};
use sim::history::Fact;
use sim::stack::{Choice, Stack};
use toml::Spanned;

/// When a fault starts.
#[derive(Clone, Debug, PartialEq)]
pub enum When {
    /// At a time.
    At(Between<u64>),
    /// Some time after a matching event.
    After {
        /// The event. The name of a mark or call may be `any`.
        event: Cause,
        /// Delay after it.
        delay_ns: Between<u64>,
        /// Earlier events don't count.
        from_ns: Between<u64>,
    },
}

const KEYS: [&str; 10] =
    ["fault-start", "fault-end", "lead", "exit", "boot", "load", "mark", "fact", "call", "message"];
/// Keys that go with one kind of event.
const DETAILS: [(&str, &str); 5] =
    [("share", "load"), ("lasts", "load"), ("role", "call"), ("file", "call"), ("returned", "call")];
/// Maximum number of the event that counts.
const NTH_MAX: u64 = 1_000_000_000;

/// Reads `after`, which must be present.
pub(super) fn read(
    section: &Section<'_>,
    duration_ns: Option<u64>,
    stack: &dyn Stack,
    worlds: &[World],
) -> Option<Spanned<When>> {
    let place = section.raw("after")?.span();
    let table = section.section("after", "the trigger of a fault")?;
    let delay = table.get("delay", value::durations);
    let nth = table.get("nth", value::whole(1, NTH_MAX));
    let every = table.get("every", value::flag);
    let from = table.get("from", value::durations);
    let event = event(&table, stack, worlds);
    let event = sequence(&table, event, stack, worlds);
    if let (Some(every), None) = (every.as_ref().filter(|every| *every.get_ref()), section.raw("times")) {
        let problem = Diagnostic::new(every.span(), "`every` needs a limit", "how often at most?");
        table.log.push(problem.help("add `times = 20` to the fault"));
    }
    if let Some(from) = from.as_ref().filter(|from| duration_ns.is_some_and(|end| from.get_ref().most >= end))
    {
        let problem = Diagnostic::new(from.span(), "events count only after the end of the run", "too late");
        table.log.push(problem.help("count from an earlier time, or raise `duration`"));
    }
    table.finish();
    let nth = nth.map_or(1, Spanned::into_inner);
    let every = every.is_some_and(Spanned::into_inner);
    let [delay_ns, from_ns] =
        [delay, from].map(|times| times.map_or(Between::exactly(0), Spanned::into_inner));
    let event = Trigger { event: event?, nth, every }.into();
    Some(Spanned::new(place, When::After { event, delay_ns, from_ns }))
}

/// Reads the one event that `table` names.
fn event(table: &Section<'_>, stack: &dyn Stack, worlds: &[World]) -> Option<Cause> {
    let given: Vec<&str> = KEYS.into_iter().filter(|key| table.raw(key).is_some()).collect();
    let share = table.get("share", value::number(0.0, 1.0));
    let lasts = table.get("lasts", value::duration(0, value::DURATION_MAX_NS));
    let role = table.get("role", value::text);
    let file = table.get("file", |value| kinds::text(Text::Files, value));
    let returned = table.get("returned", value::flag);
    let [key] = given[..] else {
        let label = format!("this names {}", given.len());
        let problem =
            Diagnostic::new(table.place.clone().unwrap_or_default(), "a fault has one trigger", label);
        table
            .log
            .push(problem.help("name one, as in `after = { fault-end = \"feed\", delay = \"1s..3s\" }`"));
        return None;
    };
    let name = table.get(key, value::text);
    for (detail, of) in DETAILS.into_iter().filter(|(_, of)| *of != key) {
        if let Some(value) = table.raw(detail) {
            let title = format!("`{detail}` goes with `{of}`");
            table.log.push(Diagnostic::new(value.span(), title, format!("the event is `{key}`")));
        }
    }
    let name = name?;
    let text = name.get_ref().clone();
    let event = match key {
        "fault-start" => Cause::FaultStart(text),
        "fault-end" => Cause::FaultEnd(text),
        "lead" => Cause::Lead(text),
        "exit" => Cause::Exit(text),
        "boot" => Cause::Boot(text),
        "mark" => Cause::Mark(text),
        "fact" => Cause::Fact(text),
        "message" => {
            let mark = message::STEPS.iter().find(|(step, _)| *step == text);
            if mark.is_none() {
                table.log.push(unknown(
                    name.span(),
                    "step",
                    &text,
                    "a message",
                    message::STEPS.map(|(step, _)| step),
                ));
            }
            return mark.map(|(_, mark)| Cause::Mark((*mark).to_owned()));
        }
        "call" => Cause::Call(Call {
            name: text,
            role: role.map(Spanned::into_inner),
            file: file.map(Spanned::into_inner),
            returned: returned.is_some_and(Spanned::into_inner),
        }),
        _ => Cause::Load(Load {
            role: text,
            share: share.map_or(1.0, Spanned::into_inner),
            lasts_ns: lasts.map_or(1_000_000_000, Spanned::into_inner),
        }),
    };
    check(table, &name, &event, stack, worlds);
    Some(event)
}

/// The event `then`, as the second of a sequence if `table` has `following`.
fn sequence(table: &Section<'_>, then: Option<Cause>, stack: &dyn Stack, worlds: &[World]) -> Option<Cause> {
    let within = table.get("within", value::duration(0, value::DURATION_MAX_NS));
    let Some(place) = table.raw("following").map(Spanned::span) else {
        if let Some(within) = within {
            table.log.push(Diagnostic::new(within.span(), "`within` goes with `following`", "within what?"));
        }
        return then;
    };
    let inner = table.section("following", "the earlier event")?;
    let first = event(&inner, stack, worlds);
    inner.finish();
    let within_ns = within.map_or(value::DURATION_MAX_NS, Spanned::into_inner);
    let event = Cause::Sequence(Box::new(Sequence { first: first?, then: then?, within_ns }));
    if event.parts().any(|part| matches!(part, Cause::Load(_))) {
        table.log.push(Diagnostic::new(place, "`load` can't be one of two events", "it is no single moment"));
    }
    Some(event)
}

/// Whether a built-in client has an operation called `word`. It reaches a mark of that name.
fn is_operation(word: &str, stack: &dyn Stack) -> bool {
    let of = |workload: &Workload| {
        let mut settings = std::collections::BTreeMap::new();
        workload.choose(&mut settings);
        stack.choices(&settings)
    };
    Workload::all().flat_map(of).any(|choice| {
        matches!(choice, Choice::SomeOf { setting, words } if setting == "workload.operations" && words.iter().any(|own| own == word))
    })
}

/// Checks that `name` exists: a role in the scenario and in every variant, a mark of the stack, or a kind of
/// fact or call.
fn check(table: &Section<'_>, name: &Spanned<String>, event: &Cause, stack: &dyn Stack, worlds: &[World]) {
    let (span, marks) = (name.span(), stack.marks());
    match event {
        Cause::Fact(word) if Fact::fields_of(word).is_none() => {
            table.log.push(unknown(span, "fact", word, "a history", Fact::WORDS.iter().copied()));
        }
        Cause::Call(call) if call.name != ANY && Call::names().all(|known| known != call.name) => {
            let calls = Call::names().chain([ANY]);
            table.log.push(unknown(span, "call", &call.name, "hogwash", calls));
        }
        Cause::Call(call) if call.file.is_some() && CALLS_OF_CONNECTIONS.contains(&call.name.as_str()) => {
            table.log.push(Diagnostic::new(span, "this call has no `file`", "it is about a connection"));
        }
        Cause::Mark(mark) if mark == ANY && marks.iter().all(|mark| stack.client_marks().contains(mark)) => {
            let label = format!("the stack `{}` lists none", stack.name());
            let problem = Diagnostic::new(span, "there is no mark to draw", label);
            table.log.push(problem.help("for an unmodified program, write `call = \"any\"`"));
        }
        Cause::Mark(mark)
            if mark != ANY
                && !marks.is_empty()
                && !marks.contains(&mark.as_str())
                && !is_operation(mark, stack) =>
        {
            let of = format!("the stack `{}`", stack.name());
            table.log.push(unknown(span, "mark", mark, &of, marks.iter().copied()));
        }
        _ => {}
    }
    if matches!(event, Cause::Load(_) | Cause::Call(_)) && event.role().is_some_and(|role| role.contains(','))
    {
        let problem =
            Diagnostic::new(name.span(), "`load` and `call` wait for one role", "several are given");
        table.log.push(problem);
    }
    let role = event.role().map(|role| Target::Role { role: role.to_owned(), count: None });
    let wrong = role.and_then(|role| worlds.iter().find_map(|world| world.check(&role).err()));
    if let Some((label, help)) = wrong {
        let problem = Diagnostic::new(name.span(), "this can't trigger the fault", label);
        table.log.push(problem.helps(help));
    }
}

//! `hogwash survive --list`: the questions, as far as they are known without a run.

use super::choice::{chosen, families_hint, unmatched};
use super::{Described, SurviveArgs, open, say_notes};
use crate::exit::Exit;
use crate::program::Program;
use crate::survive::origins;
use anyhow::Result;
use survive::question::Question;
use survive::questions;
use survive::start::Start;

pub(super) fn list(program: &Program, arguments: &SurviveArgs, described: Described) -> Result<Exit> {
    let plan = &described.plan.clone();
    say_notes(program, &described.notes);
    say_notes(program, &origins::notes(plan, described.is_imported));
    if !described.flags.is_empty() {
        let flags = described.flags.join(" ");
        say_notes(program, &[format!("with `{flags}`, more of the system runs as it is deployed")]);
    }
    let opened =
        if described.missing_application.is_none() { open(program, arguments, described)? } else { None };
    let study = opened.and_then(|opened| opened.system.known_study());
    let mut all = study.map(|study| questions::experiments(&Start::of(&study))).unwrap_or_default();
    let mut notes =
        vec!["links are guessed from settings here; a survey asks about those that carry traffic".to_owned()];
    if all.is_empty() && questions::may_aim(plan) {
        notes.push(
            "the experiments with your requests are listed once `record` or a survey has run".to_owned(),
        );
    }
    notes.push(families_hint());
    say_notes(program, &notes);
    for why in unmatched(arguments, &all, plan, None) {
        eprintln!("warning: {why} that is known without a run");
    }
    all.extend(questions::guessed(plan));
    for Question { id, name, .. } in chosen(all, questions::possible(plan, None), arguments, None) {
        println!("{}", if program.common.verbose > 0 { format!("{name}\t{id}") } else { name });
    }
    Ok(Exit::Success)
}

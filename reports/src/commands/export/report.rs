//! The `README.md` of an export, which is written for a reader who doesn't know hogwash.

use super::script::{Action, Script, Signs};
use super::writes::Harm;
use crate::forms::analysis;
use crate::run::past::PastRun;
use crate::run::twin;
use crate::run::words::moment;
use render::markdown::{block, code, prose};
use scenarios::describe;
use scenarios::store::Broken;
use scenarios::twin::Comparison;
use sim::text::counted;
use std::fmt::Write as _;

const HOW: &str = "It needs Linux, Python 3.9, `ip`, `unshare` and `nsenter`, and the servers' programs on the `PATH`. It needs no root. \
    Each server gets its own address and host name in a private network, and a copy of its folder in `nodes/` as its root. \
    The host's files are read-only there, but this is no sandbox: read the commands first. Logs and changed files stay in `run/`.";

pub(super) fn markdown(
    run: &PastRun,
    broken: &Broken,
    comparison: Option<&Comparison>,
    script: &Script,
) -> String {
    let mut text = format!("# {}\n\n", prose(&crate::run::words::brief(&broken.message)));
    let _ = writeln!(
        text,
        "A simulation with hogwash found this in {}: {}\n",
        code(&run.title()),
        prose(&broken.message)
    );
    if !broken.evidence.is_empty() {
        let _ = writeln!(text, "{}", block(&broken.evidence.join("\n")));
    }
    for fault in describe::faults(&run.plan) {
        let _ = writeln!(text, "- {}", prose(&fault));
    }
    let _ =
        writeln!(text, "\n## Reproduce it with real processes\n\n{}\n{HOW}\n", block("python3 reproduce.py"));
    let commands = script.nodes.iter().map(|node| format!("{}: {}", node.name, node.command.join(" ")));
    let _ = writeln!(text, "{}", block(&Vec::from_iter(commands).join("\n")));
    let sent = script.steps.iter().filter(|step| matches!(step.action, Action::Send { .. })).count();
    let _ = writeln!(
        text,
        "The folders are those of {} in the simulation. `steps.json` has the faults after that, and {} with the simulation's answers.\n",
        moment(script.from_ns),
        counted(sent, "request")
    );
    for fault in &script.simulated {
        let _ = writeln!(
            text,
            "It was only simulated that {}. The folders have the effects of that, so a fixed server may fail on them too.\n",
            prose(fault)
        );
    }
    for fault in &script.left_out {
        let _ = writeln!(text, "The script leaves out that {}.\n", prose(fault));
    }
    let _ = writeln!(text, "{}\n", signs(&script.signs));
    if let Some(comparison) = comparison {
        let step = twin::lead(comparison).map(|lead| format!("The decisive step: {lead}."));
        let lines =
            Vec::from_iter(step.into_iter().chain(analysis::lines(&twin::details(comparison, false))));
        let _ = write!(
            text,
            "## Where to look\n\nA control run is a passing run that differs in one step.\n\n{}",
            block(&lines.join("\n"))
        );
    }
    text
}

fn signs(Signs { exit, values, harm, line }: &Signs) -> String {
    let all = [
        exit.then(|| "a server ends by itself".to_owned()),
        values.then(|| "the servers return the same values as in the simulation".to_owned()),
        harm.map(|harm| match harm {
            Harm::Lost => "the servers end without a confirmed write, or with different values".to_owned(),
            Harm::Stale => "a read returns a value that a confirmed write has replaced".to_owned(),
        }),
        line.as_ref().map(|[line, _]| format!("a server logs a line like {}", code(line))),
    ];
    match &Vec::from_iter(all.into_iter().flatten())[..] {
        [] => "The script can't tell this failure by itself: read the logs and answers in `run/`.".to_owned(),
        all => format!("It exits with 1 if {}, and otherwise with 0.", all.join(", or if ")),
    }
}

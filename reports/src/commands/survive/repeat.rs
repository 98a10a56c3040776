//! The command lines that a result offers.

use super::SurviveArgs;
use crate::program::Program;
use sim::text::quoted;

/// The command that runs hogwash with this store.
pub(super) fn call(program: &Program) -> String {
    let store = program.common.store.display().to_string();
    if store == scenarios::store::DEFAULT_STORE {
        program.call()
    } else {
        format!("{} --store {}", program.call(), quoted(&store))
    }
}

/// The command that asks the same system again.
pub(crate) fn again(program: &Program, command: &str, arguments: &SurviveArgs) -> String {
    let (system, compose) =
        arguments.typed.clone().unwrap_or((arguments.system.clone(), arguments.compose.clone()));
    let mut flags = Vec::from_iter(arguments.from.iter().map(|from| ("--from", from.clone())));
    flags.extend(arguments.dump.iter().map(|path| ("--dump", path.display().to_string())));
    flags.extend(arguments.set.iter().map(|(key, value)| ("--set", format!("{key}={value}"))));
    flags.extend(arguments.data_loss.map(|writes| ("--data-loss", writes.to_string())));
    flags.extend(arguments.back_after.map(|back_ns| ("--back-after", sim::duration_text::format(back_ns))));
    flags.extend(arguments.errors_for.map(|most_ns| ("--errors-for", sim::duration_text::format(most_ns))));
    flags.extend(arguments.rules.iter().map(|path| ("--rules", path.display().to_string())));
    flags.extend(arguments.fail_on.map(|severity| ("--fail-on", severity.word().to_owned())));
    flags.extend(arguments.costs.iter().map(|path| ("--costs", path.clone())));
    let cpu_ns = program.common.cpu_limit.and_then(|limit| u64::try_from(limit.as_nanos()).ok());
    flags.extend(cpu_ns.map(|limit_ns| ("--cpu-limit", sim::duration_text::format(limit_ns))));
    flags.extend((arguments.seed != 0).then(|| ("--seed", arguments.seed.to_string())));
    let flags: String = flags.iter().map(|(flag, value)| format!(" {flag} {}", quoted(value))).collect();
    format!("{} {command} {}{flags}{}", call(program), quoted(&system), compose.line())
}

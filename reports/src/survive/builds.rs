//! The build steps that a survey runs without.

use sim::text::harmless;
use std::collections::BTreeMap;

/// What the images of services lack.
pub(crate) fn warnings(unbuilt: &[String], skipped: &BTreeMap<String, Vec<String>>) -> Vec<String> {
    const NAMED_MOST: usize = 3;
    const CHARS_MOST: usize = 60;
    let named = |command: &String| match command.char_indices().nth(CHARS_MOST) {
        Some((end, _)) => format!("`{}…`", &command[..end]),
        None => format!("`{command}`"),
    };
    let of_service = |(name, commands): (&String, &Vec<String>)| {
        let mut named: Vec<String> = commands.iter().take(NAMED_MOST).map(named).collect();
        named.extend(
            (commands.len() > NAMED_MOST).then(|| format!("and {} more", commands.len() - NAMED_MOST)),
        );
        harmless(&format!(
            "these build steps of {name} can't run here, and are skipped: {}",
            named.join(", ")
        ))
    };
    let unbuilt =
        unbuilt.iter().map(|name| format!("the build steps of {name} are skipped: `--build` runs them"));
    unbuilt.chain(skipped.iter().map(of_service)).collect()
}

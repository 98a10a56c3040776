//! What the judge is to do in a run, and the plans of such runs.
//!
//! A plan has its [`Command`] in two settings, whose words are released. Only this module knows them.

use crate::lesson::{Focus, LEARNED, Lesson};
use crate::settings::{START_DATE, scripted, setting};
use catalogue::Kind;
use invariants::effects::{AIMS, ALL_AIMS};
use sim::plan::Plan;
use std::collections::BTreeMap;

/// The value of `workload.learned` in the run that records a [`Study`](crate::Study).
pub const NOW: &str = "now";
const LISTING: &str = "experiments";
const SCREEN: &str = "screen";
const REPORT: &str = "report";
const TOUR: &str = "tour";
const REQUESTS: &str = "requests";
const NOTHING: &str = "nothing";
/// The settings with the command. A run that [has the common start](crate::has_common_start) reads them only after its recording.
pub const LATE_SETTINGS: [&str; 2] = [AIMS, LEARNED];

/// What a run does after its recording.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Command {
    Study(Depth),
    /// Repeats some requests as a steady load.
    Load,
    /// Asks the questions with these IDs. What fails in a screening must be confirmed.
    Ask {
        ids: Vec<String>,
        is_screening: bool,
    },
    /// Asks as many as fit.
    AskAll,
}

/// Where a study ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Depth {
    /// At the branch point.
    Start,
    /// With the list of questions.
    Draft,
    /// With the steady load.
    Whole,
    /// With a report on the recording.
    Report,
    /// With a report on further requests, in place of all that.
    Tour,
    /// With a report on the recorded requests alone.
    Requests,
}

impl Command {
    pub(crate) fn read<'a>(setting: impl Fn(&str) -> &'a str) -> Self {
        match LATE_SETTINGS.map(|name| setting(name).trim()) {
            [NOTHING, NOW] => Self::Study(Depth::Start),
            [_, LISTING] => Self::Study(Depth::Draft),
            [REPORT, NOW] => Self::Study(Depth::Report),
            [TOUR, NOW] => Self::Study(Depth::Tour),
            [REQUESTS, NOW] => Self::Study(Depth::Requests),
            [_, NOW] => Self::Study(Depth::Whole),
            ["", _] => Self::Load,
            [ALL_AIMS, _] => Self::AskAll,
            [aims, _] => {
                let screened = aims.split_once('\n').filter(|(first, _)| *first == SCREEN);
                let lines = screened.map_or(aims, |(_, rest)| rest).lines().map(str::trim);
                let ids = lines.filter(|id| !id.is_empty()).map(str::to_owned).collect();
                Self::Ask { ids, is_screening: screened.is_some() }
            }
        }
    }

    pub(crate) fn of(plan: &Plan) -> Self {
        Self::read(|name| setting(plan, name))
    }

    fn settings(&self) -> Vec<(&'static str, String)> {
        let word = |name, word: &str| (name, word.to_owned());
        match self {
            Self::Study(Depth::Start) => vec![word(AIMS, NOTHING), word(LEARNED, NOW)],
            Self::Study(Depth::Draft) => vec![word(LEARNED, LISTING)],
            Self::Study(Depth::Whole) => vec![word(LEARNED, NOW)],
            Self::Study(Depth::Report) => vec![word(AIMS, REPORT), word(LEARNED, NOW)],
            Self::Study(Depth::Tour) => vec![word(AIMS, TOUR), word(LEARNED, NOW)],
            Self::Study(Depth::Requests) => vec![word(AIMS, REQUESTS), word(LEARNED, NOW)],
            Self::Load => Vec::new(),
            Self::AskAll => vec![word(AIMS, ALL_AIMS)],
            Self::Ask { ids, is_screening } => {
                let lines = is_screening.then_some(SCREEN).into_iter().chain(ids.iter().map(String::as_str));
                vec![(AIMS, Vec::from_iter(lines).join("\n"))]
            }
        }
    }

    /// The run of `system` that carries it out.
    pub(crate) fn plan(&self, system: &Plan) -> Plan {
        let mut plan = scripted(system);
        plan.settings.extend(self.settings().into_iter().map(|(name, value)| (name.to_owned(), value)));
        plan
    }

    /// The question that has the run to itself.
    pub(crate) fn sole_id(&self) -> Option<&str> {
        match self {
            Self::Ask { ids, is_screening: false } if ids.len() == 1 => Some(&ids[0]),
            _ => None,
        }
    }

    /// Whether replicas start together. Otherwise one of each role comes first.
    pub(crate) fn starts_at_once(&self) -> bool {
        match self {
            Self::Ask { ids, .. } => ids.iter().any(|id| id == Kind::Start.word()),
            other => *other == Self::AskAll,
        }
    }
}

/// It is the same for all seeds.
fn study(system: &Plan, depth: Depth) -> Plan {
    let plan = Command::Study(depth).plan(system);
    let mut plan = Plan { variant: None, seed: 0, expect: Default::default(), ..plan };
    for node in plan.nodes.iter_mut().filter(|_| setting(system, START_DATE).is_empty()) {
        node.clock_offset_ns = 0;
        node.clock_drift_parts_per_million = 0.0;
    }
    plan
}

/// The run that replies with a [`Study`](crate::Study), after a draft of it.
pub fn studying(system: &Plan) -> Plan {
    study(system, Depth::Whole)
}

/// The same, but a [`Report`](crate::Report) follows.
pub fn reporting(system: &Plan) -> Plan {
    study(system, Depth::Report)
}

/// The same, for a survey that makes only experiments. It ends with the draft.
pub fn listing(system: &Plan) -> Plan {
    study(system, Depth::Draft)
}

/// The run that tries the requests which the recording lacks, and replies with a [`Report`](crate::Report) that has a tour.
pub fn touring(system: &Plan) -> Plan {
    study(system, Depth::Tour)
}

/// The run that only sends the recorded requests, and replies with a [`Report`](crate::Report) on those.
pub fn sending(system: &Plan) -> Plan {
    study(system, Depth::Requests)
}

/// The run that ends where those with [experiments](crate::experiments) begin to differ.
pub fn starting(system: &Plan) -> Plan {
    Command::Study(Depth::Start).plan(system)
}

/// The run that must come before that of `plan`, unless this has a lesson of this version, or is that run.
pub fn learning(plan: &Plan) -> Option<Plan> {
    let is_study = matches!(Command::of(plan), Command::Study(_));
    (!is_study && serde_json::from_str::<Lesson>(setting(plan, LEARNED)).is_err()).then(|| studying(plan))
}

/// Lets the races of `plan` begin where they have failed before, by their IDs.
pub fn focus(plan: &mut Plan, focus: BTreeMap<String, Focus>) {
    if let Ok(lesson) = serde_json::from_str(setting(plan, LEARNED)) {
        Lesson { focus, ..lesson }.teach(plan);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_command_is_read_as_it_was_written() {
        let ask = |is_screening| Command::Ask { ids: vec!["GET /:a".into(), "start".into()], is_screening };
        let studies = [Depth::Start, Depth::Draft, Depth::Whole, Depth::Report, Depth::Tour, Depth::Requests]
            .map(Command::Study);
        for command in studies.into_iter().chain([Command::Load, Command::AskAll, ask(true), ask(false)]) {
            let settings = BTreeMap::from_iter(command.settings());
            assert_eq!(Command::read(|name| settings.get(name).map_or("", String::as_str)), command);
        }
    }
}

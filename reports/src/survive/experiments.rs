//! The page of a run that makes experiments. Its faults come at steps, and not by the clock, so it has stories and no timeline.

use super::{diagram, page};
use crate::run::past::PastRun;
use invariants::outcomes::Comparison;
use render::markup::Markup;
use sim::history::Fact;
use survive::story::Story;

/// The page of `run`, if it has the result of an experiment. `replay` is the command that repeats it.
pub(crate) fn html(run: &PastRun, replay: &str) -> Option<String> {
    let compared = run.events().filter_map(|event| match event.fact {
        Fact::Compare { experiment, json } if !experiment.is_empty() => Some((experiment, json)),
        _ => None,
    });
    let (mut failed, mut held, mut unseen) = (Vec::new(), Vec::new(), Vec::new());
    for (experiment, json) in compared {
        let verdict = serde_json::from_str::<Comparison>(&json).ok()?.verdict();
        match Story::of_json(&json, &experiment) {
            Some(story) => failed.push(story),
            None => match verdict.and_then(|verdict| verdict.unseen().next()) {
                Some(why) => unseen.push(format!("{experiment}: {why}")),
                None => held.push(experiment),
            },
        }
    }
    if let [story] = &mut failed[..] {
        *story =
            diagram::stored(run).into_iter().find(|kept| kept.calls == story.calls).unwrap_or(story.clone());
    }
    let others =
        run.capsule.violations.iter().filter(|broken| broken.invariant != invariants::effects::LAW.name);
    let others = Vec::from_iter(others.map(|broken| format!("{}: {}", broken.invariant, broken.message)));
    let title = match (failed.first(), held.len()) {
        (Some(story), _) => story.headline.clone(),
        (None, _) if others.is_empty() && !unseen.is_empty() => {
            format!("{} not judged", sim::text::counted(unseen.len(), "experiment"))
        }
        (None, 0) => return None,
        (None, count) if others.is_empty() => {
            format!("No finding in {}", sim::text::counted(count, "experiment"))
        }
        (None, _) => others[0].clone(),
    };
    Some(page::document(&title, |body| {
        for (index, told) in failed.iter().enumerate() {
            diagram::section(body, told, index > 0);
        }
        for (title, lines) in
            [("also violated", &others), ("not judged", &unseen), ("experiments that held", &held)]
        {
            if !lines.is_empty() {
                body.leaf("h2", &[], title);
                body.element("ul", &[], |list| lines.iter().for_each(|line| list.leaf("li", &[], line)));
            }
        }
        again(body, run, replay);
    }))
}

fn again(body: &mut Markup, run: &PastRun, replay: &str) {
    body.leaf("h2", &[], "to run it again");
    body.leaf("code", &[("class", &"command"), ("id", &"reproduce")], replay);
    let about = format!(
        "This is the run {}. It also records the requests and repeats the references, which this page leaves out.",
        run.title()
    );
    body.leaf("p", &[("class", &"note")], about);
}

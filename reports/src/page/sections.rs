//! The sections of the page: what broke, how to reproduce it, the faults, the path of a request, the whole
//! run, the ledger, the explanation, and what was left out.

mod account;
mod analyses;
mod headline;

pub(super) use headline::headline;

use super::data::Data;
use super::passage::{self, Hop};
use super::sequence::Sequence;
use super::sign::SIGNS;
use super::{Page, map, overview, picture, story};
use crate::run::analysis::{Analysis, Subject, Topic};
use crate::run::cause;
use crate::run::failures::{self, Failure};
use crate::run::likely;
use crate::run::path::{self, Path};
use crate::run::requests::brings_own_clients;
use crate::run::words::{self, brief, moment};
use crate::survive::diagram;
use render::markup::Markup;
use sim::description::map::Map;
use sim::history::Id;
use sim::plan::Arrivals;
use sim::text::counted;
use sim::text::length;
use std::collections::BTreeSet;
use std::fmt::Display;

/// Maximum number of requests with a sequence diagram.
const SEQUENCES_MOST: usize = 3;

pub(super) fn write(page: &Page<'_>, data: &Data<'_>, markup: &mut Markup) {
    let ids = requests(page, data);
    let ways = ways(page, data, &ids);
    let (hops, paths) = ways.as_ref().map_or((&[][..], &[][..]), |(hops, paths)| (hops, paths));
    let subject = Subject {
        call: page.call.clone(),
        paths,
        broken: data.broken.clone(),
        story: data.story.clone().into(),
        ..Subject::of(page.run, &page.happened)
    };
    let found = crate::run::analyses::of(&subject);
    markup.element("header", &[], |markup| header(page, data, &found, markup));
    markup.element("main", &[], |markup| {
        let has_gaps = page.run.capsule.books.close().is_none();
        if has_gaps {
            system_map(page, &subject, markup);
        }
        analyses::sections(&found, Topic::Cause, markup);
        analyses::sections(&found, Topic::Harm, markup);
        section("faults", "Faults and changes", markup, |markup| faults(page, data, markup));
        analyses::sections(&found, Topic::Events, markup);
        if let Some(explanation) = &page.run.explanation {
            section("why", "Why it fails", markup, |markup| account::explained(explanation, markup));
        }
        sequences(page, data, &ids, hops, markup);
        if let Some(why) = ways.as_ref().err().filter(|_| !ids.is_empty()) {
            markup.leaf(
                "p",
                &[("class", &"quiet")],
                format!("Its calls across services are left out: {why}."),
            );
        }
        analyses::sections(&found, Topic::Requests, markup);
        section("run", "The whole run, event by event", markup, |markup| whole_run(data, markup));
        section("laws", "What each law says", markup, |markup| account::laws(data, markup));
        section("ledger", "Ledger of requests", markup, |markup| account::ledger(data, markup));
        if !page.sharing.is_empty() {
            section("sharing", "Downtime of the replicas", markup, |markup| account::sharing(page, markup));
        }
        if !has_gaps {
            system_map(page, &subject, markup);
        }
        analyses::sections(&found, Topic::Setup, markup);
        section("left-out", "Not on this page", markup, |markup| left_out(page, data, markup));
        section("again", "To run it again", markup, |markup| again(page, markup));
    });
}

/// The map, if the plan has one, and what isn't judged in it.
fn system_map(page: &Page<'_>, subject: &Subject<'_>, markup: &mut Markup) {
    let (Some(map), books) = (Map::of(&page.run.plan.settings), &page.run.capsule.books) else { return };
    section("map", "The system without faults", markup, |markup| {
        map::draw(&map, books, &likely::roles(subject), markup);
        for (subject, reason) in books.gaps() {
            let cure = reason.cure().map(|cure| format!(" Cure: {cure}.")).unwrap_or_default();
            markup.element("p", &[], |markup| {
                markup.leaf("strong", &[], format!("{subject} isn't judged: "));
                markup.prose(&format!("{reason}.{cure}"));
            });
        }
        if let Some(line) = books.accepting() {
            markup.element("p", &[], |markup| {
                markup.prose("To accept that, put this line below `[workload]` in `hogwash.toml`:")
            });
            markup.leaf("pre", &[], line);
        }
    });
}

fn section(id: &str, title: &str, markup: &mut Markup, inside: impl FnOnce(&mut Markup)) {
    markup.element("section", &[("id", &id)], |markup| {
        markup.leaf("h2", &[], title);
        inside(markup);
    });
}

fn header(page: &Page<'_>, data: &Data<'_>, found: &[Analysis], markup: &mut Markup) {
    let broken = data.laws.iter().any(|law| !law.violations.is_empty());
    let all_held = data.laws.iter().all(|law| ["held", "not-exercised"].contains(&law.verdict))
        && page.run.capsule.books.close().is_some();
    let held = all_held && data.nothing_served.is_none() && data.laws.iter().any(|law| law.verdict == "held");
    let (class, sign) = match (broken, held) {
        // A run may miss a survey's target, though it breaks no law.
        _ if !page.findings.is_empty() => ("verdict bad", "✗ "),
        (true, _) => ("verdict bad", "✗ "),
        (false, true) => ("verdict good", "✓ "),
        (false, false) => ("verdict doubtful", "? "),
    };
    markup.leaf("p", &[("class", &"title")], page.run.title());
    markup.leaf("h1", &[("class", &class), ("id", &"verdict")], format!("{sign}{}", page.headline(data)));
    page.findings.iter().enumerate().for_each(|(index, story)| diagram::section(markup, story, index > 0));
    data.story.iter().for_each(|one| story::tell(one, &page.run.plan, markup));
    overview::draw(page, data, markup);
    analyses::leads(found, markup);
    if let Some(outage) = page.run.capsule.outage.filter(|_| broken && data.story.is_none()) {
        markup.leaf("p", &[("class", &"lead")], format!("An outage of {outage}."));
    }
    violations(page, data, markup);
    if broken && data.laws.iter().all(|law| law.violations.is_empty() || law.expected.contains(law.verdict)) {
        let text = match data.variant {
            Some(_) => "The scenario expects this: a safeguard is off, to show what it was for.",
            None => "The scenario expects this: it is a known failure.",
        };
        markup.leaf("p", &[("class", &"quiet")], text);
    }
    markup.element("div", &[("class", &"ways-out")], |markup| {
        command("Reproduce with:", "reproduce", data.reproduce, markup);
        if broken {
            command("Minimize:", "shrink", &page.shrink, markup);
        }
    });
}

/// The first failure of each law. Its others are about other keys and messages than the headline, so they are folded.
fn violations(page: &Page<'_>, data: &Data<'_>, markup: &mut Markup) {
    let list = |some: &[Failure<'_>], markup: &mut Markup| {
        markup.element("ul", &[("class", &"violations")], |markup| {
            for failure in some {
                markup.element("li", &[], |markup| violation(failure, markup));
            }
        });
    };
    let (all, mut laws) = (failures::group(&data.broken, &page.happened, data.programs), BTreeSet::new());
    let (first, others): (Vec<_>, Vec<_>) = all.into_iter().partition(|one| laws.insert(&one.root.invariant));
    list(&first, markup);
    if !others.is_empty() {
        markup.element("details", &[], |markup| {
            markup.leaf("summary", &[], counted(others.len(), "more violation"));
            list(&others, markup);
        });
    }
}

fn violation(failure: &Failure<'_>, markup: &mut Markup) {
    markup.leaf("strong", &[], &failure.root.invariant);
    markup.prose(&format!(" at {}: {}", moment(failure.root.at_ns), brief(&failure.root.message)));
    if let Some(echo) = failure.echo() {
        markup.element("small", &[], |markup| markup.prose(&echo));
    }
}

fn command(label: &str, id: &str, command: &str, markup: &mut Markup) {
    markup.element("p", &[], |markup| {
        markup.leaf("span", &[], label);
        markup.text(" ");
        markup.leaf("code", &[("id", &id)], command);
        markup.leaf(
            "button",
            &[("type", &"button"), ("class", &"copy"), ("data-copy", &id), ("hidden", &"")],
            "copy",
        );
    });
}

fn faults(page: &Page<'_>, data: &Data<'_>, markup: &mut Markup) {
    for why in &page.why {
        markup.element("p", &[("class", &"why")], |markup| markup.prose(why));
    }
    let (plan, happened) = (&page.run.plan, &page.happened);
    if data.faults.is_empty() {
        let has_others = cause::poison(plan, happened).is_some() || !happened.versions(plan).is_empty();
        let text = if has_others {
            "Only what the top of this page names."
        } else {
            "Nothing: no fault was injected."
        };
        markup.leaf("p", &[], text);
    }
    markup.element("ol", &[("class", &"faults")], |markup| {
        for fault in &data.faults {
            markup.element("li", &[], |markup| {
                let attributes: [(&str, &dyn Display); 4] =
                    [("class", &"swatch"), ("width", &30), ("height", &14), ("aria-hidden", &"true")];
                markup.element("svg", &attributes, |markup| {
                    let fill = format!("url(#{})", picture::hatch(fault.kind));
                    let attributes: [(&str, &dyn Display); 4] =
                        [("class", &"band"), ("fill", &fill), ("width", &30), ("height", &14)];
                    markup.leaf("rect", &attributes, "");
                });
                markup.text(" ");
                markup.leaf("strong", &[], &fault.name);
                let lasted = length(fault.end_ns - fault.start_ns);
                markup.text(format_args!(": {} ({lasted}){}", fault.words, fault.effect));
            });
        }
    });
    if !page.settings.is_empty() {
        markup.leaf("p", &[], "Changed settings:");
        markup.element("ul", &[], |markup| {
            for setting in &page.settings {
                markup.element("li", &[], |markup| {
                    markup.leaf("code", &[], format!("{} = {}", setting.name, setting.value));
                    markup.text(format_args!(" (instead of {})", setting.default));
                    // A program's command and environment explain themselves.
                    if !matches!(setting.name.rsplit('.').next(), Some("run" | "env")) {
                        markup.prose(&format!(": {}", setting.why));
                    }
                });
            }
        });
    }
    load(page, markup);
}

fn load(page: &Page<'_>, markup: &mut Markup) {
    let workload = &page.run.plan.workload;
    if brings_own_clients(&page.run.plan) {
        let text = format!(
            "The load came from programs of the scenario. Faults end after {}; then programs have {} to finish their work.",
            length(page.run.plan.duration_ns),
            length(page.run.plan.drain_ns),
        );
        markup.leaf("p", &[("class", &"quiet")], text);
        return;
    }
    let only = workload
        .only
        .as_ref()
        .map_or(String::new(), |only| format!(", of which only {} happened", only.join(", ")));
    let steps: String = workload
        .steps
        .iter()
        .map(|step| format!(", {} from {} on", step.rate_per_s, length(step.at_ns)))
        .collect();
    let even = if workload.arrivals == Arrivals::Even { " evenly" } else { "" };
    let text = format!(
        "Load: {}, {} requests/s in total{even}{steps}{only}, for {}; then all faults end, and the service has {} to finish its work.",
        counted(workload.clients, "client"),
        workload.rate_per_s,
        length(page.run.plan.duration_ns),
        length(page.run.plan.drain_ns),
    );
    markup.leaf("p", &[("class", &"quiet")], text);
}

/// The request that is asked for, and the first of each violation; without violations, the slowest.
pub(super) fn requests(page: &Page<'_>, data: &Data<'_>) -> Vec<Id> {
    let violations = || data.laws.iter().flat_map(|law| &law.violations);
    let slowest = violations().next().is_none();
    let mut ids = Vec::from_iter(data.messages.shown(&data.broken).map(|lost| lost.id));
    ids.extend(data.lost_writes.iter().map(|lost| lost.id));
    ids.extend(data.outage.map(|(_, id)| id));
    // The path of a lost write has the read that shows its loss.
    let is_told =
        |id: &&Id| data.lost_writes.iter().any(|lost| words::is_of_request(&lost.noticed.fact, **id));
    let named = violations().filter_map(|violation| violation.ids.first()).filter(|id| !is_told(id));
    for id in named.chain(data.ways.first().filter(|_| slowest)) {
        if !ids.contains(id) {
            ids.push(*id);
        }
    }
    // Lost acknowledged requests first, since most readers understand them at once.
    ids.sort_by_key(|id| !data.lost(*id) && !data.lost_writes.iter().any(|lost| lost.id == *id));
    ids.retain(|id| Some(*id) != page.request);
    page.request.into_iter().chain(ids).take(SEQUENCES_MOST).collect()
}

/// The ways of the requests `ids` that the history lacks, or why they aren't known.
fn ways(page: &Page<'_>, data: &Data<'_>, ids: &[Id]) -> Result<(Vec<Hop>, Vec<Path>), &'static str> {
    let Some(stack) = &page.again else { return Ok(Default::default()) };
    if !data.programs {
        return Ok((passage::hops(page.run, stack, ids), Vec::new()));
    }
    if page.run.capsule.events > passage::EVENTS_MOST {
        return Err("the run is too long for it, but `hogwash report --format path` has them");
    }
    let paths = path::paths(page.run, stack, ids);
    let paths = paths.map_err(|_| "the run couldn't be repeated, and `hogwash replay` says why")?;
    Ok((paths.iter().flat_map(passage::hops_of).collect(), paths))
}

fn sequences(page: &Page<'_>, data: &Data<'_>, ids: &[Id], hops: &[Hop], markup: &mut Markup) {
    for (index, id) in ids.iter().copied().enumerate() {
        let hops: Vec<Hop> = hops.iter().filter(|hop| hop.id == id).copied().collect();
        let sequence = Sequence::of(page, data, (id, page.request == Some(id)), &hops);
        markup.element("section", &[("class", &"story-box")], |markup| {
            if index == 0 {
                markup.leaf("h2", &[], sequence.title());
                sequence.draw(page.run, markup);
            } else {
                markup.element("details", &[], |markup| {
                    markup.leaf("summary", &[], sequence.title());
                    sequence.draw(page.run, markup);
                });
            }
        });
    }
}

fn whole_run(data: &Data<'_>, markup: &mut Markup) {
    markup.element("div", &[("id", &"controls"), ("hidden", &"")], |markup| {
        let buttons = [
            ("zoom-in", "+", "Zoom in"),
            ("zoom-out", "−", "Zoom out"),
            ("zoom-all", "whole run", "Show the whole run"),
        ];
        for (id, text, label) in buttons {
            let attributes: [(&str, &dyn Display); 3] =
                [("type", &"button"), ("id", &id), ("aria-label", &label)];
            markup.leaf("button", &attributes, text);
        }
        for (index, fault) in data.faults.iter().enumerate().take(12) {
            let attributes: [(&str, &dyn Display); 4] = [
                ("type", &"button"),
                ("class", &"goto"),
                ("data-from", &fault.start_ns),
                ("data-to", &fault.end_ns),
            ];
            markup.leaf("button", &attributes, format!("fault {}", index + 1));
        }
        for law in data.laws.iter().filter(|law| !law.violations.is_empty()) {
            let attributes: [(&str, &dyn Display); 4] = [
                ("type", &"button"),
                ("class", &"goto"),
                ("data-from", &law.violations[0].at_ns),
                ("data-to", &law.violations[0].at_ns),
            ];
            markup.leaf("button", &attributes, format!("{} broken", law.name));
        }
    });
    markup.element("p", &[("class", &"quiet keys"), ("id", &"keys"), ("hidden", &"")], |markup| {
        let help = "+ and − zoom, ← → ↑ ↓ go from event to event, 0 shows all, Esc closes details; or drag, click, and Ctrl with the wheel";
        markup.text(help);
    });
    let label = "The whole run: arrow keys go from event to event, plus and minus zoom";
    let plot_box: [(&str, &dyn Display); 5] = [
        ("class", &"scroll"),
        ("id", &"plot-box"),
        ("tabindex", &0),
        ("role", &"region"),
        ("aria-label", &label),
    ];
    markup.element("div", &plot_box, |markup| {
        picture::draw(data, markup);
    });
    let attributes: [(&str, &dyn Display); 3] =
        [("id", &"details"), ("hidden", &""), ("aria-live", &"polite")];
    markup.leaf("div", &attributes, "");
    markup.element("p", &[("class", &"legend")], |markup| {
        for sign in SIGNS.iter().filter(|sign| is_drawn(data, sign.word)) {
            markup.element("span", &[], |markup| {
                sign.alone(markup);
                markup.text(format_args!(" {}", sign.meaning));
            });
        }
        markup.element("span", &[], |markup| {
            let attributes: [(&str, &dyn Display); 4] =
                [("class", &"swatch"), ("width", &30), ("height", &12), ("aria-hidden", &"true")];
            markup.element("svg", &attributes, |markup| {
                markup.leaf("rect", &[("class", &"down"), ("width", &30), ("height", &12)], "");
            });
            markup.text(" node down");
        });
    });
}

fn is_drawn(data: &Data<'_>, word: &str) -> bool {
    data.marks.iter().any(|mark| mark.word == word)
        || word == "violation" && data.laws.iter().any(|law| !law.violations.is_empty())
}

fn left_out(page: &Page<'_>, data: &Data<'_>, markup: &mut Markup) {
    markup.element("ul", &[], |markup| {
        for what in &data.left_out {
            markup.leaf("li", &[], what);
        }
        markup.leaf(
            "li",
            &[],
            "single packets: arrows follow a request's own events, from each step to those it led to",
        );
        markup.leaf("li", &[], "the start of every node's first process");
        if page.run.capsule.events > passage::EVENTS_MOST && !data.programs {
            markup.leaf(
                "li",
                &[],
                "which load balancers and API servers a request passed: the run is too long for it",
            );
        }
        let folder = page.run.folder.display();
        markup.leaf("li", &[], format!("everything is in {folder}/history.bin"));
    });
}

fn again(page: &Page<'_>, markup: &mut Markup) {
    let summary = &page.run.capsule;
    let made = &summary.provenance;
    let facts = format!(
        "{} events, {} messages, {} simulated; digest {}; hogwash {}, {}, {}, lock file {}",
        summary.events,
        summary.messages,
        length(summary.sim_ns),
        summary.digest,
        made.hogwash,
        made.toolchain,
        made.target,
        made.lock_digest
    );
    markup.leaf("p", &[("class", &"quiet")], facts);
    markup.element("details", &[], |markup| {
        markup.leaf(
            "summary",
            &[],
            "The plan: save it as plan.toml, and hogwash replay plan.toml gives the same run",
        );
        markup.leaf("pre", &[("id", &"plan")], page.plan_text());
    });
}

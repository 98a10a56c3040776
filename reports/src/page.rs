//! Writes the HTML page of a run: one file with all data that needs no network.
//!
//! All text is readable without the script, which adds zooming, panning and details.

mod data;
mod map;
mod overview;
mod passage;
mod picture;
mod sections;
mod sequence;
mod sign;
mod story;

pub(crate) use data::{Down, downs, fault_times, groups};

pub(crate) use passage::EVENTS_MOST;

use crate::run::cause;
use crate::run::happened::Happened;
use crate::run::past::PastRun;
use crate::run::reproduce::Reproduce;
use crate::run::sharing::{Sharing, SharingObserver};
use render::markup::{self, Markup};
use scenarios::store::StoredRun;
use scenarios::{plan_file, usual};
use sim::history::{Id, Observer};
use sim::plan::Plan;
use sim::stack::Stack;
use std::sync::Arc;

const TEMPLATE: &str = include_str!("page/page.html");
const STYLE: &str = include_str!("page/page.css");
const SCRIPT: &str = include_str!("page/page.js");

/// The inputs of a page.
pub struct Page<'a> {
    run: &'a PastRun,
    call: String,
    reproduce: String,
    shrink: String,
    why: Vec<String>,
    settings: Vec<ChangedSetting>,
    sharing: Vec<Sharing>,
    happened: Happened,
    /// The stack to run again for what the history lacks, if any.
    again: Option<Arc<dyn Stack>>,
    /// The request whose path comes first, if one is asked for.
    request: Option<Id>,
    /// The findings of a survey that this run shows.
    findings: Vec<crate::survive::diagram::Story>,
}

/// A setting that isn't at its default.
struct ChangedSetting {
    name: String,
    value: String,
    default: String,
    why: String,
}

impl<'a> Page<'a> {
    /// The page of `run` for `stack`. `call` is the command that runs this program.
    pub fn of(run: &'a PastRun, stack: &dyn Stack, call: &str) -> Self {
        let stored = StoredRun { folder: run.folder.clone() };
        let reproduce = Reproduce::by(call, stack, &run.plan, None, Some(&stored));
        Self {
            run,
            call: call.to_owned(),
            reproduce: reproduce.line(),
            shrink: reproduce.minimize().unwrap_or_default(),
            happened: Happened::of(run.events()),
            why: cause::described(&run.plan.scenario, run.plan.variant.as_deref(), stack),
            settings: changed_settings(&run.plan, stack),
            sharing: sharing(run),
            again: None,
            request: None,
            findings: crate::survive::diagram::stored(run),
        }
    }

    /// Also shows which servers a request passed, and its calls if they are programs, which takes another run.
    #[must_use]
    pub fn with_passage(self, stack: Arc<dyn Stack>) -> Self {
        Self { again: Some(stack), ..self }
    }

    /// Shows the path of `request` first.
    pub(crate) fn with_request(self, request: Option<Id>) -> Self {
        Self { request, ..self }
    }

    /// The request whose path it shows first.
    pub(crate) fn first_request(&self) -> Option<Id> {
        sections::requests(self, &data::of(self)).first().copied()
    }

    /// The complete file.
    pub fn html(&self) -> String {
        let is_about_run = self.request.is_none();
        if let Some(html) =
            is_about_run.then(|| crate::survive::experiments::html(self.run, &self.reproduce)).flatten()
        {
            return html;
        }
        let data = data::of(self);
        let mut body = Markup::default();
        sections::write(self, &data, &mut body);
        let mut title = Markup::default();
        title.text(format_args!("{}: {}", self.headline(&data), self.run.title()));
        fill(&[
            ("TITLE", &title.finish()),
            ("STYLE", &[markup::STYLE, STYLE, crate::survive::diagram::STYLE].concat()),
            ("BODY", &body.finish()),
            ("DATA", &markup::json_in_script(&data)),
            ("SCRIPT", SCRIPT),
        ])
    }

    fn headline(&self, data: &data::Data<'_>) -> String {
        if let Some(story) = self.findings.first() {
            return story.headline.clone();
        }
        sections::headline(self, data)
    }

    /// The plan as a file, for readers who have only the page.
    fn plan_text(&self) -> String {
        plan_file::write(&self.run.plan)
    }
}

/// Fills the placeholders of the template in order. Inserted text isn't searched for placeholders.
fn fill(parts: &[(&str, &str)]) -> String {
    let (mut rest, mut whole) = (TEMPLATE, String::new());
    for (name, part) in parts {
        let marker = format!("/*{name}*/");
        let (before, after) = rest.split_once(&marker).expect("the template has all places, in this order");
        whole.push_str(before);
        whole.push_str(part);
        rest = after;
    }
    whole.push_str(rest);
    whole
}

fn changed_settings(plan: &Plan, stack: &dyn Stack) -> Vec<ChangedSetting> {
    let changed = usual::changed(plan, stack).into_iter().map(|changed| ChangedSetting {
        name: changed.name.to_owned(),
        value: changed.value.to_owned(),
        default: changed.usual,
        why: changed.setting.why.to_owned(),
    });
    changed.collect()
}

/// The downtime of the roles with several nodes that were ever down.
fn sharing(run: &PastRun) -> Vec<Sharing> {
    let (mut observer, measured) = SharingObserver::new(&run.plan);
    run.events().for_each(|event| observer.observe(&event));
    let measured = measured.lock().expect("no observer panics");
    measured.iter().filter(|sharing| sharing.nodes > 1).cloned().collect()
}

//! The one result of an analysis of a run, and what an analysis reads. [`super::analyses`] lists them, and every output renders them.
//!
//! An analysis is a function from a `Subject` to an `Analysis`, and `lost.rs` is a short example. Its result may have lines for
//! the terminal's summary, a lead sentence for the top of the page, details such as tables, and fields for JSON.

use super::happened::Happened;
use super::past::PastRun;
use super::path::Path;
use super::story::{self, Record, Story};
use invariants::{Verdict, processes};
use scenarios::expectation::Judgement;
use scenarios::library;
use scenarios::store::{Broken, RunSummary, StoredRun};
use serde::Serialize;
use serde_json::{Map, Value, json};
use sim::history::{self, Event, NodeIndex};
use sim::plan::Plan;
use sim::stack::Stack;
use std::cell::OnceCell;

/// Number of violations that a summary shows.
pub(crate) const VIOLATIONS_MOST: usize = 3;

/// The run that is analysed.
pub(crate) struct Subject<'a> {
    pub(crate) plan: &'a Plan,
    pub(crate) summary: &'a RunSummary,
    pub(crate) happened: &'a Happened,
    /// Its violations, the worst first.
    pub(crate) broken: Vec<Broken>,
    pub(crate) stored: Option<StoredRun>,
    /// The stack, if the run has just been made on this host.
    pub(crate) stack: Option<&'a dyn Stack>,
    /// The command that runs this program.
    pub(crate) call: String,
    /// Whether details are shown. Otherwise an analysis may leave out those that take long to find.
    pub(crate) wants_details: bool,
    /// The paths of requests, if the run has been repeated to trace them.
    pub(crate) paths: &'a [Path],
    /// Its history is read for these when they are first asked for.
    pub(crate) record: OnceCell<Option<Record>>,
    pub(crate) story: OnceCell<Option<Story>>,
}

impl<'a> Subject<'a> {
    pub(crate) fn new(plan: &'a Plan, summary: &'a RunSummary, happened: &'a Happened) -> Self {
        let (broken, call) = (ranked(plan, summary, happened), "hogwash".to_owned());
        Self {
            plan,
            summary,
            happened,
            broken,
            stored: None,
            stack: None,
            call,
            wants_details: false,
            paths: &[],
            record: OnceCell::new(),
            story: OnceCell::new(),
        }
    }

    /// A stored run, with details.
    pub(crate) fn of(run: &'a PastRun, happened: &'a Happened) -> Self {
        let stored = Some(StoredRun { folder: run.folder.clone() });
        Self { stored, wants_details: true, ..Self::new(&run.plan, &run.capsule, happened) }
    }

    /// Reads its history from the store. That takes time, so first check that the plan has something to find.
    pub(crate) fn events(&self) -> Vec<Event> {
        let bytes = self.stored.as_ref().and_then(|run| run.history().ok()).unwrap_or_default();
        history::read(&bytes).into_iter().flatten().map_while(Result::ok).collect()
    }

    /// What stories need of its history; `None` if no violation can have one, or the run isn't stored.
    pub(crate) fn record(&self) -> Option<&Record> {
        let read = || {
            let stored = self.stored.as_ref().filter(|_| self.broken.iter().any(story::is_told))?;
            let bytes = stored.history().ok()?;
            let events = history::read(&bytes).ok()?.map_while(Result::ok);
            let named = self.broken.iter().flat_map(|one| one.ids.iter().copied()).collect();
            let mut record = Record::of(self.plan, events, &named);
            record.acquit(&self.needless(stored));
            Some(record)
        };
        self.record.get_or_init(read).as_ref()
    }

    /// The faults without which the run fails all the same, if `explain` has found that another is needed.
    fn needless(&self, stored: &StoredRun) -> Vec<usize> {
        let explanation = stored.explanation().ok().flatten();
        let first = self.broken.iter().find(|one| story::is_told(one));
        let explanation = explanation.filter(|it| first.is_some_and(|first| first.invariant == it.invariant));
        let mut tried = explanation.map(|it| it.faults).unwrap_or_default();
        let has_cause = tried.iter().any(|one| one.passes);
        tried.retain(|one| has_cause && !(one.passes || one.otherwise || one.untried));
        let faults = self.plan.faults.iter().enumerate();
        faults
            .filter(|(_, fault)| tried.iter().any(|one| one.name == fault.name))
            .map(|(index, _)| index)
            .collect()
    }

    /// Its story. An expected violation has it only if no other is unexpected.
    pub(crate) fn story(&self) -> Option<&Story> {
        let is_unexpected =
            |one: &Broken| self.summary.judgements.get(&one.invariant) == Some(&Judgement::Unexpected);
        let matters = |one: &&Broken| is_unexpected(one) || !self.broken.iter().any(is_unexpected);
        self.story.get_or_init(|| Story::first(self.record()?, self.broken.iter().filter(matters))).as_ref()
    }

    /// Whether its story names what set the failure off.
    pub(crate) fn is_explained(&self) -> bool {
        self.story().is_some_and(Story::has_cause)
    }

    /// Whether it is a built-in scenario that has failed just as it is meant to, so that its own faults are the cause.
    pub(crate) fn is_example(&self) -> bool {
        let is_expected =
            |one: &Broken| self.summary.judgements.get(&one.invariant) == Some(&Judgement::Expected);
        let is_built_in = library::BUILT_IN.iter().any(|(name, _)| *name == self.plan.scenario);
        is_built_in && !self.broken.is_empty() && self.broken.iter().all(is_expected)
    }

    /// A node's name, or `world`.
    pub(crate) fn node(&self, node: NodeIndex) -> &'a str {
        self.plan.nodes.get(node.0 as usize).map_or("world", |node| &node.name)
    }

    /// Whether programs did harm that a reader wants explained: a violation, a loss or an exit.
    pub(crate) fn has_harm(&self) -> bool {
        self.plan.is_programs()
            && (!self.broken.is_empty()
                || !self.happened.unordered_exits(self.plan).is_empty()
                || self.happened.confirmations(self.plan).lost().next().is_some())
    }
}

/// The violations, unexpected ones first. A process that ends is the cause of most others.
fn ranked(plan: &Plan, summary: &RunSummary, happened: &Happened) -> Vec<Broken> {
    let mut laws = Vec::from_iter(summary.violations.chunk_by(|one, next| one.invariant == next.invariant));
    laws.sort_by_key(|own| {
        let law = &own[0].invariant;
        (
            summary.judgements.get(law) != Some(&Judgement::Unexpected),
            summary.verdicts.get(law) != Some(&Verdict::Violated),
            law != processes::LAW.name,
        )
    });
    // The first violation of each law, then the second of each, and so on.
    let mut violations: Vec<(usize, &Broken)> = Vec::new();
    let programs = plan.is_programs();
    for own in laws {
        let mut own = Vec::from_iter(own);
        // A lost request matters most, and shows last.
        own.sort_by_key(|violation| programs || !violation.ids.iter().any(|id| happened.is_lost(id)));
        violations.extend(own.into_iter().enumerate());
    }
    violations.sort_by_key(|(rank, _)| *rank);
    violations.into_iter().map(|(_, one)| one.clone()).collect()
}

/// The question that an analysis answers, which decides where it stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Topic {
    /// What was damaged.
    Harm,
    /// What happened besides the plan's faults.
    Events,
    /// Why it fails. A batch shows the leads of these with each failure.
    Cause,
    /// What became of single requests.
    Requests,
    /// What ran.
    Setup,
}

/// What an analysis has found. Its texts are plain, and backticks mark code.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Analysis {
    /// Its name in JSON, and its anchor on the page.
    pub(crate) id: &'static str,
    pub(crate) topic: Topic,
    pub(crate) title: String,
    /// One sentence without its full stop, which follows the title at the top of the page.
    pub(crate) lead: Option<String>,
    /// Its lines in the terminal's summary.
    pub(crate) summary: Vec<Line>,
    /// Its section on the page, which `-v` prints too.
    pub(crate) details: Vec<Block>,
    /// Whether other outputs leave out its summary, since other analyses say the same there.
    #[serde(skip)]
    pub(crate) is_only_summary: bool,
    /// Fields of the run's JSON line.
    #[serde(skip)]
    pub(crate) fields: Map<String, Value>,
}

/// A line of a summary.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Line {
    /// A word or two, or nothing if it continues the line above.
    pub(crate) label: &'static str,
    pub(crate) text: String,
    /// Number of the terminal's rows at which it is cut.
    #[serde(skip)]
    pub(crate) rows_most: usize,
}

/// A part of the details.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Block {
    Heading(String),
    Text(String),
    /// Lines that are shown as they are, such as a stack.
    Code(Vec<String>),
    Table(Table),
    /// A picture of who was active when. Only the page has it, so the text must say the same.
    Lanes(Vec<Row>),
    /// Blocks that the page hides behind their title.
    Folded(String, Vec<Block>),
}

#[derive(Clone, Debug, Serialize)]
pub(crate) struct Table {
    pub(crate) columns: Vec<Column>,
    pub(crate) rows: Vec<Row>,
}

/// A column, with its heading.
#[derive(Clone, Copy, Debug, Serialize)]
#[serde(untagged)]
pub(crate) enum Column {
    /// A time or a name, which isn't wrapped.
    Short(&'static str),
    /// What a program has said.
    Quote(&'static str),
    /// How the row's step ended.
    Outcome(&'static str),
}

#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Row {
    pub(crate) cells: Vec<String>,
    /// Number of steps that it is nested in. That indents its second cell.
    pub(crate) depth: usize,
    /// Whether its step failed.
    pub(crate) is_bad: bool,
    /// The times that the page draws as bars, on a scale that the rows share.
    pub(crate) spans_ns: Vec<[u64; 2]>,
}

impl Analysis {
    /// An analysis that has found nothing yet, which no output shows.
    pub(crate) fn new(id: &'static str, topic: Topic, title: impl Into<String>) -> Self {
        let (summary, details, fields) = Default::default();
        Self { id, topic, title: title.into(), lead: None, summary, details, is_only_summary: false, fields }
    }

    /// Adds a line to the summary.
    pub(crate) fn line(&mut self, label: &'static str, text: impl Into<String>) {
        self.short_line(label, text, usize::MAX);
    }

    /// Adds a line that the terminal cuts after `rows_most` rows.
    pub(crate) fn short_line(&mut self, label: &'static str, text: impl Into<String>, rows_most: usize) {
        self.summary.push(Line { label, text: text.into(), rows_most });
    }

    /// Adds a field to the run's JSON line.
    pub(crate) fn field(&mut self, name: &str, value: impl Serialize) {
        self.fields.insert(name.to_owned(), json!(value));
    }

    /// Whether it has nothing to tell a reader.
    pub(crate) fn is_empty(&self) -> bool {
        self.is_only_summary || self.lead.is_none() && self.summary.is_empty() && self.details.is_empty()
    }

    /// What a report shows below the lead: the details, or the summary if that is all there is.
    pub(crate) fn body(&self) -> Vec<Block> {
        if self.lead.is_some() || !self.details.is_empty() || self.is_only_summary {
            return self.details.clone();
        }
        let labels = self.summary.iter().map(|line| line.label);
        let are_alike = labels.clone().all(|label| label.is_empty() || Some(label) == labels.clone().next());
        let text = |Line { label, text, .. }: &Line| {
            Block::Text(if are_alike || label.is_empty() { text.clone() } else { format!("{label}: {text}") })
        };
        self.summary.iter().map(text).collect()
    }
}

impl Column {
    pub(crate) fn heading(self) -> &'static str {
        let (Self::Short(heading) | Self::Quote(heading) | Self::Outcome(heading)) = self;
        heading
    }
}

impl Row {
    pub(crate) fn of(cells: impl IntoIterator<Item = String>) -> Self {
        Self { cells: cells.into_iter().collect(), ..Self::default() }
    }
}

impl Block {
    pub(crate) fn table(columns: &[Column], rows: impl IntoIterator<Item = Row>) -> Self {
        Self::Table(Table { columns: columns.to_vec(), rows: rows.into_iter().collect() })
    }
}

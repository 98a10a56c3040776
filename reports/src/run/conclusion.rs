//! Summarizes a run: verdict, story, violations, faults, and the replicas that were down at once.

use crate::run::analysis::{Analysis, Subject, Topic, VIOLATIONS_MOST};
use crate::run::happened::Happened;
use crate::run::measures::Figures;
use crate::run::sharing::Sharing;
use crate::run::words::brief;
use crate::run::{damage, exits, failures, likely, told};
use invariants::tolerances::UNANSWERED_NS;
use invariants::{Verdict, messages, processes};
use render::figures::rough;
use render::terminal::Paint;
use scenarios::expectation::Judgement;
use scenarios::minority::Minority;
use scenarios::runner::{LawReport, RunReport};
use scenarios::store::Broken;
use scenarios::usual;
use sim::duration_text::readable;
use sim::stack::Stack;
use sim::text::counted;

/// Maximum length of a line.
pub(crate) const COLUMNS: usize = 100;
/// Column in which the text of a line begins.
const INDENT: usize = 12;
/// Maximum number of lines for a violation, which may quote keys, values and errors.
const TEXT_LINES_MOST: usize = 2;
/// Maximum lines of a violation that names each dependency of a cycle.
const CYCLE_LINES_MOST: usize = 5;
/// Maximum number of undecided or untested laws that are shown with their reasons.
const REASONS_MOST: usize = 2;
/// Maximum number of lines for faults.
const FAULT_LINES_MOST: usize = 4;

/// The verdict on a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RunVerdict {
    /// An unexpected violation.
    Violated,
    /// Only expected violations.
    AsExpected,
    /// Violated, but by more faults than the design promises to survive.
    BeyondDesign,
    /// An expected violation didn't occur with this seed.
    NotShown,
    /// A law is undecided.
    Undecided,
    /// All exercised laws held.
    Held,
    /// No law was exercised.
    NothingTested,
    /// No request was answered, or a program never got ready.
    NothingServed,
}

impl RunVerdict {
    pub(crate) fn of(laws: &[LawReport]) -> Self {
        let any = |is: fn(&LawReport) -> bool| laws.iter().any(is);
        if any(|law| law.judgement == Judgement::Unexpected) {
            Self::Violated
        } else if any(|law| law.finding.verdict == Verdict::Violated) {
            Self::AsExpected
        } else if any(|law| law.finding.verdict == Verdict::BeyondDesign) {
            Self::BeyondDesign
        } else if any(LawReport::serves_nobody) {
            Self::NothingServed
        } else if any(|law| law.judgement == Judgement::Missing) {
            Self::NotShown
        } else if any(|law| law.finding.verdict == Verdict::Undecided) {
            Self::Undecided
        } else if any(|law| law.finding.verdict == Verdict::Held) {
            Self::Held
        } else {
            Self::NothingTested
        }
    }

    pub(crate) fn words(self) -> &'static str {
        match self {
            Self::Violated => "VIOLATED",
            Self::AsExpected => "VIOLATED, as expected",
            Self::BeyondDesign => "BROKEN BEYOND DESIGN, not a failure",
            Self::NotShown => "HELD, but some seed must show a violation",
            Self::Undecided | Self::NothingTested => "NOT JUDGED",
            Self::Held => "HELD",
            Self::NothingServed => "NOTHING SERVED",
        }
    }

    pub(crate) fn painted(self, paint: Paint) -> String {
        match self {
            Self::Violated | Self::AsExpected => paint.bad(self.words()),
            Self::Held => paint.good(self.words()),
            _ => paint.doubtful(self.words()),
        }
    }
}

/// The labels of the analyses' lines that follow the violations at once: the contradiction, who lost what, and the likely cause.
const AT_A_GLANCE: [&str; 3] = [told::EVIDENCE, "lost", "cause"];
/// Maximum number of lines between the verdict of a failure and its next command. With those two, the comparison of a replay and
/// the pace, a screen has 15.
const SCREEN_LINES: usize = 11;

/// A label's lines, which are shown whole or not at all.
type Entry = Vec<String>;

/// The entries of the analyses' summaries that are wanted, by their topic and label.
fn entries(analyses: &[Analysis], is_wanted: impl Fn(Topic, &str) -> bool) -> Vec<Entry> {
    let all = analyses.iter().flat_map(|one| {
        let entries = one.summary.chunk_by(|_, next| next.label.is_empty());
        entries.filter(|lines| is_wanted(one.topic, lines[0].label))
    });
    all.map(|lines| lines.iter().flat_map(|line| wrapped(line.label, &line.text, line.rows_most)).collect())
        .collect()
}

fn labelled(analyses: &[Analysis], labels: &[&str]) -> Vec<Entry> {
    labels.iter().flat_map(|wanted| entries(analyses, |_, label| label == *wanted)).collect()
}

fn about(analyses: &[Analysis], wanted: Topic) -> Vec<Entry> {
    entries(analyses, |topic, label| topic == wanted && label != told::ID && !AT_A_GLANCE.contains(&label))
}

/// A command stays on one line, so that it can be copied.
pub(crate) fn next_line(command: &str) -> String {
    format!("{}{command}", line("next", ""))
}

/// The first screen of a failure: its story, its first violation, and as much further evidence as fits.
pub(crate) fn screen(
    report: &RunReport,
    (run, analyses): (&Subject<'_>, &[Analysis]),
    sharing: &[Sharing],
) -> Vec<String> {
    let mut violations = broken(report, run.happened, &run.broken);
    let others = violations.split_off(violations.len().min(1));
    let story = labelled(analyses, &[told::ID]);
    let rows_most = SCREEN_LINES.saturating_sub(story.iter().map(Vec::len).sum()).max(1);
    violations.iter_mut().for_each(|first| first.truncate(rows_most));
    let needed = [story, violations].concat();
    // The hops are the story of one of the team's own messages.
    let (hops, harm): (Vec<Entry>, Vec<Entry>) =
        about(analyses, Topic::Harm).into_iter().partition(|entry| entry[0].starts_with(&line("hops", "")));
    let mut room = SCREEN_LINES.saturating_sub(needed.iter().chain(&hops).map(Vec::len).sum());
    let mut fitting = |entries: Vec<Entry>| {
        let fits = |entry: &Entry| room.checked_sub(entry.len()).inspect(|left| room = *left).is_some();
        Vec::from_iter(entries.into_iter().filter(fits))
    };
    // They get their room in this order.
    let glance = fitting(labelled(analyses, &AT_A_GLANCE));
    let harm = fitting(harm);
    let shared = fitting(vec![replicas(sharing)]);
    let others = fitting(others);
    let events = fitting(about(analyses, Topic::Events));
    let clues = fitting(about(analyses, Topic::Cause));
    let faults = fitting(if run.is_explained() { Vec::new() } else { vec![faults(run)] });
    let outage = report.outage.filter(|_| run.story().is_none());
    let outage = fitting(Vec::from_iter(outage.map(|outage| vec![line("outage", &outage.to_string())])));
    [needed, others, glance, hops, harm, faults, events, clues, shared, outage].concat().concat()
}

/// All lines below the verdict. The first say what happened, what broke, and why.
pub(crate) fn lines(
    report: &RunReport,
    (run, analyses): (&Subject<'_>, &[Analysis]),
    sharing: &[Sharing],
    figures: Option<&Figures>,
    stack: &dyn Stack,
) -> Vec<String> {
    let happened = run.happened;
    let about = |topic: Topic| about(analyses, topic).concat();
    let first = [
        labelled(analyses, &[told::ID]),
        broken(report, happened, &run.broken),
        labelled(analyses, &AT_A_GLANCE),
    ];
    let mut lines = first.concat().concat();
    lines.extend(about(Topic::Harm));
    lines.extend(faults(run));
    lines.extend(about(Topic::Events));
    lines.extend(settings(run, stack));
    lines.extend(about(Topic::Cause));
    lines.extend(replicas(sharing));
    lines.extend(requests(report, figures));
    lines.extend(about(Topic::Requests));
    if report.nothing_served.is_none() {
        lines.extend(names("held", &report.laws, |law| law.finding.verdict == Verdict::Held));
        lines.extend(remarks(&report.laws));
        if report.broken().is_empty() {
            lines.extend(minorities(&happened.minorities.all(&report.plan)));
        }
        lines.extend(open(&report.laws));
    }
    lines.extend(lesson(report, stack));
    lines.extend(about(Topic::Setup));
    lines
}

/// The longest outage, and what became of all requests. A request that fails in an outage may still succeed later.
fn requests(report: &RunReport, figures: Option<&Figures>) -> Vec<String> {
    let late =
        report.outage.zip(figures).map_or(0, |(outage, all)| outage.failed.saturating_sub(all.failures()));
    let outage = report.outage.map(|outage| line("outage", &outage.to_string()));
    let waited = readable(UNANSWERED_NS);
    let later = (late > 0).then(|| {
        line(
            "",
            &format!("at least {late} of them succeeded later, after a retry or a wait of over {waited}"),
        )
    });
    let all = figures.and_then(|all| all.line(late > 0)).map(|text| line("requests", &text));
    let lines = if late > 0 { [outage, later, all] } else { [all, outage, None] };
    lines.into_iter().flatten().collect()
}

/// The summary of `analysis`.
pub(crate) fn summary(analysis: &Analysis) -> Vec<String> {
    analysis.summary.iter().flat_map(|line| wrapped(line.label, &line.text, line.rows_most)).collect()
}

/// What a variant that is meant to fail shows.
fn lesson(report: &RunReport, stack: &dyn Stack) -> Vec<String> {
    if report.plan.variant.is_none() || RunVerdict::of(&report.laws) != RunVerdict::AsExpected {
        return Vec::new();
    }
    let described = super::cause::described(&report.plan.scenario, report.plan.variant.as_deref(), stack);
    let is_model = !described.is_empty() && !report.plan.is_programs();
    let model = is_model
        .then(|| ("system", "the built-in service, which resizes pictures, acts this out".to_owned()));
    let rows = ["scenario", "variant"].into_iter().zip(described).chain(model);
    let note = "this variant is meant to fail: run it without `--variant` to compare the safe settings";
    rows.flat_map(|(label, text)| lines_of(label, &text.replace('\n', " ")))
        .chain([line("note", note)])
        .collect()
}

/// Whether the nodes that partitions cut off were asked.
fn minorities(all: &[Minority]) -> Vec<String> {
    let (asked, others): (Vec<&Minority>, Vec<&Minority>) = all.iter().partition(|one| one.asked > 0);
    let nodes = |some: &[&Minority]| {
        let names =
            std::collections::BTreeSet::from_iter(some.iter().flat_map(|one| &one.nodes).map(String::as_str));
        (!names.is_empty()).then(|| Vec::from_iter(names).join(", "))
    };
    let (requests, served) = asked.iter().fold((0, 0), |sums, one| (sums.0 + one.asked, sums.1 + one.served));
    let asked = nodes(&asked).map(|nodes| {
        format!("{nodes} got {} while cut off, and served {served}", counted(requests, "request"))
    });
    let others = nodes(&others).map(|nodes| {
        format!("no built-in client stayed with {nodes} in a partition: stale answers may be missed")
    });
    asked.iter().chain(&others).flat_map(|text| lines_of("minority", text)).collect()
}

/// What else the laws that hold have seen.
fn remarks(laws: &[LawReport]) -> Vec<String> {
    let held = laws.iter().filter(|law| law.finding.verdict == Verdict::Held);
    let remarks = held.flat_map(|law| {
        law.finding.because.iter().flat_map(|text| text.lines()).map(move |text| (law.law.name, text))
    });
    remarks.flat_map(|(law, text)| lines_of(law, text)).collect()
}

/// The label of the laws that are undecided or weren't exercised.
const NOT_JUDGED: &str = "not judged";

/// Why laws are undecided, and what those need that are asked for and untested.
fn open(laws: &[LawReport]) -> Vec<String> {
    if let Some(law) = laws.iter().find(|law| law.finding.lacks_stalls())
        && RunVerdict::of(laws) == RunVerdict::NothingTested
    {
        return lines_of(NOT_JUDGED, law.finding.because.as_deref().unwrap_or_default());
    }
    let is_broken = laws.iter().any(|law| !law.finding.violations.is_empty());
    let is_undecided = |law: &LawReport| law.finding.verdict == Verdict::Undecided && !law.expected.is_any();
    let told = |reason: &str, is: fn(&LawReport) -> bool| {
        let some: Vec<&LawReport> = laws.iter().filter(|law| is(law)).collect();
        if is_broken || some.len() > REASONS_MOST {
            let names = Vec::from_iter(some.iter().map(|law| law.law.name));
            let text = (!names.is_empty()).then(|| format!("{}: {reason}", listed(&names)));
            return text.map(|text| lines_of(NOT_JUDGED, &text)).unwrap_or_default();
        }
        let why = |law: &LawReport| {
            format!("{}: {}", law.law.name, law.finding.because.as_deref().unwrap_or_default())
        };
        let lines =
            |law: &LawReport| Vec::from_iter(why(law).lines().flat_map(|text| lines_of(NOT_JUDGED, text)));
        some.into_iter().flat_map(lines).collect()
    };
    [told("the check couldn't finish", is_undecided), told("not exercised", LawReport::is_untested)].concat()
}

/// The column at which the text after `label` begins.
fn indent(label: &str) -> usize {
    INDENT.max(label.chars().count() + 3)
}

/// A label and its text on one line, truncated if necessary.
pub(crate) fn line(label: &str, text: &str) -> String {
    let indent = indent(label);
    let room = COLUMNS - indent;
    let text = match text.char_indices().nth(room) {
        None => text.to_owned(),
        Some(_) => format!("{}…", text.chars().take(room - 1).collect::<String>().trim_end()),
    };
    format!("  {label:width$}{text}", width = indent - 2)
}

/// A label and its text, wrapped.
pub(crate) fn lines_of(label: &str, text: &str) -> Vec<String> {
    wrapped(label, text, usize::MAX)
}

/// A label and its text on `most` lines, of which the last is truncated if necessary.
fn wrapped(label: &str, text: &str, most: usize) -> Vec<String> {
    let mut lines: Vec<String> = vec![String::new()];
    for word in text.split(' ') {
        let has_room = lines.len() < most;
        let last = lines.last_mut().expect("there is one");
        if has_room
            && !last.is_empty()
            && last.chars().count() + 1 + word.chars().count() > COLUMNS - indent(label)
        {
            lines.push(word.to_owned());
        } else {
            last.push_str(if last.is_empty() { "" } else { " " });
            last.push_str(word);
        }
    }
    let blank = " ".repeat(label.chars().count());
    let labels = std::iter::once(label).chain(std::iter::repeat(&*blank));
    labels.zip(lines).map(|(label, text)| line(label, &text)).collect()
}

/// The failures behind the `ranked` violations.
fn broken(report: &RunReport, happened: &Happened, ranked: &[Broken]) -> Vec<Entry> {
    let is = |law: &str, judgement| {
        report.laws.iter().any(|one| one.law.name == law && one.judgement == judgement)
    };
    let mixed = ranked.iter().any(|one| is(&one.invariant, Judgement::Unexpected));
    let failures = failures::group(ranked, happened, report.plan.is_programs());
    let mut lines = Vec::new();
    for failure in failures.iter().take(VIOLATIONS_MOST) {
        let law = failure.root.invariant.as_str();
        let expected = if mixed && is(law, Judgement::Expected) { "as expected: " } else { "" };
        let most = match law {
            name if name == processes::LAW.name => exits::REASON_ROWS_MOST,
            name if name == invariants::isolation::LAW.name || name == messages::LAW.name => CYCLE_LINES_MOST,
            _ => TEXT_LINES_MOST,
        };
        let mut entry = wrapped(law, &format!("{expected}{}", brief(&failure.root.message)), most);
        entry.extend(failure.echo().iter().flat_map(|text| wrapped("", text, TEXT_LINES_MOST)));
        lines.push(entry);
    }
    let (shown, hidden) = failures.split_at(failures.len().min(VIOLATIONS_MOST));
    let mut more: Vec<&str> = Vec::new();
    for law in hidden.iter().map(|failure| failure.root.invariant.as_str()) {
        let is_named = more.contains(&law) || shown.iter().any(|failure| failure.root.invariant == law);
        more.extend((!is_named).then_some(law));
    }
    if !more.is_empty() {
        lines.push(vec![line("and", &format!("also broken: {}", listed(&more)))]);
    } else if !hidden.is_empty() {
        lines.push(vec![line("and", &format!("{} more, with -v", hidden.len()))]);
    }
    lines
}

/// The faults, those that did the damage first.
fn faults(run: &Subject<'_>) -> Vec<String> {
    let (plan, happened) = (run.plan, run.happened);
    let first = damage::first(run).map(|damage| damage.faults).or_else(|| Some(likely::first(run)?.faults));
    let faults = happened.faults_after(plan, &first.unwrap_or_default());
    let mut lines: Vec<String> = Vec::new();
    for (index, fault) in faults.iter().enumerate() {
        let fault = lines_of("fault", fault);
        let is_last = index + 1 == faults.len();
        if lines.len() + fault.len() > FAULT_LINES_MOST - usize::from(!is_last) {
            lines.push(line("faults", &format!("{} more, with -v", faults.len() - index)));
            break;
        }
        lines.extend(fault);
    }
    let never: Vec<&str> = happened.never(plan).iter().map(|fault| fault.name.as_str()).collect();
    if !never.is_empty() {
        lines.push(line("faults", &format!("never happened: {}", listed(&never))));
    }
    let idle: Vec<&str> = happened.without_effect(plan).iter().map(|fault| fault.name.as_str()).collect();
    if !idle.is_empty() {
        lines.push(line("faults", &format!("without effect: {}", listed(&idle))));
    }
    lines
}

/// The changed settings.
fn settings(run: &Subject<'_>, stack: &dyn Stack) -> Vec<String> {
    let changed = usual::changed(run.plan, stack);
    let changed = Vec::from_iter(changed.iter().map(|changed| format!("{}={}", changed.name, changed.value)));
    if changed.is_empty() { Vec::new() } else { wrapped("settings", &changed.join(" "), TEXT_LINES_MOST) }
}

/// The role whose replicas were all down for the longest time.
pub(crate) fn replicas(sharing: &[Sharing]) -> Vec<String> {
    let at_once = sharing.iter().filter(|sharing| sharing.nodes > 1 && sharing.all_down_ns > 0);
    let worst = at_once.max_by_key(|sharing| (sharing.all_down_ns, sharing.nodes));
    worst.map(|worst| lines_of("replicas", &worst.together())).unwrap_or_default()
}

/// The names of the laws with a given verdict, on one line.
fn names(label: &str, laws: &[LawReport], is: fn(&LawReport) -> bool) -> Option<String> {
    let names: Vec<&str> = laws.iter().filter(|law| is(law)).map(|law| law.law.name).collect();
    (!names.is_empty()).then(|| line(label, &listed(&names)))
}

/// As many of `names` as fit, and the number of the others.
pub(crate) fn listed(names: &[&str]) -> String {
    let room = COLUMNS - INDENT - ", 99 more".len();
    let mut text = String::new();
    for (index, name) in names.iter().enumerate() {
        let length = text.chars().count() + name.chars().count() + 2;
        if index > 0 && length > room {
            return format!("{text}, {} more", names.len() - index);
        }
        text.push_str(if index > 0 { ", " } else { "" });
        text.push_str(name);
    }
    text
}

/// The scenario with its variant and seed.
pub(crate) fn title(report: &RunReport) -> String {
    let variant = report.plan.variant.as_ref().map_or(String::new(), |variant| format!(" ({variant})"));
    format!("{}{variant}, seed {}", report.plan.scenario, report.plan.seed)
}

/// The number of lost accepted requests.
pub(crate) fn lost(happened: &Happened) -> String {
    format!("{} of {} lost", happened.lost(), counted(happened.accepted, "accepted request"))
}

/// The duration of the run in simulated and real time.
pub(crate) fn pace(report: &RunReport) -> String {
    let seconds = report.wall.as_secs_f64();
    #[expect(clippy::cast_precision_loss, reason = "for a ratio")]
    let ratio = report.simulated_ns as f64 / 1e9 / seconds;
    format!("{} simulated in {seconds:.1} s ({}x real time)", readable(report.simulated_ns), rough(ratio))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_line_is_wider_than_a_terminal() {
        let names: Vec<String> = (0..30).map(|number| format!("fault-{number}")).collect();
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        let text = line("held", &listed(&names));
        assert!(text.chars().count() <= COLUMNS && text.ends_with(" more"), "{text}");
        assert_eq!(line("fault", &"a".repeat(200)).chars().count(), COLUMNS);
        assert_eq!(line("held", "delivery"), "  held      delivery");
        let long = line("resilience", &"a".repeat(200));
        assert!(long.starts_with("  resilience a") && long.chars().count() == COLUMNS, "{long}");
    }
}

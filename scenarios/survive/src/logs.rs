//! What the programs of a run say, and which of them are down.

use super::roles::{self, Restart};
use invariants::logs::{Lines, Repeated, Severity};
use invariants::tolerances::LOG_RECENT_NS;
use serde::{Deserialize, Serialize};
use sim::history::{Down, Event, Fact, ProgramEnd};
use sim::plan::{NodePlan, Plan};
use std::collections::{BTreeSet, VecDeque};

/// The number of a node's last lines that are kept.
const LINES_MOST: usize = 200;
/// The length of quoted lines.
const CHARS_MOST: usize = 180;

/// A line of a log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub struct Logged {
    /// The role that logs it.
    pub role: String,
    /// Its text.
    pub line: String,
    /// Whether that role never gets over it. Failures that have such a line in common have one cause.
    pub is_fatal: bool,
}

/// A process that has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Ending {
    pub(crate) at_ns: u64,
    pub(crate) node: String,
    pub(crate) role: String,
    /// Why, in its own words if it has any.
    pub(crate) why: String,
    /// Its error, or else its last line, if it has ended by itself.
    pub(crate) words: String,
    /// Whether its exit code is 0.
    pub(crate) is_success: bool,
    /// Whether it logged an error before.
    pub(crate) has_error: bool,
    /// Whether nothing starts it again.
    pub(crate) is_for_good: bool,
}

/// A repeated line as a sentence.
pub(crate) fn quote(line: &Repeated) -> String {
    format!("{} logs {} times: {}", line.role, line.count, short(&line.line))
}

#[derive(Default)]
struct Node {
    name: String,
    role: String,
    /// Whether a supervisor starts it again however often it ends.
    has_supervisor: bool,
    lines: VecDeque<(u64, String)>,
    /// How its program ended, if the last line says so.
    exit: Option<ProgramEnd>,
    /// Its last process, if that has ended and no other has started.
    ended: Option<Ending>,
}

pub(crate) struct Logs {
    nodes: Vec<Node>,
    plans: Vec<NodePlan>,
    lines: Lines,
    /// The processes that ended by themselves.
    pub(crate) endings: Vec<Ending>,
}

impl Logs {
    pub(crate) fn new(plan: &Plan) -> Self {
        let roles = roles::all(plan);
        let nodes = plan.nodes.iter().map(|node| Node {
            name: node.name.clone(),
            role: node.role.clone(),
            has_supervisor: !roles
                .iter()
                .any(|role| role.name == node.role && role.restart != Restart::Always),
            ..Node::default()
        });
        Self {
            nodes: nodes.collect(),
            plans: plan.nodes.clone(),
            lines: Lines::default(),
            endings: Vec::new(),
        }
    }

    /// The name of the node of `event`.
    pub(crate) fn node_of(&self, event: &Event) -> &str {
        self.nodes.get(event.node.0 as usize).map_or("", |node| &node.name)
    }

    /// The role of the node of `event`.
    pub(crate) fn role_of(&self, event: &Event) -> &str {
        self.nodes.get(event.node.0 as usize).map_or("", |node| &node.role)
    }

    /// Takes note of an event of a node that isn't a client.
    pub(crate) fn note(&mut self, event: &Event) {
        let Some(node) = self.nodes.get_mut(event.node.0 as usize) else { return };
        match &event.fact {
            Fact::Boot { .. } => (node.ended, node.exit, node.lines) = (None, None, VecDeque::new()),
            // hogwash's own clients make their table once they miss it.
            Fact::Note { text } if text.contains("hogwash_kv") => {}
            Fact::Note { text } | Fact::Panic { message: text } | Fact::RunError { reason: text } => {
                if node.lines.len() >= LINES_MOST {
                    node.lines.pop_front();
                }
                node.lines.push_back((event.at_ns, text.clone()));
                node.exit = event.fact.program_end();
                self.lines.add(event.node, event.at_ns, text);
            }
            Fact::Unsupported { .. } | Fact::InvalidFact { .. } | Fact::Unhealthy { .. } => {
                node.lines.extend(event.fact.message().map(|text| (event.at_ns, text.into_owned())));
            }
            Fact::Exit { cause: Down::Crash } if !node.has_supervisor => {
                node.ended = Some(node.ending(event.at_ns, Down::Crash));
            }
            Fact::Exit {
                cause: cause @ (Down::Returned | Down::OutOfMemory | Down::Panic | Down::Abort),
            } => {
                node.ended = Some(node.ending(event.at_ns, *cause));
                self.endings.extend(node.ended.clone());
            }
            _ => {}
        }
    }

    /// The processes that have ended and aren't replaced yet.
    pub(crate) fn down(&self) -> Vec<Ending> {
        self.nodes.iter().filter_map(|node| node.ended.clone()).collect()
    }

    /// For each role, its most telling line that is new since `from_ns`, frequent, and still logged after `still_ns`.
    pub(crate) fn new_lines(&self, from_ns: u64, still_ns: u64) -> Vec<Repeated> {
        first_of_each_role(self.lines.new_since(&self.plans, from_ns, still_ns))
    }

    /// The lines that were first logged between these times, the worst first.
    pub(crate) fn first_logged(&self, from_ns: u64, to_ns: u64) -> Vec<Repeated> {
        self.lines.ranked(&self.plans, |first_ns, _| (from_ns..to_ns).contains(&first_ns))
    }

    /// For each role, its worst frequent complaint that began before `before_ns`, and is still logged after `still_ns`.
    pub(crate) fn old_complaints(&self, before_ns: u64, still_ns: u64) -> Vec<Repeated> {
        let mut lines =
            self.lines.ranked(&self.plans, |first_ns, last_ns| first_ns < before_ns && last_ns >= still_ns);
        lines.retain(|line| line.is_frequent() && line.severity > Severity::Plain);
        first_of_each_role(lines)
    }

    /// The first error that `role` logs between these times and never before, such as one that it ignores.
    pub(crate) fn first_new_line(&self, role: Option<&String>, from_ns: u64, to_ns: u64) -> Option<String> {
        let new = self.first_logged(from_ns, to_ns);
        let errors = new
            .iter()
            .filter(|line| role.is_none_or(|role| *role == line.role) && line.severity > Severity::Plain);
        let first = errors.min_by_key(|line| line.first_ns)?;
        Some(format!("{} logs: {}", first.role, short(&first.line)))
    }

    /// The first of the worst complaints of each role that are new between these times, and the last words of each program that is
    /// `down`.
    pub(crate) fn news(&self, [from_ns, to_ns]: [u64; 2], down: &[Ending]) -> Vec<Logged> {
        let mut new = self.first_logged(from_ns, to_ns);
        new.retain(|line| line.severity > Severity::Plain);
        new.sort_by_key(|line| (std::cmp::Reverse(line.severity), line.first_ns));
        let last_words = down.iter().filter(|ending| !ending.words.is_empty());
        let fatal =
            last_words.map(|one| Logged { role: one.role.clone(), line: short(&one.words), is_fatal: true });
        let others =
            new.into_iter().map(|one| Logged { role: one.role, line: short(&one.line), is_fatal: false });
        let mut roles = BTreeSet::new();
        fatal.chain(others).filter(|one| roles.insert(one.role.clone())).collect()
    }

    /// The first line with the level of an error that `role` logs after `from_ns`, and never before.
    pub(crate) fn first_new_error(&self, role: &str, from_ns: u64) -> Option<Repeated> {
        let new = self.first_logged(from_ns, u64::MAX).into_iter();
        let errors = new.filter(|line| line.role == role && line.severity == Severity::Error);
        errors.min_by_key(|line| line.first_ns)
    }

    /// Whether the role of `line` has logged one like it.
    pub(crate) fn has(&self, line: &Repeated) -> bool {
        let all = self.lines.ranked(&self.plans, |_, _| true);
        all.iter().any(|own| own.role == line.role && own.pattern == line.pattern)
    }

    /// The last error of each node that has logged one.
    pub(crate) fn last_errors(&self) -> Vec<(String, String)> {
        self.nodes.iter().filter_map(|node| Some((node.name.clone(), node.error(0)?))).collect()
    }

    /// For each node, its last error, or else its last line.
    pub(crate) fn last_words(&self) -> Vec<(String, String)> {
        let said = |node: &Node| node.error(0).or_else(|| Some(node.lines.back()?.1.trim().to_owned()));
        self.nodes.iter().filter_map(|node| Some((node.name.clone(), said(node)?))).collect()
    }
}

impl Node {
    fn ending(&self, at_ns: u64, cause: Down) -> Ending {
        let exit = self.exit.as_ref().map(ToString::to_string);
        let error = self.error(at_ns);
        let last = || Some(self.own_lines().rfind(|(_, line)| !line.trim().is_empty())?.1.clone());
        Ending {
            at_ns,
            words: error.clone().or_else(last).filter(|_| cause == Down::Returned).unwrap_or_default(),
            node: self.name.clone(),
            role: self.role.clone(),
            is_success: self.exit == Some(ProgramEnd::Exited(0)),
            has_error: error.is_some(),
            is_for_good: !self.has_supervisor,
            why: match cause {
                Down::OutOfMemory => "the kernel kills it for lack of memory".to_owned(),
                Down::Crash => "it is killed".to_owned(),
                _ => error
                    .as_deref()
                    .map_or_else(|| self.last_line(exit.unwrap_or_else(|| cause.to_string())), short),
            },
        }
    }

    /// Its lines without hogwash's own about its end.
    fn own_lines(&self) -> impl DoubleEndedIterator<Item = &(u64, String)> {
        self.lines.range(..self.lines.len() - usize::from(self.exit.is_some()))
    }

    /// How it ended, with what it said last.
    fn last_line(&self, exit: String) -> String {
        match self.own_lines().rfind(|(_, line)| !line.trim().is_empty()) {
            Some((_, line)) => format!("{exit}, after: {}", short(line)),
            None => exit,
        }
    }

    /// The error that it logged shortly before `now_ns`.
    fn error(&self, now_ns: u64) -> Option<String> {
        let recent = self.own_lines().filter(|(at_ns, _)| at_ns + LOG_RECENT_NS >= now_ns);
        let lines: Vec<&str> = recent.map(|(_, line)| line.as_str()).collect();
        let missing = lines.iter().rfind(|line| Lack::in_line(line).is_some());
        missing.map(|line| (*line).to_owned()).or_else(|| invariants::reason_in_log(&lines))
    }
}

/// What a program can't start without.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lack<'a> {
    Program(&'a str),
    Library(&'a str),
}

impl<'a> Lack<'a> {
    /// What a shell, or the loader of glibc or musl, misses in `line`.
    pub(crate) fn in_line(line: &'a str) -> Option<Self> {
        // Programs also warn of libraries that they can do without.
        let is_fatal = ["error while loading shared", "Error: "].iter().any(|sign| line.contains(sign));
        let of_glibc = line.split_once(": cannot open shared object file").filter(|_| is_fatal);
        let of_musl = || Some(line.split_once("Error loading shared library ")?.1.split_once(':')?.0);
        let of_shell = || {
            let call = line.strip_suffix(": not found").or(line.strip_suffix(": command not found"))?;
            let (before, program) = call.rsplit_once(": ")?;
            // As in `sh: `, `/start: 3: ` and `/start: line 3: exec: `.
            let before = before.trim_end_matches(": exec");
            let has_line = before
                .rsplit_once(": ")
                .is_some_and(|(_, at)| at.trim_start_matches("line ").parse::<u32>().is_ok());
            (has_line || before.ends_with("sh")).then_some(Self::Program(program))
        };
        of_glibc
            .and_then(|(before, _)| before.rsplit(' ').next())
            .or_else(of_musl)
            .map(Self::Library)
            .or_else(of_shell)
    }
}

impl std::fmt::Display for Lack<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Program(name) => write!(formatter, "the program `{name}`"),
            Self::Library(name) => write!(formatter, "the library {name}"),
        }
    }
}

fn first_of_each_role(mut lines: Vec<Repeated>) -> Vec<Repeated> {
    let mut roles = BTreeSet::new();
    lines.retain(|line| roles.insert(line.role.clone()));
    lines
}

/// `text` on one line of limited length.
pub(crate) fn short(text: &str) -> String {
    let mut parts = text.split("\u{1b}[");
    let first = parts.next().unwrap_or_default();
    let uncoloured =
        parts.map(|part| part.trim_start_matches(|letter: char| letter.is_ascii_digit() || letter == ';'));
    let text: String =
        [first].into_iter().chain(uncoloured.map(|part| part.strip_prefix('m').unwrap_or(part))).collect();
    let text = sim::text::harmless(text.trim()).replace('\n', " ");
    text.char_indices().nth(CHARS_MOST).map_or(text.clone(), |(end, _)| format!("{}…", &text[..end]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::SECOND_NS;

    #[test]
    fn missing_programs_and_libraries_are_told_apart() {
        let lines = [
            "ImportError: libpq.so.5: cannot open shared object file: No such file or directory",
            "Error loading shared library libpq.so.5: No such file or directory (needed by /app)",
            "/start.sh: 3: exec: gunicorn: not found",
            "GET: user 7: not found",
            "warning: libcuda.so.1: cannot open shared object file",
        ];
        let library = Some(Lack::Library("libpq.so.5"));
        assert_eq!(lines.map(Lack::in_line), [library, library, Some(Lack::Program("gunicorn")), None, None]);
    }

    #[test]
    fn colours_of_a_log_are_left_out() {
        assert_eq!(short("\u{1b}[1;32mmade\u{1b}[39m 2"), "made 2");
    }

    #[test]
    fn a_line_is_evidence_if_it_is_new_and_frequent_at_any_level() {
        let mut logs = Logs::new(&crate::plan_of("nodes.db.run = 'true'"));
        let line = |second: u64, text: &str| format!("{second}s db note text=\"{text} {second}\"\n");
        let later =
            (11..15).map(|second| line(second, "ERROR as always") + &line(second, "certificate has expired"));
        let text = line(1, "ERROR as always") + &later.collect::<String>() + &line(16, "ERROR only once");
        sim::history::from_text(&text, &["db"]).unwrap().iter().for_each(|event| logs.note(event));
        let quotes: Vec<String> = logs.new_lines(10 * SECOND_NS, 0).iter().map(quote).collect();
        assert_eq!(quotes, ["db logs 4 times: certificate has expired 11"]);
        assert_eq!(logs.new_lines(10 * SECOND_NS, 15 * SECOND_NS), []);
    }
}

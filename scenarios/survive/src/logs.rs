//! What the programs of a run say, and which of them are down.

use super::roles::{self, Restart};
use invariants::tolerances::LOG_RECENT_NS;
use sim::history::{Down, Event, Fact, ProgramEnd};
use sim::plan::Plan;
use std::collections::{BTreeMap, VecDeque};

/// The number of a node's last lines that are kept.
const LINES_MOST: usize = 200;
/// The number of a node's patterns that are counted.
const PATTERNS_MOST: usize = 5_000;
/// The length of quoted lines.
const CHARS_MOST: usize = 180;
/// A line that a role logs this often is frequent.
const FREQUENT: usize = 3;

/// A process that has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Ending {
    pub(crate) at_ns: u64,
    pub(crate) node: String,
    pub(crate) role: String,
    /// Why, in its own words if it has any.
    pub(crate) why: String,
    /// Whether its exit code is 0.
    pub(crate) is_success: bool,
    /// Whether it logged an error before.
    pub(crate) has_error: bool,
    /// Whether nothing starts it again.
    pub(crate) is_for_good: bool,
}

/// Lines of a role that differ only in numbers and IDs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Repeated {
    pub(crate) role: String,
    pub(crate) pattern: String,
    /// The first of them.
    pub(crate) line: String,
    pub(crate) count: usize,
    pub(crate) is_error: bool,
}

impl Repeated {
    pub(crate) fn quote(&self) -> String {
        format!("{} logs {} times: {}", self.role, self.count, short(&self.line))
    }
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
    /// By role and pattern: the first line, and the times of all.
    patterns: BTreeMap<(String, String), (String, Vec<u64>)>,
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
        Self { nodes: nodes.collect(), patterns: BTreeMap::new(), endings: Vec::new() }
    }

    /// The name of the node of `event`.
    pub(crate) fn node_of(&self, event: &Event) -> &str {
        self.nodes.get(event.node.0 as usize).map_or("", |node| &node.name)
    }

    /// Takes note of an event of a node that isn't a client.
    pub(crate) fn note(&mut self, event: &Event) {
        let has_room = self.patterns.len() < PATTERNS_MOST * self.nodes.len();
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
                let key = (node.role.clone(), pattern(text));
                // Indented lines are the frames of a stack trace.
                if !text.starts_with([' ', '\t']) && (has_room || self.patterns.contains_key(&key)) {
                    self.patterns
                        .entry(key)
                        .or_insert_with(|| (text.clone(), Vec::new()))
                        .1
                        .push(event.at_ns);
                }
            }
            Fact::Unsupported { .. } | Fact::InvalidFact { .. } => {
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

    /// For each role, its most telling line that is new since `from_ns`, frequent, and still logged after `still_ns`. Errors and
    /// frequent lines come first.
    pub(crate) fn new_lines(&self, from_ns: u64, still_ns: u64) -> Vec<Repeated> {
        let is_new =
            |times: &[u64]| times.len() >= FREQUENT && times[0] >= from_ns && times.last() >= Some(&still_ns);
        let new = self
            .patterns
            .iter()
            .filter(|((_, pattern), (_, times))| is_new(times) && pattern.contains(char::is_alphabetic));
        let repeated = new.map(|((role, pattern), (line, times))| Repeated {
            role: role.clone(),
            pattern: pattern.clone(),
            line: line.clone(),
            count: times.len(),
            is_error: invariants::reason_in_log(&[line]).is_some(),
        });
        let mut lines: Vec<Repeated> = repeated.collect();
        lines.sort_by_key(|line| std::cmp::Reverse((line.is_error, line.count)));
        let mut roles = std::collections::BTreeSet::new();
        lines.retain(|line| roles.insert(line.role.clone()));
        lines
    }

    /// The first error that `role` logs between these times and never before, such as one that it ignores.
    pub(crate) fn first_new_line(&self, role: Option<&String>, from_ns: u64, to_ns: u64) -> Option<String> {
        let new = self.patterns.iter().filter(|(_, (_, times))| (from_ns..to_ns).contains(&times[0]));
        let new = new.filter(|((other, _), _)| role.is_none_or(|role| role == other));
        let errors = new.filter(|(_, (line, _))| invariants::reason_in_log(&[line]).is_some());
        let ((role, _), (line, _)) = errors.min_by_key(|(_, (_, times))| times[0])?;
        Some(format!("{role} logs: {}", short(line)))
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
        Ending {
            at_ns,
            node: self.name.clone(),
            role: self.role.clone(),
            is_success: self.exit == Some(ProgramEnd::Exited(0)),
            has_error: error.is_some(),
            is_for_good: !self.has_supervisor,
            why: match cause {
                Down::OutOfMemory => "the kernel kills it for lack of memory".to_owned(),
                Down::Crash => "it is killed".to_owned(),
                _ => short(&error.or(exit).unwrap_or_else(|| cause.to_string())),
            },
        }
    }

    /// The error that it logged shortly before `now_ns`.
    fn error(&self, now_ns: u64) -> Option<String> {
        let own = self.lines.range(..self.lines.len() - usize::from(self.exit.is_some()));
        let recent = own.filter(|(at_ns, _)| at_ns + LOG_RECENT_NS >= now_ns);
        let lines: Vec<&str> = recent.map(|(_, line)| line.as_str()).collect();
        let missing =
            lines.iter().rfind(|line| line.ends_with(": not found") || line.ends_with(": command not found"));
        missing.map(|line| (*line).to_owned()).or_else(|| invariants::reason_in_log(&lines))
    }
}

/// `line` without the words that have a digit.
fn pattern(line: &str) -> String {
    let words = line.split(|sign: char| !sign.is_alphanumeric());
    let plain = words.filter(|word| !word.is_empty() && !word.contains(|sign: char| sign.is_ascii_digit()));
    plain.take(24).collect::<Vec<_>>().join(" ")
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
        let quotes: Vec<String> = logs.new_lines(10 * SECOND_NS, 0).iter().map(Repeated::quote).collect();
        assert_eq!(quotes, ["db logs 4 times: certificate has expired 11"]);
        assert_eq!(logs.new_lines(10 * SECOND_NS, 15 * SECOND_NS), []);
    }
}

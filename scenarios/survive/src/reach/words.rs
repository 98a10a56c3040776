//! What a reader is told of a change's reach.

use super::{Branch, Obstacle, Offer, OneSided, Reach, Unmeasured, Unreached};
use sim::text::{counted, harmless};
use std::collections::BTreeSet;
use std::fmt;

/// The most ranges of lines that a reader should reach, and of others.
const RANGES_MAX: [usize; 2] = [60, 8];

/// Such as `app.py:3-5,9`.
fn place(file: &str, lines: &BTreeSet<usize>, most: usize) -> String {
    let lines = Vec::from_iter(lines);
    let mut ranges =
        Vec::from_iter(lines.chunk_by(|one, next| **one + 1 == **next).map(|range| match range {
            [first, .., last] => format!("{first}-{last}"),
            _ => range[0].to_string(),
        }));
    if ranges.len() > most {
        ranges.splice(most.., ["…".to_owned()]);
    }
    if ranges.is_empty() { file.to_owned() } else { format!("{file}:{}", ranges.join(",")) }
}

/// The first `most` of `items`, and the number of the others.
fn some(items: impl ExactSizeIterator<Item = String>, most: usize) -> Vec<String> {
    let more = (items.len() > most).then(|| format!("and {} more", items.len() - most));
    items.take(most).chain(more).collect()
}

impl fmt::Display for Unreached {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.is_loaded, self.function.as_str()) {
            (false, _) => {
                write!(
                    formatter,
                    "{}, in a file that no program loads",
                    place(&self.file, &self.lines, RANGES_MAX[1])
                )
            }
            (true, "") => formatter.write_str(&place(&self.file, &self.lines, RANGES_MAX[0])),
            (true, name) => write!(formatter, "{} in {name}", place(&self.file, &self.lines, RANGES_MAX[0])),
        }
    }
}

impl fmt::Display for OneSided {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { file, function, old_line, branch } = self;
        let within = if function.is_empty() { String::new() } else { format!(" in {function}") };
        let seen = match branch {
            Branch::Never => "no request takes its branch",
            Branch::Always => "every request that gets there takes its branch at least once",
            Branch::Unknown => "hogwash can't see that requests go both ways",
        };
        write!(formatter, "{file}:{old_line}{within}: {seen}")
    }
}

impl Obstacle {
    fn words(self) -> &'static str {
        match self {
            Self::NoRun => "the run with tracers has no result",
            Self::TooLarge => "the change is too large",
            Self::NoProbe => "no service is seen to run this language",
            Self::NoMap => "no source map or line table of a running program has this version",
            Self::OnlyRead => "a program reads the file, but hogwash can't see whether it runs",
            Self::Minified => "minified, without a source map",
            Self::Binary => "binary",
            Self::OtherKind => "templates, data and languages such as SQL, whose lines can't be counted",
            Self::Declaration => "declarations",
            Self::Deleted => "deleted",
            Self::Exempt => "exempt by the rules file",
        }
    }
}

impl Offer {
    fn lines(&self) -> Vec<String> {
        let status = self.tried.status.map_or("no answer".to_owned(), |status| format!("status {status}"));
        let lines = counted(self.lines, "more changed line");
        let comment = format!("# After {}. It runs {lines}, and gets {status}.", self.tried.after);
        let expected =
            self.tried.status.filter(|status| *status < 500).map(|status| format!("HTTP {status}"));
        [comment].into_iter().chain(self.tried.hurl.clone()).chain(expected).collect()
    }
}

impl Reach {
    /// The question that [`Self::headline`] answers.
    pub const QUESTION: &str = "How much of it ran?";

    /// `None` if no file has changed.
    pub fn headline(&self) -> Option<String> {
        let mut parts = Vec::new();
        if self.lines > 0 {
            let at_start =
                (self.at_start > 0).then(|| format!(", {} of them without a request", self.at_start));
            parts.push(format!(
                "{} of {}{}",
                self.reached,
                counted(self.lines, "changed line"),
                at_start.unwrap_or_default()
            ));
        }
        let unloaded =
            Vec::from_iter(self.unreached.iter().filter(|one| !one.is_loaded).map(|one| one.lines.len()));
        parts.extend((!unloaded.is_empty()).then(|| {
            format!(
                "no program loads {} with {}",
                counted(unloaded.len(), "file"),
                counted(unloaded.iter().sum::<usize>(), "line")
            )
        }));
        parts.extend(
            self.library_functions
                .map(|count| format!("{} of libraries", counted(count, "changed function"))),
        );
        let conditions = self.one_sided.len();
        parts.extend(
            (conditions > 0)
                .then(|| format!("{} not tested both ways", counted(conditions, "changed condition"))),
        );
        let files = self.not_measured.len();
        parts.extend((files > 0).then(|| format!("changes in {} aren't measured", counted(files, "file"))));
        (!parts.is_empty()).then(|| parts.join("; "))
    }

    /// A line about the removed code, if there is any. A check that refuses no recorded request is gone without a difference.
    pub(crate) fn removals(&self) -> Option<String> {
        let places = some(self.removed.iter().map(|one| format!("{}:{}", one.file, one.line)), RANGES_MAX[1]);
        let why = "if that was a check, add a request that it refuses";
        (!places.is_empty()).then(|| {
            format!("what the code was for that is removed or replaced at {}; {why}", places.join(", "))
        })
    }

    /// Lists with their titles, each of `most` items at most.
    pub fn sections(&self, most: usize) -> Vec<(&'static str, Vec<String>)> {
        let mut unreached = some(self.unreached.iter().map(ToString::to_string), most);
        if self.unreached.iter().any(|one| !one.is_loaded) {
            unreached.push(
                "if such a file is a test or tool, add to the rules file: accept unreached in PATH for any"
                    .to_owned(),
            );
        }
        let of_kind = |same: &[Unmeasured]| {
            let files = some(same.iter().map(|one| place(&one.file, &one.lines, RANGES_MAX[1])), most / 2);
            format!("{}: {}", same[0].why.words(), files.join(", "))
        };
        let unmeasured = self.not_measured.chunk_by(|one, other| one.why == other.why).map(of_kind);
        let mut offers = Vec::from_iter(self.offers.iter().take(most).flat_map(Offer::lines));
        offers.extend((self.offers.len() > most).then(|| format!("# and {} more", self.offers.len() - most)));
        unreached.extend((self.untried > 0 && !unreached.is_empty()).then(|| {
            format!(
                "hogwash has left {} of links and API descriptions untried",
                counted(self.untried, "request")
            )
        }));
        let all = [
            ("not reached", unreached),
            (
                "conditions of the old version that the change removes or alters, and that aren't tested both ways",
                some(self.one_sided.iter().map(ToString::to_string), most),
            ),
            (
                "not judged, since hogwash can't tell whether they ran",
                unmeasured.chain(self.error.clone()).collect(),
            ),
            (
                "no other recorded operation updates the rows of these changed writes, so add one to race with them",
                some(self.lone_writes.iter().cloned(), most),
            ),
            ("add these requests to the recording", offers),
        ];
        let filled = all.into_iter().filter(|(_, lines)| !lines.is_empty());
        filled.map(|(title, lines)| (title, lines.iter().map(|line| harmless(line)).collect())).collect()
    }
}

//! Facts that released versions recorded as notes. Only this file knows their sentences, which never change.
//!
//! Such a note is read as its fact. The fact is stored as that note if it reads back unchanged, so digests stay and stored runs
//! replay. Otherwise it is stored with all its fields.

use super::wire::{Malformed, Wire};
use super::{Fact, FailureKind, Id, Then};
use std::borrow::Cow;
use std::fmt;

const USES: &str = "users send ";
const DISCOVER: &str = "found by trial: ";
const LOGGED_OUT: &str = "users are logged out, and log in again";
const UNANSWERED: &str = "no answer to the poisonous request `";
const COMPLETE: &str = "the program ended well";
const EXITED: &str = "the program exited with code ";
const SIGNALLED: &str = "the program was ended by ";
const INVALID: &str = "no fact, since ";
const UNSUPPORTED: &str = ", which hogwash can't answer: ";

/// Parts of a failure's detail that showed its kind. The first match counts.
const SIGNS: [(&str, FailureKind); 12] = [
    ("the answer failed: ", FailureKind::Other),
    ("the connection failed: ", FailureKind::Closed),
    ("the connection was closed", FailureKind::Closed),
    ("the deadline passed", FailureKind::Timeout),
    (" in time", FailureKind::Timeout),
    ("timed out", FailureKind::Timeout),
    ("connection refused", FailureKind::Refused),
    ("connection reset", FailureKind::Reset),
    ("connection aborted", FailureKind::Reset),
    ("broken pipe", FailureKind::Reset),
    ("unreachable", FailureKind::Unreachable),
    ("no route", FailureKind::Unreachable),
];

fn verb(then: Then) -> &'static str {
    match then {
        Then::Retry => "fails: ",
        Then::GiveUp => "gives up: ",
        Then::Refuse => "is refused: ",
    }
}

/// How an unmodified program ended. A history has it as a note before the node's [`Fact::Exit`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProgramEnd {
    /// With this exit code.
    Exited(i32),
    /// By the signal with this name.
    Signalled(String),
}

impl fmt::Display for ProgramEnd {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Exited(code) => write!(formatter, "{EXITED}{code}"),
            Self::Signalled(signal) => write!(formatter, "{SIGNALLED}{signal}"),
        }
    }
}

impl From<ProgramEnd> for Fact {
    fn from(end: ProgramEnd) -> Self {
        Self::Note { text: end.to_string() }
    }
}

impl Fact {
    /// The end of a program, if the fact reports one.
    pub fn program_end(&self) -> Option<ProgramEnd> {
        let Self::Note { text } = self else { return None };
        match text.strip_prefix(EXITED) {
            Some(code) => code.parse().ok().map(ProgramEnd::Exited),
            None => Some(ProgramEnd::Signalled(text.strip_prefix(SIGNALLED)?.to_owned())),
        }
    }

    /// The file and line of a [`Fact::Panic`], if they are known.
    pub fn panic_location(&self) -> Option<&str> {
        let Self::Panic { message } = self else { return None };
        Some(message.rsplit_once(" at ")?.1)
    }

    /// The fact as a line of a log, if it is a note or a report of a client or a node. It is for people: don't parse it.
    pub fn message(&self) -> Option<Cow<'_, str>> {
        match self {
            Self::Note { text } | Self::RunError { reason: text } => Some(Cow::Borrowed(text)),
            _ => self.sentence().map(Cow::Owned),
        }
    }

    fn sentence(&self) -> Option<String> {
        Some(match self {
            Self::Failure { id, then, detail, .. } => format!("operation {id} {}{detail}", verb(*then)),
            Self::Uses { requests } => format!("{USES}{requests}"),
            Self::Discover { settings } => format!("{DISCOVER}{settings}"),
            Self::LoggedOut {} => LOGGED_OUT.to_owned(),
            Self::Unanswered { request } => format!("{UNANSWERED}{request}`"),
            Self::Poison { request } => format!("sends the poisonous request `{request}`"),
            Self::Complete {} => COMPLETE.to_owned(),
            Self::Overstay { grace_ns } => {
                format!("killed {} after its stop signal", crate::duration_text::format(*grace_ns))
            }
            Self::Unhealthy { why } => format!("stopped, since {why}"),
            Self::InvalidFact { why, line } => format!("{INVALID}{why}: {line}"),
            Self::Unsupported { caller, call, program, effect } => {
                format!("{caller} calls `{call}` in {program}{UNSUPPORTED}{effect}")
            }
            _ => return None,
        })
    }

    /// The typed fact for a note with one of the released sentences; any other fact as it is.
    #[inline]
    #[must_use]
    pub fn migrated(self) -> Self {
        match &self {
            Self::Note { text } => stated(text).unwrap_or(self),
            _ => self,
        }
    }
}

/// The fact whose sentence is exactly `text`.
fn stated(text: &str) -> Option<Fact> {
    let fact = if let Some(rest) = text.strip_prefix("operation ") {
        let (id, rest) = rest.split_once(' ')?;
        let (then, detail) =
            Then::ALL.into_iter().find_map(|then| Some((then, rest.strip_prefix(verb(then))?)))?;
        Fact::Failure { id: Id::of_key(id), kind: kind_of(detail), then, detail: detail.to_owned() }
    } else if let Some(requests) = text.strip_prefix(USES) {
        Fact::Uses { requests: requests.to_owned() }
    } else if let Some(settings) = text.strip_prefix(DISCOVER) {
        Fact::Discover { settings: settings.to_owned() }
    } else if let Some(request) = text.strip_prefix(UNANSWERED) {
        Fact::Unanswered { request: request.strip_suffix('`')?.to_owned() }
    } else if let Some(rest) = text.strip_prefix(INVALID) {
        let (why, line) = rest.split_once(": {")?;
        Fact::InvalidFact { why: why.to_owned(), line: format!("{{{line}") }
    } else if text == LOGGED_OUT {
        Fact::LoggedOut {}
    } else if text == COMPLETE {
        Fact::Complete {}
    } else {
        let (rest, effect) = text.rsplit_once(UNSUPPORTED)?;
        let (caller, rest) = rest.split_once(" calls `")?;
        let (call, program) = rest.split_once("` in ")?;
        let [caller, call, program, effect] = [caller, call, program, effect].map(str::to_owned);
        Fact::Unsupported { caller, call, program, effect }
    };
    (fact.sentence()? == text).then_some(fact)
}

fn kind_of(detail: &str) -> FailureKind {
    let status = detail.split(' ').next().filter(|word| word.len() == 3).and_then(|word| word.parse().ok());
    let sign = || SIGNS.into_iter().find(|(sign, _)| detail.contains(sign)).map(|(_, kind)| kind);
    status.map(FailureKind::Status).or_else(sign).unwrap_or(FailureKind::Other)
}

impl Wire for Fact {
    #[inline]
    fn put(&self, bytes: &mut Vec<u8>) {
        match self.sentence().filter(|text| stated(text).as_ref() == Some(self)) {
            Some(text) => Self::Note { text }.put_fields(bytes),
            None => self.put_fields(bytes),
        }
    }

    fn take(bytes: &mut &[u8]) -> Result<Self, Malformed> {
        Self::take_fields(bytes).map(Self::migrated)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bytes(fact: &Fact) -> Vec<u8> {
        let mut bytes = Vec::new();
        fact.put(&mut bytes);
        bytes
    }

    #[test]
    fn a_released_note_is_read_as_its_fact_and_keeps_its_bytes() {
        for (text, word) in [
            ("operation 0.4 gives up: no answer of db-1 in time", "failure"),
            ("operation 3.4 is refused: 404 ", "failure"),
            ("users send GET /", "uses"),
            ("found by trial: {}", "discover"),
            ("users are logged out, and log in again", "logged-out"),
            ("no answer to the poisonous request `POST /a {`", "unanswered"),
            ("the program ended well", "complete"),
            (r#"no fact, since `id` is missing: {"fact": "written"}"#, "invalid-fact"),
            ("a calls `bpf` in python3, which hogwash can't answer: it fails with ENOSYS", "unsupported"),
            ("operation backup fails: no space", "note"),
        ] {
            let stored = bytes(&Fact::Note { text: text.to_owned() });
            let fact = Fact::take(&mut &stored[..]).unwrap();
            assert_eq!((fact.word(), fact.message().unwrap().as_ref()), (word, text));
            assert_eq!(bytes(&fact), stored, "{text}");
        }
    }

    #[test]
    fn the_end_of_a_program_keeps_its_released_note() {
        for (end, text) in [
            (ProgramEnd::Exited(3), "the program exited with code 3"),
            (ProgramEnd::Signalled("SIGSEGV".to_owned()), "the program was ended by SIGSEGV"),
        ] {
            let note = Fact::Note { text: text.to_owned() };
            assert_eq!(note.program_end().as_ref(), Some(&end));
            assert_eq!(Fact::from(end), note);
        }
        assert_eq!(Fact::Note { text: "the program is ready".to_owned() }.program_end(), None);
    }

    #[test]
    fn a_failure_keeps_its_kind_whatever_its_detail_says() {
        for kind in [FailureKind::Timeout, FailureKind::Reset, FailureKind::Status(503), FailureKind::Other] {
            for detail in ["no answer in time", "too slow", "500 oops"] {
                let fact =
                    Fact::Failure { id: Id::new(1, 2), kind, then: Then::GiveUp, detail: detail.into() };
                assert_eq!(Fact::take(&mut &bytes(&fact)[..]).unwrap(), fact);
            }
        }
    }
}

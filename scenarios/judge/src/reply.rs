//! What the judge records in a history, for the one who has asked.

use crate::change::News;
use crate::observe::Failure;
use crate::observe::report::Report;
use crate::study::Study;
use invariants::outcomes::Comparison;
use serde_json::from_str;
use sim::history::Fact;

/// One result of a run.
pub enum Reply {
    /// What the recording shows.
    Study(Box<Study>),
    /// What each of its requests has reached.
    Report(Box<Report>),
    /// Why there is no recording.
    Failure(Failure),
    /// What an experiment has led to, with its references.
    Compared(Box<Comparison>),
    /// One request of a load.
    Served(crate::load::Served),
    /// A part of a rehearsal.
    Change(Box<News>),
}

impl Reply {
    /// The reply in `fact`; `None` if that is another fact.
    ///
    /// # Errors
    /// Why it can't be read. Its run must not count then.
    pub fn read(fact: &Fact) -> Result<Option<Self>, String> {
        let reply = match fact {
            Fact::Compare { json, .. } => from_str(json).map(Self::Compared),
            Fact::Lesson { json } if json.starts_with(r#"{"Ok":"#) || json.starts_with(r#"{"Err":"#) => {
                let study = from_str::<Result<_, _>>(json).map(|study| study.map(Self::Study));
                let report = |_| from_str::<Result<_, _>>(json).map(|report| report.map(Self::Report));
                study.or_else(report).map(|reply| reply.unwrap_or_else(Self::Failure))
            }
            Fact::Lesson { json } if json.starts_with(r#"{"is_served":"#) => from_str(json).map(Self::Served),
            Fact::Lesson { json } => from_str(json).map(Self::Change),
            _ => return Ok(None),
        };
        reply.map(Some).map_err(|error| format!("a reply of the judge can't be read: {error}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reply_that_cant_be_read_is_an_error() {
        let read = |json: &str| Reply::read(&Fact::Lesson { json: json.to_owned() });
        let study = serde_json::to_string(&Ok::<_, Failure>(Study::default())).unwrap();
        assert!(matches!(read(&study), Ok(Some(Reply::Study(_)))));
        assert!(matches!(read(r#"{"Err":"no-description"}"#), Ok(Some(Reply::Failure(_)))));
        assert!(matches!(read(r#"{"warning":"a"}"#), Ok(Some(Reply::Change(_)))));
        for damaged in [&study[..40], r#"{"Ok":1}"#, r#"{"answer":1}"#, ""] {
            assert!(read(damaged).is_err(), "{damaged}");
        }
    }
}

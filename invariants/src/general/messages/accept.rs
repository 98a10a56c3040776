//! What a team accepts for its flows, such as `doubled orders`.

use crate::books::{Subject, UNJUDGED};
use sim::plan::Plan;
use sim::secrets::Mask;

/// The setting with those lines.
pub const ACCEPT: &str = "workload.accept-messages";

/// What can be accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Harm {
    Doubled,
    /// A message that was sent without asking for a confirmation never arrives.
    Unconfirmed,
    BrokerLoss,
    /// A consumer ends between two calls with which its framework takes a message.
    Handover,
    /// A consumer stops at poison, and the other messages wait.
    Halts,
    /// Any message without its effect, which includes the four above.
    Lost,
    Unjudged,
}

const WORDS: [(&str, Harm); 7] = [
    ("doubled", Harm::Doubled),
    ("unconfirmed", Harm::Unconfirmed),
    ("broker-loss", Harm::BrokerLoss),
    ("handover", Harm::Handover),
    ("halts", Harm::Halts),
    ("lost", Harm::Lost),
    ("unjudged", Harm::Unjudged),
];

impl Harm {
    /// What is said of the messages for which it is accepted.
    pub(super) fn remark(self) -> &'static str {
        match self {
            Self::Doubled => "doubled messages, as accepted",
            Self::Halts => "messages that wait behind poison, as accepted",
            _ => "lost messages, as accepted",
        }
    }
}

#[derive(Default)]
pub(super) struct Accepted {
    harms: Vec<(Harm, String)>,
    /// The setting for all laws, which accepts any gap in the books.
    general: crate::accepted::Accepted,
    mask: Mask,
}

fn parse(text: &str) -> Result<Accepted, String> {
    let entry = |entry: &str| {
        let (word, topic) = entry.split_once(' ')?;
        WORDS.iter().find(|(known, _)| *known == word).map(|(_, harm)| (*harm, topic.trim().to_owned()))
    };
    let wrong = |entry: &str| {
        let words = WORDS.map(|(word, _)| format!("`{word}`")).join(", ");
        format!(
            "`{ACCEPT}` can't have `{entry}`: write one of {words}, and then a topic, as in `doubled orders`"
        )
    };
    let entries = text.split([',', '\n']).map(str::trim).filter(|entry| !entry.is_empty());
    let harms = entries.map(|text| entry(text).ok_or_else(|| wrong(text))).collect::<Result<_, _>>()?;
    Ok(Accepted { harms, ..Accepted::default() })
}

/// Checks a value of [`ACCEPT`].
///
/// # Errors
/// The first entry that isn't a known word and a topic.
pub fn check_accepted(text: &str) -> Result<(), String> {
    parse(text).map(drop)
}

/// Whether `plan` accepts that the messages of `topic` aren't judged, in either of its settings.
pub(crate) fn accepts_unjudged(plan: &Plan, topic: &str) -> bool {
    Accepted::of(plan).has(Harm::Unjudged, topic)
}

impl Accepted {
    pub(super) fn of(plan: &Plan) -> Self {
        let own = plan.settings.get(ACCEPT).and_then(|text| parse(text).ok()).unwrap_or_default();
        Self { general: crate::accepted::Accepted::of(plan), mask: Mask::of(&plan.secrets), ..own }
    }

    /// Whether these are one topic. The plan or the history may have a reference to a secret in its name.
    pub(super) fn is_same(&self, one: &str, other: &str) -> bool {
        one == other || self.mask.reveal(one) == self.mask.reveal(other)
    }

    pub(super) fn has(&self, harm: Harm, topic: &str) -> bool {
        let is_loss = matches!(harm, Harm::Unconfirmed | Harm::BrokerLoss | Harm::Handover | Harm::Halts);
        let covers = |own: Harm| own == harm || is_loss && own == Harm::Lost;
        self.harms.iter().any(|(own, name)| covers(*own) && self.is_same(name, topic))
            || harm == Harm::Unjudged
                && self.general.has(UNJUDGED, &Subject::Topic(topic.to_owned()).to_string())
    }

    pub(super) fn topics(&self) -> impl Iterator<Item = &str> {
        self.harms.iter().map(|(_, topic)| topic.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_accepts_one_harm_for_one_topic() {
        let mut accepted = parse("doubled orders, lost clicks\nbroker-loss mails, lost of.4f9Kq2Zx").unwrap();
        accepted.mask.add("TENANT", "4f9Kq2Zx", false);
        assert!(accepted.has(Harm::Lost, "of.{secret:TENANT}") && !accepted.has(Harm::Lost, "of.{secret:B}"));
        assert!(accepted.has(Harm::Doubled, "orders") && !accepted.has(Harm::Lost, "orders"));
        assert!(accepted.has(Harm::BrokerLoss, "clicks") && !accepted.has(Harm::Doubled, "clicks"));
        assert!(accepted.has(Harm::BrokerLoss, "mails") && !accepted.has(Harm::Lost, "mails"));
        for wrong in ["doubled", "twice orders"] {
            assert!(check_accepted(wrong).unwrap_err().contains(&format!("can't have `{wrong}`")));
        }
    }
}

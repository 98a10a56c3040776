//! The books for people.

use super::{Books, Reason, Standing, Subject, UNJUDGED};
use sim::description::map::Sort;
use std::collections::BTreeSet;
use std::fmt;

impl Books {
    /// For each reason, what isn't judged for it, and the cure. The last line accepts all of that. Empty without a gap.
    pub fn complaint(&self) -> Vec<String> {
        let mut groups: Vec<(&Reason, Vec<String>)> = Vec::new();
        for (subject, reason) in self.gaps() {
            match groups.iter_mut().find(|(known, _)| *known == reason) {
                Some((_, names)) if names.contains(&subject.to_string()) => {}
                Some((_, names)) => names.push(subject.to_string()),
                None => groups.push((reason, vec![subject.to_string()])),
            }
        }
        let mut lines = Vec::new();
        for (reason, names) in groups {
            lines.push(format!("not judged: {}: {reason}", names.join(", ")));
            lines.extend(reason.cure().map(|cure| format!("  cure: {cure}")));
        }
        let advice =
            |line| format!("to accept that, put this line below `[workload]` in hogwash.toml:\n  {line}");
        lines.extend(self.accepting().map(advice).iter().flat_map(|text| text.lines()).map(str::to_owned));
        lines
    }

    /// The line of TOML that accepts all gaps, and all that is accepted already. `None` without a gap.
    pub fn accepting(&self) -> Option<String> {
        let new = BTreeSet::from_iter(self.gaps().map(|(subject, _)| format!("{UNJUDGED}: {subject}")));
        // The strings of JSON are strings of TOML too.
        let quoted = |line: &String| serde_json::Value::from(line.as_str()).to_string();
        let all = Vec::from_iter(self.accepted.union(&new).map(quoted));
        (!new.is_empty()).then(|| format!("accept = [{}]", all.join(", ")))
    }
}

impl Reason {
    /// What lets hogwash judge it, unless the reason says that itself.
    pub fn cure(&self) -> Option<&'static str> {
        Some(match self {
            Self::OfProgram | Self::Unfollowed(_) => return None,
            Self::BesideStores(_) => {
                "`hogwash fuzz` follows messages through the brokers that it decodes, and `hogwash survive` judges recorded \
                 requests. To test only a store, name its `client`"
            }
            Self::BesideRequests => "record a request that gives it work, and run `hogwash survive`",
            Self::BesideFlows => {
                "let each piece of its work have an ID that passes without TLS and is stored, or leave it out with `without`"
            }
            Self::OnlyRead => {
                "name a write in `http-create`, or give `hogwash survive` a smoke test in `traffic`. `pages` says that reads are enough"
            }
            Self::OnlyReadOfPeers => {
                "give hogwash an adapter for its client library, with `client = \"adapter\"`"
            }
            Self::Unreadable(_) => "for the test, connect without TLS, in a protocol that hogwash decodes",
            Self::NoEffect => {
                "let only the consumers of one topic write there, and keep each message's ID in a column or key"
            }
            Self::TakenForDriver => {
                "give it `kind: server` in its `x-hogwash`, or `exempt: kill` if it belongs to the test"
            }
            Self::Unsettled => {
                "let the command report damage to the system's data as an assertion, and cope with damage to its own files"
            }
            Self::Hangs => {
                "replay the run to see what it waits for. Give its requests timeouts, raise `finish-within`, or add an `eventually_` command"
            }
            Self::Uncounted => {
                "write the same number of entries for each message, or one for each item of a list in it"
            }
        })
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OfProgram => f.write_str("its program isn't judged"),
            Self::BesideStores(stores) => {
                write!(f, "hogwash tested only {} with its own clients, and not this work", stores.join(", "))
            }
            Self::BesideRequests => f.write_str("no request of the clients checks this work"),
            Self::BesideFlows => f.write_str("this work is in no flow of messages that hogwash can follow"),
            Self::OnlyRead => f.write_str("clients found no way to write, so they would notice no lost data"),
            Self::OnlyReadOfPeers => f.write_str(
                "these servers talk to each other, and clients found no way to write, so they would notice no lost data",
            ),
            Self::Unreadable(protocol) => write!(f, "this connection uses {protocol}, which hogwash can't read"),
            Self::NoEffect => f.write_str(
                "messages leave their values there, but no flow counts them, so a lost or doubled one wouldn't show",
            ),
            Self::Uncounted => f.write_str("the number of entries for a message varies, so a doubled one wouldn't show"),
            Self::TakenForDriver => f.write_str("it serves requests, but counts as a driver, so no fault kills or pauses it"),
            Self::Unsettled => f.write_str("it hasn't ended well since a kill of its container, which may have harmed the system"),
            Self::Hangs => f.write_str("it doesn't end after the faults, which may be a deadlock"),
            Self::Unfollowed(why) => f.write_str(why),
        }
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Topic(topic) if topic.is_empty() => f.write_str("unread messages"),
            Self::Program(name)
            | Self::Topic(name)
            | Self::Command(name)
            | Self::Place { sort: Sort::Topic, name, .. } => f.write_str(name),
            Self::Link { from, to, port } => write!(f, "{from} -> {to}:{port}"),
            Self::Place { store, sort: Sort::Data, name, .. } => write!(f, "{store}.{name}"),
            Self::Place { store, name, .. } => write!(f, "{name} at {store}"),
        }
    }
}

impl fmt::Display for Standing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Judged => "judged",
            Self::NoWork => "no work",
            Self::Accepted => "accepted",
            Self::NotJudged(_) => "not judged",
        })
    }
}

//! `deadly`: processes that die when they read a mark.

use crate::fault::common::*;

/// [`Inject::Deadly`](crate::fault::Inject::Deadly). Start with [`Deadly::on`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
#[non_exhaustive]
pub struct Deadly {
    /// Names of nodes.
    pub nodes: Vec<String>,
    /// The text that they mustn't read.
    pub mark: String,
    /// False: the history only says who reads it.
    pub kills: bool,
}

impl Deadly {
    /// The fault that kills `nodes` when they read `mark`.
    pub fn on(nodes: Vec<String>, mark: &str) -> Self {
        Self { nodes, mark: mark.to_owned(), kills: true }
    }

    /// The same, but nobody dies.
    #[must_use]
    pub fn harmless(self) -> Self {
        Self { kills: false, ..self }
    }
}

pub(in crate::fault) const KIND: Kind = Kind {
    word: "deadly",
    why: "each process dies when it reads a mark from a socket or a file, as at a request that hits a bug; its restart policy applies",
    group: Group::Process,
    hits: Hits::Nodes,
    fields: &[
        Field::new(
            "mark",
            "the text, which also counts in Base64 and in hexadecimal digits",
            "mark = \"deadly-mark\"",
            Range::Text(Text::Mark),
        ),
        Field::new(
            "kills",
            "whether they die; without that, the history only shows who reads the mark",
            "kills = false",
            Range::Flag(true),
        )
        .or(Range::Flag(true)),
    ],
    outage: Outage::Down,
    takes_down: false,
    excuses: Some(Down::Mark),
    effect: Effect::new(Counted::Calls, "met", "read of the mark", "reads of the mark"),
};

pub(in crate::fault) fn describe(deadly: &Deadly) -> String {
    let (nodes, mark) = (&deadly.nodes, &deadly.mark);
    match deadly.kills {
        true => format!("{} {} on reading `{mark}`", list(nodes), verb(nodes, "dies", "die")),
        false => format!("{} watched for reading `{mark}`", are(nodes)),
    }
}

#[cfg(not(live))]
pub(in crate::fault) fn begin(deadly: &Deadly, fault: &Injection<'_>) -> Heal {
    let index = fault.index;
    fault.each_with(|kernel, node| {
        kernel.armed.has_marks = true;
        kernel.node(node).marks.watch(index, &deadly.mark, deadly.kills);
    });
    fault.heal_each_with(move |kernel, node| kernel.node(node).marks.heal(index))
}

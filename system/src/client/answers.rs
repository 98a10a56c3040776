//! The right answers to users' requests.

use sim::history::Digest;
use sim::stack::Deployment;
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// How clients know the right answer of the real codec.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Answers {
    /// They convert the picture themselves. That holds with any version of the codecs, and finds no bug of the conversion.
    Converted,
    /// They look it up. That finds those bugs too, but holds only with the codecs of `Cargo.lock`.
    Recorded,
}

impl Answers {
    /// The choice of `client.expects`.
    pub(super) fn of(deployment: &Deployment) -> Self {
        if deployment.setting("client.expects") == "recorded" { Self::Recorded } else { Self::Converted }
    }
}

/// Digests by `picture?query`; `None` for a refusal. A test of `draw` holds the codec to them, and writes them anew.
static RECORDED: LazyLock<BTreeMap<&str, Option<Digest>>> = LazyLock::new(|| {
    let text = include_str!("snapshots/hogwash_system__client__draw__tests__answers.snap");
    let digest = |hex| u128::from_str_radix(hex, 16).ok().map(|digest| Digest(digest.to_be_bytes()));
    text.lines().filter_map(|line| line.split_once(' ')).map(|(wish, hex)| (wish, digest(hex))).collect()
});

/// The digest of the recorded answer; `None` for a refusal.
pub(super) fn recorded(picture: &str, query: &str) -> Option<Digest> {
    // Requests with invalid options aren't recorded.
    RECORDED.get([picture, "?", query].concat().as_str()).copied().flatten()
}

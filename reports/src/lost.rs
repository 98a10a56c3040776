//! How every merge reports a shard that has left no result.

use render::junit::{Case, Outcome, Problem};
use scenarios::campaign::Shard;

/// Its error in a JUnit file.
pub(crate) fn case(shard: Shard) -> Case {
    let outcome = Outcome::Error(Problem::new("lost", words(shard)));
    Case {
        class: "shards".to_owned(),
        name: format!("shard {shard}"),
        seconds: 0.0,
        outcome,
        output: String::new(),
    }
}

/// What it means for the merge.
pub(crate) fn words(shard: Shard) -> String {
    format!("shard {shard} has left no result, so its part isn't judged: run it again, and merge again")
}

//! How every merge reports a shard that has left no result.

use crate::junit::{Case, CaseResult, Problem};
use scenarios::campaign::Shard;

/// Its error in a JUnit file.
pub(crate) fn case(shard: Shard) -> Case {
    Case::new("shards", &format!("shard {shard}"), CaseResult::Error(Problem::new("lost", words(shard))))
}

/// What it means for the merge.
pub(crate) fn words(shard: Shard) -> String {
    format!("shard {shard} has left no result, so its part isn't judged: run it again, and merge again")
}

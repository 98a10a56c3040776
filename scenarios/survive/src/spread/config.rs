//! Pushes wrong values of settings.

use super::bench::Bench;
use anyhow::Result;
use catalogue::spread::{Row, SharedCause, Standing};

#[expect(clippy::unnecessary_wraps, reason = "all causes have one signature")]
pub(super) fn row(_: &Bench<'_>) -> Result<Row> {
    Ok(Row::without_runs(SharedCause::Config, Standing::NotJudged))
}

//! The ledgers in which the history counts what jobs use.

use super::Amounts;
use sim::history::{Fact, Id};

/// Name of the CPU time ledger, in nanoseconds.
pub const CPU_LEDGER: &str = "cpu-ns";
/// Name of the ledger of bytes received and sent.
pub const BYTES_LEDGER: &str = "bytes";

/// Prefix of the bills' ledgers.
pub(crate) const BILLED: &str = "billed-";

/// Records a job's usage in both ledgers and, if billed, in those of the bills.
pub(super) fn record_use(id: Id, amounts: Amounts, billed: bool) {
    for (ledger, amount) in in_ledgers(amounts) {
        let account = id.client();
        if billed {
            let ledger = format!("{BILLED}{ledger}");
            sim::node::record(Fact::Use { ledger, account, id, amount });
        }
        sim::node::record(Fact::Use { ledger, account, id, amount });
    }
}

pub(crate) fn in_ledgers(amounts: Amounts) -> [(String, u64); 2] {
    [(CPU_LEDGER.to_owned(), amounts.cpu_ns), (BYTES_LEDGER.to_owned(), amounts.bytes)]
}

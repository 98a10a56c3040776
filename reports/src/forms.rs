//! Formats of stored runs for other tools.

pub(crate) mod analysis;
pub(crate) mod batch;
pub mod elle;
pub mod github;
pub mod issue;
pub mod json;
pub mod junit;
pub mod ledger;
pub(crate) mod pcap;
pub mod perfetto;
pub(crate) mod scanning;
pub(crate) mod sweep_page;
pub(crate) mod swept;

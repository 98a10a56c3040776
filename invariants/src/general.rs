//! Laws that are checked in every run of any system.

pub mod agreement;
pub mod checks;
pub mod delivery;
pub mod errors;
pub mod isolation;
pub mod jobs;
mod late;
pub mod leaks;
pub mod leases;
mod log;
pub mod messages;
pub mod order;
pub mod outages;
pub mod processes;
pub mod reads;
pub mod recovers;
pub mod rest;
pub mod service;
mod skips;
pub mod store;
pub mod updates;

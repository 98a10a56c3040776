//! The reliability review: what a claim is worth when failures share causes.
//!
//! A review [`mod@file`], a [`deployed`] system, or a cluster of [`servers`] is divided into [`strata`], each with a frequency and simulated runs. A [`batch`] runs them. Their
//! [`outcome`]s are combined ([`compose`]) into an [`answer`], which [`words`] and [`page`] show. [`evidence`] reads
//! incident logs, and [`calc`] answers from closed [`models`].
//!
//! Nothing here prints, reads a clock or has randomness without a seed.

#[cfg(not(live))]
mod alike;
#[cfg(not(live))]
pub mod answer;
#[cfg(not(live))]
pub mod batch;
pub mod calc;
#[cfg(not(live))]
pub mod compose;
#[cfg(not(live))]
pub mod deployed;
pub mod evidence;
#[cfg(not(live))]
pub mod failing;
#[cfg(not(live))]
pub mod file;
#[cfg(not(live))]
pub mod harm;
pub mod known;
#[cfg(not(live))]
pub mod library;
pub mod models;
#[cfg(not(live))]
pub mod outcome;
#[cfg(not(live))]
pub mod page;
#[cfg(not(live))]
pub mod promise;
pub mod rare;
#[cfg(not(live))]
pub mod reference;
#[cfg(not(live))]
pub mod replayed;
#[cfg(not(live))]
mod replicas;
#[cfg(not(live))]
pub mod restarts;
#[cfg(not(live))]
mod rounds;
#[cfg(not(live))]
pub mod servers;
#[cfg(not(live))]
pub mod software;
pub mod splitting;
#[cfg(not(live))]
pub mod stalls;
#[cfg(not(live))]
pub mod strata;
#[cfg(not(live))]
pub mod study;
#[cfg(not(live))]
pub mod words;
#[cfg(not(live))]
pub mod worlds;

pub use render::figures;

//! The reliability review: what a claim is worth when failures share causes.
//!
//! A review [`mod@file`], a [`deployed`] system, or a cluster of [`servers`] is divided into [`strata`], each with a frequency and simulated runs. A [`batch`] runs them. Their
//! [`outcome`]s are combined ([`compose`]) into an [`answer`], which [`words`] and [`page`] show. [`evidence`] reads
//! incident logs, and [`calc`] answers from closed [`models`].
//!
//! Nothing here prints, reads a clock or has randomness without a seed.
#![cfg_attr(
    all(hogwash_lean, not(live)),
    expect(dead_code, reason = "the lean build only checks a review's file")
)]

#[cfg(not(any(live, hogwash_lean)))]
mod alike;
#[cfg(not(any(live, hogwash_lean)))]
pub mod answer;
#[cfg(not(any(live, hogwash_lean)))]
pub mod batch;
pub mod calc;
#[cfg(not(any(live, hogwash_lean)))]
pub mod compose;
#[cfg(not(any(live, hogwash_lean)))]
pub mod deployed;
pub mod evidence;
#[cfg(not(any(live, hogwash_lean)))]
pub mod failing;
#[cfg(not(live))]
pub mod file;
#[cfg(not(live))]
pub mod harm;
pub mod known;
#[cfg(not(live))]
pub mod library;
pub mod models;
#[cfg(not(any(live, hogwash_lean)))]
pub mod outcome;
#[cfg(not(any(live, hogwash_lean)))]
pub mod page;
#[cfg(not(live))]
pub mod promise;
pub mod rare;
#[cfg(not(live))]
pub mod reference;
#[cfg(not(any(live, hogwash_lean)))]
pub mod replayed;
#[cfg(not(any(live, hogwash_lean)))]
mod replicas;
#[cfg(not(any(live, hogwash_lean)))]
pub mod restarts;
#[cfg(not(any(live, hogwash_lean)))]
mod rounds;
#[cfg(not(any(live, hogwash_lean)))]
mod rows;
#[cfg(not(any(live, hogwash_lean)))]
pub mod servers;
#[cfg(not(any(live, hogwash_lean)))]
pub mod software;
pub mod splitting;
#[cfg(not(any(live, hogwash_lean)))]
pub mod stalls;
#[cfg(not(any(live, hogwash_lean)))]
pub mod strata;
#[cfg(not(any(live, hogwash_lean)))]
pub mod study;
#[cfg(not(any(live, hogwash_lean)))]
pub mod words;
#[cfg(not(any(live, hogwash_lean)))]
pub mod worlds;

pub use render::figures;

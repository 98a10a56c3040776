//! Reads, plans, runs, fuzzes and shrinks scenarios of failing distributed systems.
//!
//! A [`scenario`] is a TOML file whose open choices [`planner::plan`] makes from a seed. [`runner::run`] runs the plan with
//! any [`sim::stack::Stack`] and judges its history, [`fuzz`] does so for many seeds, [`shrink`] finds a smaller plan that
//! still fails, and [`explain`] the faults and settings that decide. `docs/reference/scenario-files.md` describes the files.
//!
//! ```
//! use hogwash_scenarios::runner::{self, Options};
//! use hogwash_scenarios::{describe, plan_file, planner, scenario::Scenario};
//! use invariants::Verdict;
//! use sim::stack::{Client, Process, Role, Setting, Stack, Task};
//! use std::sync::Arc;
//! use std::time::Duration;
//!
//! /// A server that keeps data only in memory, but answers "kept".
//! struct Forgetful;
//!
//! impl Stack for Forgetful {
//!     fn name(&self) -> &'static str {
//!         "forgetful"
//!     }
//!     fn roles(&self) -> &'static [Role] {
//!         &[Role { name: "server", why: "answers", count: 1, cores: 1 }]
//!     }
//!     fn settings(&self) -> &'static [Setting] {
//!         &[]
//!     }
//!     fn boot(&self, _: Process) -> Task {
//!         Box::pin(async {
//!             let _ = sim::rpc::serve(7, |_| async { "kept" }).await;
//!         })
//!     }
//!     fn client(&self, client: Client) -> Task {
//!         Box::pin(client.submit_each(3, Duration::from_secs(1), |_, _| async {
//!             sim::rpc::call("server-1", 7, b"keep this", Duration::from_secs(1)).await.is_some()
//!         }))
//!     }
//! }
//!
//! let scenario = r#"
//! name = "forgetful/crash"
//! why = "Its only process dies."
//! duration = "10s"
//! nodes = { server = { count = 1 }, client = { count = 1 } }
//! workload = { clients = 1, rate = "1/s" }
//! [[fault]]
//! at = "3s..5s"
//! for = "1s"
//! inject.crash = { any = 1 }
//! "#;
//! let stack: Arc<dyn Stack> = Arc::new(Forgetful);
//! let scenario = Scenario::parse(scenario.as_bytes(), "crash.toml", stack.as_ref())?;
//! let plan = planner::plan(&scenario, stack.as_ref(), None, 7, &[])?;
//! assert!(describe::fault(&plan.faults[0]).starts_with("server-1 is killed from "));
//!
//! let report = runner::run(&plan, &stack, Options::default())?;
//! let delivery = report.laws.iter().find(|law| law.law.name == "delivery").expect("it is a law");
//! // No node reports what happens to acknowledged requests.
//! assert_eq!(delivery.finding.verdict, Verdict::NotExercised);
//!
//! // The plan, kept as a file, is the same run again.
//! let kept = plan_file::write(&plan);
//! let again = plan_file::read(kept.as_bytes(), "plan.toml", stack.as_ref())?;
//! assert_eq!(runner::run(&again, &stack, Options::default())?.digest, report.digest);
//! # Ok::<(), hogwash_scenarios::ScenarioError>(())
//! ```
//!
//! This crate prints nothing and knows no particular service.
#![cfg_attr(live, expect(dead_code, reason = "the live build runs no plans, so nothing keeps runs"))]

#[cfg(not(live))]
mod aims;
#[cfg(not(live))]
pub mod assertions;
#[cfg(not(live))]
mod boot;
#[cfg(not(live))]
pub mod campaign;
pub mod case;
pub mod costs;
#[cfg(not(live))]
pub mod damage;
pub mod describe;
pub mod diagnostics;
#[cfg(not(live))]
pub mod diff;
pub mod draws;
pub mod dump;
pub mod env_file;
pub mod error;
pub mod expectation;
#[cfg(not(live))]
pub mod explain;
#[cfg(not(live))]
pub mod fuzz;
#[cfg(not(live))]
pub mod identity;
#[cfg(not(live))]
pub mod idle;
pub mod incident;
pub mod kinds;
#[cfg(not(live))]
mod learned;
pub mod library;
mod limits;
#[doc(hidden)]
pub mod log_line;
#[cfg(not(live))]
pub mod minority;
pub mod partitions;
pub mod plan_file;
pub mod planner;
mod poison;
#[cfg(not(live))]
pub mod reference;
#[cfg(not(live))]
pub mod replay;
#[cfg(not(live))]
pub mod requests;
#[cfg(not(live))]
mod retime;
#[cfg(not(live))]
pub mod runner;
#[cfg(not(live))]
pub mod sandbox;
pub mod scenario;
pub mod scope;
mod secrets;
pub mod section;
mod service;
mod setting;
#[cfg(not(live))]
pub mod shrink;
#[cfg(not(live))]
#[doc(hidden)]
pub mod statics;
pub mod store;
mod stratified;
#[cfg(not(live))]
#[doc(hidden)]
pub mod suite;
pub mod target;
#[cfg(not(live))]
pub mod trunk;
#[cfg(not(live))]
pub mod twin;
pub mod usual;
pub mod value;

pub use error::ScenarioError;

//! The rules of Kubernetes' control plane as pure logic.
//!
//! A [`Cluster`] holds the [`Objects`] of a team's manifests, hosts and pods. Its caller is the kubelet: it tells the time, sends
//! heartbeats, and reports what pods do. [`Cluster::step`] creates, places and deletes pods as Kubernetes does by default.

mod action;
mod budget;
mod controllers;
mod copies;
mod cure;
mod fleet;
mod ideal;
mod incident;
mod lifecycle;
mod names;
mod objects;
mod patch;
mod plan;
mod quorum;
mod scheduler;
mod stand_in;
mod state;
mod volume;
mod way;

pub use action::{Action, Script, UPGRADE_SECONDS};
pub use controllers::cron::Schedule;
pub use controllers::rollout::Hold;
pub use copies::Copies;
pub use cure::Cure;
pub use fleet::{Fleet, Safeguard};
pub use incident::{Cause, Flaw, Harm};
pub use names::Named;
pub use objects::*;
pub use patch::{Patch, yaml};
pub use plan::{ACTIONS, CONTROL_PLANE, HOST, OBJECTS, PACKED, Setup};
pub use quorum::Quorum;
pub use stand_in::{STAND_IN, STAND_IN_PORT, StandIn};
pub use state::{Cluster, Host, Pod, PodId};
pub use way::{Needs, Reason, Stop};

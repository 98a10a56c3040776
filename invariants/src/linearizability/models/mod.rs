//! Sequential objects. Each is a plain state machine, and an example for your own.

pub mod register;

pub use register::{Register, RegisterCall, RegisterReturn};

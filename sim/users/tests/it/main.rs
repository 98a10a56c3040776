//! Uses applications that live in memory.

mod described;
mod fake;
mod logins;
mod recorded;
mod refusals;
mod values;

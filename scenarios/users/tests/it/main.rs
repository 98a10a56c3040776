//! Uses applications that live in memory.

mod described;
mod fake;
mod har;
mod logins;
mod refusals;
mod values;

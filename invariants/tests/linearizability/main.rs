//! Tests the linearizability checker with public histories, brute force and its own plain search.

mod agreement;
mod conventions;
mod counter;
mod histories;
mod nh;
mod random;

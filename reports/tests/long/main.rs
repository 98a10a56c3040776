//! Tests with a long version, which `.ci/nightly` runs optimised. They are apart from `it`, so that it needn't optimise all others.
#![cfg(not(live))]

mod causes;
mod evidence_shapes;
mod metastable;

/// As in the program, whose runs these tests make themselves.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

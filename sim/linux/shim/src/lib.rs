//! The library that is loaded into programs, and the memory layout that it shares with the simulation.
//!
//! `preload.rs` is the root of that library. It has no `std` and replaces functions of libc, so it can't be linked into hogwash:
//! `build.rs` compiles it, and this crate embeds the result.
#![cfg(all(target_os = "linux", target_arch = "x86_64", not(live)))]
#![no_std]
#![expect(missing_docs, reason = "most items are Linux's own names")]

pub mod agent;
pub mod call;
#[cfg(any())]
#[path = "jvmti.rs"]
mod jvmti;
pub mod lower;
pub mod page;
// Never compiled here, but rustfmt follows it.
#[cfg(any())]
#[path = "preload.rs"]
mod preload;
mod raised;
#[cfg(test)]
mod span;
#[cfg(any())]
#[path = "voidstar.rs"]
mod voidstar;

/// The library that Antithesis's SDKs load.
pub const VOIDSTAR: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/voidstar.so"));
/// The shared library for programs that have a loader.
pub const LIBRARY: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/inside.so"));
/// The same without a libc, for static programs.
pub const BARE: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/bare.so"));
/// The agent that tells which lines a JVM runs.
pub const AGENT: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/agent.so"));
/// The same for stalls.
pub const STALL_AGENT: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/stalls.so"));

#[cfg(test)]
mod tests {
    use super::span::{AGENT_PAGES, LIBRARY_PAGES, STALL_AGENT_PAGES, pad, pages};
    use super::{AGENT, LIBRARY, STALL_AGENT};

    #[test]
    fn the_libraries_take_as_many_pages_as_in_stored_runs() {
        let stored = [19, 20, 96];
        assert_eq!([LIBRARY_PAGES, AGENT_PAGES, STALL_AGENT_PAGES], stored);
        assert_eq!([LIBRARY, AGENT, STALL_AGENT].map(pages), stored.map(Some));
    }

    #[test]
    fn a_library_is_padded_but_never_cut() {
        let mut headers = *LIBRARY.first_chunk::<1024>().expect("it is longer");
        assert_eq!((pad(&mut headers, 30), pages(&headers)), (Some(()), Some(30)));
        assert_eq!((pad(&mut headers, 29), pages(&headers)), (None, Some(30)));
    }
}

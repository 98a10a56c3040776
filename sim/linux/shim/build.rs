//! Compiles `src/preload.rs`, the library that is loaded into programs, the JVM's agent, and the library of Antithesis's SDKs. The crate embeds them.

#[path = "src/span.rs"]
mod span;

use std::path::{Path, PathBuf};
use std::process::Command;

/// The target of programs on this system; hogwash itself may use another libc.
const TARGET: &str = "x86_64-unknown-linux-gnu";
const PRELOAD: &str = "src/preload.rs";
const AGENT: &str = "src/jvmti.rs";
const VOIDSTAR: &str = "src/voidstar.rs";

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rerun-if-changed=src");
    let is = |name: &str, value: &str| std::env::var_os(name).is_some_and(|is| is == value);
    let runs_programs = is("CARGO_CFG_TARGET_OS", "linux") && is("CARGO_CFG_TARGET_ARCH", "x86_64");
    if !runs_programs || std::env::var_os("CARGO_CFG_LIVE").is_some() {
        return;
    }
    let folder = PathBuf::from(std::env::var_os("OUT_DIR").expect("cargo sets it"));
    // Bound at the start, since a signal handler can't look up symbols, and initialized before other
    // libraries. `norelro` saves a page.
    fit(
        PRELOAD,
        &folder.join("inside.so"),
        span::LIBRARY_PAGES,
        &["-Clink-arg=-lc", "-Clink-arg=-Wl,-z,now,-z,defs,-z,initfirst,-z,norelro"],
    );
    // For programs without a loader: needs no libc, and no loader except to relocate it.
    let standalone = "-Clink-arg=-Wl,-z,now,-z,defs,-z,norelro,-Bsymbolic,-e,bare_begin";
    compile(PRELOAD, &folder.join("bare.so"), &["--cfg", "bare", "-Clink-arg=-nostdlib", standalone]);
    compile(
        VOIDSTAR,
        &folder.join("voidstar.so"),
        &["-Clink-arg=-nostdlib", "-Clink-arg=-Wl,-soname,libvoidstar.so"],
    );
    // It takes its few functions from whichever libc the JVM has.
    fit(AGENT, &folder.join("agent.so"), span::AGENT_PAGES, &["-Clink-arg=-nostdlib"]);
    fit(
        AGENT,
        &folder.join("stalls.so"),
        span::STALL_AGENT_PAGES,
        &["--cfg", "stalls", "-Clink-arg=-nostdlib"],
    );
}

/// Compiles a library that takes exactly `pages`, whatever the compiler: a small one is padded, and a large one optimised for size.
#[expect(clippy::disallowed_methods, reason = "a build writes files of the machine")]
fn fit(root: &str, library: &Path, pages: usize, options: &[&str]) {
    for level in ["-Copt-level=3", "-Copt-level=s"] {
        compile(root, library, &[options, &[level]].concat());
        let Ok(mut file) = std::fs::read(library) else { return };
        if span::pad(&mut file, pages).is_some() {
            return std::fs::write(library, file).expect("rustc has just written it");
        }
    }
    println!(
        "cargo::warning=`{root}` takes over {pages} pages, so plans of other builds may have other histories"
    );
}

fn compile(root: &str, library: &Path, options: &[&str]) {
    let rustc = std::env::var_os("RUSTC").expect("cargo sets it");
    run(Command::new(&rustc), root, library, options);
    // Under `cargo clippy` this is the linter. It changes the code that it generates, so it gets a pass of its own.
    if let Some(wrapper) = std::env::var_os("RUSTC_WORKSPACE_WRAPPER").filter(|wrapper| !wrapper.is_empty()) {
        let mut linter = Command::new(wrapper);
        linter.arg(rustc).arg("--emit=metadata");
        run(linter, root, &library.with_extension("rmeta"), options);
    }
}

fn run(mut rustc: Command, root: &str, library: &Path, options: &[&str]) {
    rustc.args([
        "--crate-name",
        "hogwash_inside",
        "--crate-type",
        "cdylib",
        "--edition",
        "2024",
        "--target",
        TARGET,
    ]);
    // Its symbols stay for backtraces. They aren't loaded into programs.
    rustc.args(["-Copt-level=3", "-Ccodegen-units=1", "-Cpanic=abort", "-Cstrip=debuginfo"]).args(options);
    // A cancelled thread unwinds through the library to the program's destructors.
    rustc.arg("-Cforce-unwind-tables=yes");
    rustc.arg("-o").arg(library).arg(root);
    let output = match rustc.output() {
        Ok(output) => output,
        Err(error) => return println!("cargo::error=rustc can't be run: {error}"),
    };
    let messages = String::from_utf8_lossy(&output.stderr);
    if !output.status.success() {
        println!(
            "cargo::error=the library for programs doesn't compile: it needs rustc's target {TARGET} and a C linker"
        );
    }
    // Shown on errors, and on warnings during work on this crate.
    messages.lines().for_each(|line| println!("cargo::warning={line}"));
}

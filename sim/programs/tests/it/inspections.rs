//! The search for spinning threads inspects a program whenever the host's timing has it so. That must leave no trace.

use crate::static_programs::compile;
use crate::worlds::World;
use hogwash_programs::Program;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The output of `command`. It must make the same calls when it is inspected as often as possible.
fn output(command: &[&str]) -> Vec<String> {
    let [ordinary, inspected] = [false, true].map(|is_inspected_often| {
        World::new(20).cores(2).program("a", Program { is_inspected_often, ..World::program_of(command) })
    });
    let output: Vec<_> = ordinary.run(1).output("a").into_iter().map(str::to_owned).collect();
    if let Some(divergence) = sim::trace::divergence(&ordinary.trace(1), &inspected.trace(1)).unwrap() {
        panic!("{divergence:?}\nordinary: {output:?}\ninspected: {:?}", inspected.run(1).output("a"));
    }
    output
}

/// A runtime may print more before `last`.
#[track_caller]
fn assert_ends_with(output: &[String], last: &[&str]) {
    assert_eq!(output[output.len().saturating_sub(last.len())..], *last, "{output:?}");
}

/// Where the host has `name`; else the test is skipped.
fn installed(name: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let found = std::env::split_paths(&path).map(|folder| folder.join(name)).find(|file| file.is_file());
    if found.is_none() {
        crate::skip::skip(format!("there is no {name}"));
    }
    found
}

/// Runs a compiler in `folder`, on a file with this name and content.
fn build(folder: &Path, compiler: &Path, arguments: &[&str], (name, source): (&str, &str)) {
    std::fs::write(folder.join(name), source).unwrap();
    assert!(Command::new(compiler).args(arguments).arg(name).current_dir(folder).status().unwrap().success());
}

#[test]
fn a_program_that_looks_for_single_steps_finds_none() {
    needs_programs!();
    for linking in ["-Wl,-z,now", "-static"] {
        let folder = tempfile::tempdir().unwrap();
        let flags = ["-O1", "-mno-red-zone", "-pthread", linking];
        let program = compile(folder.path(), include_str!("../linux/inspected.c"), &flags).unwrap();
        let mut found = output(&[&program]);
        found.retain(|line| !line.starts_with("stack ") && !line.starts_with("lengths "));
        assert_eq!(
            found,
            ["pushf 0", "syscall 0", "signals 0", "mask 0", "children 0", "spin 0", "= exited 0"]
        );
    }
}

#[test]
#[ignore = "slow: it follows a runtime step by step"]
fn inspections_leave_no_trace_in_go() {
    needs_programs!();
    let Some(go) = installed("go") else { return };
    let source = r#"package main
        import ("fmt"; "os"; "os/exec"; "os/signal"; "runtime"; "syscall"; "time")
        func fault() (caught any) { defer func() { caught = recover() }(); var none *int; return *none }
        func main() {
            signals, sums := make(chan os.Signal, 1), make(chan int)
            signal.Notify(signals, syscall.SIGTRAP)
            for worker := 0; worker < 4; worker++ {
                go func() {
                    seen := map[string]int{}
                    for round := 0; round < 20000; round++ { seen[fmt.Sprint(round)] = round }
                    fault(); runtime.GC(); sums <- len(seen)
                }()
            }
            total := <-sums + <-sums + <-sums + <-sums
            syscall.Kill(os.Getpid(), syscall.SIGTRAP)
            fmt.Println(time.Now().UnixNano())
            fmt.Println(total, <-signals, exec.Command("/bin/true").Run())
        }"#;
    let folder = tempfile::tempdir().unwrap();
    build(folder.path(), &go, &["build", "-o", "program"], ("main.go", source));
    let output = output(&[folder.path().join("program").to_str().unwrap()]);
    assert_ends_with(&output, &["80000 trace/breakpoint trap <nil>", "= exited 0"]);
}

#[test]
#[ignore = "slow: it follows a runtime step by step"]
fn inspections_leave_no_trace_in_the_jvm() {
    needs_programs!();
    let Some(javac) = installed("javac") else { return };
    let source = "import java.util.*;
        public class Main {
            static int faults;
            static synchronized void measure(String text) {
                try { text.length(); } catch (NullPointerException expected) { faults++; }
            }
            public static void main(String[] arguments) throws Exception {
                Runnable work = () -> {
                    Map<String, Integer> seen = new HashMap<>();
                    for (int round = 0; round < 20000; round++) {
                        seen.put(Integer.toString(round), round);
                        measure(round % 1000 == 0 ? null : \"\");
                    }
                    System.gc();
                };
                Thread other = new Thread(work);
                other.start(); work.run(); other.join();
                System.out.println(System.nanoTime());
                System.out.println(faults);
            }
        }";
    let folder = tempfile::tempdir().unwrap();
    build(folder.path(), &javac, &[], ("Main.java", source));
    let output = output(&["java", "-cp", folder.path().to_str().unwrap(), "Main"]);
    assert_ends_with(&output, &["40", "= exited 0"]);
}

#[test]
#[ignore = "slow: it follows a runtime step by step"]
fn inspections_leave_no_trace_in_python() {
    needs_programs!();
    let script = "import os, signal, subprocess, threading, time\n\
        signal.signal(signal.SIGTRAP, lambda *_: print('trapped'))\n\
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTRAP])\n\
        threads = [threading.Thread(target=lambda: {str(n): n for n in range(30000)}) for _ in range(3)]\n\
        [thread.start() for thread in threads]; [thread.join() for thread in threads]\n\
        print(time.time_ns(), len(os.listdir('/usr/bin')), subprocess.call('true'))\n\
        os.kill(os.getpid(), signal.SIGTRAP); print('sent')\n\
        signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGTRAP])";
    assert_ends_with(&output(&["/usr/bin/python3", "-c", script]), &["sent", "trapped", "= exited 0"]);
}

#[test]
#[ignore = "slow: it follows a runtime step by step"]
fn inspections_leave_no_trace_in_node() {
    needs_programs!();
    if installed("node").is_none() {
        return;
    }
    let script = "const seen = new Map();
        for (let round = 0; round < 100000; round++) seen.set(String(round), round);
        require('zlib').gzip(JSON.stringify([...seen].slice(0, 9000)), (error, packed) => {
            console.log(String(process.hrtime.bigint()), packed.length, Math.random());
            console.log(String(seen.size));
        });";
    assert_ends_with(&output(&["node", "-e", script]), &["100000", "= exited 0"]);
}

#[test]
#[ignore = "slow: it follows a runtime step by step"]
fn inspections_leave_no_trace_in_erlang() {
    needs_programs!();
    if installed("erl").is_none() {
        return;
    }
    let script = "Me = self(), \
        Workers = [spawn(fun() -> Me ! lists:sum(lists:seq(1, 20000)) end) || _ <- lists:seq(1, 4)], \
        Total = lists:sum([receive Sum -> Sum end || _ <- Workers]), \
        io:format(\"~p~n~p~n\", [os:system_time(), Total]), halt().";
    assert_ends_with(&output(&["erl", "-noshell", "-eval", script]), &["800040000", "= exited 0"]);
}

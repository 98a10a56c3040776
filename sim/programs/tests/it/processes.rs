//! Processes, threads and signals.

use crate::worlds::World;

#[test]
fn a_program_prints_lines_and_ends_with_a_code() {
    needs_programs!();
    let run = World::new(2).script("a", "echo hello; echo oh >&2; printf half; exit 3").run(1);
    assert_eq!(run.output("a"), ["hello", "! oh", "half", "= exited 3"]);
}

#[test]
fn lines_come_out_when_they_are_printed() {
    needs_programs!();
    let run = World::new(4).script("a", "echo now; sleep 1.5; echo then").run(1);
    let times: Vec<f64> =
        run.lines.iter().map(|line| line.split(' ').next().unwrap().parse().unwrap()).collect();
    assert!(times[0] < 0.1 && (1.5..1.6).contains(&times[1]), "{times:?}");
}

#[test]
fn a_shell_has_pipes_children_and_their_codes() {
    needs_programs!();
    let script =
        "echo abc | tr a-c d-f | cat; false; echo $?; (exit 7) & wait $!; echo $?; echo $(echo nested)";
    assert_eq!(
        World::new(2).script("a", script).run(1).output("a"),
        ["def", "1", "7", "nested", "= exited 0"]
    );
}

#[test]
fn scripts_are_programs_and_see_their_own_path() {
    needs_programs!();
    let script = "printf '#!/bin/sh -e\\necho \"$0 $1\"\\n' > s; chmod +x s; ./s one; exec ./s two";
    assert_eq!(World::new(2).script("a", script).run(1).output("a"), ["./s one", "./s two", "= exited 0"]);
}

#[test]
fn signals_reach_handlers_and_end_those_who_have_none() {
    needs_programs!();
    let script = "import os, signal, time\n\
        signal.signal(signal.SIGUSR1, lambda *_: print('handled'))\n\
        os.kill(os.getpid(), signal.SIGUSR1)\n\
        child = os.fork()\n\
        if child == 0: time.sleep(100)\n\
        os.kill(child, signal.SIGTERM)\n\
        print(os.WTERMSIG(os.waitpid(child, 0)[1]))\n\
        signal.setitimer(signal.ITIMER_REAL, 0.5)\n\
        time.sleep(100)";
    let run = World::new(5).python("a", script).run(1);
    assert_eq!(run.output("a"), ["handled", "15", "= signal 14"]);
    assert!(run.lines[2].starts_with("0.5"), "{:?}", run.lines);
}

#[test]
fn a_graceful_stop_is_sigterm() {
    needs_programs!();
    let world =
        World::new(6).script("a", "trap 'echo stopping; exit 0' TERM; while true; do sleep 0.1; done");
    let run = world.fault("1s..2s", r#"{"graceful-stop": {"nodes": ["a"], "grace": "1s"}}"#).run(1);
    assert_eq!(run.output("a")[..2], ["stopping", "= exited 0"]);
}

#[test]
fn threads_wait_for_each_other() {
    needs_programs!();
    let script = "import threading, time, queue\n\
        q = queue.Queue()\n\
        def work(i):\n  time.sleep(1 - i / 10); q.put(i)\n\
        threads = [threading.Thread(target=work, args=(i,)) for i in range(4)]\n\
        [t.start() for t in threads]\n\
        print([q.get() for _ in threads])\n\
        [t.join() for t in threads]\n\
        try: q.get(timeout=0.5)\n\
        except queue.Empty: print(round(time.monotonic() % 100, 1))";
    let run = World::new(3).python("a", script).run(1);
    assert_eq!(run.output("a"), ["[3, 2, 1, 0]", "1.5", "= exited 0"]);
}

#[test]
fn who_spawns_what_is_not_there_is_told() {
    needs_programs!();
    let script = "import os, subprocess\n\
        for spawn in (lambda: subprocess.run(['/nowhere']), lambda: os.posix_spawn('/nowhere', ['x'], {})):\n  \
            try: spawn()\n  \
            except FileNotFoundError: print('not found')\n\
        print(subprocess.run(['cat'], input=b'through pipes', capture_output=True).stdout.decode())\n\
        print(os.waitstatus_to_exitcode(os.waitpid(os.posix_spawnp('sh', ['sh', '-c', 'exit 4'], {}), 0)[1]))";
    let run = World::new(3).python("a", script).run(1);
    assert_eq!(run.output("a"), ["not found", "not found", "through pipes", "4", "= exited 0"]);
}

#[test]
fn a_program_that_ends_by_itself_is_started_again_as_its_supervisor_has_it() {
    needs_programs!();
    let starts = |restart| {
        let world = World::new(45).node("a", "as its role says");
        let run = world.hosted(&[("run", "sh -c 'echo started; exit 3'"), ("restart", restart)]);
        let started = run.lines.iter().filter(|line| line.ends_with(" started"));
        started.map(|line| line.split('.').next().unwrap().parse().unwrap()).collect::<Vec<u64>>()
    };
    assert_eq!(starts("kubernetes"), [0, 1, 11, 31]);
    assert_eq!(starts("systemd"), [0; 5], "after 100 ms each, and then no more");
    assert_eq!(starts("never"), [0]);
}

#[test]
fn a_program_that_fills_more_memory_than_its_node_has_is_killed() {
    needs_programs!();
    let script = "import os\nprint('begins')\nkept = []\nwhile True: kept.append(os.urandom(1) * (4 << 20)); os.stat('/etc/hosts')";
    let run = World::new(3).memory(200 << 20).python("a", script).run(1);
    let output = run.output("a");
    assert!(output[1].starts_with("! out of memory: a kills process 100 (python3)"), "{output:?}");
    assert_eq!((output[0], output[2]), ("begins", "begins"), "its supervisor starts it again");
}

#[test]
fn a_buffer_that_grows_in_place_counts_as_memory() {
    needs_programs!();
    let script = "kept = bytearray()\nfor _ in range(100_000): kept += b'x' * 4000\nprint('too much')";
    let run = World::new(1).memory(50 << 20).python("a", script).run(1);
    let output = run.output("a");
    assert!(output[0].starts_with("! out of memory: a kills process 100 (python3)"), "{output:?}");
    assert!(!output.contains(&"too much"), "{output:?}");
}

#[test]
fn memory_counts_at_its_peak() {
    needs_programs!();
    for ending in [
        "big.close()",
        "big.madvise(mmap.MADV_DONTNEED)",
        "big.resize(4096)",
        "os._exit(0)",
        "os.execv('/bin/true', ['true'])",
        "time.sleep(9)",
    ] {
        let script = format!(
            "import mmap, os, time\n\
            big = mmap.mmap(-1, 80 << 20, mmap.MAP_PRIVATE); pages = bytes(20 << 10); time.sleep(0.1)\n\
            big[::4096] = pages; {ending}"
        );
        let first = |bytes| World::new(1).memory(bytes).python("a", &script).run(1).output("a").join("\n");
        assert!(first(50 << 20).starts_with("! out of memory: a kills process 100 (python3)"), "{ending}");
        assert!(!first(100 << 20).contains("out of memory"), "{ending}");
    }
}

#[test]
fn a_script_on_the_path_is_told_where_it_is() {
    needs_programs!();
    // On most systems it is a shell script.
    if hogwash_programs::check(&["gunzip".to_owned()]).is_ok() {
        let run = World::new(2).node("a", "gunzip --version").run(1);
        assert!(run.output("a")[0].starts_with("gunzip (gzip)"), "{:?}", run.lines);
    }
}

#[test]
fn more_processes_than_its_limit_end_the_run() {
    needs_programs!();
    let output = |children: u32| {
        let script = format!("for i in $(seq {children}); do sleep 1 & done; wait; echo all ran");
        let program =
            hogwash_programs::Program { processes: Some(8), ..World::program_of(&["sh", "-c", &script]) };
        World::new(3).program("a", program).run(1).output("a").join("\n")
    };
    assert_eq!(output(7), "all ran\n= exited 0");
    assert!(output(20).starts_with("= `sh` starts another process while a has 8, which is its limit"));
}

#[test]
fn an_entrypoint_can_switch_user_in_the_usual_ways() {
    needs_programs!();
    let ways = [
        "setpriv --reuid nobody --regid nogroup --clear-groups --nnp --inh-caps=-all --bounding-set=-all",
        "chroot --userspec=nobody:nogroup /",
        "runuser -u nobody --",
        "gosu nobody",
        "busybox start-stop-daemon -S -c nobody:nogroup -n none -a /usr/bin/env --",
    ];
    let is_installed = |way: &&str| {
        let program = way.split(' ').next().unwrap();
        let found = hogwash_programs::check(&[program.to_owned()]);
        found.inspect_err(|_| crate::skip::skip(format_args!("there is no {program}"))).is_ok()
    };
    let prepare = "set -e; mkdir -p /data/in; touch /data/in/f; chown -R nobody /data; chmod 700 /data\n\
        chown --dereference nobody /proc/$$/fd/1 /dev/stderr";
    let work = "id -u; id -G; echo x > /data/in/f; touch /data/new; stat -c %u:%g /data/new; grep CapEff /proc/self/status\n\
        touch /etc/new 2> /dev/null || echo refused > /dev/stdout; echo logged > /proc/1/fd/1; date +%Y";
    let expected = [
        "65534",
        "65534",
        "65534:65534",
        "CapEff:\t0000000000000000",
        "refused",
        "logged",
        "2026",
        "= exited 0",
    ];
    let commands = ways.into_iter().filter(is_installed).map(|way| format!("{way} sh -c"));
    for command in commands.chain(["su -s /bin/sh nobody -c".to_owned()]) {
        let run = World::new(3).script("a", &format!("{prepare}; exec {command} '{work}'")).run(1);
        assert_eq!(run.output("a"), expected, "{command}");
    }
    // Its effective user isn't its real one.
    let script = "import os; os.seteuid(65534); os.execv('/bin/date', ['date', '+%F'])";
    assert_eq!(World::new(1).python("a", script).run(1).output("a"), ["2026-01-01", "= exited 0"]);
}

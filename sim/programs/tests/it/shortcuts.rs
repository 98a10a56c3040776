//! What hogwash does to be fast changes nothing that a program relies on.

use crate::worlds::World;
use hogwash_programs::Program;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::os::unix::process::CommandExt;

#[test]
fn python_compiles_only_sources_that_have_changed_in_the_run() {
    needs_programs!();
    let files = tempfile::tempdir().unwrap();
    std::fs::write(files.path().join("own.py"), "value = 1").unwrap();
    std::fs::write(files.path().join("broken.py"), "value = = 1").unwrap();
    let script = "
import sys, time
compiled = []
sys.addaudithook(lambda event, what: event == 'compile' and str(what[1]).endswith('.py') and compiled.append(what[1]))
import json, importlib, own
print(own.value, own.__file__, compiled)
time.sleep(0.01)
open('own.py', 'w').write('value = 22')
print(importlib.reload(own).value, compiled)
try:
    import broken
except SyntaxError as error:
    print(error.filename)";
    let program = Program {
        files: Some(files.path().into()),
        ..World::program_of(&["/usr/bin/python3", "-c", script])
    };
    let world = World::new(1).program("a", program);
    let first = world.run(1);
    assert_eq!(first.output("a"), ["1 /own.py []", "22 ['/own.py']", "/broken.py", "= exited 0"]);
    assert_eq!(first, world.run(1));
    std::fs::write(files.path().join("own.py"), "value = 3").unwrap();
    assert_eq!(world.run(1).output("a")[0], "3 /own.py []");
}

#[test]
fn files_are_as_on_linux_although_most_calls_on_them_are_posted() {
    needs_programs!();
    let script = r"
import os
def attempt(call, *arguments):
    try: return call(*arguments)
    except OSError as error: return os.strerror(error.errno)
a = os.open('a', os.O_RDWR | os.O_CREAT)
print(os.fstat(a).st_size, os.write(a, b'0123456789'), os.fstat(a).st_size)
os.pwrite(a, b'x', 12); os.lseek(a, 2, 0); os.write(a, b'yy'); print(os.read(a, 3), os.pread(a, 20, 0))
b = os.open('a', os.O_WRONLY | os.O_APPEND)
os.write(b, b'!'); os.pwrite(b, b'?', 0); print(attempt(os.read, b, 1), os.isatty(b))
os.close(b); print(attempt(os.write, b, b'z'), attempt(os.fstat, b))
c = os.open('c', os.O_WRONLY | os.O_CREAT); os.write(c, b'c'); os.close(c)
machines = os.open('/usr/bin/env', os.O_RDONLY)
print(c == machines, os.fstat(machines).st_size > 1, attempt(os.write, machines, b'z'))
os.fsync(a); reader, writer = os.pipe(); os.dup2(writer, a); os.write(a, b'pipe'); print(os.read(reader, 9))
os.sync()";
    let world = World::new(3).script(
        "a",
        &format!("cat a c 2>&- | tr '\\0' _; echo; [ -e a ] || /usr/bin/python3 -c \"{script}\"; sleep 9"),
    );
    let run = world.fault("1s..1.5s", r#"{"power-loss": {"nodes": ["a"]}}"#).run(1);
    let bad = "Bad file descriptor";
    let expected = [
        "",
        "0 10 10",
        r"b'456' b'01yy456789\x00\x00x'",
        &format!("{bad} False"),
        &format!("{bad} {bad}"),
        &format!("True True {bad}"),
        "b'pipe'",
        "01yy456789__x!?c",
    ];
    assert_eq!(run.output("a"), expected);
}

/// The world answers `open` before the kernel has, where the result is certain.
#[test]
fn open_gives_what_the_kernel_gives_with_any_rights_flags_and_limits() {
    needs_programs!();
    let script = r"
import itertools, os, resource, shutil, stat, subprocess
def attempt(path, flags, mode=0o444):
    try: descriptor = os.open(path, flags, mode)
    except OSError as error: return error.errno
    file = os.fstat(descriptor); os.close(descriptor)
    return oct(file.st_mode), file.st_size, (file.st_uid, file.st_gid) == (os.geteuid(), os.getegid())
os.closerange(3, 8); os.umask(0o022); os.mkdir('d')
extras = 0, os.O_TRUNC, os.O_CREAT, os.O_CREAT | os.O_EXCL, os.O_DIRECTORY, os.O_NOFOLLOW | os.O_APPEND, os.O_DSYNC
for above, mode in itertools.product((0o700, 0o600, 0o500, 0o300, 0o2700), (None, 0, 0o200, 0o400, 0o600, 0o755)):
    results = []
    for access, extra in itertools.product(range(4), extras):
        if mode is not None: open('d/f', 'w').write('old'); os.chmod('d/f', mode)
        os.chmod('d', above); results.append(attempt('d/f', access | extra)); os.chmod('d', 0o700)
        if os.listdir('d'): os.unlink('d/f')
    print(oct(above), mode, results)
os.makedirs('a/b'); home = os.open('.', 0); os.chdir('a/b'); os.chmod('..', 0o600)
print(attempt('missing', 0)); os.fchdir(home); print(attempt('a/b/missing', 0)); os.chmod('a', 0o700); os.close(home)
shutil.copy('/bin/sleep', 'sleep'); running = subprocess.Popen(['./sleep', '9'])
os.symlink('x' * 300, 'link'); print(attempt('link', os.O_CREAT), attempt('sleep', os.O_WRONLY))
resource.setrlimit(resource.RLIMIT_NOFILE, (8, 8))
try:
    for number in range(9): print(os.open(f'd/{number}', os.O_WRONLY | os.O_CREAT))
except OSError as error:
    os.closerange(3, 8); print(error.errno, sorted(os.listdir('d')))
os.chmod('sleep', 0o644); print(attempt('sleep', os.O_WRONLY)); running.kill(); running.wait()";
    let is_root = std::fs::metadata("/proc/self").unwrap().uid() == 0;
    if !is_root {
        crate::skip::skip("its half for root, which needs root");
    }
    for user in [Some(65_534)].into_iter().chain(is_root.then_some(None)) {
        let folder = tempfile::tempdir().unwrap();
        std::fs::set_permissions(folder.path(), std::fs::Permissions::from_mode(0o777)).unwrap();
        let mut native = std::process::Command::new("/usr/bin/python3");
        if let Some(user) = user.filter(|_| is_root) {
            native.uid(user).gid(user);
        }
        let native = native.args(["-c", script]).current_dir(folder.path()).output().unwrap();
        assert!(native.status.success(), "{native:?}");
        let expected = String::from_utf8(native.stdout).unwrap() + "= exited 0";
        let program = Program { user, ..World::program_of(&["/usr/bin/python3", "-c", script]) };
        let run = World::new(9).program("a", program).run(1);
        assert_eq!(
            run.output("a").len(),
            expected.lines().count(),
            "{:?}",
            run.output("a").last_chunk::<9>()
        );
        for (line, expected) in run.output("a").into_iter().zip(expected.lines()) {
            assert_eq!(line, expected, "as user {user:?}");
        }
    }
}

#[test]
fn an_open_that_waits_for_the_disk_gets_a_descriptor_that_is_still_free() {
    needs_programs!();
    let script = "
import os, threading, time
log = os.open('log', os.O_WRONLY | os.O_CREAT); os.write(log, b'x'); time.sleep(0.2)
threading.Thread(target=os.fsync, args=(log,)).start()
threading.Timer(0.2, lambda: print('taken', os.open('/usr/bin/env', os.O_RDONLY))).start()
time.sleep(0.1); print('created', os.open('new', os.O_WRONLY | os.O_CREAT))";
    let run =
        World::new(3).python("a", script).fault("100ms..1s", r#"{"stuck-disk": {"nodes": ["a"]}}"#).run(1);
    assert_eq!(run.output("a"), ["taken 4", "created 5", "= exited 0"]);
}

#[test]
fn a_program_that_only_opens_files_lets_time_pass() {
    needs_programs!();
    let script = "import os\nwhile True: os.close(os.open('f', os.O_WRONLY | os.O_CREAT, 0o644))";
    let run =
        World::new(1).script("a", &format!("timeout 0.1 /usr/bin/python3 -c \"{script}\"; echo $?")).run(1);
    assert_eq!(run.output("a"), ["124", "= exited 0"]);
}

#[test]
fn posted_writes_stop_where_a_buffer_is_full_or_nobody_reads() {
    needs_programs!();
    let script = "
import os, socket
reader, writer = os.pipe2(os.O_NONBLOCK)
pair = socket.socketpair(type=socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
for source, ends in (reader, [writer, os.dup(writer)]), (pair[0].detach(), [pair[1].fileno()]):
    sent = 0
    try:
        while True:
            for end in ends: sent += os.write(end, b'x' * 1024)
    except BlockingIOError:
        print(sent >= 65536, sent == len(os.read(source, 1 << 20)))
    os.write(ends[0], b'x'); os.read(source, 1); os.close(source)
    try: os.write(ends[0], b'x')
    except BrokenPipeError: print('broken')
counter = os.eventfd(0, os.EFD_NONBLOCK)
for _ in range(100): os.eventfd_write(counter, 2)
print(os.eventfd_read(counter))";
    let run = World::new(1).python("a", script).run(1);
    assert_eq!(run.output("a"), ["True True", "broken", "True True", "broken", "200", "= exited 0"]);
}

#[test]
fn a_connection_blocks_as_its_last_flags_say_by_any_of_its_descriptors() {
    needs_programs!();
    let script = "
import fcntl, os, socket, time
def switch(descriptor, flags):
    fcntl.fcntl(descriptor, fcntl.F_SETFL, flags); return fcntl.fcntl(descriptor, fcntl.F_GETFL)
def read(descriptor):
    try: return os.read(descriptor, 9)
    except BlockingIOError: return 'would block'
for _ in range(100):
    try: own = socket.create_connection(('b', 80)).detach(); break
    except OSError: time.sleep(0.01)
print([oct(switch(own, flags)) for flags in (0, os.O_NONBLOCK, os.O_APPEND, os.O_APPEND | os.O_NONBLOCK, 0, os.O_NONBLOCK)])
print(read(own)); time.sleep(0.01); print(read(own), oct(switch(own, 0)), read(own))
twin = os.dup(own)
print([(oct(switch(one, flags)), os.get_blocking(other)) for flags in (os.O_NONBLOCK, 0) for one, other in ((own, twin), (twin, own))])";
    let server = "
import socket, time
connection, _ = socket.create_server(('', 80)).accept(); time.sleep(1); connection.send(b'late'); time.sleep(9)";
    let run = World::new(3).python("a", script).python("b", server).run(1);
    let expected = [
        "['0o2', '0o4002', '0o2002', '0o6002', '0o2', '0o4002']",
        "would block",
        "would block 0o2 b'late'",
        "[('0o4002', False), ('0o4002', False), ('0o2', True), ('0o2', True)]",
        "= exited 0",
    ];
    assert_eq!(run.output("a"), expected);
}

#[test]
fn what_a_program_wrote_just_before_it_crashed_is_there() {
    needs_programs!();
    let crash = "import ctypes, os; f = os.open('f', os.O_WRONLY | os.O_CREAT); print(1); print(2); os.write(f, b'three'); ctypes.string_at(8)";
    let run = World::new(1)
        .script("a", &format!("exec 2>&-; /usr/bin/python3 -c \"{crash}\"; stat -c %s f"))
        .run(1);
    assert_eq!(run.output("a"), ["1", "2", "5", "= exited 0"]);
}

#[test]
fn a_link_of_the_machine_leads_to_the_nodes_own_file() {
    needs_programs!();
    // Not in `/tmp`, for which the world always answers.
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    std::os::unix::fs::symlink("/etc/passwd", folder.path().join("link")).unwrap();
    let link = folder.path().join("link").display().to_string();
    let run = World::new(1)
        .script("a", &format!("echo own >/etc/passwd; cat {link}; stat -Lc %s {link}; stat -c %F {link}"))
        .run(1);
    assert_eq!(run.output("a"), ["own", "4", "symbolic link", "= exited 0"]);
}

#[test]
fn an_epoll_that_had_no_events_reports_the_next_at_once() {
    needs_programs!();
    let script = "
import os, select
reader, writer = os.pipe()
epoll = select.epoll(); epoll.register(reader, select.EPOLLIN)
for _ in range(3):
    before = [epoll.poll(0) for _ in range(3)]
    os.write(writer, b'x')
    print(before, len(epoll.poll(0)), os.read(reader, 9))";
    let run = World::new(1).python("a", script).run(1);
    assert_eq!(run.output("a")[..3], ["[[], [], []] 1 b'x'"; 3]);
}

#[test]
fn a_hurried_program_sees_each_event_of_its_epoll() {
    needs_programs!();
    let script = "
import os, select, time
epoll, bell = select.epoll(), os.eventfd(0)
epoll.register(bell, select.EPOLLIN)
seen = []
for _ in range(3):
    seen += [len(epoll.poll(0)), len(epoll.poll(0))]
    os.eventfd_write(bell, 1)
    seen += [len(epoll.poll(0)), len(epoll.poll(0))]
    os.eventfd_read(bell)
begun = time.monotonic()
epoll.poll(0.01)
print(*seen, round(time.monotonic() - begun, 3))";
    let timer_slack = std::time::Duration::from_millis(1);
    let outputs = [false, true].map(|is_hurried| {
        let program = Program { is_hurried, timer_slack, ..World::program_of(&["python3", "-c", script]) };
        World::new(1).program("a", program).run(1).output("a")[0].to_owned()
    });
    assert_eq!(outputs, ["0.01", "0.011"].map(|waited| format!("{}{waited}", "0 0 1 1 ".repeat(3))));
}

//! The disk that programs see.

use crate::worlds::World;
use sim::fs::FileSystem;

/// Prints a file's content, or that it doesn't exist, and continues with `then`.
fn first_look(then: &str) -> String {
    format!("if [ -e f ]; then cat f; ls -l f | cut -c1-10; else {then}; fi; sleep 100")
}

#[test]
fn what_was_synced_outlives_a_loss_of_power_with_its_mode() {
    needs_programs!();
    let script = first_look("echo kept > f; chmod 640 f; sync");
    let world = World::new(4).script("a", &script).fault("1s..2s", r#"{"power-loss": {"nodes": ["a"]}}"#);
    assert_eq!(world.run(1).output("a"), ["kept", "-rw-r-----"]);
}

#[test]
fn what_was_not_synced_outlives_a_crash_but_no_loss_of_power() {
    needs_programs!();
    let script = first_look("echo kept > f");
    let world = World::new(4).script("a", &script);
    let crash = world.clone().fault("1s..2s", r#"{"crash": {"nodes": ["a"]}}"#);
    assert_eq!(crash.run(1).output("a"), ["kept", "-rw-r--r--"]);
    let power = world.fault("1s..2s", r#"{"power-loss": {"nodes": ["a"]}}"#);
    let kept = (1..20).filter(|seed| power.run(*seed).output("a").first() == Some(&"kept")).count();
    assert!(kept < 19, "all of 19 runs kept what nothing had made durable");
}

#[test]
fn faults_of_the_disk_are_errors_of_calls() {
    needs_programs!();
    let script = "import os, time\n\
        f = os.open('f', os.O_RDWR | os.O_CREAT); os.write(f, b'x' * 8192); os.fsync(f)\n\
        def attempt(what, call):\n  \
            try: call(); print(what, 'works')\n  \
            except OSError as e: print(what, os.strerror(e.errno))\n\
        while time.monotonic() < 105.6:\n  \
            time.sleep(0.5); os.pwrite(f, b'y', 1) if time.monotonic() % 1 > 0.4 else None\n  \
            if time.monotonic() % 1 < 0.4: attempt('write', lambda: os.pwrite(f, b'x' * 9000, 1 << 20)); attempt('read', lambda: os.pread(f, 10, 0)); attempt('sync', lambda: os.fsync(f)); os.ftruncate(f, 8192)";
    let world = World::new(7).python("a", script);
    let world = world.fault("0.9s..1.3s", r#"{"full-disk": {"nodes": ["a"]}}"#);
    let world =
        world.fault("1.9s..2.3s", r#"{"disk-error": {"nodes": ["a"], "probability": 1.0, "once": false}}"#);
    let run = world.fault("2.9s..3.3s", r#"{"failed-sync": {"nodes": ["a"], "probability": 1.0}}"#).run(1);
    let output = run.output("a");
    let full = ["write No space left on device", "read works", "sync works"];
    let broken = ["write works", "read Input/output error", "sync Input/output error"];
    assert_eq!(output[..3], full);
    assert_eq!(output[3..6], broken);
    assert_eq!(output[6..9], ["write works", "read works", "sync Input/output error"]);
    assert_eq!(output[9..12], ["write works", "read works", "sync works"]);
}

#[test]
fn rotten_bits_are_read() {
    needs_programs!();
    let script = "import os, time\n\
        f = os.open('f', os.O_RDWR | os.O_CREAT); os.write(f, b'\\0' * 65536); os.fsync(f); time.sleep(2)\n\
        print(os.pread(f, 65536, 0).count(b'\\0') < 65536)";
    let world = World::new(3)
        .python("a", script)
        .fault("1s..1.5s", r#"{"bit-rot": {"nodes": ["a"], "probability": 1.0}}"#);
    assert_eq!(world.run(1).output("a")[0], "True");
}

#[test]
fn a_slow_disk_takes_its_time() {
    needs_programs!();
    let script = "import os, time\n\
        f = os.open('f', os.O_RDWR | os.O_CREAT); time.sleep(1)\n\
        os.write(f, b'x' * 4096); before = time.monotonic(); os.fsync(f); print(time.monotonic() - before > 0.05)";
    let world = World::new(3).python("a", script);
    assert_eq!(world.run(1).output("a")[0], "False");
    let slow = world.fault("0.5s..2s", r#"{"slow-disk": {"nodes": ["a"], "factor": 1000.0}}"#);
    assert_eq!(slow.run(1).output("a")[0], "True");
}

#[test]
fn what_a_program_writes_by_a_map_is_durable_once_it_is_synced() {
    needs_programs!();
    let script = "import mmap, os, time\n\
        if os.path.exists('f'): print(open('f', 'rb').read(5)); time.sleep(100)\n\
        f = os.open('f', os.O_RDWR | os.O_CREAT); os.ftruncate(f, 8192); m = mmap.mmap(f, 8192)\n\
        m[:5] = b'hello'; m.flush(); os.fsync(os.open('.', 0)); time.sleep(100)";
    let world = World::new(4).python("a", script).fault("1s..2s", r#"{"power-loss": {"nodes": ["a"]}}"#);
    assert_eq!(world.run(1).output("a"), ["b'hello'"]);
}

#[test]
fn a_node_begins_with_its_files_and_lists_them_in_order() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    for name in ["c", "a", "b"] {
        std::fs::create_dir_all(folder.path().join("below")).unwrap();
        std::fs::write(folder.path().join("below").join(name), name).unwrap();
    }
    let mut program = World::program_of(&["sh", "-c", "ls -f below; cat below/*; echo; pwd"]);
    program.files = Some(folder.path().to_owned());
    let run = World::new(2).program("a", program).run(1);
    assert_eq!(run.output("a"), [".", "..", "a", "b", "c", "abc", "/", "= exited 0"]);
}

#[test]
fn a_second_name_is_the_same_file_after_a_loss_of_power_too() {
    needs_programs!();
    let script = "import os, time\n\
        if os.path.exists('b'): print(open('b').read()); time.sleep(100)\n\
        f = os.open('a', os.O_RDWR | os.O_CREAT | os.O_DSYNC); os.write(f, b'old'); os.link('a', 'b')\n\
        os.unlink('a'); os.fsync(os.open('.', 0)); os.pwrite(f, b'new', 0); time.sleep(100)";
    let world = World::new(3).python("a", script).fault("1s..2s", r#"{"power-loss": {"nodes": ["a"]}}"#);
    assert_eq!((1..6).map(|seed| world.run(seed).output("a").concat()).collect::<Vec<_>>(), ["new"; 5]);
}

#[test]
fn an_open_file_without_a_name_still_has_a_mode_and_times() {
    needs_programs!();
    let script = "import os, time\n\
        f = os.open('f', os.O_RDWR | os.O_CREAT); os.unlink('f'); time.sleep(1.5); os.fchmod(f, 0o640); os.fchown(f, -1, -1)\n\
        s = os.fstat(f); print(oct(s.st_mode), s.st_nlink, int(s.st_ctime - s.st_mtime))\n\
        os.utime(f); s = os.fstat(f); print(int(s.st_ctime - s.st_mtime))";
    assert_eq!(World::new(3).python("a", script).run(1).output("a")[..2], ["0o100640 0 1", "0"]);
}

#[test]
fn a_node_can_begin_with_one_file() {
    needs_programs!();
    let mut program = World::program_of(&["sh", "-c", "ls; [ -x true ] && echo runs"]);
    program.files = Some("/usr/bin/true".into());
    assert_eq!(World::new(1).program("a", program).run(1).output("a"), ["true", "runs", "= exited 0"]);
}

#[test]
fn writes_anywhere_go_to_the_nodes_own_disk() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let outside = folder.path().join("file");
    std::fs::write(&outside, "before").unwrap();
    let path = outside.display();
    let script = format!(
        "cat {path}; echo; echo after > {path}; cat {path}; echo new > {path}2; cat {path}2; rm {path}"
    );
    let run = World::new(2).script("a", &script).run(1);
    assert_eq!(run.output("a")[..3], ["before", "after", "new"]);
    assert_eq!(std::fs::read_to_string(&outside).unwrap(), "before");
    assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 1);
}

#[test]
fn a_loss_of_power_tears_what_was_not_synced() {
    needs_programs!();
    let script = "import os, time\n\
        if os.path.exists('f'):\n  \
            found = open('f', 'rb').read(); print({bytes(sorted(set(found[i:i + 512]))) for i in range(0, 65536, 512)})\n\
        else:\n  \
            f = os.open('f', os.O_RDWR | os.O_CREAT); os.write(f, b'1' * 65536); os.sync(); os.pwrite(f, b'2' * 65536, 0)\n\
        time.sleep(9)";
    let mut program = World::program_of(&["/usr/bin/python3", "-c", script]);
    program.file_system = Some(FileSystem::Posix);
    let world = World::new(4).program("a", program).fault("1s..2s", r#"{"power-loss": {"nodes": ["a"]}}"#);
    let run = world.run(1);
    let sectors = run.output("a")[0];
    // Some sectors have the old content, some the new one, and none has both.
    assert_eq!(
        ["b'1'", "b'2'", "b'12'"].map(|sector| sectors.contains(sector)),
        [true, true, false],
        "{sectors}"
    );
}

/// What is left of files after a power loss at `second`, whose script runs before it.
fn after_power_loss(file_system: FileSystem, second: u32, script: &str) -> Vec<String> {
    let script = format!(
        "import os, time\n\
        def left(name):\n  \
            try: return open(name).read()[:9] or 'empty'\n  \
            except OSError as e: return os.strerror(e.errno)\n\
        if os.path.exists('begun'):\n  \
            for name in NAMES.split(): print(name, left(name))\n  \
            time.sleep(1000)\n\
        open('begun', 'w'); os.sync()\n{script}\ntime.sleep(1000)"
    );
    let names = script.lines().find_map(|line| line.strip_prefix("NAMES = ")).unwrap().to_owned();
    let script = script.replace("NAMES.split()", &format!("{names}.split()"));
    let mut program = World::program_of(&["/usr/bin/python3", "-c", &script]);
    program.file_system = Some(file_system);
    let world = World::new(u64::from(second) + 2).program("a", program);
    let when = format!("{second}s..{second}.5s");
    let run = world.fault(&when, r#"{"power-loss": {"nodes": ["a"]}}"#).run(1);
    run.output("a").into_iter().map(str::to_owned).collect()
}

/// Each file shows one rule of ext4.
const RULES: &str = "NAMES = 'early new/in/synced replaced emptied appended late'\n\
    for name in 'replaced', 'emptied': open(name, 'w').write('old')\n\
    os.sync()\n\
    open('early', 'w').write('early'); os.makedirs('new/in')\n\
    f = open('new/in/synced', 'w'); f.write('synced'); f.flush(); os.fsync(f.fileno())\n\
    open('other', 'w').write('new'); os.rename('other', 'replaced')\n\
    with open('emptied', 'w') as f: f.write('new')\n\
    f = open('appended', 'a'); f.write('appended'); f.flush(); time.sleep(3); open('late', 'w').write('late')";

#[test]
fn ext4_commits_all_names_with_a_synced_file() {
    needs_programs!();
    let left = after_power_loss(FileSystem::Ext4, 2, RULES);
    let missing = "No such file or directory";
    // A commit has no part of a file whose data isn't written.
    assert_eq!(left[..4], ["early empty", "new/in/synced synced", "replaced old", "emptied old"]);
    assert_eq!(left[4..], [format!("appended {missing}"), format!("late {missing}")]);
}

#[test]
fn ext4_commits_names_after_5_s_and_data_after_30_s() {
    needs_programs!();
    let names = after_power_loss(FileSystem::Ext4, 10, RULES);
    assert_eq!(names[2..], ["replaced new", "emptied new", "appended empty", "late empty"]);
    let data = after_power_loss(FileSystem::Ext4, 45, RULES);
    assert_eq!(data[0], "early early");
    assert_eq!(data[2..], ["replaced new", "emptied new", "appended appended", "late late"]);
}

#[test]
fn ext4_commits_that_a_file_was_cut_short() {
    needs_programs!();
    let script = "NAMES = 'early late'\n\
        for name in 'early', 'late': open(name, 'w').write('old data')\n\
        os.sync(); os.truncate('early', 3)\n\
        f = open('other', 'w'); f.write('other'); f.flush(); os.fsync(f.fileno()); os.truncate('late', 3)";
    assert_eq!(after_power_loss(FileSystem::Ext4, 2, script), ["early old", "late old data"]);
    assert_eq!(after_power_loss(FileSystem::Ext4, 10, script), ["early old", "late old"]);
}

#[test]
fn a_file_that_is_rewritten_twice_before_a_commit_is_not_left_empty() {
    needs_programs!();
    let script = "NAMES = 'state'\n\
        open('state', 'w').write('old'); os.sync()\n\
        for _ in 1, 2: open('state', 'w').write('new')";
    assert_eq!(after_power_loss(FileSystem::Ext4, 10, script), ["state new"]);
}

#[test]
fn xfs_does_not_write_what_replaces_a_file() {
    needs_programs!();
    let left = after_power_loss(FileSystem::Xfs, 31, RULES);
    assert_eq!(left[1..4], ["new/in/synced synced", "replaced empty", "emptied new"]);
}

#[test]
fn posix_promises_no_name_of_a_synced_file() {
    needs_programs!();
    let script = "NAMES = 'synced'\n\
        f = open('synced', 'w'); f.write('synced'); f.flush(); os.fsync(f.fileno())";
    assert_eq!(after_power_loss(FileSystem::Ext4, 1, script), ["synced synced"]);
    let lost = |seed: u32| {
        after_power_loss(FileSystem::Posix, 1, &format!("{script}\nseed = {seed}; time.sleep({seed} / 1000)"))
    };
    assert!((1..9).any(|seed| lost(seed) != ["synced synced"]));
}

#[test]
fn owners_modes_and_times_outlive_a_loss_of_power() {
    needs_programs!();
    let script = "import os, time\n\
        if os.path.exists('f'): s = os.stat('f'); print(oct(s.st_mode), s.st_uid, s.st_gid, s.st_mtime_ns, os.getxattr('f', 'user.a')); time.sleep(100)\n\
        open('f', 'w'); os.chmod('f', 0o640); os.chown('f', 0, 0); os.setxattr('f', 'user.a', b'1'); os.utime('f', ns=(1, 2)); os.sync(); time.sleep(100)";
    let world = World::new(4).python("a", script).fault("1s..2s", r#"{"power-loss": {"nodes": ["a"]}}"#);
    assert_eq!(world.run(1).output("a"), ["0o100640 0 0 2 b'1'"]);
}

/// Runs `script`, which prints the same on Linux.
fn prints(script: &str, expected: &[&str]) {
    let script = format!(
        "import ctypes, errno, fcntl, mmap, os, stat, threading\n\
        def attempt(call):\n  \
            try: return call()\n  \
            except OSError as e: return errno.errorcode[e.errno]\n{script}"
    );
    let run = World::new(20).python("a", &script).run(1);
    let output = run.output("a");
    assert_eq!(output[..output.len() - 1], *expected);
}

#[test]
fn writers_of_one_file_lose_nothing_and_one_creates_it() {
    needs_programs!();
    prints(
        "def each(work):\n  \
            ts = [threading.Thread(target=work, args=(i,)) for i in range(8)]; [t.start() for t in ts]; [t.join() for t in ts]\n\
        def append(i):\n  \
            f = os.open('log', os.O_CREAT | os.O_WRONLY | os.O_APPEND); [os.write(f, b'line %d\\n' % i) for _ in range(50)]\n\
        each(append); print(len(open('log').readlines()))\n\
        f = os.open('shared', os.O_CREAT | os.O_RDWR); each(lambda i: [os.write(f, b'12345') for _ in range(50)]); print(os.fstat(f).st_size)\n\
        won = []\n\
        each(lambda i: won.append(attempt(lambda: os.open('lock', os.O_CREAT | os.O_EXCL)) != 'EEXIST')); print(sum(won))",
        &["400", "2000", "1"],
    );
}

#[test]
fn reads_see_shared_maps_and_locks_begin_at_the_offset() {
    needs_programs!();
    prints(
        "f = os.open('m', os.O_RDWR | os.O_CREAT); os.write(f, b'a' * 4096); m = mmap.mmap(f, 4096); m[0:1] = b'X'\n\
        print(os.pread(f, 2, 0), open('m', 'rb').read(2)); os.lseek(f, 50, 0); ctypes.CDLL(None).lockf(f, 2, 10)\n\
        if os.fork() == 0:\n  \
            g = os.open('m', os.O_RDWR)\n  \
            print([attempt(lambda: fcntl.lockf(g, fcntl.LOCK_EX | fcntl.LOCK_NB, 10, at)) for at in (0, 50)], flush=True); os._exit(0)\n\
        os.wait()",
        &["b'Xa' b'Xa'", "[None, 'EAGAIN']"],
    );
}

#[test]
fn paths_are_resolved_as_on_linux() {
    needs_programs!();
    prints(
        "open('plain', 'w').write('hello'); os.makedirs('dir/sub'); os.symlink('nowhere', 'dangling'); os.symlink('loop', 'loop'); os.symlink('dir/sub', 'deep')\n\
        print([attempt(lambda: os.open(path, os.O_RDONLY)) for path in ('plain/x', 'loop', 'plain/', 'missing', 'x' * 256)])\n\
        print(attempt(lambda: os.open('dangling', os.O_CREAT | os.O_EXCL)), os.close(os.open('dangling', os.O_CREAT)), os.path.exists('nowhere'))\n\
        print(os.listdir('deep/..'), attempt(lambda: os.mkdir('dir/')), attempt(lambda: os.open('new/', os.O_CREAT)))\n\
        os.mkdir(b'caf\\xe9'); print(b'caf\\xe9' in os.listdir(b'.'), stat.S_ISDIR(os.stat(b'caf\\xe9').st_mode))",
        &[
            "['ENOTDIR', 'ELOOP', 'ENOTDIR', 'ENOENT', 'ENAMETOOLONG']",
            "EEXIST None True",
            "['sub'] EEXIST EISDIR",
            "True True",
        ],
    );
}

#[test]
fn a_copy_of_a_file_that_is_mostly_zeros_equals_it() {
    needs_programs!();
    prints(
        "a, b = (os.open(name, os.O_RDWR | os.O_CREAT) for name in 'ab'); os.pwrite(a, b'x', 1 << 20); os.ftruncate(a, 2 << 20)\n\
        os.write(b, b'y' * 300000); os.lseek(b, 0, 0); print(os.copy_file_range(a, b, 9 << 20), os.lseek(b, 0, 1))\n\
        print(os.pread(a, 9 << 20, 0) == os.pread(b, 9 << 20, 0))",
        &["2097152 2097152", "True"],
    );
}

#[test]
fn rarer_calls_on_files_work_as_on_linux() {
    needs_programs!();
    prints(
        "open('plain', 'w').write('hello'); C = ctypes.CDLL(None)\n\
        a = os.open('plain', os.O_RDONLY); b = os.open('copy', os.O_RDWR | os.O_CREAT); r, w = os.pipe()\n\
        print(os.copy_file_range(a, b, 99), os.sendfile(b, a, 1, 9), C.splice(b, None, w, None, 9, 0), os.pread(b, 99, 0))\n\
        f = os.memfd_create('x'); os.write(f, b'abc'); print(os.pread(f, 9, 1))\n\
        os.mkfifo('pipe'); print(attempt(lambda: os.open('pipe', os.O_WRONLY | os.O_NONBLOCK)))\n\
        if os.fork() == 0: open('pipe', 'w').write('through'); os._exit(0)\n\
        print(open('pipe').read()); os.wait()\n\
        f = os.open('.', os.O_TMPFILE | os.O_RDWR, 0o600); os.write(f, b'tmp'); C.linkat(-100, b'/proc/self/fd/%d' % f, -100, b'named', 0x400); print(open('named').read())\n\
        def allocate(mode):\n  \
            f = os.open('f', os.O_RDWR | os.O_CREAT | os.O_TRUNC); os.write(f, b'A' * 4096 + b'B' * 4096 + b'C' * 4096)\n  \
            r = C.fallocate(f, mode, ctypes.c_long(4096), ctypes.c_long(4096)); d = os.pread(f, 99999, 0); return r, d[::4096]\n\
        print([allocate(mode) for mode in (0, 3, 8, 16, 32)])\n\
        w = C.inotify_init1(0); C.inotify_add_watch(w, b'dir' if os.mkdir('dir') else b'dir', 0xFFF); open('dir/x', 'w').close(); os.unlink('dir/x')\n\
        print([hex(x[4] | x[5] << 8) for x in [os.read(w, 999)[i:] for i in (0,)]])\n\
        os.mkdir('jail'); open('jail/in', 'w'); os.chroot('jail'); os.chdir('/'); print(os.listdir('/'), os.path.exists('/usr'), os.getcwd())",
        &[
            "5 4 0 b'helloello'",
            "b'bc'",
            "ENXIO",
            "through",
            "tmp",
            "[(0, b'ABC'), (0, b'A\\x00C'), (0, b'AC'), (0, b'A\\x00C'), (0, b'A\\x00BC')]",
            "['0x100']",
            "['in'] False /",
        ],
    );
}

#[test]
fn other_file_systems_are_other_devices_and_the_machines_files_have_one_date() {
    needs_programs!();
    // The folder that hogwash works in is visible.
    let folder = std::env::current_dir().unwrap();
    let visible = folder.strip_prefix("/tmp").ok().and_then(|below| below.iter().next());
    let visible = visible.map_or(String::new(), |name| format!("'{}'", name.display()));
    prints(
        "print(len({os.stat(x).st_dev for x in ('/', '/dev/shm', '/proc', '/sys')}), os.listdir('/tmp'), os.listdir('/dev/shm'))\n\
        print({int(os.stat(x).st_mtime) for x in ('/usr/bin/python3', '/etc/passwd', '/usr', '/usr/lib')}, int(os.fstat(os.open('/usr/bin/python3', 0)).st_atime))",
        &[&format!("4 [{visible}] []"), "{1735689600} 1735689600"],
    );
}

#[test]
fn a_temporary_folder_is_visible_if_a_command_names_it_through_a_link() {
    needs_programs!();
    let [named, linked] = [(); 2].map(|()| tempfile::tempdir_in("/var/tmp").unwrap());
    std::fs::create_dir(linked.path().join("inside")).unwrap();
    std::os::unix::fs::symlink(linked.path(), named.path().join("link")).unwrap();
    let script = format!("cd {}/link && ls; sleep 100", named.path().display());
    assert_eq!(World::new(1).script("a", &script).run(1).output("a"), ["inside"]);
}

#[test]
fn each_name_is_listed_once_while_others_are_removed() {
    needs_programs!();
    let script = "import os\n\
        os.mkdir('d')\n\
        for i in range(300): os.mknod(f'd/{i:0200}')\n\
        for entry in os.scandir('d'): os.unlink(entry.path)\n\
        print(os.listdir('d'))";
    assert_eq!(World::new(1).python("a", script).run(1).output("a")[0], "[]");
}

#[test]
fn files_of_the_machine_change_through_descriptors_and_keep_their_numbers() {
    needs_programs!();
    let script = "import os\n\
        for path in '/usr/share', '/usr/bin/env':\n  \
            before = os.stat(path); os.fchmod(os.open(path, os.O_RDONLY), 0o750); after = os.stat(path)\n  \
            print(oct(after.st_mode & 0o777), os.path.samestat(before, after))";
    assert_eq!(World::new(1).python("a", script).run(1).output("a")[..2], ["0o750 True"; 2]);
}

#[test]
fn shared_memory_is_on_no_disk() {
    needs_programs!();
    let script = "import os, time\n\
        time.sleep(1.5); f = os.open('/dev/shm/f', os.O_RDWR | os.O_CREAT)\n\
        os.posix_fallocate(f, 0, 8192); os.pwrite(f, b'x' * 9000, 0); print(os.fstat(f).st_size)\n\
        try: os.rename('/dev/shm/f', 'f')\n\
        except OSError as error: print(error.strerror)";
    let world = World::new(3).python("a", script).fault("1s..2s", r#"{"full-disk": {"nodes": ["a"]}}"#);
    assert_eq!(world.run(1).output("a")[..2], ["9000", "Invalid cross-device link"]);
}

#[test]
fn allocated_space_can_be_written_on_a_full_disk() {
    needs_programs!();
    let script = "import ctypes, os, time\n\
        f, g, h = [os.open(name, os.O_RDWR | os.O_CREAT) for name in 'fgh']; free = os.statvfs('.').f_bfree\n\
        os.posix_fallocate(f, 0, 1 << 20); print(os.fstat(f).st_blocks, free - os.statvfs('.').f_bfree)\n\
        for kept in g, h: ctypes.CDLL(None).fallocate(kept, 1, ctypes.c_long(0), ctypes.c_long(8192))\n\
        os.ftruncate(h, 0); time.sleep(1.5); os.posix_fallocate(f, 4096, 4096)\n\
        for file, at in (f, 99999), (f, 1 << 20), (g, 0), (h, 0):\n  \
            try: print(os.pwrite(file, b'x' * 5000, at))\n  \
            except OSError as error: print(error.errno)";
    let world = World::new(3).python("a", script).fault("1s..2s", r#"{"full-disk": {"nodes": ["a"]}}"#);
    assert_eq!(world.run(1).output("a")[..5], ["2048 256", "5000", "28", "5000", "28"]);
}

#[test]
fn a_map_that_has_moved_and_a_single_write_can_be_synced() {
    needs_programs!();
    let script = "import mmap, os, time\n\
        if os.path.exists('f'): print(open('f').read()[-5:], open('g').read()); exit()\n\
        f = os.open('f', os.O_RDWR | os.O_CREAT); os.ftruncate(f, 4096); m = mmap.mmap(f, 0)\n\
        m.resize(1 << 22); m[-5:] = b'moved'; m.flush()\n\
        os.pwritev(os.open('g', os.O_RDWR | os.O_CREAT), [b'written'], 0, os.RWF_DSYNC); time.sleep(9)";
    let world = World::new(3).python("a", script).fault("1s..2s", r#"{"power-loss": {"nodes": ["a"]}}"#);
    assert_eq!(world.run(1).output("a")[0], "moved written");
}

#[test]
fn writes_through_maps_that_were_read_only_or_are_gone_reach_the_disk() {
    needs_programs!();
    let script = "import ctypes, mmap, os, time\n\
        if os.path.exists('f'): print(open('f').read(4), open('g').read(4)); exit()\n\
        f, g = [os.open(name, os.O_RDWR | os.O_CREAT) for name in 'fg']; os.ftruncate(f, 4096); os.ftruncate(g, 4096)\n\
        c = ctypes.CDLL(None); c.mmap.restype = ctypes.c_long; at = ctypes.c_long(c.mmap(None, 4096, 1, 1, f, 0))\n\
        c.mprotect(at, 4096, 3); ctypes.memmove(at.value, b'late', 4)\n\
        with mmap.mmap(g, 0) as m: m[:4] = b'gone'\n\
        os.fsync(f); os.fsync(g); time.sleep(9)";
    let world = World::new(4).python("a", script).fault("2s..3s", r#"{"power-loss": {"nodes": ["a"]}}"#);
    assert_eq!(world.run(1).output("a")[0], "late gone");
}

#[test]
fn direct_writes_reach_the_disk_without_a_sync() {
    needs_programs!();
    let script = "if [ -e f ]; then tr -d y < f | wc -c; wc -c < f; else head -c 8192 /dev/zero > f; sync\n\
        y() { tr '\\0' y < /dev/zero | dd of=f bs=4096 iflag=fullblock conv=notrunc status=none \"$@\"; }\n\
        y count=2 seek=2 oflag=direct; sleep 7; y count=2 oflag=direct; fi; sleep 100";
    let world = World::new(10).script("a", script).fault("8s..9s", r#"{"power-loss": {"nodes": ["a"]}}"#);
    for seed in 0..4 {
        assert_eq!(world.run(seed).output("a"), ["0", "16384"]);
    }
}

#[test]
fn a_sparse_file_shows_none_of_the_hosts_holes_and_keeps_its_content_through_a_power_loss() {
    needs_programs!();
    let script = "import os, time\n\
        f = os.open('f', os.O_RDWR | os.O_CREAT)\n\
        if not os.fstat(f).st_size: os.pwrite(f, b'x', 1 << 20); os.ftruncate(f, 1 << 22); os.sync()\n\
        print(os.lseek(f, 7, os.SEEK_DATA), os.lseek(f, 0, os.SEEK_HOLE), os.pread(f, 1 << 23, 0).strip(bytes(1)), flush=True)\n\
        time.sleep(9)";
    let world = World::new(4).python("a", script).fault("2s..3s", r#"{"power-loss": {"nodes": ["a"]}}"#);
    assert_eq!(world.run(1).output("a")[..2], ["7 4194304 b'x'"; 2]);
}

//! Files with simulated content: those below `/proc` and `/sys`, and some below `/etc` and `/dev`. Other files below `/proc` and
//! `/sys` don't exist.

use crate::machine::disk::paths::Resolved;
use crate::machine::errno::{Answer, Errno};
use crate::machine::io::lines::Lines;
use crate::machine::io::open::{FileKind, Open};
use crate::machine::page::call;
use crate::machine::process::thread::{Reply, Thread};
use std::collections::BTreeMap;
use std::path::Path;

/// A simulated file.
pub(crate) enum Made {
    Text(String),
    /// A link's target.
    Link(String),
    /// The names in a directory.
    Folder(Vec<String>),
}

/// Files below `/etc` that are the same on every node.
const ETC: [(&str, &str); 4] = [
    ("/etc/resolv.conf", crate::machine::net::dns::RESOLV_CONF),
    ("/etc/host.conf", ""),
    ("/etc/gai.conf", ""),
    (
        "/etc/nsswitch.conf",
        "passwd: files\ngroup: files\nshadow: files\nhosts: files dns\nservices: files\nprotocols: files\n",
    ),
];

/// Files below `/proc` and `/sys` that are the same on every node.
const FIXED: &[(&str, &str)] = &[
    ("/proc/version", "Linux version 6.1.0 (hogwash)\n"),
    ("/proc/filesystems", "\text4\nnodev\ttmpfs\nnodev\tproc\nnodev\tsysfs\nnodev\tcgroup2\n"),
    ("/proc/cmdline", "root=/dev/sda1\n"),
    ("/proc/swaps", "Filename\t\t\t\tType\t\tSize\t\tUsed\t\tPriority\n"),
    ("/proc/vmstat", "pgpgin 0\npgpgout 0\npswpin 0\npswpout 0\npgfault 0\npgmajfault 0\noom_kill 0\n"),
    ("/proc/diskstats", "   8       0 sda 0 0 0 0 0 0 0 0 0 0 0\n   8       1 sda1 0 0 0 0 0 0 0 0 0 0 0\n"),
    (
        "/proc/partitions",
        "major minor  #blocks  name\n\n   8        0  104857600 sda\n   8        1  104856576 sda1\n",
    ),
    ("/proc/interrupts", "           CPU0\n"),
    ("/proc/modules", ""),
    ("/proc/sys/kernel/pid_max", "4194304\n"),
    ("/proc/sys/kernel/threads-max", "30000\n"),
    ("/proc/sys/kernel/osrelease", "6.1.0\n"),
    ("/proc/sys/kernel/ostype", "Linux\n"),
    ("/proc/sys/kernel/cap_last_cap", "40\n"),
    ("/proc/sys/kernel/ngroups_max", "65536\n"),
    ("/proc/sys/kernel/randomize_va_space", "0\n"),
    ("/proc/sys/kernel/random/entropy_avail", "256\n"),
    ("/proc/sys/kernel/shmmax", "18446744073692774399\n"),
    ("/proc/sys/kernel/sem", "32000\t1024000000\t500\t32000\n"),
    ("/proc/sys/kernel/shmall", "18446744073692774399\n"),
    ("/proc/sys/kernel/shmmni", "4096\n"),
    ("/proc/sys/kernel/msgmax", "8192\n"),
    ("/proc/sys/kernel/msgmnb", "16384\n"),
    ("/proc/sys/kernel/msgmni", "32000\n"),
    ("/proc/sys/kernel/core_pattern", "core\n"),
    ("/proc/sys/kernel/domainname", "(none)\n"),
    ("/proc/sys/kernel/version", "#1 SMP\n"),
    ("/proc/sys/kernel/overflowuid", "65534\n"),
    ("/proc/sys/kernel/overflowgid", "65534\n"),
    ("/proc/sys/fs/mqueue/msg_max", "10\n"),
    ("/proc/sys/fs/mqueue/msgsize_max", "8192\n"),
    ("/proc/sys/net/core/rmem_default", "212992\n"),
    ("/proc/sys/net/core/wmem_default", "212992\n"),
    ("/proc/sys/net/ipv4/tcp_keepalive_time", "7200\n"),
    ("/proc/sys/net/ipv4/tcp_keepalive_intvl", "75\n"),
    ("/proc/sys/net/ipv4/tcp_keepalive_probes", "9\n"),
    ("/proc/sys/net/ipv4/tcp_fastopen", "1\n"),
    ("/proc/sys/net/ipv6/bindv6only", "0\n"),
    ("/proc/sys/net/core/somaxconn", "4096\n"),
    ("/proc/sys/net/core/rmem_max", "212992\n"),
    ("/proc/sys/net/core/wmem_max", "212992\n"),
    ("/proc/sys/net/ipv4/ip_local_port_range", "32768\t60999\n"),
    ("/proc/sys/net/ipv4/tcp_max_syn_backlog", "512\n"),
    ("/proc/sys/net/ipv6/conf/all/disable_ipv6", "0\n"),
    ("/proc/sys/vm/overcommit_memory", "1\n"),
    ("/proc/sys/vm/max_map_count", "1048576\n"),
    ("/proc/sys/vm/swappiness", "60\n"),
    ("/proc/sys/fs/file-max", "1048576\n"),
    ("/proc/sys/fs/file-nr", "0\t0\t1048576\n"),
    ("/proc/sys/fs/nr_open", "1048576\n"),
    ("/proc/sys/fs/pipe-max-size", "1048576\n"),
    ("/proc/sys/fs/inotify/max_user_watches", "65536\n"),
    ("/sys/kernel/mm/transparent_hugepage/enabled", "always [madvise] never\n"),
    ("/sys/kernel/mm/transparent_hugepage/hpage_pmd_size", "2097152\n"),
    ("/sys/kernel/mm/transparent_hugepage/shmem_enabled", "always within_size advise [never] deny force\n"),
    ("/sys/devices/system/clocksource/clocksource0/current_clocksource", "tsc\n"),
    ("/sys/devices/system/node/online", "0\n"),
    ("/sys/fs/cgroup/cgroup.controllers", "cpu memory pids\n"),
    ("/sys/fs/cgroup/cpu.max", "max 100000\n"),
    ("/sys/fs/cgroup/memory.high", "max\n"),
    ("/sys/fs/cgroup/memory.swap.max", "0\n"),
    ("/sys/fs/cgroup/memory.swap.current", "0\n"),
    ("/sys/fs/cgroup/pids.max", "max\n"),
];

/// Exists when all faults of the scenario are over, for clients that then read what is left.
const FAULTS_OVER: &str = "/run/hogwash/faults-over";

/// Files whose text differs at each opening.
const RANDOM: [&str; 1] = ["/proc/sys/kernel/random/uuid"];

impl Thread {
    /// Opens `path` if its content is simulated; `None` for real files.
    pub(crate) fn open_made(&self, path: &str, flags: i32) -> Option<Answer> {
        let open = |kind| Some(self.assign(Open::new(kind, flags & libc::O_NONBLOCK != 0), flags));
        if let Some(terminal) = self.open_terminal(path, flags) {
            return Some(terminal.and_then(|open| self.assign(open, flags)));
        }
        if let Some(device) = path.strip_prefix("/dev/") {
            return match device {
                "urandom" | "random" => open(FileKind::Random),
                "null" | "zero" | "full" => Some(Ok(self.open_device(path, flags))),
                "stdin" | "stdout" | "stderr" => {
                    let number = ["stdin", "stdout", "stderr"].iter().position(|name| *name == device)?;
                    self.open_again(number as u64, flags)
                }
                _ => match device.strip_prefix("fd/") {
                    Some(number) => self.open_again(number.parse().unwrap_or(u64::MAX), flags),
                    None if is_device(path.as_ref()) => Some(Err(Errno(libc::ENXIO))),
                    None => None,
                },
            };
        }
        if let Some(answer) = self.descriptor_in(path).and_then(|number| self.open_again(number, flags)) {
            return Some(answer);
        }
        if flags & libc::O_ACCMODE != libc::O_RDONLY
            && self.process.host.sdk_files.iter().any(|file| file == path)
        {
            return open(FileKind::Lines(Lines::for_messages(&self.process.host)));
        }
        // Scripts of images write there to reach the container's log.
        if let Some(number @ ("1" | "2")) = path.strip_prefix("/proc/1/fd/") {
            return open(FileKind::Lines(Lines::new(number == "2")));
        }
        // Links lead within these directories, and out of them.
        let found;
        let path = if is_system(path) {
            found = match self.find(path, flags & libc::O_NOFOLLOW == 0) {
                Ok(Resolved::Nothing(path)) => path,
                Ok(_) => return None,
                Err(error) => return Some(Err(error)),
            };
            &found
        } else {
            path
        };
        let writes = flags & libc::O_ACCMODE != libc::O_RDONLY;
        match self.made(path) {
            Some(Made::Text(_)) if writes => match self.knob(path) {
                Some(knob) => open(FileKind::Knob(knob)),
                None => Some(Err(Errno(libc::EACCES))),
            },
            Some(Made::Text(_)) if flags & libc::O_DIRECTORY != 0 => Some(Err(Errno(libc::ENOTDIR))),
            Some(Made::Text(text)) => Some(self.open_text(&text, flags)),
            Some(Made::Folder(_)) if writes => Some(Err(Errno(libc::EISDIR))),
            Some(Made::Folder(names)) => open(FileKind::Listing(super::listing::Listing::new(path, names))),
            Some(Made::Link(_)) => Some(Err(Errno(libc::ELOOP))),
            None if is_system(path) => Some(Err(Errno(libc::ENOENT))),
            None => None,
        }
    }

    /// Opens a device that a link has led to.
    pub(crate) fn open_linked(&self, device: &Path, flags: i32) -> Answer<Reply> {
        self.open_made(&device.to_string_lossy(), flags).unwrap_or(Err(Errno(libc::ENXIO))).map(Reply::Answer)
    }

    /// Whether `path` is simulated.
    pub(crate) fn is_made(&self, path: &str) -> bool {
        self.made(path).is_some() || self.terminal_device(path).is_some()
    }

    /// The type and permissions of a simulated file.
    pub(crate) fn made_mode(&self, path: &str) -> Option<u32> {
        if self.terminal_device(path).is_some() {
            return Some(libc::S_IFCHR | 0o620);
        }
        Some(match self.made(path)? {
            Made::Text(_) if self.knob(path).is_some() => libc::S_IFREG | 0o644,
            Made::Text(_) => libc::S_IFREG | 0o444,
            Made::Link(_) => libc::S_IFLNK | 0o777,
            Made::Folder(_) => libc::S_IFDIR | 0o555,
        })
    }

    /// The simulated file at `path`.
    pub(crate) fn made(&self, path: &str) -> Option<Made> {
        if let Some(text) = path.strip_prefix("/etc/").and_then(|name| self.configuration(path, name)) {
            return Some(Made::Text(text));
        }
        if path == crate::machine::sdk::FAULTS_STOPPING {
            return sim::fault::are_stopping().then(|| Made::Text(String::new()));
        }
        if path == FAULTS_OVER {
            return sim::fault::are_over().then(|| Made::Text(String::new()));
        }
        self.system_file(path)
    }

    /// The simulated file at `path` below `/proc` or `/sys`.
    pub(crate) fn system_file(&self, path: &str) -> Option<Made> {
        if !is_system(path) {
            return None;
        }
        if let Some(made) = path.strip_prefix("/proc/").and_then(|below| self.proc(below)) {
            return Some(made);
        }
        if RANDOM.contains(&path) {
            return Some(Made::Text(self.unique_number()));
        }
        let files = self.system_files(path);
        if let Some(text) = files.get(path) {
            return Some(Made::Text(text.clone()));
        }
        let below = format!("{path}/");
        let known = files.keys().map(String::as_str).chain(RANDOM);
        let mut names: Vec<String> =
            known.filter_map(|file| Some(file.strip_prefix(&below)?.split('/').next()?.to_owned())).collect();
        if path == "/proc" {
            names.extend(["loadavg", "mounts", "net", "self", "thread-self"].map(str::to_owned));
            names.extend(self.process_names());
        }
        names.sort_unstable();
        names.dedup();
        (!names.is_empty()).then_some(Made::Folder(names))
    }

    /// The number in `/proc/self/fd/NUMBER`.
    fn descriptor_in(&self, path: &str) -> Option<u64> {
        let below = path.strip_prefix("/proc/")?;
        let own = self.process.number.to_string();
        let rest = [&*own, "self", "thread-self"].iter().find_map(|name| below.strip_prefix(name))?;
        rest.strip_prefix("/fd/")?.parse().ok()
    }

    /// The same, if the descriptor's file has no path.
    pub(crate) fn own_descriptor(&self, path: &str) -> Option<u64> {
        self.descriptor_in(path).filter(|number| !self.has_path(*number))
    }

    /// Whether `/proc/self/fd` has a link to a descriptor's file that can be followed.
    fn has_path(&self, descriptor: u64) -> bool {
        let is_file = self
            .open(descriptor)
            .ok()
            .is_none_or(|open| matches!(open.kind, FileKind::File(_) | FileKind::Folder(_)));
        is_file
            && self
                .process
                .link_of(descriptor as i32)
                .is_some_and(|link| !link.contains(':') && !link.ends_with(" (deleted)"))
    }

    fn open_device(&self, path: &str, flags: i32) -> isize {
        let Ok(path) = self.lend_path(path.as_ref()) else { return -libc::ENOENT as isize };
        self.perform(call::openat, [libc::AT_FDCWD as u64, path, flags as u64, 0, 0, 0])
    }

    /// Opens the file of a descriptor; `None` if that is done by its path.
    fn open_again(&self, descriptor: u64, flags: i32) -> Option<Answer> {
        if !self.has_descriptor(descriptor) {
            return Some(Err(Errno(libc::ENOENT)));
        }
        if self.has_path(descriptor) {
            return None;
        }
        let Ok(open) = self.open(descriptor) else {
            // A file in memory.
            return Some(Ok(self.open_device(&format!("/proc/self/fd/{descriptor}"), flags)));
        };
        Some(match &open.kind {
            FileKind::Pipe(pipe) => self.assign(pipe.channel().end(flags), flags),
            FileKind::Lines(_) | FileKind::Terminal(_) | FileKind::Random | FileKind::Listing(_) => {
                self.assign(open, flags)
            }
            // A removed file keeps its offset.
            FileKind::File(_) | FileKind::Folder(_) => {
                let closes = flags & libc::O_CLOEXEC != 0;
                let operation = if closes { libc::F_DUPFD_CLOEXEC } else { libc::F_DUPFD };
                Ok(self.duplicate(
                    descriptor,
                    call::fcntl,
                    [descriptor, operation as u64, 0, 0, 0, 0],
                    closes,
                ))
            }
            _ => Err(Errno(libc::ENXIO)),
        })
    }

    /// A file in memory that holds `text`.
    fn open_text(&self, text: &str, flags: i32) -> Answer {
        let name = self.lend(b"text\0")?;
        let file =
            self.perform(call::memfd_create, [name, (flags & libc::O_CLOEXEC != 0).into(), 0, 0, 0, 0]);
        if file < 0 {
            return Ok(file);
        }
        for part in text.as_bytes().chunks(crate::machine::page::SCRATCH) {
            let at = self.lend(part)?;
            self.perform(call::write, [file as u64, at, part.len() as u64, 0, 0, 0]);
        }
        self.perform(call::lseek, [file as u64, 0, 0, 0, 0, 0]);
        Ok(file)
    }

    /// A file below `/etc`.
    fn configuration(&self, path: &str, name: &str) -> Option<String> {
        let host = &self.process.host;
        match name {
            "hosts" => Some(format!(
                "127.0.0.1 localhost\n::1 ip6-localhost ip6-loopback\n{} {}\n",
                crate::machine::net::sockets::ip(host.me),
                host.hostname
            )),
            "hostname" => Some(format!("{}\n", host.hostname)),
            "machine-id" => Some(format!("{:032x}\n", host.me + 1)),
            _ => ETC.iter().find(|(fixed, _)| *fixed == path).map(|(_, text)| (*text).to_owned()),
        }
    }

    /// Files below `/proc` and `/sys` that don't belong to a process. Only the text of `wanted` is certain to be right.
    #[expect(clippy::too_many_lines, reason = "a list of files")]
    fn system_files(&self, wanted: &str) -> BTreeMap<String, String> {
        let host = &self.process.host;
        let cores = u64::from(host.plan.cores.max(1));
        let mut files: BTreeMap<String, String> =
            FIXED.iter().map(|(path, text)| ((*path).to_owned(), (*text).to_owned())).collect();
        let mut add = |path: String, text: String| files.insert(path, text);
        let up = crate::machine::time::now(false);
        let (user, system) = host.cpu_ticks();
        let idle = (up.as_millis() as u64 / 10 * cores).saturating_sub(user + system);
        add("/proc/uptime".to_owned(), format!("{:.2} {:.2}\n", up.as_secs_f64(), idle as f64 / 100.0));
        let core = |name: String, part: u64| {
            format!("{name} {} 0 {} {} 0 0 0 0 0 0\n", user / part, system / part, idle / part)
        };
        let all: String = (0..cores).map(|number| core(format!("cpu{number}"), cores)).collect();
        let booted = crate::machine::time::now(true).saturating_sub(up).as_secs();
        let processes = host.processes.borrow().len();
        add(
            "/proc/stat".to_owned(),
            format!(
                "{}{all}intr 0\nctxt 0\nbtime {booted}\nprocesses {processes}\nprocs_running 1\nprocs_blocked 0\nsoftirq 0\n",
                core("cpu ".to_owned(), 1)
            ),
        );
        let core = |number| {
            format!(
                "processor\t: {number}\nvendor_id\t: simulated\nmodel name\t: simulated\ncpu MHz\t\t: 1000.000\nphysical id\t: 0\n\
                 siblings\t: {cores}\ncore id\t\t: {number}\ncpu cores\t: {cores}\nflags\t\t: fpu\n\n"
            )
        };
        add("/proc/cpuinfo".to_owned(), (0..cores).map(core).collect());
        let needs_count =
            ["/meminfo", "/memory.current", "/memory.stat"].iter().any(|name| wanted.ends_with(name));
        let (memory, used) = (sim::memory::limit(), if needs_count { host.memory_used() } else { 0 });
        let free = memory.saturating_sub(used) / 1024;
        let zero = 0;
        let figures = [
            ("MemTotal", memory / 1024),
            ("MemFree", free),
            ("MemAvailable", free),
            ("Buffers", zero),
            ("Cached", zero),
            ("SwapCached", zero),
            ("Active", used / 1024),
            ("Inactive", zero),
            ("SwapTotal", zero),
            ("SwapFree", zero),
            ("Dirty", zero),
            ("Shmem", zero),
            ("SReclaimable", zero),
            ("Slab", zero),
            ("Hugepagesize", 2048),
        ];
        let line = |(name, value): (&str, u64)| format!("{:<16}{value:>8} kB\n", format!("{name}:"));
        add("/proc/meminfo".to_owned(), figures.into_iter().map(line).collect());
        add("/proc/sys/kernel/hostname".to_owned(), format!("{}\n", host.hostname));
        add("/proc/sys/kernel/random/boot_id".to_owned(), number_text(host.figures.boot));
        let list = if cores == 1 { "0\n".to_owned() } else { format!("0-{}\n", cores - 1) };
        for name in ["online", "possible", "present"] {
            add(format!("/sys/devices/system/cpu/{name}"), list.clone());
        }
        for core in 0..cores {
            add(format!("/sys/devices/system/cpu/cpu{core}/topology/core_id"), format!("{core}\n"));
            add(format!("/sys/devices/system/cpu/cpu{core}/topology/physical_package_id"), "0\n".to_owned());
        }
        add("/sys/fs/cgroup/memory.max".to_owned(), format!("{memory}\n"));
        add("/sys/fs/cgroup/memory.current".to_owned(), format!("{used}\n"));
        add(
            "/sys/fs/cgroup/memory.stat".to_owned(),
            format!("anon {used}\nfile 0\nslab 0\ninactive_file 0\nactive_file 0\n"),
        );
        let kills = host.figures.kills.get();
        add(
            "/sys/fs/cgroup/memory.events".to_owned(),
            format!("low 0\nhigh 0\nmax {kills}\noom {kills}\noom_kill {kills}\n"),
        );
        add(
            "/sys/fs/cgroup/cpu.stat".to_owned(),
            format!(
                "usage_usec {}\nuser_usec {}\nsystem_usec {}\n",
                (user + system) * 10_000,
                user * 10_000,
                system * 10_000
            ),
        );
        add("/sys/fs/cgroup/pids.current".to_owned(), format!("{processes}\n"));
        add(
            "/sys/fs/cgroup/cgroup.procs".to_owned(),
            host.processes.borrow().keys().map(|number| format!("{number}\n")).collect(),
        );
        self.interfaces(&mut files);
        files
    }

    /// Files on the network's interfaces.
    fn interfaces(&self, files: &mut BTreeMap<String, String>) {
        let host = &self.process.host;
        for interface in host.interfaces() {
            let (name, is_own) = (interface.name, interface.hardware == libc::ARPHRD_LOOPBACK);
            let mut add =
                |file: &str, text: String| files.insert(format!("/sys/class/net/{name}/{file}"), text + "\n");
            add("address", interface.mac.map(|byte| format!("{byte:02x}")).join(":"));
            add("mtu", interface.mtu.to_string());
            add("ifindex", interface.index.to_string());
            add("type", interface.hardware.to_string());
            add("operstate", if is_own { "unknown" } else { "up" }.to_owned());
            add("carrier", "1".to_owned());
            add("flags", format!("{:#x}", interface.flags));
            if !is_own {
                add("speed", "10000".to_owned());
                add("duplex", "full".to_owned());
            }
            for figure in ["bytes", "packets", "errors", "dropped"] {
                add(&format!("statistics/rx_{figure}"), "0".to_owned());
                add(&format!("statistics/tx_{figure}"), "0".to_owned());
            }
        }
    }

    fn unique_number(&self) -> String {
        let mut bytes = [0; 16];
        self.process.host.entropy.borrow_mut().fill(&mut bytes);
        number_text(u128::from_le_bytes(bytes))
    }
}

/// A random number in the form of RFC 9562.
fn number_text(number: u128) -> String {
    let digits = format!("{:032x}", number & !(0xF << 76) | 4 << 76);
    let parts = [0..8, 8..12, 12..16, 16..20, 20..32].map(|part| &digits[part]);
    parts.join("-") + "\n"
}

/// Whether `path` is below `/proc` or `/sys`.
pub(crate) fn is_system(path: &str) -> bool {
    let below = path.strip_prefix("/proc").or_else(|| path.strip_prefix("/sys"));
    below.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Whether the machine has a device at `path`, which no program may use.
pub(crate) fn is_device(path: &Path) -> bool {
    use std::os::unix::fs::FileTypeExt;
    path.starts_with("/dev")
        && std::fs::metadata(path)
            .is_ok_and(|file| file.file_type().is_char_device() || file.file_type().is_block_device())
}

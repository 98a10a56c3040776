//! Socket options, with Linux's defaults and errors.

use super::address::encode_unix;
use super::tcp::Tcp;
use super::udp::Udp;
use crate::machine::errno::{Answer, Errno};
use crate::machine::io::open::{FileKind, Open};
use crate::machine::process::thread::Thread;
use libc::{IPPROTO_IP, IPPROTO_IPV6, IPPROTO_TCP, IPPROTO_UDP, SOL_SOCKET};
use sim::net::Keepalive;
use std::task::Context;
use std::time::Duration;

/// Options whose default isn't 0, by level and name.
const DEFAULTS: [(i32, &[(i32, i32)]); 4] = [
    (
        SOL_SOCKET,
        &[
            (libc::SO_RCVLOWAT, 1),
            (libc::SO_SNDLOWAT, 1),
            (libc::SO_PEEK_OFF, -1),
            (libc::SO_BPF_EXTENSIONS, 64),
            (libc::SO_INCOMING_CPU, -1),
        ],
    ),
    (
        IPPROTO_TCP,
        &[
            (libc::TCP_MAXSEG, 536),
            (libc::TCP_KEEPIDLE, 7200),
            (libc::TCP_KEEPINTVL, 75),
            (libc::TCP_KEEPCNT, 9),
            (libc::TCP_SYNCNT, 6),
            (libc::TCP_LINGER2, 60),
            (libc::TCP_QUICKACK, 1),
        ],
    ),
    (
        IPPROTO_IP,
        &[
            (libc::IP_TTL, 64),
            (libc::IP_MTU_DISCOVER, 1),
            (libc::IP_MULTICAST_TTL, 1),
            (libc::IP_MULTICAST_LOOP, 1),
            (libc::IP_MULTICAST_ALL, 1),
        ],
    ),
    (
        IPPROTO_IPV6,
        &[
            (libc::IPV6_UNICAST_HOPS, 64),
            (libc::IPV6_MULTICAST_HOPS, 1),
            (libc::IPV6_MULTICAST_LOOP, 1),
            (libc::IPV6_MTU_DISCOVER, 1),
            (libc::IPV6_MULTICAST_ALL, 1),
        ],
    ),
];
/// The numbers that Linux knows at each level, as ranges.
const KNOWN: [(i32, &[(i32, i32)]); 7] = [
    (SOL_SOCKET, &[(1, 21), (25, 30), (34, 49), (53, 57), (60, 67), (69, 69), (72, 76), (82, 83)]),
    (IPPROTO_TCP, &[(1, 13), (16, 19), (23, 25), (27, 30), (34, 34), (36, 37)]),
    (IPPROTO_IP, &[(1, 8), (10, 15), (18, 26), (32, 52)]),
    (IPPROTO_IPV6, &[(1, 8), (11, 11), (16, 31), (33, 33), (49, 62), (66, 67), (70, 78)]),
    (IPPROTO_UDP, &[(1, 1), (10, 11), (100, 104)]),
    (libc::IPPROTO_UDPLITE, &[(1, 1), (10, 11)]),
    // Without `NETLINK_GET_STRICT_CHK`, programs filter lists themselves.
    (SOL_NETLINK, &[(1, 11)]),
];
/// Options that can only be read, or changed by other calls.
const FIXED: [i32; 7] = [
    libc::SO_TYPE,
    libc::SO_ERROR,
    libc::SO_PEERCRED,
    libc::SO_ACCEPTCONN,
    libc::SO_PROTOCOL,
    libc::SO_DOMAIN,
    libc::SO_MEMINFO,
];
const SOL_NETLINK: i32 = 270;
pub(super) const UDP_SEGMENT: i32 = 103;
/// Options that are on or off, whatever number a program passes.
const SWITCHES: [(i32, i32); 12] = [
    (SOL_SOCKET, libc::SO_DEBUG),
    (SOL_SOCKET, libc::SO_REUSEADDR),
    (SOL_SOCKET, libc::SO_DONTROUTE),
    (SOL_SOCKET, libc::SO_BROADCAST),
    (SOL_SOCKET, libc::SO_KEEPALIVE),
    (SOL_SOCKET, libc::SO_OOBINLINE),
    (SOL_SOCKET, libc::SO_REUSEPORT),
    (SOL_SOCKET, libc::SO_PASSCRED),
    (SOL_SOCKET, libc::SO_LINGER),
    (IPPROTO_TCP, libc::TCP_NODELAY),
    (IPPROTO_TCP, libc::TCP_CORK),
    (IPPROTO_IPV6, libc::IPV6_V6ONLY),
];
/// Linux's `rmem_max` and `wmem_max`, and the smallest buffers.
const BUFFER_MOST: i32 = 212_992;
const BUFFER_LEAST: [i32; 2] = [2304, 4608];

impl Open {
    /// The number that the program has set for an option.
    fn number(&self, option: (i32, i32)) -> Option<i32> {
        let options = self.options.borrow();
        let value = options.get(&option)?;
        Some(match value.first_chunk::<4>() {
            Some(value) => i32::from_le_bytes(*value),
            None => value.first().copied().unwrap_or(0).into(),
        })
    }

    /// Whether the program has turned an option on.
    pub(crate) fn is_on(&self, option: (i32, i32)) -> bool {
        self.number(option).is_some_and(|value| value != 0)
    }

    /// The number of an option: the program's or Linux's default.
    pub(crate) fn number_or_default(&self, option: (i32, i32)) -> i32 {
        let default = DEFAULTS.iter().filter(|(level, _)| *level == option.0).flat_map(|(_, all)| *all);
        let default = default.clone().find(|(name, _)| *name == option.1).map_or(0, |(_, value)| *value);
        self.number(option).unwrap_or(default)
    }

    pub(crate) fn is_v6(&self) -> bool {
        matches!(&self.kind, FileKind::Tcp(Tcp { is_v6: true, .. }) | FileKind::Udp(Udp { is_v6: true, .. }))
    }

    /// Whether its protocol has options of this level.
    fn has_level(&self, level: i32) -> bool {
        match (level, &self.kind) {
            (SOL_SOCKET, _)
            | (IPPROTO_IP, FileKind::Tcp(_) | FileKind::Udp(_))
            | (SOL_NETLINK, FileKind::Netlink(_))
            | (IPPROTO_TCP, FileKind::Tcp(_))
            | (IPPROTO_UDP | libc::IPPROTO_UDPLITE, FileKind::Udp(_)) => true,
            (IPPROTO_IPV6, _) => self.is_v6(),
            _ => false,
        }
    }

    /// What kind of socket it is, by the name of an option.
    fn nature(&self, name: i32) -> i32 {
        match (name, &self.kind) {
            (libc::SO_TYPE, FileKind::Tcp(_)) => libc::SOCK_STREAM,
            (libc::SO_TYPE, FileKind::Unix(socket)) => socket.0.kind,
            (libc::SO_TYPE, FileKind::Netlink(_)) => libc::SOCK_RAW,
            (libc::SO_TYPE, _) => libc::SOCK_DGRAM,
            (libc::SO_DOMAIN, FileKind::Unix(_)) => libc::AF_UNIX,
            (libc::SO_DOMAIN, FileKind::Netlink(_)) => libc::AF_NETLINK,
            (libc::SO_DOMAIN, _) if self.is_v6() => libc::AF_INET6,
            (libc::SO_DOMAIN, _) => libc::AF_INET,
            (libc::SO_PROTOCOL, FileKind::Tcp(_)) => IPPROTO_TCP,
            (libc::SO_PROTOCOL, FileKind::Udp(_)) => IPPROTO_UDP,
            (libc::SO_ACCEPTCONN, FileKind::Tcp(socket)) => socket.is_listening().into(),
            (libc::SO_ACCEPTCONN, FileKind::Unix(socket)) => socket.is_listening().into(),
            _ => 0,
        }
    }

    fn is_socket(&self) -> Answer<()> {
        match self.kind {
            FileKind::Tcp(_) | FileKind::Udp(_) | FileKind::Unix(_) | FileKind::Netlink(_) => Ok(()),
            _ => Err(Errno(libc::ENOTSOCK)),
        }
    }
}

fn is_known((level, name): (i32, i32)) -> bool {
    let ranges = KNOWN.iter().filter(|(known, _)| *known == level).flat_map(|(_, ranges)| *ranges);
    ranges.clone().any(|(first, last)| (*first..=*last).contains(&name))
}

impl Thread {
    pub(crate) fn option(&self, args: [u64; 6]) -> Answer {
        let open = self.open_as(args[0], libc::ENOTSOCK)?;
        open.is_socket()?;
        let option = (args[1] as i32, args[2] as i32);
        if !open.has_level(option.0) {
            return Err(Errno(libc::EOPNOTSUPP));
        }
        let value = self.option_value(&open, option)?;
        let room = usize::try_from(self.int(args[4])?).map_err(|_| Errno(libc::EINVAL))?;
        let length = value.len().min(room);
        self.fill(args[3], &value[..length]);
        self.put_int(args[4], length as i32);
        Ok(0)
    }

    fn option_value(&self, open: &Open, option: (i32, i32)) -> Answer<Vec<u8>> {
        let context = Context::from_waker(&self.process.host.waker);
        let number = match option {
            (SOL_SOCKET, libc::SO_ERROR) => match &open.kind {
                FileKind::Tcp(socket) => socket.pending_error(),
                FileKind::Udp(socket) => socket.pending_error(),
                FileKind::Unix(socket) => socket.pending_error(),
                _ => 0,
            },
            (SOL_SOCKET, libc::SO_TYPE | libc::SO_DOMAIN | libc::SO_PROTOCOL | libc::SO_ACCEPTCONN) => {
                open.nature(option.1)
            }
            (SOL_SOCKET, libc::SO_RCVBUF) => open.number(option).unwrap_or(match &open.kind {
                FileKind::Tcp(_) => 131_072,
                _ => BUFFER_MOST,
            }),
            (SOL_SOCKET, libc::SO_SNDBUF) => open.number(option).unwrap_or(match &open.kind {
                FileKind::Tcp(_) => 16_384,
                _ => BUFFER_MOST,
            }),
            (SOL_SOCKET, libc::SO_PEERCRED) => {
                let unix = if let FileKind::Unix(socket) = &open.kind { Some(socket) } else { None };
                let credentials = unix.map_or([0, -1, -1], |socket| socket.0.peer_owner.get());
                return Ok(credentials.map(i32::to_le_bytes).concat());
            }
            (SOL_SOCKET, libc::SO_PEERNAME) => {
                return match &open.kind {
                    FileKind::Unix(socket) => socket.peer_name().map(|name| encode_unix(&name)),
                    _ => Err(Errno(libc::ENOTCONN)),
                };
            }
            (SOL_SOCKET, libc::SO_RCVTIMEO | libc::SO_SNDTIMEO) => {
                let timeout =
                    open.timeout[usize::from(option.1 == libc::SO_SNDTIMEO)].get().unwrap_or_default();
                let parts = [timeout.as_secs(), timeout.subsec_micros().into()];
                return Ok(parts.map(u64::to_le_bytes).concat());
            }
            (IPPROTO_TCP, libc::TCP_INFO) => return Ok(self.tcp_info(open, &context)),
            (IPPROTO_TCP, libc::TCP_MAXSEG) => match &open.kind {
                FileKind::Tcp(socket) if socket.peer_address(&context).is_ok() => 1448,
                _ => open.number_or_default(option),
            },
            (IPPROTO_IP, libc::IP_MTU) | (IPPROTO_IPV6, libc::IPV6_MTU) => {
                let peer = match &open.kind {
                    FileKind::Tcp(socket) => socket.peer_address(&context)?,
                    FileKind::Udp(socket) => socket.peer()?,
                    _ => return Err(Errno(libc::ENOTCONN)),
                };
                if peer.ip().is_loopback() { 65_536 } else { 1500 }
            }
            _ => {
                if let Some(value) = open.options.borrow().get(&option) {
                    return Ok(value.clone());
                }
                let length = match option {
                    (IPPROTO_TCP, libc::TCP_CONGESTION) => return Ok(b"cubic\0\0\0\0\0\0\0\0\0\0\0".to_vec()),
                    (SOL_SOCKET, libc::SO_MAX_PACING_RATE) => return Ok(vec![255; 8]),
                    (IPPROTO_IP, libc::IP_OPTIONS) | (SOL_SOCKET, libc::SO_BINDTODEVICE) => {
                        return Ok(Vec::new());
                    }
                    (SOL_SOCKET, libc::SO_LINGER | libc::SO_COOKIE) => 8,
                    _ if is_known(option) => 4,
                    _ => return Err(Errno(libc::ENOPROTOOPT)),
                };
                let mut value = open.number_or_default(option).to_le_bytes().to_vec();
                value.resize(length, 0);
                return Ok(value);
            }
        };
        Ok(number.to_le_bytes().to_vec())
    }

    /// Linux's `tcp_info`, as far as the simulation has it.
    fn tcp_info(&self, open: &Open, context: &Context<'_>) -> Vec<u8> {
        let mut info = vec![0; 248];
        let FileKind::Tcp(socket) = &open.kind else { return info };
        info[0] = socket.state_number(context);
        // Timeout of retransmissions, segment sizes, unacknowledged packets, round trip, window and MTU.
        let unacknowledged = socket.counts(context)[1].div_ceil(1448);
        let fields = [(8, 201_000), (12, 40_000), (16, 1448), (20, 1448), (24, unacknowledged as u32)];
        for (at, value) in fields.into_iter().chain([(60, 1500), (68, 1000), (72, 500), (80, 10), (84, 1448)])
        {
            info[at..at + 4].copy_from_slice(&u32::to_le_bytes(value));
        }
        info
    }

    pub(crate) fn set_option(&self, args: [u64; 6]) -> Answer {
        let open = self.open_as(args[0], libc::ENOTSOCK)?;
        open.is_socket()?;
        let option = (args[1] as i32, args[2] as i32);
        if !open.has_level(option.0) {
            let is_unix = matches!(open.kind, FileKind::Unix(_));
            return Err(Errno(if is_unix { libc::EOPNOTSUPP } else { libc::ENOPROTOOPT }));
        }
        let is_fixed = option.0 == SOL_SOCKET && FIXED.contains(&option.1);
        if is_fixed
            || !is_known(option)
                && !matches!(option, (SOL_SOCKET, libc::SO_SNDBUFFORCE | libc::SO_RCVBUFFORCE))
        {
            return Err(Errno(libc::ENOPROTOOPT));
        }
        let length = args[4] as i32;
        let least = match option {
            (SOL_SOCKET, libc::SO_LINGER) => 8,
            (SOL_SOCKET, libc::SO_RCVTIMEO | libc::SO_SNDTIMEO) => 16,
            (SOL_SOCKET, libc::SO_BINDTODEVICE | libc::SO_ATTACH_FILTER | libc::SO_DETACH_FILTER)
            | (IPPROTO_TCP, libc::TCP_CONGESTION)
            | (IPPROTO_IP | IPPROTO_IPV6, _)
                if !SWITCHES.contains(&option) =>
            {
                0
            }
            _ => 4,
        };
        if length < least {
            return Err(Errno(libc::EINVAL));
        }
        let mut value = self.peek(args[3], length.min(1024) as usize)?;
        if SWITCHES.contains(&option) {
            let is_on = value.iter().take(4).any(|byte| *byte != 0);
            value[..4].copy_from_slice(&i32::from(is_on).to_le_bytes());
        }
        if let FileKind::Udp(socket) = &open.kind
            && let Some(answer) = socket.member.change(self, option, &value)
        {
            return answer;
        }
        if let (SOL_SOCKET, libc::SO_ATTACH_FILTER | libc::SO_RCVLOWAT) = option
            && value != 1_i32.to_le_bytes()
        {
            self.lacks(libc::SYS_setsockopt, "SO_RCVLOWAT and socket filters have no effect");
        }
        open.options.borrow_mut().insert(option, value);
        self.apply(&open, option, args[3])
    }

    /// Has an option that the program has set take effect.
    fn apply(&self, open: &Open, option: (i32, i32), at: u64) -> Answer {
        let is_on = open.is_on(option);
        match option {
            (SOL_SOCKET, libc::SO_RCVTIMEO | libc::SO_SNDTIMEO) => {
                let [seconds, microseconds] = self.pair(at)?;
                if microseconds >= 1_000_000 {
                    return Err(Errno(libc::EDOM));
                }
                let timeout = Duration::new(seconds, microseconds as u32 * 1000);
                let timeout = Some(timeout).filter(|timeout| !timeout.is_zero() && seconds as i64 >= 0);
                open.timeout[usize::from(option.1 == libc::SO_SNDTIMEO)].set(timeout);
            }
            (SOL_SOCKET, libc::SO_SNDBUF | libc::SO_RCVBUF | libc::SO_SNDBUFFORCE | libc::SO_RCVBUFFORCE) => {
                return self.set_buffer(open, option.1);
            }
            (SOL_SOCKET, libc::SO_PASSCRED) => match &open.kind {
                FileKind::Unix(socket) => socket.0.wants_credentials.set(is_on),
                _ => return Err(Errno(libc::EOPNOTSUPP)),
            },
            (SOL_SOCKET, libc::SO_REUSEADDR | libc::SO_REUSEPORT) => {
                let index = usize::from(option.1 == libc::SO_REUSEPORT);
                match &open.kind {
                    FileKind::Tcp(socket) => socket.change(|settings| settings.shares[index] = is_on),
                    FileKind::Udp(socket) => {
                        let mut shares = socket.shares.get();
                        shares[index] = is_on;
                        socket.shares.set(shares);
                    }
                    _ => {}
                }
            }
            (IPPROTO_IP, libc::IP_RECVERR) | (IPPROTO_IPV6, libc::IPV6_RECVERR) => {
                if let FileKind::Udp(socket) = &open.kind {
                    socket.keep_errors(is_on);
                }
            }
            (IPPROTO_UDP, UDP_SEGMENT) => {
                let bytes = u16::try_from(open.number_or_default(option)).map_err(|_| Errno(libc::EINVAL))?;
                if let FileKind::Udp(socket) = &open.kind {
                    socket.segment.set(bytes.into());
                }
            }
            (IPPROTO_IPV6, libc::IPV6_V6ONLY) => match &open.kind {
                FileKind::Tcp(socket) if socket.binding.borrow().is_some() => {
                    return Err(Errno(libc::EINVAL));
                }
                FileKind::Tcp(socket) => socket.change(|settings| settings.only_v6 = is_on),
                FileKind::Udp(socket) => socket.only_v6.set(is_on),
                _ => {}
            },
            (SOL_SOCKET, libc::SO_KEEPALIVE | libc::SO_LINGER | libc::SO_OOBINLINE) | (IPPROTO_TCP, _) => {
                return self.set_patience(open, option);
            }
            _ => {}
        }
        Ok(0)
    }

    /// Linux reserves twice the size that a program asks for, because it counts its own memory.
    fn set_buffer(&self, open: &Open, name: i32) -> Answer {
        let is_send = matches!(name, libc::SO_SNDBUF | libc::SO_SNDBUFFORCE);
        let asked = open.number((SOL_SOCKET, name)).unwrap_or(0);
        let most = if matches!(name, libc::SO_SNDBUF | libc::SO_RCVBUF) { BUFFER_MOST } else { i32::MAX / 2 };
        let bytes = (asked.clamp(0, most) * 2).max(BUFFER_LEAST[usize::from(is_send)]);
        let stored = if is_send { libc::SO_SNDBUF } else { libc::SO_RCVBUF };
        open.options.borrow_mut().insert((SOL_SOCKET, stored), bytes.to_le_bytes().to_vec());
        let bytes = bytes as usize;
        match &open.kind {
            FileKind::Tcp(socket) if is_send => {
                socket.change(|settings| settings.buffers.send = Some(bytes / 4 * 3));
            }
            FileKind::Tcp(socket) => socket.change(|settings| settings.buffers.receive = Some(bytes / 2)),
            FileKind::Udp(socket) if !is_send => socket.set_buffer(bytes),
            FileKind::Unix(socket) if is_send => socket.set_buffer(bytes),
            _ => {}
        }
        Ok(0)
    }

    /// Options on how long a connection waits for its peer.
    fn set_patience(&self, open: &Open, option: (i32, i32)) -> Answer {
        let FileKind::Tcp(socket) = &open.kind else { return Ok(0) };
        let number = |name| open.number_or_default((IPPROTO_TCP, name));
        let range = match option {
            (IPPROTO_TCP, libc::TCP_KEEPIDLE | libc::TCP_KEEPINTVL) => 1..=32_767,
            (IPPROTO_TCP, libc::TCP_KEEPCNT | libc::TCP_SYNCNT) => 1..=127,
            (IPPROTO_TCP, libc::TCP_USER_TIMEOUT) => 0..=i32::MAX,
            _ => i32::MIN..=i32::MAX,
        };
        if !range.contains(&open.number(option).unwrap_or(0)) {
            open.options.borrow_mut().remove(&option);
            return Err(Errno(libc::EINVAL));
        }
        let seconds = |name| Duration::from_secs(number(name).unsigned_abs().into());
        let keepalive = Keepalive {
            idle: seconds(libc::TCP_KEEPIDLE),
            interval: seconds(libc::TCP_KEEPINTVL),
            probes: number(libc::TCP_KEEPCNT).unsigned_abs(),
        };
        let milliseconds = number(libc::TCP_USER_TIMEOUT).unsigned_abs();
        let linger = open.options.borrow().get(&(SOL_SOCKET, libc::SO_LINGER)).cloned().unwrap_or_default();
        socket.change(|settings| {
            settings.keeps_urgent = open.is_on((SOL_SOCKET, libc::SO_OOBINLINE));
            let patience = &mut settings.patience;
            patience.keepalive = open.is_on((SOL_SOCKET, libc::SO_KEEPALIVE)).then_some(keepalive);
            patience.user_timeout = (milliseconds > 0).then(|| Duration::from_millis(milliseconds.into()));
            patience.calls = open.number((IPPROTO_TCP, libc::TCP_SYNCNT)).map(i32::unsigned_abs);
            let is_on = linger.iter().take(4).any(|byte| *byte != 0);
            let seconds =
                linger.get(4..).and_then(<[u8]>::first_chunk).map(|seconds| u32::from_le_bytes(*seconds));
            settings.linger = seconds.filter(|_| is_on).map(|seconds| Duration::from_secs(seconds.into()));
        });
        Ok(0)
    }
}

//! Sending and receiving messages: data, addresses and control data.

use super::address::{Address, encode, encode_unix};
use super::options::UDP_SEGMENT;
use super::rights::Passed;
use super::udp::How;
use super::unix::{Credentials, Sent};
use crate::machine::errno::{Answer, Errno};
use crate::machine::io::open::{FileKind, Open};
use crate::machine::page::call;
use crate::machine::process::thread::Thread;
use bytes::Bytes;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::rc::Rc;

/// Size of a `msghdr` in the list of `sendmmsg` and `recvmmsg`, where the length of the message follows.
const ENTRY: u64 = 64;
const LENGTH_AT: u64 = 56;
/// The header of control data: length, level and type.
const HEADER: usize = 16;
/// Maximum number of descriptors in a message.
const PASSED_MOST: usize = 253;

/// The memory of a message: of `recvfrom`'s arguments, or of a `msghdr`.
struct Buffers {
    pieces: Vec<(u64, usize)>,
    /// Where its address goes, and that one's length.
    name: [u64; 2],
    /// The `msghdr`.
    header: Option<u64>,
}

/// Control data that a program sends.
#[derive(Default)]
struct Control {
    passed: Vec<Passed>,
    credentials: Option<Credentials>,
    /// The address that a datagram is sent from, its hop limit and its traffic class.
    from: Option<IpAddr>,
    marks: [Option<u8>; 2],
    segment: Option<usize>,
}

impl Control {
    /// How a datagram with it is sent from `open`.
    fn how(&self, open: &Open, flags: i32) -> How {
        let options = if open.is_v6() {
            [(libc::IPPROTO_IPV6, libc::IPV6_UNICAST_HOPS), (libc::IPPROTO_IPV6, libc::IPV6_TCLASS)]
        } else {
            [(libc::IPPROTO_IP, libc::IP_TTL), (libc::IPPROTO_IP, libc::IP_TOS)]
        };
        let marks = [0, 1]
            .map(|index| self.marks[index].unwrap_or_else(|| open.number_or_default(options[index]) as u8));
        How { from: self.from, marks, more: flags & libc::MSG_MORE != 0, segment: self.segment }
    }
}

/// A received message.
#[derive(Default)]
struct Message {
    bytes: Bytes,
    /// Length of the whole message.
    length: usize,
    from: Vec<u8>,
    /// Level, type and content of its control data.
    control: Vec<(i32, i32, Vec<u8>)>,
    passed: Vec<Passed>,
}

impl Thread {
    /// `sendto` and `sendmsg`.
    pub(crate) async fn send(&self, number: i64, args: [u64; 6]) -> Answer {
        let open = self.open_as(args[0], libc::ENOTSOCK)?;
        if number == call::sendmsg {
            return self.send_message(&open, args[1], args[2] as i32).await;
        }
        let bytes = self.peek(args[1], args[2] as usize)?;
        self.send_to(&open, bytes, args[3] as i32, [args[4], args[5]], Control::default()).await
    }

    pub(crate) async fn send_messages(&self, args: [u64; 6]) -> Answer {
        let open = self.open_as(args[0], libc::ENOTSOCK)?;
        for index in 0..u64::from((args[2] as u32).min(1024)) {
            let at = args[1].saturating_add(index * ENTRY);
            match self.send_message(&open, at, args[3] as i32).await {
                Ok(sent) => self.put_int(at + LENGTH_AT, sent as i32),
                Err(error) if index == 0 => return Err(error),
                Err(_) => return Ok(index as isize),
            }
        }
        Ok(u64::from((args[2] as u32).min(1024)) as isize)
    }

    async fn send_message(&self, open: &Rc<Open>, at: u64, flags: i32) -> Answer {
        let ([name, length], [pieces, count]) = (self.pair(at)?, self.pair(at + 16)?);
        let bytes = self.gather(&self.pieces(pieces, count)?)?;
        let control = self.read_control(at)?;
        self.send_to(open, bytes, flags, [name, length & 0xFFFF_FFFF], control).await
    }

    async fn send_to(
        &self,
        open: &Rc<Open>,
        bytes: Vec<u8>,
        flags: i32,
        [name, name_length]: [u64; 2],
        control: Control,
    ) -> Answer {
        let to = if name == 0 || name_length == 0 { None } else { Some(self.address(name, name_length)?) };
        let length = bytes.len();
        if flags & libc::MSG_OOB != 0 && !matches!(open.kind, FileKind::Tcp(_)) {
            return Err(Errno(libc::EOPNOTSUPP));
        }
        match (&open.kind, to) {
            (FileKind::Udp(socket), to) => {
                let to = match to {
                    Some(Address::Internet(to)) if to.is_ipv6() && !socket.is_v6 => {
                        return Err(Errno(libc::EAFNOSUPPORT));
                    }
                    Some(Address::Internet(to)) => Some(to),
                    Some(Address::Nobody) | None => None,
                    Some(_) => return Err(Errno(libc::EAFNOSUPPORT)),
                };
                let how = control.how(open, flags);
                socket.send(self, &mut bytes.into(), &how, to)?;
                Ok(length as isize)
            }
            (FileKind::Unix(socket), to) => {
                let to = match to {
                    Some(_) if socket.0.kind == libc::SOCK_SEQPACKET => None,
                    Some(_) if socket.0.kind == libc::SOCK_STREAM => {
                        let is_connected = socket.peer_name().is_ok();
                        return Err(Errno(if is_connected { libc::EISCONN } else { libc::EOPNOTSUPP }));
                    }
                    Some(Address::Unix(name)) => Some(self.find_socket(&name)?),
                    Some(_) => return Err(Errno(libc::EINVAL)),
                    None => None,
                };
                if socket.0.wants_credentials.get() {
                    socket.bind_any(self)?;
                }
                let credentials = control.credentials.unwrap_or_else(|| self.credentials());
                let mut sent = Sent { to, credentials, passed: control.passed };
                let mut rest = Bytes::from(bytes);
                let limit = Self::patience(open, flags, true);
                let written = self.wait(limit, |_| socket.poll_send(self, &mut rest, &mut sent)).await;
                self.has_written(open, length, length - rest.len(), written, flags)
            }
            (FileKind::Netlink(socket), _) => {
                socket.ask(self, &bytes);
                Ok(length as isize)
            }
            (FileKind::Tcp(socket), to) => {
                if let Some(Address::Internet(peer)) = to
                    && flags & libc::MSG_FASTOPEN != 0
                {
                    // Without a cookie of the peer, the data follows the handshake.
                    self.call(open, socket, peer).await?;
                }
                let sent = self.transmit(open, bytes, flags).await?;
                if flags & libc::MSG_OOB != 0 && sent > 0 {
                    socket.mark_urgent();
                }
                Ok(sent)
            }
            _ => Err(Errno(libc::ENOTSOCK)),
        }
    }

    /// The control data of a `msghdr`.
    fn read_control(&self, message: u64) -> Answer<Control> {
        let [at, length] = self.pair(message + 32)?;
        let mut control = Control::default();
        if at == 0 || length < HEADER as u64 {
            return Ok(control);
        }
        let bytes = self.peek(at, length.min(64 << 10) as usize)?;
        let int = |bytes: &[u8], index: usize| {
            bytes
                .get(index * 4..)
                .and_then(|bytes| bytes.first_chunk::<4>())
                .map_or(0, |bytes| i32::from_le_bytes(*bytes))
        };
        let mut rest = &bytes[..];
        while rest.len() >= HEADER {
            let length = int(rest, 0) as usize;
            if !(HEADER..=rest.len()).contains(&length) {
                return Err(Errno(libc::EINVAL));
            }
            let content = &rest[HEADER..length];
            match (int(rest, 2), int(rest, 3)) {
                (libc::SOL_SOCKET, libc::SCM_RIGHTS) => {
                    for index in 0..content.len() / 4 {
                        control.passed.push(self.passable(int(content, index))?);
                    }
                }
                (libc::SOL_SOCKET, libc::SCM_CREDENTIALS) if content.len() == 12 => {
                    let credentials = [0, 1, 2].map(|index| int(content, index));
                    let own = self.credentials();
                    // Only root may send the credentials of others.
                    if credentials != own && own[1] != 0 {
                        return Err(Errno(libc::EPERM));
                    }
                    control.credentials = Some(credentials);
                }
                (libc::SOL_SOCKET, _) => return Err(Errno(libc::EINVAL)),
                (libc::IPPROTO_IP, libc::IP_PKTINFO) => {
                    control.from = content
                        .get(4..8)
                        .and_then(|ip| ip.first_chunk::<4>())
                        .map(|ip| Ipv4Addr::from(*ip).into());
                }
                (libc::IPPROTO_IPV6, libc::IPV6_PKTINFO) => {
                    let ip = content.first_chunk::<16>().map(|ip| Ipv6Addr::from(*ip).to_canonical());
                    control.from = ip;
                }
                (libc::IPPROTO_IP, libc::IP_TTL) | (libc::IPPROTO_IPV6, libc::IPV6_HOPLIMIT) => {
                    control.marks[0] = content.first().copied();
                }
                (libc::IPPROTO_IP, libc::IP_TOS) | (libc::IPPROTO_IPV6, libc::IPV6_TCLASS) => {
                    control.marks[1] = content.first().copied();
                }
                (libc::IPPROTO_UDP, UDP_SEGMENT) => {
                    let bytes = content.try_into().map_err(|_| Errno(libc::EINVAL))?;
                    control.segment = Some(u16::from_le_bytes(bytes).into());
                }
                _ => {}
            }
            rest = &rest[length.next_multiple_of(8).min(rest.len())..];
        }
        control.from = control.from.filter(|ip| !ip.is_unspecified());
        if control.passed.len() > PASSED_MOST { Err(Errno(libc::EINVAL)) } else { Ok(control) }
    }

    /// `recvfrom` and `recvmsg`.
    pub(crate) async fn receive_message(&self, number: i64, args: [u64; 6]) -> Answer {
        let open = self.open_as(args[0], libc::ENOTSOCK)?;
        if number == call::recvmsg {
            return self.receive_into(&open, &self.buffers(args[1])?, args[2] as i32).await;
        }
        let buffers =
            Buffers { pieces: vec![(args[1], args[2] as usize)], name: [args[4], args[5]], header: None };
        self.receive_into(&open, &buffers, args[3] as i32).await
    }

    pub(crate) async fn receive_messages(&self, args: [u64; 6]) -> Answer {
        const WAIT_FOR_ONE: i32 = 0x10000;
        let open = self.open_as(args[0], libc::ENOTSOCK)?;
        let mut flags = args[3] as i32;
        for index in 0..u64::from((args[2] as u32).min(1024)) {
            let at = args[1].saturating_add(index * ENTRY);
            match self.receive_into(&open, &self.buffers(at)?, flags & !WAIT_FOR_ONE).await {
                Ok(length) => self.put_int(at + LENGTH_AT, length as i32),
                Err(error) if index == 0 => return Err(error),
                Err(_) => return Ok(index as isize),
            }
            if flags & WAIT_FOR_ONE != 0 {
                flags |= libc::MSG_DONTWAIT;
            }
        }
        Ok(u64::from((args[2] as u32).min(1024)) as isize)
    }

    fn buffers(&self, header: u64) -> Answer<Buffers> {
        let ([name, _], [pieces, count]) = (self.pair(header)?, self.pair(header + 16)?);
        Ok(Buffers { pieces: self.pieces(pieces, count)?, name: [name, header + 8], header: Some(header) })
    }

    async fn receive_into(&self, open: &Rc<Open>, buffers: &Buffers, flags: i32) -> Answer {
        let most = buffers.pieces.iter().map(|(_, length)| *length).sum::<usize>().min(i32::MAX as usize);
        if flags & libc::MSG_OOB != 0 && !matches!(open.kind, FileKind::Tcp(_)) {
            return Err(Errno(libc::EOPNOTSUPP));
        }
        let message = if flags & libc::MSG_ERRQUEUE == 0 {
            self.next_message(open, most, flags).await?
        } else {
            next_error(open, most).ok_or(Errno(libc::EAGAIN))?
        };
        let is_dropped = matches!(open.kind, FileKind::Tcp(_)) && flags & libc::MSG_TRUNC != 0;
        if !is_dropped {
            self.scatter(&buffers.pieces, &message.bytes);
        }
        self.put_name(buffers.name[0], buffers.name[1], &message.from)?;
        let was_cut = message.length > message.bytes.len();
        if let Some(header) = buffers.header {
            if message.from.is_empty() {
                self.put_int(header + 8, 0);
            }
            let lacks_room = self.put_control(header, &message, flags)?;
            let flag = |is: bool, flag: i32| if is { flag } else { 0 };
            let flags = flag(was_cut, libc::MSG_TRUNC)
                | flag(lacks_room, libc::MSG_CTRUNC)
                | flags & (libc::MSG_CMSG_CLOEXEC | libc::MSG_ERRQUEUE);
            self.put_int(header + 48, flags);
        }
        let length = if flags & libc::MSG_TRUNC != 0 { message.length } else { message.bytes.len() };
        Ok(length as isize)
    }

    /// Waits for the next message, or for data of a stream.
    async fn next_message(&self, open: &Rc<Open>, most: usize, flags: i32) -> Answer<Message> {
        let (limit, peek) = (Self::patience(open, flags, false), flags & libc::MSG_PEEK != 0);
        let nothing = |open: &Open| {
            open.is_drained();
            Errno(libc::EAGAIN)
        };
        match &open.kind {
            FileKind::Udp(socket) => {
                let received = self.wait(limit, |context| socket.poll_receive(context, peek)).await?;
                let received = received.ok_or_else(|| nothing(open))??;
                let (length, from) = (received.bytes.len(), encode(received.from, socket.is_v6));
                let control = [timestamps(open), packet_control(open, received.to, received.marks)].concat();
                let bytes = received.bytes.slice(..length.min(most));
                Ok(Message { bytes, length, from, control, passed: Vec::new() })
            }
            FileKind::Unix(socket) => {
                let is_stream = socket.0.kind == libc::SOCK_STREAM;
                let waits_for_all = is_stream && !peek && flags & libc::MSG_WAITALL != 0;
                let mut message = Message::default();
                loop {
                    let wanted = most - message.bytes.len();
                    let taken = self.wait(limit, |_| socket.poll_take(self, wanted, peek)).await;
                    let taken = match taken {
                        Ok(Some(Ok(taken))) => taken,
                        _ if !message.bytes.is_empty() => return Ok(message),
                        Ok(Some(Err(error))) | Err(error) => return Err(error),
                        Ok(None) => return Err(nothing(open)),
                    };
                    let is_over = !waits_for_all || taken.bytes.is_empty() || !taken.passed.is_empty();
                    if socket.0.wants_credentials.get() && message.control.is_empty() {
                        let credentials = taken.credentials.map(i32::to_le_bytes).concat();
                        message.control.push((libc::SOL_SOCKET, libc::SCM_CREDENTIALS, credentials));
                    }
                    if !taken.from.is_empty() {
                        message.from = encode_unix(&taken.from);
                    }
                    message.length += taken.length;
                    message.passed = taken.passed;
                    let is_first = message.bytes.is_empty();
                    message.bytes =
                        if is_first { taken.bytes } else { [message.bytes, taken.bytes].concat().into() };
                    if is_over || message.bytes.len() >= most {
                        return Ok(message);
                    }
                }
            }
            FileKind::Netlink(socket) => {
                let received = self.wait(limit, |_| socket.poll_receive(peek)).await?;
                let bytes = received.ok_or_else(|| nothing(open))??;
                let from = [&(libc::AF_NETLINK as u16).to_le_bytes()[..], &[0; 10]].concat();
                let (length, bytes) = (bytes.len(), bytes.slice(..bytes.len().min(most)));
                Ok(Message { bytes, length, from, ..Message::default() })
            }
            FileKind::Tcp(socket) => {
                let bytes = if flags & libc::MSG_OOB == 0 {
                    self.receive(open, most, flags).await?
                } else {
                    socket.take_urgent(&mut std::task::Context::from_waker(&self.process.host.waker), peek)?
                };
                Ok(Message { length: bytes.len(), bytes, ..Message::default() })
            }
            _ => Err(Errno(libc::ENOTSOCK)),
        }
    }

    /// Writes a message's control data, with new descriptors for its files. Returns whether some of it didn't fit.
    fn put_control(&self, header: u64, message: &Message, flags: i32) -> Answer<bool> {
        let [at, room] = self.pair(header + 32)?;
        let room = if at == 0 { 0 } else { room as usize };
        let mut bytes = Vec::new();
        let mut lacks_room = false;
        for (level, name, content) in &message.control {
            lacks_room |= !append(&mut bytes, room, *level, *name, content);
        }
        if !message.passed.is_empty() {
            let most = room.saturating_sub(bytes.len() + HEADER) / 4;
            let closes = flags & libc::MSG_CMSG_CLOEXEC != 0;
            let mut numbers = Vec::new();
            for open in message.passed.iter().take(most) {
                // Without a free descriptor, the file is lost.
                let Ok(number) = self.receive_descriptor(open, closes) else { break };
                numbers.extend(number.to_le_bytes());
            }
            lacks_room |= numbers.len() / 4 < message.passed.len();
            if !numbers.is_empty() {
                append(&mut bytes, room, libc::SOL_SOCKET, libc::SCM_RIGHTS, &numbers);
            }
        }
        self.poke(at, &bytes);
        self.put_longs(header + 40, &[bytes.len() as u64]);
        Ok(lacks_room)
    }
}

/// The next datagram that a socket has sent to a closed port, with a `sock_extended_err` and the host that has said so.
fn next_error(open: &Open, most: usize) -> Option<Message> {
    let FileKind::Udp(socket) = &open.kind else { return None };
    let refused = socket.take_error()?;
    // Origin, type and code of "port unreachable" in ICMP and ICMPv6.
    let cause: [u8; 4] = if refused.from.is_ipv4() { [2, 3, 3, 0] } else { [3, 1, 4, 0] };
    let host = encode(SocketAddr::new(refused.from.ip(), 0), socket.is_v6);
    let error = [&libc::ECONNREFUSED.to_le_bytes()[..], &cause, &[0; 8], &host].concat();
    let (level, name) = if socket.is_v6 {
        (libc::IPPROTO_IPV6, libc::IPV6_RECVERR)
    } else {
        (libc::IPPROTO_IP, libc::IP_RECVERR)
    };
    Some(Message {
        bytes: refused.bytes.slice(..refused.bytes.len().min(most)),
        length: refused.bytes.len(),
        from: encode(refused.from, socket.is_v6),
        control: vec![(level, name, error)],
        passed: Vec::new(),
    })
}

/// The time of a datagram, if the program asked for it: that of its reading.
fn timestamps(open: &Open) -> Vec<(i32, i32, Vec<u8>)> {
    let now = crate::machine::time::now(true);
    let all = [(libc::SO_TIMESTAMP, now.subsec_micros()), (libc::SO_TIMESTAMPNS, now.subsec_nanos())];
    let asked = all.into_iter().filter(|(name, _)| open.is_on((libc::SOL_SOCKET, *name)));
    asked
        .map(|(name, rest)| {
            (libc::SOL_SOCKET, name, [now.as_secs(), rest.into()].map(u64::to_le_bytes).concat())
        })
        .collect()
}

/// The control data that a program asked for with a datagram to `to`, with this hop limit and traffic class.
fn packet_control(open: &Open, to: SocketAddr, marks: [u8; 2]) -> Vec<(i32, i32, Vec<u8>)> {
    let interface: i32 = if to.ip().is_loopback() { 1 } else { 2 };
    let [hops, class] = marks.map(|mark| i32::from(mark).to_le_bytes().to_vec());
    let (info, info_v6) = match to.ip() {
        IpAddr::V4(ip) => ([interface.to_le_bytes(), ip.octets(), ip.octets()].concat(), ip.to_ipv6_mapped()),
        IpAddr::V6(ip) => (Vec::new(), ip),
    };
    let info_v6 = [&info_v6.octets()[..], &interface.to_le_bytes()].concat();
    let (v4, v6) = (libc::IPPROTO_IP, libc::IPPROTO_IPV6);
    let all = [
        (v4, libc::IP_PKTINFO, libc::IP_PKTINFO, info),
        (v4, libc::IP_RECVTTL, libc::IP_TTL, hops.clone()),
        (v4, libc::IP_RECVTOS, libc::IP_TOS, class[..1].to_vec()),
        (v6, libc::IPV6_RECVPKTINFO, libc::IPV6_PKTINFO, info_v6),
        (v6, libc::IPV6_RECVHOPLIMIT, libc::IPV6_HOPLIMIT, hops),
        (v6, libc::IPV6_RECVTCLASS, libc::IPV6_TCLASS, class),
    ];
    // Packets of IPv4 have only the address in the form of IPv6.
    let fits = |level, name| {
        level == v4 && to.is_ipv4() || level == v6 && (to.is_ipv6() || name == libc::IPV6_PKTINFO)
    };
    let asked =
        all.into_iter().filter(|(level, asks, name, _)| open.is_on((*level, *asks)) && fits(*level, *name));
    asked.map(|(level, _, name, content)| (level, name, content)).collect()
}

/// Appends control data as far as there is room. Returns whether all of it fits.
fn append(bytes: &mut Vec<u8>, room: usize, level: i32, name: i32, content: &[u8]) -> bool {
    let left = room.saturating_sub(bytes.len());
    if left < HEADER {
        return false;
    }
    let length = (HEADER + content.len()).min(left);
    bytes.extend((length as u64).to_le_bytes());
    bytes.extend(level.to_le_bytes());
    bytes.extend(name.to_le_bytes());
    bytes.extend(&content[..length - HEADER]);
    bytes.resize(bytes.len().next_multiple_of(8).min(room), 0);
    length == HEADER + content.len()
}

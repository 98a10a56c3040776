//! Writes the packets of a run as a pcap file, for Wireshark and tshark.
//!
//! The simulation has connections and segments, but no headers. These are made up so that they fit: sequence numbers, windows and
//! checksums.

use crate::run::past::PastRun;
use crate::run::witness::{self, lock};
use anyhow::{Context, Result};
use sim::inspect::{Inspection, Packet, Payload, Then};
use sim::net::tap::Stream;
use sim::stack::Stack;
use std::collections::BTreeMap;
use std::io::{self, BufWriter, Write};
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex};

/// The file's header: times in nanoseconds, version 2.4, no time zone, the longest packet, and packets that begin with IP.
const HEADER: [u32; 6] = [0xa1b2_3c4d, 4 << 16 | 2, 0, 0, 0xffff, 101];
/// Most bytes of a stream in one packet, whose length must fit into 16 bits.
const PACKET_BYTES: usize = 0xffff - 40;
const TCP: u8 = 6;
const UDP: u8 = 17;
const FIN: u8 = 1;
const SYN: u8 = 2;
const RST: u8 = 4;
const PSH: u8 = 8;
const ACK: u8 = 16;
/// A no-op and the largest window scale, so that no window seems full.
const SYN_OPTIONS: [u8; 4] = [1, 3, 3, 14];

/// Runs `run` again, and writes its packets to `out`. Returns whether it was the same run.
pub(crate) fn write(run: &PastRun, stack: &Arc<dyn Stack>, out: Box<dyn Write + Send>) -> Result<bool> {
    let mut out = BufWriter::new(out);
    let result = out.write_all(&HEADER.map(u32::to_le_bytes).concat());
    let writer = Arc::new(Mutex::new((Writer { out, streams: BTreeMap::new(), opened: 0 }, result)));
    let (shared, witness) = (writer.clone(), witness::Witness::of(run));
    let capture = move |packet| {
        let (writer, result) = &mut *lock(&shared);
        if result.is_ok() {
            *result = writer.packet(&packet);
        }
    };
    // The stored run may have been stopped early.
    let end_ns = run.capsule.sim_ns;
    let inspection = Inspection {
        visit: Some((end_ns, Box::new(|| Then::Stop))),
        packets: Some(Box::new(capture)),
        losses: None,
    };
    witness::repeat(run, stack, vec![Box::new(witness.clone())], inspection)?;
    let (writer, result) = &mut *lock(&writer);
    match std::mem::replace(result, Ok(())).and_then(|()| writer.out.flush()) {
        // A reader such as `tshark -c 10` has seen enough.
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {}
        written => written.context("the packets cannot be written")?,
    }
    Ok(witness.finish(run, end_ns).is_same)
}

/// One direction of a connection, in sequence numbers.
#[derive(Clone, Copy)]
struct Direction {
    first: u32,
    sent: u32,
    arrived: u32,
}

struct Writer {
    out: BufWriter<Box<dyn Write + Send>>,
    /// The caller's direction, and the listener's.
    streams: BTreeMap<Stream, [Direction; 2]>,
    opened: u32,
}

impl Writer {
    fn packet(&mut self, packet: &Packet) -> io::Result<()> {
        let Some((stream, is_callers)) = packet.stream else {
            let Payload::Data(bytes, _) = &packet.payload else { return Ok(()) };
            let bytes = &bytes[..bytes.len().min(0xffff - 28)];
            return self.ip(
                packet,
                UDP,
                [&ports(packet)[..], &length(8 + bytes.len()), &[0; 2], bytes].concat(),
            );
        };
        let both = self.streams.entry(stream).or_insert_with(|| {
            // Another first number tells a connection from an earlier one with the same ports.
            self.opened += 1;
            let first = self.opened.wrapping_mul(0x9e37_79b9);
            [Direction { first, sent: first.wrapping_add(1), arrived: first.wrapping_add(1) }; 2]
        });
        let (own, other) = (usize::from(!is_callers), usize::from(is_callers));
        let count = |bytes: usize, ends: bool| bytes as u32 + u32::from(ends);
        let (mut sequence, flags, bytes, ends): (_, _, &[u8], _) = match &packet.payload {
            Payload::Open => (both[own].first, if is_callers { SYN } else { SYN | ACK }, &[], false),
            Payload::Reset => (both[own].sent, RST | ACK, &[], false),
            Payload::Again(bytes, ends) => (both[own].arrived, ACK, bytes, *ends),
            Payload::Data(bytes, ends) => {
                let sequence = both[own].sent;
                both[own].sent = sequence.wrapping_add(count(bytes.len(), *ends));
                (sequence, ACK, bytes, *ends)
            }
            Payload::Arrived(bytes, ends) => {
                both[other].arrived = both[other].arrived.wrapping_add(count(*bytes, *ends));
                (both[own].sent, ACK, &[], false)
            }
        };
        let acknowledged = if flags & ACK == 0 { 0 } else { both[other].arrived };
        let mut rest = bytes;
        loop {
            let part;
            (part, rest) = rest.split_at(rest.len().min(PACKET_BYTES));
            let flags =
                flags | if part.is_empty() { 0 } else { PSH } | if ends && rest.is_empty() { FIN } else { 0 };
            let options: &[u8] = if flags & SYN == 0 { &[] } else { &SYN_OPTIONS };
            let numbers = [sequence, acknowledged].map(u32::to_be_bytes).concat();
            let control = [(20 + options.len() as u8) << 2, flags, 0xff, 0xff, 0, 0, 0, 0];
            self.ip(packet, TCP, [&ports(packet)[..], &numbers, &control, options, part].concat())?;
            sequence = sequence.wrapping_add(part.len() as u32);
            if rest.is_empty() {
                return Ok(());
            }
        }
    }

    /// Writes `segment`, which lacks only its checksum, as an IPv4 packet.
    fn ip(&mut self, packet: &Packet, protocol: u8, mut segment: Vec<u8>) -> io::Result<()> {
        let addresses = packet.addresses.map(octets).concat();
        let pseudo = [&addresses[..], &[0, protocol], &length(segment.len())].concat();
        let sum = checksum(&[&pseudo, &segment]);
        segment[if protocol == TCP { 16..18 } else { 6..8 }].copy_from_slice(&sum);
        let total = 20 + segment.len();
        let mut header =
            [&[0x45, 0][..], &length(total), &[0, 0, 0x40, 0, 64, protocol, 0, 0], &addresses].concat();
        let sum = checksum(&[&header]);
        header[10..12].copy_from_slice(&sum);
        let (seconds, nanoseconds) = (packet.at_ns / 1_000_000_000, packet.at_ns % 1_000_000_000);
        let record =
            [seconds as u32, nanoseconds as u32, total as u32, total as u32].map(u32::to_le_bytes).concat();
        [record, header, segment].iter().try_for_each(|part| self.out.write_all(part))
    }
}

fn octets(address: SocketAddr) -> [u8; 4] {
    match address.ip() {
        IpAddr::V4(ip) => ip.octets(),
        IpAddr::V6(_) => unreachable!("packets have IPv4 addresses"),
    }
}

fn ports(packet: &Packet) -> Vec<u8> {
    packet.addresses.map(|address| address.port().to_be_bytes()).concat()
}

fn length(bytes: usize) -> [u8; 2] {
    (bytes as u16).to_be_bytes()
}

/// The Internet checksum (RFC 1071). Only the last part may have an odd length.
fn checksum(parts: &[&[u8]]) -> [u8; 2] {
    let mut sum = 0_u64;
    for part in parts {
        // A plain loop, which is fast without optimisation too.
        let mut index = 0;
        while index < part.len() {
            sum += (part[index] as u64) << if index % 2 == 0 { 8 } else { 0 };
            index += 1;
        }
    }
    (((0xffff - sum % 0xffff) % 0xffff) as u16).to_be_bytes()
}

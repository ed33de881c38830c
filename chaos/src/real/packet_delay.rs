//! Delays the packets that a firewall rule sends to netfilter queue 0.
//!
//! This needs no netem, and unlike a relay it applies to open connections without changing how they end.
//! The message formats are those of `linux/netfilter/nfnetlink_queue.h`.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, Read, Write};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::net::{AddressFamily, SocketFlags, SocketType, netlink, socket_with};

const MESSAGE_PACKET: u16 = 0x300;
const MESSAGE_VERDICT: u16 = 0x301;
const MESSAGE_CONFIG: u16 = 0x302;
const FLAG_REQUEST: u16 = 1;
const FLAG_ACK: u16 = 4;
const ATTRIBUTE_COMMAND: u16 = 1;
const ATTRIBUTE_PARAMETERS: u16 = 2;
const ATTRIBUTE_VERDICT: u16 = 2;
const COMMAND_BIND: [u8; 4] = [1, 0, 0, 0];
const COPY_METADATA_ONLY: [u8; 5] = [0, 0, 0, 0, 1];
const VERDICT_ACCEPT: [u8; 4] = [0, 0, 0, 1];

/// The size of the netlink header. In an acknowledgement, the error number follows it.
const NETLINK_HEADER_BYTES: usize = 16;

/// The total size of the netlink, netfilter and attribute headers. In a packet message, the packet id follows them.
const HEADER_BYTES: usize = 24;

/// The longest wait before the stop flag is checked.
const IDLE_WAIT: Duration = Duration::from_millis(20);

/// Queue 0 of one network namespace. The kernel holds at most 1,024 packets in it.
pub(super) struct PacketDelay {
    socket: File,
    delayed: AtomicU64,
    is_stopping: AtomicBool,
}

impl PacketDelay {
    /// Binds the queue of the calling thread's network namespace.
    pub(super) fn bind() -> anyhow::Result<Self> {
        let protocol = Some(netlink::NETFILTER);
        let socket = socket_with(AddressFamily::NETLINK, SocketType::RAW, SocketFlags::CLOEXEC, protocol)?;
        let queue = Self { socket: socket.into(), delayed: AtomicU64::new(0), is_stopping: AtomicBool::new(false) };
        queue.configure(ATTRIBUTE_COMMAND, &COMMAND_BIND).context("cannot bind a netfilter queue")?;
        queue.configure(ATTRIBUTE_PARAMETERS, &COPY_METADATA_ONLY)?;
        Ok(queue)
    }

    /// Releases each packet `delay` after it arrived. Returns after [`Self::stop`], once no packet is held.
    pub(super) fn serve(&self, delay: Duration) -> anyhow::Result<()> {
        let mut queued: VecDeque<(Instant, [u8; 4])> = VecDeque::new();
        while !(queued.is_empty() && self.is_stopping.load(Ordering::Acquire)) {
            let wait = queued.front().map_or(IDLE_WAIT, |(due, _)| due.saturating_duration_since(Instant::now()));
            if let Some(id) = self.receive(wait)? {
                queued.push_back((Instant::now() + delay, id));
            }
            while let Some((_, id)) = queued.pop_front_if(|(due, _)| *due <= Instant::now()) {
                self.send(MESSAGE_VERDICT, FLAG_REQUEST, ATTRIBUTE_VERDICT, &[VERDICT_ACCEPT, id].concat())?;
                self.delayed.fetch_add(1, Ordering::Relaxed);
            }
        }
        Ok(())
    }

    pub(super) fn stop(&self) {
        self.is_stopping.store(true, Ordering::Release);
    }

    /// The number of packets that were delayed and released so far.
    pub(super) fn delayed(&self) -> u64 {
        self.delayed.load(Ordering::Relaxed)
    }

    /// The id of the next packet, if one arrives within `wait`.
    fn receive(&self, wait: Duration) -> anyhow::Result<Option<[u8; 4]>> {
        if poll(&mut [PollFd::new(&self.socket, PollFlags::IN)], Some(&Timespec::try_from(wait)?))? == 0 {
            return Ok(None);
        }
        let mut message = [0; 512];
        match (&self.socket).read(&mut message) {
            // The socket overflowed and the kernel dropped packets, as a congested link would.
            Err(error) if error.raw_os_error() == Some(rustix::io::Errno::NOBUFS.raw_os_error()) => Ok(None),
            read => {
                let is_packet = read? > HEADER_BYTES && message[4..6] == MESSAGE_PACKET.to_ne_bytes();
                Ok(message[HEADER_BYTES..].first_chunk().copied().filter(|_| is_packet))
            }
        }
    }

    fn configure(&self, attribute: u16, value: &[u8]) -> anyhow::Result<()> {
        self.send(MESSAGE_CONFIG, FLAG_REQUEST | FLAG_ACK, attribute, value)?;
        let mut reply = [0; 512];
        ensure!((&self.socket).read(&mut reply)? > NETLINK_HEADER_BYTES, "the kernel's reply is truncated");
        let error = i32::from_ne_bytes(*reply[NETLINK_HEADER_BYTES..].first_chunk().context("no error number")?);
        ensure!(error == 0, io::Error::from_raw_os_error(-error));
        Ok(())
    }

    /// Sends a message for queue 0 with one attribute.
    fn send(&self, kind: u16, flags: u16, attribute: u16, value: &[u8]) -> anyhow::Result<()> {
        let length = HEADER_BYTES + value.len().next_multiple_of(4);
        let mut message = u32::try_from(length)?.to_ne_bytes().to_vec();
        message.extend([kind, flags].map(u16::to_ne_bytes).as_flattened());
        message.extend([0; 12]); // sequence number, port, family, version and queue
        message.extend([u16::try_from(4 + value.len())?, attribute].map(u16::to_ne_bytes).as_flattened());
        message.extend(value);
        message.resize(length, 0);
        Ok((&self.socket).write_all(&message)?)
    }
}

#[cfg(test)]
mod tests {
    use std::net::UdpSocket;

    use antfarm_testkit::Hosts;

    use super::*;
    use crate::real::host::Host;

    #[test]
    #[ignore = "needs root, iptables and netfilter queues"]
    fn a_queued_packet_arrives_no_sooner_than_its_delay() -> anyhow::Result<()> {
        const DELAY: Duration = Duration::from_millis(80);
        let hosts = Hosts::new(&["only"]);
        let queue = hosts.inside("only", PacketDelay::bind)?;
        Host::of(&hosts, "only").add_rule("INPUT --jump NFQUEUE")?;
        let socket = hosts.inside("only", || UdpSocket::bind("127.0.0.1:0"))?;
        socket.set_read_timeout(Some(Duration::from_mins(1)))?;
        let sent = Instant::now();
        socket.send_to(b"late", socket.local_addr()?)?;
        let received = std::thread::scope(|scope| {
            scope.spawn(|| queue.serve(DELAY));
            let received = socket.recv(&mut [0; 8]);
            queue.stop();
            received
        });
        assert_eq!((received?, queue.delayed()), (4, 1));
        assert!(sent.elapsed() >= DELAY);
        Ok(())
    }
}

//! Reserves blocks of loopback ports that no other test uses.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use anyhow::Context;
use rustix::net::{AddressFamily, SocketFlags, SocketType, bind, socket_with, sockopt};

use crate::lock::Lock;
use crate::seed::random_seed;
use crate::{Random, wait_until};

/// The distance between base ports. A block uses offsets 1 to 4 for HTTP and 101 to 104 for Raft. Since 100 is 4 modulo
/// 8, one block's Raft ports never collide with another's HTTP ports.
const STRIDE: u16 = 8;
const BLOCKS: usize = 1_200;
const RAFT_OFFSET: u16 = 100;

/// The timeout for finding a free block.
const TIMEOUT: Duration = Duration::from_mins(1);

/// The number of queens that a cluster starts with.
pub(crate) const MAX_QUEENS: u16 = 3;

/// The id of a queen that joins after the cluster has started. Each block of ports has room for one such queen.
pub(crate) const JOINING_QUEEN: u16 = MAX_QUEENS + 1;

/// Ports for up to four queens, laid out as for `antfarm dev --base-port`. They are reserved until this is dropped.
#[derive(Debug)]
pub struct Ports {
    base: u16,
    _lock: Lock,
}

impl Ports {
    /// The first block's base port. Blocks lie below the ephemeral range, and above the ports that drills and benchmarks
    /// choose, so that neither can take a port while its daemon is down.
    pub const FIRST_BASE: u16 = 20_000;

    /// Reserves a block whose ports are all free.
    pub fn take() -> Self {
        let mut random = Random::new(random_seed());
        wait_until("a free block of ports", TIMEOUT, || {
            let block = random.in_range(0..BLOCKS);
            let base = Self::FIRST_BASE + STRIDE * u16::try_from(block)?;
            let lock = Lock::try_take(&format!("ports-{base}")).context("another test has the block")?;
            let ports = Self { base, _lock: lock };
            for queen in 1..=JOINING_QUEEN {
                check_free(ports.http(queen))?;
                check_free(ports.raft(queen))?;
            }
            Ok(ports)
        })
    }

    /// The value for `antfarm dev --base-port`.
    pub fn base(&self) -> u16 {
        self.base
    }

    /// The HTTP address of a queen, numbered from 1.
    pub fn http(&self, queen: u16) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.base + queen).into()
    }

    /// The Raft address of a queen, numbered from 1.
    pub fn raft(&self, queen: u16) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.base + RAFT_OFFSET + queen).into()
    }
}

/// Checks that a port is free by binding to it without listening. If the socket listened, a child forked by another
/// thread could inherit it and keep the port busy until the child calls `exec`.
fn check_free(address: SocketAddr) -> rustix::io::Result<()> {
    let socket = socket_with(AddressFamily::INET, SocketType::STREAM, SocketFlags::CLOEXEC, None)?;
    sockopt::set_socket_reuseaddr(&socket, true)?;
    bind(&socket, &address)
}

//! Machine-wide locks between test processes. A lock is released when its holder exits.

use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixListener};

/// A named lock, held until it is dropped. It is implemented by binding an abstract Unix socket address, so it leaves
/// no file behind.
#[derive(Debug)]
pub(crate) struct Lock(#[expect(dead_code, reason = "that it listens is the lock")] UnixListener);

impl Lock {
    /// Takes the lock, or returns `None` if it is held.
    pub(crate) fn try_take(name: &str) -> Option<Self> {
        let address = SocketAddr::from_abstract_name(format!("antfarm-testkit/{name}")).expect("the name is short");
        UnixListener::bind_addr(&address).ok().map(Self)
    }
}

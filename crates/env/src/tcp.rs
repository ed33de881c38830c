//! The real network, over TCP.

use std::future::Future;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::pin::Pin;
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::names::Names;
use crate::net::{Listener, Network, Stream};

type Pending<'a, T> = Pin<Box<dyn Future<Output = io::Result<T>> + Send + 'a>>;

/// The size of a probe's padding. It exceeds an Ethernet packet, so that a wrong MTU stops the probe.
#[doc(hidden)]
pub const PROBE_BYTES: usize = 1_600;

/// How long one address of a name is tried alone. It is well below the callers' shortest timeout, 300 ms.
const HEAD_START: Duration = Duration::from_millis(100);

static NAMES: Names = Names::new();

/// TCP with Nagle's algorithm disabled. Names are resolved for each connection. If that fails or is slow, the process's
/// last good addresses are used.
#[derive(Debug, Clone, Copy, Default)]
pub struct TcpNetwork;

impl Network for TcpNetwork {
    fn connect<'a>(&'a self, address: &'a str) -> Pending<'a, Stream> {
        Box::pin(async move {
            let addresses = match address.parse() {
                Ok(literal) => vec![literal],
                Err(_) => NAMES.resolve(address, |name| Ok(name.to_socket_addrs()?.collect())).await?,
            };
            let stream = connect_to_any(addresses).await?;
            stream.set_nodelay(true)?;
            Ok(Box::new(stream) as Stream)
        })
    }

    fn listen<'a>(&'a self, address: &'a str) -> Pending<'a, Box<dyn Listener>> {
        Box::pin(async move { Ok(Box::new(Tcp(TcpListener::bind(address).await?)) as Box<dyn Listener>) })
    }

    fn lookup_problem(&self, address: &str) -> Option<String> {
        NAMES.problem(address)
    }
}

/// Returns the first connection that succeeds. The tries overlap (RFC 8305), so that a stale record or a broken IPv6
/// route does not hide an address that works.
async fn connect_to_any(addresses: Vec<SocketAddr>) -> io::Result<TcpStream> {
    if let [only] = addresses[..] {
        return TcpStream::connect(only).await;
    }
    let (mut untried, mut tries) = (addresses.into_iter(), JoinSet::new());
    let mut last_error = io::Error::new(io::ErrorKind::InvalidInput, "the name has no address");
    loop {
        if let Some(address) = untried.next() {
            tries.spawn(TcpStream::connect(address));
        }
        let Ok(finished) = timeout(HEAD_START, tries.join_next()).await else { continue };
        match finished.transpose()? {
            Some(Ok(stream)) => return Ok(stream),
            Some(Err(error)) => last_error = error,
            None => return Err(last_error),
        }
    }
}

struct Tcp(TcpListener);

impl Listener for Tcp {
    fn accept(&mut self) -> Pending<'_, (Stream, String)> {
        Box::pin(async move {
            let (stream, peer) = self.0.accept().await?;
            stream.set_nodelay(true)?;
            Ok((Box::new(stream) as Stream, peer.to_string()))
        })
    }

    fn local_address(&self) -> String {
        self.0.local_addr().map_or_else(|error| format!("(unknown: {error})"), |address| address.to_string())
    }
}

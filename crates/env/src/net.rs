//! Connections to other processes, as byte streams.

use std::fmt;
use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::Arc;

use tokio::io::{AsyncRead, AsyncWrite};

use crate::Peer;

type Pending<'a, T> = Pin<Box<dyn Future<Output = io::Result<T>> + Send + 'a>>;

/// A connection that carries bytes in both directions.
pub trait ByteStream: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin + 'static> ByteStream for T {}

/// A boxed [`ByteStream`].
pub type Stream = Box<dyn ByteStream>;

/// A future that authenticates an accepted connection. It has its own timeout, and logs the reason if it refuses the
/// peer.
pub type Handshake = Pending<'static, (Stream, Peer)>;

/// The interface behind a [`Net`]. The real implementation is [`TcpNetwork`](crate::TcpNetwork).
pub trait Network: Send + Sync + 'static {
    /// Opens a connection to `address` (`host:port`).
    fn connect<'a>(&'a self, address: &'a str) -> Pending<'a, Stream>;

    /// Listens at `address` (`host:port`; port 0 picks a free one).
    fn listen<'a>(&'a self, address: &'a str) -> Pending<'a, Box<dyn Listener>>;

    /// Why a recent lookup of the name in `address` failed or was slow.
    #[doc(hidden)]
    fn lookup_problem(&self, _address: &str) -> Option<String> {
        None
    }
}

/// Accepts connections at one address.
pub trait Listener: Send + 'static {
    /// Waits for the next connection, and returns it with the peer's address.
    fn accept(&mut self) -> Pending<'_, (Stream, String)>;

    /// Like [`Listener::accept`], but leaves any handshake to the caller, so that a slow peer does not block other
    /// connections.
    fn accept_peer(&mut self) -> Pending<'_, Handshake> {
        let accepted = self.accept();
        Box::pin(async move {
            let (stream, address) = accepted.await?;
            Ok(Box::pin(std::future::ready(Ok((stream, Peer::plaintext(address))))) as Handshake)
        })
    }

    /// The listening address, with the actual port.
    fn local_address(&self) -> String;
}

/// A cheap handle to the [`Network`] of a process.
#[derive(Clone)]
pub struct Net(Arc<dyn Network>);

impl Net {
    /// Wraps a network.
    pub fn new(network: impl Network) -> Self {
        Self(Arc::new(network))
    }

    /// Opens a connection to `address` (`host:port`). The caller bounds the wait.
    pub async fn connect(&self, address: &str) -> io::Result<Stream> {
        self.0.connect(address).await
    }

    /// Listens at `address` (`host:port`; port 0 picks a free one).
    pub async fn listen(&self, address: &str) -> io::Result<Box<dyn Listener>> {
        self.0.listen(address).await
    }

    /// Why a recent lookup of the name in `address` failed or was slow.
    #[doc(hidden)]
    pub fn lookup_problem(&self, address: &str) -> Option<String> {
        self.0.lookup_problem(address)
    }
}

impl fmt::Debug for Net {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Net")
    }
}

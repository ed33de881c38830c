//! An in-memory network in which a test can make addresses unresponsive.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll};

use antfarm_env::{Handshake, Identity, Listener, Network, Peer, Stream};
use tokio::io::{AsyncRead, DuplexStream, ReadBuf, ReadHalf};
use tokio::sync::mpsc;

type Pending<'a, T> = Pin<Box<dyn Future<Output = io::Result<T>> + Send + 'a>>;

const BUFFER_BYTES: usize = 64 << 10;
const BACKLOG: usize = 1_024;

/// A handle to an in-memory network. Clones share its listeners.
#[derive(Clone, Default)]
pub(crate) struct MemoryNetwork(Arc<Mutex<Addresses>>, Option<Identity>);

#[derive(Default)]
struct Addresses {
    listeners: BTreeMap<String, mpsc::Sender<(Stream, Option<Identity>)>>,
    /// Addresses that accept connections but never respond, like a paused process.
    silent: BTreeSet<String>,
    /// The server ends of connections to silent addresses, kept open.
    silent_streams: Vec<Stream>,
    connections: usize,
}

impl MemoryNetwork {
    /// A handle to the same network whose connections appear to present a certificate for `identity`.
    pub(crate) fn certified(&self, identity: Identity) -> Self {
        Self(self.0.clone(), Some(identity))
    }

    /// Makes `address` accept new connections, and respond on none, old or new.
    pub(crate) fn silence(&self, address: &str) {
        self.with(|addresses| addresses.silent.insert(address.to_owned()));
    }

    /// The number of connections that were ever established.
    pub(crate) fn connections(&self) -> usize {
        self.with(|addresses| addresses.connections)
    }

    fn with<T>(&self, f: impl FnOnce(&mut Addresses) -> T) -> T {
        f(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl Network for MemoryNetwork {
    fn connect<'a>(&'a self, address: &'a str) -> Pending<'a, Stream> {
        Box::pin(async move {
            let (client_end, server_end) = tokio::io::duplex(BUFFER_BYTES);
            let refused = || io::Error::from(io::ErrorKind::ConnectionRefused);
            let listener = self.with(|addresses| {
                if addresses.silent.contains(address) {
                    addresses.silent_streams.push(Box::new(server_end));
                    return Ok(None);
                }
                let listener = addresses.listeners.get(address).cloned().ok_or_else(refused)?;
                Ok::<_, io::Error>(Some((listener, server_end)))
            })?;
            if let Some((listener, server_end)) = listener {
                listener.send((Box::new(server_end), self.1.clone())).await.map_err(|_| refused())?;
                self.with(|addresses| addresses.connections += 1);
            }
            let (stream, writer) = tokio::io::split(client_end);
            let reader = Responses { stream, network: self.clone(), address: address.to_owned() };
            Ok(Box::new(tokio::io::join(reader, writer)) as Stream)
        })
    }

    fn listen<'a>(&'a self, address: &'a str) -> Pending<'a, Box<dyn Listener>> {
        Box::pin(async move {
            let (sender, incoming) = mpsc::channel(BACKLOG);
            self.with(|addresses| addresses.listeners.insert(address.to_owned(), sender));
            Ok(Box::new(MemoryListener { address: address.to_owned(), incoming }) as Box<dyn Listener>)
        })
    }
}

/// The bytes from a server, which stop when its address is silenced.
struct Responses {
    stream: ReadHalf<DuplexStream>,
    network: MemoryNetwork,
    address: String,
}

impl AsyncRead for Responses {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.network.with(|addresses| addresses.silent.contains(&self.address)) {
            return Poll::Pending;
        }
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

struct MemoryListener {
    address: String,
    incoming: mpsc::Receiver<(Stream, Option<Identity>)>,
}

impl Listener for MemoryListener {
    fn accept(&mut self) -> Pending<'_, (Stream, String)> {
        Box::pin(async move { self.accept_peer().await?.await.map(|(stream, peer)| (stream, peer.address)) })
    }

    fn accept_peer(&mut self) -> Pending<'_, Handshake> {
        Box::pin(async move {
            let (stream, identity) = self.incoming.recv().await.ok_or(io::ErrorKind::BrokenPipe)?;
            let peer = Peer { address: "memory".to_owned(), encrypted: identity.is_some(), identity };
            Ok(Box::pin(std::future::ready(Ok((stream, peer)))) as Handshake)
        })
    }

    fn local_address(&self) -> String {
        self.address.clone()
    }
}

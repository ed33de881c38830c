//! The simulated network: streams between hosts over links that can be cut, slow or lossy in one direction or both.
//!
//! Streams behave like TCP: bytes arrive in order, possibly late, or not at all. Data on a cut link is buffered, as if
//! it were being retransmitted. When the link heals, either the data arrives or the connection is reset.

mod fabric;
mod link;
mod pipe;
mod stream;

use std::future::Future;
use std::io;
use std::pin::Pin;

use antfarm_env::names::{Names, Query};
use antfarm_env::{Handshake, Identity, Listener, Net, Network, Peer, Stream};
use tokio::sync::mpsc;

use super::harness::HTTP_PORT;
use super::world::FORAGER_HOSTS;

pub(super) use fabric::{Counts, Fabric};
pub(super) use link::{Filter, Impairment, Shape};

/// A machine on the network.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Host(pub(super) u16);

impl Host {
    /// The address of a port on this host.
    pub(super) fn address(self, port: u16) -> String {
        format!("10.0.0.{}:{port}", self.0)
    }

    /// Parses the host from an address.
    fn of(address: &str) -> Option<Self> {
        let (host, _) = address.split_once(':')?;
        host.strip_prefix("10.0.0.")?.parse().ok().map(Self)
    }
}

/// The maximum number of connections that wait to be accepted. Further ones are refused.
const BACKLOG: usize = 256;

type Pending<'a, T> = Pin<Box<dyn Future<Output = io::Result<T>> + Send + 'a>>;

/// The `Net` for processes on `host`.
pub(super) fn net(fabric: &Fabric, host: Host) -> Net {
    Net::new(View { fabric: fabric.clone(), host, names: Names::default() })
}

struct View {
    fabric: Fabric,
    host: Host,
    names: Names,
}

impl View {
    /// Treats an address as a name that resolves to itself.
    fn look_up(&self, address: &str, query: Query) {
        let result = address.parse().map(|resolved| vec![resolved]).map_err(io::Error::other);
        let Some(delay) = self.fabric.lookup_delay(self.host) else { return query.finish(result) };
        tokio::spawn(async move {
            tokio::time::sleep(delay).await;
            query.finish(result);
        });
    }
}

impl Network for View {
    fn connect<'a>(&'a self, address: &'a str) -> Pending<'a, Stream> {
        Box::pin(async move {
            let to = Host::of(address).ok_or_else(|| io::Error::from(io::ErrorKind::InvalidInput))?;
            self.names.resolve_with(address, |query| self.look_up(address, query)).await?;
            while !self.fabric.reaches(self.host, to, address) {
                tokio::time::sleep(fabric::SYN_INTERVAL).await;
            }
            tokio::time::sleep(self.fabric.round_trip(self.host, to)).await;
            self.fabric.connect(self.host, to, address).map(|stream| Box::new(stream) as Stream)
        })
    }

    fn lookup_problem(&self, address: &str) -> Option<String> {
        self.names.problem(address)
    }

    fn listen<'a>(&'a self, address: &'a str) -> Pending<'a, Box<dyn Listener>> {
        Box::pin(async move {
            let (sender, incoming) = mpsc::channel(BACKLOG);
            self.fabric.listen(address, sender);
            Ok(Box::new(Accepting { address: address.to_owned(), incoming }) as Box<dyn Listener>)
        })
    }
}

struct Accepting {
    address: String,
    incoming: mpsc::Receiver<(Stream, String)>,
}

impl Listener for Accepting {
    fn accept(&mut self) -> Pending<'_, (Stream, String)> {
        Box::pin(async move { self.incoming.recv().await.ok_or_else(|| io::ErrorKind::BrokenPipe.into()) })
    }

    /// Simulates client certificates: a queen that connects to an HTTP port has its host number as its identity.
    fn accept_peer(&mut self) -> Pending<'_, Handshake> {
        Box::pin(async move {
            let (stream, address) = self.accept().await?;
            let is_http = self.address.ends_with(&format!(":{HTTP_PORT}"));
            let queen = Host::of(&address).filter(|host| is_http && host.0 < FORAGER_HOSTS);
            let identity = queen.map(|host| Identity::Queen(host.0.into()));
            let peer = Peer { address, encrypted: identity.is_some(), identity };
            Ok(Box::pin(std::future::ready(Ok((stream, peer)))) as Handshake)
        })
    }

    fn local_address(&self) -> String {
        self.address.clone()
    }
}

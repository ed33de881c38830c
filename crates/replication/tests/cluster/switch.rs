//! An in-memory network with injectable faults. Cutting one direction of a link silently drops its bytes. Resetting a
//! link breaks its connections and refuses new ones.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use antfarm_env::{Listener, Net, Network, Stream};
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, ReadHalf, WriteHalf, duplex, split};
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

pub(crate) type Pending<'a, T> = Pin<Box<dyn Future<Output = io::Result<T>> + Send + 'a>>;

const BUFFER_BYTES: usize = 64 << 10;
const WAITING_CONNECTIONS: usize = 16;
const LISTENER_POLL_INTERVAL: Duration = Duration::from_millis(1);

/// The in-memory network that connects the test's members. Clones share the state.
#[derive(Clone, Default)]
pub(crate) struct Switch(Arc<Mutex<NetworkState>>);

#[derive(Default)]
struct NetworkState {
    listeners: BTreeMap<String, mpsc::Sender<(Stream, String)>>,
    cut: BTreeSet<(String, String)>,
    muted: BTreeSet<(String, String)>,
    /// Links that reset their connections, as some middleboxes do.
    reset: BTreeSet<(String, String)>,
    /// The number of connection attempts over a cut or reset link, by source address.
    blocked_attempts: BTreeMap<String, u32>,
    /// Incremented whenever a link is reset.
    resets: watch::Sender<u64>,
    /// Addresses at which a connection waits for a listener instead of being refused.
    awaiting_listener: BTreeSet<String>,
    /// Until when the bytes from each address are delayed.
    stalled: BTreeMap<String, Instant>,
    connections: usize,
}

impl Switch {
    /// The network interface for the member at `address`.
    pub(crate) fn at(&self, address: &str) -> Net {
        Net::new(Port { switch: self.clone(), address: address.to_owned() })
    }

    /// Drops all further bytes from one address to another. Connections stay open.
    pub(crate) fn cut(&self, from: &str, to: &str) {
        self.state().cut.insert((from.to_owned(), to.to_owned()));
    }

    /// Drops all bytes from one address to another except the first write of each connection, so that handshakes
    /// succeed but messages are lost in one direction.
    pub(crate) fn mute(&self, from: &str, to: &str) {
        self.state().muted.insert((from.to_owned(), to.to_owned()));
    }

    /// Breaks all connections between two addresses, and refuses new ones from now on.
    pub(crate) fn reset(&self, one: &str, other: &str) {
        let mut state = self.state();
        state.reset.insert((one.to_owned(), other.to_owned()));
        state.reset.insert((other.to_owned(), one.to_owned()));
        state.resets.send_modify(|resets| *resets += 1);
    }

    /// Delays all bytes from `address` until `pause` has passed, as if its process were paused.
    pub(crate) fn stall(&self, address: &str, pause: Duration) {
        self.state().stalled.insert(address.to_owned(), Instant::now() + pause);
    }

    /// The number of connections that were ever established.
    pub(crate) fn connections(&self) -> usize {
        self.state().connections
    }

    /// Makes connections to `address` wait for a listener instead of being refused.
    pub(crate) fn wait_for_listener(&self, address: &str) {
        self.state().awaiting_listener.insert(address.to_owned());
    }

    /// Clears all cuts, mutes and resets. A connection that has lost bytes breaks when it is next used.
    pub(crate) fn heal(&self) {
        let mut state = self.state();
        state.cut.clear();
        state.muted.clear();
        state.reset.clear();
    }

    /// The number of connection attempts from `from` over a cut or reset link.
    pub(crate) fn blocked_attempts(&self, from: &str) -> u32 {
        self.state().blocked_attempts.get(from).copied().unwrap_or(0)
    }

    fn is_cut(&self, from: &str, to: &str) -> bool {
        self.state().cut.contains(&(from.to_owned(), to.to_owned()))
    }

    fn is_muted(&self, from: &str, to: &str) -> bool {
        self.state().muted.contains(&(from.to_owned(), to.to_owned()))
    }

    fn is_reset(&self, from: &str, to: &str) -> bool {
        self.state().reset.contains(&(from.to_owned(), to.to_owned()))
    }

    fn must_wait_for_listener(&self, address: &str) -> bool {
        let state = self.state();
        let listens = state.listeners.get(address).is_some_and(|listener| !listener.is_closed());
        state.awaiting_listener.contains(address) && !listens
    }

    /// Waits until the link is reset.
    async fn until_reset(&self, from: &str, to: &str) {
        let mut resets = self.state().resets.subscribe();
        while !self.is_reset(from, to) {
            resets.changed().await.expect("the network is there as long as its wires");
        }
    }

    fn state(&self) -> MutexGuard<'_, NetworkState> {
        self.0.lock().expect("no test panics while it holds this")
    }

    /// Copies bytes in one direction until either end closes.
    async fn forward(
        self,
        from: String,
        to: String,
        mut source: ReadHalf<DuplexStream>,
        mut sink: WriteHalf<DuplexStream>,
    ) {
        let mut buffer = vec![0; BUFFER_BYTES];
        let (mut lost, mut is_past_first_write) = (false, false);
        loop {
            let read = tokio::select! {
                biased;
                () = self.until_reset(&from, &to) => break,
                read = source.read(&mut buffer) => read,
            };
            let Ok(count @ 1..) = read else { break };
            let stalled = self.state().stalled.get(&from).copied();
            if let Some(until) = stalled {
                tokio::time::sleep_until(until).await;
            }
            if self.is_cut(&from, &to) || (is_past_first_write && self.is_muted(&from, &to)) {
                lost = true;
            } else if lost || sink.write_all(&buffer[..count]).await.is_err() {
                break;
            }
            is_past_first_write = true;
        }
        let _ = sink.shutdown().await;
    }

    /// Creates a connection and returns both ends.
    fn connected_pair(&self, from: &str, to: &str) -> (Stream, Stream) {
        let (near, near_inside) = duplex(BUFFER_BYTES);
        let (far, far_inside) = duplex(BUFFER_BYTES);
        let (near_reads, near_writes) = split(near_inside);
        let (far_reads, far_writes) = split(far_inside);
        tokio::spawn(self.clone().forward(from.to_owned(), to.to_owned(), near_reads, far_writes));
        tokio::spawn(self.clone().forward(to.to_owned(), from.to_owned(), far_reads, near_writes));
        (Box::new(near), Box::new(far))
    }
}

struct Port {
    switch: Switch,
    address: String,
}

impl Network for Port {
    fn connect<'a>(&'a self, address: &'a str) -> Pending<'a, Stream> {
        Box::pin(async move {
            if self.switch.is_cut(&self.address, address) || self.switch.is_cut(address, &self.address) {
                *self.switch.state().blocked_attempts.entry(self.address.clone()).or_default() += 1;
                return std::future::pending().await;
            }
            if self.switch.is_reset(&self.address, address) {
                *self.switch.state().blocked_attempts.entry(self.address.clone()).or_default() += 1;
                return Err(io::ErrorKind::ConnectionReset.into());
            }
            while self.switch.must_wait_for_listener(address) {
                tokio::time::sleep(LISTENER_POLL_INTERVAL).await;
            }
            let listener = self.switch.state().listeners.get(address).cloned();
            let listener = listener.ok_or(io::ErrorKind::ConnectionRefused)?;
            let (near, far) = self.switch.connected_pair(&self.address, address);
            let refused = |_| io::Error::from(io::ErrorKind::ConnectionRefused);
            listener.send((far, self.address.clone())).await.map_err(refused)?;
            self.switch.state().connections += 1;
            Ok(near)
        })
    }

    fn listen<'a>(&'a self, address: &'a str) -> Pending<'a, Box<dyn Listener>> {
        Box::pin(async move {
            let (connections, accepted) = mpsc::channel(WAITING_CONNECTIONS);
            self.switch.state().listeners.insert(address.to_owned(), connections);
            Ok(Box::new(Accepting { accepted, address: address.to_owned() }) as Box<dyn Listener>)
        })
    }
}

struct Accepting {
    accepted: mpsc::Receiver<(Stream, String)>,
    address: String,
}

impl Listener for Accepting {
    fn accept(&mut self) -> Pending<'_, (Stream, String)> {
        Box::pin(async { self.accepted.recv().await.ok_or(io::ErrorKind::BrokenPipe.into()) })
    }

    fn local_address(&self) -> String {
        self.address.clone()
    }
}

//! TCP relays in front of the queens' Raft ports, which can isolate one queen. An isolated queen's connections stay
//! open but stall, as on a network that drops packets.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

/// The maximum number of bytes that a relay reads and forwards at once.
const PIECE_BYTES: usize = 64 << 10;

/// The maximum number of delayed reads that a relay buffers in each direction of a connection.
const MAX_DELAYED_PIECES: usize = 256;

/// The maximum number of bytes that a relay reads to find the sender's id in the hello message that opens a connection.
const MAX_HELLO_BYTES: usize = 4 << 10;

/// The offset of the cluster name in a hello message. It follows the frame's length and checksum, the payload's kind
/// and version, the magic number, and the one-byte protocol version.
const NAME_OFFSET: usize = 8 + 3 + 8 + 1;

/// The relays of a cluster. Dropping this value closes all connections through them.
pub(super) struct Relays {
    isolated: watch::Sender<Option<u64>>,
    _tasks: JoinSet<()>,
}

impl Relays {
    /// Starts one relay per member, in order of member id from 1. Each pair in `addresses` is the relay's listen
    /// address and the queen's. `delay` is added in each direction.
    pub(super) async fn start(addresses: &[(String, String)], delay: Duration) -> anyhow::Result<Self> {
        let isolated = watch::Sender::new(None);
        let mut tasks = JoinSet::new();
        for (member, (reached, listens)) in (1..).zip(addresses) {
            let listener = TcpListener::bind(reached).await.with_context(|| format!("cannot listen on {reached}"))?;
            tasks.spawn(relay(listener, member, listens.clone(), delay, isolated.subscribe()));
        }
        Ok(Self { isolated, _tasks: tasks })
    }

    /// Blocks all traffic between `member` and the others. `None` unblocks it.
    pub(super) fn isolate(&self, member: Option<u64>) {
        self.isolated.send_replace(member);
    }
}

async fn relay(
    listener: TcpListener,
    member: u64,
    listens: String,
    delay: Duration,
    isolated: watch::Receiver<Option<u64>>,
) {
    let listens: Arc<str> = listens.into();
    let mut connections = JoinSet::new();
    while let Ok((stream, _)) = listener.accept().await {
        while connections.try_join_next().is_some() {}
        let (listens, isolated) = (listens.clone(), isolated.clone());
        connections.spawn(async move {
            let _ = forward(stream, member, &listens, delay, isolated).await; // any error closes both sides
        });
    }
}

/// Forwards a connection until either side closes it.
async fn forward(
    mut from: TcpStream,
    to: u64,
    listens: &str,
    delay: Duration,
    isolated: watch::Receiver<Option<u64>>,
) -> io::Result<()> {
    from.set_nodelay(true)?;
    let mut hello = Vec::new();
    let sender = loop {
        if from.read_buf(&mut hello).await? == 0 || hello.len() > MAX_HELLO_BYTES {
            return Ok(());
        }
        if let Some(sender) = sender(&hello) {
            break sender;
        }
    };
    let mut gate = Gate { between: [sender, to], isolated };
    gate.open().await;
    let mut queen = TcpStream::connect(listens).await?;
    queen.set_nodelay(true)?;
    queen.write_all(&hello).await?;
    let (their_gate, (from_reads, from_writes), (queen_reads, queen_writes)) =
        (gate.clone(), from.split(), queen.split());
    tokio::select! {
        ended = pump(from_reads, queen_writes, delay, gate) => ended,
        ended = pump(queen_reads, from_writes, delay, their_gate) => ended,
    }
}

async fn pump(
    mut reads: impl AsyncRead + Unpin,
    mut writes: impl AsyncWrite + Unpin,
    delay: Duration,
    mut gate: Gate,
) -> io::Result<()> {
    let (pieces, mut delayed) = mpsc::channel(MAX_DELAYED_PIECES);
    let read = async move {
        let mut piece = vec![0; PIECE_BYTES];
        while let length @ 1.. = reads.read(&mut piece).await? {
            let _ = pieces.send((Instant::now() + delay, piece[..length].to_vec())).await; // receiver outlives sender
        }
        Ok(())
    };
    let write = async {
        while let Some((due, piece)) = delayed.recv().await {
            if !delay.is_zero() {
                sleep_until(due).await;
            }
            gate.open().await;
            writes.write_all(&piece).await?;
        }
        Ok(())
    };
    tokio::try_join!(read, write).map(drop)
}

/// Controls whether traffic passes between two members.
#[derive(Clone)]
struct Gate {
    between: [u64; 2],
    isolated: watch::Receiver<Option<u64>>,
}

impl Gate {
    /// Waits until traffic may pass. Never returns if the relays are dropped first.
    async fn open(&mut self) {
        let between = self.between;
        let are_connected = |isolated: &Option<u64>| isolated.is_none_or(|member| !between.contains(&member));
        let is_over = self.isolated.wait_for(are_connected).await.is_err();
        if is_over {
            std::future::pending::<()>().await;
        }
    }
}

/// The sender's member id in a hello message, or `None` if that byte has not arrived yet. Small ids take one byte.
fn sender(hello: &[u8]) -> Option<u64> {
    let name_length = usize::from(*hello.get(NAME_OFFSET)?);
    hello.get(NAME_OFFSET + 1 + name_length).map(|member| u64::from(*member))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_senders_member_id_is_read_after_the_cluster_name_in_a_hello_message() {
        // The golden bytes of a hello (`crates/replication/src/transport/hello.rs`), after the length and checksum.
        let body = [0x10, 1, 0, 0x41, 0x4e, 0x54, 0x46, 0x51, 0x55, 0x45, 0x4e, 1, 4, 0x61, 0x6e, 0x74, 0x73, 3, 2, 0];
        let hello = [&[20, 0, 0, 0, 9, 9, 9, 9][..], &body].concat();
        assert_eq!(sender(&hello), Some(3));
        assert_eq!(sender(&hello[..25]), None, "not all of it is there");
    }
}

//! A TCP relay on loopback that adds delay and limits bandwidth. It uses threads, because tokio's timers round up to 1 ms.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, PoisonError, mpsc};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use rustix::net::sockopt::set_socket_linger;

const SEGMENT_BYTES: usize = 16 << 10;

/// The maximum number of segments in flight in one direction of a connection.
const WINDOW: usize = 256;

/// The delay and bandwidth limit of a link.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Shape {
    pub(super) round_trip: Duration,
    /// The bandwidth limit in each direction, shared by all connections.
    pub(super) mbit_per_s: Option<u32>,
}

/// A relay in front of one address. It accepts connections until it is dropped.
pub(super) struct SlowLink {
    address: SocketAddr,
    state: Arc<Mutex<State>>,
}

struct State {
    shape: Shape,
    /// For each direction, when the queued data will have been sent.
    free_at: [Instant; 2],
    is_closed: bool,
}

impl SlowLink {
    /// Starts a relay to `target`, with no delay or bandwidth limit.
    pub(super) fn to(target: SocketAddr) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let state =
            Arc::new(Mutex::new(State { shape: Shape::default(), free_at: [Instant::now(); 2], is_closed: false }));
        let link = Self { address: listener.local_addr()?, state: state.clone() };
        thread::spawn(move || {
            for client in listener.incoming().take_while(|_| !lock(&state).is_closed).flatten() {
                let state = state.clone();
                thread::spawn(move || relay(&client, target, &state));
            }
        });
        Ok(link)
    }

    pub(super) fn address(&self) -> SocketAddr {
        self.address
    }

    /// Sets the delay and bandwidth, also for open connections.
    pub(super) fn set(&self, shape: Shape) {
        lock(&self.state).shape = shape;
    }
}

impl Drop for SlowLink {
    fn drop(&mut self) {
        lock(&self.state).is_closed = true;
        let _ = TcpStream::connect(self.address); // wakes the accepting thread
    }
}

fn relay(client: &TcpStream, target: SocketAddr, state: &Mutex<State>) -> io::Result<()> {
    let handshake = lock(state).shape.round_trip;
    sleep(handshake);
    let Ok(server) = TcpStream::connect(target) else {
        // The relay has already accepted the connection, so send a reset to imitate a refusal.
        return Ok(set_socket_linger(client, Some(Duration::ZERO))?);
    };
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    thread::scope(|scope| {
        for (direction, (from, to)) in [(client, &server), (&server, client)].into_iter().enumerate() {
            let (sender, receiver) = mpsc::sync_channel(WINDOW);
            scope.spawn(move || transmit(from, &sender, state, direction));
            scope.spawn(move || deliver(receiver, to));
        }
    });
    Ok(())
}

/// Reads at the link's rate and stamps each segment with its arrival time. An empty segment ends the stream.
fn transmit(
    mut from: &TcpStream,
    segments: &mpsc::SyncSender<(Instant, Vec<u8>)>,
    state: &Mutex<State>,
    direction: usize,
) {
    let mut buffer = [0; SEGMENT_BYTES];
    loop {
        let length = from.read(&mut buffer).unwrap_or(0);
        let (sent_at, delay) = {
            let State { shape, free_at, .. } = &mut *lock(state);
            let takes = shape.mbit_per_s.map_or(Duration::ZERO, |rate| Duration::from_micros(8 * length as u64) / rate);
            free_at[direction] = free_at[direction].max(Instant::now()) + takes;
            (free_at[direction], shape.round_trip / 2)
        };
        if segments.send((sent_at + delay, buffer[..length].to_vec())).is_err() || length == 0 {
            return;
        }
        sleep(sent_at.saturating_duration_since(Instant::now()));
    }
}

fn deliver(segments: mpsc::Receiver<(Instant, Vec<u8>)>, mut to: &TcpStream) {
    for (arrives_at, bytes) in segments {
        sleep(arrives_at.saturating_duration_since(Instant::now()));
        if to.write_all(&bytes).is_err() {
            break;
        }
    }
    let _ = to.shutdown(Shutdown::Both); // the socket may be closed already
}

fn lock(state: &Mutex<State>) -> std::sync::MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn relayed_bytes_arrive_intact_and_no_sooner_than_delay_and_bandwidth_allow() -> io::Result<()> {
        let server = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let link = SlowLink::to(server.local_addr()?)?;
        link.set(Shape { round_trip: Duration::from_millis(40), mbit_per_s: Some(4) });
        let (sent, began): (Vec<u8>, _) = ((0..251).cycle().take(25_000).collect(), Instant::now());
        TcpStream::connect(link.address())?.write_all(&sent)?;
        let mut received = Vec::new();
        server.accept()?.0.read_to_end(&mut received)?;
        assert_eq!(received, sent);
        assert!(began.elapsed() >= Duration::from_millis(40 + 50 + 20), "handshake, transmission and delay");
        Ok(())
    }
}

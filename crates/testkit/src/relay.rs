//! A TCP proxy in front of a queen that records the clients' HTTP requests.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};

use crate::Http;

/// The size of the copy buffer.
const BUFFER_BYTES: usize = 16 << 10;

/// The suffix by which an HTTP request line is recognized.
const VERSION: &[u8] = b" HTTP/1.1\r\n";

/// Forwards traffic between clients and one queen. Dropping it closes all its connections.
#[derive(Debug)]
pub struct Relay {
    address: SocketAddr,
    traffic: Arc<Traffic>,
    accept_thread: Option<JoinHandle<()>>,
}

/// Decides from a request, and from all requests so far, whether its response is lost.
type Loss = fn(&str, &[String]) -> bool;

#[derive(Debug, Default)]
struct Traffic {
    requests: Mutex<Vec<String>>,
    /// The number of open event streams.
    streams: Mutex<usize>,
    connections: Mutex<Vec<TcpStream>>,
    loss: Option<Loss>,
    is_closed: AtomicBool,
}

impl Relay {
    /// Starts a relay to `queen` on a free loopback port.
    pub fn before(queen: Http) -> Self {
        Self::start(queen, None)
    }

    /// Like [`Relay::before`], but closes the connection in place of a response if `is_lost(request, all_requests)`.
    pub fn lossy(queen: Http, is_lost: Loss) -> Self {
        Self::start(queen, Some(is_lost))
    }

    fn start(queen: Http, loss: Option<Loss>) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("loopback has a free port");
        let address = listener.local_addr().expect("it is bound");
        let traffic = Arc::new(Traffic { loss, ..Traffic::default() });
        let accept_thread = thread::spawn({
            let traffic = traffic.clone();
            move || accept(&listener, queen.address(), &traffic)
        });
        Self { address, traffic, accept_thread: Some(accept_thread) }
    }

    /// The relay's base URL, as `http://host:port`.
    pub fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// The requests so far, each in the form `GET /v1/graphs/nightly`.
    pub fn asked(&self) -> Vec<String> {
        lock(&self.traffic.requests).clone()
    }

    /// Whether an event stream is open through the relay.
    pub fn streams(&self) -> bool {
        *lock(&self.traffic.streams) > 0
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        self.traffic.is_closed.store(true, Ordering::SeqCst);
        let _ = TcpStream::connect(self.address); // wakes the thread that is blocked in `accept`
        if let Some(accept_thread) = self.accept_thread.take() {
            let _ = accept_thread.join(); // any panic has already been printed
        }
        for connection in lock(&self.traffic.connections).drain(..) {
            let _ = connection.shutdown(Shutdown::Both); // the connection may be closed already
        }
    }
}

fn accept(listener: &TcpListener, queen: SocketAddr, traffic: &Arc<Traffic>) {
    for client in listener.incoming() {
        if traffic.is_closed.load(Ordering::SeqCst) {
            return;
        }
        // If the queen refuses the connection, close the client's connection too.
        let (Ok(client), Ok(queen)) = (client, TcpStream::connect(queen)) else { continue };
        let copy = |stream: &TcpStream| stream.try_clone().expect("a socket can be opened twice");
        lock(&traffic.connections).extend([copy(&client), copy(&queen)]);
        let (client_copy, queen_copy, traffic) = (copy(&client), copy(&queen), traffic.clone());
        let latest = Arc::<Mutex<String>>::default();
        thread::spawn({
            let (traffic, latest) = (traffic.clone(), latest.clone());
            move || record_requests(client, queen, &traffic, &latest)
        });
        thread::spawn(move || record_streams(queen_copy, client_copy, &traffic, &latest));
    }
}

fn record_requests(from: TcpStream, to: TcpStream, traffic: &Traffic, latest: &Mutex<String>) {
    let mut line = Vec::new();
    copy_stream(from, to, |bytes| {
        for byte in bytes {
            line.push(*byte);
            if line.ends_with(VERSION) {
                let request = String::from_utf8_lossy(&line[..line.len() - VERSION.len()]).into_owned();
                lock(latest).clone_from(&request);
                lock(&traffic.requests).push(request);
            }
            if *byte == b'\n' {
                line.clear();
            }
        }
        true
    });
}

fn record_streams(from: TcpStream, to: TcpStream, traffic: &Traffic, latest: &Mutex<String>) {
    let mut is_stream = false;
    copy_stream(from, to, |bytes| {
        if !is_stream && lock(latest).contains("/v1/events") && bytes.starts_with(b"HTTP/1.1 200") {
            is_stream = true;
            *lock(&traffic.streams) += 1;
        }
        !traffic.loss.is_some_and(|is_lost| is_lost(&lock(latest), &lock(&traffic.requests)))
    });
    if is_stream {
        *lock(&traffic.streams) -= 1;
    }
}

/// Copies bytes until either stream ends or `observe` returns false for them, then closes both.
fn copy_stream(mut from: TcpStream, mut to: TcpStream, mut observe: impl FnMut(&[u8]) -> bool) {
    let mut buffer = [0; BUFFER_BYTES];
    while let Ok(length @ 1..) = from.read(&mut buffer) {
        if !observe(&buffer[..length]) || to.write_all(&buffer[..length]).is_err() {
            break;
        }
    }
    for stream in [from, to] {
        let _ = stream.shutdown(Shutdown::Both); // the stream may be closed already
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

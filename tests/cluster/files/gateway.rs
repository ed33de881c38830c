//! An HTTP proxy between one process and the S3 server, which makes the server distant and unreliable.
//!
//! It also records requests, and can hold them back.

use std::collections::BTreeSet;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use antfarm_testkit::{Random, wait_until};
use anyhow::{Context, ensure};

use crate::support::fixtures::GRAPH_TIMEOUT;

/// Part of the path of every object with outputs.
pub(super) const FILES: &str = "/files/";

/// Every request takes this much longer.
const DELAY: Duration = Duration::from_millis(50);

const DELIVERY_TRIES: u32 = 5;
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(15);

const SUCCESS: &[u8] = b"HTTP/1.1 2";

const SLOW_DOWN: &str =
    "HTTP/1.1 503 Slow Down\r\ncontent-length: 36\r\nconnection: close\r\n\r\n<Error><Code>SlowDown</Code></Error>";

/// What goes wrong with a request: 2 % are refused, and 2 % lose their connection.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Fault {
    SlowDown,
    CutRequest,
    CutResponse,
}

/// Forwards each complete request, even if its sender has gone, as a slow network would.
pub(super) struct Gateway {
    address: SocketAddr,
    shared: Arc<Shared>,
}

struct Shared {
    random: Mutex<Random>,
    traffic: Mutex<Traffic>,
    released: Condvar,
}

#[derive(Default)]
struct Traffic {
    /// Requests for outputs wait while they have this method.
    held_method: Option<&'static str>,
    /// The paths of the requests that wait.
    held: BTreeSet<String>,
    /// The method and path of each request that has succeeded.
    served: Vec<(String, String)>,
    is_closed: bool,
}

impl Gateway {
    pub(super) fn before(server: SocketAddr) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("loopback has a free port");
        let address = listener.local_addr().expect("it is bound");
        let (random, (traffic, released)) =
            (Mutex::new(Random::named(&format!("gateway {address}"))), Default::default());
        let shared = Arc::new(Shared { random, traffic, released });
        let own = Arc::clone(&shared);
        thread::spawn(move || {
            for client in listener.incoming().flatten().take_while(|_| !own.traffic().is_closed) {
                let shared = Arc::clone(&own);
                // After an error, the client sees a closed connection.
                thread::spawn(move || shared.forward(&client, server));
            }
        });
        Self { address, shared }
    }

    pub(super) fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Delays requests for outputs that have this method, until [`Gateway::release`].
    pub(super) fn hold(&self, method: &'static str) {
        self.shared.traffic().held_method = Some(method);
    }

    /// Waits until requests for `count` objects are held.
    pub(super) fn wait_until_held(&self, count: usize) {
        wait_until(&format!("{count} held requests"), GRAPH_TIMEOUT, || {
            let held = &self.shared.traffic().held;
            ensure!(held.len() >= count, "it holds {held:?}");
            Ok(())
        });
    }

    /// Forwards the held requests, and waits until they have succeeded.
    pub(super) fn release(&self) {
        let (method, held) = {
            let mut traffic = self.shared.traffic();
            (traffic.held_method.take().expect("it holds requests"), std::mem::take(&mut traffic.held))
        };
        self.shared.released.notify_all();
        wait_until("the success of the held requests", GRAPH_TIMEOUT, || {
            let served = self.served(method);
            ensure!(held.iter().all(|path| served.contains(path)), "of {held:?}, it has served {served:?}");
            Ok(())
        });
    }

    /// The paths of the successful requests for outputs that have this method.
    pub(super) fn served(&self, method: &str) -> Vec<String> {
        let traffic = self.shared.traffic();
        let matching = traffic.served.iter().filter(|(own, path)| own == method && path.contains(FILES));
        matching.map(|(_, path)| path.clone()).collect()
    }
}

impl Drop for Gateway {
    fn drop(&mut self) {
        self.shared.traffic().is_closed = true;
        self.shared.released.notify_all();
        let _ = TcpStream::connect(self.address); // wakes the thread that is blocked in `accept`
    }
}

impl Shared {
    /// Serves one request. The server's response closes the connection.
    fn forward(&self, mut client: &TcpStream, server: SocketAddr) -> anyhow::Result<()> {
        let (head, body) = read_request(client)?;
        let mut words = head.split(' ');
        let (method, path) = words.next().zip(words.next()).context("no request line")?;
        drop(self.released.wait_timeout_while(self.traffic(), DELAY, |traffic| !traffic.is_closed));
        let fault = self.draw_fault();
        match fault {
            Some(Fault::SlowDown) => return Ok(client.write_all(SLOW_DOWN.as_bytes())?),
            Some(Fault::CutRequest) => return Ok(()),
            Some(Fault::CutResponse) | None if method == "CONNECT" => return tunnel(client, server),
            Some(Fault::CutResponse) | None => {}
        }
        let mut was_held = false;
        let is_held = |traffic: &mut Traffic| {
            let is_held = traffic.held_method == Some(method) && path.contains(FILES) && !traffic.is_closed;
            was_held |= is_held;
            traffic.held.extend(is_held.then(|| path.to_owned()));
            is_held
        };
        let traffic = self.released.wait_while(self.traffic(), is_held).unwrap_or_else(PoisonError::into_inner);
        ensure!(!traffic.is_closed, "the test has ended");
        drop(traffic);

        let request = [head.as_bytes(), b"connection: close\r\n\r\n", &body].concat();
        let mut response = if was_held { deliver(server, &request)? } else { exchange(server, &request, None)? };
        if fault.is_some() && !was_held {
            response.truncate(response.len() / 2);
        } else if response.starts_with(SUCCESS) {
            self.traffic().served.push((method.to_owned(), path.to_owned()));
        }
        Ok(client.write_all(&response)?)
    }

    fn draw_fault(&self) -> Option<Fault> {
        let percentile = self.random.lock().unwrap_or_else(PoisonError::into_inner).in_range(0..100);
        [Fault::SlowDown, Fault::SlowDown, Fault::CutRequest, Fault::CutResponse].get(percentile).copied()
    }

    fn traffic(&self) -> MutexGuard<'_, Traffic> {
        self.traffic.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn exchange(server: SocketAddr, request: &[u8], timeout: Option<Duration>) -> io::Result<Vec<u8>> {
    let mut server = TcpStream::connect(server)?;
    server.set_read_timeout(timeout)?;
    server.write_all(request)?;
    // After an error, SeaweedFS announces that it closes the connection, but can take minutes to do so.
    let mut reader = BufReader::new(&server);
    let (head, length) = read_head(&mut reader)?;
    let mut response = format!("{head}\r\n").into_bytes();
    let length = if request.starts_with(b"HEAD ") { 0 } else { length.unwrap_or(u64::MAX) };
    reader.take(length).read_to_end(&mut response)?;
    Ok(response)
}

/// Repeats a held request that the server itself fails or leaves unanswered. Its sender may be gone, and cannot.
fn deliver(server: SocketAddr, request: &[u8]) -> io::Result<Vec<u8>> {
    for _ in 1..DELIVERY_TRIES {
        match exchange(server, request, Some(DELIVERY_TIMEOUT)) {
            Ok(response) if response.starts_with(SUCCESS) => return Ok(response),
            other => println!("repeating a held request after {:?}", other.as_deref().map(String::from_utf8_lossy)),
        }
    }
    exchange(server, request, Some(DELIVERY_TIMEOUT))
}

/// Passes bytes both ways, whichever address the client has asked for.
fn tunnel(mut client: &TcpStream, server: SocketAddr) -> anyhow::Result<()> {
    let server = TcpStream::connect(server)?;
    client.write_all(b"HTTP/1.1 200 OK\r\n\r\n")?;
    let pass = |mut from: &TcpStream, mut to: &TcpStream| {
        let _ = io::copy(&mut from, &mut to); // either side may reset the connection
        let _ = to.shutdown(Shutdown::Both);
    };
    thread::scope(|scope| {
        scope.spawn(|| pass(client, &server));
        pass(&server, client);
    });
    Ok(())
}

/// Returns a request's head, without the empty line, and its body.
fn read_request(client: &TcpStream) -> io::Result<(String, Vec<u8>)> {
    let mut reader = BufReader::new(client);
    let (head, length) = read_head(&mut reader)?;
    let mut body = vec![0; usize::try_from(length.unwrap_or(0)).map_err(io::Error::other)?];
    reader.read_exact(&mut body)?;
    Ok((head, body))
}

/// Returns the head of a request or response, without the empty line, and the length that it states for the body.
fn read_head(reader: &mut impl BufRead) -> io::Result<(String, Option<u64>)> {
    let (mut head, mut length) = (String::new(), None);
    loop {
        let mut line = String::new();
        if reader.read_line(&mut line)? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        if line == "\r\n" {
            return Ok((head, length));
        }
        if let Some(value) = line.to_ascii_lowercase().strip_prefix("content-length:") {
            length = Some(value.trim().parse().map_err(io::Error::other)?);
        }
        head.push_str(&line);
    }
}

//! A proxy that delays write requests, loses their responses and delivers requests twice.

use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use antfarm_client::api::headers;
use antfarm_env::{Env, Listener, Net, Network, Stream};
use futures_util::future::BoxFuture;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::time::{sleep, timeout};

use crate::random::Random;

/// The maximum delay of a request, which is also the timeout for its response.
pub(super) const MAX_DELAY: Duration = Duration::from_secs(4);

/// The unreliable proxy. It forwards one request per connection.
#[derive(Clone)]
pub(super) struct Relay {
    env: Env,
    net: Net,
    random: Arc<Mutex<Random>>,
    /// Whether to deliver requests twice. Only requests with an idempotency key qualify, because a copy of any other
    /// request looks like a new call.
    duplicates: bool,
}

impl Relay {
    pub(super) fn new(env: Env, net: Net, seed: u64, duplicates: bool) -> Self {
        Self { env, net, random: Arc::new(Mutex::new(Random::new(seed))), duplicates }
    }

    async fn forward(self, address: String, mut client: DuplexStream, queen: Stream) -> io::Result<()> {
        let request = read_request(&mut client).await?;
        let (draw, delay) = {
            let mut random = self.random.lock().unwrap_or_else(PoisonError::into_inner);
            let draw = if request.starts_with("GET") { 0 } else { random.below(10) };
            (draw, MAX_DELAY * u32::try_from(1 + random.below(100)).expect("it is small") / 100)
        };
        let response = if (4..7).contains(&draw) {
            drop(queen);
            sleep(delay).await;
            exchange(self.net.connect(&address).await?, &request).await
        } else {
            exchange(queen, &request).await
        };
        if draw != 7 {
            let _ = client.write_all(&response.unwrap_or_default()).await; // the caller may have given up
        }
        drop(client);
        if draw > 7 && self.duplicates && request.contains(headers::IDEMPOTENCY_KEY) {
            sleep(delay).await;
            exchange(self.net.connect(&address).await?, &request).await?;
        }
        Ok(())
    }
}

impl Network for Relay {
    fn connect<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Stream>> {
        Box::pin(async move {
            let (queen, (near, far)) = (self.net.connect(address).await?, tokio::io::duplex(64 << 10));
            let forwarding = self.clone().forward(address.to_owned(), far, queen);
            self.env.spawn(async move { drop(forwarding.await) }); // the caller sees a closed connection
            Ok(Box::new(near) as Stream)
        })
    }

    fn listen<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        Box::pin(async { Err(io::ErrorKind::Unsupported.into()) })
    }
}

/// Sends a request, and reads until the connection closes.
pub(super) async fn exchange(mut stream: Stream, request: &str) -> io::Result<Vec<u8>> {
    stream.write_all(request.as_bytes()).await?;
    let mut response = Vec::new();
    timeout(MAX_DELAY, stream.read_to_end(&mut response)).await??;
    Ok(response)
}

/// Reads one HTTP request, and adds `connection: close` to it.
async fn read_request(stream: &mut DuplexStream) -> io::Result<String> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head.push(char::from(stream.read_u8().await?));
    }
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    stream.read_exact(&mut body).await?;
    Ok(head.replacen("\r\n", "\r\nconnection: close\r\n", 1) + &String::from_utf8_lossy(&body))
}

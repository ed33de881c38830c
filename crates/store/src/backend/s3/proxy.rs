//! Reaches the store through an HTTP proxy.

use std::io;

use antfarm_env::{Listener, Network, Stream, TcpNetwork};
use futures_util::future::BoxFuture;
use http::Uri;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::backend::adapter::is_transient_status;

const MAX_HEAD_BYTES: usize = 16 << 10;

/// As a network, it opens tunnels with `CONNECT`, in which TLS ends at the store.
#[derive(Debug, Clone)]
pub(super) struct Proxy {
    pub(super) address: String,
    /// The host of the store's endpoint, if one is set.
    store: Option<String>,
}

impl Proxy {
    /// `None` if `url` has no host.
    pub(super) fn new(url: &str, store: Option<String>) -> Option<Self> {
        let uri: Uri = url.parse().ok()?;
        Some(Self { address: format!("{}:{}", uri.host()?, uri.port_u16().unwrap_or(80)), store })
    }

    /// Whether a request in plain HTTP goes to the proxy. Those for credentials are to local addresses, and must not.
    pub(super) fn forwards(&self, uri: &Uri) -> bool {
        uri.host().zip(self.store.as_deref()).is_some_and(|(host, store)| host.eq_ignore_ascii_case(store))
    }

    async fn tunnel(&self, to: &str) -> io::Result<Stream> {
        let mut stream = TcpNetwork.connect(&self.address).await?;
        stream.write_all(format!("CONNECT {to} HTTP/1.1\r\nhost: {to}\r\n\r\n").as_bytes()).await?;
        // What follows the head belongs to the tunnel, so this must not read ahead.
        let mut head = Vec::new();
        while !head.ends_with(b"\r\n\r\n") && head.len() < MAX_HEAD_BYTES {
            head.push(stream.read_u8().await?);
        }
        let head = String::from_utf8_lossy(&head);
        let status = head.lines().next().and_then(|line| line.split_once(' ')).map_or("", |(_, status)| status);
        // The client repeats a request whose connection was aborted.
        let kind = if is_transient_status(status) { io::ErrorKind::ConnectionAborted } else { io::ErrorKind::Other };
        if status.starts_with('2') { Ok(stream) } else { Err(io::Error::new(kind, format!("it returned {status}"))) }
    }
}

impl Network for Proxy {
    fn connect<'a>(&'a self, to: &'a str) -> BoxFuture<'a, io::Result<Stream>> {
        let named = |error: io::Error| io::Error::new(error.kind(), format!("the proxy {}: {error}", self.address));
        Box::pin(async move { self.tunnel(to).await.map_err(named) })
    }

    fn listen<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        Box::pin(async { Err(io::ErrorKind::Unsupported.into()) })
    }
}

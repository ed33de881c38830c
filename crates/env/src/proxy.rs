//! Opens connections through an HTTP proxy.

use std::io;
use std::net::Ipv6Addr;

use futures_util::future::BoxFuture;
use http::Uri;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::{Listener, Net, Network, Stream};

const MAX_HEAD_BYTES: usize = 16 << 10;

/// As a network, it opens tunnels with `CONNECT`, in which TLS ends at the server.
#[derive(Debug, Clone)]
pub struct HttpProxy {
    /// The proxy's `host:port`.
    pub address: String,
    /// The network that reaches it.
    pub net: Net,
}

/// Whether a request may succeed if it is repeated. `status` begins with the HTTP status code.
pub fn is_transient_status(status: &str) -> bool {
    matches!(status.get(..3), Some("408" | "429" | "500" | "502" | "503" | "504"))
}

/// Whether a URL's host is a name or an IP address. `Uri` also accepts commas, quotes and other punctuation.
pub fn is_valid_host(host: &str) -> bool {
    let is_name = host.starts_with(|c: char| c.is_ascii_alphanumeric())
        && host.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_'));
    is_name || host.trim_matches(['[', ']']).parse::<Ipv6Addr>().is_ok()
}

impl HttpProxy {
    /// The `host:port` of a proxy's URL.
    ///
    /// # Errors
    /// If the URL has another form. The message omits the URL, which may contain a password.
    pub fn address_of(url: &str) -> Result<String, &'static str> {
        let address = || {
            let uri: Uri = url.parse().ok()?;
            let (authority, host) = (uri.authority()?, uri.host().filter(|host| is_valid_host(host))?);
            let port = if authority.as_str() == host { 80 } else { authority.port_u16()? };
            let is_bare = uri.scheme_str() == Some("http") && uri.path() == "/" && !url.contains(['@', '?', '#']);
            is_bare.then(|| format!("{host}:{port}"))
        };
        address().ok_or("proxy must be http://HOST[:PORT], without a user name")
    }

    async fn tunnel(&self, to: &str) -> io::Result<Stream> {
        let mut stream = self.net.connect(&self.address).await?;
        stream.write_all(format!("CONNECT {to} HTTP/1.1\r\nhost: {to}\r\n\r\n").as_bytes()).await?;
        // What follows the head belongs to the tunnel, so this must not read ahead.
        let mut head = Vec::new();
        while !head.ends_with(b"\r\n\r\n") && head.len() < MAX_HEAD_BYTES {
            head.push(stream.read_u8().await?);
        }
        let head = String::from_utf8_lossy(&head);
        let status = head.lines().next().and_then(|line| line.split_once(' ')).map_or("", |(_, status)| status);
        // A client repeats a request whose connection was aborted.
        let kind = if is_transient_status(status) { io::ErrorKind::ConnectionAborted } else { io::ErrorKind::Other };
        if status.starts_with('2') { Ok(stream) } else { Err(io::Error::new(kind, format!("it returned {status}"))) }
    }
}

impl Network for HttpProxy {
    fn connect<'a>(&'a self, to: &'a str) -> BoxFuture<'a, io::Result<Stream>> {
        let named = |error: io::Error| io::Error::new(error.kind(), format!("the proxy {}: {error}", self.address));
        Box::pin(async move { self.tunnel(to).await.map_err(named) })
    }

    fn listen<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        Box::pin(async { Err(io::ErrorKind::Unsupported.into()) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_url_of_a_proxy_has_only_a_host_and_a_port() {
        for (url, address) in [("http://p.test", "p.test:80"), ("http://[::1]:3128/", "[::1]:3128")] {
            assert_eq!(HttpProxy::address_of(url).as_deref(), Ok(address));
        }
        let bad_hosts = ["http://:1", "http://a,b:1", "http://$PROXY", "http://[p]:1"];
        let others = ["p:80", "https://p", "http://me:hush@p:80", "http://p:99999", "http://p/x", "http://p?"];
        for url in bad_hosts.into_iter().chain(others) {
            assert!(HttpProxy::address_of(url).is_err(), "{url}");
        }
    }
}

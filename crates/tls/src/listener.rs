//! Accepts TLS connections, and logs the reason for refused connections.

use std::collections::BTreeSet;
use std::io::{self, Cursor};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use antfarm_env::{Handshake, Listener, Peer, Stream};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{Instant, timeout};
use tokio_rustls::TlsAcceptor;

use crate::client_verifier::claims_identity;
use crate::error::{Refusal, map_rustls_error};
use crate::network::Pending;
use crate::stream::{PeerCheck, VerifiedStream};
use crate::{Tls, is_refusal};

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a refused peer has to read the error before the socket is closed. Closing a socket with unread data would
/// reset the connection and lose the error.
const LINGER: Duration = Duration::from_secs(1);

/// The first byte of a TLS handshake record. No HTTP request starts with this byte. Neither does a Raft hello, whose
/// first byte is its length, which exceeds 22.
const HANDSHAKE_RECORD: u8 = 22;

/// Each combination of host and refusal cause is logged once per period, up to `MAX_LOGGED` combinations.
const LOG_PERIOD: Duration = Duration::from_secs(30);
const MAX_LOGGED: usize = 64;

const USE_HTTPS: &str = r#"{"type":"urn:antfarm:problem:bad-request","title":"The request is malformed","status":400,"detail":"this queen requires TLS: use an https:// address and the cluster's CA, as its client.env does"}"#;

pub(crate) struct TlsListener {
    inner: Box<dyn Listener>,
    acceptor: Arc<Acceptor>,
}

struct Acceptor {
    tls: Tls,
    allow_plaintext: bool,
    local_address: String,
    /// The start of the current log period, and the hosts and causes logged during that period.
    logged: Mutex<(Instant, BTreeSet<String>)>,
}

impl TlsListener {
    pub(crate) fn new(inner: Box<dyn Listener>, tls: Tls, allow_plaintext: bool) -> Self {
        let (local_address, logged) = (inner.local_address(), Mutex::new((Instant::now(), BTreeSet::new())));
        Self { inner, acceptor: Arc::new(Acceptor { tls, allow_plaintext, local_address, logged }) }
    }
}

impl Listener for TlsListener {
    fn accept(&mut self) -> Pending<'_, (Stream, String)> {
        Box::pin(async move { self.accept_peer().await?.await.map(|(stream, peer)| (stream, peer.address)) })
    }

    fn accept_peer(&mut self) -> Pending<'_, Handshake> {
        Box::pin(async move {
            let (stream, address) = self.inner.accept().await?;
            let acceptor = self.acceptor.clone();
            Ok(Box::pin(async move { timeout(HANDSHAKE_TIMEOUT, acceptor.accept(stream, address)).await? })
                as Handshake)
        })
    }

    fn local_address(&self) -> String {
        self.inner.local_address()
    }
}

impl Acceptor {
    async fn accept(&self, mut stream: Stream, address: String) -> io::Result<(Stream, Peer)> {
        let mut first = Vec::with_capacity(4 << 10);
        if stream.read_buf(&mut first).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let is_tls = first[0] == HANDSHAKE_RECORD;
        if !is_tls && !self.allow_plaintext {
            if first.windows(8).any(|window| window == b" HTTP/1.") {
                let head = "HTTP/1.1 400 Bad Request\r\ncontent-type: application/problem+json\r\nconnection: close";
                let response = format!("{head}\r\ncontent-length: {}\r\n\r\n{USE_HTTPS}", USE_HTTPS.len());
                stream.write_all(response.as_bytes()).await?;
            }
            return Err(self.refuse(stream, &address, Refusal::Plaintext.into()).await);
        }
        let (reader, writer) = tokio::io::split(stream);
        let stream: Stream = Box::new(tokio::io::join(Cursor::new(first).chain(reader), writer));
        if !is_tls {
            return Ok((stream, Peer::plaintext(address)));
        }
        let used = self.tls.credentials_with_revision();
        let acceptor = TlsAcceptor::from(used.1.server.clone());
        let stream = match acceptor.accept(stream).into_fallible().await {
            Ok(stream) => stream,
            Err((error, stream)) => return Err(self.refuse(stream, &address, map_rustls_error(error)).await),
        };
        let chain = stream.get_ref().1.peer_certificates().filter(|chain| chain.first().is_some_and(claims_identity));
        let identity = match chain.map(|chain| self.tls.identify(chain)).transpose() {
            Ok(identity) => identity,
            Err(refusal) => return Err(self.refuse(Box::new(stream), &address, refusal.into()).await),
        };
        let check = chain.map(|chain| PeerCheck::new(self.tls.clone(), used, chain, None));
        Ok((Box::new(VerifiedStream { stream: stream.into(), check }), Peer { address, identity, encrypted: true }))
    }

    /// Logs a refusal, closes the connection, and returns the error.
    async fn refuse(&self, mut stream: Stream, from: &str, error: io::Error) -> io::Error {
        let host = from.rsplit_once(':').map_or(from, |(host, _)| host);
        if is_refusal(&error) && self.should_log(format!("{host} {error}")) {
            tracing::warn!(from, to = self.local_address, %error, "refused a connection");
        }
        let drain = async {
            stream.shutdown().await?;
            tokio::io::copy(&mut stream, &mut tokio::io::sink()).await
        };
        let _ = timeout(LINGER, drain).await; // the connection is closed either way
        error
    }

    fn should_log(&self, key: String) -> bool {
        let (since, logged) = &mut *self.logged.lock().unwrap_or_else(PoisonError::into_inner);
        if since.elapsed() > LOG_PERIOD {
            (*since, *logged) = (Instant::now(), BTreeSet::new());
        }
        logged.len() < MAX_LOGGED && logged.insert(key)
    }
}

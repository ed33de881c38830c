//! An established TLS connection, which ends when its peer's certificate stops being valid.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use antfarm_env::{Identity, Stream};
use rustls::pki_types::{CertificateDer, ServerName};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::credentials::Credentials;
use crate::error::{Refusal, map_rustls_error};
use crate::{Certificate, Tls, Validity};

pub(crate) struct VerifiedStream {
    pub(crate) stream: tokio_rustls::TlsStream<Stream>,
    /// Verifies the peer's certificate again when needed. `None` if the peer has no certificate, or this end is an API
    /// client.
    pub(crate) check: Option<PeerCheck>,
}

/// Verifies a peer's certificate chain again after the credentials are reloaded, and when the chain expires.
pub(crate) struct PeerCheck {
    tls: Tls,
    chain: Vec<CertificateDer<'static>>,
    /// The server name that this end connected to. `None` for an accepted connection.
    server: Option<ServerName<'static>>,
    revision: u64,
    not_after: i64,
    /// The credentials that the handshake used.
    used: Arc<Credentials>,
    forager: Option<Arc<(String, Validity)>>,
}

impl PeerCheck {
    /// Creates the check for a completed handshake. Pass the result of [`Tls::credentials_with_revision`] from before
    /// the handshake.
    pub(crate) fn new(
        tls: Tls,
        (revision, used): (u64, Arc<Credentials>),
        chain: &[CertificateDer<'static>],
        server: Option<ServerName<'static>>,
    ) -> Self {
        let parsed: Vec<_> = chain.iter().filter_map(|der| Certificate::from_der(der)).collect();
        let not_after = parsed.iter().map(|certificate| certificate.validity.not_after).min().unwrap_or(i64::MAX);
        let forager = parsed.into_iter().next().and_then(|own| match own.subject?.identity {
            Identity::Forager(name) => Some(tls.track(name, own.validity)),
            Identity::Queen(_) => None,
        });
        Self { tls, chain: chain.to_vec(), server, revision, not_after, used, forager }
    }

    fn run(&mut self) -> io::Result<()> {
        let revision = self.tls.revision();
        if revision == self.revision && self.tls.checked_at() <= self.not_after {
            return Ok(());
        }
        let current = self.tls.credentials();
        if matches!(current.subject.identity, Identity::Forager(_)) && current.certificate != self.used.certificate {
            return Err(io::Error::new(io::ErrorKind::ConnectionAborted, "reconnecting with the renewed certificate"));
        }
        if let Err(error) = current.verify(&self.chain, self.server.as_ref()) {
            let refusal = Refusal::Protocol(error);
            let peer = self.tls.identify(&self.chain).ok().map(tracing::field::display);
            tracing::warn!(peer, error = %refusal, "closing a connection; the peer must reconnect with a valid certificate");
            if let Some(forager) = self.forager.take() {
                self.tls.keep_if_expired(forager);
            }
            return Err(refusal.into());
        }
        // Verification can succeed although the chain holds an expired certificate, if that certificate is not needed.
        // Advance `not_after` to the current time, so that the check is not repeated at once.
        (self.revision, self.not_after) = (revision, self.not_after.max(self.tls.checked_at()));
        Ok(())
    }
}

impl AsyncRead for VerifiedStream {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if let Some(check) = &mut self.check {
            check.run()?;
        }
        match Pin::new(&mut self.stream).poll_read(cx, buf) {
            // Treat a missing `close_notify` as a normal end of stream, because a killed peer sends none. All our
            // protocols frame their messages, so they detect truncation.
            Poll::Ready(Err(error)) if error.kind() == io::ErrorKind::UnexpectedEof => Poll::Ready(Ok(())),
            read @ (Poll::Ready(_) | Poll::Pending) => read.map_err(map_rustls_error),
        }
    }
}

impl AsyncWrite for VerifiedStream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

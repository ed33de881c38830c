//! A network that wraps the connections of a queen or forager in TLS.

use std::io;
use std::pin::Pin;
use std::sync::Arc;

use antfarm_env::{Identity, Listener, Net, Network, Stream};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use crate::Tls;
use crate::error::{Refusal, map_rustls_error, refusal};
use crate::listener::TlsListener;
use crate::stream::{PeerCheck, VerifiedStream};

pub(crate) type Pending<'a, T> = Pin<Box<dyn Future<Output = io::Result<T>> + Send + 'a>>;

pub(crate) struct TlsNetwork {
    pub(crate) tls: Tls,
    pub(crate) inner: Net,
    pub(crate) allow_plaintext: bool,
}

impl Network for TlsNetwork {
    fn connect<'a>(&'a self, address: &'a str) -> Pending<'a, Stream> {
        Box::pin(async move {
            let (used, name) = (self.tls.credentials_with_revision(), server_name(address)?);
            let stream = self.inner.connect(address).await?;
            let stream = match handshake(used.1.client.clone(), name.clone(), stream).await {
                Err(error) if self.allow_plaintext && lacks_tls(&error) => return self.inner.connect(address).await,
                stream => stream?,
            };
            let chain = stream.get_ref().1.peer_certificates().unwrap_or_default();
            if let forager @ Identity::Forager(_) = self.tls.identify(chain)? {
                return Err(Refusal::NotAQueen(forager).into());
            }
            let check = Some(PeerCheck::new(self.tls.clone(), used, chain, Some(name)));
            Ok(Box::new(VerifiedStream { stream: stream.into(), check }) as Stream)
        })
    }

    fn listen<'a>(&'a self, address: &'a str) -> Pending<'a, Box<dyn Listener>> {
        Box::pin(async move {
            let inner = self.inner.listen(address).await?;
            Ok(Box::new(TlsListener::new(inner, self.tls.clone(), self.allow_plaintext)) as Box<dyn Listener>)
        })
    }
}

pub(crate) async fn handshake(
    config: Arc<ClientConfig>,
    name: ServerName<'static>,
    stream: Stream,
) -> io::Result<TlsStream<Stream>> {
    TlsConnector::from(config).connect(name, stream).await.map_err(map_rustls_error)
}

/// Extracts the TLS server name from `host:port`.
pub(crate) fn server_name(address: &str) -> io::Result<ServerName<'static>> {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']);
    let invalid = |_| io::Error::new(io::ErrorKind::InvalidInput, format!("{host:?} is not a DNS name or IP address"));
    ServerName::try_from(host.to_owned()).map_err(invalid)
}

/// Whether a failed handshake suggests that the server has no TLS. A plaintext HTTP port responds with an error page,
/// and a plaintext Raft port closes the connection.
fn lacks_tls(error: &io::Error) -> bool {
    refusal(error).is_none_or(|refusal| matches!(refusal, Refusal::Protocol(rustls::Error::InvalidMessage(_))))
}

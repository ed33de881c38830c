//! Opens a byte stream to a queen, directly or in a tunnel through a proxy or another queen.
//!
//! A tunnel is a WebSocket whose binary messages carry the bytes of a direct connection, including its TLS handshake.
//! The queen therefore sees the forager's certificate even if the proxy ends TLS.

use std::io;
use std::sync::{Mutex, PoisonError};

use antfarm_env::tunnel::{CHUNK_BYTES, carry};
use antfarm_env::{Env, Identity, Listener, Net, Network, Stream};
use antfarm_model::{Name, base_url};
use antfarm_protocol::headers::TUNNEL_END;
use antfarm_tls::{LoadError, Tls, Trust, is_refusal};
use futures_util::future::BoxFuture;
use tokio_tungstenite::client_async_with_config;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;

use super::socket::ConnectError;
use crate::config::{ForagerConfig, ForagerOptions, ForagerProxy, QueenAddress};

/// How this forager reaches queens.
pub(crate) struct Dialer {
    /// The network to the configured addresses.
    net: Net,
    /// The credentials to use inside tunnels.
    credentials: Credentials,
    uses_proxy: bool,
}

enum Credentials {
    Plaintext,
    /// A drill's canary verifies the queen, but has no certificate.
    Canary(Trust),
    Certified(Tls),
}

impl Dialer {
    /// Loads the configured TLS files.
    pub(crate) fn new(
        env: &Env,
        net: Net,
        config: &ForagerConfig,
        options: &ForagerOptions,
    ) -> Result<Self, LoadError> {
        let credentials = match (&options.tls, options.tls_files()) {
            (None, _) => Credentials::Plaintext,
            (Some(tls), None) => Credentials::Canary(Trust::load(tls.ca.as_deref())?),
            (Some(_), Some(files)) => {
                let identity = Identity::Forager(config.name.to_string());
                Credentials::Certified(Tls::start(env, files, config.cluster_id.as_ref().map(Name::as_str), &identity)?)
            }
        };
        let has_path = config.queens.iter().any(|queen| ForagerProxy::is_implied_by(queen.as_str()));
        let implied = has_path.then(|| ForagerProxy { ca: None, https: options.tls.is_some() });
        let Some(proxy) = options.proxy.clone().or(implied) else {
            return Ok(Self { net: credentials.network(net), credentials, uses_proxy: false });
        };
        let ca = proxy.ca.or_else(|| options.tls.as_ref()?.ca.clone());
        let net = if proxy.https { Trust::load_external(ca.as_deref())?.network(net) } else { net };
        Ok(Self { net, credentials, uses_proxy: true })
    }

    pub(crate) fn uses_proxy(&self) -> bool {
        self.uses_proxy
    }

    /// Whether `address` names a tunnel at a queen, as opposed to a direct connection or a configured proxy.
    pub(super) fn is_relay(&self, address: &QueenAddress) -> bool {
        !self.uses_proxy && address.proxy_and_member().0 != address.as_str()
    }

    /// Returns the stream, and the address of the queen at its end.
    pub(super) async fn connect(
        &self,
        address: &QueenAddress,
        env: &Env,
    ) -> Result<(Stream, QueenAddress), ConnectError> {
        if !self.uses_proxy && !self.is_relay(address) {
            return Ok((self.net.connect(address.as_str()).await?, address.clone()));
        }
        let (proxy, member) = address.proxy_and_member();
        let (authority, path) = base_url::split(proxy);
        let url = format!("ws://{}{path}/v1/forager/tunnel/{member}", base_url::host_header(proxy));
        let config = WebSocketConfig::default().read_buffer_size(CHUNK_BYTES);
        let config = config.max_message_size(Some(CHUNK_BYTES)).max_frame_size(Some(CHUNK_BYTES));
        let failed = |error| if is_refusal(&error) { ConnectError::ProxyTls(error) } else { error.into() };
        let stream = self.net.connect(authority).await.map_err(failed)?;
        let (socket, response) = Box::pin(client_async_with_config(url, stream, Some(config))).await?;
        // The header need not be trusted: the certificate must also belong to a queen of this cluster.
        let end = response.headers().get(TUNNEL_END).and_then(|end| end.to_str().ok()?.parse().ok());
        let end: QueenAddress = end.ok_or(ConnectError::NoTunnelEnd)?;
        let (inner, outer) = tokio::io::duplex(CHUNK_BYTES);
        env.spawn(carry(socket, outer, |message| if let Message::Binary(bytes) = message { bytes } else { &[] }));
        let net = self.credentials.network(Net::new(OpenTunnel(Mutex::new(Some(Box::new(inner))))));
        Ok((net.connect(end.as_str()).await?, end))
    }
}

impl Credentials {
    fn network(&self, net: Net) -> Net {
        match self {
            Self::Plaintext => net,
            Self::Canary(trust) => trust.network(net),
            Self::Certified(tls) => tls.network(net, false),
        }
    }
}

/// A network whose only connection is an open tunnel.
struct OpenTunnel(Mutex<Option<Stream>>);

impl Network for OpenTunnel {
    fn connect<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<Stream>> {
        let stream = self.0.lock().unwrap_or_else(PoisonError::into_inner).take();
        Box::pin(async { Ok(stream.ok_or(io::ErrorKind::NotConnected)?) })
    }

    fn listen<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        Box::pin(async { Err(io::ErrorKind::Unsupported.into()) })
    }
}

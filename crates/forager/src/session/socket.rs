//! Opens a WebSocket to a queen.

use std::io;

use antfarm_env::Stream;
use antfarm_model::ProtocolLevel;
use antfarm_protocol::{Codec, headers};
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::http::HeaderValue;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::tungstenite::{self};
use tokio_tungstenite::{WebSocketStream, client_async_with_config};

use crate::cluster_identity::ClusterIdentity;
use crate::config::QueenAddress;
use crate::session::Context;
use crate::session::watchdog::Watchdog;

/// A WebSocket on a stream of the environment's network.
pub(super) type Socket = WebSocketStream<Stream>;

/// The path of the queen's forager endpoint.
const PATH: &str = "/v1/forager";

/// The capacity of the WebSocket's write buffer beyond one maximum-size frame.
const WRITE_BUFFER_BYTES: usize = 128 << 10;

/// Frames that are sent together share a write, up to this size.
const JOINED_WRITE_BYTES: usize = 16 << 10;

/// The read size. It is small because each read first zeroes this many bytes, however few arrive.
const READ_BUFFER_BYTES: usize = 16 << 10;

/// Why a connection could not be opened.
#[derive(Debug, thiserror::Error)]
pub(super) enum ConnectError {
    /// The connection failed before the WebSocket handshake.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The TLS handshake with the proxy failed, not the one with the queen inside the tunnel.
    #[error("{0}; check the proxy's certificate and `proxy.ca`")]
    ProxyTls(io::Error),
    /// The WebSocket handshake failed.
    #[error(transparent)]
    WebSocket(Box<tungstenite::Error>),
    /// The queen refused the upgrade for this reason.
    #[error("the queen refused the connection: {0}")]
    Refused(String),
    /// The response to a request for a tunnel lacks the queen's address.
    #[error("the response has no valid {} header; the proxy must pass it on", headers::TUNNEL_END)]
    NoTunnelEnd,
}

impl From<tungstenite::Error> for ConnectError {
    fn from(error: tungstenite::Error) -> Self {
        detail(&error).map_or_else(|| Self::WebSocket(Box::new(error)), Self::Refused)
    }
}

/// An open WebSocket, with the cluster identity and protocol level from its handshake.
pub(super) struct Connection {
    pub(super) socket: Socket,
    pub(super) cluster: ClusterIdentity,
    pub(super) level: ProtocolLevel,
    pub(super) watchdog: Watchdog,
    /// Whether another queen relays it.
    pub(super) is_relayed: bool,
}

/// Connects with the binary subprotocol.
pub(super) async fn connect(address: &QueenAddress, context: &Context) -> Result<Connection, ConnectError> {
    open(address, context, None).await
}

/// Like [`connect`], but fails on a path that loses large packets, where the session would only stall again.
pub(super) async fn connect_padded(address: &QueenAddress, context: &Context) -> Result<Connection, ConnectError> {
    let padding = HeaderValue::from_bytes(&[b'x'; antfarm_env::PROBE_BYTES]).ok();
    open(address, context, padding.filter(|_| !context.dialer.uses_proxy())).await
}

async fn open(
    address: &QueenAddress,
    context: &Context,
    padding: Option<HeaderValue>,
) -> Result<Connection, ConnectError> {
    let (frame_bytes, watchdog) = (context.frame_bytes, Watchdog::default());
    let is_relayed = context.dialer.is_relay(address);
    let (stream, address) = context.dialer.connect(address, &context.env).await?;
    let stream = watchdog.watch(stream);
    let mut request = format!("ws://{address}{PATH}").into_client_request()?;
    let subprotocol = HeaderValue::from_static(Codec::Binary.subprotocol());
    request.headers_mut().insert("Sec-WebSocket-Protocol", subprotocol);
    request.headers_mut().insert(headers::BINDS, HeaderValue::from_static("1"));
    request.headers_mut().insert(headers::LEVEL, context.level.0.into());
    request.headers_mut().insert(headers::VERSION, HeaderValue::from_static(env!("CARGO_PKG_VERSION")));
    if let Some(padding) = padding {
        request.headers_mut().insert(headers::PADDING, padding);
    }
    if is_relayed {
        request.headers_mut().insert(headers::RELAYED, HeaderValue::from_static("1"));
    }
    if let Some(Ok(uid)) = context.refused.borrow().as_ref().map(|uid| HeaderValue::from_str(uid.as_str())) {
        request.headers_mut().insert(headers::REFUSES, uid);
    }
    if let Some(Ok(bearer)) =
        context.canary_token.as_ref().map(|token| HeaderValue::try_from(format!("Bearer {}", token.expose())))
    {
        request.headers_mut().insert("Authorization", bearer);
    }
    let config = WebSocketConfig::default()
        .max_message_size(Some(frame_bytes))
        .max_frame_size(Some(frame_bytes))
        .read_buffer_size(READ_BUFFER_BYTES)
        .write_buffer_size(JOINED_WRITE_BYTES)
        .max_write_buffer_size(frame_bytes + WRITE_BUFFER_BYTES);
    let (socket, response) = client_async_with_config(request, stream, Some(config)).await?;
    let level = context.level.negotiate(response.headers().get(headers::LEVEL).and_then(|level| level.to_str().ok()));
    Ok(Connection { socket, cluster: ClusterIdentity::from_headers(response.headers()), level, watchdog, is_relayed })
}

/// The `detail` of the problem document with which a queen refused an upgrade.
fn detail(error: &tungstenite::Error) -> Option<String> {
    #[derive(serde::Deserialize)]
    struct Problem {
        detail: String,
    }
    let tungstenite::Error::Http(response) = error else { return None };
    serde_json::from_slice::<Problem>(response.body().as_ref()?).ok().map(|problem| problem.detail)
}

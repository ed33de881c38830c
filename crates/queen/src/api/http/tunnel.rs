//! Carries a forager's connection through an HTTP proxy to the queen of its choice.
//!
//! ```text
//! forager ── WebSocket ── proxy ── any queen ── the chosen queen
//!    └──────── TLS with both certificates, then the session ───┘
//! ```
//!
//! The proxy and the relaying queen only pass bytes on, so neither is trusted with the forager's identity. A tunnel needs
//! no credentials, and leads only to the session route.

use std::io;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use antfarm_env::tunnel::{CHUNK_BYTES, carry};
use antfarm_env::{Listener, Net, Network, Peer, Stream};
use antfarm_model::MemberId;
use antfarm_protocol::headers::TUNNEL_END;
use axum::Extension;
use axum::body::Body;
use axum::extract::ws::{Message, WebSocketUpgrade};
use axum::extract::{FromRequest, Path, Request};
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use futures_util::future::BoxFuture;
use hyper::upgrade::{self, OnUpgrade};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::forward::FORWARDED;
use super::handler::Handler;
use super::problem::Problem;
use crate::api::Api;
use crate::peers::readdressed;
use crate::shared::Shared;

/// Maximum number of tunnels that wait for the server to accept them. Further ones are closed.
const BACKLOG: usize = 1_024;

/// Base timeout for opening a tunnel at another queen. It is extended by the measured network latency.
const RELAY_TIMEOUT: Duration = Duration::from_secs(1);

/// A relay ends after this long without traffic, plus `SILENT_HEARTBEATS`. The ends normally close it much earlier.
const SILENCE: Duration = Duration::from_mins(1);
const SILENT_HEARTBEATS: u32 = 10;

/// Hands the tunnels that end at this queen to the server, each with its peer's address.
#[derive(Clone)]
pub(super) struct Ends(mpsc::Sender<(Stream, String)>);

/// A listener for the tunnels that end at this queen. It makes the same TLS handshake as the HTTP port.
pub(super) async fn listen(shared: &Shared) -> (Ends, Box<dyn Listener>) {
    let (sender, receiver) = mpsc::channel(BACKLOG);
    let mut net = Net::new(TunnelNetwork(Mutex::new(Some(TunnelListener(receiver)))));
    if let Some(tls) = &shared.tls {
        net = tls.network(net, shared.options.tls_allow_plaintext);
    }
    (Ends(sender), net.listen("").await.expect("this is its first listener"))
}

/// The handler of the route that opens a tunnel.
pub(super) fn handler(ends: Ends) -> Handler {
    Handler::new(open).within(move |api, mut request, next| {
        request.extensions_mut().insert(ends.clone());
        next.run(api, request)
    })
}

/// Opens a tunnel. An unknown member stands for this queen, so that a forager with an outdated list learns the new one.
pub(super) async fn open(
    api: Api,
    Path(member): Path<String>,
    Extension(ends): Extension<Ends>,
    Extension(peer): Extension<Peer>,
    request: Request,
) -> Response {
    let config = &api.shared.config;
    if let Ok(member) = member.parse().map(MemberId)
        && member != config.id
        && !request.headers().contains_key(FORWARDED)
        && let Some(address) = api.http_address(member)
    {
        return relay(&api, member, &address, request).await.into_response();
    }
    let upgrade = match WebSocketUpgrade::from_request(request, &()).await {
        Ok(upgrade) => upgrade.read_buffer_size(CHUNK_BYTES).max_message_size(CHUNK_BYTES).max_frame_size(CHUNK_BYTES),
        Err(rejection) => return rejection.into_response(),
    };
    let env = api.shared.env.clone();
    let response = upgrade.on_upgrade(async move |socket| {
        let (inner, outer) = tokio::io::duplex(CHUNK_BYTES);
        if ends.0.try_send((Box::new(inner), peer.address)).is_ok() {
            env.spawn(carry(socket, outer, |message| if let Message::Binary(bytes) = message { bytes } else { &[] }));
        }
    });
    let own = api.http_address(config.id).unwrap_or_else(|| config.advertised_http().to_owned());
    ([(TUNNEL_END, own)], response).into_response()
}

/// Passes the upgrade request to another member, and then joins both connections.
async fn relay(api: &Api, member: MemberId, address: &str, mut request: Request) -> Result<Response, Problem> {
    let shared = &api.shared;
    let permit = api.relays.clone().try_acquire_owned();
    let permit =
        permit.map_err(|_| Problem::overloaded("this queen relays too many tunnels: raise limits.connections"))?;
    let protocol = request.headers().get(header::UPGRADE).cloned();
    let protocol =
        protocol.ok_or_else(|| Problem::bad_request("the Upgrade header is missing; a proxy must pass it on"))?;
    let near = upgrade::on(&mut request);
    let exchange = async {
        let mut request = readdressed(request.map(|_| Body::empty()), address)?;
        let headers = request.headers_mut();
        headers.remove(header::CONTENT_LENGTH);
        headers.insert(FORWARDED, shared.config.id.0.into());
        headers.insert(header::CONNECTION, HeaderValue::from_static("upgrade"));
        headers.insert(header::UPGRADE, protocol);
        shared.connect_to(address).await?.send_request(request).await.ok()
    };
    let response = tokio::select! {
        biased;
        response = exchange => response,
        () = shared.replica.peer_timeout(member, RELAY_TIMEOUT) => None,
    };
    let unreachable = || Problem::not_ready(format!("queen {} cannot reach queen {member}", shared.config.id));
    let mut response = response.ok_or_else(unreachable)?;
    if response.status() == StatusCode::SWITCHING_PROTOCOLS {
        let far = upgrade::on(&mut response);
        let silence = SILENCE + shared.settings.current().policy.heartbeat.to_std() * SILENT_HEARTBEATS;
        shared.env.spawn(async move {
            join(near, far, silence).await;
            drop(permit);
        });
    }
    Ok(response.map(Body::new))
}

async fn join(near: OnUpgrade, far: OnUpgrade, silence: Duration) {
    let (Ok(near), Ok(far)) = (near.await, far.await) else { return };
    let [near, far] = [near, far].map(|upgraded| tokio::io::split(TokioIo::new(upgraded)));
    tokio::select! {
        biased;
        _ = copy(near.0, far.1, silence) => {}
        _ = copy(far.0, near.1, silence) => {}
    }
}

async fn copy(mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin, silence: Duration) -> io::Result<()> {
    let mut buffer = vec![0; CHUNK_BYTES];
    while let length @ 1.. = timeout(silence, from.read(&mut buffer)).await?? {
        to.write_all(&buffer[..length]).await?;
        to.flush().await?;
    }
    Ok(())
}

struct TunnelNetwork(Mutex<Option<TunnelListener>>);

impl Network for TunnelNetwork {
    fn connect<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<Stream>> {
        Box::pin(async { Err(io::ErrorKind::Unsupported.into()) })
    }

    fn listen<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        let listener = self.0.lock().unwrap_or_else(PoisonError::into_inner).take();
        Box::pin(async { Ok(Box::new(listener.ok_or(io::ErrorKind::AddrInUse)?) as Box<dyn Listener>) })
    }
}

struct TunnelListener(mpsc::Receiver<(Stream, String)>);

impl Listener for TunnelListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(Stream, String)>> {
        Box::pin(async { Ok(self.0.recv().await.ok_or(io::ErrorKind::BrokenPipe)?) })
    }

    fn local_address(&self) -> String {
        "tunnel".to_owned()
    }
}

//! The HTTP/1.1 server. It limits the number of connections, their buffers and their idle time.

use std::time::Duration;

use antfarm_env::{Listener, Peer, Stream};
use axum::Router;
use futures_util::FutureExt as _;
use hyper::Request;
use hyper::body::{Body as _, Incoming};
use hyper::server::conn::http1;
use hyper::service::{Service, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use tokio::sync::watch;
use tokio::time::timeout;

use super::connections::{Connection, Connections};
use super::{routes, tunnel};
use crate::api::Api;
use crate::queen::until_stopped;
use crate::shared::Shared;

/// Timeout for receiving a request's headers. It is also the idle timeout of a connection.
const HEADER_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum size of a connection's read buffer, which must hold all headers of a request.
const MAX_BUFFER_BYTES: usize = 64 << 10;

/// How long responses in progress may take to finish during shutdown.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

/// Delay after a failed accept, for example when the process is out of file descriptors.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// How many connections are evicted after a failed accept. It also leaves descriptors for forwarding and storage.
const EVICTIONS_PER_FAILURE: usize = 64;

/// Serves connections until `stop` is true, then waits briefly for responses in progress.
pub(crate) async fn serve(shared: Shared, mut listener: Box<dyn Listener>, mut stop: watch::Receiver<bool>) {
    let env = shared.env.clone();
    let mut connections = Connections::new(shared.config.limits.connections, shared.metrics.clone());
    let api = Api::new(shared.clone());
    let (ends, mut tunnels) = tunnel::listen(&shared).await;
    let routers = (routes::router(api.clone(), &ends), routes::tunnel_router(api));
    env.spawn(until_stopped(shared.prune_pool(), stop.clone()));
    loop {
        let accepted = async {
            let (handshake, router) = tokio::select! {
                biased;
                handshake = tunnels.accept_peer() => (handshake?, &routers.1),
                handshake = listener.accept_peer() => (handshake?, &routers.0),
            };
            std::io::Result::Ok((handshake, router.clone(), connections.admit().await))
        };
        let accepted = tokio::select! {
            accepted = accepted => accepted,
            _ = stop.wait_for(|stop| *stop) => break,
        };
        match accepted {
            Ok((handshake, router, slot)) => {
                let (activity, stop) = (slot.connection.clone(), stop.clone());
                env.spawn(async move {
                    let serving = async {
                        if let Ok((stream, peer)) = handshake.await {
                            serve_connection(stream, peer, activity, router, stop).await;
                        }
                    };
                    tokio::select! {
                        biased;
                        () = slot.connection.evicted() => {}
                        () = serving => {}
                    }
                    drop(slot);
                });
            }
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection");
                (0..EVICTIONS_PER_FAILURE).for_each(|_| connections.evict());
                tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
            }
        }
    }
    drop((listener, tunnels));
    let _ = timeout(SHUTDOWN_TIMEOUT * 2, connections.all_closed()).await; // do not wait for slower connections
}

/// Serves one connection. Each request carries the [`Peer`] and the [`Connection`] as extensions.
async fn serve_connection(
    stream: Stream,
    peer: Peer,
    activity: Connection,
    router: Router,
    mut stop: watch::Receiver<bool>,
) {
    let (stream, router) = (activity.watch(stream), TowerToHyperService::new(router));
    let service = service_fn(move |mut request: Request<Incoming>| {
        request.extensions_mut().insert(peer.clone());
        request.extensions_mut().insert(activity.clone());
        // A request with a body only counts as progress here. It is protected once the body has arrived.
        let busy = request.body().is_end_stream().then_some(activity.busy());
        router.call(request).inspect(move |_| drop(busy))
    });
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(HEADER_TIMEOUT)
        .max_buf_size(MAX_BUFFER_BYTES)
        .serve_connection(TokioIo::new(stream), service)
        .with_upgrades();
    let mut connection = std::pin::pin!(connection);
    tokio::select! {
        ended = connection.as_mut() => {
            if let Err(error) = ended {
                tracing::debug!(%error, "a connection broke");
            }
            return;
        }
        _ = stop.wait_for(|stop| *stop) => {}
    }
    connection.as_mut().graceful_shutdown();
    let _ = timeout(SHUTDOWN_TIMEOUT, connection).await; // slower responses are aborted
}

#[cfg(test)]
mod tests {
    use axum::routing::get;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
    use tokio::task::JoinHandle;
    use tokio::time::{Instant, sleep};

    use super::*;

    /// Serves one in-memory connection with a test router. Its `/slow` route outlasts the shutdown timeout.
    fn start_connection() -> (DuplexStream, watch::Sender<bool>, JoinHandle<()>) {
        let (client_end, server_end) = tokio::io::duplex(4 << 10);
        let (stop, stopped) = watch::channel(false);
        let slow = get(async || {
            sleep(SHUTDOWN_TIMEOUT * 10).await;
            "late"
        });
        let router = Router::new().route("/", get(async || "here")).route("/slow", slow);
        (
            client_end,
            stop,
            tokio::spawn(serve_connection(
                Box::new(server_end),
                Peer::plaintext("test".to_owned()),
                Connection::new(),
                router,
                stopped,
            )),
        )
    }

    #[tokio::test(start_paused = true)]
    async fn slowly_sent_request_headers_time_out() {
        let (mut client_end, _stop, connection) = start_connection();
        let began = Instant::now();
        while client_end.write_all(b"G").await.is_ok() && !connection.is_finished() {
            sleep(Duration::from_secs(1)).await;
        }
        assert!(began.elapsed() < HEADER_TIMEOUT * 2, "it was held for {:?}", began.elapsed());
        connection.await.expect("it does not panic");
    }

    #[tokio::test(start_paused = true)]
    async fn oversized_request_headers_are_rejected() {
        let (mut client_end, _stop, connection) = start_connection();
        let sent =
            client_end.write_all(format!("GET / HTTP/1.1\r\nx: {}", "x".repeat(2 * MAX_BUFFER_BYTES)).as_bytes()).await;
        let mut answer = String::new();
        let _ = client_end.read_to_string(&mut answer).await; // the connection may break before the answer is read
        assert!(sent.is_err() || answer.starts_with("HTTP/1.1 431"), "{answer}");
        connection.await.expect("it does not panic");
    }

    #[tokio::test(start_paused = true)]
    async fn shutdown_closes_idle_connections_at_once_and_busy_ones_after_a_timeout() {
        for (path, bound) in [("/", Duration::ZERO), ("/slow", SHUTDOWN_TIMEOUT)] {
            let (mut client_end, stop, connection) = start_connection();
            client_end
                .write_all(format!("GET {path} HTTP/1.1\r\nhost: x\r\n\r\n").as_bytes())
                .await
                .expect("it is read");
            sleep(Duration::from_millis(10)).await;
            let began = Instant::now();
            stop.send_replace(true);
            connection.await.expect("it does not panic");
            assert!(began.elapsed() <= bound + Duration::from_millis(1), "{path} took {:?}", began.elapsed());
        }
    }
}

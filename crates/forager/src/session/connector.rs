//! Keeps a session open with one queen, and reconnects with backoff.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use antfarm_env::Env;
use antfarm_model::{Name, ProtocolLevel, TokenSecret};
use antfarm_planted::{Bug, planted};
use antfarm_protocol::Goodbye;
use antfarm_protocol::session::Profile;
use tokio::sync::futures::Notified;
use tokio::sync::{Notify, mpsc, oneshot, watch};

use crate::config::QueenAddress;
use crate::session::pump::{Pump, pump};
use crate::session::reachability::Reachability;
use crate::session::relay::{Routes, direct_again, through_another_queen};
use crate::session::socket::{ConnectError, Connection, connect, connect_padded};
use crate::session::watchdog::Watchdog;
use crate::session::{Dialer, Event, OUTGOING_DROPPABLE, OUTGOING_MESSAGES, Outgoing, SessionNo};

/// The initial reconnect delay, which doubles after each failure.
const MIN_BACKOFF: Duration = Duration::from_millis(50);

/// The maximum reconnect delay.
const MAX_BACKOFF: Duration = Duration::from_secs(2);

/// The shortest pause after a session. A killed queen still accepts connections for a moment, and a TLS handshake with
/// it would take CPU time during the election.
const REDIAL_PAUSE: Duration = Duration::from_millis(25);

/// The timeout for opening a connection, including its handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// If the connection is still not open after each of these delays, another try starts in parallel.
const OVERLAP_AFTER: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(3)];

/// The time limit for opening a replacement for a stalled connection. It is short, so that several tries fit into one
/// lease.
const REPLACE_TIMEOUT: Duration = Duration::from_secs(2);

/// The shortest pause between two tries to replace a connection.
const REPLACE_PAUSE: Duration = Duration::from_millis(200);

/// A session that lasted this long resets the reconnect delay.
const STABLE_AFTER: Duration = Duration::from_secs(1);

/// The state that all connection tasks of a forager share.
pub(crate) struct Context {
    pub(crate) env: Env,
    pub(crate) dialer: Dialer,
    /// The token that a drill's canary forager sends instead of a certificate.
    pub(crate) canary_token: Option<TokenSecret>,
    /// The channel to the event loop.
    pub(crate) events: mpsc::Sender<Event>,
    /// The largest frame, in bytes.
    pub(crate) frame_bytes: usize,
    /// The number of the next session.
    pub(crate) next: AtomicU64,
    /// Notified to make tasks that are backing off retry at once.
    pub(crate) retry_now: Notify,
    /// The highest protocol level to offer.
    pub(crate) level: ProtocolLevel,
    /// What every session sends first.
    pub(crate) profile: Profile,
    /// The goodbye message, which every session sends last. It is set when the forager stops cleanly.
    pub(crate) goodbye: OnceLock<Goodbye>,
    /// The unique id of the last refused cluster that has the same name as this forager's.
    pub(crate) refused: watch::Sender<Option<Name>>,
    /// Tracks connection failures across all addresses, to warn when no queen is reachable.
    pub(crate) reachability: Mutex<Reachability>,
    pub(crate) routes: Mutex<Routes>,
}

impl Context {
    pub(crate) fn routes(&self) -> MutexGuard<'_, Routes> {
        self.routes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn reachability(&self) -> MutexGuard<'_, Reachability> {
        self.reachability.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn report_failure(&self, address: &QueenAddress, cause: String) {
        tracing::debug!(queen = %address, %cause, "connection failed");
        if let Some(causes) = self.reachability().failed(address.as_str(), cause, self.env.monotonic()) {
            tracing::warn!("cannot reach any queen, retrying: {causes}");
        }
    }
}

/// A guard that records a session as open until it is dropped, which also happens when the session's task is cancelled.
struct OpenSession<'a> {
    address: &'a QueenAddress,
    context: &'a Context,
    opened_at: Duration,
    was_stable: bool,
}

impl<'a> OpenSession<'a> {
    fn new(address: &'a QueenAddress, context: &'a Context) -> Self {
        if context.reachability().opened() {
            tracing::info!(queen = %address, "connected to a queen");
        }
        Self { address, context, opened_at: context.env.monotonic(), was_stable: true }
    }

    /// Ends the session, and returns whether it lasted at least `STABLE_AFTER`.
    fn close(mut self) -> bool {
        self.was_stable = self.context.env.monotonic().saturating_sub(self.opened_at) >= STABLE_AFTER;
        self.was_stable
    }
}

impl Drop for OpenSession<'_> {
    fn drop(&mut self) {
        self.context.reachability().closed(self.was_stable);
        self.context.routes().closed(self.address);
    }
}

/// The handle to the connection task of one address. Dropping it stops the task.
#[derive(Debug)]
pub(crate) struct Connector {
    _stop: oneshot::Sender<()>,
}

impl Connector {
    /// Starts the task that keeps a session open with the queen at `address`.
    pub(crate) fn open(address: QueenAddress, context: Arc<Context>) -> Self {
        let (end, ended) = oneshot::channel();
        let env = context.env.clone();
        env.spawn(async move {
            tokio::select! {
                biased;
                _ = ended => {}
                () = context.events.closed() => {}
                () = reconnect_forever(&address, &context) => {}
            }
        });
        Self { _stop: end }
    }
}

/// Reconnects forever. There is at most one session at a time.
async fn reconnect_forever(address: &QueenAddress, context: &Context) {
    let mut backoff = MIN_BACKOFF;
    loop {
        let mut retry_now = context.retry_now.notified();
        let mut connection = tokio::select! {
            biased;
            direct = connect_directly(address, context, &mut backoff) => direct,
            relayed = through_another_queen(address, context) => relayed,
        };
        let session = OpenSession::new(address, context);
        while let Some(replacement) = serve(connection, address, context).await {
            connection = replacement;
        }
        let pause = tokio::time::sleep(REDIAL_PAUSE);
        if session.close() {
            (backoff, retry_now) = (MIN_BACKOFF, context.retry_now.notified());
        } else {
            context
                .report_failure(address, "the session closed immediately (a refusal is logged once, above)".to_owned());
        }
        back_off(context, &mut backoff, retry_now).await;
        pause.await;
    }
}

async fn connect_directly(address: &QueenAddress, context: &Context, backoff: &mut Duration) -> Connection {
    loop {
        let retry_now = context.retry_now.notified();
        match tokio::time::timeout(CONNECT_TIMEOUT, connect_overlapping(address, context)).await {
            Ok(Ok(connection)) => return connection,
            Ok(Err(error)) => context.report_failure(address, error.to_string()),
            Err(_) => context.report_failure(address, "the connection timed out".to_owned()),
        }
        back_off(context, backoff, retry_now).await;
    }
}

/// `retry_now` must date from before the try that failed, so that a notification during that try is not lost.
async fn back_off(context: &Context, backoff: &mut Duration, retry_now: Notified<'_>) {
    let half = *backoff / 2;
    let jitter = if planted(Bug::NoJitter) { half } else { context.env.jitter(half) };
    // `retry_now` can cut this wait short, but does not reset the backoff.
    let _ = tokio::time::timeout(half + jitter, retry_now).await;
    *backoff = (*backoff * 2).min(MAX_BACKOFF);
}

/// Connects, starting further tries in parallel while earlier ones are pending, and returns the first result. A queen
/// that loses power during a handshake never answers, so with a single try the lease could expire before the connection
/// timed out. Earlier tries are not cancelled, because the link may only be slow.
async fn connect_overlapping(address: &QueenAddress, context: &Context) -> Result<Connection, ConnectError> {
    let after = async |delay| {
        tokio::time::sleep(delay).await;
        Box::pin(connect(address, context)).await
    };
    tokio::select! {
        biased;
        result = connect(address, context) => result,
        result = after(OVERLAP_AFTER[0]) => result,
        result = after(OVERLAP_AFTER[1]) => result,
    }
}

/// Runs a session. Returns a replacement if its connection stalled, or was relayed and need no longer be.
async fn serve(connection: Connection, address: &QueenAddress, context: &Context) -> Option<Connection> {
    let Connection { socket, cluster, level, watchdog, is_relayed } = connection;
    let is_tunnel = is_relayed || context.dialer.uses_proxy();
    let session = SessionNo(context.next.fetch_add(1, Ordering::Relaxed));
    let (messages, queue) = mpsc::channel(OUTGOING_MESSAGES);
    let (droppable, droppable_queue) = mpsc::channel(OUTGOING_DROPPABLE);
    let outgoing = Outgoing { messages, droppable, level };
    let opened = Event::Opened { session, address: address.clone(), cluster, outgoing };
    context.events.send(opened).await.ok()?;
    let parts = Pump { session, level, is_tunnel, watchdog: &watchdog, context };
    let replacement = tokio::select! {
        biased;
        reason = pump(socket, parts, queue, droppable_queue) => {
            tracing::debug!(queen = %address, %reason, "session closed");
            None
        }
        replacement = replace_when_stalled(&watchdog, address, context) => Some(replacement),
        direct = direct_again(address, context), if is_relayed => Some(direct),
    };
    context.events.send(Event::Closed { session }).await.ok()?;
    replacement
}

/// Opens a replacement for a stalled connection. The old connection is kept until the new one is open: if the queen or
/// the whole link is down, the old connection may be the first to recover.
async fn replace_when_stalled(watchdog: &Watchdog, address: &QueenAddress, context: &Context) -> Connection {
    loop {
        watchdog.stalled().await;
        let direct = async {
            while watchdog.is_stalled() {
                if let Ok(Ok(connection)) =
                    tokio::time::timeout(REPLACE_TIMEOUT, connect_padded(address, context)).await
                {
                    return Some(connection);
                }
                tokio::time::sleep(REPLACE_PAUSE + context.env.jitter(REPLACE_PAUSE)).await;
            }
            None
        };
        let replacement = tokio::select! {
            biased;
            direct = direct => direct,
            relayed = through_another_queen(address, context) => Some(relayed),
        };
        if let Some(connection) = replacement.filter(|_| watchdog.is_stalled()) {
            tracing::warn!(queen = %address, "the queen is not responding; replacing the connection");
            connection.watchdog.ignore_hellos();
            return connection;
        }
    }
}

//! Exchanges health reports with one peer, and probes whether large messages reach it.
//!
//! Each has a connection of its own, so that the reports arrive even if the probes do not.

use std::time::Duration;

use antfarm_env::PROBE_BYTES;
use tokio::time::{sleep, timeout};

use crate::health::{Check, PROBE_INTERVAL};
use crate::raft_id::RaftId;
use crate::timing::PING_INTERVAL;
use crate::transport::hello::{self, Connection, HandshakeError, Refusal};
use crate::transport::peers::Context;
use crate::transport::wire::{Purpose, Request, Response};

/// A request without a response for this long, plus six round trips, is repeated on a new connection.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The pause after a refused handshake, which the peer logs.
const REFUSED_PAUSE: Duration = Duration::from_secs(1);

/// Never returns, unless this replica stands in for an older release.
pub(super) async fn check_peer(context: &Context, member: RaftId, address: &str) {
    let (health, timing, peer) = (&context.health, &context.timing, member.member());
    let checks = [Check::Raft(peer), Check::LargeMessage(peer)];
    let link = || Link { context, member, address, connection: None };
    while context.levels.reports_health() {
        tokio::select! {
            biased;
            () = link().repeat(checks[0], PING_INTERVAL, || Request::Health(health.own_report())) => {}
            () = link().repeat(checks[1], PROBE_INTERVAL, || Request::Padding(vec![0; PROBE_BYTES].into())) => {}
        }
        // An older release logs each refusal, so pings stand in for the checks until the peer may have been upgraded.
        let breaks = context.links.link_state(member).breaks;
        loop {
            for check in checks {
                health.pass(check);
            }
            health.record_round_trip(peer, timing.round_trip(member));
            sleep(PING_INTERVAL).await;
            if !timing.is_alive(member) || context.links.link_state(member).breaks != breaks {
                break;
            }
        }
    }
}

struct Link<'a> {
    context: &'a Context,
    member: RaftId,
    address: &'a str,
    connection: Option<Connection>,
}

impl Link<'_> {
    /// Sends a request at each interval. Returns if the peer is too old for it.
    async fn repeat(mut self, check: Check, interval: Duration, request: impl Fn() -> Request) {
        let Context { health, timing, .. } = self.context;
        loop {
            let next = sleep(interval);
            health.begin(check);
            match timeout(TIMEOUT + 6 * timing.round_trip(self.member), self.call(&request())).await {
                Ok(Ok(())) => health.pass(check),
                Ok(Err(HandshakeError::RefusedByPeer(Refusal::OtherProtocol { .. }))) => return,
                Ok(Err(HandshakeError::RefusedByPeer(_) | HandshakeError::Refused(_))) => sleep(REFUSED_PAUSE).await,
                Ok(Err(HandshakeError::Io(_))) | Err(_) => {}
            }
            next.await;
        }
    }

    /// Keeps the connection only if the call succeeds.
    async fn call(&mut self, request: &Request) -> Result<(), HandshakeError> {
        let Self { context, member, address, .. } = *self;
        let mut connection = match self.connection.take() {
            Some(open) => open,
            None => hello::connect(context, address, member, Purpose::Probe, request.protocol()).await?,
        };
        let sent_at = context.env.monotonic();
        let response = connection.call(request).await?;
        let took = context.env.monotonic().saturating_sub(sent_at);
        if let Response::Health(report) = response {
            context.health.receive(member.member(), *report);
            context.health.record_round_trip(member.member(), took);
        }
        context.health.record_response(member.member(), took);
        self.connection = Some(connection);
        Ok(())
    }
}

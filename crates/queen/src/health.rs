//! Adds what only the queen can observe to the replica's [health checks](antfarm_replication::health): the peers' HTTP
//! addresses, the foragers, the store and the traffic.

use std::time::Duration;

use antfarm_api::Operation;
use antfarm_env::PROBE_BYTES;
use antfarm_model::MemberId;
use antfarm_protocol::StoreStatus;
use antfarm_replication::health::{Activity, Check, PROBE_INTERVAL};
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method};
use tokio::time::sleep;

use crate::shared::Shared;

/// Makes a health probe larger than a packet. The response repeats it.
pub(crate) const PADDING: HeaderName = HeaderName::from_static(antfarm_protocol::headers::PADDING);

/// Base timeout of a probe. It is extended by the measured network latency.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

const SAMPLE_INTERVAL: Duration = Duration::from_millis(250);

/// The bytes in one sample above which a queen is busy: 2 Mbit/s, plus an idle cluster's traffic with each member.
const BUSY_BYTES: u64 = 64 << 10;
const IDLE_BYTES_PER_MEMBER: u64 = 8 << 10;

/// For how many samples a burst can keep a queen busy. Socket buffers accept data long before a slow link carries it.
const BURST_SAMPLES: u64 = 16;

/// Never returns while the replica runs.
pub(crate) async fn run(shared: Shared) {
    tokio::join!(sample(&shared), shared.for_each_peer(|id, _| probe(&shared, id)));
}

async fn probe(shared: &Shared, peer: MemberId) {
    let padding = HeaderValue::from_bytes(&[b'x'; PROBE_BYTES]).expect("it is ASCII");
    let (health, headers) = (shared.replica.health(), HeaderMap::from_iter([(PADDING, padding)]));
    loop {
        let next = sleep(PROBE_INTERVAL);
        health.begin(Check::Api(peer));
        if shared.read_from(peer, (Method::HEAD, Operation::Health.path()), &headers, PROBE_TIMEOUT).await.is_some() {
            health.pass(Check::Api(peer));
        }
        next.await;
    }
}

async fn sample(shared: &Shared) {
    let (health, mut backlog) = (shared.replica.health(), 0_u64);
    loop {
        sleep(SAMPLE_INTERVAL).await;
        let allowance = BUSY_BYTES + IDLE_BYTES_PER_MEMBER * shared.replica.members().borrow().len() as u64;
        backlog = (backlog + shared.faults.take_traffic()).saturating_sub(allowance).min(allowance * BURST_SAMPLES);

        let heartbeat = shared.settings.current().policy.heartbeat.to_std();
        let silence = heartbeat * 3 / 2 + shared.replica.latency().round_trip * 8;
        let [foragers, relayed_foragers] =
            shared.sessions.presence.count(shared.env.monotonic().saturating_sub(silence));
        let has_drill_fault = shared.faults.latest().is_some_and(|fault| fault.active);
        health.set_activity(Activity { foragers, relayed_foragers, is_busy: backlog > 0, has_drill_fault });

        let store = shared.store.latest();
        health.record(Check::Store, store.marker.is_some() && store.status != StoreStatus::Same);
    }
}

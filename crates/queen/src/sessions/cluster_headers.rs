//! Identifies the cluster to a forager in the WebSocket handshake.

use antfarm_model::WallTime;
use antfarm_protocol::headers;
use axum::http::{HeaderMap, HeaderValue};

use crate::shared::Shared;

/// Returns the headers that identify the cluster, and a future. If the cluster's unique id is not known yet, the future
/// completes once it is, and the forager must then reconnect to receive the id.
pub(super) fn cluster_headers(shared: &Shared, request: &HeaderMap) -> (HeaderMap, impl Future<Output = ()> + use<>) {
    let mut uids = shared.replica.cluster_uid();
    let known = *uids.borrow();
    let (uid, is_unwritten) = match known {
        Some(uid) => (Some(uid), false),
        None => shared
            .replica
            .read(|state| (state.cluster_uid(), state.wall() == WallTime::default() || state.awaits_activation())),
    };
    let value = |text: &str| HeaderValue::from_str(text).expect("names and ids are printable ASCII");
    let mut response = HeaderMap::new();
    response.insert(headers::CLUSTER_NAME, value(shared.config.cluster_id.as_str()));
    if let Some(uid) = uid.map(|uid| value(&uid.to_string())) {
        if request.get(headers::REFUSES) == Some(&uid) {
            shared.alarms.record_refusal(shared.env.monotonic());
        }
        response.insert(headers::CLUSTER_UID, uid);
    }
    if uid.is_some()
        && let Some(base) = shared.replica.restore_base()
    {
        response.insert(headers::RESTORE_BASE, base.into());
    }
    if uid.map_or(is_unwritten, |uid| uid.from_bootstrap) {
        response.insert(headers::UID_FROM_BOOTSTRAP, value("1"));
    }
    let awaits_uid = uid.is_none() && request.contains_key(headers::BINDS);
    let outdated = async move {
        let has_new_uid = awaits_uid && uids.wait_for(Option::is_some).await.is_ok();
        if !has_new_uid {
            std::future::pending::<()>().await;
        }
    };
    (response, outdated)
}

//! Opens a forager's WebSocket, once its certificate has been checked.

use antfarm_env::Peer;
use antfarm_model::TokenRole;
use axum::Extension;
use axum::extract::WebSocketUpgrade;
use axum::http::HeaderMap;
use axum::response::{IntoResponse, Response};

use crate::api::Api;
use crate::api::http::problem::{Kind, Problem};
use crate::sessions::{self, PermittedName};

pub(crate) async fn open(
    api: Api,
    peer: Option<Extension<Peer>>,
    headers: HeaderMap,
    upgrade: WebSocketUpgrade,
) -> Response {
    let is_relayed = headers.contains_key(antfarm_protocol::headers::RELAYED);
    api.shared.faults.unless_cut_off(is_relayed, std::future::ready(())).await;
    let may_operate = !api.shared.options.auth_enabled
        || api.authenticate(&headers).await.is_ok_and(|caller| caller.role >= TokenRole::Operate);
    match PermittedName::of(peer.as_deref(), may_operate) {
        Ok(name) => sessions::upgrade(api.shared.clone(), &headers, name, upgrade),
        Err(cause) => {
            tracing::warn!(from = peer.as_ref().map(|peer| &peer.address), cause, "refused a forager");
            Problem::new(Kind::Forbidden, cause).into_response()
        }
    }
}

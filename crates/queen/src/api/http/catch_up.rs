//! Makes a read linearizable on any queen, for responses that are too large to forward from the leader.

use std::time::Duration;

use antfarm_api::{Operation, headers};
use axum::extract::{FromRequestParts, Request};
use axum::http::header;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use tokio::time::{Instant, timeout_at};

use super::leader::{LeaderCheck, Resend, is_stale_read};
use super::problem::Problem;
use crate::api::Api;

/// How long a follower may take to apply the entries that the leader had applied.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);

/// An extractor that waits until this queen has applied every write that was acknowledged before the request arrived.
/// It does not wait in a stale read, or below feature level 3, where no files exist.
pub(crate) struct CaughtUp;

impl FromRequestParts<Api> for CaughtUp {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, api: &Api) -> Result<Self, Response> {
        if is_stale_read(&parts.method, &parts.uri) {
            return Ok(Self);
        }
        let (mut request, ()) =
            Request::get(Operation::ShowPosition.path()).body(()).expect("the path is a URI").into_parts();
        request.headers.extend(parts.headers.get(header::AUTHORIZATION).map(|it| (header::AUTHORIZATION, it.clone())));
        let run_locally = |_| std::future::ready(().into_response());
        let response =
            api.run_or_forward(request, &Bytes::new(), (LeaderCheck::Current, Resend::Harmless), run_locally).await;
        if !response.status().is_success() {
            return Err(response);
        }
        let position = response.headers().get(headers::POSITION).and_then(|it| it.to_str().ok()?.parse::<u64>().ok());
        let (mut applied, deadline) = (api.shared.replica.applied(), Instant::now() + CATCH_UP_TIMEOUT);
        while api.request_position() < position {
            if !matches!(timeout_at(deadline, applied.changed()).await, Ok(Ok(()))) {
                return Err(Problem::not_ready("this queen lags behind the leader: try another queen").into_response());
            }
        }
        Ok(Self)
    }
}

//! Bounds the memory of what requests produce: responses until they are sent, and graphs that outgrow their documents.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, HttpBody as _, to_bytes};
use axum::extract::Request;
use axum::http::header;
use axum::response::Response;
use bytes::Bytes;
use futures_util::stream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout_at};

use super::handler::Handler;
use super::problem::Problem;
use crate::api::Api;

/// The budget is the queen's memory divided by this.
const SHARE_OF_MEMORY: u64 = 16;

/// The budget of a queen that does not know its memory.
const DEFAULT_BYTES: u64 = 256 << 20;

/// The budget is counted in fractions, because the memory limit can change.
const FRACTIONS: u32 = 1 << 20;

/// A value up to this size needs no room, so that slow readers cannot block small requests.
const FREE_BYTES: u64 = 64 << 10;

/// A response is sent in pieces of this size, because the connection may copy what it is given.
const PIECE_BYTES: usize = 32 << 10;

/// How long a request waits for room before the client is told to repeat it.
const WAIT_TIMEOUT: Duration = Duration::from_secs(10);

/// The room that all requests share. They get it in the order in which they ask.
pub(crate) struct Budget(Arc<Semaphore>);

/// A value that holds its room in the budget until it is dropped.
pub(crate) struct Counted<T> {
    pub(crate) value: T,
    _room: Option<OwnedSemaphorePermit>,
}

impl Default for Budget {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(FRACTIONS as usize)))
    }
}

impl AsRef<[u8]> for Counted<Box<[u8]>> {
    fn as_ref(&self) -> &[u8] {
        &self.value
    }
}

/// Middleware for a read, which it may run more than once. A streamed response has its own bounds.
pub(super) async fn count_response(api: Api, request: Request, next: Handler) -> Result<Response, Problem> {
    let (parts, _) = request.into_parts();
    let build = || async { Ok(next.run(api.clone(), Request::from_parts(parts.clone(), Body::empty())).await) };
    let size = |response: &Response| response.body().size_hint().exact().unwrap_or(0);
    let Counted { value: response, _room: room } = api.within_budget(build, size).await?;
    if size(&response) <= FREE_BYTES {
        return Ok(response);
    }
    let (mut parts, body) = response.into_parts();
    let bytes = to_bytes(body, usize::MAX).await.expect("a body of a known size is in memory");
    parts.headers.insert(header::CONTENT_LENGTH, bytes.len().into());
    let mut rest = Bytes::from_owner(Counted { value: Vec::from(bytes).into_boxed_slice(), _room: room });
    let pieces = std::iter::from_fn(move || (!rest.is_empty()).then(|| rest.split_to(rest.len().min(PIECE_BYTES))));
    Ok(Response::from_parts(parts, Body::from_stream(stream::iter(pieces.map(Ok::<_, Infallible>)))))
}

impl Api {
    /// Builds a value whose size is not known beforehand. If there is no room for it, drops it, waits for room and
    /// builds it again. A value that exceeds the budget takes all of it.
    pub(crate) async fn within_budget<T, F: Future<Output = Result<T, Problem>>>(
        &self,
        build: impl Fn() -> F,
        size: impl Fn(&T) -> u64,
    ) -> Result<Counted<T>, Problem> {
        let (mut room, mut deadline) = (None::<OwnedSemaphorePermit>, None);
        loop {
            let value = build().await?;
            let needed = self.fractions(size(&value));
            if needed as usize <= room.as_ref().map_or(0, OwnedSemaphorePermit::num_permits) {
                return Ok(Counted { value, _room: room });
            }
            drop(room);
            if let Ok(room) = self.budget.0.clone().try_acquire_many_owned(needed) {
                return Ok(Counted { value, _room: Some(room) });
            }
            drop(value);
            // Ask for a little more, because the value may grow meanwhile.
            let waiting = self.budget.0.clone().acquire_many_owned((needed + needed / 8).min(FRACTIONS));
            let waited = timeout_at(*deadline.get_or_insert(Instant::now() + WAIT_TIMEOUT), waiting).await;
            room = waited.map_err(|_| Problem::overloaded("too many large requests are in progress: try again"))?.ok();
        }
    }

    fn fractions(&self, bytes: u64) -> u32 {
        if bytes <= FREE_BYTES {
            return 0;
        }
        let budget = self.shared.capacity.memory_bytes().map_or(DEFAULT_BYTES, |memory| memory / SHARE_OF_MEMORY);
        let fractions = bytes.saturating_mul(FRACTIONS.into()).div_ceil(budget.max(1));
        u32::try_from(fractions).unwrap_or(FRACTIONS).min(FRACTIONS)
    }
}

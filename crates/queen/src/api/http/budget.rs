//! Makes requests wait for working memory, and counts a large response until it is sent.

use std::time::Duration;

use axum::body::{Body, HttpBody as _, to_bytes};
use axum::extract::Request;
use axum::http::header;
use axum::response::Response;
use bytes::Bytes;
use futures_util::stream;
use tokio::time::{Instant, timeout, timeout_at};

use super::handler::Handler;
use super::problem::Problem;
use crate::api::{Api, MAX_INLINE_BYTES};
use crate::capacity::Allotment;

/// A value up to this size needs no room, so that slow readers cannot block small requests.
const FREE_BYTES: u64 = 64 << 10;

/// A response is sent in pieces of this size, because the connection may copy what it is given.
const PIECE_BYTES: usize = 32 << 10;

/// How long a request waits for room before the client is told to repeat it.
const WAIT_TIMEOUT: Duration = Duration::from_secs(10);

/// A value that holds its room in the budget until it is dropped.
pub(crate) struct Counted<T> {
    pub(crate) value: T,
    _room: Allotment,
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
    Ok(Response::from_parts(parts, Body::from_stream(stream::iter(pieces.map(Ok::<_, !>)))))
}

impl Api {
    /// Builds a value whose size is not known beforehand. If there is no room for it, drops it, waits for room and
    /// builds it again. A value that exceeds the budget takes all of it.
    pub(crate) async fn within_budget<T, F: Future<Output = Result<T, Problem>>>(
        &self,
        build: impl Fn() -> F,
        size: impl Fn(&T) -> u64,
    ) -> Result<Counted<T>, Problem> {
        let (mut room, mut deadline) = (Allotment::default(), None);
        loop {
            let value = build().await?;
            let needed = size(&value);
            if needed <= FREE_BYTES || room.covers(needed) {
                return Ok(Counted { value, _room: room });
            }
            drop(room);
            let share = self.shared.capacity.responses();
            if let Some(room) = share.try_take(needed) {
                return Ok(Counted { value, _room: room });
            }
            drop(value);
            // Ask for a little more, because the value may grow meanwhile.
            let deadline = *deadline.get_or_insert(Instant::now() + WAIT_TIMEOUT);
            room = timeout_at(deadline, share.take(needed + needed / 8)).await.map_err(|_| no_room())?;
        }
    }

    /// Waits for the memory of a large operation.
    pub(crate) async fn reserve_memory(&self, bytes: u64) -> Result<Allotment, Problem> {
        timeout(WAIT_TIMEOUT, self.shared.capacity.operations().take(bytes)).await.map_err(|_| no_room())
    }

    /// Waits for the memory that handling `body` needs. A small body needs none, so it never waits.
    pub(crate) async fn reserve_for_body(
        &self,
        body: &[u8],
        need: impl FnOnce() -> Result<u64, Problem>,
    ) -> Result<Allotment, Problem> {
        if body.len() <= MAX_INLINE_BYTES { Ok(Allotment::default()) } else { self.reserve_memory(need()?).await }
    }
}

fn no_room() -> Problem {
    Problem::overloaded("too many large requests are in progress: try again")
}

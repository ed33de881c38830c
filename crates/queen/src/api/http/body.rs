//! Reads request bodies, limiting both the size of each body and their total memory.

use std::time::Duration;

use axum::body::Body;
use axum::http::{HeaderMap, header};
use bytes::{Bytes, BytesMut};
use http_body_util::{BodyExt, LengthLimitError, Limited};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, timeout_at};

use super::problem::{Kind, Problem};
use crate::api::Api;
use crate::api::resources::bundles;
use crate::capacity::Buffer;

/// How long a client may stop sending a body before the request fails.
const BODY_TIMEOUT: Duration = Duration::from_mins(1);

/// Each received byte extends the deadline by this much, which requires a minimum rate of about 60 KB/s.
const TIME_PER_BYTE: Duration = Duration::from_micros(16);

/// This much of each body is outside the shared budget, so that stalled uploads cannot block reads and small writes.
/// The connection limit bounds the total.
const FREE_KIB: usize = 16;

const KIB: usize = 1 << 10;

/// Selects the maximum size of a route's body.
#[derive(Debug, Clone, Copy)]
pub(crate) enum BodyLimit {
    Bytes(u64),
    /// `limits.graph_bytes`.
    Graph,
    /// `limits.bundle_bytes`.
    Bundle,
}

/// A complete body, with a permit for its part of the memory budget that all bodies share.
pub(crate) struct BufferedBody {
    pub(crate) bytes: Bytes,
    _permit: OwnedSemaphorePermit,
}

impl Api {
    /// Reads a body. One whose `Content-Length` is over the limit is refused unread.
    pub(crate) async fn read_body(
        &self,
        headers: &HeaderMap,
        body: Body,
        limit: BodyLimit,
    ) -> Result<BufferedBody, Problem> {
        let (limit, too_large): (u64, fn(u64) -> Problem) = match limit {
            BodyLimit::Bytes(bytes) => (bytes, too_large),
            BodyLimit::Graph => (self.shared.settings.current().limits.graph_bytes, graph_too_large),
            BodyLimit::Bundle => (self.shared.options.bundle_limit(), bundles::too_large),
        };
        let stated = headers.get(header::CONTENT_LENGTH).and_then(|length| length.to_str().ok()?.parse::<u64>().ok());
        if stated.is_some_and(|stated| stated > limit) {
            return Err(too_large(limit));
        }
        self.collect(body, limit, too_large).await
    }

    /// Reserves memory as the bytes arrive, so that a large `Content-Length` alone cannot use up the budget.
    async fn collect(&self, body: Body, limit: u64, too_large: fn(u64) -> Problem) -> Result<BufferedBody, Problem> {
        let mut body = Limited::new(body, usize::try_from(limit).unwrap_or(usize::MAX));
        let mut permit = self.reserve_kib(0)?;
        let mut bytes = BytesMut::new();
        let mut deadline = Instant::now() + BODY_TIMEOUT;
        let too_slow = |_| {
            Problem::bad_request(format!("the body stalled or arrived too slowly for {} s", BODY_TIMEOUT.as_secs()))
        };
        while let Some(frame) = timeout_at(deadline, body.frame()).await.map_err(too_slow)? {
            let frame = frame.map_err(|error| match error.downcast_ref::<LengthLimitError>() {
                Some(_) => too_large(limit),
                None => Problem::bad_request(format!("the body was interrupted: {error}")),
            })?;
            let Ok(part) = frame.into_data() else { continue }; // trailers are ignored
            deadline += TIME_PER_BYTE * u32::try_from(part.len()).unwrap_or(u32::MAX);
            deadline = deadline.min(Instant::now() + BODY_TIMEOUT);
            bytes.extend_from_slice(&part);
            let missing = bytes.len().div_ceil(KIB).saturating_sub(FREE_KIB + permit.num_permits());
            permit.merge(self.reserve_kib(missing)?);
            if missing > 0 && self.bodies_exceed_memory() {
                return Err(Problem::overloaded(
                    "request bodies take too much of this queen's memory; retry, or send less",
                ));
            }
        }
        Ok(BufferedBody { bytes: bytes.freeze(), _permit: permit })
    }

    /// Whether all bodies together take more than their part of this process's memory.
    fn bodies_exceed_memory(&self) -> bool {
        let buffered = Buffer::RequestBodies.max_bytes(None) - self.bodies.available_permits() * KIB;
        buffered > Buffer::RequestBodies.max_bytes(self.shared.capacity.memory_bytes())
    }

    fn reserve_kib(&self, kib: usize) -> Result<OwnedSemaphorePermit, Problem> {
        let permit = self.bodies.clone().try_acquire_many_owned(u32::try_from(kib).unwrap_or(u32::MAX));
        permit.map_err(|_| Problem::overloaded("too many large bodies are being read: try again in a moment"))
    }
}

fn too_large(limit: u64) -> Problem {
    Problem::new(Kind::TooLarge, format!("the body must be at most {limit} bytes: split it"))
}

fn graph_too_large(limit: u64) -> Problem {
    Problem::new(Kind::TooLarge, too_large(limit).detail + ", or raise limits.graph_bytes on the queens")
}

//! Proposes a graph, whole or in parts, so that a large one enters the log once however often it is submitted.
//!
//! An upload's id is a hash of its bytes. Identical submissions run one at a time, and each skips the data that the
//! state already has: the whole graph, or the parts that an earlier leader committed.

use std::hash::{DefaultHasher, Hasher};
use std::sync::Arc;
use std::time::Duration;

use antfarm_planted::{Bug, planted};
use antfarm_scheduler::{Command, GraphSource, Reply};
use futures_util::{StreamExt, TryStreamExt, stream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::time::timeout;

use crate::api::Api;
use crate::api::http::problem::{Kind, Problem};
use crate::capacity::watermarks::Demand;

/// Graphs up to this size are proposed without checking for a duplicate, which `apply` detects anyway.
const DEDUPLICATE_BYTES: usize = 16 << 10;

/// How long a large graph may wait for a parsing permit, and then again for an upload permit.
const PERMIT_TIMEOUT: Duration = Duration::from_secs(10);

/// How long to wait for the queens to decode the uploaded parts. After that the submission is proposed anyway, and
/// decoding it delays the following entries.
const DECODE_TIMEOUT: Duration = Duration::from_secs(20);

/// Number of parts proposed concurrently. Other writes queue behind them, for one second per part at 5 Mbit/s.
const CONCURRENT_PARTS: usize = 2;

impl Api {
    /// Commits the encoded graph `id` in parts of at most `part_bytes`, and returns whether it is new.
    pub(crate) async fn commit_graph(
        &self,
        id: &str,
        bytes: Vec<u8>,
        demand: Demand,
        part_bytes: usize,
    ) -> Result<bool, Problem> {
        if let Some(reply) = self.earlier_reply() {
            return Ok(matches!(reply, Reply::Submitted { new: true, .. }));
        }
        if bytes.len() <= DEDUPLICATE_BYTES.min(part_bytes)
            && let Ok(_reservation) = self.shared.capacity.admit(demand).await
        {
            return self.propose_graph(GraphSource::Inline(bytes.into())).await;
        }
        let (upload, parts) = self.shared.env.blocking(move || split(&bytes, part_bytes)).await;
        let lock = self.upload_locks.lock(upload).await;
        if !planted(Bug::SubmittedTwice) && self.is_submitted(id, &parts).await? {
            return Ok(false);
        }
        let reservation = match self.shared.capacity.admit(demand).await {
            Ok(reservation) => reservation,
            Err(shortage) => {
                // Before refusing, confirm leadership and catch up: this graph may be committed but not applied here.
                self.shared.replica.read_index().await.map_err(|_| Problem::no_leader())?;
                if self.is_submitted(id, &parts).await? {
                    return Ok(false);
                }
                let detail = format!("no room for graph {id}: with it, {shortage}; {}", shortage.remedy());
                return Err(Problem::new(Kind::OutOfCapacity, detail));
            }
        };
        let permit = if parts.len() > 1 { Some(acquire_permit(&self.uploads).await?) } else { None };
        // The task keeps running if the client disconnects, so a retry does not propose parts that are still in flight.
        let (api, (sender, outcome)) = (self.clone(), oneshot::channel());
        self.shared.env.spawn(async move {
            let _ = sender.send(api.propose_parts(upload, parts).await);
            drop((reservation, permit, lock));
        });
        outcome.await.unwrap_or_else(|_| Err(Problem::outcome_unknown()))
    }

    /// Whether a linearizable read finds an identical graph, or its tombstone.
    async fn is_submitted(&self, id: &str, parts: &[Arc<[u8]>]) -> Result<bool, Problem> {
        let replica = &self.shared.replica;
        let stored = || replica.read(|state| state.submitted_digest(id));
        if stored().is_none() {
            return Ok(false);
        }
        let parts = parts.to_vec();
        let digest = self.run_with_parse_permit(move || GraphSource::digest(&parts)).await?;
        replica.read_index().await.map_err(|_| Problem::no_leader())?;
        Ok(digest.is_some() && digest == stored())
    }

    async fn propose_parts(&self, upload: u64, parts: Vec<Arc<[u8]>>) -> Result<bool, Problem> {
        if let [whole] = parts.as_slice() {
            return self.propose_graph(GraphSource::Inline(whole.clone())).await;
        }
        let count = u32::try_from(parts.len())
            .map_err(|_| Problem::new(Kind::TooLarge, "the graph has too many parts: split it"))?;
        let missing: Vec<Command> = (0..)
            .zip(parts)
            .filter(|(part, bytes)| {
                self.shared.replica.read(|state| state.uploaded_part(upload, *part)).as_ref() != Some(bytes)
            })
            .map(|(part, bytes)| Command::Upload { upload, part, bytes, parts: count })
            .collect();
        stream::iter(missing)
            .map(|part| self.propose_without_deduplication(vec![part]))
            .buffer_unordered(CONCURRENT_PARTS)
            .try_for_each(async |_| Ok(()))
            .await?;
        // Waiting is only an optimization: a queen that has not decoded the graph yet delays `apply` until it has.
        let _ = timeout(DECODE_TIMEOUT, self.shared.replica.drafted(upload)).await;
        self.propose_graph(GraphSource::Uploaded { upload, parts: count }).await
    }

    async fn propose_graph(&self, source: GraphSource) -> Result<bool, Problem> {
        let Reply::Submitted { new, .. } = self.propose(Command::Submit(source)).await? else {
            return Err(Problem::outcome_unknown());
        };
        Ok(new)
    }
}

/// Returns the upload's id and parts. The id may differ between builds; then a new leader of another build restarts an
/// upload instead of resuming it.
fn split(bytes: &[u8], part_bytes: usize) -> (u64, Vec<Arc<[u8]>>) {
    let mut hasher = DefaultHasher::new();
    hasher.write_usize(part_bytes);
    hasher.write(bytes);
    (hasher.finish(), bytes.chunks(part_bytes).map(Arc::from).collect())
}

/// Acquires a permit, or returns `overloaded` after `PERMIT_TIMEOUT`.
pub(crate) async fn acquire_permit(permits: &Arc<Semaphore>) -> Result<OwnedSemaphorePermit, Problem> {
    match timeout(PERMIT_TIMEOUT, permits.clone().acquire_owned()).await {
        Ok(Ok(permit)) => Ok(permit),
        Ok(Err(_)) | Err(_) => {
            Err(Problem::overloaded("too many large graphs are waiting to be parsed: try again in a moment"))
        }
    }
}

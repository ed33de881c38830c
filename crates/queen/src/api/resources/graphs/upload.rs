//! Proposes a graph or bundle, whole or in parts, so that a large one enters the log once however often it is sent.
//!
//! An upload's id is a hash of its bytes. Identical submissions run one at a time, and each skips the data that the
//! state already has: the whole graph, or the parts that an earlier leader committed.

use std::hash::{DefaultHasher, Hasher};
use std::sync::Arc;
use std::time::Duration;

use antfarm_model::Limits;
use antfarm_planted::{Bug, planted};
use antfarm_scheduler::{Command, GraphSource, Reply};
use futures_util::{StreamExt, TryStreamExt, stream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::time::timeout;

use crate::api::Api;
use crate::api::http::problem::{Kind, Problem};
use crate::capacity::Shortage;
use crate::capacity::watermarks::Demand;

/// Graphs up to this size are proposed without checking for a duplicate, which `apply` detects anyway.
const DEDUPLICATE_BYTES: usize = 16 << 10;

/// The maximum size of a log entry is divided by this to get the size of a part. The rest is left for other commands and
/// encoding overhead.
const PART_SHARE_OF_ENTRY: usize = 2;

/// How long a request may wait for each permit, such as one for parsing and then one for uploading.
const PERMIT_TIMEOUT: Duration = Duration::from_secs(10);

/// How long to wait for the queens to decode the uploaded parts. After that the submission is proposed anyway, and
/// decoding it delays the following entries.
const DECODE_TIMEOUT: Duration = Duration::from_secs(20);

/// Number of parts proposed concurrently. Other writes queue behind them, for one second per part at 5 Mbit/s.
const CONCURRENT_PARTS: usize = 2;

/// An encoded graph or a bundle's archive, cut into parts that each fit a log entry.
pub(crate) struct Upload {
    /// A hash of the bytes. It may differ between builds; then a new leader of another build restarts the upload
    /// instead of resuming it.
    pub(crate) id: u64,
    parts: Vec<Arc<[u8]>>,
}

impl Upload {
    pub(crate) fn new(bytes: &[u8], part_bytes: usize) -> Self {
        let mut hasher = DefaultHasher::new();
        hasher.write_usize(part_bytes);
        hasher.write(bytes);
        Self { id: hasher.finish(), parts: bytes.chunks(part_bytes).map(Arc::from).collect() }
    }
}

/// The maximum size of a part.
pub(crate) const fn part_bytes(limits: &Limits) -> usize {
    limits.entry_bytes as usize / PART_SHARE_OF_ENTRY
}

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
        let upload = self.shared.env.blocking(move || Upload::new(&bytes, part_bytes)).await;
        let lock = self.upload_locks.lock(upload.id).await;
        if !planted(Bug::SubmittedTwice) && self.is_submitted(id, &upload.parts).await? {
            return Ok(false);
        }
        let reservation = match self.shared.capacity.admit(demand).await {
            Ok(reservation) => reservation,
            Err(shortage) => {
                // Before refusing, confirm leadership and catch up: this graph may be committed but not applied here.
                self.shared.replica.read_index().await.map_err(|_| Problem::no_leader())?;
                if self.is_submitted(id, &upload.parts).await? {
                    return Ok(false);
                }
                return Err(self.no_room(&format!("graph {id}"), shortage));
            }
        };
        let (api, held) = (self.clone(), (reservation, self.upload_permit(&upload).await?, lock));
        self.run_to_completion(async move { api.upload_graph(upload).await }, held).await
    }

    pub(in crate::api) fn no_room(&self, subject: &str, shortage: Shortage) -> Problem {
        let mut detail =
            format!("no room for {subject}: with it, {shortage}; {}", self.shared.capacity.remedy(shortage));
        if self.shared.store.with_reports(|reports| !reports.archive_errors.is_empty()) {
            detail += "; retention is waiting for the archive: see `antfarm cluster status`";
        }
        Problem::new(Kind::OutOfCapacity, detail)
    }

    /// Waits for a permit if the upload has several parts.
    pub(crate) async fn upload_permit(&self, upload: &Upload) -> Result<Option<OwnedSemaphorePermit>, Problem> {
        if upload.parts.len() <= 1 {
            return Ok(None);
        }
        acquire_permit(&self.uploads, "large graphs or bundles are being uploaded").await.map(Some)
    }

    /// Runs `commit` in a task, and then drops `held`. The task keeps running if the client disconnects, so a retry does
    /// not propose parts that are still in flight.
    pub(crate) async fn run_to_completion<T: Send + 'static>(
        &self,
        commit: impl Future<Output = Result<T, Problem>> + Send + 'static,
        held: impl Send + 'static,
    ) -> Result<T, Problem> {
        let (sender, outcome) = oneshot::channel();
        self.shared.env.spawn(async move {
            let _ = sender.send(commit.await);
            drop(held);
        });
        outcome.await.unwrap_or_else(|_| Err(Problem::outcome_unknown()))
    }

    /// Whether a linearizable read finds an identical graph, or its tombstone.
    pub(super) async fn is_submitted(&self, id: &str, parts: &[Arc<[u8]>]) -> Result<bool, Problem> {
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

    async fn upload_graph(&self, upload: Upload) -> Result<bool, Problem> {
        self.propose_graph(self.upload_document(upload).await?).await
    }

    /// Proposes the parts of an encoded graph, and waits until the queens have decoded it.
    pub(super) async fn upload_document(&self, upload: Upload) -> Result<GraphSource, Problem> {
        let id = upload.id;
        let part = |part, parts, bytes| Command::Upload { upload: id, part, bytes, parts };
        let source = self.propose_parts(upload, part).await?;
        if matches!(source, GraphSource::Uploaded { .. }) {
            // Waiting is only an optimization: a queen that has not decoded the graph yet delays `apply` until it has.
            let _ = timeout(DECODE_TIMEOUT, self.shared.replica.drafted(id)).await;
        }
        Ok(source)
    }

    /// Proposes the parts that the state lacks, and returns the source for the final command. A single part goes into
    /// that command. `command` takes a part's number, the number of parts, and the part's bytes.
    pub(crate) async fn propose_parts(
        &self,
        Upload { id, parts }: Upload,
        command: impl Fn(u32, u32, Arc<[u8]>) -> Command,
    ) -> Result<GraphSource, Problem> {
        if let [whole] = parts.as_slice() {
            return Ok(GraphSource::Inline(whole.clone()));
        }
        let count = u32::try_from(parts.len())
            .map_err(|_| Problem::new(Kind::TooLarge, "the graph has too many parts: split it"))?;
        let missing: Vec<Command> = (0..)
            .zip(parts)
            .filter(|(part, bytes)| {
                self.shared.replica.read(|state| state.uploaded_part(id, *part)).as_ref() != Some(bytes)
            })
            .map(|(part, bytes)| command(part, count, bytes))
            .collect();
        stream::iter(missing)
            .map(|part| self.propose_without_deduplication(vec![part]))
            .buffer_unordered(CONCURRENT_PARTS)
            .try_for_each(async |_| Ok(()))
            .await?;
        Ok(GraphSource::Uploaded { upload: id, parts: count })
    }

    async fn propose_graph(&self, source: GraphSource) -> Result<bool, Problem> {
        let Reply::Submitted { new, .. } = self.propose(Command::Submit(source)).await? else {
            return Err(Problem::outcome_unknown());
        };
        Ok(new)
    }
}

/// Acquires a permit, or returns `overloaded` after `PERMIT_TIMEOUT`. `busy` completes the message "too many …".
pub(crate) async fn acquire_permit(permits: &Arc<Semaphore>, busy: &str) -> Result<OwnedSemaphorePermit, Problem> {
    match timeout(PERMIT_TIMEOUT, permits.clone().acquire_owned()).await {
        Ok(Ok(permit)) => Ok(permit),
        Ok(Err(_)) | Err(_) => Err(Problem::overloaded(format!("too many {busy}: try again in a moment"))),
    }
}

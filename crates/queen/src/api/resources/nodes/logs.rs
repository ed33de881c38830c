//! Reads an attempt's log from its forager, or else from the object store. Queens store no logs.

use std::pin::pin;
use std::time::Duration;

use antfarm_api::LogState;
use antfarm_api::requests::{LogQuery, NoQuery};
use antfarm_api::views::LogChunkView;
use antfarm_model::{Fence, ForagerNo, ObjectKey};
use antfarm_protocol::{LARGEST_LOG_BYTES, LogBytes};
use antfarm_scheduler::{AttemptId, Ending, ForagerState, InstanceId};
use antfarm_store::{StoreError, StoredLog};
use axum::Json;
use axum::extract::Path;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use futures_util::future::maybe_done;

use crate::api::Api;
use crate::api::http::extract::Params;
use crate::api::http::problem::Problem;
use crate::sessions::ForagerLog;

/// The maximum number of logs that are read from the store at once. Further reads wait.
pub(crate) const MAX_STORED_READS: usize = 16;

/// How long a forager has to reply before the store is read too.
const FORAGER_HEAD_START: Duration = Duration::from_millis(250);

/// The time limit for reading a log from the store, including the wait for other reads.
const STORE_TIMEOUT: Duration = Duration::from_secs(4);

/// Returns the whole log, with its exact bytes.
pub(crate) async fn show(
    api: Api,
    Path((id, node, fence)): Path<(String, String, u64)>,
    _: NoQuery,
) -> Result<Response, Problem> {
    let mut source = api.log_source(&id, &node, fence).await?;
    let (mut log, mut offset) = (Vec::new(), 0);
    for _ in 0..LogChunkView::MAX_PER_LOG {
        let chunk = source.read(&api, offset).await;
        if let Some(detail) = chunk.detail {
            return Err(Problem::not_found(detail));
        }
        log.extend(chunk.marked_bytes());
        offset = chunk.next_offset;
        if !chunk.more {
            if chunk.incomplete {
                log.extend(format!("\n[antfarm: {}]\n", LogChunkView::INCOMPLETE).bytes());
            }
            break;
        }
    }
    let headers = [(header::CONTENT_TYPE, "text/plain; charset=utf-8"), (header::X_CONTENT_TYPE_OPTIONS, "nosniff")];
    Ok((headers, log).into_response())
}

/// Returns the chunk of the log that starts at the `offset` parameter.
pub(crate) async fn read(
    api: Api,
    Path((id, node, fence)): Path<(String, String, u64)>,
    Params(query): Params<LogQuery>,
) -> Result<Json<LogChunkView>, Problem> {
    let mut source = api.log_source(&id, &node, fence).await?;
    Ok(Json(source.read(&api, query.offset.unwrap_or(0)).await))
}

/// An attempt and the places that may have its log.
struct Source {
    attempt: AttemptId,
    is_open: bool,
    is_lost: bool,
    forager: ForagerNo,
    forager_name: String,
    /// The log and its state, once it was read from the store. It serves the remaining chunks of the request.
    stored: Option<(StoredLog, LogState)>,
}

#[derive(Debug, thiserror::Error)]
enum ReadError {
    #[error("the object store did not respond in time")]
    Timeout,
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl Api {
    async fn log_source(&self, graph: &str, node: &str, fence: u64) -> Result<Source, Problem> {
        let snapshot = self.find_graph(graph).await?;
        let attempt = AttemptId { instance: snapshot.instance_id(node)?, fence: Fence(fence) };
        let found = snapshot.graph.instance(attempt.instance.node, attempt.instance.index).and_then(|instance| {
            let open = instance.open.iter().map(|open| (open.fence, open.forager, None));
            let closed = instance.closed.iter().map(|closed| (closed.fence, closed.forager, Some(closed.ending)));
            open.chain(closed).find(|(fence, ..)| *fence == attempt.fence)
        });
        let (_, forager, ending) = found.ok_or_else(|| {
            Problem::not_found(format!(
                "{node} has no recorded attempt with fencing token {fence}: `antfarm node show` lists its attempts"
            ))
        })?;
        let attempt = snapshot.graph.as_assigned(attempt).unwrap_or(attempt);
        let (is_open, is_lost) = (ending.is_none(), ending == Some(Ending::Lost));
        let archived = match &snapshot.archived {
            Some(graph) => self.read_archive(graph.log(attempt)).await?,
            None => None,
        };
        let stored = archived.map(|log| (log, LogState::Ended));
        Ok(Source { attempt, is_open, is_lost, forager, forager_name: snapshot.forager(forager), stored })
    }

    async fn stored_log(&self, attempt: AttemptId) -> Result<Option<StoredLog>, ReadError> {
        let Some(store) = self.shared.store.get() else { return Ok(None) };
        let AttemptId { instance: InstanceId { graph, node, index }, fence } = attempt;
        let namespaces = self.shared.replica.read(|state| state.log_namespaces(fence));
        let read = async {
            let _permit = self.stored_log_reads.acquire().await;
            for namespace in namespaces {
                if let Some(log) = store.read_log(ObjectKey { namespace, graph, node, index, fence }).await? {
                    return Ok(Some(log));
                }
            }
            Ok(None)
        };
        tokio::time::timeout(STORE_TIMEOUT, read).await.unwrap_or(Err(ReadError::Timeout))
    }

    fn is_forager_gone(&self, forager: ForagerNo) -> bool {
        self.shared.replica.read(|state| state.forager(forager).is_none_or(|one| one.state() == ForagerState::Lost))
    }
}

impl Source {
    async fn read(&mut self, api: &Api, offset: u64) -> LogChunkView {
        if let Some((stored, state)) = &self.stored {
            return stored_chunk(stored, *state, offset);
        }
        let mut stored = pin!(maybe_done(api.stored_log(self.attempt)));
        // A dead machine's session can stay open, so the store must not wait for the forager's timeout. A checkpoint is
        // enough only if the forager is not expected to reply.
        let is_gone = api.is_forager_gone(self.forager);
        let store_suffices = async {
            tokio::time::sleep(if is_gone { Duration::ZERO } else { FORAGER_HEAD_START }).await;
            stored.as_mut().await;
            if !matches!(stored.as_mut().output_mut(), Some(Ok(Some(found))) if found.is_final || is_gone) {
                std::future::pending::<()>().await;
            }
        };
        let reply = tokio::select! {
            biased;
            reply = api.shared.sessions.forager_log(self.forager, self.attempt, offset) => reply,
            () = store_suffices => None,
        };
        let has_replied = reply.is_some();
        let relayed = self.relay(reply, offset);
        // An open attempt without a log on its forager has not started.
        let Some(detail) = relayed.detail.as_ref().filter(|_| !(has_replied && self.is_open)) else { return relayed };
        stored.as_mut().await;
        match stored.take_output() {
            Some(Ok(Some(found))) => {
                // While the forager may still deliver the rest of a checkpoint, clients should keep polling.
                let is_last = found.is_final || has_replied || self.is_lost;
                let state = if is_last { LogState::Ended } else { LogState::Unreachable };
                stored_chunk(&self.stored.insert((found, state)).0, state, offset)
            }
            Some(Err(error)) => LogChunkView::empty(LogState::Unreachable, offset, Some(format!("{detail}; {error}"))),
            Some(Ok(None)) | None => relayed,
        }
    }

    fn relay(&self, reply: Option<ForagerLog>, offset: u64) -> LogChunkView {
        let (name, fence) = (&self.forager_name, self.attempt.fence);
        match reply {
            Some(ForagerLog::Chunk(chunk)) if chunk.found => {
                view(if chunk.running { LogState::Running } else { LogState::Ended }, chunk)
            }
            Some(ForagerLog::Chunk(_)) => {
                self.missing(offset, "the log was removed under logs.max_bytes or logs.max_age")
            }
            Some(ForagerLog::Tail(tail)) => self.slice_tail(tail.as_deref(), offset),
            None => {
                let detail = format!(
                    "forager {name}, which got the attempt (fencing token {fence}), is not connected or did not respond; any log that it \
                     still has can be read when it is back"
                );
                LogChunkView::empty(LogState::Unreachable, offset, Some(detail))
            }
        }
    }

    fn missing(&self, offset: u64, removal: &str) -> LogChunkView {
        let (name, fence) = (&self.forager_name, self.attempt.fence);
        let detail = if self.is_open {
            format!("forager {name} has no log of the attempt (fencing token {fence}) yet")
        } else {
            format!(
                "forager {name} has no log of the attempt (fencing token {fence}): the program wrote no log output, or {removal}"
            )
        };
        LogChunkView::empty(LogState::Missing, offset, Some(detail))
    }

    /// Emulates offsets for a 0.1.0 forager, which returns only the last 64 KiB of a log. Offsets are exact while the
    /// log is shorter than that. For a longer log, a client gets the tail on its first read, and again once the attempt
    /// has ended.
    fn slice_tail(&self, tail: Option<&str>, offset: u64) -> LogChunkView {
        let Some(tail) = tail else { return self.missing(offset, "the log is gone, as 0.1.0 keeps only recent ones") };
        let mut view =
            LogChunkView::empty(if self.is_open { LogState::Running } else { LogState::Ended }, offset, None);
        let end = tail.len() as u64;
        if tail.len() < LARGEST_LOG_BYTES {
            let rest = usize::try_from(offset).ok().and_then(|start| tail.get(start..));
            view.set_bytes(rest.unwrap_or_default().into());
            view.next_offset = end.max(offset);
        } else if offset == 0 || (!self.is_open && offset < u64::MAX) {
            view.set_bytes(
                format!("[antfarm: a 0.1.0 forager keeps only the last 64 KiB, which follow]\n{tail}").into(),
            );
            view.next_offset = if self.is_open { end } else { u64::MAX };
        }
        view
    }
}

fn stored_chunk(stored: &StoredLog, state: LogState, offset: u64) -> LogChunkView {
    let mut view = view(state, stored.log.slice(Some(offset)).into_chunk(0, offset, state != LogState::Ended));
    view.incomplete = !stored.is_final;
    view
}

fn view(state: LogState, chunk: LogBytes) -> LogChunkView {
    let mut view = LogChunkView::empty(state, chunk.next, None);
    (view.omitted_bytes, view.more) = (chunk.omitted, chunk.more);
    view.set_bytes(chunk.data);
    view
}

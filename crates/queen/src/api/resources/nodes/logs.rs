//! Reads an attempt's log from its forager. Queens store no logs.

use antfarm_api::LogState;
use antfarm_api::requests::{LogQuery, NoQuery};
use antfarm_api::views::LogChunkView;
use antfarm_model::{Fence, ForagerNo};
use antfarm_protocol::{LARGEST_LOG_BYTES, LogChunk};
use antfarm_scheduler::AttemptId;
use axum::Json;
use axum::extract::Path;

use crate::api::Api;
use crate::api::http::extract::Params;
use crate::api::http::problem::Problem;
use crate::sessions::ForagerLog;

/// Returns the whole log as text.
pub(crate) async fn show(
    api: Api,
    Path((id, node, fence)): Path<(String, String, u64)>,
    _: NoQuery,
) -> Result<String, Problem> {
    let source = api.log_source(&id, &node, fence)?;
    let (mut log, mut offset) = (String::new(), 0);
    for _ in 0..LogChunkView::MAX_PER_LOG {
        let chunk = source.read(&api, offset).await;
        if let Some(detail) = chunk.detail {
            return Err(Problem::not_found(detail));
        }
        log.push_str(&chunk.marked_text());
        offset = chunk.next_offset;
        if !chunk.more {
            break;
        }
    }
    Ok(log)
}

/// Returns the chunk of the log that starts at the `offset` parameter.
pub(crate) async fn read(
    api: Api,
    Path((id, node, fence)): Path<(String, String, u64)>,
    Params(query): Params<LogQuery>,
) -> Result<Json<LogChunkView>, Problem> {
    let source = api.log_source(&id, &node, fence)?;
    Ok(Json(source.read(&api, query.offset.unwrap_or(0)).await))
}

/// An attempt and the forager that stores its log.
struct Source {
    attempt: AttemptId,
    is_open: bool,
    forager: ForagerNo,
    forager_name: String,
}

impl Api {
    fn log_source(&self, graph: &str, node: &str, fence: u64) -> Result<Source, Problem> {
        let snapshot = self.snapshot(graph)?;
        let attempt = AttemptId { instance: snapshot.instance_id(node)?, fence: Fence(fence) };
        let found = snapshot.graph.instance(attempt.instance.node, attempt.instance.index).and_then(|instance| {
            let open = instance.open.iter().map(|open| (open.fence, open.forager, true));
            let closed = instance.closed.iter().map(|closed| (closed.fence, closed.forager, false));
            open.chain(closed).find(|(fence, ..)| *fence == attempt.fence)
        });
        let (_, forager, is_open) = found.ok_or_else(|| {
            Problem::not_found(format!(
                "{node} has no recorded attempt with fencing token {fence}: `antfarm node show` lists its attempts"
            ))
        })?;
        Ok(Source { attempt, is_open, forager, forager_name: snapshot.forager(forager) })
    }
}

impl Source {
    async fn read(&self, api: &Api, offset: u64) -> LogChunkView {
        let (name, fence) = (&self.forager_name, self.attempt.fence);
        let without_text = |state: LogState, detail| LogChunkView::empty(state, offset, detail);
        let chunk = match api.shared.sessions.forager_log(self.forager, self.attempt, offset).await {
            Some(ForagerLog::Chunk(chunk)) => chunk,
            Some(ForagerLog::Tail(tail)) => return self.slice_tail(tail.as_deref(), offset),
            None => {
                let detail = format!(
                    "forager {name}, which got the attempt (fencing token {fence}), is not connected or did not respond; any log that it \
                     still has can be read when it is back"
                );
                return without_text(LogState::Unreachable, Some(detail));
            }
        };
        if !chunk.found {
            return self.missing(offset, "the log was removed under logs.max_bytes or logs.max_age");
        }
        let LogChunk { running, omitted, text, next, more, .. } = chunk;
        let state = if running { LogState::Running } else { LogState::Ended };
        let mut view = without_text(state, None);
        (view.text, view.omitted_bytes, view.next_offset, view.more) = (text, omitted, next, more);
        view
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
            (view.text, view.next_offset) = (rest.unwrap_or_default().to_owned(), end.max(offset));
        } else if offset == 0 || (!self.is_open && offset < u64::MAX) {
            view.text = format!("[antfarm: a 0.1.0 forager keeps only the last 64 KiB, which follow]\n{tail}");
            view.next_offset = if self.is_open { end } else { u64::MAX };
        }
        view
    }
}

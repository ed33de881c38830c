//! The restore review route: fetches the foragers' attempt histories and compares them with the restored state.

mod evidence;

use antfarm_api::RecordState;
use antfarm_api::requests::RestoreQuery;
use antfarm_api::views::{ForagerRecord, RestoreReview, RestoredGraph};
use antfarm_model::{Fence, ForagerNo, GraphNo, Name, WallTime};
use antfarm_protocol::{HistoryRead, PastAttempt};
use antfarm_scheduler::{AttemptId, GraphRecord, InstanceState, RestorePause};
use axum::Json;
use futures_util::StreamExt as _;

use crate::api::Api;
use crate::api::http::extract::Params;
use crate::api::http::problem::Problem;
use crate::sessions::ForagerHistory;
use evidence::Evidence;

/// Maximum number of foragers whose histories are read concurrently.
const CONCURRENT_READS: usize = 32;

/// Maximum number of chunks read from one forager. No valid history is this long.
const MAX_CHUNKS: usize = 256;

/// One forager's response to a history request.
enum ForagerReport {
    History { irrevocable_since: WallTime, others_since: WallTime, attempts: Vec<PastAttempt> },
    OnlyRunning(Vec<AttemptId>),
    Missing,
}

pub(crate) async fn show(api: Api, Params(query): Params<RestoreQuery>) -> Result<Json<RestoreReview>, Problem> {
    let replica = &api.shared.replica;
    let base =
        replica.restore_base().ok_or_else(|| Problem::conflict("this cluster was never restored or recovered"))?;
    let (_, now) = api.shared.published_liveness().ok_or_else(Problem::no_leader)?;
    let (predecessor, lease_wait, graphs, foragers) = replica.read(|state| {
        let is_wanted = |graph: &&GraphRecord| {
            (graph.restore_pause().is_some() || graph.counts().of(InstanceState::NeedsDecision) > 0)
                && query.graph.as_ref().is_none_or(|id| id == graph.shape().graph().id.as_str())
        };
        let graphs: Vec<GraphRecord> = state.graphs_before(GraphNo(base)).filter(is_wanted).cloned().collect();
        let foragers: Vec<(ForagerNo, Name)> = state.foragers().map(|one| (one.no, one.name.clone())).collect();
        let leases_end = state.previous_leases_end().unwrap_or_default();
        (state.predecessor(), leases_end.since(now.elapsed), graphs, foragers)
    });
    let first_lost = predecessor.map_or_default(|predecessor| predecessor.first_lost);
    let only_graph = query.graph.clone();
    let (mut paused_graphs, mut evidence) = (api.shared.env)
        .blocking(move || (paused(&graphs, now.wall), Evidence::new(&graphs, Fence(base), first_lost, only_graph)))
        .await;

    let from = predecessor.map_or_default(|predecessor| predecessor.oldest_open);
    let queried = foragers.into_iter().filter(|_| query.foragers.unwrap_or(true));
    let mut records = futures_util::stream::iter(queried)
        .map(|(forager, name)| {
            let api = api.clone();
            async move { (name, api.read_history(forager, from, Fence(base)).await) }
        })
        .buffered(CONCURRENT_READS);
    let backup_at = predecessor.map(|predecessor| predecessor.written_at);
    let mut foragers = Vec::new();
    while let Some((name, record)) = records.next().await {
        foragers.push(record.view(&name, backup_at));
        match record {
            // Matching an attempt can render its arguments, which is slow, so release the state lock after each
            // attempt.
            ForagerReport::History { attempts, .. } => {
                for past in attempts {
                    replica.read(|state| evidence.add(state, &name, past));
                }
            }
            ForagerReport::OnlyRunning(attempts) => {
                replica.read(|state| attempts.into_iter().for_each(|id| evidence.add_running(state, &name, id)));
            }
            ForagerReport::Missing => {}
        }
    }
    let (attempts, undecided, truncated) = evidence.finish();
    let truncated = truncated || paused_graphs.len() > RestoreReview::MAX_ITEMS;
    paused_graphs.truncate(RestoreReview::MAX_ITEMS);
    Ok(Json(RestoreReview {
        backup_at: backup_at.map(|at| at.to_string()),
        previous_lease: predecessor.map(|predecessor| predecessor.lease.to_string()),
        lease_wait_ms: lease_wait.0,
        foragers,
        attempts,
        undecided,
        paused_graphs,
        truncated,
    }))
}

fn paused(graphs: &[GraphRecord], now: WallTime) -> Vec<RestoredGraph> {
    let view = |graph: &GraphRecord| {
        Some(RestoredGraph {
            paused_by_restore: graph.restore_pause()? == RestorePause::ByRestore,
            id: graph.shape().graph().id.to_string(),
            passed_deadline: graph.held_deadline(now).map(|(_, deadline)| deadline.to_string()),
        })
    };
    graphs.iter().filter_map(view).collect()
}

impl Api {
    /// Reads a forager's whole history. An incomplete history is discarded and reported as missing, so that an operator
    /// cannot mistake it for a complete one.
    async fn read_history(&self, forager: ForagerNo, from: Fence, before: Fence) -> ForagerReport {
        let mut attempts: Vec<PastAttempt> = Vec::new();
        for _ in 0..MAX_CHUNKS {
            let read = HistoryRead { request: 0, from, before, after: attempts.last().map(|last| last.attempt) };
            let chunk = match self.shared.sessions.forager_history(forager, read).await {
                Some(ForagerHistory::Chunk(chunk)) => chunk,
                Some(ForagerHistory::OnlyRunning(running)) => return ForagerReport::OnlyRunning(running),
                None => break,
            };
            attempts.extend(chunk.attempts);
            if !chunk.more {
                let [irrevocable_since, others_since] = [chunk.irrevocable_since, chunk.others_since].map(WallTime);
                return ForagerReport::History { irrevocable_since, others_since, attempts };
            }
        }
        ForagerReport::Missing
    }
}

impl ForagerReport {
    fn view(&self, name: &Name, backup_at: Option<WallTime>) -> ForagerRecord {
        let (record, since) = match *self {
            Self::History { irrevocable_since, others_since, .. } => {
                (RecordState::Reported, Some((irrevocable_since, others_since)))
            }
            Self::OnlyRunning(_) => (RecordState::OnlyRunning, None),
            Self::Missing => (RecordState::NotReported, None),
        };
        ForagerRecord {
            name: name.to_string(),
            record,
            irrevocable_since: since.map(|(irrevocable, _)| irrevocable.to_string()),
            others_since: since.map(|(_, others)| others.to_string()),
            covers_backup: since.zip(backup_at).is_some_and(|((since, _), backup_at)| since <= backup_at),
        }
    }
}

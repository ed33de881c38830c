//! Makes the leader's store the cluster's, and says beforehand what that loses.
//!
//! An adoption deletes nothing, so adopting the previous store again undoes it.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use antfarm_api::requests::{AdoptQuery, NoQuery};
use antfarm_api::view;
use antfarm_api::views::{Adoption, StoreView};
use antfarm_model::{BatchId, Namespace, Outputs, Series, StoreMarker};
use antfarm_protocol::StoreStatus;
use antfarm_replication::health;
use antfarm_scheduler::{ArchiveCommand, FilesCommand, GraphRecord, State};
use antfarm_store::{Archive, ArchiveError, Store};
use axum::Json;
use futures_util::{FutureExt as _, StreamExt as _, TryFutureExt as _, TryStreamExt as _, stream};

use crate::api::Api;
use crate::api::http::extract::Params;
use crate::api::http::problem::{Kind, Problem};

/// The most processes that a refusal names.
const MAX_NAMED: usize = 5;

/// The most graphs whose attempts a preview lists, and the most attempts whose objects it lists. Graphs that are open or
/// ended last come first.
const MAX_COMPARED: usize = 1_024;

const CONCURRENT_LISTS: usize = 32;

/// A change of the archive's head.
struct Move {
    series: Series,
    from: Option<BatchId>,
    to: Option<BatchId>,
}

pub(crate) async fn preview(api: Api, _: NoQuery) -> Result<Json<Adoption>, Problem> {
    let moves = api.archive_moves().await?;
    Ok(Json(view!(Adoption {
        seen_by: api.others_with_the_store().await,
        lost_graphs: api.lost_graphs().await?,
        lost_datasets: api.lost_datasets().await?,
        lost_backups: api.lost_backups().await?,
        loses_archive: moves.iter().any(|it| it.from.is_some()),
        regains_archive: moves.iter().any(|it| it.to.is_some()),
    })))
}

/// Writes a new marker into the leader's store and commits it. Every queen and forager then looks for that marker.
pub(crate) async fn post(api: Api, Params(query): Params<AdoptQuery>) -> Result<Json<StoreView>, Problem> {
    if api.earlier_reply().is_some() {
        return Ok(Json(api.store_view()));
    }
    // A cluster can have an archive in `backup.url` and no store.
    let needs_store = api.shared.store.get().is_some() || api.archive(Series::Graphs).is_err();
    let own = if needs_store { Some(api.own_store().await?) } else { None };
    let (moves, mut command) = (api.archive_moves().await?, None);
    if let Some((store, namespace)) = own {
        if !query.force {
            refuse_if_seen(&api.others_with_the_store().await, store.url())?;
            api.refuse_incomplete_copy(store, namespace, &moves).await?;
        }
        let (replaces, fence) =
            api.shared.replica.read(|state| (state.store_marker(), state.fence(state.applied().index)));
        let marker = StoreMarker { namespace, id: api.shared.env.random() }.first();
        store.write_first_marker(marker, fence).await?;
        command = Some(FilesCommand::SetStore { marker, replaces });
    }
    for Move { series, from, to } in moves {
        api.propose_without_deduplication(vec![ArchiveCommand::move_head(series, from, to).into()]).await?;
        tracing::warn!(series = series.as_str(), is_earlier = to.is_some(), "switched to another archive");
    }
    // The heads are the archive's only objects that change, and a copy may have skipped them.
    for (series, archive) in Series::ALL.into_iter().filter_map(|series| Some((series, api.archive(series).ok()?))) {
        if let Some(head) = archive.head.filter(|it| Some(it.namespace) == api.shared.replica.read(State::namespace)) {
            archive.store.publish_head(series, head).await?;
        }
    }
    if let Some(command) = command {
        api.propose(command.into()).await?;
        api.shared.check_store().await;
    }
    Ok(Json(api.store_view()))
}

fn refuse_if_seen(others: &[String], url: &str) -> Result<(), Problem> {
    if others.is_empty() {
        return Ok(());
    }
    let (named, more) =
        (others[..others.len().min(MAX_NAMED)].join(", "), if others.len() > MAX_NAMED { ", …" } else { "" });
    let detail = format!(
        "the cluster's store is not lost: others still see it ({named}{more}). If you are moving it, change their [store] \
         too, and repeat the copy. Otherwise check that {url} is right and mounted on the leader. Their reports can be \
         30 s old; to give up the cluster's store anyway, add --force"
    );
    Err(Problem::new(Kind::ConfirmationRequired, detail))
}

impl Api {
    /// A store with the cluster's heartbeat is a copy or an earlier store, so what it lacks probably still exists.
    async fn refuse_incomplete_copy(&self, store: &Store, namespace: Namespace, moves: &[Move]) -> Result<(), Problem> {
        if self.shared.verify_store().await.is_some() || store.heartbeat(namespace).await?.is_none() {
            return Ok(());
        }
        if moves.iter().all(|it| it.from.is_none()) && self.lost_graphs().await? + self.lost_datasets().await? == 0 {
            return Ok(());
        }
        let detail = format!(
            "{} has only a part of the cluster's outputs or history. If you are moving the store, repeat the copy; to \
             give up the rest, add --force",
            store.url()
        );
        Err(Problem::new(Kind::ConfirmationRequired, detail))
    }

    /// The queens and foragers that see the cluster's store, if this queen does not.
    async fn others_with_the_store(&self) -> Vec<String> {
        let shared = &self.shared;
        if shared.replica.read(State::store_marker).is_none() || shared.verify_store().await.is_some() {
            return Vec::new();
        }
        let queens =
            shared.replica.health().passing_peers(health::Check::Store).into_iter().map(|id| format!("queen {id}"));
        let foragers = shared.store.foragers().into_iter().filter(|(_, report)| report.status == StoreStatus::Same);
        queens.chain(foragers.map(|(name, _)| format!("forager {name}"))).collect()
    }

    /// The number of graphs whose outputs the store lacks. A copy can have only some of those of a recent graph.
    async fn lost_graphs(&self) -> Result<u64, Problem> {
        let shared = &self.shared;
        let Some(store) = shared.store.get() else { return Ok(0) };
        let mut graphs = shared.graphs_with_outputs();
        graphs.sort_unstable_by_key(|(_, end)| end.map(Reverse));
        let (own, inherited) = shared.replica.read(|state| (state.namespace(), state.inherited_namespaces()));
        let mut lost: BTreeSet<_> = graphs.iter().map(|(graph, _)| *graph).collect();
        for namespace in own.into_iter().chain(inherited) {
            for graph in store.graphs(namespace).await? {
                lost.remove(&graph);
            }
        }
        let recent: Vec<_> = graphs.iter().map(|it| it.0).filter(|it| !lost.contains(it)).take(MAX_COMPARED).collect();
        let Some(own) = own else { return Ok(lost.len() as u64) };
        let compare = |graph| shared.compare_outputs(store, own, graph).map_ok(|it| it.missing.map(|it| it.key.graph));
        let measure = |Outputs { key, bytes, .. }| {
            store.has_outputs(key, bytes).map_ok(move |is_whole| (!is_whole).then_some(key.graph))
        };
        let records = shared.replica.read(|state| recent.iter().filter_map(|it| state.shared_graph(*it)).collect());
        let sample = shared.env.blocking(move || first_outputs(records, own)).await;
        let checks: Vec<_> = recent
            .into_iter()
            .map(|it| compare(it).boxed())
            .chain(sample.into_iter().map(|it| measure(it).boxed()))
            .collect();
        let found: Vec<_> = stream::iter(checks).buffer_unordered(CONCURRENT_LISTS).try_collect().await?;
        lost.extend(found.into_iter().flatten());
        Ok(lost.len() as u64)
    }

    /// The number of complete datasets of which the store lacks an object.
    async fn lost_datasets(&self) -> Result<u64, Problem> {
        let Some(store) = self.shared.store.get() else { return Ok(0) };
        let all: Vec<_> = self.shared.replica.read(|state| state.complete_datasets().collect());
        let checks: Vec<_> = all.into_iter().map(|it| store.has_outputs(it.key, it.bytes).boxed()).collect();
        let found: Vec<bool> = stream::iter(checks).buffer_unordered(CONCURRENT_LISTS).try_collect().await?;
        Ok(found.into_iter().filter(|is_whole| !is_whole).count() as u64)
    }

    async fn lost_backups(&self) -> Result<u64, Problem> {
        let (namespace, kept) = self.shared.replica.read(|state| (state.namespace(), state.backups().kept.clone()));
        let Some((store, namespace)) = self.shared.store.backups().zip(namespace) else { return Ok(0) };
        let listed = store.backups(namespace).await?;
        Ok(kept.iter().filter(|kept| !listed.iter().any(|it| it.id.index == kept.index && it.bytes.is_some())).count()
            as u64)
    }

    /// For each series whose head this queen does not find, the head that it does find, if any.
    async fn archive_moves(&self) -> Result<Vec<Move>, Problem> {
        let owners = self.shared.replica.read(|state| [state.namespace(), state.archive().predecessor]);
        let mut moves = Vec::new();
        for series in Series::ALL {
            let Ok(archive) = self.archive(series) else { break };
            if is_readable(&archive, archive.head).await? {
                continue;
            }
            let mut to = None;
            for namespace in owners.into_iter().flatten() {
                let published = archive.store.archive_head(namespace, series).await?;
                if to.is_none() && is_readable(&archive, published).await? {
                    to = published;
                }
            }
            let from = archive.head.filter(|head| head.at >= archive.horizon);
            moves.extend((from != to).then_some(Move { series, from, to }));
        }
        Ok(moves)
    }
}

/// The outputs whose blocks a preview measures.
fn first_outputs(graphs: Vec<Arc<GraphRecord>>, namespace: Namespace) -> Vec<Outputs> {
    let of_graph = |graph: Arc<GraphRecord>| {
        let own = graph.committed_outputs().filter(|it| it.key.namespace == namespace);
        own.take(MAX_COMPARED).copied().collect::<Vec<_>>()
    };
    graphs.into_iter().flat_map(of_graph).take(MAX_COMPARED).collect()
}

async fn is_readable(archive: &Archive, head: Option<BatchId>) -> Result<bool, Problem> {
    let archive = Archive { head: head.filter(|head| head.at >= archive.horizon), ..archive.clone() };
    match archive.newest().await {
        Ok(_) => Ok(archive.head.is_some()),
        Err(ArchiveError::Store(error)) => Err(error.into()),
        Err(ArchiveError::Missing(_) | ArchiveError::Damaged(_)) => Ok(false),
    }
}

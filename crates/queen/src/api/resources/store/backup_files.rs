//! Routes that check and release the files that automatic backups need.
//!
//! A release changes no state and deletes no backup. No later state has a removed graph again, so a deposed leader or a
//! late copy of the request deletes only what the caller has named.

use antfarm_api::requests::{BackupOutputs, CheckFilesRequest, NoQuery, ReleaseRequest};
use antfarm_api::view;
use antfarm_api::views::{CheckedFiles, HeldFiles};
use antfarm_model::{Fence, GraphNo, NodeNo, ObjectKey};
use antfarm_store::{StoreError, Usage};
use axum::Json;
use axum::extract::Path;
use bytes::Bytes;
use futures_util::{StreamExt as _, TryFutureExt as _, TryStreamExt as _, stream};

use crate::api::Api;
use crate::api::http::extract::json;
use crate::api::http::problem::Problem;
use crate::api::resources::graphs::upload::acquire_permit;
use crate::backups::held_graphs;

/// The number of graphs or outputs whose objects are listed or deleted concurrently.
const CONCURRENT: usize = 8;

const BUSY: &str = "checks or clean-ups of the store are in progress";

pub(crate) async fn preview(api: Api, _: NoQuery) -> Result<Json<HeldFiles>, Problem> {
    let (store, own) = api.verified_store().await?;
    let _permit = acquire_permit(&api.prunes, BUSY).await?;
    let graphs = api.shared.replica.read(held_graphs).into_iter().collect();
    api.sum_up(graphs, |graph| store.usage(own, Some(graph))).await
}

pub(crate) async fn release(api: Api, _: NoQuery, body: Bytes) -> Result<Json<HeldFiles>, Problem> {
    let graphs: Vec<_> = json::<ReleaseRequest>(&body)?.graphs.into_iter().map(GraphNo).collect();
    let (store, own) = api.verified_store().await?;
    if let Some(graph) = api.shared.replica.read(|state| graphs.iter().copied().find(|it| !state.is_graph_gone(*it))) {
        return Err(Problem::conflict(format!("no removed graph has the number {}: nothing was deleted", graph.0)));
    }
    let _permit = acquire_permit(&api.prunes, BUSY).await?;
    api.record_cluster_change("backup_files_released", None).await?;
    let delete = |graph| store.delete_graph(own, graph).inspect_ok(|usage| api.shared.metrics.store_deleted(*usage));
    let deleted = api.sum_up(graphs, delete).await?;
    tracing::warn!(graphs = deleted.graphs.len(), bytes = deleted.bytes, "deleted files that backups need");
    Ok(deleted)
}

/// Makes one listing for each of the outputs.
pub(crate) async fn check(
    api: Api,
    Path(index): Path<String>,
    _: NoQuery,
    body: Bytes,
) -> Result<Json<CheckedFiles>, Problem> {
    let index: u64 = index.parse().map_err(|_| Problem::not_found("a backup is named by its index"))?;
    let outputs = json::<CheckFilesRequest>(&body)?.outputs;
    if outputs.len() > CheckFilesRequest::MAX_OUTPUTS {
        return Err(Problem::bad_request(format!("send at most {} outputs", CheckFilesRequest::MAX_OUTPUTS)));
    }
    let keys = outputs.iter().map(key_of).collect::<Result<Vec<_>, _>>()?;
    let (store, _) = api.verified_store().await?;
    let _permit = acquire_permit(&api.prunes, BUSY).await?;
    let lookups: Vec<_> = keys.iter().zip(&outputs).map(|(key, one)| store.has_outputs(*key, one.bytes)).collect();
    let found: Vec<bool> = stream::iter(lookups).buffered(CONCURRENT).try_collect().await?;
    // The state is read last: what it keeps now, no sweep can have deleted before.
    Ok(Json(api.shared.replica.read(|state| {
        let is_kept = state.backups().kept.iter().any(|backup| backup.index.0 == index);
        let mut checked = CheckedFiles::default();
        for ((one, key), _) in outputs.into_iter().zip(keys).zip(found).filter(|(_, exists)| !exists) {
            if (one.open && is_kept) || (!state.is_graph_gone(key.graph) && state.may_need(&key)) {
                checked.missing.push(one.name);
            } else {
                checked.removed += 1;
            }
        }
        checked
    })))
}

fn key_of(outputs: &BackupOutputs) -> Result<ObjectKey, Problem> {
    Ok(ObjectKey {
        namespace: outputs.namespace.parse().map_err(|why| Problem::bad_request(format!("namespace: {why}")))?,
        graph: GraphNo(outputs.graph),
        node: NodeNo(outputs.node),
        index: outputs.index,
        fence: Fence(outputs.fence),
    })
}

impl Api {
    /// Adds up what `visit` counts or deletes, and leaves out the graphs without objects.
    async fn sum_up<F: Future<Output = Result<Usage, StoreError>>>(
        &self,
        graphs: Vec<GraphNo>,
        visit: impl Fn(GraphNo) -> F,
    ) -> Result<Json<HeldFiles>, Problem> {
        let visit = |graph| visit(graph).map_ok(move |usage| (graph, usage));
        let mut visits = stream::iter(graphs).map(visit).buffered(CONCURRENT);
        let (mut graphs, mut total) = (Vec::new(), Usage::default());
        while let Some((graph, usage)) = visits.try_next().await? {
            graphs.extend((usage.objects > 0).then_some(graph));
            total += usage;
        }
        let backups = self.shared.replica.read(|state| state.backups().clone());
        let mut all = backups.kept.iter().chain(&backups.pending);
        let newest = all.rfind(|backup| graphs.iter().any(|graph| backup.pins(*graph)));
        Ok(Json(view!(HeldFiles {
            needed_until: newest.map(|backup| backup.taken_at.to_string()),
            graphs: graphs.iter().map(|graph| graph.0).collect(),
            objects: total.objects,
            bytes: total.bytes,
        })))
    }
}

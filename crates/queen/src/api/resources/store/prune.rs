//! Previews and deletes the objects that other clusters left in the store.
//!
//! Only the graphs that a restore brought in can refer to another cluster's objects, and those graphs can only be
//! removed. So a graph that is absent after a linearizable read never needs them again, even if this queen is deposed
//! during the prune. Whether another cluster still needs them is known only from the heartbeats: that of their writer,
//! and those of other clusters that were restored from it.

use std::collections::{BTreeMap, BTreeSet};

use antfarm_api::requests::{NoQuery, PruneRequest};
use antfarm_api::views::{InheritedView, NamespaceView};
use antfarm_model::{GraphNo, Namespace, Span, WallTime};
use antfarm_scheduler::State;
use antfarm_store::{Heartbeat, Identity, Store, Usage};
use axum::Json;
use axum::extract::Path;
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};

use crate::api::Api;
use crate::api::http::extract::json;
use crate::api::http::problem::{Kind, Problem};
use crate::api::resources::graphs::upload::acquire_permit;

/// Maximum number of previews and prunes in progress on one queen.
pub(crate) const MAX_PRUNES: usize = 2;

/// A cluster counts as active for this long after its latest heartbeat.
const ACTIVE_FOR: Span = Span::from_secs(10 * 60);

/// Number of graphs whose objects are counted or deleted concurrently.
const CONCURRENT_GRAPHS: usize = 8;

/// Counts what a prune of each other namespace would delete and keep.
pub(crate) async fn preview(api: Api, _: NoQuery) -> Result<Json<InheritedView>, Problem> {
    let (store, own) = api.verified_store().await?;
    let _permit = acquire_permit(&api.prunes, "previews or prunes are in progress").await?;
    let mut namespaces = Vec::new();
    for (namespace, last_use) in last_uses(store, own).await? {
        let Survey { view, .. } = api.survey(store, namespace, last_use).await?;
        let all = store.usage(namespace, None).await?;
        let (objects, bytes) =
            (all.objects.saturating_sub(view.kept_objects), all.bytes.saturating_sub(view.kept_bytes));
        namespaces.push(NamespaceView { objects, bytes, ..view });
    }
    Ok(Json(InheritedView { namespaces }))
}

/// Deletes a namespace, except its backups and the graphs that the state or a backup needs. An interrupted prune can be
/// repeated.
pub(crate) async fn post(
    api: Api,
    Path(id): Path<String>,
    _: NoQuery,
    body: Bytes,
) -> Result<Json<NamespaceView>, Problem> {
    let PruneRequest { force } = json(&body)?;
    let namespace: Namespace =
        id.parse().map_err(|why| Problem::not_found(format!("there is no such cluster: {why}")))?;
    let (store, own) = api.verified_store().await?;
    if namespace == own {
        return Err(Problem::conflict(format!(
            "{namespace} is this cluster, whose objects go with their graphs: use `antfarm graph delete`"
        )));
    }
    let _permit = acquire_permit(&api.prunes, "previews or prunes are in progress").await?;
    let last_use = last_uses(store, own).await?.remove(&namespace).flatten();
    let Survey { view, unused } = api.survey(store, namespace, last_use).await?;
    if api.earlier_reply().is_some() {
        return Ok(Json(view));
    }
    if let Some(LastUse { at, by }) = last_use.filter(|_| view.active && !force) {
        let detail = format!(
            "the cluster {by} was active at {at}, and may still need these objects: stop it and wait {ACTIVE_FOR}, or \
             use --force"
        );
        return Err(Problem::new(Kind::ConfirmationRequired, detail));
    }
    let mut deleted = Usage::default();
    let mut count = |usage| {
        api.shared.metrics.store_deleted(usage);
        deleted += usage;
    };
    let mut graphs =
        stream::iter(unused).map(|graph| store.delete_graph(namespace, graph)).buffer_unordered(CONCURRENT_GRAPHS);
    while let Some(usage) = graphs.try_next().await? {
        count(usage);
    }
    count(store.delete_namespace_metadata(namespace).await?);
    tracing::info!(%namespace, deleted.objects, deleted.bytes, "pruned another cluster's objects");
    Ok(Json(NamespaceView { objects: deleted.objects, bytes: deleted.bytes, ..view }))
}

/// The latest heartbeat of a cluster that wrote or inherited a namespace.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct LastUse {
    at: WallTime,
    by: Namespace,
}

/// Each namespace other than `own`, with its last use by a cluster other than `own`.
async fn last_uses(store: &Store, own: Namespace) -> Result<BTreeMap<Namespace, Option<LastUse>>, Problem> {
    let others: Vec<_> = store.namespaces().await?.into_iter().filter(|namespace| *namespace != own).collect();
    let mut uses: BTreeMap<_, _> = others.iter().map(|namespace| (*namespace, None)).collect();
    for by in others {
        let Some(Heartbeat { wall_ms, inherited }) = store.heartbeat(by).await? else { continue };
        let this = Some(LastUse { at: WallTime(wall_ms), by });
        for namespace in inherited.into_iter().chain([by]) {
            uses.entry(namespace).and_modify(|last| *last = this.max(*last));
        }
    }
    Ok(uses)
}

/// The contents of another cluster's namespace.
struct Survey {
    /// Counts only the kept objects.
    view: NamespaceView,
    /// The graphs that have objects there and that neither the state nor a backup needs.
    unused: Vec<GraphNo>,
}

impl Api {
    /// Like `own_store`, after a linearizable read and a check that the store is the cluster's.
    pub(crate) async fn verified_store(&self) -> Result<(&Store, Namespace), Problem> {
        // The route's own check is skipped for a stale read.
        self.shared.replica.read_index().await.map_err(|_| Problem::no_leader())?;
        let (store, own) = self.own_store().await?;
        let marker = self.shared.replica.read(State::store_marker).ok_or_else(|| {
            Problem::new(
                Kind::StoreUnavailable,
                "the cluster has not reached its store yet: see `antfarm store status`",
            )
        })?;
        if store.identify(marker).await? == Identity::Live { Ok((store, own)) } else { Err(self.other_store(store)) }
    }

    /// The graphs that are open in a backup of the cluster `namespace`, or of a cluster that a restore relates to it.
    async fn pinned_by_stored_backups(&self, namespace: Namespace) -> Result<BTreeSet<GraphNo>, Problem> {
        let mut pinned = BTreeSet::new();
        let Some(store) = self.shared.store.backups() else { return Ok(pinned) };
        for (id, _) in
            store.verified_backups().await?.into_iter().filter(|(id, _)| id.namespace.is_related_to(namespace))
        {
            pinned.extend(store.backup_receipt(id).await?.into_iter().flat_map(|receipt| receipt.pinned).map(GraphNo));
        }
        Ok(pinned)
    }

    async fn survey(&self, store: &Store, namespace: Namespace, last_use: Option<LastUse>) -> Result<Survey, Problem> {
        let pinned = self.pinned_by_stored_backups(namespace).await?;
        let is_kept = |graph: &GraphNo| {
            pinned.contains(graph)
                || self.shared.replica.read(|state| {
                    state.graph(*graph).is_some() || state.is_dataset(*graph) || state.backups().pins(*graph)
                })
        };
        let (kept_graphs, unused): (Vec<_>, _) = store.graphs(namespace).await?.into_iter().partition(is_kept);
        let mut kept = store.backup_usage(namespace).await?;
        let mut graphs = stream::iter(kept_graphs)
            .map(|graph| store.usage(namespace, Some(graph)))
            .buffer_unordered(CONCURRENT_GRAPHS);
        while let Some(usage) = graphs.try_next().await? {
            kept += usage;
        }
        let view = NamespaceView {
            id: namespace.to_string(),
            objects: 0,
            bytes: 0,
            kept_objects: kept.objects,
            kept_bytes: kept.bytes,
            last_active: last_use.map(|last| last.at.to_string()),
            active: last_use.is_some_and(|last| self.shared.env.wall_ms().saturating_sub(last.at.0) < ACTIVE_FOR.0),
        };
        Ok(Survey { view, unused })
    }
}

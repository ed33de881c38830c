//! When the next automatic backup is due, and the list of those in a store. The leader's task takes them.

use std::collections::BTreeSet;

use antfarm_api::view;
use antfarm_api::views::Backup;
use antfarm_model::{GraphNo, Span, WallTime};
use antfarm_scheduler::State;
use antfarm_store::{Store, StoreError};
use futures_util::future::BoxFuture;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};

/// The longest that a restored cluster waits with its first backup. Until then, `latest` still means the same backup
/// for the queens that are restored late.
const AFTER_RESTORE: Span = Span::from_secs(15 * 60);

const CONCURRENT_READS: usize = 8;

/// Whether a backup should begin. A time far in the future counts as old, so that a wrong clock cannot stop backups.
pub(crate) fn is_due(state: &State, every: Span, now: WallTime) -> bool {
    match (state.backups().kept.last(), state.restore_base()) {
        (Some(newest), _) => now.0.abs_diff(newest.taken_at.0) >= every.0,
        (None, Some(restored_us)) => now.0.abs_diff(restored_us / 1_000) >= every.min(AFTER_RESTORE).0,
        (None, None) => true,
    }
}

/// The age of the newest verified backup.
pub(crate) fn newest_age(state: &State, now: WallTime) -> Option<Span> {
    state.backups().kept.last().map(|newest| Span(now.0.saturating_sub(newest.taken_at.0)))
}

/// The removed graphs whose objects the sweeper leaves for backups.
pub(crate) fn held_graphs(state: &State) -> BTreeSet<GraphNo> {
    state.backups().pinned().filter(|graph| state.is_graph_gone(*graph)).collect()
}

/// Lists the verified backups in a store, newest first within each cluster. The cluster with the newest comes first.
#[doc(hidden)]
pub fn list_backups(store: &Store, now: WallTime) -> BoxFuture<'_, Result<Vec<Backup>, StoreError>> {
    Box::pin(async move {
        let views = stream::iter(store.verified_backups().await?.into_iter().rev()).map(|(id, bytes)| async move {
            let receipt = store.receipt(id).await?;
            let confirmed = receipt.as_ref().is_some_and(|it| it.confirmed);
            let receipt = receipt.as_ref().map(|it| &it.contents);
            let backup = view!(Backup {
                url: store.backup_url(id),
                cluster_uid: id.namespace.to_string(),
                index: id.index.0,
                bytes,
                cluster_id: receipt.map(|it| it.cluster.to_string()),
                taken_at: receipt.map(|it| WallTime(it.wall_ms).to_string()),
                age_ms: receipt.map(|it| now.0.saturating_sub(it.wall_ms)),
                graphs: receipt.map(|it| it.graphs),
                open_graphs: receipt.map(|it| it.open_graphs),
                foragers: receipt.and_then(|it| it.foragers),
                confirmed,
            });
            Ok::<_, StoreError>(backup)
        });
        let views: Vec<Backup> = views.buffered(CONCURRENT_READS).try_collect().await?;
        let mut clusters: Vec<_> = views.chunk_by(|one, next| one.cluster_uid == next.cluster_uid).collect();
        clusters.sort_by_key(|backups| backups[0].age_ms.unwrap_or(u64::MAX));
        Ok(clusters.concat())
    })
}

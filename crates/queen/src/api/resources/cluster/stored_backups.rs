//! Routes that list and download automatic backups, for clients that lack the store's credentials.

use antfarm_api::requests::NoQuery;
use antfarm_api::view;
use antfarm_api::views::Backups;
use antfarm_scheduler::State;
use axum::Json;
use axum::extract::Path;
use axum::response::Response;

use crate::api::Api;
use crate::api::http::problem::Problem;
use crate::backups::list_backups;

/// The size of one read from the store.
const RANGE_BYTES: usize = 2 << 20;

pub(crate) async fn list(api: Api, _: NoQuery) -> Result<Json<Backups>, Problem> {
    let shared = &api.shared;
    let backups = match shared.store.backups() {
        Some(store) => list_backups(store, shared.cluster_wall()).await?,
        None => Vec::new(),
    };
    Ok(Json(view!(Backups {
        url: shared.store.backups().map(|store| store.url().to_owned()),
        every_ms: shared.options.backup_every.map(|every| every.0),
        keep: shared.options.backups_kept(),
        cluster_uid: shared.replica.read(State::namespace).map(|namespace| namespace.to_string()),
        error: shared.store.with_reports(|reports| reports.backup_error.clone()),
        backups,
    })))
}

/// Streams one of this cluster's backups. Its tokens give no access to those of another cluster in the same store.
pub(crate) async fn read(api: Api, Path(index): Path<String>, _: NoQuery) -> Result<Response, Problem> {
    let missing = || Problem::not_found("this cluster has no such backup: see `antfarm cluster backups`");
    let namespace = api.shared.replica.read(State::namespace);
    let (store, namespace) = api.shared.store.backups().cloned().zip(namespace).ok_or_else(missing)?;
    let mut verified = store.backups(namespace).await?.into_iter().filter(|listed| listed.has_receipt);
    let listed = verified.find(|listed| index.parse() == Ok(listed.id.index.0)).ok_or_else(missing)?;
    let (key, bytes) = (listed.id.key(), listed.bytes.ok_or_else(missing)?);
    let name = format!("{}.backup.gz", listed.id.index.0);
    let response = api.download(&name, Some(bytes), |mut sink| async move {
        for start in (0..bytes).step_by(RANGE_BYTES) {
            let range = start..bytes.min(start + RANGE_BYTES as u64);
            sink.write(&store.read_backup(&key, Some(range)).await?.ok_or_else(missing)?).await?;
        }
        sink.finish().await
    });
    response.await
}

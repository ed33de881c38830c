//! Routes that show the object store's status and adopt a replaced store.

pub(crate) mod prune;
pub(crate) mod requirements;

use antfarm_api::requests::NoQuery;
use antfarm_api::views::{ForagerStoreView, StoreView};
use antfarm_model::{Namespace, StoreMarker};
use antfarm_scheduler::{FilesCommand, State};
use antfarm_store::{Store, StoreError};
use axum::Json;

use crate::api::Api;
use crate::api::http::problem::{Kind, Problem};
use crate::convert::ToApi;

/// Returns the results of the latest checks. It sends no request to the store, so it also responds during an outage.
pub(crate) async fn show(api: Api, _: NoQuery) -> Json<StoreView> {
    Json(api.store_view())
}

/// Writes a new marker into the leader's store and commits it. Every queen and forager then looks for that marker.
pub(crate) async fn adopt(api: Api, _: NoQuery) -> Result<Json<StoreView>, Problem> {
    if api.earlier_reply().is_none() {
        if api.adopt_archive().await? && api.shared.store.get().is_none() {
            return Ok(Json(api.store_view()));
        }
        let (store, namespace) = api.own_store().await?;
        let replaces = api.shared.replica.read(State::store_marker);
        let marker = StoreMarker { namespace, id: api.shared.env.random() };
        store.write_marker(marker).await?;
        api.propose(FilesCommand::SetStore { marker, replaces }.into()).await?;
        api.shared.check_store().await;
    }
    Ok(Json(api.store_view()))
}

impl Api {
    fn store_view(&self) -> StoreView {
        let (store, (status, detail)) = (&self.shared.store, self.shared.store.status());
        let (namespace, (bundles, bundle_bytes)) =
            self.shared.replica.read(|state| (state.namespace(), state.bundle_totals()));
        let foragers = store.foragers().into_iter().map(|(name, report)| ForagerStoreView {
            name: name.to_string(),
            status: report.status.to_api().into(),
            detail: report.detail,
        });
        StoreView {
            url: store.get().map(|store| store.url().to_owned()),
            status: status.to_api().into(),
            detail,
            namespace: namespace.map(|namespace| namespace.to_string()),
            foragers: foragers.collect(),
            bundles: bundles as u64,
            bundle_bytes,
            bundle_limit_bytes: self.shared.options.bundle_limit(),
        }
    }

    /// This queen's store and the cluster's namespace in it. Fails if the cluster does not have both yet.
    async fn own_store(&self) -> Result<(&Store, Namespace), Problem> {
        self.require_files_level().await?;
        let store = self.shared.store.get().ok_or_else(|| self.no_store("this request needs an object store"))?;
        let namespace = self.shared.replica.read(State::namespace).ok_or_else(|| {
            Problem::not_ready("the cluster was restored and does not have its new id yet: try again in a moment")
        })?;
        Ok((store, namespace))
    }

    /// The problem for a queen whose store responds, but is not the one that the cluster uses.
    pub(crate) fn other_store(&self, store: &Store) -> Problem {
        let detail = format!(
            "the store of queen {}, {}, is not the cluster's store: correct its store.url, or run `antfarm store adopt` if \
             the store was replaced on purpose",
            self.shared.config.id,
            store.url()
        );
        Problem::new(Kind::StoreUnavailable, detail)
    }
}

impl From<StoreError> for Problem {
    fn from(error: StoreError) -> Self {
        Self::new(Kind::StoreUnavailable, error.to_string())
    }
}

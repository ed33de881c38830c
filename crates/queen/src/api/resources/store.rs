//! The route that shows the object store's status.

pub(crate) mod adopt;
pub(crate) mod backup_files;
pub(crate) mod prune;
pub(crate) mod requirements;

use std::time::Duration;

use antfarm_api::requests::StoreQuery;
use antfarm_api::views::{ForagerStoreView, StoreView};
use antfarm_model::Namespace;
use antfarm_protocol::StoreStatus;
use antfarm_scheduler::State;
use antfarm_store::{Store, StoreError};
use axum::Json;
use tokio::time::timeout;

use crate::api::Api;
use crate::api::http::extract::Params;
use crate::api::http::problem::{Kind, Problem};
use crate::convert::ToApi;
use crate::store::Check;

/// How long a check waits for the store, so that the status also responds during an outage.
const CHECK_TIMEOUT: Duration = Duration::from_secs(3);

/// Returns the results of the latest checks, or first checks that the leader can read and write.
pub(crate) async fn show(api: Api, Params(query): Params<StoreQuery>) -> Json<StoreView> {
    let check = async {
        let Some((marker, store)) = api.shared.verify_store().await.zip(api.shared.store.get()) else { return };
        if api.shared.store.begin_write_check() {
            api.shared.store.record_write(api.shared.write_heartbeat(store, marker).await);
        }
    };
    let is_silent = query.check && timeout(CHECK_TIMEOUT, check).await.is_err();
    let mut view = api.store_view();
    if is_silent && view.status() == antfarm_api::StoreStatus::Same {
        view.status = StoreStatus::Unreachable.to_api().into();
        view.detail = format!("{} did not respond within {} s", view.detail, CHECK_TIMEOUT.as_secs());
    }
    Json(view)
}

impl Api {
    fn store_view(&self) -> StoreView {
        let store = &self.shared.store;
        let Check { marker, status, detail } = store.latest();
        // Without a marker, the write that fails is the one that would put the store into use.
        let write_error = store.with_reports(|reports| reports.write_error.clone());
        let write_error = write_error.filter(|_| status == StoreStatus::Same || marker.is_none());
        let (status, detail) = write_error.map_or((status, detail), |error| (StoreStatus::Unreachable, error));
        let missing =
            store.with_reports(|reports| reports.missing_outputs(marker?)).filter(|_| status == StoreStatus::Same);
        let (status, detail) = missing.map_or((status, detail), |missing| (StoreStatus::Different, missing));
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

//! Checks whether this queen's store has the cluster's marker.

use std::time::Duration;

use antfarm_model::{Namespace, StoreMarker};
use antfarm_protocol::StoreStatus;
use antfarm_replication::health;
use antfarm_scheduler::{Rule, State};
use antfarm_store::{Heartbeat, Identity, Store, StoreError};
use tokio::time::{sleep, timeout};

use crate::shared::Shared;

/// Interval between checks whether the cluster's marker has changed or a request is due.
const POLL: Duration = Duration::from_millis(500);

/// Interval between requests to a store that responds, while no transfer is in progress.
const IDLE_INTERVAL: Duration = Duration::from_secs(30);

/// The same on the leader, which hands over if only it has lost the store.
const LEADER_INTERVAL: Duration = Duration::from_secs(10);

/// Interval between requests after a failure, and while transfers are in progress.
const SHORT_INTERVAL: Duration = Duration::from_secs(2);

/// A store that takes longer than this to return the marker counts as unreachable.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Requested while the cluster has no marker, to find out whether the store responds.
const PROBE: StoreMarker = StoreMarker { namespace: Namespace([0, 0]), id: 0 };

pub(super) const UNCONFIGURED: &str = "store.url is not set";

/// The result of one check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Check {
    /// The cluster's marker at the time.
    pub(crate) marker: Option<StoreMarker>,
    pub(crate) status: StoreStatus,
    /// The store's URL or the error.
    pub(crate) detail: String,
}

impl Check {
    /// The cluster's marker, if the store has it.
    pub(crate) fn verified(&self) -> Option<StoreMarker> {
        self.marker.filter(|_| self.status == StoreStatus::Same)
    }
}

/// Keeps the status up to date. Never returns.
pub(crate) async fn run(shared: Shared) {
    let mut checked_at = None;
    loop {
        let latest = shared.store.latest();
        let is_transferring = shared.store.with_reports(|reports| reports.transfers().next().is_some());
        // A peer's failure may be everyone's, and then must not make this queen look fitter.
        let is_in_doubt =
            latest.marker != latest.verified() || shared.replica.health().fails_elsewhere(health::Check::Store);
        let is_urgent = is_transferring || latest.status == StoreStatus::Unreachable || is_in_doubt;
        let usual = if shared.is_presumed_leader() { LEADER_INTERVAL } else { IDLE_INTERVAL };
        let interval = if is_urgent { SHORT_INTERVAL } else { usual };
        if checked_at.is_none_or(|at| at + interval <= shared.env.monotonic())
            || latest.marker != shared.replica.read(State::store_marker)
        {
            shared.verify_store().await;
            checked_at = Some(shared.env.monotonic());
        }
        sleep(POLL).await;
    }
}

impl Shared {
    /// Checks the store with one request, and returns the new status with the store's URL or the error.
    pub(crate) async fn check_store(&self) -> (StoreStatus, String) {
        self.verify_store().await;
        self.store.status()
    }

    pub(crate) async fn write_heartbeat(&self, store: &Store, marker: StoreMarker) -> Result<(), StoreError> {
        let heartbeat =
            Heartbeat { wall_ms: self.env.wall_ms(), inherited: self.replica.read(State::inherited_namespaces) };
        store.write_heartbeat(marker.namespace, &heartbeat).await
    }

    /// Returns the error once the store fails a check. It waits first, so a request that responds quickly causes none.
    pub(crate) async fn until_store_unreachable(&self) -> String {
        loop {
            sleep(SHORT_INTERVAL).await;
            if let (StoreStatus::Unreachable, detail) = self.check_store().await {
                return detail;
            }
        }
    }

    /// Checks the store with one request. Returns the cluster's marker if the store has it.
    pub(crate) async fn verify_store(&self) -> Option<StoreMarker> {
        let (marker, is_upgraded) = self.replica.read(|state| (state.store_marker(), state.follows(Rule::Files)));
        let (status, detail) = match &self.store.opened {
            None => (StoreStatus::Unconfigured, UNCONFIGURED.to_owned()),
            Some(Err(error)) => (StoreStatus::Unreachable, error.to_string()),
            Some(Ok(store)) => look_for(store, marker, is_upgraded).await,
        };
        let check = Check { marker, status, detail };
        let verified = check.verified();
        *super::lock(&self.store.latest) = check;
        verified
    }
}

async fn look_for(store: &Store, marker: Option<StoreMarker>, is_upgraded: bool) -> (StoreStatus, String) {
    let url = store.url();
    let flaw = async {
        match marker {
            Some(marker) => store.identify(marker).await.map(Identity::flaw),
            None => store.has_marker(PROBE).await.map(|_| None),
        }
    };
    match (timeout(TIMEOUT, flaw).await, marker) {
        (Err(_), _) => (StoreStatus::Unreachable, format!("{url} did not respond within {} s", TIMEOUT.as_secs())),
        (Ok(Err(error)), _) => (StoreStatus::Unreachable, error.to_string()),
        (Ok(Ok(None)), Some(_)) => (StoreStatus::Same, url.to_owned()),
        (Ok(Ok(Some(flaw))), Some(_)) => (StoreStatus::Different, format!("{url} {flaw}")),
        (Ok(Ok(_)), None) if is_upgraded => {
            (StoreStatus::Different, format!("{url} is not in use until a leader has written the cluster's marker"))
        }
        (Ok(Ok(_)), None) => {
            (StoreStatus::Different, format!("{url} is not in use until you run `antfarm cluster upgrade`"))
        }
    }
}

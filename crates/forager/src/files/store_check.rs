//! Checks that the forager's object store has the cluster's marker, and holds transfers back until it does.

use std::time::Duration;

use antfarm_env::Env;
use antfarm_model::StoreMarker;
use antfarm_protocol::{ForagerStore, StoreStatus};
use antfarm_store::{Identity, Store};
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};

use super::FilesEvent;
use super::transfer::{Meter, shortened};

/// The interval between checks while the store has the marker.
const CHECK_INTERVAL: Duration = Duration::from_secs(30);

/// Otherwise, the interval doubles between these bounds.
const MIN_RETRY_INTERVAL: Duration = Duration::from_millis(250);
const MAX_RETRY_INTERVAL: Duration = Duration::from_secs(4);

/// The handle to the task that checks the store. Dropping it stops the task.
pub(super) struct StoreCheck {
    store: Option<Store>,
    /// The marker that the leader has named.
    expected: watch::Sender<Option<StoreMarker>>,
    finding: watch::Sender<Finding>,
}

/// What is known about the expected marker.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Finding {
    /// The result of the latest check.
    report: Option<ForagerStore>,
    /// Whether the store had the marker when it last responded. An outage does not change this.
    is_verified: bool,
}

/// The forager has no store, or one that is not the cluster's.
#[derive(Debug, Clone, Copy)]
pub(super) struct Mismatch;

impl StoreCheck {
    pub(super) fn start(env: &Env, store: Option<Store>, events: mpsc::Sender<FilesEvent>) -> Self {
        let ((expected, markers), finding) = (watch::channel(None), watch::Sender::default());
        env.spawn(follow(store.clone(), markers, finding.clone(), events));
        Self { store, expected, finding }
    }

    pub(super) fn store(&self) -> Option<&Store> {
        self.store.as_ref()
    }

    /// If the marker is that of another store, transfers stop until it is verified. A renewal only starts a check.
    pub(super) fn expect(&self, marker: StoreMarker) {
        self.expected.send_if_modified(|expected| {
            let before = expected.replace(marker);
            if !is_same_store(before, marker) {
                self.finding.send_replace(Finding::default());
            }
            before != Some(marker)
        });
    }

    pub(super) fn report(&self) -> Option<ForagerStore> {
        self.finding.borrow().report.clone()
    }

    /// Whether the forager has a store that is not known to be another one than the cluster's.
    pub(super) fn may_be_verified(&self) -> bool {
        self.store.is_some() && !self.finding.borrow().is_mismatch()
    }

    /// Waits until the store has responded to a check, and returns it if it is the cluster's.
    pub(super) async fn checked(&self, meter: &Meter) -> Result<&Store, Mismatch> {
        self.wait(meter, |finding| finding.is_verified || finding.is_mismatch()).await.ok_or(Mismatch)
    }

    /// Waits until the store is known to be the cluster's.
    pub(super) async fn verified(&self, meter: &Meter) -> &Store {
        self.wait(meter, |finding| finding.is_verified).await.expect("only a configured store is verified")
    }

    /// Runs `work`, unless the store stops being the cluster's first.
    pub(super) async fn while_verified<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let mut findings = self.finding.subscribe();
        tokio::select! {
            biased;
            () = async { drop(findings.wait_for(|finding| !finding.is_verified).await) } => None,
            value = work => Some(value),
        }
    }

    /// Waits until `is_final`, showing the latest error in `meter`. Returns the store if it is verified then.
    async fn wait(&self, meter: &Meter, is_final: impl Fn(&Finding) -> bool) -> Option<&Store> {
        let mut findings = self.finding.subscribe();
        loop {
            let finding = findings.borrow_and_update().clone();
            if is_final(&finding) {
                meter.set_delay(None);
                return self.store.as_ref().filter(|_| finding.is_verified);
            }
            meter.set_delay(finding.report.map(|report| report.detail));
            findings.changed().await.expect("`self` has a sender");
        }
    }
}

impl Finding {
    fn is_mismatch(&self) -> bool {
        let status = self.report.as_ref().map(|report| report.status);
        matches!(status, Some(StoreStatus::Different | StoreStatus::Unconfigured))
    }
}

/// Checks the latest expected marker until the handle is dropped.
async fn follow(
    store: Option<Store>,
    mut markers: watch::Receiver<Option<StoreMarker>>,
    finding: watch::Sender<Finding>,
    events: mpsc::Sender<FilesEvent>,
) {
    let mut retry_interval = MIN_RETRY_INTERVAL;
    while markers.wait_for(Option::is_some).await.is_ok() && markers.has_changed().is_ok() {
        let marker = markers.borrow_and_update().expect("a marker is never withdrawn");
        let is_verified = finding.borrow().is_verified;
        // A renewal must not interrupt a check: they come sooner than a request to a silent store fails.
        let mut later = markers.clone();
        let report = tokio::select! {
            biased;
            () = async { drop(later.wait_for(|now| !is_same_store(*now, marker)).await) } => continue,
            report = check(store.as_ref(), marker, is_verified) => report,
        };
        let is_settled = matches!(report.status, StoreStatus::Same | StoreStatus::Unconfigured);
        if publish(&finding, &markers, &report) {
            let _ = events.send(FilesEvent::StoreChecked(report)).await; // the event loop may have exited
        }
        let pause = async {
            match store.as_ref().filter(|_| is_settled) {
                Some(store) => drop(timeout(CHECK_INTERVAL, store.until_write_fails()).await),
                None => sleep(if is_settled { CHECK_INTERVAL } else { retry_interval }).await,
            }
        };
        tokio::select! {
            biased;
            changed = markers.changed() => if changed.is_err() {
                return;
            },
            () = pause => {}
        }
        retry_interval = if is_settled { MIN_RETRY_INTERVAL } else { MAX_RETRY_INTERVAL.min(2 * retry_interval) };
    }
}

fn is_same_store(expected: Option<StoreMarker>, marker: StoreMarker) -> bool {
    expected.is_some_and(|expected| expected.is_same_store(marker))
}

/// A store that refuses writes counts as unreachable, once it is verified. The leader then keeps waiting for logs.
async fn check(store: Option<&Store>, marker: StoreMarker, is_verified: bool) -> ForagerStore {
    let (status, detail) = match store {
        None => (StoreStatus::Unconfigured, "the forager's configuration has no `store.url`".to_owned()),
        Some(store) => match store.identify(marker).await.map(Identity::flaw) {
            Ok(None) if is_verified && let Some(error) = store.write_error() => {
                (StoreStatus::Unreachable, error.to_string())
            }
            Ok(None) => (StoreStatus::Same, store.url().to_owned()),
            Ok(Some(flaw)) => (StoreStatus::Different, format!("{} {flaw}", store.url())),
            Err(error) => (StoreStatus::Unreachable, error.to_string()),
        },
    };
    ForagerStore { marker, status, detail: shortened(detail) }
}

/// Records the result of a check, unless another store is expected by now. Returns whether the leader needs it.
fn publish(
    finding: &watch::Sender<Finding>,
    expected: &watch::Receiver<Option<StoreMarker>>,
    report: &ForagerStore,
) -> bool {
    // The marker stays borrowed, so that `StoreCheck::expect` resets the finding after this update.
    let expected = expected.borrow();
    is_same_store(*expected, report.marker)
        && finding.send_if_modified(|finding| {
            finding.is_verified = match report.status {
                StoreStatus::Same => true,
                StoreStatus::Different | StoreStatus::Unconfigured => false,
                StoreStatus::Unreachable => finding.is_verified,
            };
            let before = finding.report.replace(report.clone());
            before.is_none_or(|before| (before.marker, before.status) != (report.marker, report.status))
        })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use antfarm_env::SystemEnvironment;
    use antfarm_model::Namespace;
    use antfarm_store::{InjectedBackend, MemoryBackend};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_store_that_takes_longer_to_fail_than_the_marker_lasts_is_still_reported() {
        let (env, backend) = (Env::new(SystemEnvironment::current()), MemoryBackend::default());
        backend.set_available(false);
        backend.set_delay(Duration::from_secs(40));
        let (sender, mut events) = mpsc::channel(1);
        let check = StoreCheck::start(&env, Some(InjectedBackend(Arc::new(backend)).open(&env)), sender);
        let mut marker = StoreMarker { namespace: Namespace([1, 2]), id: 9 };
        for _ in 0..20 {
            check.expect(marker);
            sleep(Duration::from_secs(30)).await;
            marker = marker.renewed();
        }
        let Ok(FilesEvent::StoreChecked(report)) = events.try_recv() else { panic!("no check has ended") };
        assert_eq!(report.status, StoreStatus::Unreachable);
    }
}

//! Gauges about bundles, backups, the object store and file transfers.

use antfarm_protocol::StoreStatus;
use antfarm_scheduler::State;

use super::page::Page;
use crate::backups::newest_age;
use crate::shared::Shared;

const STATUSES: [(&str, StoreStatus); 4] = [
    ("unconfigured", StoreStatus::Unconfigured),
    ("same", StoreStatus::Same),
    ("different", StoreStatus::Different),
    ("unreachable", StoreStatus::Unreachable),
];

/// Adds the gauges. Takes time linear in the number of transfers.
pub(super) fn add(page: &mut Page, shared: &Shared) {
    let (bundles, bytes) = shared.replica.read(State::bundle_totals);
    page.gauge("antfarm_bundles", "Bundles in the replicated state.", bundles);
    page.gauge("antfarm_bundle_bytes", "Size of the bundles in the replicated state, in bytes.", bytes);
    let (datasets, bytes) = shared.replica.read(State::dataset_totals);
    page.gauge("antfarm_datasets", "Large local inputs that the cluster keeps or is receiving.", datasets);
    page.gauge("antfarm_dataset_bytes", "Size of those inputs in the object store, in bytes.", bytes);
    let now = shared.cluster_wall();
    let (backups, age) = shared.replica.read(|state| (state.backups().kept.len(), newest_age(state, now)));
    page.gauge("antfarm_backups", "Verified automatic backups that the cluster keeps.", backups);
    if let Some(age) = age {
        page.gauge("antfarm_backup_age_seconds", "Age of the newest verified automatic backup.", age.0 / 1_000);
    }
    let lag = shared.store.with_reports(|reports| reports.archive_lag).to_std();
    page.gauge(
        "antfarm_archive_lag_seconds",
        "How long the oldest graph has been due for archiving. 0 on a follower.",
        lag,
    );
    let (pending, archive) = shared.replica.read(|state| (state.pending_change_count(), state.archive()));
    page.gauge("antfarm_archive_pending_changes", "Changes made with tokens that are not archived yet.", pending);
    let help = "Changes that were not recorded because too many were pending.";
    page.counter("antfarm_archive_dropped_changes_total", help, archive.dropped_changes);
    let (current, _) = shared.store.status();
    let statuses = STATUSES.map(|(label, status)| (label, u64::from(status == current)));
    page.gauges("antfarm_store_status", "1 for the result of this queen's latest store check.", "status", statuses);
    let by_direction = |only_delayed: bool| {
        [("download", false), ("upload", true)].map(|(label, upload)| {
            let count = shared.store.with_reports(|reports| {
                let all = reports.transfers().map(|(_, transfer)| transfer);
                all.filter(|one| one.upload == upload && (one.error.is_some() || !only_delayed)).count()
            });
            (label, count)
        })
    };
    page.gauges(
        "antfarm_transfers",
        "Attempts that transfer files. 0 on a follower.",
        "direction",
        by_direction(false),
    );
    let help = "Attempts whose transfer is being retried after an error. 0 on a follower.";
    page.gauges("antfarm_delayed_transfers", help, "direction", by_direction(true));
}

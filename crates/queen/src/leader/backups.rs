//! Takes, verifies and prunes automatic backups, in a task beside the leader's loop.
//!
//! ```text
//! Begin ─▶ pack and write ─▶ read back and load ─▶ compare digests ─▶ Keep ─▶ receipt ─▶ Forget ─▶ delete
//! ```
//!
//! The steps after `Keep` follow from the state, so the next leader completes them. A deletion needs a committed
//! state in which the backup is obsolete, so a deposed leader deletes nothing that the cluster keeps.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use antfarm_model::{GraphNo, LogIndex, Namespace, Span, StoreMarker, WallTime};
use antfarm_replication::backup::{self, BackupError, Unpacker};
use antfarm_scheduler::{BackupCommand, BackupRecord, Command, InstanceState, Refusal, Rule, Snapshot, State};
use antfarm_store::{BackupId, BackupReceipt, ListedBackup, Receipt, Store, StoreError, WrittenPart};
use bytes::Bytes;
use futures_util::future::{Either, select};
use futures_util::{StreamExt as _, stream};
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

use super::clock::Clock;
use super::context::Context;
use crate::backups::{held_graphs, is_due};
use crate::proposal_queue::ProposeFailure;
use crate::shared::Shared;
use crate::store::SharedReports;

/// Interval between looks at the state and the clock.
const POLL: Duration = Duration::from_millis(100);

/// Interval between checks that the store still has the newest backup.
const CHECK_INTERVAL: Duration = Duration::from_mins(1);

/// The delay after a failure doubles from this value up to [`MAX_RETRY`] or `backup.every`.
const MIN_RETRY: Duration = Duration::from_secs(1);

const MAX_RETRY: Duration = Duration::from_mins(1);

/// How long a new cluster's first backup waits for the marker of the `[store]`.
const MARKER_TIMEOUT: Duration = Duration::from_secs(3);

/// How long a backup waits for another queen's digest, once it is written and verified.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a backup waits for memory. Later large requests wait behind it.
const ROOM_TIMEOUT: Duration = Duration::from_secs(10);

/// The size of the parts in which a backup is written and read back, unless that makes too many.
const PART_BYTES: u64 = 8 << 20;

/// A quarter of the parts that S3 takes, because the size of a backup is only estimated.
const MAX_PARTS: u64 = 2_500;

/// The most parts that are being packed or sent at a time.
const PARTS_IN_MEMORY: u64 = 6;

/// A handle to the task. Dropping it stops the task.
pub(super) struct Backups {
    _stop: oneshot::Sender<()>,
}

#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("the leader does not see the cluster's store: {detail}")]
    OtherStore { detail: String },
    #[error("the store did not return the backup as it was written")]
    ReadBack,
    #[error("large requests, such as downloads of backups, take the leader's working memory")]
    NoRoom,
    #[error("the backup loads as a different state")]
    Differs,
    #[error("the backup does not load: {0}")]
    Load(#[from] BackupError),
    #[error("a graph was retried or another backup began before the state was copied")]
    Overtaken,
    #[error(transparent)]
    Propose(#[from] ProposeFailure),
    #[error(transparent)]
    Refused(#[from] Refusal),
}

struct Task {
    shared: Shared,
    clock: Clock,
    store: Store,
    namespace: Namespace,
}

impl Backups {
    /// Returns `None` if this queen has no store for backups.
    pub(super) fn start(context: &Context, reports: Arc<SharedReports>) -> Option<Self> {
        let shared = &context.shared;
        let (store, own) = (shared.store.backups()?.clone(), context.clone());
        let (stop, stopped) = oneshot::channel();
        shared.env.spawn(async move {
            tokio::select! {
                biased;
                _ = stopped => {}
                () = run(own, store, &reports) => {}
            }
        });
        Some(Self { _stop: stop })
    }
}

async fn run(Context { shared, clock, .. }: Context, store: Store, reports: &SharedReports) {
    let namespace = until(&shared, |state| state.namespace().filter(|_| state.follows(Rule::Files))).await;
    let task = Task { shared: shared.clone(), clock, store, namespace };
    let Some(every) = shared.options.backup_every else {
        // Archives need the marker too.
        while shared.options.has_separate_backup_store() && task.prepare_store().await.is_err() {
            sleep(MIN_RETRY).await;
        }
        return;
    };
    let mut retry = MIN_RETRY;
    loop {
        let had_foragers = shared.replica.read(has_foragers);
        // Also delete after a failure: the store may be full of failed backups.
        let error = task.bring_up_to_date(every).await.and(task.prune().await).err();
        reports.lock().backup_error = error.as_ref().map(|error| task.with_remedy(error));
        if let Some(error) = error {
            tracing::warn!(%error, "cannot take or delete a backup; retrying");
            shared.metrics.backup_failed();
            sleep(retry).await;
            retry = (retry * 2).min(MAX_RETRY).min(every.to_std());
        } else {
            retry = MIN_RETRY;
            let has_work = |state: &State| is_due(state, every, task.now()) || (!had_foragers && has_foragers(state));
            let due = until(&shared, |state| has_work(state).then_some(()));
            let _ = timeout(CHECK_INTERVAL, due).await; // either one starts a round
        }
    }
}

async fn until<T>(shared: &Shared, find: impl Fn(&State) -> Option<T>) -> T {
    loop {
        if let Some(found) = shared.replica.read(&find) {
            return found;
        }
        sleep(POLL).await;
    }
}

impl Task {
    /// Takes a backup if one is due, or if the store has lost the newest.
    async fn bring_up_to_date(&self, every: Span) -> Result<(), Failure> {
        if !self.publish_newest(None).await? || self.shared.replica.read(|state| is_due(state, every, self.now())) {
            let confirmed = self.take().await?;
            self.publish_newest(confirmed).await?;
            return Ok(());
        }
        self.prepare_store().await
    }

    /// Returns the backup's index if a second queen has confirmed its digest.
    async fn take(&self) -> Result<Option<LogIndex>, Failure> {
        self.prepare_store().await?;
        let state_bytes = self.shared.capacity.state_bytes();
        let part_bytes = PART_BYTES.max(state_bytes / MAX_PARTS);
        // This covers what changes while the snapshot is written, and later the state that is loaded.
        let bytes = state_bytes + state_bytes.min(PARTS_IN_MEMORY * part_bytes);
        let room = timeout(ROOM_TIMEOUT, self.shared.capacity.operations().take(bytes)).await;
        let room = room.map_err(|_| Failure::NoRoom)?;
        let (shared, taken_at) = (&self.shared, self.now());
        let begun = shared.replica.checkpoints().at_next_backup(move |state| {
            let pending = state.backups().pending.as_ref()?;
            (pending.taken_at == taken_at && pins_all_files(pending, state)).then(|| (pending.index, state.snapshot()))
        });
        self.propose(BackupCommand::Begin { taken_at }).await?;
        let (index, snapshot) = begun.await.ok().flatten().ok_or(Failure::Overtaken)?;

        let id = BackupId { namespace: self.namespace, index };
        let (digest, snapshot) = shared.env.blocking(move || (snapshot.digest(), snapshot)).await;
        let store = async {
            let _room = room;
            let written = self.write(id, taken_at, snapshot, part_bytes).await?;
            self.verify(id, written, digest).await
        };
        // Queens remember only their latest digests, so the comparison cannot wait for a long upload.
        let compare = async {
            loop {
                match shared.replica.health().is_confirmed(index, digest) {
                    Some(is_confirmed) => return is_confirmed,
                    None => sleep(POLL).await,
                }
            }
        };
        let (bytes, is_confirmed) = match select(pin!(store), pin!(compare)).await {
            Either::Left((stored, compare)) => (stored?, timeout(CONFIRM_TIMEOUT, compare).await == Ok(true)),
            Either::Right((is_confirmed, store)) => (store.await?, is_confirmed),
        };
        self.propose(BackupCommand::Keep { index }).await?;
        tracing::info!(url = self.store.backup_url(id), bytes, is_confirmed, "backup taken and verified");
        Ok(is_confirmed.then_some(index))
    }

    /// Packs each part only when the store is ready for it.
    async fn write(
        &self,
        id: BackupId,
        taken_at: WallTime,
        snapshot: Snapshot,
        part_bytes: u64,
    ) -> Result<Vec<WrittenPart>, StoreError> {
        let (cluster, part_bytes) = (self.shared.config.cluster_id.clone(), usize::try_from(part_bytes));
        let packer = backup::compress(cluster, taken_at, snapshot, part_bytes.unwrap_or(usize::MAX));
        let parts = stream::unfold(packer, |mut packer| {
            self.shared.env.blocking(move || Some((Bytes::from(packer.next()?), packer)))
        });
        self.store.put_backup_parts(id, parts.boxed()).await
    }

    /// Reads the backup back, and checks that it loads as the state with this digest. Returns its size.
    async fn verify(&self, id: BackupId, written: Vec<WrittenPart>, digest: [u8; 32]) -> Result<usize, Failure> {
        let (env, mut unpacker, mut bytes) = (&self.shared.env, Box::<Unpacker>::default(), 0);
        for part in written {
            let part = self.store.read_back(id, part).await?.ok_or(Failure::ReadBack)?;
            bytes += part.len();
            unpacker = env.blocking(move || unpacker.add(&part).map(|()| unpacker)).await?;
        }
        let loaded = env.blocking(move || unpacker.finish().map(|state| state.snapshot().digest())).await?;
        (loaded == digest).then_some(bytes).ok_or(Failure::Differs)
    }

    /// Gives the newest kept backup its receipt. Returns `false` if the store has lost that backup. If another leader took
    /// it and wrote no receipt, it counts as unconfirmed.
    async fn publish_newest(&self, confirmed: Option<LogIndex>) -> Result<bool, Failure> {
        let Some(newest) = self.shared.replica.read(|state| state.backups().kept.last().cloned()) else {
            return Ok(true);
        };
        let listed = self.store.backups(self.namespace).await?;
        let Some(listed) = listed.iter().find(|it| it.id.index == newest.index && it.bytes.is_some()) else {
            return Ok(false);
        };
        let confirmed = if listed.has_receipt {
            let Some(outdated) = self.receipt_without_foragers(listed.id).await else { return Ok(true) };
            outdated.confirmed
        } else {
            confirmed == Some(newest.index)
        };
        let contents = BackupReceipt {
            cluster: self.shared.config.cluster_id.clone(),
            wall_ms: newest.taken_at.0,
            graphs: newest.graphs,
            open_graphs: newest.open_graphs,
            foragers: Some(self.shared.replica.read(|state| state.foragers().count() as u64)),
            pinned: newest.pinned.iter().map(|graph| graph.0).collect(),
        };
        self.store.put_receipt(listed.id, &Receipt { contents, confirmed }).await?;
        Ok(true)
    }

    /// A receipt that was written before the first forager joined, which makes a new cluster look as if it had started
    /// empty by accident. An unreadable receipt does not, and must not prevent the next backup.
    async fn receipt_without_foragers(&self, id: BackupId) -> Option<Receipt> {
        self.shared.replica.read(has_foragers).then_some(())?;
        self.store.receipt(id).await.ok()?.filter(|receipt| receipt.contents.foragers == Some(0))
    }

    async fn last_confirmed(&self, listed: &[ListedBackup]) -> Result<Option<BackupId>, Failure> {
        for backup in listed.iter().rev().filter(|it| it.has_receipt && it.bytes.is_some()) {
            if self.store.receipt(backup.id).await?.is_some_and(|receipt| receipt.confirmed) {
                return Ok(Some(backup.id));
            }
        }
        Ok(None)
    }

    /// Forgets the backups beyond `backup.keep` once the newest has its receipt, and deletes the forgotten and failed ones.
    async fn prune(&self) -> Result<(), Failure> {
        let read = || self.shared.replica.read(|state| state.backups().clone());
        let (mut backups, listed) = (read(), self.store.backups(self.namespace).await?);
        // If the queens have different stores by mistake, a forgotten backup can be the last good one in this store.
        let last_good = listed.iter().rfind(|it| it.has_receipt && it.bytes.is_some()).map(|it| it.id);
        let excess = backups.kept.len().saturating_sub(self.shared.options.backups_kept().max(1) as usize);
        if excess == 0 && !listed.iter().any(|it| backups.is_obsolete(it.id.index)) {
            return Ok(());
        }
        let last_confirmed = self.last_confirmed(&listed).await?;
        if excess > 0 && last_good.map(|id| id.index) == backups.kept.last().map(|newest| newest.index) {
            // Only the oldest backups can be forgotten. A single queen gets no confirmation, and would keep all forever.
            let held = last_confirmed.filter(|_| self.shared.replica.members().borrow().len() > 1);
            let before = held.map_or(backups.kept[excess].index, |held| held.index.min(backups.kept[excess].index));
            if before > backups.kept[0].index {
                self.propose(BackupCommand::Forget { before }).await?;
                backups = read();
            }
        }
        for id in listed.into_iter().map(|it| it.id) {
            if backups.is_obsolete(id.index) && ![last_good, last_confirmed].contains(&Some(id)) {
                self.store.delete_backup(id).await?;
            }
        }
        Ok(())
    }

    /// Checks that the `[store]` is the cluster's. A separate store gets a marker, because a directory accepts no other
    /// object first.
    async fn prepare_store(&self) -> Result<(), Failure> {
        if self.shared.options.has_separate_backup_store() {
            let marker = StoreMarker { namespace: self.namespace, id: 0 };
            if !self.store.has_marker(marker).await? {
                self.store.write_marker(marker).await?;
            }
            return Ok(());
        }
        let _ = timeout(MARKER_TIMEOUT, until(&self.shared, State::store_marker)).await; // the check names the cause
        let marker = self.shared.verify_store().await;
        marker.map(drop).ok_or_else(|| Failure::OtherStore { detail: self.shared.store.status().1 })
    }

    /// Only a new backup displaces an old one, so a full store would otherwise keep the files of removed graphs forever.
    fn with_remedy(&self, error: &Failure) -> String {
        if matches!(error, Failure::Store(_)) && !self.shared.replica.read(held_graphs).is_empty() {
            return format!(
                "{error}. If the store is full, see `antfarm cluster release-files`: backups can hold the files of removed \
                 graphs"
            );
        }
        error.to_string()
    }

    async fn propose(&self, command: BackupCommand) -> Result<(), Failure> {
        let answers = self.shared.proposal_queue.propose(vec![Command::Backup(command)]).await?;
        Ok(answers.into_iter().try_for_each(|answer| answer.map(drop))?)
    }

    fn now(&self) -> WallTime {
        self.clock.now().wall
    }
}

fn has_foragers(state: &State) -> bool {
    state.foragers().next().is_some()
}

/// Whether a backup pins every open graph that has stored files. A later command of its entry can reopen one.
fn pins_all_files(backup: &BackupRecord, state: &State) -> bool {
    let mut open = state.graphs_from(GraphNo(0)).filter(|it| it.finished_at.is_none() && it.shape().has_outputs());
    open.all(|graph| backup.pins(graph.no) || graph.counts().of(InstanceState::Succeeded) == 0)
}

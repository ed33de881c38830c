//! Sets a queen's damaged or diverged data aside, so that the queen starts empty and is repaired.
//!
//! ```text
//! discarding/ is created ──▶ restart ──▶ log/ and snapshots/ move into it ──▶ renamed to damaged/
//! ```

use std::fs;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use antfarm_env::{Env, Net, SystemEnvironment, TcpNetwork};
use antfarm_queen::{QueenConfig, QueenHandle, QueenOptions, StartError};
use antfarm_replication::{StartError as ReplicaError, majority_would_repair};
use antfarm_storage::{Damage, Disk, SnapshotFiles, StorageError, SystemDisk};
use anyhow::Context;

use super::data_dir::{SNAPSHOTS, move_requested};
use super::process_fault;

const DISCARDING: &str = "discarding";
const DAMAGED: &str = "damaged";

/// How long `damaged/` is kept at least. A queen whose data goes bad again meanwhile waits, so that a failing machine
/// does not keep the cluster busy with repairs.
const KEPT_FOR: Duration = Duration::from_hours(1);

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Restarts a running queen without its data, once that is right. Returns only if the restart fails.
pub(crate) async fn repair_when_due(data_dir: &Path, queen: &QueenHandle) -> anyhow::Error {
    let mut has_warned = false;
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        match queen.should_repair().then(|| request(data_dir)) {
            Some(Ok(())) => return process_fault::restart(),
            // The queen keeps running, because its memory may hold the only readable copy of its state.
            Some(Err(error)) if !std::mem::replace(&mut has_warned, true) => {
                tracing::error!("cannot repair this queen yet: {error:#}");
            }
            Some(Err(_)) | None => {}
        }
    }
}

/// Restarts a queen without its data, if damage kept it from starting and the others would repair it. Otherwise returns
/// `error`.
pub(crate) async fn repair_or(error: anyhow::Error, config: &QueenConfig, options: &QueenOptions) -> anyhow::Error {
    if !options.repair_enabled || u32::try_from(config.id.0).is_err() || !is_damage(&error, &config.data_dir) {
        return error;
    }
    let tcp = Net::new(TcpNetwork);
    let peers = match options.start_tls(&Env::new(SystemEnvironment::current()), config) {
        Ok(Some(tls)) => tls.network(tcp, options.tls_allow_plaintext),
        Ok(None) => tcp,
        Err(_) => return error,
    };
    if !majority_would_repair(&peers, &config.replica()).await {
        return error.context("the data is kept, because no majority of the other queens is ready for a repair");
    }
    if let Err(obstacle) = request(&config.data_dir) {
        return error.context(format!("cannot repair this queen yet: {obstacle:#}"));
    }
    tracing::error!("{error:#}");
    process_fault::restart()
}

/// Carries out a request, if there is one. The directory must be locked.
pub(super) fn set_aside(data_dir: &Path) -> anyhow::Result<()> {
    if move_requested(data_dir, DISCARDING, DAMAGED)? {
        tracing::warn!(path = %data_dir.join(DAMAGED).display(), "set this queen's data aside; it starts empty, to be repaired");
    }
    Ok(())
}

/// Makes the next process that locks the directory set the data aside.
fn request(data_dir: &Path) -> anyhow::Result<()> {
    let kept = data_dir.join(DAMAGED);
    if let Ok(modified) = kept.metadata().and_then(|metadata| metadata.modified()) {
        let is_old = modified.elapsed().unwrap_or_else(|ahead| ahead.duration()) >= KEPT_FOR;
        anyhow::ensure!(is_old, "its last repair is less than an hour old; removing {} allows another", kept.display());
        fs::remove_dir_all(&kept).with_context(|| format!("cannot remove {}", kept.display()))?;
    }
    let request = data_dir.join(DISCARDING);
    let created = fs::DirBuilder::new().recursive(true).mode(0o700).create(&request);
    created.with_context(|| format!("cannot create {}", request.display()))?;
    Ok(SystemDisk.sync_folder(data_dir)?)
}

/// Data from a newer version, and an entry that cannot be applied, are not damage: a repair would bring them back.
fn is_damage(error: &anyhow::Error, data_dir: &Path) -> bool {
    let is_damaged = |error: &StorageError| matches!(error, StorageError::Damaged { what, .. } if !matches!(what, Damage::Version { .. }));
    match error.downcast_ref() {
        Some(StartError::Replica(ReplicaError::IdentityLost)) => true,
        Some(StartError::Replica(ReplicaError::Stored(_))) => {
            verify_snapshot(data_dir).is_err_and(|it| is_damaged(&it))
        }
        Some(_) | None => error.downcast_ref().is_some_and(is_damaged),
    }
}

fn verify_snapshot(data_dir: &Path) -> Result<(), StorageError> {
    let files = SnapshotFiles::open(Arc::new(SystemDisk), &data_dir.join(SNAPSHOTS))?;
    if let Some(latest) = files.latest()? {
        let mut reader = files.load(&latest)?;
        while reader.next_chunk()?.is_some() {}
    }
    Ok(())
}

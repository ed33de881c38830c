//! Prepares the keeper's process and directory, and runs the server.

use std::path::PathBuf;
use std::sync::Arc;

use antfarm_env::{Env, Stream};
use antfarm_storage::{DataFolderLock, StorageError, SystemDisk};
use futures_util::future::{BoxFuture, OptionFuture};
use rustix::process::{getpid, set_child_subreaper, setsid};
use tokio::sync::mpsc;

use super::launcher::Directory;
use super::listener::Listener;
use super::work_dirs::WorkDirs;
use super::{Backend, Server};
use crate::keeper::simulated::ProgramSimulator;
use crate::keeper::{KEEPER_DIR, KeeperError, WORK_DIR, reusable_sentry_mark};
use crate::process::{PinnedProcess, ProcessMark, open_files};

/// Runs the keeper of a data directory until it is idle or shut down, or the `exit_with` process has exited.
///
/// The process starts a new session and becomes a child subreaper. It must exit when this returns, which makes the
/// sentries kill all remaining programs.
pub async fn run_keeper(env: Env, data: PathBuf, exit_with: Option<ProcessMark>) -> Result<(), KeeperError> {
    run_boxed(env, data, exit_with).await
}

/// Boxes the future, so that the keeper is compiled only in this crate: the body of an `async fn` is compiled in every
/// crate that polls it.
#[inline(never)]
fn run_boxed(env: Env, data: PathBuf, exit_with: Option<ProcessMark>) -> BoxFuture<'static, Result<(), KeeperError>> {
    Box::pin(run(env, data, exit_with))
}

async fn run(env: Env, data: PathBuf, exit_with: Option<ProcessMark>) -> Result<(), KeeperError> {
    open_files::raise();
    let parent = exit_with.map(PinnedProcess::marked).transpose();
    let parent = match parent.map_err(|source| KeeperError::Kernel { what: "watch the --exit-with process", source })? {
        None => None,
        Some(Some(parent)) => Some(parent),
        Some(None) => return Ok(()), // the `exit_with` process has already exited
    };
    // `setsid` fails only if this process already leads a process group, as when it is started from a shell.
    let _ = setsid();
    set_child_subreaper(Some(getpid()))
        .map_err(|source| KeeperError::Kernel { what: "adopt its orphaned descendants", source: source.into() })?;
    let dir = data.join(KEEPER_DIR);
    let _lock = match DataFolderLock::acquire(&SystemDisk, &dir) {
        Err(StorageError::Locked { .. }) => return Err(KeeperError::Taken { folder: dir }),
        lock => {
            lock.map_err(|error| KeeperError::Folder { folder: dir.clone(), source: std::io::Error::other(error) })?
        }
    };
    let listener = Listener::open(&env, &dir)?;
    let server = Server::new(
        env.clone(),
        Backend::Programs(Directory {
            work_dirs: WorkDirs::new(env.clone(), data.join(WORK_DIR)),
            mark: reusable_sentry_mark(&data)?,
        }),
    );
    server.launcher.programs().watch(&env, data);
    tokio::select! {
        () = server.serve(listener) => Ok(()),
        Some(()) = OptionFuture::from(parent.as_ref().map(PinnedProcess::ended)) => Ok(()),
    }
}

/// Runs a keeper with simulated programs until it is idle or shut down.
pub(in crate::keeper) async fn run_simulated_keeper(
    env: Env,
    simulator: Arc<dyn ProgramSimulator>,
    connections: mpsc::Receiver<Stream>,
) {
    let listener = Listener::in_memory(&env, connections);
    Server::new(env, Backend::Simulated(simulator)).serve(listener).await;
}

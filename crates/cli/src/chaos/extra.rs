//! An attempt that the test runs itself, as a forager would that the cluster has lost.

use std::io::{Seek as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use antfarm_cli_support::local_cluster::child::describe_exit;
use antfarm_forager::AS_WORKER;
use anyhow::{Context as _, ensure};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, Lines};
use tokio::process::{ChildStdout, Command};

use super::launch::Launch;
use super::process::Process;

/// Dropping it kills its processes.
pub(super) struct ExtraAttempt {
    pub(super) process: Process,
    replies: Option<Lines<BufReader<ChildStdout>>>,
}

impl ExtraAttempt {
    /// Returns once a program has started, or a worker has its request.
    pub(super) async fn start(launch: &Launch) -> anyhow::Result<Self> {
        let mut words =
            AS_WORKER.into_iter().filter(|_| launch.is_worker).chain(launch.command.iter().map(String::as_str));
        let mut command = Command::new(words.next().context("the command is empty")?);
        command.args(words).env_clear().envs(&launch.environment).current_dir(&launch.cwd);
        if !launch.is_worker {
            let mut input = tempfile::tempfile()?;
            input.write_all(launch.input.as_bytes())?;
            input.rewind()?;
            command.stdin(input);
            return Ok(Self { process: Process::start(command, false)?, replies: None });
        }
        command.stdin(Stdio::piped());
        let mut process = Process::start(command, true)?;
        let mut replies = BufReader::new(process.child.stdout.take().expect("it is piped")).lines();
        ensure!(replies.next_line().await?.is_some(), "the worker did not start: {}", process.last_lines());
        let requests = process.child.stdin.as_mut().expect("it is piped");
        requests.write_all(format!("{}\n", launch.input).as_bytes()).await?;
        Ok(Self { process, replies: Some(replies) })
    }

    /// Waits for a worker's reply. This is safe to cancel.
    pub(super) async fn reply(&mut self) -> anyhow::Result<String> {
        let line = self.replies.as_mut().context("it is not a worker")?.next_line().await?;
        line.with_context(|| format!("the worker exited without a reply: {}", self.process.last_lines()))
    }

    /// Waits for the end, and fails unless the attempt has succeeded. This is safe to cancel.
    pub(super) async fn finish(&mut self) -> anyhow::Result<()> {
        if self.replies.is_some() {
            let reply: Value = serde_json::from_str(&self.reply().await?)?;
            return reply["error"].as_str().map_or(Ok(()), |error| Err(anyhow::anyhow!("it failed: {error}")));
        }
        let status = self.process.child.wait().await?;
        ensure!(status.success(), "it {}", format!("{}\n{}", describe_exit(status), self.process.last_lines()).trim());
        Ok(())
    }
}

/// Gives `launch` its own copies of the directories below `private`, which end with the cluster's attempt.
pub(super) async fn with_own_directories(launch: &mut Launch, private: &Path, scratch: &Path) -> anyhow::Result<()> {
    if launch.cwd.starts_with(private) {
        launch.set_cwd(copy_directory(&launch.cwd, &scratch.join("cwd")).await?);
    }
    if let Some(dir) = launch.request_dir() {
        launch.replace_request_dir(&dir, &copy_directory(&dir, &scratch.join("dir")).await?);
    }
    Ok(())
}

/// Creates `to`, and returns it.
pub(super) async fn copy_directory(from: &Path, to: &Path) -> anyhow::Result<PathBuf> {
    let mut command = Command::new("cp");
    let copied =
        command.args(["-RPp", "--"]).args([from, to]).kill_on_drop(true).output().await.context("cannot run cp")?;
    ensure!(
        copied.status.success(),
        "cannot copy {}: {}",
        from.display(),
        String::from_utf8_lossy(&copied.stderr).trim()
    );
    Ok(to.to_owned())
}

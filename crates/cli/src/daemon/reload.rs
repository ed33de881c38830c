//! Reloads a forager within its process, after the installed binary has accepted the configuration.
//!
//! The socket is named after the process, so that finding it does not depend on a file that may have errors. A client
//! sends [`REQUEST`], and receives an exit status in one byte, followed by the reason for a refusal. The socket closes
//! before the status 0 is sent, and exists again once the forager has restarted.

use std::io;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use antfarm_forager::{ForagerConfig, ProcessMark};
use anyhow::Context;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{UnixListener, UnixStream};
use tokio::process::Command;
use tokio::time::timeout;
use toml::{Table, Value};

use crate::daemon::{DaemonArgs, same_command_line};
use crate::exit::{self, Exit, Stop};

/// The byte that requests a reload.
pub(crate) const REQUEST: u8 = b'R';

/// Set in a reloaded forager, whose signals must stay blocked.
pub(super) const RELOADED_VARIABLE: &str = "ANTFARM_RELOADED";

/// How long a client may take to send its request, or to read the reply.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(5);

/// How long the installed binary may take to check the configuration.
const CHECK_TIMEOUT: Duration = Duration::from_secs(30);

/// The delay after a failed `accept`, as at the open-file limit.
const ACCEPT_RETRY: Duration = Duration::from_secs(1);

/// A forager's end of the socket.
pub(crate) struct Reloads<'a> {
    listener: Option<UnixListener>,
    program: PathBuf,
    args: &'a DaemonArgs,
    running: ForagerConfig,
}

/// The abstract socket address of a forager process.
pub(crate) fn address(process: ProcessMark) -> String {
    format!("\0antfarm-forager/{process}")
}

impl<'a> Reloads<'a> {
    /// A forager that cannot listen still works, and SIGHUP still restarts it.
    pub(crate) fn listen(args: &'a DaemonArgs, running: ForagerConfig) -> Self {
        let this = ProcessMark::of(std::process::id()).ok_or_else(|| io::Error::other("cannot read /proc"));
        let listener = this.and_then(|this| UnixListener::bind(address(this)));
        let listener = listener.inspect_err(|error| tracing::warn!(%error, "cannot listen for reloads")).ok();
        // Prefer the path as it was given, because an upgrade may redirect a symbolic link in it.
        let given = PathBuf::from(std::env::args_os().next().unwrap_or_default());
        let program = if given.is_absolute() { given } else { std::env::current_exe().unwrap_or(given) };
        Self { listener, program, args, running }
    }

    /// Refuses requests until one passes the checks. Returns its client, for [`Reloads::confirm`].
    pub(crate) async fn next(&self, is_draining: bool) -> UnixStream {
        let Some(listener) = &self.listener else { return std::future::pending().await };
        loop {
            let Ok((mut client, _)) = listener.accept().await else {
                tokio::time::sleep(ACCEPT_RETRY).await;
                continue;
            };
            let own = rustix::process::geteuid().as_raw();
            let is_permitted = client.peer_cred().is_ok_and(|peer| [0, own].contains(&peer.uid()));
            if !is_permitted || !matches!(timeout(CLIENT_TIMEOUT, client.read_u8()).await, Ok(Ok(REQUEST))) {
                continue;
            }
            let checked =
                if is_draining { Err(anyhow::anyhow!("the forager is stopping")) } else { self.check().await };
            let Err(error) = checked else { return client };
            let reason = exit::describe(&error);
            tracing::error!("not reloading: {reason}");
            reply(client, Exit::of(&error), &reason).await;
        }
    }

    /// Closes the socket and accepts the client's request. Returns the program for [`execute`].
    pub(crate) async fn confirm(self, client: UnixStream) -> PathBuf {
        drop(self.listener);
        reply(client, Exit::Done, "").await;
        self.program
    }

    /// Runs the installed binary, because it may accept other keys than this one, or may not start at all.
    async fn check(&self) -> anyhow::Result<()> {
        let (file, program) = (&self.args.config, self.program.display());
        if file.as_os_str() == "-" || file.metadata().is_ok_and(|file| !file.is_file()) {
            return Err(Stop::usage(format!("--config {} cannot be read again", file.display())));
        }
        let mut command = Command::new(&self.program);
        command.args(["config", "print", "forager", "--config"]).arg(file);
        command.args(self.args.set.iter().map(|(key, value)| format!("--set={key}={value}")));
        let output = timeout(CHECK_TIMEOUT, command.stdin(Stdio::null()).kill_on_drop(true).output()).await;
        let output = output.with_context(|| format!("{program} did not check the configuration in time"))?;
        let output = output.with_context(|| format!("cannot run {program}"))?;
        let errors = String::from_utf8_lossy(&output.stderr);
        let errors = errors.trim_start_matches("antfarm: ").trim_end();
        if output.status.code() == Some(Exit::Usage.code().into()) {
            return Err(Stop::usage(errors));
        }
        anyhow::ensure!(output.status.success(), "{program} failed ({}): {errors}", output.status);
        let effective: Table = String::from_utf8_lossy(&output.stdout).parse()?;
        self.changed_identity(&effective).map_or(Ok(()), |key| {
            Err(Stop::usage(format!("{}: a reload cannot change `{key}`; restart the forager", file.display())))
        })
    }

    /// The key, if any, whose new value would separate the forager from its running programs.
    fn changed_identity(&self, effective: &Table) -> Option<&'static str> {
        let (new, old) = (|key| effective.get(key).and_then(Value::as_str), &self.running);
        let real = |path: &Path| path.canonicalize().ok();
        let changes = [
            ("name", new("name") != Some(old.name.as_str())),
            ("data_dir", new("data_dir").map(Path::new).and_then(real) != real(&old.data_dir)),
            (
                "cluster_id",
                new("cluster_id").zip(old.cluster_id.as_ref()).is_some_and(|(new, old)| new != old.as_str()),
            ),
        ];
        changes.into_iter().find_map(|(key, is_changed)| is_changed.then_some(key))
    }
}

async fn reply(mut client: UnixStream, status: Exit, reason: &str) {
    let reply = [&[status.code()], reason.as_bytes()].concat();
    let _ = timeout(CLIENT_TIMEOUT, client.write_all(&reply)).await; // the client may be gone
}

/// Replaces this process with `program`. Returns only on failure.
pub(crate) fn execute(program: &Path) -> anyhow::Error {
    let error = same_command_line(program).env(RELOADED_VARIABLE, "1").exec();
    anyhow::Error::new(error).context(format!("cannot execute {}", program.display()))
}

//! The object store of a run with files: a `SeaweedFS` server on a host of its own, or on loopback.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use antfarm_testkit::{Seaweed, is_alive};
use anyhow::{Context, ensure};

use super::network::Network;
use super::system::run;

/// The name of the server's host.
pub(super) const STORE: &str = "store";

/// The start of the cluster's keys in the bucket.
const PREFIX: &str = "chaos";

const START_TIMEOUT: Duration = Duration::from_mins(1);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// An S3 server. It is killed on drop, and when the thread that started it ends.
pub(super) struct Store {
    process: Child,
    seaweed: Seaweed,
    credentials: PathBuf,
}

impl Store {
    /// Checks that the programs for the server and its listings are installed, without running the server.
    pub(super) fn probe() -> anyhow::Result<()> {
        ["weed", "curl", "setpriv"].into_iter().try_for_each(|program| {
            let found = run(Command::new("sh").args(["-c", &format!("command -v {program}")]));
            found.ok().map(drop).with_context(|| format!("{program} is not on the PATH"))
        })
    }

    /// Starts the server, with its log and the daemons' credentials in `folder`.
    pub(super) fn spawn(network: &Network, folder: &Path) -> anyhow::Result<Self> {
        let (ip, mut command) = match network.hosts() {
            Some(hosts) => (hosts.address(STORE), hosts.command(STORE, "setpriv")),
            None => (Ipv4Addr::LOCALHOST, Command::new("setpriv")),
        };
        let (seaweed, credentials) = (Seaweed::new(ip), folder.join("store-credentials"));
        let (key, secret) = (Seaweed::ACCESS_KEY, Seaweed::SECRET_KEY);
        fs::write(&credentials, format!("[default]\naws_access_key_id = {key}\naws_secret_access_key = {secret}\n"))?;
        seaweed.configure(command.args(["--pdeathsig=KILL", "weed"]));
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(File::create(folder.join("weed.log"))?);
        Ok(Self { process: command.spawn().context("cannot start weed")?, seaweed, credentials })
    }

    /// Waits until the server stores objects. Call it on the clients' host.
    pub(super) fn await_ready(&self) -> anyhow::Result<()> {
        let until = Instant::now() + START_TIMEOUT;
        while let Err(error) = self.seaweed.prepare_bucket() {
            ensure!(is_alive(self.pid()) && Instant::now() < until, "weed did not start; see weed.log: {error:#}");
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    pub(super) fn pid(&self) -> i32 {
        self.process.id().cast_signed()
    }

    /// The `[store]` of a daemon. It names the endpoint and the credentials, so that no daemon looks for others.
    pub(super) fn section(&self) -> String {
        let (bucket, address, credentials) = (Seaweed::BUCKET, self.seaweed.http(), self.credentials.display());
        format!(
            "\n[store]\nurl = \"s3://{bucket}/{PREFIX}\"\nendpoint = \"http://{address}\"\n\
             region = \"us-east-1\"\ncredentials_file = \"{credentials}\"\n"
        )
    }

    /// Keeps the caller's AWS settings and proxies from a daemon.
    pub(super) fn isolate(daemon: &mut Command) {
        for (name, _) in std::env::vars_os() {
            let upper = name.to_string_lossy().to_uppercase();
            if upper.starts_with("AWS_") || upper.ends_with("_PROXY") {
                daemon.env_remove(name);
            }
        }
    }

    /// The cluster's keys, relative to its URL.
    pub(super) fn keys(&self) -> anyhow::Result<BTreeSet<String>> {
        let relative = |key: &String| Some(key.strip_prefix(PREFIX)?.strip_prefix('/')?.to_owned());
        Ok(self.seaweed.keys()?.iter().filter_map(relative).collect())
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        let _ = self.process.kill().and_then(|()| self.process.wait()); // it may have exited already
    }
}

//! The drill `restore`: loads the newest automatic backup into a temporary queen, times its first write, and looks for
//! the backup's files.
//!
//! That queen has another cluster name and CA, no forager and no store. It can therefore run none of the users' work,
//! and change none of their objects. The live cluster's leader looks in the store instead.

use std::fs::{File, Permissions};
use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::Duration;

use antfarm_cli_support::local_cluster::layout::Layout;
use antfarm_client::api::ProblemType;
use antfarm_client::api::requests::CheckFilesRequest;
use antfarm_client::views::{Backup, CheckedFiles};
use antfarm_model::Span;
use antfarm_report::{format_ms, millis};
use anyhow::{Context, bail, ensure};
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::process::Command;
use tokio::time::sleep;

use crate::outcome::{Outcome, ViolationKind};
use crate::scenario::Scenario;
use crate::session::Session;
use crate::wait::{self, now};

/// How long to wait for a backup: the first may be under way, or the newest may just have been replaced.
const BACKUP_TIMEOUT: Duration = Duration::from_secs(5);

const RETRY_PAUSE: Duration = Duration::from_millis(250);

/// The most missing outputs that a violation names.
const MAX_NAMED: usize = 5;

/// The outputs of a backup that `antfarm cluster restore --sample-outputs` has chosen.
#[derive(Debug, Serialize, Deserialize)]
pub struct OutputSample {
    /// The number of instances with outputs in the backup.
    pub total: usize,
    /// Some or all of them.
    pub request: CheckFilesRequest,
}

#[derive(Deserialize)]
struct RestoreResult {
    sample: OutputSample,
}

/// The measurements of one restore.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Restored {
    backup: Backup,
    /// From the start of the download until the temporary queen acknowledged a write.
    first_write_ms: f64,
    files: Files,
}

/// What the store has of the backup's outputs, counted in instances.
#[derive(Debug, Clone, Serialize)]
struct Files {
    total: usize,
    checked: usize,
    #[serde(flatten)]
    absent: CheckedFiles,
}

/// Runs one trial. A missing or unusable backup is a violation; the error is the reason for stopping the whole run.
pub(crate) async fn trial(session: &Session<'_>, number: u32) -> anyhow::Result<Outcome> {
    let mut outcome = Outcome::new(Scenario::Restore, number, now());
    let restored = tokio::select! {
        biased;
        reason = session.stopped() => return Err(reason),
        restored = restore(session) => restored,
    };
    (outcome.time.end, outcome.complete) = (now(), true);
    match restored {
        Ok(restored) => {
            if let Some(loss) = restored.loss() {
                outcome.violate(ViolationKind::RestoreFailed, loss);
            }
            (outcome.evidence, outcome.restored) = (restored.evidence(), Some(restored));
        }
        Err(error) => {
            outcome.evidence = format!("{error:#}");
            outcome.violate(ViolationKind::RestoreFailed, outcome.evidence.clone());
        }
    }
    Ok(outcome)
}

async fn restore(session: &Session<'_>) -> anyhow::Result<Restored> {
    // The backup holds all arguments and results, so other users of this host get neither its files nor the API.
    let directory =
        tempfile::Builder::new().prefix("antfarm-drill-").permissions(Permissions::from_mode(0o700)).tempdir();
    let directory = directory.context("cannot create a temporary directory")?;
    let layout = Layout { dir: directory.path().canonicalize()?, queens: 1, secure: true, ..Layout::default() };
    let file = layout.dir.join("newest.backup.gz");
    let deadline = now() + if session.local.is_some() { session.plan.recovery } else { BACKUP_TIMEOUT };
    let (start, backup) = loop {
        match (now(), download(session, &file).await) {
            (_, Err(_)) if now() < deadline => sleep(RETRY_PAUSE).await,
            (start, backup) => break (start, backup?),
        }
    };

    let (layout, _ports) = layout.on_reserved_ports(&session.env)?;
    let spec = layout.write_queens(&session.env)?.remove(0);
    let mut command = Command::new(std::env::current_exe()?);
    // This queen's fences reach nobody, so `--fence-above` skips the check of this host's clock.
    command.args(["cluster", "restore", "--json", "--sample-outputs", "--fence-above", "0", "--config"]);
    command.args([&spec.config, &file]);
    let output =
        command.process_group(0).kill_on_drop(true).output().await.context("cannot run `antfarm cluster restore`")?;
    let cause = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "cannot restore {} ({}): {}", backup.url, output.status, cause.trim());

    let (mut queen, client) = (spec.start()?, layout.client(&session.queens.global)?);
    let graph = json!({"id": format!("restored-{:x}", session.env.random()), "nodes": {"write": {"tool": "noop"}}});
    let write = wait::until("the restored queen accepted no write", session.plan.recovery, async || {
        // The client's own retries would round the time up to their backoff.
        std::net::TcpStream::connect(layout.http(1))?;
        Ok(client.submit_graph(graph.to_string(), "application/json").await?)
    });
    let written = tokio::select! {
        written = write => written.map(|_| now().saturating_sub(start)),
        status = queen.wait() => bail!("the restored queen exited ({status}):{}", spec.last_lines()),
    };
    queen.stop(std::future::ready(())).await;
    let first_write_ms = millis(written?);
    let RestoreResult { sample } =
        serde_json::from_slice(&output.stdout).context("cannot read the restore's result")?;
    let files = check_files(session, &backup, sample).await.context("cannot look for the backup's files")?;
    Ok(Restored { backup, first_write_ms, files })
}

async fn check_files(session: &Session<'_>, backup: &Backup, sample: OutputSample) -> anyhow::Result<Files> {
    let unchecked = Files { total: sample.total, checked: 0, absent: CheckedFiles::default() };
    if sample.total == 0 {
        return Ok(unchecked);
    }
    match session.queens.client.check_backup_files(backup.index, &sample.request).await {
        Err(error) if error.is_problem(ProblemType::FeatureLevelTooLow) => {
            session.console.notice("warning: the queens are too old to look for the backup's files");
            Ok(unchecked)
        }
        absent => Ok(Files { checked: sample.request.outputs.len(), absent: absent?, ..unchecked }),
    }
}

/// Saves the cluster's newest backup. The leader reads it from the store, so this host needs no credentials.
async fn download(session: &Session<'_>, path: &Path) -> anyhow::Result<Backup> {
    let client = &session.queens.client;
    let list = client.list_backups().await?;
    let cause = if list.every_ms.is_some() {
        "a new or restored cluster takes its first within 15 minutes; see `antfarm cluster backups`"
    } else {
        "set backup.every on all queens"
    };
    let backup = list
        .newest()
        .with_context(|| format!("the cluster has no automatic backup: {}", list.error.as_deref().unwrap_or(cause)))?;
    if backup.looks_accidental(&list.backups) {
        session.console.notice(
            "warning: this cluster probably started empty, and the drill loads only its own backup. `antfarm cluster \
             backups` lists those of the earlier cluster; try a copy of one with `antfarm dev --restore FILE`",
        );
    }
    let cannot_write = || format!("cannot write {}", path.display());
    let (mut stream, mut file) =
        (client.read_backup(backup.index).await?, File::create(path).with_context(cannot_write)?);
    while let Some(chunk) = stream.next_chunk().await? {
        file.write_all(&chunk).with_context(cannot_write)?;
    }
    Ok(backup.clone())
}

impl Restored {
    fn evidence(&self) -> String {
        let age = match self.backup.age_ms {
            Some(ms @ ..1_000) => Span(ms).to_string(),
            Some(ms) => Span::from_secs(ms / 1_000).to_string(),
            None => "unknown".to_owned(),
        };
        let (Files { total, checked, absent }, time) = (&self.files, format_ms(self.first_write_ms));
        let files = match (absent.missing.len(), absent.removed) {
            _ if *total == 0 => "no outputs".to_owned(),
            (missing, removed) => {
                format!("{checked} of {total} outputs checked, {missing} missing, {removed} removed since")
            }
        };
        format!("backup age {age}, first write after {time}; {files}; restored {}", self.backup.url)
    }

    fn loss(&self) -> Option<String> {
        let missing = &self.files.absent.missing;
        let more = if missing.len() > MAX_NAMED { ", …" } else { "" };
        let named = missing[..missing.len().min(MAX_NAMED)].join(", ");
        (!missing.is_empty()).then(|| format!("the store lacks outputs that {} needs: {named}{more}", self.backup.url))
    }
}

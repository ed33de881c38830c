//! Requests about backups and their files. A download is never held in memory.

use std::time::Duration;

use antfarm_api::requests::{CheckFilesRequest, ReleaseRequest};
use antfarm_api::views::{Backups, CheckedFiles, HeldFiles};
use antfarm_api::{Operation, Problem, ProblemType, view};
use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::StatusCode;
use hyper::body::Incoming;
use tokio::time::{Instant, sleep, timeout};

use crate::address::path;
use crate::answer::read_problem;
use crate::client::{Client, JSON, encode};
use crate::error::ClientError;
use crate::files::FileStream;
use crate::search::ROUND_PAUSE;
use crate::transport::Ask;

/// How long a queen has to start its response before the client tries the next one.
const BEGIN_TIMEOUT: Duration = Duration::from_secs(5);

/// A backup that is being downloaded. Only its checksum proves that it is complete.
#[derive(Debug)]
pub struct BackupStream {
    server: String,
    body: Incoming,
    timeout: Duration,
}

impl Client {
    /// Lists the verified automatic backups.
    pub async fn list_backups(&self) -> Result<Backups, ClientError> {
        self.open(&Ask::read(Operation::ListBackups.path())).await.map_err(ClientError::or_unknown_route)?.json().await
    }

    /// Downloads the automatic backup with this index, compressed with gzip.
    pub async fn read_backup(&self, index: u64) -> Result<FileStream, ClientError> {
        self.open(&Ask::read(path(Operation::ReadBackup, &[&index.to_string()]))).await
    }

    /// Looks in the store for outputs that the automatic backup with this index refers to.
    pub async fn check_backup_files(
        &self,
        index: u64,
        request: &CheckFilesRequest,
    ) -> Result<CheckedFiles, ClientError> {
        let ask = Ask::post(path(Operation::CheckBackupFiles, &[&index.to_string()]), encode(request), JSON);
        self.open(&ask).await.map_err(ClientError::or_unknown_route)?.json().await
    }

    /// Counts the objects of removed graphs that stay in the store only for automatic backups.
    pub async fn held_files(&self) -> Result<HeldFiles, ClientError> {
        self.open(&Ask::read(Operation::PreviewRelease.path()))
            .await
            .map_err(ClientError::or_unknown_route)?
            .json()
            .await
    }

    /// Deletes the objects of graphs that [`held_files`](Self::held_files) has listed. The backups stay, without these
    /// files. The call is safe to repeat, and returns what its last try deleted.
    pub async fn release_files(&self, graphs: &[u64]) -> Result<HeldFiles, ClientError> {
        let request = view!(ReleaseRequest { graphs: graphs.to_vec() });
        let ask = Ask::post(Operation::ReleaseFiles.path(), encode(&request), JSON);
        self.open(&ask).await.map_err(ClientError::or_unknown_route)?.json().await
    }

    /// Starts a backup that holds every write acknowledged so far. With `stale`, the first queen that responds sends its
    /// own state, which needs no quorum.
    pub async fn backup(&self, stale: bool) -> Result<BackupStream, ClientError> {
        // Send a health check first, because an ordinary request gives a clearer error for a wrong address or CA.
        self.ask(&Ask::read(Operation::Health.path())).await?;
        let ask = Ask::read([Operation::Backup.path(), if stale { "?consistency=stale" } else { "" }].concat());
        let deadline = Instant::now() + self.timeout;
        loop {
            let mut last = ClientError::NoServer;
            for server in self.servers.iter() {
                last = match timeout(BEGIN_TIMEOUT.min(self.timeout), self.open_backup(server, &ask)).await {
                    Ok(Err(error @ ClientError::NoLeader(_))) => error,
                    Ok(result) => return result,
                    Err(_) => ClientError::NoLeader(format!("{server}: no response")),
                };
            }
            if Instant::now() + ROUND_PAUSE >= deadline {
                return Err(last);
            }
            sleep(ROUND_PAUSE).await;
        }
    }

    /// Requests the backup from one queen. Returns [`ClientError::NoLeader`] if a retry may succeed.
    async fn open_backup(&self, server: &str, ask: &Ask) -> Result<BackupStream, ClientError> {
        let unavailable = |why: &str| ClientError::NoLeader(format!("{server}: {why}"));
        let (parts, body) = self.transport.open(server, ask).await.map_err(|no| unavailable(&no.why))?.into_parts();
        if parts.status.is_success() {
            return Ok(BackupStream { server: server.to_owned(), body, timeout: self.timeout });
        }
        if parts.status == StatusCode::NOT_FOUND {
            let detail = "the queen that responded cannot take backups: start the new version on every queen";
            return Err(ClientError::Refused(Problem::new(ProblemType::FeatureLevelTooLow, detail.to_owned())));
        }
        let problem = read_problem(server, parts.status, body).await?;
        let is_unavailable = parts.status == StatusCode::SERVICE_UNAVAILABLE;
        Err(if is_unavailable { unavailable(&problem.detail) } else { ClientError::Refused(problem) })
    }
}

impl BackupStream {
    /// Returns the next bytes, or `None` at the end.
    pub async fn next_chunk(&mut self) -> Result<Option<Bytes>, ClientError> {
        let why = match timeout(self.timeout, self.body.frame()).await {
            Ok(None) => return Ok(None),
            Ok(Some(Ok(frame))) => return Ok(Some(frame.into_data().unwrap_or_default())),
            Ok(Some(Err(error))) => error.to_string(),
            Err(_) => "it stopped sending".to_owned(),
        };
        Err(ClientError::NoLeader(format!("{}: the backup was interrupted: {why}", self.server)))
    }
}

//! Fills an attempt's private directory with its bundle and its inputs.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use antfarm_files::{Bundle, PlaceError, Placer};
use antfarm_model::{Attacher, DatasetInput, Name};
use antfarm_protocol::session::{Failure, Files};
use antfarm_protocol::{AttemptRef, FailureKind, InputSource, InputsRead};
use antfarm_store::{Access, DownloadError, Source};

use super::archives::Archive;
use super::bundles::{self, FetchError};
use super::directories::{self, Directory};
use super::store_check::Mismatch;
use super::transfer::{Cancelled, Meter, Transfer, unless_cancelled};
use super::{Context, FilesEvent};
use crate::attempt::failure;

/// The maximum number of instances whose outputs one attempt receives. Their list is kept in memory.
const MAX_SOURCES: usize = 1 << 20;

/// Why an attempt cannot start on this forager.
#[derive(Debug)]
pub(crate) enum DownloadFailure {
    /// The attempt fails with this outcome.
    Failed(Failure),
    /// The forager does not see the cluster's store, so another forager must run the attempt.
    WrongStore,
}

/// Where an attempt's files go.
pub(super) struct Target {
    pub(super) directory: Option<Directory>,
    /// Takes the bundle instead of the directory.
    pub(super) archive: Option<Arc<Archive>>,
    /// The access to declared inputs. Attachments are always read-only.
    pub(super) access: Access,
    /// Whether the node has `attachments`.
    pub(super) has_attachments: bool,
}

#[derive(Debug, thiserror::Error)]
enum StagingError {
    #[error("the forager does not see the cluster's store")]
    WrongStore,
    #[error("the arguments have attachments, but this forager does not see the cluster's store; check its `store.url`")]
    NoStore,
    #[error(transparent)]
    Fetch(#[from] FetchError),
    #[error("cannot create the private directory {}: {source}", path.display())]
    Directory { path: PathBuf, source: io::Error },
    #[error("cannot write the graph's files to {}: {source}", path.display())]
    Archive { path: PathBuf, source: io::Error },
    #[error("cannot unpack the graph's files: {0}")]
    Unpack(#[from] PlaceError),
    #[error("the node's inputs come from more than {MAX_SOURCES} instances")]
    TooManySources,
    #[error("{producer} was marked as succeeded without storing its outputs")]
    NoOutputs { producer: String },
    #[error(transparent)]
    Inputs(#[from] DownloadError),
}

pub(super) fn start(context: Arc<Context>, attempt: AttemptRef, files: Files, graph: Name, target: Target) -> Transfer {
    let (transfer, meter, mut cancelled) = Transfer::new();
    context.env.clone().spawn(async move {
        // The removal that the event loop starts may come before a cancelled task's last write.
        let Some(result) = stage(&context, attempt, &files, &target, &meter, &mut cancelled).await else {
            return target.directory.into_iter().for_each(Directory::discard);
        };
        let event = FilesEvent::Downloaded(attempt, result.map_err(|error| error.into_failure(&graph)));
        let _ = context.events.send(event).await; // the event loop may have exited
    });
    transfer
}

/// Returns `None` if the transfer was cancelled, and only after the bundle is no longer being unpacked.
async fn stage(
    context: &Context,
    attempt: AttemptRef,
    files: &Files,
    target: &Target,
    meter: &Meter,
    cancelled: &mut Cancelled,
) -> Option<Result<u64, StagingError>> {
    let bundle = match unless_cancelled(cancelled, find_bundle(context, files, meter)).await? {
        Ok(bundle) => bundle,
        Err(error) => return Some(Err(error)),
    };
    let path = target.directory.as_ref().map(|directory| &directory.path);
    let (owned, archive) = (path.cloned(), target.archive.clone());
    let unpacked = context.env.blocking(move || unpack(bundle.as_deref(), archive.as_deref(), owned.as_deref())).await;
    let inputs = async {
        unpacked?;
        let Some(path) = path.filter(|_| files.has_inputs) else { return Ok(0) };
        place_inputs(context, attempt, (path, target), meter).await
    };
    unless_cancelled(cancelled, inputs).await
}

/// Also waits for the store check, so that no program starts whose outputs this forager cannot store.
async fn find_bundle(context: &Context, files: &Files, meter: &Meter) -> Result<Option<Arc<Bundle>>, StagingError> {
    if !files.outputs.is_empty() {
        context.store.checked(meter).await?;
    }
    let Some(digest) = files.bundle else { return Ok(None) };
    Ok(Some(bundles::find(context, digest, meter).await?))
}

fn unpack(mut bundle: Option<&Bundle>, archive: Option<&Archive>, path: Option<&Path>) -> Result<(), StagingError> {
    if let Some(archive) = archive
        && let Some(bundle) = bundle.take()
    {
        archive.write(bundle).map_err(|source| StagingError::Archive { path: archive.path.clone(), source })?;
    }
    let Some(path) = path else { return Ok(()) };
    let unusable = |source| StagingError::Directory { path: path.to_owned(), source };
    directories::create(path).map_err(unusable)?;
    if let Some(bundle) = bundle {
        bundle.unpack(&mut Placer::new(path).map_err(unusable)?)?;
    }
    Ok(())
}

/// Returns the size of the inputs that were not copied.
async fn place_inputs(
    context: &Context,
    attempt: AttemptRef,
    (path, target): (&Path, &Target),
    meter: &Meter,
) -> Result<u64, StagingError> {
    let is_attachment = |source: &Source| {
        let is_dataset = source.place.as_ref().is_some_and(|place| DatasetInput::named(place.as_str()).is_some());
        target.has_attachments
            && (is_dataset || source.path.as_ref().is_some_and(|it| Attacher::of(it.as_str()).is_some()))
    };
    let (attached, declared): (Vec<_>, Vec<_>) =
        read_sources(context, attempt).await?.into_iter().partition(is_attachment);
    if target.has_attachments && attached.is_empty() && declared.is_empty() {
        return Ok(0);
    }
    let store = context.store.checked(meter).await;
    // Placement does not know about attachments, so a returned attempt could come back for ever.
    let store = store.map_err(|_| {
        if declared.is_empty() && target.has_attachments { StagingError::NoStore } else { StagingError::WrongStore }
    })?;
    let mut moved_bytes = 0;
    for (sources, access) in [(declared, target.access), (attached, Access::ReadOnly)] {
        if !sources.is_empty() {
            let progress = meter.begin_try();
            let download = store.download_for(access, &sources, path, &context.cache, &progress);
            moved_bytes += context.store.while_verified(download).await.ok_or(Mismatch)??;
        }
    }
    Ok(moved_bytes)
}

async fn read_sources(context: &Context, attempt: AttemptRef) -> Result<Vec<Source>, StagingError> {
    let (mut sources, mut next) = (Vec::new(), Some(0));
    while let Some(from) = next {
        let page = context.leader.inputs_page(InputsRead { attempt, from }).await;
        for InputSource { producer, outputs, path, place } in page.sources {
            let Some(outputs) = outputs else { return Err(StagingError::NoOutputs { producer }) };
            sources.push(Source { producer, outputs, path, place });
        }
        if sources.len() > MAX_SOURCES {
            return Err(StagingError::TooManySources);
        }
        next = page.next;
    }
    Ok(sources)
}

impl From<Mismatch> for StagingError {
    fn from(_: Mismatch) -> Self {
        Self::WrongStore
    }
}

impl StagingError {
    fn into_failure(self, graph: &Name) -> DownloadFailure {
        let permanent = match &self {
            Self::WrongStore => return DownloadFailure::WrongStore,
            Self::NoStore | Self::Fetch(_) | Self::Directory { .. } | Self::Archive { .. } => false,
            Self::TooManySources | Self::NoOutputs { .. } => true,
            Self::Unpack(error) => !error.is_transient(),
            Self::Inputs(error) => error.is_permanent(),
        };
        let remedy = self.producer_to_rerun().map(|producer| {
            if producer.starts_with(DatasetInput::PREFIX) {
                return "; it is a local input, so submit the graph again to send it, and then retry".to_owned();
            }
            let node = producer.split_once('[').map_or(producer, |(node, _)| node);
            format!("; to produce them again, run `antfarm graph retry {graph} --from {node}`")
        });
        let message = format!("{self}{}", remedy.unwrap_or_default());
        DownloadFailure::Failed(Failure { permanent, ..failure(FailureKind::NotStarted, message) })
    }

    fn producer_to_rerun(&self) -> Option<&str> {
        if let Self::NoOutputs { producer }
        | Self::Inputs(DownloadError::Gone { producer } | DownloadError::Corrupt { producer }) = self
        {
            Some(producer)
        } else {
            None
        }
    }
}

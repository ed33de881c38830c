//! Stores the outputs of a program that has succeeded, or the files that a failed attempt keeps.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use antfarm_files::{Filter, SelectError, select};
use antfarm_model::{FilePattern, Namespace, ObjectKey, Outputs};
use antfarm_protocol::session::{Failure, Files, Task};
use antfarm_protocol::{AttemptRef, FailureKind};
use antfarm_store::{Originals, UploadError};

use super::transfer::{Meter, Transfer, unless_cancelled};
use super::{Context, FilesEvent};
use crate::attempt::failure;

/// How often an upload is tried while the forager's own disk or limits fail it. Errors of the store do not count.
const LOCAL_TRIES: u32 = 8;

/// The pause after the first such failure. It doubles each time, so the tries span about two minutes.
const FIRST_PAUSE: Duration = Duration::from_secs(1);

/// How long the files of a failed attempt may delay its report, and with that its retry.
const KEEP_TIMEOUT: Duration = Duration::from_mins(2);

/// The outputs that an attempt must store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct WantedOutputs {
    pub(crate) namespace: Namespace,
    pub(crate) patterns: Vec<FilePattern>,
}

impl WantedOutputs {
    pub(crate) fn of(files: &Files) -> Option<Self> {
        let namespace = files.namespace.filter(|_| !files.outputs.is_empty())?;
        Some(Self { namespace, patterns: files.outputs.clone() })
    }

    /// What the attempt stores if it fails.
    pub(crate) fn on_failure(task: &Task) -> Option<Self> {
        let patterns = &task.options.launch.keep_on_failure;
        let namespace = task.options.files.as_ref()?.namespace.filter(|_| !patterns.is_empty())?;
        Some(Self { namespace, patterns: patterns.clone() })
    }
}

/// Why an attempt stores files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// Every pattern must match, and the upload waits for the store without limit.
    Outputs(Originals),
    /// The attempt has failed anyway, so it stores what exists, within a time limit.
    KeepOnFailure,
}

pub(super) fn start(
    context: Arc<Context>,
    attempt: AttemptRef,
    (wanted, purpose): (WantedOutputs, Purpose),
    path: PathBuf,
) -> Transfer {
    let (transfer, meter, mut cancelled) = Transfer::new();
    context.env.clone().spawn(async move {
        let AttemptRef { graph, node, index, fence } = attempt;
        let key = ObjectKey { namespace: wanted.namespace, graph, node, index, fence };
        let uploaded = async {
            match purpose {
                Purpose::Outputs(originals) => {
                    upload_outputs(&context, key, (&path, originals), &wanted.patterns, &meter)
                        .await
                        .map_err(|error| failure_of(&error))
                }
                Purpose::KeepOnFailure => keep(&context, key, path, wanted.patterns, &meter)
                    .await
                    .map_err(|why| failure(FailureKind::BadResult, why)),
            }
        };
        if let Some(result) = unless_cancelled(&mut cancelled, uploaded).await {
            let event = FilesEvent::Uploaded(attempt, result);
            let _ = context.events.send(event).await; // the event loop may have exited
        }
    });
    transfer
}

async fn upload_outputs(
    context: &Context,
    key: ObjectKey,
    (path, originals): (&Path, Originals),
    patterns: &[FilePattern],
    meter: &Meter,
) -> Result<Outputs, UploadError> {
    if originals == Originals::Cached {
        let (cache, root, watched) = (context.cache.clone(), path.to_owned(), patterns.to_vec());
        context.env.blocking(move || cache.watch_outputs(&root, &watched)).await;
    }
    let outputs = upload(context, key, (path, originals), patterns, meter).await?;
    if originals == Originals::Cached {
        context.cache.outputs_stored(path, outputs.listing);
    }
    Ok(outputs)
}

async fn keep(
    context: &Context,
    key: ObjectKey,
    path: PathBuf,
    mut patterns: Vec<FilePattern>,
    meter: &Meter,
) -> Result<Outputs, String> {
    let root = path.clone();
    let matching = context.env.blocking(move || {
        patterns.retain(|pattern| {
            // One entry is enough to know that the pattern matches.
            let found = select(&root, std::slice::from_ref(pattern), Filter::Everything, 1);
            !matches!(found, Err(SelectError::Missing(_) | SelectError::BelowLink(..)))
        });
        patterns
    });
    let matching = matching.await;
    if matching.is_empty() {
        return Err("`keep_on_failure` matches no file".to_owned());
    }
    match tokio::time::timeout(KEEP_TIMEOUT, upload(context, key, (&path, Originals::Removed), &matching, meter)).await
    {
        Ok(uploaded) => uploaded.map_err(|error| error.to_string()),
        Err(_) => Err(format!("the store did not take them within {} s", KEEP_TIMEOUT.as_secs())),
    }
}

/// Uploads to the cluster's store, and starts over if the forager's store stops being that one. The program has ended, so
/// every try writes the same bytes to the same keys.
async fn upload(
    context: &Context,
    key: ObjectKey,
    (path, originals): (&Path, Originals),
    patterns: &[FilePattern],
    meter: &Meter,
) -> Result<Outputs, UploadError> {
    let (mut tries, mut pause) = (1, FIRST_PAUSE);
    loop {
        let store = context.store.verified(meter).await;
        let progress = meter.begin_try();
        match context.store.while_verified(store.upload_for(originals, key, path, patterns, &progress)).await {
            Some(Err(error)) if !error.is_permanent() && tries < LOCAL_TRIES => {
                tracing::warn!(path = %path.display(), %error, "cannot read an attempt's outputs; retrying");
                meter.set_delay(Some(error.to_string()));
                tokio::time::sleep(pause).await;
                (tries, pause) = (tries + 1, 2 * pause);
            }
            Some(result) => return result,
            None => {}
        }
    }
}

/// The leader does not retry a bad result, so a failed upload never repeats a program that has had its effect.
fn failure_of(error: &UploadError) -> Failure {
    failure(FailureKind::BadResult, format!("the program succeeded, but its outputs are missing or unusable: {error}"))
}

//! Stores the outputs of a program that has succeeded.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use antfarm_model::{FilePattern, Namespace, ObjectKey, Outputs};
use antfarm_protocol::session::{Failure, Files};
use antfarm_protocol::{AttemptRef, FailureKind};
use antfarm_store::UploadError;

use super::transfer::{Meter, Transfer, unless_cancelled};
use super::{Context, FilesEvent};
use crate::attempt::failure;

/// How often an upload is tried while the forager's own disk or limits fail it. Errors of the store do not count.
const LOCAL_TRIES: u32 = 8;

/// The pause after the first such failure. It doubles each time, so the tries span about two minutes.
const FIRST_PAUSE: Duration = Duration::from_secs(1);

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
}

pub(super) fn start(context: Arc<Context>, attempt: AttemptRef, wanted: WantedOutputs, path: PathBuf) -> Transfer {
    let (transfer, meter, mut cancelled) = Transfer::new();
    context.env.clone().spawn(async move {
        let AttemptRef { graph, node, index, fence } = attempt;
        let key = ObjectKey { namespace: wanted.namespace, graph, node, index, fence };
        let uploaded = upload(&context, key, &path, &wanted.patterns, &meter);
        if let Some(result) = unless_cancelled(&mut cancelled, uploaded).await {
            let event = FilesEvent::Uploaded(attempt, result.map_err(|error| failure_of(&error)));
            let _ = context.events.send(event).await; // the event loop may have exited
        }
    });
    transfer
}

/// Uploads to the cluster's store, and starts over if the forager's store stops being that one. The program has ended, so
/// every try writes the same bytes to the same keys.
async fn upload(
    context: &Context,
    key: ObjectKey,
    path: &Path,
    patterns: &[FilePattern],
    meter: &Meter,
) -> Result<Outputs, UploadError> {
    let (mut tries, mut pause) = (1, FIRST_PAUSE);
    loop {
        let store = context.store.verified(meter).await;
        let progress = meter.begin_try();
        match context.store.while_verified(store.upload(key, path, patterns, &progress)).await {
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

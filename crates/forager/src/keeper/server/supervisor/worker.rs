//! Supervises a persistent worker, from its start until none of its processes remains.
//!
//! To its sentry, a worker is one long program. Attempts pass directly between the keeper and the worker.

mod link;
mod messages;
mod outcome;
mod session;
mod usage;

use std::io;
use std::path::Path;
use std::sync::Arc;

use antfarm_files::{Bundle, Placer};
use antfarm_model::MAX_BUNDLE_BYTES;
use tokio::sync::mpsc;

use super::meter::{Meter, on_thread};
use super::{Context, Report, Sentry, create_group, reuse_or_spawn, secrets_of, shut_down, watch};
use crate::attempt::{Ended, Start, WorkerBundle};
use crate::cgroup::AttemptGroup;
use crate::keeper::server::call::Call;
use crate::keeper::server::stop::Stopper;
use link::Link;
use session::Session;

const VARIABLES: [(&str, &str); 2] = [("ANTFARM_REQUEST_FD", "3"), ("ANTFARM_REPLY_FD", "4")];

/// An event that a worker's task sends to the keeper server.
#[derive(Debug)]
pub(in crate::keeper::server) enum WorkerEvent {
    /// The worker has started, and takes its first request.
    Ready,
    /// The request of an attempt that reports its start at once is queued, and is written next.
    RequestQueued,
    /// The reply has attachments. The forager needs the worker's process to see whether that keeps them open.
    Attached,
    /// The attempt has ended with all processes that it started, and the worker lives on.
    Replied(Ended),
    /// None of the worker's processes remains. This is the last event.
    Exited {
        /// The end of the worker's attempt. `None` if it had none, or died idle without reading the request.
        report: Option<Ended>,
        /// Whether the worker failed before it read its first request.
        crashed: bool,
    },
}

/// What a worker runs: `first`, and then the calls from `inbox`. Closing `inbox` retires the worker.
pub(in crate::keeper::server) struct WorkerCalls {
    pub(in crate::keeper::server) first: Arc<Call>,
    pub(in crate::keeper::server) inbox: mpsc::Receiver<Arc<Call>>,
    pub(in crate::keeper::server) stopper: Stopper,
}

/// Runs a worker to its end. Returns the sentry if it can be reused.
pub(super) async fn supervise_worker(
    start: Box<Start>,
    context: Context,
    calls: WorkerCalls,
    mut sentry: Option<Sentry>,
) -> Option<Sentry> {
    let name = start.attempt;
    let exited = async {
        let dir = context.work_dirs.take()?;
        let exited = run(start, &context, dir.path(), calls, &mut sentry).await;
        if let Some(group) = &context.group {
            group.clear().await;
        }
        context.work_dirs.release(dir).await;
        exited
    };
    let not_started = |reason| WorkerEvent::Exited { report: Some(Ended::not_started(reason, None)), crashed: true };
    let event = exited.await.unwrap_or_else(not_started);
    // The receiver is dropped only when the keeper exits.
    let _ = context.reports.send((name, Report::Worker(event))).await;
    sentry
}

/// Takes the `idle` sentry, and leaves a reusable one there. The error is the reason why the worker was not started, for
/// the user.
async fn run(
    mut start: Box<Start>,
    context: &Context,
    dir: &Path,
    WorkerCalls { first, inbox, stopper }: WorkerCalls,
    idle: &mut Option<Sentry>,
) -> Result<WorkerEvent, String> {
    if let Some(bundle) = first.details.bundle.clone() {
        let dir = dir.to_owned();
        let unpacked = on_thread(move || unpack(&bundle, &dir)).await;
        unpacked.map_err(|error| format!("cannot unpack the graph's files for a worker: {error}"))?;
    }
    create_group(&start, context).map_err(|error| error.to_string())?;
    let (secrets, meter) = (secrets_of(&start), Meter::new(&start, context, dir));
    let (link, ends) = Link::open(&secrets).map_err(|error| format!("cannot create the worker's pipes: {error}"))?;
    let mut sentry = reuse_or_spawn(idle.take(), context, dir)?;
    start.command.splice(..0, crate::process::AS_WORKER.map(str::to_owned));
    start.environment.extend(VARIABLES.map(|(name, value)| (name.to_owned(), value.to_owned())));
    let (id, mut session) = (sentry.id, Session::new(context, &stopper, &secrets, &meter, link, first));
    let last = tokio::select! {
        biased;
        last = watch(&mut sentry, ends, start, dir, context, &meter) => last,
        never = session.serve(id, inbox) => match never {},
    };
    if last.is_none() {
        context.group.iter().for_each(AttemptGroup::kill);
    }
    if sentry.is_reusable(last.as_ref(), context) {
        *idle = Some(sentry);
    } else {
        shut_down(sentry, last.is_none(), &context.sentries).await;
    }
    Ok(session.finish(last).await)
}

fn unpack(WorkerBundle { digest, archive }: &WorkerBundle, dir: &Path) -> io::Result<()> {
    let bundle = Bundle::read(&std::fs::read(archive)?, MAX_BUNDLE_BYTES).map_err(io::Error::other)?;
    if bundle.digest().0 != *digest {
        return Err(io::Error::other(format!("{} does not match its digest", archive.display())));
    }
    bundle.unpack(&mut Placer::new(dir)?).map_err(io::Error::other)
}

//! Supervises consecutive attempts under one sentry, each from its start until none of its processes remains.

mod force;
mod mask;
mod pipes;

use std::convert::Infallible;
use std::ffi::CString;
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::path::Path;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use antfarm_env::Env;
use antfarm_model::OutputFormat;
use antfarm_protocol::AttemptRef;
use tokio::io::{AsyncWriteExt, Interest};
use tokio::net::UnixStream;
use tokio::net::unix::{ReadHalf, WriteHalf};
use tokio::process::Child;
use tokio::sync::{mpsc, oneshot, watch};

use super::folders::Folders;
use super::kept::Until;
use super::orphans::Sentries;
use super::spares::Spares;
use crate::executor::Log;
use crate::keeper::command::{SentryMark, sentry};
use crate::keeper::descriptors::{DESCRIPTORS, send_with};
use crate::keeper::frame::{encode, read};
use crate::keeper::wire::{Ended, Environment, Exit, SIGKILL, SentryOrder, SentryTale, Start, StartOptions};
use crate::process::ProcessMark;
use mask::{Secrets, StreamEnd};
use pipes::{Captured, Output, Pipes};

/// The limit on captured standard output, whatever the forager requests, so that it fits into a frame.
const MAX_OUTPUT_BYTES: usize = 4 << 20;

/// How long to keep reading a program's pipes after all its processes have exited. Only an unrelated process that was
/// passed a descriptor can still hold them open.
const DRAIN_WITHIN: Duration = Duration::from_secs(1);

/// How long a sentry may take to exit after its final report before it is killed.
const SENTRY_ENDS_WITHIN: Duration = Duration::from_secs(1);

/// An event that an attempt's task sends to the keeper server.
#[derive(Debug)]
pub(super) enum Report {
    /// The program has started.
    Started(ProcessMark),
    /// The attempt has ended, and none of its processes remains. This is the last event.
    Ended(Ended),
}

/// The context in which an attempt is supervised.
pub(super) struct Attended {
    pub(super) env: Env,
    pub(super) folders: Folders,
    pub(super) environment: Arc<Environment>,
    pub(super) sentries: Sentries,
    pub(super) spares: Spares,
    /// The mark for the sentry's environment. Only a sentry with the same mark may be reused.
    pub(super) mark: SentryMark,
    pub(super) reports: mpsc::Sender<(AttemptRef, Report)>,
    pub(super) log: Arc<Log>,
    pub(super) due: watch::Receiver<Until>,
    pub(super) options: StartOptions,
}

/// An attempt to run, with its context.
pub(super) type Work = (Start, Attended);

/// A sentry process and its control connection.
struct Sentry {
    child: Child,
    id: u32,
    control: UnixStream,
    /// Whether a message is partly written, so that the connection cannot carry another.
    has_partial_order: bool,
}

/// A sentry's final report for an attempt.
struct Last {
    exit: Exit,
    stopped: bool,
}

/// Runs attempts one after another while the sentry can be reused. Reports each start to the keeper server, and each
/// end once none of the attempt's processes remains.
pub(super) async fn attend(work: Work) {
    let (mut next, mut sentry) = (Some(work), None);
    while let Some((start, attended)) = next {
        let (sentries, spares, mark) = (attended.sentries.clone(), attended.spares.clone(), attended.mark);
        sentry = attend_one(start, attended, sentry).await;
        let Some(spare) = &mut sentry else { return };
        next = spares.wait(mark).await;
        // A sentry that died while idle had no program, so it left no orphans.
        if next.is_none() || spare.child.try_wait().is_ok_and(|ended| ended.is_some()) {
            end(sentry.take(), &sentries).await;
        }
    }
}

/// Runs one attempt to its end. Returns the sentry if it can be reused.
async fn attend_one(start: Start, attended: Attended, sentry: Option<Sentry>) -> Option<Sentry> {
    let (attempt, folders, reports) = (start.attempt, attended.folders.clone(), attended.reports.clone());
    let (ended, spare) = match folders.take() {
        Ok(folder) => {
            let run = run(start, attended, folder.path(), sentry).await;
            folders.give_back(folder).await;
            run
        }
        Err(why) => (Ended::never_began(why, None), sentry),
    };
    // The receiver is dropped only when the keeper exits.
    let _ = reports.send((attempt, Report::Ended(ended))).await;
    spare
}

async fn run(start: Start, attended: Attended, folder: &Path, sentry: Option<Sentry>) -> (Ended, Option<Sentry>) {
    let (pipes, ends) = match Pipes::open(attended.options.rules.output == OutputFormat::Log) {
        Ok(pipes) => pipes,
        Err(error) => return (Ended::never_began(format!("cannot create its pipes: {error}"), None), sentry),
    };
    let mut sentry = match sentry.map_or_else(|| spawn(&attended, folder), Ok) {
        Ok(sentry) => sentry,
        Err(error) => return (Ended::never_began(format!("its sentry could not be started: {error}"), None), None),
    };
    let secrets = start.environment.iter().filter(|(name, _)| attended.options.secret_variables.contains(name));
    let secrets = Secrets::new(secrets.map(|(_, value)| value.as_str()));
    let limit = usize::try_from(start.output_bytes).unwrap_or(MAX_OUTPUT_BYTES).min(MAX_OUTPUT_BYTES);
    let mut output = Output::new(limit, attended.options.rules.output, &secrets);
    let (gone, is_gone) = oneshot::channel();
    let watch = async {
        let last = watch(&mut sentry, ends, start, folder, &attended).await;
        // A sentry is not reused after a stop, because the keeper may be about to kill it.
        let until = *attended.due.borrow();
        let ended_freely = last.as_ref().is_some_and(|last| !last.stopped) && until.allows(attended.env.boot_time());
        let is_spare = ended_freely && !sentry.has_partial_order && !matches!(attended.mark, SentryMark::Attempt(_));
        let spare = if is_spare { Some(sentry) } else { end_of(sentry, last.is_none(), &attended.sentries).await };
        // Reading the pipes may have finished already.
        let _ = gone.send(());
        (last, spare)
    };
    let read = async {
        let give_up = async {
            let _ = is_gone.await;
            tokio::time::sleep(DRAIN_WITHIN).await;
        };
        tokio::select! {
            () = pipes.read(&secrets, &mut output, &attended.log) => {}
            () = give_up => {}
        }
    };
    let ((last, spare), ()) = tokio::join!(watch, read);
    let until = *attended.due.borrow();
    // A killed sentry sends no report. If the kill deadline has passed, the keeper killed it.
    let was_due = attended.env.boot_time() >= until.due().kill_at;
    let Last { exit, stopped } = last.unwrap_or(Last { exit: Exit::Unseen, stopped: was_due });
    // The keeper or the forager may have killed the program while its sentry was paused.
    let stopped = stopped || (was_due && exit == Exit::Signal(SIGKILL));
    let end = if exit == Exit::Code(0) { StreamEnd::Complete } else { StreamEnd::MaybeCut };
    let Captured { bytes: output, too_large, masked } = output.finish(end);
    let (masked, log) = (masked.then_some(attended.options.on_masked), attended.log.bytes());
    (Ended { exit, stopped: stopped.then(|| until.cause()), output, too_large, log, masked }, spare)
}

/// Starts a sentry.
fn spawn(attended: &Attended, folder: &Path) -> io::Result<Sentry> {
    let (ours, theirs) = std::os::unix::net::UnixStream::pair()?;
    ours.set_nonblocking(true)?;
    let control = UnixStream::from_std(ours)?;
    let mut command = sentry(folder, attended.mark);
    command.stdin(OwnedFd::from(theirs)).stdout(Stdio::null()).stderr(Stdio::null());
    // The command owns the sentry's end of the socket, and closes it when this function returns.
    let child = command.spawn()?;
    let id = child.id().unwrap_or_default();
    attended.sentries.add(id);
    Ok(Sentry { child, id, control, has_partial_order: false })
}

/// Sends the sentry its program and deadlines, waits for its final report, and enforces the kill deadline if the sentry
/// does not. Returns `None` if the sentry exits without a report.
async fn watch(
    sentry: &mut Sentry,
    pipes: [OwnedFd; DESCRIPTORS],
    start: Start,
    folder: &Path,
    attended: &Attended,
) -> Option<Last> {
    let (hears, tells) = sentry.control.split();
    tokio::select! {
        last = hear(hears, start.attempt, attended) => last,
        never = tell((tells, &mut sentry.has_partial_order), pipes, start, folder, attended) => match never {},
        never = force::when_due(sentry.id, attended.env.clone(), attended.due.clone()) => match never {},
    }
}

async fn hear(mut control: ReadHalf<'_>, attempt: AttemptRef, attended: &Attended) -> Option<Last> {
    loop {
        match read(&mut control).await {
            Ok(Some(SentryTale::Started(program))) => {
                let _ = attended.reports.send((attempt, Report::Started(program))).await;
            }
            Ok(Some(SentryTale::Ended { exit, stopped })) => return Some(Last { exit, stopped }),
            Ok(None) | Err(_) => return None,
        }
    }
}

/// Sends the start message, then each change of the deadlines. Never returns; `hear` detects a dead sentry.
async fn tell(
    (mut control, has_partial_order): (WriteHalf<'_>, &mut bool),
    pipes: [OwnedFd; DESCRIPTORS],
    start: Start,
    folder: &Path,
    attended: &Attended,
) -> Infallible {
    let mut due = attended.due.clone();
    // No variable is dropped here, because the forager's names and values contain no NUL.
    let own = start.environment.into_iter();
    let own = own.filter_map(|(name, value)| Some((CString::new(name).ok()?, CString::new(value).ok()?)));
    let first = SentryOrder::Start {
        command: start.command,
        environment: attended.environment.iter().cloned().chain(own).collect(),
        folder: attended.options.cwd.as_deref().unwrap_or(folder).to_owned(),
        input: start.input,
        guarded: start.guarded,
        due: due.borrow_and_update().due(),
    };
    if begin(&mut control, pipes, first).await.is_ok() {
        while due.changed().await.is_ok() {
            let order = SentryOrder::Due(due.borrow_and_update().due());
            let Ok(frame) = encode(&order) else { break };
            *has_partial_order = true;
            if control.write_all(&frame).await.is_err() {
                break;
            }
            *has_partial_order = false;
        }
    }
    std::future::pending().await
}

/// Sends the start message with the write ends of the pipes, and closes the keeper's copies of them.
async fn begin(control: &mut WriteHalf<'_>, pipes: [OwnedFd; DESCRIPTORS], first: SentryOrder) -> io::Result<()> {
    let frame = encode(&first).map_err(io::Error::other)?;
    drop(first);
    let socket = control.as_ref();
    let ends = pipes.each_ref().map(AsFd::as_fd);
    let sent = socket.async_io(Interest::WRITABLE, || send_with(socket, &frame, ends)).await?;
    drop(pipes);
    control.write_all(&frame[sent..]).await
}

/// Shuts down an idle sentry.
async fn end(sentry: Option<Sentry>, sentries: &Sentries) {
    if let Some(sentry) = sentry {
        end_of(sentry, false, sentries).await;
    }
}

/// Waits for a sentry to exit, killing it if necessary. If it was lost, also kills the orphans that it left.
async fn end_of(sentry: Sentry, is_lost: bool, sentries: &Sentries) -> Option<Sentry> {
    let Sentry { mut child, id, control, .. } = sentry;
    // Closing the connection makes the sentry exit.
    drop(control);
    if is_lost || tokio::time::timeout(SENTRY_ENDS_WITHIN, child.wait()).await.is_err() {
        // Fails only if the sentry has already exited.
        let _ = child.kill().await;
    }
    sentries.remove(id);
    if is_lost {
        sentries.end_orphans().await;
    }
    None
}

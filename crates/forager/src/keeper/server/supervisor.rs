//! Supervises consecutive attempts under one sentry, each from its start until none of its processes remains.

mod kill_deadline;
mod mask;
mod meter;
mod pipes;
mod sentry_socket;
mod worker;

use std::io;
use std::os::fd::OwnedFd;
use std::path::Path;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use antfarm_env::Env;
use antfarm_model::OutputFormat;
use antfarm_protocol::AttemptRef;
use tokio::process::Child;
use tokio::sync::{mpsc, oneshot, watch};

use super::idle_sentries::IdleSentries;
use super::orphans::Sentries;
use super::shortage::Programs;
use super::stop::StopSchedule;
use super::work_dirs::WorkDirs;
use crate::attempt::{Ended, Exit, Log, SIGKILL, Start};
use crate::cgroup::AttemptGroup;
use crate::keeper::command::{SentryMark, sentry};
use crate::keeper::descriptors::Streams;
use crate::keeper::frame::FrameBuffer;
use crate::keeper::protocol::{Environment, Launch, SentryEvent, SentryRequest};
use crate::process::ProcessMark;
use mask::{Secrets, StreamEnd};
use meter::Meter;
pub(super) use meter::{on_thread, timed};
use pipes::{Captured, Output, Pipes};
use sentry_socket::SentrySocket;
use worker::supervise_worker;
pub(super) use worker::{WorkerCalls, WorkerEvent};

/// The limit on captured standard output, whatever the forager requests, so that it fits into a frame.
const MAX_OUTPUT_BYTES: usize = 4 << 20;

/// How long to keep reading a program's pipes after all its processes have exited. Only an unrelated process that was
/// passed a descriptor can still hold them open.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

/// How long a sentry may take to exit after its final report before it is killed.
const SENTRY_EXIT_TIMEOUT: Duration = Duration::from_secs(1);

/// A sentry is not reused after a larger input, because the kernel counts its peak memory as that of each later program.
const MAX_REUSED_INPUT_BYTES: usize = 1 << 20;

/// An event that an attempt's task sends to the keeper server.
#[derive(Debug)]
pub(super) enum Report {
    /// The program has started.
    Started(ProcessMark),
    /// The attempt has ended, and none of its processes remains. This is the last event.
    Ended(Ended),
    /// An event of the worker that was started for the attempt.
    Worker(WorkerEvent),
}

/// The context in which an attempt is supervised.
pub(super) struct Context {
    pub(super) env: Env,
    pub(super) work_dirs: WorkDirs,
    pub(super) environment: Arc<Environment>,
    pub(super) programs: Programs,
    pub(super) sentries: Sentries,
    pub(super) idle_sentries: IdleSentries,
    /// The tag for the sentry's environment, which states which attempts it may run. Only a sentry with the same tag
    /// may be reused.
    pub(super) mark: SentryMark,
    pub(super) reports: mpsc::Sender<(AttemptRef, Report)>,
    pub(super) log: watch::Sender<Log>,
    pub(super) deadlines: watch::Receiver<StopSchedule>,
    pub(super) group: Option<AttemptGroup>,
}

/// A program or a worker to run.
pub(super) struct Work {
    pub(super) start: Box<Start>,
    pub(super) context: Context,
    /// `None` for a program.
    pub(super) calls: Option<WorkerCalls>,
}

/// A sentry process and its control connection.
struct Sentry {
    child: Child,
    id: u32,
    control: SentrySocket,
    /// The base environment that the sentry has received.
    environment: Arc<Environment>,
    /// Whether a message is only partly written, in which case the connection cannot carry another message.
    has_partial_request: bool,
}

impl Sentry {
    /// A sentry is not reused after a stop, because the keeper may be about to kill it. A worker that has exited
    /// before the deadline of its retirement was not stopped.
    fn is_reusable(&self, last: Option<&Ended>, context: &Context) -> bool {
        let (schedule, now) = (*context.deadlines.borrow(), context.env.boot_time());
        let is_due = schedule.is_stop_requested() || now >= schedule.deadlines().stop_at;
        last.is_some_and(|last| last.stopped.is_none()) && !is_due && !self.has_partial_request
    }
}

/// Runs attempts one after another while the sentry can be reused. Reports each start to the keeper server, and each
/// end once none of the attempt's processes remains.
pub(super) async fn supervise(work: Work) {
    let (mut next, mut sentry) = (Some(work), None);
    while let Some(Work { start, context, calls }) = next {
        let (sentries, idle_sentries, mark) = (context.sentries.clone(), context.idle_sentries.clone(), context.mark);
        let reusable = match calls {
            None => supervise_one(start, context, sentry.take()).await,
            Some(calls) => Box::pin(supervise_worker(start, context, calls, sentry.take())).await,
        };
        let Some(mut reusable) = reusable else { return };
        next = idle_sentries.wait(mark).await;
        // A sentry that died while idle had no program, so it left no orphans.
        if next.is_none() || reusable.child.try_wait().is_ok_and(|ended| ended.is_some()) {
            shut_down(reusable, false, &sentries).await;
        } else {
            sentry = Some(reusable);
        }
    }
}

/// Runs one attempt to its end. Returns the sentry if it can be reused.
async fn supervise_one(start: Box<Start>, context: Context, sentry: Option<Sentry>) -> Option<Sentry> {
    let (attempt, work_dirs, reports) = (start.attempt, context.work_dirs.clone(), context.reports.clone());
    let (ended, reusable) = match work_dirs.take() {
        Ok(dir) => {
            let run = run(start, &context, dir.path(), sentry).await;
            if let Some(group) = &context.group {
                group.clear().await;
            }
            work_dirs.release(dir).await;
            run
        }
        Err(reason) => (Ended::not_started(reason, None), sentry),
    };
    // The receiver is dropped only when the keeper exits.
    let _ = reports.send((attempt, Report::Ended(ended))).await;
    reusable
}

async fn run(start: Box<Start>, context: &Context, dir: &Path, sentry: Option<Sentry>) -> (Ended, Option<Sentry>) {
    if let Err(error) = create_group(&start, context) {
        return (Ended::not_started(error.to_string(), None), sentry);
    }
    let (pipes, ends) = match Pipes::open(start.rules.output == OutputFormat::Log) {
        Ok(pipes) => pipes,
        Err(error) => {
            return (Ended::not_started(format!("cannot create the program's pipes: {error}"), None), sentry);
        }
    };
    let mut sentry = match reuse_or_spawn(sentry, context, dir) {
        Ok(sentry) => sentry,
        Err(reason) => return (Ended::not_started(reason, None), None),
    };
    let (secrets, on_masked) = (secrets_of(&start), start.on_masked);
    let mut output = Output::new(start.output_bytes, start.rules.output, &secrets);
    let (gone, is_gone) = oneshot::channel();
    let meter = Meter::new(&start, context, dir);
    let watch = async {
        let is_shared = !matches!(context.mark, SentryMark::Attempt(_)) && start.input.len() <= MAX_REUSED_INPUT_BYTES;
        // While these ends are open, the program's exit does not wake the keeper ahead of the sentry's report.
        let last = watch(&mut sentry, &ends, start, dir, context, &meter).await;
        drop(ends);
        if last.is_none() {
            context.group.iter().for_each(AttemptGroup::kill);
        }
        let reusable = if is_shared && sentry.is_reusable(last.as_ref(), context) {
            Some(sentry)
        } else {
            shut_down(sentry, last.is_none(), &context.sentries).await;
            None
        };
        // Start the timeout for draining the pipes. Sending fails if they have already been read to the end.
        let _ = gone.send(());
        (last, reusable)
    };
    let read = async {
        let give_up = async {
            let _ = is_gone.await;
            tokio::time::sleep(DRAIN_TIMEOUT).await;
        };
        tokio::select! {
            () = pipes.read(&secrets, &mut output, &context.log) => {}
            () = give_up => {}
        }
    };
    let ((last, reusable), ()) = tokio::join!(watch, read);
    let schedule = *context.deadlines.borrow();
    // A killed sentry sends no report. If the report is missing after the kill deadline, assume that the keeper killed
    // the sentry.
    let was_due = context.env.boot_time() >= schedule.deadlines().kill_at;
    let last = last.unwrap_or_else(|| Ended::without_output(Exit::Unknown, was_due.then(|| schedule.cause())));
    // The keeper or the forager may have killed the program while its sentry was paused.
    let stopped = last.stopped.is_some() || (was_due && last.exit == Exit::Signal(SIGKILL));
    let end = if last.exit == Exit::Code(0) { StreamEnd::Complete } else { StreamEnd::MaybeCut };
    let Captured { bytes: output, too_large, masked } = output.finish(end);
    let (stopped, masked) = (stopped.then(|| schedule.cause()), masked.then_some(on_masked));
    let measurement = meter.finish(last.measurement);
    (meter.explain(Ended { stopped, output, too_large, masked, ..last }).measured(measurement), reusable)
}

fn create_group(start: &Start, Context { group, .. }: &Context) -> io::Result<()> {
    group.as_ref().zip(start.allocation.as_ref()).map_or(Ok(()), |(group, allocation)| group.create(allocation))
}

fn secrets_of(start: &Start) -> Secrets {
    let secrets = start.environment.iter().filter(|(name, _)| start.secret_variables.contains(name));
    Secrets::new(secrets.map(|(_, value)| value.as_str()))
}

/// The error is the reason for the user.
fn reuse_or_spawn(idle: Option<Sentry>, context: &Context, dir: &Path) -> Result<Sentry, String> {
    idle.map_or_else(|| spawn(context, dir), Ok).map_err(|error| format!("cannot start a sentry: {error}"))
}

/// Starts a sentry.
fn spawn(context: &Context, dir: &Path) -> io::Result<Sentry> {
    let (control, theirs) = SentrySocket::pair()?;
    let mut command = sentry(dir, context.mark);
    command.stdin(OwnedFd::from(theirs)).stdout(Stdio::null()).stderr(Stdio::null());
    // The command owns the sentry's end of the socket, and closes it when this function returns.
    let child = command.spawn()?;
    let id = child.id().unwrap_or_default();
    context.sentries.add(id);
    Ok(Sentry { child, id, control, environment: Arc::default(), has_partial_request: false })
}

/// Sends the sentry its program and deadlines, waits for its final report, and enforces the kill deadline if the sentry
/// does not. Returns `None` if the sentry exits without a report.
async fn watch(
    sentry: &mut Sentry,
    pipes: impl std::borrow::Borrow<Streams>,
    start: Box<Start>,
    dir: &Path,
    context: &Context,
    meter: &Meter<'_>,
) -> Option<Ended> {
    let Sentry { control, environment, has_partial_request, .. } = sentry;
    let (control, attempt) = (&*control, start.attempt);
    // `receive` detects a dead sentry.
    let send = async {
        let mut deadlines = context.deadlines.clone();
        let dir = start.cwd.as_deref().unwrap_or(dir);
        let dir = std::path::absolute(dir).unwrap_or_else(|_| dir.to_owned());
        let (group, first) = (context.group.clone(), deadlines.borrow_and_update().deadlines());
        let request = SentryRequest::Start(Launch { start, dir, group, deadlines: first });
        if send_environment(control, environment, context).await.is_ok()
            && control.send_start(request, pipes).await.is_ok()
        {
            while !*has_partial_request && deadlines.changed().await.is_ok() {
                let request = SentryRequest::Deadlines(deadlines.borrow_and_update().deadlines());
                *has_partial_request = true;
                *has_partial_request = control.send(request).await.is_err();
            }
        }
        std::future::pending::<!>().await
    };
    tokio::select! {
        biased;
        last = receive(control, attempt, context) => last,
        never = send => match never {},
        never = kill_deadline::enforce(sentry.id, context) => match never {},
        never = meter.watch(sentry.id) => match never {},
    }
}

async fn receive(control: &SentrySocket, attempt: AttemptRef, context: &Context) -> Option<Ended> {
    let mut frames = FrameBuffer::default();
    loop {
        match control.receive(&mut frames).await? {
            SentryEvent::Started(program) => {
                let _ = context.reports.send((attempt, Report::Started(program))).await;
            }
            SentryEvent::Ended(ended) => return Some(ended),
        }
    }
}

/// Sends the base environment, unless it is the `known` one.
async fn send_environment(control: &SentrySocket, known: &mut Arc<Environment>, context: &Context) -> io::Result<()> {
    if !Arc::ptr_eq(known, &context.environment) {
        control.send(SentryRequest::Environment(context.environment.to_vec())).await?;
        *known = Arc::clone(&context.environment);
    }
    Ok(())
}

/// Waits for a sentry to exit, killing it if necessary. If the sentry sent no final report (`is_lost`), also kills the
/// orphans that it left.
async fn shut_down(sentry: Sentry, is_lost: bool, sentries: &Sentries) {
    let Sentry { mut child, id, control, .. } = sentry;
    // Closing the connection makes the sentry exit.
    drop(control);
    if is_lost || tokio::time::timeout(SENTRY_EXIT_TIMEOUT, child.wait()).await.is_err() {
        // Fails only if the sentry has already exited.
        let _ = child.kill().await;
    }
    sentries.remove(id);
    if is_lost {
        sentries.kill_orphans().await;
    }
}

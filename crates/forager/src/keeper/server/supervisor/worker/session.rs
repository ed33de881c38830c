//! Passes attempts to a running worker, one at a time, until the worker must end.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use antfarm_protocol::AttemptRef;
use tokio::sync::mpsc;

use super::link::{Link, Received};
use super::usage::Usage;
use super::{WorkerEvent, messages, outcome};
use crate::attempt::{Ended, Exit, StopCause};
use crate::files::adopt_directory;
use crate::keeper::Deadlines;
use crate::keeper::server::call::Call;
use crate::keeper::server::stop::Stopper;
use crate::keeper::server::supervisor::mask::Secrets;
use crate::keeper::server::supervisor::meter::Meter;
use crate::keeper::server::supervisor::{Context, Report};
use crate::keeper::server::work_dirs::WorkDir;
use crate::process::WorkerTree;

/// How long a worker may take to exit after a pipe was closed before it gets SIGTERM, and again before SIGKILL.
const EXIT_GRACE: Duration = Duration::from_millis(500);

/// Ends the log of an attempt that was stopped during its worker's start. A timeout's message cannot name that cause.
const NEVER_READY: &[u8] = b"antfarm: the worker was stopped before its first request; \
    it must write {\"ready\":true} to descriptor 4, and then read descriptor 3\n";

/// The state of the exchange with one worker. It outlives [`serve`](Self::serve), which is dropped at the worker's exit.
pub(super) struct Session<'a> {
    context: &'a Context,
    stopper: &'a Stopper,
    secrets: &'a Secrets,
    link: Link<'a>,
    meter: &'a Meter<'a>,
    usage: Usage<'a>,
    /// The worker's first attempt, by which the pool knows it.
    name: AttemptRef,
    /// The current attempt, and the id of its request.
    call: Option<Arc<Call>>,
    id: u64,
    /// The current attempt's directory, unless the forager provides one.
    dir: Option<WorkDir>,
    /// The current attempt's end, once that is known.
    report: Option<Ended>,
}

/// How a worker is ended.
enum Ending {
    Kill,
    /// A pipe is closed, so the worker should exit by itself.
    Exit,
}

impl<'a> Session<'a> {
    pub(super) fn new(
        context: &'a Context,
        stopper: &'a Stopper,
        secrets: &'a Secrets,
        meter: &'a Meter<'a>,
        mut link: Link<'a>,
        first: Arc<Call>,
    ) -> Self {
        link.begin(first.log.clone());
        let usage = Usage::new(meter, first.kind.allocation.is_some(), context.env.monotonic());
        let (name, call) = (first.attempt, Some(first));
        Self { context, stopper, secrets, link, meter, usage, name, call, id: 1, dir: None, report: None }
    }

    /// Runs attempts in the worker below `sentry`, and then makes the sentry end it.
    pub(super) async fn serve(&mut self, sentry: u32, inbox: mpsc::Receiver<Arc<Call>>) -> ! {
        self.usage.exclude_earlier_programs(sentry);
        let Err(ending) = self.run_attempts(sentry, inbox).await;
        let is_interrupted = self.interruption().is_some();
        self.stopper.retire(match ending {
            Ending::Kill => Deadlines::PAST,
            Ending::Exit if is_interrupted => Deadlines::NEVER, // the worker keeps the time that its stop allows
            Ending::Exit => Deadlines::within(EXIT_GRACE, self.context.env.boot_time() + EXIT_GRACE),
        });
        loop {
            self.link.read_log().await;
        }
    }

    async fn run_attempts(&mut self, sentry: u32, mut inbox: mpsc::Receiver<Arc<Call>>) -> Result<!, Ending> {
        if let Err(exit) = outcome::of_start(self.link.next().await, self.secrets) {
            return Err(exit.map_or(Ending::Exit, |exit| self.fail(exit)));
        }
        let mut tree = WorkerTree::below(sentry);
        self.context.reports.send((self.name, Report::Worker(WorkerEvent::Ready))).await.map_err(|_| Ending::Kill)?;
        loop {
            self.exchange().await?;
            if !tree.kill_others(self.context.env.monotonic()).await {
                return Err(Ending::Kill);
            }
            self.report_reply(&tree, sentry).await?;
            let call = self.next_call(&mut inbox).await?;
            self.link.begin(call.log.clone());
            self.usage.begin(&tree, self.context.env.monotonic());
            (self.call, self.id) = (Some(call), self.id + 1);
        }
    }

    /// Sends the current attempt's request, and waits for the reply.
    async fn exchange(&mut self) -> Result<(), Ending> {
        let may_start = self.interruption().is_none() && !self.meter.must_kill();
        let call = self.call.clone().filter(|_| may_start).ok_or(Ending::Kill)?;
        let dir = if let Some(dir) = &call.details.dir {
            dir
        } else {
            let taken = self.context.work_dirs.take().map_err(|reason| self.fail(Exit::NotStarted(reason)))?;
            self.dir.insert(taken).path()
        };
        self.meter.program().begin_call(dir);
        let attach = call.details.attach_in.as_ref().map(|_| (call.attempt.attacher(), call.result_bytes));
        self.link.send(messages::request(self.id, &call.args, dir, &call.details.variables, attach));
        if call.reports_start {
            let queued = (self.name, Report::Worker(WorkerEvent::RequestQueued));
            self.context.reports.send(queued).await.map_err(|_| Ending::Kill)?;
        }
        let received = self.link.next().await;
        let (report, may_continue) = outcome::of_reply(received, self.id, &call, self.secrets).ok_or(Ending::Exit)?;
        let stopped = self.interruption();
        self.report = Some(Ended { stopped, ..report });
        let may_continue = may_continue && stopped.is_none() && !self.link.is_sending();
        if may_continue && (!call.details.kills_on_failure || outcome::has_outputs(call).await) {
            Ok(())
        } else {
            Err(Ending::Kill)
        }
    }

    async fn report_reply(&mut self, tree: &WorkerTree, sentry: u32) -> Result<(), Ending> {
        let measurement = self.usage.at_reply(tree, sentry, self.context.env.monotonic()).await;
        if self.meter.must_kill() {
            return Err(Ending::Kill);
        }
        let (call, report) = self.call.clone().zip(self.report.as_ref()).expect("the worker has replied to a call");
        let target = call.attachments_of(report);
        if target.is_some() {
            let attached = (self.name, Report::Worker(WorkerEvent::Attached));
            self.context.reports.send(attached).await.map_err(|_| Ending::Kill)?;
        }
        self.release_dir(target.map(|target| (target, &*call))).await;
        // Nothing is awaited between taking the report and sending it, so the worker's exit cannot lose it.
        let permit = self.context.reports.reserve().await.map_err(|_| Ending::Kill)?;
        let (_, report) = self.call.take().zip(self.report.take()).expect("the worker has replied to a call");
        self.link.end();
        let report = Ended { measurement, ..report };
        self.meter.program().end_call();
        permit.send((self.name, Report::Worker(WorkerEvent::Replied(report))));
        Ok(())
    }

    async fn next_call(&mut self, inbox: &mut mpsc::Receiver<Arc<Call>>) -> Result<Arc<Call>, Ending> {
        // `select!` is not biased here, so that a worker that prints without end cannot starve its inbox.
        let call = tokio::select! {
            received = self.link.next() => match received {
                Received::Closed => None,
                Received::Line(_) | Received::TooLong => return Err(Ending::Kill),
            },
            call = inbox.recv() => call,
        };
        call.ok_or_else(|| {
            self.link.close_requests();
            Ending::Exit
        })
    }

    fn fail(&mut self, exit: Exit) -> Ending {
        self.report = Some(Ended::without_output(exit, self.interruption()));
        Ending::Kill
    }

    fn interruption(&self) -> Option<StopCause> {
        self.stopper.schedule().interruption(self.context.env.boot_time())
    }

    /// If the attempt has attachments, its directory becomes the private one from which the forager stores them.
    async fn release_dir(&mut self, target: Option<(&Path, &Call)>) {
        let Some(dir) = self.dir.take() else { return };
        if let Some((target, call)) = target {
            let Err(error) = adopt_directory(dir.path(), target) else { return };
            let line = format!("antfarm: cannot move the attachments to {}: {error}\n", target.display());
            call.log.send_modify(|log| log.push(line.as_bytes()));
        }
        self.context.work_dirs.release(dir).await;
    }

    /// Returns the worker's last event, once none of its processes remains.
    pub(super) async fn finish(mut self, last: Option<Ended>) -> WorkerEvent {
        self.link.end();
        let is_delivered = self.link.is_delivered();
        // A worker's first attempt is never passed on, so an attempt starts at most one worker.
        let call = self.call.take().filter(|_| is_delivered || self.id == 1);
        let report = call.as_ref().map(|call| self.last_report(call, last, is_delivered));
        let target =
            call.as_deref().zip(report.as_ref()).and_then(|(call, end)| call.attachments_of(end).zip(Some(call)));
        self.release_dir(target).await;
        let crashed = !is_delivered && report.as_ref().is_some_and(|report| report.stopped.is_none());
        WorkerEvent::Exited { report, crashed }
    }

    fn last_report(&mut self, call: &Call, last: Option<Ended>, is_delivered: bool) -> Ended {
        let last = last.unwrap_or_default();
        let (was_killed, reaped) = (last.stopped.is_some(), last.measurement);
        let report = self.report.take().unwrap_or_else(|| {
            // A sentry also stops its worker by itself, after a suspension or if a renewal reaches it too late.
            let was_due = self.context.env.boot_time() >= self.stopper.schedule().deadlines().stop_at;
            let stopped = self.interruption().or((was_killed && !was_due).then_some(StopCause::Interrupted));
            let reply = outcome::of_reply(self.link.last(), self.id, call, self.secrets).filter(|_| is_delivered);
            match reply {
                Some((report, _)) => Ended { stopped, ..report },
                None => Ended { exit: outcome::of_exit(last.exit, was_killed, is_delivered), stopped, ..last },
            }
        });
        if !is_delivered && report.stopped.is_some() {
            call.log.send_modify(|log| log.push(NEVER_READY));
        }
        let measurement = self.usage.at_exit(reaped, self.context.env.monotonic());
        self.meter.explain(report).measured(measurement)
    }
}

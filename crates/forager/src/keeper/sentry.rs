//! The sentry: a child of the keeper that runs one program at a time, and is the ancestor of all its processes.
//!
//! It waits for only three things: a message from the keeper, the program's exit and the next deadline. It has one
//! thread, allocates little, and does not block on another process while a program runs.

mod oom;
mod program;
mod reap;
mod spawner;
mod timer;
mod variables;

use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::time::Duration;

use antfarm_env::SystemClocks;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::process::{Pid, PidfdFlags, Signal, getpid, kill_process_group, pidfd_open, set_child_subreaper, setsid};

use crate::attempt::{Ended, Start, StopCause};
use crate::cgroup::{self, AttemptGroup};
use crate::keeper::descriptors::Control;
use crate::keeper::frame::{FrameBuffer, encode};
use crate::keeper::protocol::{Launch, SentryEvent, SentryRequest};
use crate::keeper::{Deadlines, Suspension};
use crate::process::{Backoff, ProcessMark, kill_descendants, open_files};
use oom::OomScore;
use reap::Children;
use spawner::Spawner;
use timer::Timer;

/// The longest interval between checks for a machine suspension and for orphaned processes to reap.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// The sentry waits this long before it reports a program's start, and skips the report if the program exits first.
/// Sending and handling the report costs as much as running a short program.
pub(super) const START_REPORT_DELAY: Duration = Duration::from_millis(50);

/// The longest duration that the timer is set to.
const MAX_TIMER: Duration = Duration::from_hours(24);

/// Runs the programs that the keeper sends on standard input, one at a time, until the keeper closes the connection. It
/// reports an exit, and takes the next program, only when no descendant remains, even one that daemonized.
///
/// On an error the keeper gets no report, and treats the attempt's outcome as unknown.
pub fn run_sentry() -> io::Result<()> {
    open_files::restore();
    let mut control = Control::new(UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?));
    let mut frames = FrameBuffer::default();
    let timer = Timer::new()?;
    let setup = become_subreaper();
    let oom_score = OomScore::open();
    let mut spawner = Spawner::new()?;
    // The loop ends when the keeper exits or closes the connection.
    while let Some(Launch { start, dir, group, deadlines }) = next(&mut control, &mut frames, &mut spawner)? {
        let pipes = control.descriptors().ok_or(io::ErrorKind::InvalidData)?;
        let Start { guarded, reports_start, .. } = *start;
        // A program starts in its parent's cgroup, so the sentry enters the attempt's group for the start.
        let home = group.as_ref().map(AttemptGroup::enter).transpose().map_err(|error| error.to_string());
        let began = SystemClocks::boot_time();
        let stopped = began >= deadlines.stop_at;
        let started = if stopped {
            Err("the lease expired before the program started".to_owned())
        } else {
            let spawn = || program::spawn(*start, &dir, pipes, &spawner);
            home.clone().and(setup.clone()).and_then(|()| oom_score.raised(spawn))
        };
        if let Ok(Some(home)) = home {
            cgroup::enter(&home)?;
        }
        let ended = match started {
            Ok(program) => {
                let (control, frames, timer) = (&mut control, &mut frames, &timer);
                let suspension = Suspension::since(SystemClocks::boot_time(), SystemClocks::monotonic());
                let is_start_reported = false;
                let mut supervisor = Supervisor {
                    control,
                    frames,
                    program,
                    timer,
                    guarded,
                    deadlines,
                    is_start_reported,
                    stopped,
                    suspension,
                };
                if reports_start {
                    supervisor.report_start();
                }
                supervisor.run(group.as_ref(), began)
            }
            Err(message) => Ended::not_started(message, stopped.then_some(StopCause::Interrupted)),
        };
        send(&mut control, &SentryEvent::Ended(ended))?;
    }
    Ok(())
}

/// Calls `setsid`, so that signals to the keeper's process group do not reach the sentry, and makes the sentry a child
/// subreaper.
fn become_subreaper() -> Result<(), String> {
    // `setsid` fails only if this process already leads a process group, as when it is started from a shell.
    let _ = setsid();
    set_child_subreaper(Some(getpid())).map_err(|error| format!("the sentry cannot become a child subreaper: {error}"))
}

/// Reads the next start request. Late deadline updates for the previous program are ignored.
fn next(control: &mut Control, frames: &mut FrameBuffer, spawner: &mut Spawner) -> io::Result<Option<Launch>> {
    loop {
        match frames.next().map_err(io::Error::other)? {
            Some(SentryRequest::Start(launch)) => return Ok(Some(launch)),
            Some(SentryRequest::Deadlines(_)) => {}
            Some(SentryRequest::Environment(base)) => spawner.set_base_environment(base),
            None => {
                // A blocking read would also wake up when the keeper reads the last report.
                let _ = poll(&mut [PollFd::new(&*control, PollFlags::IN)], None);
                match frames.fill(control) {
                    Ok(false) => return Ok(None),
                    Err(error) if error.kind() != io::ErrorKind::WouldBlock => return Err(error),
                    Ok(true) | Err(_) => {}
                }
            }
        }
    }
}

fn send(control: &mut Control, event: &SentryEvent) -> io::Result<()> {
    control.write_all(&encode(event).map_err(io::Error::other)?)
}

/// The sentry's state while it supervises a running program.
struct Supervisor<'a> {
    control: &'a mut Control,
    frames: &'a mut FrameBuffer,
    program: Pid,
    timer: &'a Timer,
    guarded: bool,
    deadlines: Deadlines,
    /// Whether the start has been reported to the keeper.
    is_start_reported: bool,
    stopped: bool,
    suspension: Suspension,
}

impl Supervisor<'_> {
    /// Waits for the program to exit, or kills it at its deadline. Then kills and reaps all its descendants.
    /// It returns no error, because that would leave the program unsupervised.
    fn run(mut self, group: Option<&AttemptGroup>, began: Duration) -> Ended {
        let mut children = Children::of(self.program);
        // Without a pidfd the sentry cannot wait for the program, so the program is killed at once.
        if let Ok(ended) = pidfd_open(self.program, PidfdFlags::empty()) {
            self.wait(&ended, &mut children);
        } else {
            self.stopped = true;
        }
        // One signal kills the whole process group. The group id cannot be reused while the program is unreaped.
        if !children.program_has_ended() {
            self.signal_group(Signal::KILL);
        }
        let mut backoff = Backoff::new();
        while !children.reap() {
            if let Some(group) = group {
                group.kill();
            }
            let _ = kill_descendants(std::process::id()); // only `reap` ends this loop, so a failure is retried
            let _ = poll(&mut [], Some(&timespec(backoff.next()))); // a signal only shortens the sleep
        }
        let measurement = Some(children.usage(SystemClocks::boot_time().saturating_sub(began)));
        let stopped = self.stopped.then_some(StopCause::Interrupted);
        Ended { measurement, details: children.details(), ..Ended::without_output(children.exit(), stopped) }
    }

    /// Waits until the program has exited, or its kill deadline has passed.
    fn wait(&mut self, ended: &OwnedFd, children: &mut Children) {
        while !children.program_has_ended() {
            let now = SystemClocks::boot_time();
            if self.guarded && self.suspension.detect(now, SystemClocks::monotonic()) {
                self.deadlines = Deadlines::PAST;
            }
            if now >= self.deadlines.stop_at && !self.stopped {
                self.stopped = true;
                // Just before SIGKILL, a handler would run only in part, and could commit a failed attempt's work.
                if now < self.deadlines.kill_at {
                    self.signal_group(Signal::TERM);
                }
            }
            if now >= self.deadlines.kill_at {
                return;
            }
            self.timer.set(self.deadlines.next_in(now).min(MAX_TIMER));
            let mut polled = [
                PollFd::new(ended, PollFlags::IN),
                PollFd::new(&*self.control, PollFlags::IN),
                PollFd::new(self.timer, PollFlags::IN),
            ];
            let timeout = if self.is_start_reported { CHECK_INTERVAL } else { START_REPORT_DELAY };
            let _ = poll(&mut polled, Some(&timespec(timeout))); // a signal only causes an early check
            let (has_ended, has_request) = (!polled[0].revents().is_empty(), !polled[1].revents().is_empty());
            if has_ended {
                return;
            }
            self.report_start();
            if has_request {
                self.read_deadlines();
            }
            children.reap();
        }
    }

    /// Signals the program's process group. The program must be unreaped; otherwise the group id may have been reused.
    fn signal_group(&self, signal: Signal) {
        // Errors are ignored, because a later scan for descendants finds any process that this signal misses.
        let _ = kill_process_group(self.program, signal);
    }

    /// Reports the program's start to the keeper, once. A dead keeper is noticed later, as a closed connection.
    fn report_start(&mut self) {
        if !std::mem::replace(&mut self.is_start_reported, true) {
            // The program is not reaped yet, so the pid still refers to it.
            let id = self.program.as_raw_nonzero().get().cast_unsigned();
            let mark = ProcessMark::of(id).unwrap_or(ProcessMark { id, started_ticks: ProcessMark::UNKNOWN_START });
            let _ = send(self.control, &SentryEvent::Started(mark));
        }
    }

    /// Reads new deadlines from the keeper. If the keeper is gone, the program must be killed at once.
    fn read_deadlines(&mut self) {
        match self.frames.fill(self.control) {
            Ok(true) => {}
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => return,
            Ok(false) | Err(_) => return self.deadlines = Deadlines::PAST,
        }
        loop {
            match self.frames.next() {
                // Once the program has received SIGTERM, its deadlines cannot be extended.
                Ok(Some(SentryRequest::Deadlines(deadlines))) => {
                    self.deadlines = if self.stopped { self.deadlines.earliest(deadlines) } else { deadlines }
                }
                Ok(Some(SentryRequest::Start(_) | SentryRequest::Environment(_)) | None) => return,
                Err(_) => return self.deadlines = Deadlines::PAST,
            }
        }
    }
}

fn timespec(duration: Duration) -> Timespec {
    Timespec { tv_sec: i64::try_from(duration.as_secs()).unwrap_or(i64::MAX), tv_nsec: duration.subsec_nanos().into() }
}

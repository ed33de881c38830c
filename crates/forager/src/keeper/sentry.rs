//! The sentry: a child of the keeper that runs one program at a time, and is the ancestor of all its processes.
//!
//! It waits for only three things: a message from the keeper, the program's exit and the next deadline. It has one
//! thread, allocates little, and does not block on another process while a program runs.

mod oom;
mod program;
mod reap;
mod timer;

use std::io::{self, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::time::Duration;

use antfarm_env::SystemClocks;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::process::{Pid, PidfdFlags, getpid, pidfd_open, set_child_subreaper, setsid};

use crate::keeper::descriptors::Control;
use crate::keeper::frame::{Inbox, encode};
use crate::keeper::wire::{Exit, SentryOrder, SentryTale};
use crate::keeper::{Due, Suspension};
use crate::process::{Group, Pauses, ProcessMark, kill_below, open_files};
use oom::OomScore;
use program::Program;
use reap::Children;
use timer::Timer;

/// The longest interval between checks for a suspension and for exited orphans.
const LOOK: Duration = Duration::from_millis(250);

/// The start of a program that exits within this time is not reported, because sending and handling that report costs
/// as much as running a short program.
const BRIEF: Duration = Duration::from_millis(50);

/// The longest duration that the timer is set to.
const LONGEST: Duration = Duration::from_hours(24);

/// Runs the programs that the keeper sends on standard input, one at a time, until the keeper closes the connection. It
/// reports an exit, and takes the next program, only when no descendant remains, even one that daemonized.
///
/// On an error the keeper gets no report, and treats the attempt's outcome as unknown.
pub fn run_sentry() -> io::Result<()> {
    open_files::restore();
    let mut control = Control::new(UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?));
    let mut inbox = Inbox::default();
    let timer = Timer::new()?;
    let is_alone = alone();
    let oom_score = OomScore::open();
    // The loop ends when the keeper exits or closes the connection.
    while let Some((program, guarded, due)) = next(&mut control, &mut inbox)? {
        control.wait_when_reading(false);
        let (exit, stopped) = if SystemClocks::boot_time() >= due.stop_at {
            (Exit::NotStarted("its lease expired before it started".to_owned()), true)
        } else {
            match is_alone.clone().and_then(|()| oom_score.raised(|| program.spawn())) {
                Ok(program) => guard(program, &mut control, &mut inbox, &timer, guarded, due),
                Err(message) => (Exit::NotStarted(message), false),
            }
        };
        control.wait_when_reading(true);
        tell(&mut control, &SentryTale::Ended { exit, stopped })?;
    }
    Ok(())
}

/// Supervises a started program until none of its processes remains. Returns its exit, and whether it was stopped. This
/// must not fail.
fn guard(
    program: Pid,
    control: &mut Control,
    inbox: &mut Inbox,
    timer: &Timer,
    guarded: bool,
    due: Due,
) -> (Exit, bool) {
    let suspension = Suspension::since(SystemClocks::boot_time(), SystemClocks::monotonic());
    let is_told = false;
    Watch { control, inbox, program, timer, guarded, due, is_told, stopped: false, suspension }.until_nothing_is_left()
}

/// Starts a new session, so that signals to the keeper's group miss this process, and becomes a child subreaper.
fn alone() -> Result<(), String> {
    // Fails only if this process already leads a group, as when it is started from a shell.
    let _ = setsid();
    set_child_subreaper(Some(getpid())).map_err(|error| format!("its sentry cannot become a child subreaper: {error}"))
}

/// Reads the next program, whether it is guarded, and its deadlines. Late deadlines for the previous one are ignored.
fn next(control: &mut Control, inbox: &mut Inbox) -> io::Result<Option<(Program, bool, Due)>> {
    loop {
        match inbox.next().map_err(io::Error::other)? {
            Some(SentryOrder::Start { command, environment, folder, input, guarded, due }) => {
                let pipes = control.descriptors().ok_or(io::ErrorKind::InvalidData)?;
                return Ok(Some((Program { command, environment, folder, input, pipes }, guarded, due)));
            }
            Some(SentryOrder::Due(_)) => {}
            None if inbox.fill(control)? => {}
            None => return Ok(None),
        }
    }
}

fn tell(control: &mut Control, tale: &SentryTale) -> io::Result<()> {
    control.write_all(&encode(tale).map_err(io::Error::other)?)
}

/// The supervision of a running program.
struct Watch<'a> {
    control: &'a mut Control,
    inbox: &'a mut Inbox,
    program: Pid,
    timer: &'a Timer,
    guarded: bool,
    due: Due,
    /// Whether the start has been reported to the keeper.
    is_told: bool,
    stopped: bool,
    suspension: Suspension,
}

impl Watch<'_> {
    /// Waits for the program to exit, or kills it at its deadline. Then kills and reaps all its descendants.
    fn until_nothing_is_left(mut self) -> (Exit, bool) {
        let mut children = Children::of(self.program);
        let group = Group::of(self.id());
        // Without a pidfd the sentry cannot wait for the program, so it kills it.
        if let Ok(ended) = pidfd_open(self.program, PidfdFlags::empty()) {
            self.wait(&ended, &mut children, group);
        } else {
            self.stopped = true;
        }
        // One signal kills the whole group. Its id cannot be reused while the program is unreaped.
        if !children.program_has_ended() {
            group.inspect(|group| group.kill());
        }
        let own = getpid().as_raw_nonzero().get().cast_unsigned();
        let mut pauses = Pauses::new();
        while !children.reap() {
            let _ = kill_below(own); // only `reap` ends this loop, so a failure is retried
            let _ = poll(&mut [], Some(&timespec(pauses.next()))); // a signal only shortens the sleep
        }
        (children.exit(), self.stopped)
    }

    /// Waits until the program has exited, or its kill deadline has passed.
    fn wait(&mut self, ended: &OwnedFd, children: &mut Children, group: Option<Group>) {
        while !children.program_has_ended() {
            let now = SystemClocks::boot_time();
            if self.guarded && self.suspension.is_noticed(now, SystemClocks::monotonic()) {
                self.due = Due::PAST;
            }
            if now >= self.due.stop_at && !self.stopped {
                self.stopped = true;
                group.inspect(|group| group.terminate());
            }
            if now >= self.due.kill_at {
                return;
            }
            self.timer.set(self.due.next_in(now).min(LONGEST));
            let mut polled = [
                PollFd::new(ended, PollFlags::IN),
                PollFd::new(&*self.control, PollFlags::IN),
                PollFd::new(self.timer, PollFlags::IN),
            ];
            let look = if self.is_told { LOOK } else { BRIEF };
            let _ = poll(&mut polled, Some(&timespec(look))); // a signal only causes an early check
            let (has_ended, is_addressed) = (!polled[0].revents().is_empty(), !polled[1].revents().is_empty());
            if has_ended {
                return;
            }
            self.tell_of_start();
            if is_addressed {
                self.listen();
            }
            children.reap();
        }
    }

    fn id(&self) -> u32 {
        self.program.as_raw_nonzero().get().cast_unsigned()
    }

    /// Reports the program's start to the keeper, once. A dead keeper is noticed later, as a closed connection.
    fn tell_of_start(&mut self) {
        if !std::mem::replace(&mut self.is_told, true) {
            // The program is not reaped yet, so the pid still refers to it.
            let id = self.id();
            let mark = ProcessMark::of(id).unwrap_or(ProcessMark { id, started_ticks: ProcessMark::UNKNOWN_START });
            let _ = tell(self.control, &SentryTale::Started(mark));
        }
    }

    /// Reads new deadlines from the keeper. If the keeper is gone, the program must be killed at once.
    fn listen(&mut self) {
        match self.inbox.fill(self.control) {
            Ok(true) => {}
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => return,
            Ok(false) | Err(_) => return self.due = Due::PAST,
        }
        loop {
            match self.inbox.next() {
                // Once the program has received SIGTERM, its deadlines cannot be extended.
                Ok(Some(SentryOrder::Due(due))) => self.due = if self.stopped { self.due.and(due) } else { due },
                Ok(Some(SentryOrder::Start { .. }) | None) => return,
                Err(_) => return self.due = Due::PAST,
            }
        }
    }
}

fn timespec(duration: Duration) -> Timespec {
    Timespec { tv_sec: i64::try_from(duration.as_secs()).unwrap_or(i64::MAX), tv_nsec: duration.subsec_nanos().into() }
}

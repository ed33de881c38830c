//! The keeper server: accepts a forager, tracks its attempts, and exits when idle.

mod attend;
mod door;
mod folders;
mod gathered;
mod kept;
mod logs;
mod orphans;
mod pretend;
mod spares;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use antfarm_env::{Env, Stream};
use antfarm_model::{FeatureLevel, Span};
use antfarm_protocol::{AttemptRef, MAX_ATTEMPTS, negotiate_level};
use antfarm_storage::{DataFolderLock, StorageError, SystemDisk};
use futures_util::future::BoxFuture;
use rustix::process::{getpid, set_child_subreaper, setsid};
use tokio::sync::{mpsc, watch};

use crate::executor::{ExitRules, Log, StopCause};
use crate::keeper::command::SentryMark;
use crate::keeper::mail::Mail;
use crate::keeper::simulated::Workshop;
use crate::keeper::wire::{Ended, Environment, LEVEL_VARIABLE, Order, Start, StartOptions, Tale};
use crate::keeper::{Due, FOLDER, KeeperError, Suspension, WORK_FOLDER, spare_mark};
use crate::process::{Held, ProcessMark, open_files};
use attend::{Attended, Report, attend};
use door::Door;
use folders::Folders;
use gathered::Gathered;
use kept::{Kept, Until};
use orphans::Sentries;
use spares::Spares;

/// The interval between checks for a suspension and for idleness.
const LOOK: Duration = Duration::from_millis(250);

/// A keeper exits after this long without a forager, a running program or an unacknowledged result.
const IDLE: Duration = Duration::from_mins(1);

/// The capacity of the channel from attempt tasks to the server. Senders wait when it is full.
const REPORTS: usize = 1_024;

/// Runs the keeper of a data directory until it is idle or shut down, or the `exit_with` process has exited.
///
/// The process starts a new session and becomes a child subreaper. It must exit when this returns, which makes the
/// sentries kill all remaining programs.
pub async fn run_keeper(env: Env, data: PathBuf, exit_with: Option<ProcessMark>) -> Result<(), KeeperError> {
    run_boxed(env, data, exit_with).await
}

/// Keeps the keeper's code in this crate: the body of an `async fn` is compiled in every crate that polls it.
#[inline(never)]
fn run_boxed(env: Env, data: PathBuf, exit_with: Option<ProcessMark>) -> BoxFuture<'static, Result<(), KeeperError>> {
    Box::pin(run(env, data, exit_with))
}

async fn run(env: Env, data: PathBuf, exit_with: Option<ProcessMark>) -> Result<(), KeeperError> {
    open_files::raise();
    let parent = exit_with.map(Held::marked).transpose();
    let parent = match parent.map_err(|source| KeeperError::Kernel { what: "watch the --exit-with process", source })? {
        None => None,
        Some(Some(parent)) => Some(parent),
        Some(None) => return Ok(()), // that process has already exited
    };
    // Fails only if this process already leads a group, as when it is started from a shell.
    let _ = setsid();
    set_child_subreaper(Some(getpid()))
        .map_err(|source| KeeperError::Kernel { what: "adopt its orphaned descendants", source: source.into() })?;
    let folder = data.join(FOLDER);
    let _lock = match DataFolderLock::acquire(&SystemDisk, &folder) {
        Err(StorageError::Locked { .. }) => return Err(KeeperError::Taken { folder }),
        lock => {
            lock.map_err(|error| KeeperError::Folder { folder: folder.clone(), source: std::io::Error::other(error) })?
        }
    };
    let door = Door::open(&env, &folder)?;
    let house =
        House::new(env, Trade::Programs { folders: Folders::below(data.join(WORK_FOLDER)), mark: spare_mark(&data)? });
    tokio::select! {
        () = house.keep(door) => Ok(()),
        () = ended(parent) => Ok(()),
    }
}

/// Runs a keeper whose programs `workshop` simulates, until it is idle or shut down. Connections arrive on `comes`.
pub(super) async fn pretend_keeper(env: Env, workshop: Arc<dyn Workshop>, comes: mpsc::Receiver<Stream>) {
    let door = Door::led_to(&env, comes);
    House::new(env, Trade::Pretence(workshop)).keep(door).await;
}

/// Waits until the process has exited, or forever if there is none.
async fn ended(parent: Option<Held>) {
    match parent {
        Some(parent) => parent.ended().await,
        None => std::future::pending().await,
    }
}

/// How the keeper runs attempts.
enum Trade {
    /// As real programs, each in its own working directory. `mark` identifies the reusable sentries.
    Programs { folders: Folders, mark: u64 },
    /// As simulated programs.
    Pretence(Arc<dyn Workshop>),
}

/// The keeper's state.
struct House {
    env: Env,
    trade: Trade,
    attempts: BTreeMap<AttemptRef, Kept>,
    lease: Due,
    environment: Arc<Environment>,
    sentries: Sentries,
    spares: Spares,
    gathered: Gathered,
    reports: mpsc::Sender<(AttemptRef, Report)>,
    reported: mpsc::Receiver<(AttemptRef, Report)>,
    forager: Option<Mail<Order>>,
    /// The protocol level of the attached forager.
    level: FeatureLevel,
    suspension: Suspension,
    /// When the keeper became idle, on the monotonic clock.
    idle_since: Option<Duration>,
    ending: bool,
}

/// An input of the keeper's event loop.
enum Input {
    Attached(Mail<Order>, Environment),
    Ordered(Option<Order>),
    Reported(AttemptRef, Report),
    Time,
}

impl House {
    fn new(env: Env, trade: Trade) -> Self {
        let (reports, reported) = mpsc::channel(REPORTS);
        Self {
            suspension: Suspension::since(env.boot_time(), env.monotonic()),
            env,
            trade,
            attempts: BTreeMap::new(),
            lease: Due::PAST,
            environment: Arc::default(),
            sentries: Sentries::default(),
            spares: Spares::default(),
            gathered: Gathered::default(),
            reports,
            reported,
            forager: None,
            level: FeatureLevel::V1,
            idle_since: None,
            ending: false,
        }
    }

    async fn keep(mut self, mut door: Door) {
        while !self.is_done() {
            let input = self.next(&mut door).await;
            self.notice_suspension();
            match input {
                Input::Attached(forager, environment) => self.attach(forager, environment),
                Input::Ordered(Some(order)) => self.obey(order),
                Input::Ordered(None) => self.forager = None,
                Input::Reported(attempt, report) => self.report(attempt, report),
                Input::Time => {}
            }
            self.tell_ends();
        }
        if let Trade::Programs { folders, .. } = &self.trade {
            folders.remove_spare();
        }
    }

    async fn next(&mut self, door: &mut Door) -> Input {
        let look = self.gathered.due_in(self.env.monotonic()).map_or(LOOK, |due_in| due_in.min(LOOK));
        let order = async {
            match &mut self.forager {
                Some(forager) => forager.next().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            Some((forager, environment)) = door.next() => Input::Attached(forager, environment),
            Some((attempt, report)) = self.reported.recv() => Input::Reported(attempt, report),
            order = order => Input::Ordered(order),
            () = tokio::time::sleep(look) => Input::Time,
        }
    }

    /// Whether the keeper should exit.
    fn is_done(&mut self) -> bool {
        let runs = self.attempts.values().any(Kept::runs);
        if self.ending && !runs {
            return true;
        }
        let is_needed = self.forager.is_some() || !self.attempts.is_empty();
        if is_needed {
            self.idle_since = None;
            return false;
        }
        let now = self.env.monotonic();
        now.saturating_sub(*self.idle_since.get_or_insert(now)) >= IDLE
    }

    /// Revokes the lease if the machine was suspended, until the forager sends a new one.
    fn notice_suspension(&mut self) {
        if self.suspension.is_noticed(self.env.boot_time(), self.env.monotonic()) {
            self.take_lease(Due::PAST);
        }
    }

    /// Replaces the attached forager, and sends the new one all attempts. The old one's unread messages are discarded.
    fn attach(&mut self, mut forager: Mail<Order>, mut environment: Environment) {
        let offer = environment.pop_if(|(name, _)| name.as_c_str() == LEVEL_VARIABLE);
        let level = negotiate_level(FeatureLevel::LATEST, offer.as_ref().and_then(|(_, value)| value.to_str().ok()));
        if level >= FeatureLevel::V2 {
            tell(&mut forager, &Tale::Level(level.0));
            for (attempt, kept) in self.attempts.iter().filter(|(_, kept)| kept.grace > Span(0)) {
                tell(&mut forager, &Tale::Grace { attempt: *attempt, grace_ms: kept.grace.0 });
            }
            for (attempt, kept) in self.attempts.iter().filter(|(_, kept)| kept.rules != ExitRules::default()) {
                tell(&mut forager, &Tale::Rules { attempt: *attempt, rules: kept.rules.clone() });
            }
        }
        self.environment = environment.into();
        let holds = self.attempts.iter().map(|(attempt, kept)| Tale::Holds(kept.held(*attempt)));
        let ended = self.attempts.iter().flat_map(|(attempt, kept)| kept.end_tales(*attempt, level));
        for tale in holds.chain([Tale::Attached { lease: self.lease }]).chain(ended) {
            tell(&mut forager, &tale);
        }
        self.gathered.take();
        (self.forager, self.level) = (Some(forager), level);
    }

    fn obey(&mut self, order: Order) {
        match order {
            Order::Attach { .. } => {} // already attached
            Order::Lease(lease) => self.take_lease(lease),
            Order::Start(start) => self.start(start, StartOptions::default(), Span(0)),
            Order::StartWithGrace { start, grace_ms } => self.start(start, StartOptions::default(), Span(grace_ms)),
            Order::StartWithOptions { start, grace_ms, options } => self.start(start, options, Span(grace_ms)),
            Order::StartWithMasking { start, grace_ms, options, on_masked } => {
                self.start(start, StartOptions { on_masked, ..options }, Span(grace_ms));
            }
            Order::Stop { attempt, grace_ms, cause } => {
                let due = Due::within(Duration::from_millis(grace_ms), self.env.boot_time());
                if let Some(kept) = self.attempts.get_mut(&attempt) {
                    kept.stop(due, cause);
                }
            }
            Order::Forget { attempts } => {
                for attempt in attempts {
                    if self.attempts.get(&attempt).is_some_and(|kept| !kept.runs()) {
                        self.attempts.remove(&attempt);
                    }
                }
            }
            Order::Log { request, attempt } => {
                let text = self.attempts.get(&attempt).map(|kept| kept.log.bytes());
                self.tell(&Tale::Log { request, text });
            }
            Order::ReadLog { request, attempt, offset } => {
                let slice = self.attempts.get(&attempt).map(|kept| kept.log.buffer().slice(Some(offset)));
                self.tell(&Tale::LogSlice { request, slice });
            }
            Order::Ping => {
                self.tell(&Tale::Pong);
                self.tell_checkpoints();
            }
            Order::End => self.ending = true,
        }
    }

    fn take_lease(&mut self, lease: Due) {
        self.lease = lease;
        self.attempts.values_mut().filter(|kept| kept.guarded).for_each(|kept| kept.lease_until(lease));
    }

    fn start(&mut self, start: Start, options: StartOptions, grace: Span) {
        let attempt = start.attempt;
        if self.attempts.contains_key(&attempt) {
            return;
        }
        let (kept, due) = Kept::new(&start, options.rules.clone(), grace, self.lease, self.env.monotonic());
        let log = Arc::clone(&kept.log);
        self.attempts.insert(attempt, kept);
        if self.attempts.len() > MAX_ATTEMPTS {
            let why = "its keeper holds too many attempts".to_owned();
            return self.report(attempt, Report::Ended(Ended::never_began(why, None)));
        }
        if start.guarded && self.env.boot_time() >= self.lease.stop_at {
            let why = "its lease expired before it started".to_owned();
            return self.report(attempt, Report::Ended(Ended::never_began(why, Some(StopCause::Interrupted))));
        }
        self.run(start, options, grace, log, due);
    }

    fn run(&self, start: Start, options: StartOptions, grace: Span, log: Arc<Log>, due: watch::Receiver<Until>) {
        let (env, reports) = (self.env.clone(), self.reports.clone());
        match &self.trade {
            Trade::Programs { folders, mark } => {
                let folders = folders.clone();
                let (environment, sentries) = (Arc::clone(&self.environment), self.sentries.clone());
                let mark = match start.guarded {
                    false => SentryMark::Unguarded(*mark),
                    true if grace == Span(0) && self.level >= FeatureLevel::V2 => SentryMark::Lease(*mark),
                    true => SentryMark::Attempt(start.mark),
                };
                let spares = self.spares.clone();
                let attended =
                    Attended { env, folders, environment, sentries, spares, mark, reports, log, due, options };
                if let Some(work) = self.spares.give((start, attended)) {
                    self.env.spawn(attend(work));
                }
            }
            Trade::Pretence(workshop) => {
                self.env.spawn(pretend::attend(start, Arc::clone(workshop), env, reports, due));
            }
        }
    }

    fn report(&mut self, attempt: AttemptRef, report: Report) {
        let Some(kept) = self.attempts.get_mut(&attempt) else { return };
        match report {
            Report::Started(program) => {
                kept.program = Some(program);
                self.tell(&Tale::Started { attempt, program });
            }
            Report::Ended(ended) => {
                let is_asked_for = kept.is_asked_to_end() || ended.stopped.is_some();
                kept.ended = Some(ended);
                let now = self.env.monotonic();
                let took = now.saturating_sub(kept.began);
                if is_asked_for || !self.attempts.values().any(Kept::runs) {
                    self.gathered.add_at_once(attempt, now);
                } else {
                    self.gathered.add(attempt, took, now);
                }
            }
        }
    }

    /// Sends the batched exit reports if they are due.
    fn tell_ends(&mut self) {
        if self.gathered.due_in(self.env.monotonic()) != Some(Duration::ZERO) {
            return;
        }
        for attempt in self.gathered.take() {
            let tales = self.attempts.get(&attempt).map(|kept| kept.end_tales(attempt, self.level));
            tales.into_iter().flatten().for_each(|tale| self.tell(&tale));
        }
    }

    fn tell_checkpoints(&mut self) {
        let Some(forager) = self.forager.as_mut().filter(|_| self.level >= FeatureLevel::V2) else { return };
        let now = self.env.monotonic();
        for tale in self.attempts.iter_mut().filter_map(|(attempt, kept)| kept.take_checkpoint(*attempt, now)) {
            tell(forager, &tale);
        }
    }

    fn tell(&mut self, tale: &Tale) {
        if let Some(forager) = &mut self.forager {
            tell(forager, tale);
        }
    }
}

fn tell(forager: &mut Mail<Order>, tale: &Tale) {
    forager.tell(tale).expect("an output and a log are far shorter than a frame may be");
}

#[cfg(test)]
mod tests;

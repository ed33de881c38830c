//! The keeper client: sends requests to the keeper, starts one on demand, and recovers when it dies.

mod connection;
mod guarded;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use antfarm_env::Env;
use antfarm_model::{FeatureLevel, Span};
use antfarm_protocol::{AttemptRef, MAX_ATTEMPTS};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Interval, MissedTickBehavior, interval};

use crate::config::OnMasked;
use crate::executor::{ExitRules, Happening, Happenings, ResultLimit, StopCause, end_of};
use crate::keeper::wire::{Ended, Exit, Order, Start, StartOptions, Tale};
use crate::keeper::{Due, Keeping};
use crate::logs::{Request, Slice, Snapshot};
use crate::process::{Leftover, ProcessMark};

pub(crate) use connection::{Connection, find, start};

/// The capacity of the request queue. An attempt queues at most a start, two stops and a forget, and no other attempt
/// takes its place while those are pending.
const ERRANDS: usize = 8 * MAX_ATTEMPTS;

/// The maximum number of pending log requests. Further ones are answered without a log.
const LOGS: usize = 64;

/// The interval between pings while the keeper has programs.
const ASK: Duration = Duration::from_secs(1);

/// After this many unanswered pings in a row, the keeper is considered hung and is killed with its programs. Pings are
/// counted instead of time, so that a pause of the forager itself adds only one.
const UNANSWERED: u32 = 30;

/// How long an idle keeper may take to exit after a shutdown request.
const ENDS_WITHIN: Duration = Duration::from_secs(2);

/// The dependencies of the keeper client.
pub(crate) struct Surroundings {
    pub(crate) env: Env,
    pub(crate) keeping: Keeping,
    /// The forager's data directory.
    pub(crate) data: PathBuf,
    pub(crate) result_bytes: ResultLimit,
    /// The channel to the event loop.
    pub(crate) happenings: Happenings,
}

/// A cheap handle to the keeper client. Dropping all handles stops the client, but not the keeper.
#[derive(Debug, Clone)]
pub(crate) struct Keeper {
    errands: mpsc::Sender<Errand>,
    lease: Arc<watch::Sender<Due>>,
}

/// Not `Debug`, because a start holds secrets.
enum Errand {
    Start(Box<(Start, StartOptions)>, Span),
    Stop { attempt: AttemptRef, grace: Duration, cause: StopCause },
    Forget(Vec<AttemptRef>),
    Log { attempt: AttemptRef, request: Request },
    End(oneshot::Sender<()>),
}

impl Keeper {
    /// Starts the client, with the connection to an existing keeper if one was found.
    pub(crate) fn open(around: Surroundings, found: Option<Connection>) -> Self {
        let (errands, run) = mpsc::channel(ERRANDS);
        let lease = found.as_ref().map_or(Due::PAST, |found| found.inventory.lease);
        let (lease, due) = watch::channel(lease);
        let mut asks = interval(ASK);
        asks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let held = found.iter().flat_map(|found| &found.inventory.held);
        let programs = held.map(|held| {
            let grace = found.as_ref().and_then(|found| found.inventory.graces.get(&held.attempt)).copied();
            let rules = found.as_ref().and_then(|found| found.inventory.rules.get(&held.attempt)).cloned();
            let program = Program {
                mark: held.mark,
                grace: grace.unwrap_or_default(),
                guarded: held.guarded,
                process: held.program,
                rules: rules.unwrap_or_default(),
            };
            (held.attempt, program)
        });
        let line = Line {
            programs: programs.collect(),
            connection: found,
            errands: run,
            lease: due,
            told: None,
            logs: BTreeMap::new(),
            next_log: 0,
            log_start: None,
            asks,
            unanswered: 0,
            around,
        };
        line.around.env.clone().spawn(line.run());
        Self { errands, lease: Arc::new(lease) }
    }

    /// Starts a program. A `Happening::Ended` always follows, even if the start fails.
    pub(crate) fn start(&self, start: Start, options: StartOptions, grace: Span) {
        self.run(Errand::Start(Box::new((start, options)), grace));
    }

    /// Stops a program.
    pub(crate) fn stop(&self, attempt: AttemptRef, grace: Duration, cause: StopCause) {
        self.run(Errand::Stop { attempt, grace, cause });
    }

    /// Lets the keeper discard these attempts, whose outcomes are in the journal.
    pub(crate) fn forget(&self, attempts: Vec<AttemptRef>) {
        self.run(Errand::Forget(attempts));
    }

    /// Requests a program's log. The reply arrives as a `Happening::Log`.
    pub(crate) fn read_log(&self, attempt: AttemptRef, request: Request) {
        self.run(Errand::Log { attempt, request });
    }

    /// Sets the deadlines for guarded attempts.
    pub(crate) fn lease_until(&self, due: Due) {
        self.lease.send_if_modified(|lease| std::mem::replace(lease, due) != due);
    }

    /// Shuts down the client, and the keeper once it has no running programs.
    pub(crate) async fn end(&self) {
        let (done, is_done) = oneshot::channel();
        self.run(Errand::End(done));
        if tokio::time::timeout(2 * ENDS_WITHIN, is_done).await.is_err() {
            tracing::warn!("the keeper keeps running; it exits when it is idle");
        }
    }

    fn run(&self, errand: Errand) {
        // The channel closes only with the runtime or after `end`, so only a full one is an error.
        if let Err(mpsc::error::TrySendError::Full(_)) = self.errands.try_send(errand) {
            tracing::error!("a request to the keeper was not run; this is a bug");
        }
    }
}

/// A program that runs under the keeper.
struct Program {
    mark: u64,
    guarded: bool,
    /// The disconnect grace: how long the program may outlive the lease.
    grace: Span,
    process: Option<ProcessMark>,
    rules: ExitRules,
}

/// A log that a queen asked for.
struct Asked {
    attempt: AttemptRef,
    request: Request,
}

struct Line {
    around: Surroundings,
    errands: mpsc::Receiver<Errand>,
    lease: watch::Receiver<Due>,
    /// The lease that was last sent to the keeper.
    told: Option<Due>,
    connection: Option<Connection>,
    programs: BTreeMap<AttemptRef, Program>,
    logs: BTreeMap<u64, Asked>,
    next_log: u64,
    /// The beginning of the log of the attempt whose end comes next.
    log_start: Option<Snapshot>,
    asks: Interval,
    unanswered: u32,
}

enum Input {
    Errand(Option<Errand>),
    Tale(Option<Tale>),
    Lease,
    Ask,
    Due,
}

impl Line {
    async fn run(mut self) {
        loop {
            match self.next().await {
                Input::Errand(None) => return,
                Input::Errand(Some(errand)) => {
                    if let Some(done) = self.run_errand(errand).await {
                        self.end().await;
                        let _ = done.send(()); // the caller may have timed out
                        return;
                    }
                }
                Input::Tale(Some(tale)) => self.hear(tale).await,
                Input::Tale(None) => self.lose().await,
                Input::Lease => self.tell_lease(),
                Input::Ask => self.ask().await,
                Input::Due => self.enforce().await,
            }
        }
    }

    async fn next(&mut self) -> Input {
        let is_connected = self.connection.is_some();
        let waits = is_connected && !self.programs.is_empty();
        let shortest = self.programs.values().filter(|program| program.guarded).map(|program| program.grace).min();
        let guards = is_connected && shortest.is_some();
        let due = self.lease.borrow().extended(shortest.unwrap_or_default().to_std());
        let due_in = due.kill_at.saturating_sub(self.around.env.boot_time());
        let tale = async {
            match &mut self.connection {
                Some(connection) => connection.mail.next().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            tale = tale => Input::Tale(tale),
            Ok(()) = self.lease.changed() => Input::Lease,
            errand = self.errands.recv() => Input::Errand(errand),
            () = tokio::time::sleep(due_in), if guards => Input::Due,
            _ = self.asks.tick(), if waits => Input::Ask,
        }
    }

    /// Executes a request. For a shutdown request, returns the sender that signals its completion.
    async fn run_errand(&mut self, errand: Errand) -> Option<oneshot::Sender<()>> {
        match errand {
            Errand::Start(start, grace) => self.start(*start, grace).await,
            Errand::Stop { attempt, grace, cause } => {
                let grace_ms = u64::try_from(grace.as_millis()).unwrap_or(u64::MAX);
                self.tell(&Order::Stop { attempt, grace_ms, cause });
            }
            Errand::Forget(attempts) => self.tell(&Order::Forget { attempts }),
            Errand::Log { attempt, request } => {
                let asked = Asked { attempt, request };
                if self.connection.is_none() || self.logs.len() >= LOGS {
                    self.answer(asked, None).await;
                } else {
                    let number = self.next_log;
                    self.next_log += 1;
                    self.logs.insert(number, asked);
                    self.tell(&match request.offset {
                        Some(offset) => Order::ReadLog { request: number, attempt, offset },
                        None => Order::Log { request: number, attempt },
                    });
                }
            }
            Errand::End(done) => return Some(done),
        }
        None
    }

    async fn start(&mut self, (start, options): (Start, StartOptions), grace: Span) {
        let attempt = start.attempt;
        if self.connection.is_none() {
            match connection::start(&self.around).await {
                Ok(connection) => {
                    (self.connection, self.told, self.unanswered) = (Some(connection), None, 0);
                }
                Err(error) => return self.never_began(attempt, error.to_string()).await,
            }
        }
        self.tell_lease();
        let rules = options.rules.clone();
        let program = Program { mark: start.mark, grace, guarded: start.guarded, process: None, rules };
        let Some(connection) = &mut self.connection else { return };
        let order = if options != StartOptions::default() {
            let (grace_ms, on_masked) = (grace.0, options.on_masked);
            let needed = if on_masked == OnMasked::Fail { FeatureLevel::V3 } else { FeatureLevel::V2 };
            if connection.inventory.level < needed {
                return self.never_began(attempt, "the keeper is too old for this tool".to_owned()).await;
            }
            match on_masked {
                OnMasked::Warn => Order::StartWithOptions { start, grace_ms, options },
                OnMasked::Fail => Order::StartWithMasking { start, grace_ms, options, on_masked },
            }
        } else if grace > Span(0) && connection.inventory.level >= FeatureLevel::V2 {
            Order::StartWithGrace { start, grace_ms: grace.0 }
        } else {
            Order::Start(start)
        };
        if let Err(error) = connection.mail.tell(&order) {
            let why = format!("its arguments and environment could not be handed to the keeper: {error}");
            return self.never_began(attempt, why).await;
        }
        self.programs.insert(attempt, program);
    }

    async fn never_began(&mut self, attempt: AttemptRef, why: String) {
        self.ended(attempt, &Ended::never_began(why, None), &ExitRules::default()).await;
    }

    fn tell_lease(&mut self) {
        let lease = *self.lease.borrow_and_update();
        if self.connection.is_some() && self.told.replace(lease) != Some(lease) {
            self.tell(&Order::Lease(lease));
        }
    }

    fn tell(&mut self, order: &Order) {
        if let Some(connection) = &mut self.connection {
            connection.mail.tell(order).expect("all but a start is far shorter than a frame may be");
        }
    }

    async fn hear(&mut self, tale: Tale) {
        self.unanswered = 0;
        match tale {
            Tale::Started { attempt, program: process } => {
                if let Some(program) = self.programs.get_mut(&attempt) {
                    program.process = Some(process);
                }
                self.happens(attempt, Happening::Process(process)).await;
            }
            Tale::Ended { attempt, ended } => self.program_ended(attempt, &ended).await,
            Tale::EndedMasked { attempt, ended, on_masked } => {
                self.program_ended(attempt, &Ended { masked: Some(on_masked), ..ended }).await;
            }
            Tale::Log { request, text } => {
                if let Some(asked) = self.logs.remove(&request) {
                    let slice = text.map(|bytes| Slice { start: 0, total: bytes.len() as u64, bytes });
                    self.answer(asked, slice).await;
                }
            }
            Tale::LogSlice { request, slice } => {
                if let Some(asked) = self.logs.remove(&request) {
                    self.answer(asked, slice).await;
                }
            }
            Tale::LogCheckpoint { attempt, snapshot } => self.happens(attempt, Happening::Checkpoint(snapshot)).await,
            Tale::LogStart(snapshot) => self.log_start = Some(snapshot),
            Tale::Pong
            | Tale::Rules { .. }
            | Tale::Level(_)
            | Tale::Grace { .. }
            | Tale::Holds(_)
            | Tale::Attached { .. } => {}
        }
    }

    async fn program_ended(&mut self, attempt: AttemptRef, ended: &Ended) {
        let rules = self.programs.remove(&attempt).map(|program| program.rules).unwrap_or_default();
        self.ended(attempt, ended, &rules).await;
    }

    async fn ended(&mut self, attempt: AttemptRef, ended: &Ended, rules: &ExitRules) {
        let (end, log) = end_of(ended, rules, self.around.result_bytes.bytes());
        if let Some(start) = self.log_start.take() {
            log.buffer().prepend(start);
        }
        self.happens(attempt, Happening::Ended { end, log: Some(log), masked: ended.masked.is_some() }).await;
    }

    async fn answer(&mut self, asked: Asked, slice: Option<Slice>) {
        self.happens(asked.attempt, Happening::Log { request: asked.request, slice }).await;
    }

    async fn happens(&mut self, attempt: AttemptRef, happening: Happening) {
        // The event loop may have exited.
        let _ = self.around.happenings.send((attempt, happening)).await;
    }

    async fn ask(&mut self) {
        if self.unanswered >= UNANSWERED {
            tracing::error!("the keeper is unresponsive; killing it and its programs");
            return self.lose().await;
        }
        self.unanswered += 1;
        self.tell(&Order::Ping);
    }

    /// Handles a dead or hung keeper. Kills it and all processes of its attempts, and only then reports those attempts
    /// as interrupted.
    async fn lose(&mut self) {
        if let Some(connection) = self.connection.take() {
            connection.end().await;
        }
        self.log_start = None;
        let programs = std::mem::take(&mut self.programs);
        tracing::warn!(programs = programs.len(), "the keeper exited; its attempts are interrupted");
        let left = programs.values().map(|program| Leftover { mark: program.mark, program: program.process });
        let left: Vec<Leftover> = left.collect();
        while let Err(error) = self.around.keeping.end_leftovers(&left, Some(&self.around.data)).await {
            tracing::error!(%error, "interrupted attempts may still be running; retrying");
            tokio::time::sleep(ASK).await;
        }
        for asked in std::mem::take(&mut self.logs).into_values() {
            self.answer(asked, None).await;
        }
        for attempt in programs.into_keys() {
            let (exit, stopped) = (Exit::Unseen, Some(StopCause::Interrupted));
            let ended = Ended::silent(exit, stopped);
            self.ended(attempt, &ended, &ExitRules::default()).await;
        }
    }

    /// Kills guarded programs that are still running after the lease, in case the keeper and sentries are paused.
    async fn enforce(&mut self) {
        let Some(connection) = &self.connection else { return };
        let (lease, now) = (*self.lease.borrow(), self.around.env.boot_time());
        let is_due = |program: &Program| program.guarded && lease.extended(program.grace.to_std()).kill_at <= now;
        let guarded: BTreeSet<u64> =
            self.programs.values().filter(|program| is_due(program)).map(|program| program.mark).collect();
        // The lease may have been renewed since the timer fired.
        if let Some(keeper) = connection.process().filter(|_| !guarded.is_empty()) {
            guarded::end(keeper, &guarded).await;
        }
        // Enforce only once. The keeper's report, or its loss, still ends these attempts.
        self.programs.values_mut().filter(|program| is_due(program)).for_each(|program| program.guarded = false);
    }

    /// Sends the keeper a shutdown request, and waits for it to exit.
    async fn end(&mut self) {
        self.tell(&Order::End);
        let Some(mut connection) = self.connection.take() else { return };
        let all_said = async { while connection.mail.next().await.is_some() {} };
        if tokio::time::timeout(ENDS_WITHIN, all_said).await.is_ok() {
            connection.end().await;
        }
    }
}

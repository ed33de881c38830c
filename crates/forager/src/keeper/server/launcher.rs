//! Starts the tasks that supervise real programs and workers.

use std::collections::BTreeSet;
use std::sync::Arc;

use antfarm_env::Env;
use antfarm_model::Span;
use antfarm_protocol::AttemptRef;
use tokio::sync::{mpsc, watch};

use super::attempt::Attempt;
use super::call::Call;
use super::idle_sentries::IdleSentries;
use super::orphans::Sentries;
use super::shortage::Programs;
use super::stop::Stopper;
use super::supervisor::{Context, Report, Work, WorkerCalls, supervise};
use super::work_dirs::WorkDirs;
use crate::attempt::{Log, Start};
use crate::cgroup::AttemptGroup;
use crate::keeper::command::SentryMark;
use crate::keeper::protocol::Environment;
use crate::keeper_level::KeeperLevel;
use crate::process::MARK_VARIABLE;

/// What all programs of a keeper share.
pub(super) struct Launcher {
    env: Env,
    reports: mpsc::Sender<(AttemptRef, Report)>,
    environment: Arc<Environment>,
    programs: Programs,
    sentries: Sentries,
    idle_sentries: IdleSentries,
}

/// The keeper's part of the data directory.
pub(super) struct Directory {
    pub(super) work_dirs: WorkDirs,
    /// The number that identifies reusable sentries and workers in their environment.
    pub(super) mark: u64,
}

impl Launcher {
    pub(super) fn new(env: Env, reports: mpsc::Sender<(AttemptRef, Report)>) -> Self {
        let (sentries, idle_sentries) = (Sentries::default(), IdleSentries::default());
        Self { env, reports, environment: Arc::default(), programs: Programs::default(), sentries, idle_sentries }
    }

    pub(super) fn programs(&self) -> &Programs {
        &self.programs
    }

    /// Sets the base environment of programs, and returns whether it has changed.
    pub(super) fn set_environment(&mut self, environment: Environment) -> bool {
        let before = std::mem::replace(&mut self.environment, environment.into());
        // systemd changes this variable at each start of the forager.
        let [before, now] = [&before, &self.environment]
            .map(|all| all.iter().filter(|(name, _)| name.as_c_str() != c"INVOCATION_ID").collect::<BTreeSet<_>>());
        before != now
    }

    /// Adds the variables that describe the program's resources.
    pub(super) fn export_allocation(&self, start: &mut Start) {
        if let Some(allocation) = &start.allocation {
            let is_inherited = |name: &str| self.environment.iter().any(|(set, _)| set.as_bytes() == name.as_bytes());
            allocation.export(&mut start.environment, is_inherited);
        }
    }

    pub(super) fn program(&self, data: &Directory, start: Box<Start>, entry: &Attempt, level: KeeperLevel) {
        let mark = match entry.stopper.grace() {
            None => SentryMark::Unguarded(data.mark),
            // A 0.1.0 forager finds a sentry only by the number that identifies one attempt.
            Some(Span(0)) if level > KeeperLevel::Plain => SentryMark::Lease(data.mark, Span(0)),
            Some(_) => SentryMark::Attempt(start.mark),
        };
        self.launch(self.work(data, start, mark, &entry.stopper, &entry.log));
    }

    /// Starts a worker, which runs `first` and then the calls from `inbox`.
    pub(super) fn worker(
        &self,
        data: &Directory,
        first: Arc<Call>,
        inbox: mpsc::Receiver<Arc<Call>>,
        stopper: Stopper,
    ) {
        let mark =
            stopper.grace().map_or(SentryMark::Unguarded(data.mark), |grace| SentryMark::Lease(data.mark, grace));
        let mut work = self.work(data, first.worker_start(), mark, &stopper, &watch::Sender::default());
        work.start.environment.push((MARK_VARIABLE.to_owned(), format!("{:016x}", data.mark)));
        self.launch(Work { calls: Some(WorkerCalls { first, inbox, stopper }), ..work });
    }

    fn launch(&self, work: Work) {
        if let Some(work) = self.idle_sentries.offer(work) {
            self.env.spawn(supervise(work));
        }
    }

    fn work(
        &self,
        data: &Directory,
        mut start: Box<Start>,
        mark: SentryMark,
        stopper: &Stopper,
        log: &watch::Sender<Log>,
    ) -> Work {
        self.export_allocation(&mut start);
        let context = Context {
            env: self.env.clone(),
            work_dirs: data.work_dirs.clone(),
            environment: Arc::clone(&self.environment),
            programs: self.programs.clone(),
            sentries: self.sentries.clone(),
            idle_sentries: self.idle_sentries.clone(),
            mark,
            reports: self.reports.clone(),
            log: log.clone(),
            deadlines: stopper.watch(),
            group: start.allocation.as_ref().and_then(|allocation| AttemptGroup::of(allocation, start.mark)),
        };
        Work { start, context, calls: None }
    }
}

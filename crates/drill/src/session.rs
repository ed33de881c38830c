//! One drill on a cluster: registers the drill, runs the trials, and cleans up regardless of their outcome.

use std::time::Duration;

use antfarm_cli_support::console::Console;
use antfarm_cli_support::interrupts::Interrupts;
use antfarm_client::ClientError;
use antfarm_env::{Env, SystemEnvironment};
use antfarm_model::{DrillId, WallTime};
use anyhow::{anyhow, bail, ensure};
use futures_util::future::join_all;
use tokio::sync::watch;
use tokio::time::sleep;

use crate::canaries::Canaries;
use crate::health::Healthy;
use crate::local::Local;
use crate::monitor::Monitor;
use crate::outcome::Outcome;
use crate::plan::{Plan, Step};
use crate::queens::Queens;
use crate::report::Report;
use crate::scenario::Scenario;
use crate::trial::{Trial, Unconfirmed};
use crate::{restore, results, wait};

const RENEW_INTERVAL: Duration = Duration::from_secs(2);

/// How many times a trial is tried if its fault cannot be confirmed, as when an election interferes.
const TRIES: u32 = 3;

/// How long the leader may take to remove the canaries. One lease is added to this, in case a forager did not stop
/// cleanly.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) struct Session<'a> {
    pub(crate) id: DrillId,
    pub(crate) env: Env,
    pub(crate) plan: &'a Plan,
    pub(crate) queens: &'a Queens,
    pub(crate) local: Option<&'a Local>,
    pub(crate) canaries: Canaries,
    pub(crate) monitor: Monitor,
    pub(crate) console: &'a Console,
    /// The reason why the drill must stop early, once there is one. Only the first reason is kept.
    stop: watch::Sender<Option<String>>,
}

impl<'a> Session<'a> {
    /// Runs the drill. Returns an error only if the drill cannot start; later problems go into the report.
    pub(crate) async fn run(
        plan: &'a Plan,
        (queens, healthy): (&'a Queens, Healthy),
        local: Option<&'a Local>,
        console: &'a Console,
        interrupts: &Interrupts,
    ) -> anyhow::Result<Report> {
        if plan.removes_redundancy() {
            tokio::select! {
                scrubbed = queens.scrub(console) => scrubbed?,
                () = interrupts.reach(1) => bail!("interrupted before the drill began"),
            }
        }
        let env = Env::new(SystemEnvironment::current());
        let (id, started_at) = (DrillId(env.random()), WallTime(env.wall_ms()));
        let epoch_base = queens.client.show_cluster().await?.restore_base.unwrap_or(0);
        let canaries = Canaries::prepare(id, queens, epoch_base)?;
        queens.client.start_drill(id, &plan.summary()).await?;
        let (monitor, stop) = (Monitor::new(healthy), watch::Sender::default());
        let session = Self { id, env, plan, queens, local, canaries, monitor, console, stop };
        let mut outcomes = Vec::new();
        let ended = tokio::select! {
            ended = session.run_trials(&mut outcomes) => ended,
            never = session.supervise(interrupts) => match never {},
            () = interrupts.reach(2) => Err(anyhow!("interrupted")),
        };
        let mut report = Report::new(&session, started_at, outcomes, ended.err().map(|error| format!("{error:#}")));
        let cleaned = tokio::select! {
            cleaned = session.clean_up(&report, interrupts.any()) => cleaned,
            () = interrupts.reach(2) => Err(anyhow!("interrupted again")),
        };
        if let Err(error) = cleaned {
            report
                .warnings
                .push(format!("cleanup is incomplete: {error:#}. Faults expire, and the leader ends the drill and removes its canaries within about 30 s"));
        }
        Ok(report)
    }

    async fn run_trials(&self, outcomes: &mut Vec<Outcome>) -> anyhow::Result<()> {
        self.canaries.define_tool(&self.queens.client).await?;
        for step in &self.plan.drills {
            for number in 1..=step.trials {
                self.run_trial(*step, number, outcomes).await?;
                if outcomes.iter().any(Outcome::is_unsafe) {
                    return Ok(()); // stop, because more faults could lose users' data too
                }
            }
        }
        Ok(())
    }

    async fn run_trial(&self, step: Step, number: u32, outcomes: &mut Vec<Outcome>) -> anyhow::Result<()> {
        let title = format!("{} {number}/{}", step.name, step.trials);
        if step.name == Scenario::Restore {
            let outcome = restore::trial(self, number).await?;
            self.console.info(&format!("{title}: {}", outcome.line()));
            outcomes.push(outcome);
            return Ok(());
        }
        for _ in 0..TRIES {
            let trial = tokio::select! {
                biased;
                reason = self.stopped() => return Err(reason),
                trial = Trial::begin(self, step.name, number, outcomes.len() + 1, title.clone()) => trial?,
            };
            let (outcome, ended) = trial.run().await;
            self.console.end_progress();
            self.console.info(&format!("{title}: {}", outcome.line()));
            let is_unsafe = outcome.is_unsafe();
            outcomes.push(outcome);
            match ended {
                Err(error) if error.is::<Unconfirmed>() && is_unsafe => return Ok(()),
                Err(error) if error.is::<Unconfirmed>() => {}
                ended => return ended.map_err(|error| error.context(title)),
            }
        }
        bail!("{title}: the fault could not be confirmed in {TRIES} tries")
    }

    /// Waits until the drill has to stop.
    pub(crate) async fn stopped(&self) -> anyhow::Error {
        let reason = self.stop.subscribe().wait_for(Option::is_some).await.ok().and_then(|reason| reason.clone());
        anyhow::Error::msg(reason.unwrap_or_default())
    }

    /// Requests a stop on a real fault, on Ctrl-C or when the drill expires. Never returns, so that the drill stays
    /// renewed while the last trial is checked.
    async fn supervise(&self, interrupts: &Interrupts) -> ! {
        let stop = |reason: String| {
            if self.stop.borrow().is_none() {
                self.console.end_progress();
                self.console.notice(&format!("{reason}; healing and cleaning up, which can take several seconds"));
                self.stop.send_replace(Some(reason));
            }
        };
        tokio::join!(
            async { stop(format!("a real fault appeared: {}", self.monitor.real_fault(self.queens, self.id).await)) },
            async { stop(self.renew().await) },
            async {
                interrupts.reach(1).await;
                stop("interrupted".to_owned());
            },
        );
        std::future::pending().await
    }

    /// Keeps the drill record from expiring. Returns once the cluster has ended the drill.
    async fn renew(&self) -> String {
        loop {
            sleep(RENEW_INTERVAL).await;
            if let Err(ClientError::Refused(problem)) = self.queens.client.renew_drill(self.id).await
                && !problem.problem_type().is_retryable()
            {
                return format!("the cluster ended the drill: {problem}");
            }
        }
    }

    /// Asks the given queens to end their injected faults. Errors are ignored, because a paused or dead queen cannot
    /// respond.
    pub(crate) async fn heal(&self, queen_indexes: impl IntoIterator<Item = usize>) {
        join_all(queen_indexes.into_iter().map(|queen_index| self.queens.at(queen_index).heal_fault(self.id))).await;
    }

    async fn clean_up(&self, report: &Report, was_interrupted: bool) -> anyhow::Result<()> {
        let (client, state) = (&self.queens.client, report.state());
        self.heal(0..client.servers().len()).await;
        let keeps_results = self.queens.cluster.feature_level >= results::FEATURE_LEVEL;
        let ended =
            client.report_drill(self.id, state, if keeps_results { report.results() } else { Vec::new() }).await;
        if self.console.is_terminal() {
            self.console.progress("removing the canaries");
        }
        self.canaries.stop().await;
        ended?;
        if self.local.is_some() {
            return Ok(());
        }
        let within = CLEANUP_TIMEOUT + self.queens.setting("lease.ttl")?;
        // Poll with `end_drill`: repeating it changes nothing, and its response shows whether the leader still has
        // canaries.
        wait::until("the canaries were not removed", within, async || {
            sleep(Duration::from_millis(100)).await;
            let drill = client.report_drill(self.id, state, Vec::new()).await;
            ensure!(matches!(drill, Err(ClientError::Refused(_))) || !drill?.has_canaries, "some still exist");
            Ok(())
        })
        .await?;
        if was_interrupted {
            self.queens.healthy(self.plan.scope(), "the cluster did not recover", self.plan.recovery).await?;
        }
        Ok(())
    }
}

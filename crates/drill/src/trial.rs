//! One trial: canaries start, a scenario injects its fault, the cluster recovers, and the canaries are checked.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use antfarm_client::ClientError;
use antfarm_client::api::requests::FaultRequest;
use antfarm_client::api::{FaultKind, ProblemType};
use antfarm_report::Write;
use anyhow::{Context, anyhow, ensure};
use serde_json::{Map, json};
use tokio::time::{sleep, timeout};

use crate::audit::{AllowedReissues, audit};
use crate::canaries::FORAGERS;
use crate::health::Healthy;
use crate::ledger::Ledger;
use crate::outcome::{Fault, Outcome};
use crate::scenario::Scenario;
use crate::session::Session;
use crate::wait::{self, now};
use crate::writer::Writer;

/// The pause between writes, which keeps the drill's load small. It is skipped around the start of a fault.
const WRITE_PAUSE: Duration = Duration::from_millis(50);

/// The writer sends without pauses until this long after a fault starts.
const BURST: Duration = Duration::from_millis(150);

/// The maximum random wait before a fault, so that faults do not always hit the same phase of the cluster's timers.
const JITTER: Duration = Duration::from_millis(250);

/// The error for a fault with no evidence that it took effect. Such a trial is repeated.
#[derive(Debug, thiserror::Error)]
#[error("not confirmed: {0}")]
pub(crate) struct Unconfirmed(pub(crate) String);

pub(crate) struct Trial<'a> {
    pub(crate) session: &'a Session<'a>,
    /// The name prefix of the trial's graphs and files.
    pub(crate) name: String,
    /// The cluster's status before the first fault.
    pub(crate) before: Healthy,
    pub(crate) writer: Writer,
    pub(crate) outcome: Outcome,
    pub(crate) allowed_reissues: AllowedReissues,
    title: String,
    hold: HoldFile,
}

/// A file that keeps the long-running canary tasks running. Dropping this value removes the file, which ends the tasks.
struct HoldFile(PathBuf);

impl Drop for HoldFile {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.0); // the file may already be gone
    }
}

impl<'a> Trial<'a> {
    /// Waits for a healthy cluster, and starts the canaries. `serial` is unique within the session.
    pub(crate) async fn begin(
        session: &'a Session<'a>,
        scenario: Scenario,
        number: u32,
        serial: usize,
        title: String,
    ) -> anyhow::Result<Self> {
        let Session { queens, canaries, plan, .. } = session;
        let name = format!("{}.{serial}", session.id);
        canaries.start()?;
        wait::until("the canary foragers did not register", plan.recovery, async || {
            canaries.check_ready(&queens.client).await
        })
        .await?;
        let hold = HoldFile(canaries.file(&name, "hold"));
        fs::write(&hold.0, "").with_context(|| format!("cannot write {}", hold.0.display()))?;
        // `LoseForager` leaves the canaries unpinned, so that they can move to the other forager.
        let nodes = canaries.names().zip(1..).map(|(forager, number)| {
            let mut node = json!({"tool": canaries.tool});
            if scenario != Scenario::LoseForager {
                node["pin"] = forager.into();
            }
            (format!("hold-{number}"), node)
        });
        let graph = json!({"id": hold_id(&name), "nodes": nodes.collect::<Map<_, _>>()});
        queens.client.submit_graph(graph.to_string(), "application/json").await?;
        wait::until("the canaries did not start", plan.recovery, async || {
            let started = Ledger::read(&canaries.file(&name, "ledger"))?.starts().count();
            ensure!(started >= FORAGERS, "see `antfarm node explain {}/hold-1`", hold_id(&name));
            Ok(())
        })
        .await?;
        let (prefix, tool) = (name.clone(), canaries.tool.clone());
        let write =
            move |number| json!({"id": write_id(&prefix, number), "nodes": {"write": {"tool": tool}}}).to_string();
        let mut outcome = Outcome::new(scenario, number, now());
        let writer = Writer::start(queens.client.clone(), WRITE_PAUSE, write);
        sleep(WRITE_PAUSE + session.env.jitter(JITTER)).await;
        let before = queens.healthy(plan.scope(), "the cluster did not become healthy", plan.recovery).await?;
        outcome.leaders.push((before.term(), before.leader_id()));
        Ok(Self { session, name, before, writer, outcome, allowed_reissues: AllowedReissues::None, title, hold })
    }

    /// Runs the trial. The outcome keeps its measurements even if the trial ends with an error.
    pub(crate) async fn run(mut self) -> (Outcome, anyhow::Result<()>) {
        let session = self.session;
        let ended = tokio::select! {
            ended = self.disturb_and_recover() => ended,
            reason = session.stopped() => Err(reason),
        };
        if let Err(error) = &ended {
            self.heal().await;
            if let Some(fault) = self.outcome.faults.last_mut().filter(|fault| fault.time.is_empty()) {
                fault.time.end = now();
            }
            self.outcome.evidence = format!("{error:#}");
        }
        self.progress("checking the canaries");
        let Self { name, before, writer, mut outcome, allowed_reissues, hold, .. } = self;
        writer.stop();
        outcome.time.end = now();
        outcome.writes = writer.writes();
        outcome.unacknowledged = writer.pending_since().map(|sent| Write { sent, acked: outcome.time.end });
        drop(hold);
        // A long outage, or a stall of this host, lets the canaries' leases expire. The cluster may then correctly
        // restart their attempts.
        let ack_interval = outcome.longest_ack_interval();
        let is_outage = matches!(allowed_reissues, AllowedReissues::None) && ack_interval >= before.fault_duration();
        let audited = async {
            session.canaries.start()?; // restart any killed forager, so that it reports its attempts
            audit(session, &name, &if is_outage { AllowedReissues::All } else { allowed_reissues }, &mut outcome)
                .await?;
            let lost_leases = is_outage && outcome.reissued > 0 && outcome.scenario != Scenario::Manual;
            ensure!(!lost_leases, "the canaries lost their leases while no write succeeded for {ack_interval:.1?}");
            Ok(())
        };
        let audited = audited.await;
        if let Some(budget) = session.plan.budget.filter(|_| outcome.scenario != Scenario::LoseQuorum) {
            outcome.check_budget(budget);
        }
        let ended = ended.and(audited);
        outcome.complete = ended.is_ok();
        (outcome, ended)
    }

    async fn disturb_and_recover(&mut self) -> anyhow::Result<()> {
        self.outcome.evidence = self.outcome.scenario.run(self).await?;
        let healthy = self.recover().await?;
        self.session.monitor.resume(&healthy);
        self.outcome.leaders.push((healthy.term(), healthy.leader_id()));
        let acked = timeout(self.session.plan.recovery, self.writer.acked_after(now())).await;
        acked.map_err(|_| {
            anyhow!("writes do not succeed: {}", self.writer.error().unwrap_or_else(|| "no response".into()))
        })
    }

    pub(crate) fn progress(&self, doing: &str) {
        if self.session.console.is_terminal() {
            self.session.console.progress(&format!("{}: {doing}", self.title));
        }
    }

    /// Marks these queens as deliberately disturbed, so that the monitor does not report their problems as real faults.
    pub(crate) fn target(&self, queen_indexes: impl IntoIterator<Item = usize>) {
        self.session.monitor.add_victims(queen_indexes);
    }

    /// Asks the queen at `queen_index` to inject a fault, and returns the earliest time at which the fault can start.
    pub(crate) async fn inject(
        &mut self,
        cluster: &Healthy,
        queen_index: usize,
        kind: FaultKind,
    ) -> anyhow::Result<Duration> {
        let queen = &cluster.queens[queen_index];
        let request = FaultRequest {
            kind,
            duration_ms: u64::try_from(cluster.duration_of(kind).as_millis())?,
            process: queen.process.clone(),
            term: queen.term,
            number: queen.fault.map_or(1, |latest| latest.number + 1),
        };
        self.target([queen_index]);
        self.writer.burst_until(now() + cluster.fault_duration());
        let sent = now();
        let fault = match self.session.queens.at(queen_index).inject_fault(self.session.id, &request).await {
            Err(ClientError::Refused(problem)) if problem.problem_type() == ProblemType::Conflict => {
                return Err(Unconfirmed(problem.to_string()).into());
            }
            // On a busy host, the fault can begin before the queen has sent its response.
            Err(ClientError::OutcomeUnknown(_)) => {
                return Err(Unconfirmed(format!("queen {} did not acknowledge the fault", queen.member)).into());
            }
            fault => fault.with_context(|| format!("queen {} did not accept the fault", queen.member))?,
        };
        let label = if kind == FaultKind::DelayCanaries {
            format!("queen {} delays an assignment", queen.member)
        } else {
            format!("{kind} queen {}", queen.member)
        };
        Ok(self.record_fault(label, sent + Duration::from_micros(fault.delay_us)))
    }

    /// Prepares for a fault that this process injects itself: makes the writer send continuously, and then records and
    /// returns the fault's start time.
    pub(crate) async fn begin_fault(&mut self, label: String) -> Duration {
        self.writer.burst_until(now() + BURST);
        sleep(WRITE_PAUSE).await;
        self.record_fault(label, now())
    }

    pub(crate) fn record_fault(&mut self, label: String, start: Duration) -> Duration {
        self.progress(&label);
        self.writer.burst_until(start + BURST);
        self.outcome.faults.push(Fault { label, time: start..start });
        start
    }

    /// Records that the latest fault is over.
    pub(crate) fn end_fault(&mut self) {
        self.outcome.faults.last_mut().into_iter().for_each(|fault| fault.time.end = now());
    }

    /// Waits until a canary forager receives an assignment from a term above `term`, and records the time since `start`.
    pub(crate) async fn failover(&mut self, term: u64, start: Duration, within: Duration) -> anyhow::Result<()> {
        let sighting =
            timeout((start + within).saturating_sub(now()), self.session.canaries.sightings.above(term)).await;
        let sighting = sighting.map_err(|_| anyhow!("no new leader assigned work within {within:.0?}"))?;
        if sighting.at < start {
            return Err(Unconfirmed("the leader changed before the fault".to_owned()).into());
        }
        self.outcome.failover = Some(start..sighting.at);
        Ok(())
    }

    pub(crate) async fn heal(&self) {
        self.session.heal(self.session.monitor.victims()).await;
    }

    pub(crate) async fn recover(&self) -> anyhow::Result<Healthy> {
        self.progress("waiting until the cluster is healthy");
        let Session { queens, plan, .. } = self.session;
        queens.healthy(plan.scope(), "the cluster did not recover", plan.recovery).await
    }

    pub(crate) fn ledger(&self) -> anyhow::Result<Ledger> {
        Ledger::read(&self.session.canaries.file(&self.name, "ledger"))
    }
}

pub(crate) fn hold_id(trial: &str) -> String {
    format!("{trial}.hold")
}

pub(crate) fn write_id(trial: &str, number: usize) -> String {
    format!("{trial}.write-{number}")
}

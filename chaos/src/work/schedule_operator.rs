//! An operator who applies a schedule, and changes, pauses, triggers and backfills it during the faults. The operator
//! also cancels and retries the schedule's runs.

use std::time::Duration;

use antfarm_client::api::requests::BackfillRequest;
use antfarm_client::views::{Graph, RunView};
use antfarm_client::{Answer, Client, ClientError};
use antfarm_model::{CatchUp, FeatureLevel, Resources, WallTime};
use serde_json::json;
use tokio::time::sleep;

use super::OperatorContext;
use super::files::{bundle_digest, with_bundle};
use crate::history::{
    Call, GraphSpec, NodeSpec, SCHEDULED_CLEANUP, ScheduleEnd, ScheduleEvent, Skip, Tool, What, name_in,
};
use crate::random::Random;

const MAX_PAUSE_MS: u64 = 3_000;
const MAX_RUN_MS: u64 = 2_000;
const MAX_BACKFILL_MS: u64 = 8_000;
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// The maximum number of tries for each request at the end of a run. If all tries fail, the cluster is down, which
/// other checkers report.
const CLOSING_TRIES: usize = 20;

pub(crate) struct ScheduleOperator<S> {
    context: S,
    client: Client,
    random: Random,
    id: String,
    every_ms: u64,
    overlap: &'static str,
    bundle: Option<usize>,
    is_nested: bool,
    resources: Resources,
}

impl<S: OperatorContext> ScheduleOperator<S> {
    pub(crate) fn new(context: S, overlap: &'static str, random: &mut Random) -> Self {
        let (id, every_ms) = (format!("{overlap}.schedule"), 1_000 * (1 + random.below(2)));
        Self {
            client: context.client(),
            context,
            random: Random::new(random.next()),
            id,
            every_ms,
            overlap,
            bundle: None,
            is_nested: false,
            resources: Resources::default(),
        }
    }

    /// Gives the schedule's graph this bundle, and with it outputs.
    pub(crate) fn with_bundle(self, bundle: Option<usize>) -> Self {
        Self { bundle, ..self }
    }

    /// If `is_nested`, the schedule's nodes run in a sub-graph, behind an `if` and an optional approval, and a
    /// clean-up follows.
    pub(crate) fn with_nesting(self, is_nested: bool) -> Self {
        Self { is_nested, ..self }
    }

    /// Gives the schedule's program this request.
    pub(crate) fn with_resources(self, resources: Resources) -> Self {
        Self { resources, ..self }
    }

    pub(crate) async fn work(mut self) {
        let _working = self.context.begin_work();
        self.record(ScheduleEvent::Applying { every_ms: self.every_ms, overlap: self.overlap.to_owned() });
        let mut graph = self.template(0);
        for node in graph.nodes.iter_mut().filter(|_| self.is_nested) {
            node.after.iter_mut().chain([&mut node.id]).for_each(|id| *id = name_in("sub", id));
        }
        graph.nodes.extend(self.is_nested.then(|| NodeSpec::new(SCHEDULED_CLEANUP, Tool::Work, &[])));
        self.context.write(What::Template { graph });
        // Applying fails while the cluster is unavailable or at too low a feature level.
        while self.context.has_work() && self.apply().await.is_err() {
            sleep(RETRY_DELAY).await;
        }
        while self.context.has_work() {
            let _ = self.act().await; // any request may fail during faults
            sleep(Duration::from_millis(self.random.below(MAX_PAUSE_MS))).await;
        }
        if let Some(end) = self.close().await {
            self.record(ScheduleEvent::Closed(end));
        }
    }

    async fn apply(&mut self) -> Result<(), ClientError> {
        let (catch_up, _) = CatchUp::NAMED[self.random.pick(CatchUp::NAMED.len()).unwrap_or(0)];
        let wait_ms = self.random.below(MAX_RUN_MS);
        let mut graph = self.template(wait_ms).document("");
        graph.as_object_mut().map(|graph| graph.remove("id"));
        if self.is_nested {
            graph = json!({"nodes": {
                "ask": {"approval": {"prompt": "Start?"}, "optional": true},
                "sub": {"if": "results.ask != 'never'", "graph": graph},
                SCHEDULED_CLEANUP: {"tool": Tool::Work.name(), "args": {}, "when": "always"},
            }});
        }
        let document = json!({
            "every": format!("{}ms", self.every_ms),
            "overlap": self.overlap,
            "catch_up": catch_up,
            "graph": graph,
        });
        let (client, id, kind, digest) = (&self.client, &self.id, "application/json", self.bundle.map(bundle_digest));
        let request = || client.put_schedule(id, document.to_string(), kind, digest);
        with_bundle(client, self.bundle, request).await.map(drop)
    }

    fn template(&self, wait_ms: u64) -> GraphSpec {
        let work = NodeSpec { resources: self.resources.clone(), ..NodeSpec::new("work", Tool::Work, &["wait"]) };
        let nodes = vec![NodeSpec::new("wait", Tool::Sleep { ms: wait_ms }, &[]), work];
        GraphSpec { bundle: self.bundle, ..GraphSpec::new(self.id.clone(), nodes) }
    }

    async fn act(&mut self) -> Result<(), ClientError> {
        match self.random.below(14) {
            0 => self.client.set_schedule_paused(&self.id, true).await.map(drop),
            1 => self.apply().await,
            2 => {
                self.record(ScheduleEvent::Triggering);
                let request = self.random.next();
                let _ = self.client.trigger_schedule(&self.id, request).await; // the next line resends it
                self.client.trigger_schedule(&self.id, request).await.map(drop)
            }
            3 => {
                let now = self.context.wall_ms();
                let [from, to] = [now - self.random.below(MAX_BACKFILL_MS), now].map(|ms| WallTime(ms).to_string());
                self.client.backfill_schedule(&self.id, &BackfillRequest { from, to, dry_run: false }).await.map(drop)
            }
            4..8 => self.cancel_and_retry().await,
            _ => self.client.set_schedule_paused(&self.id, false).await.map(drop),
        }
    }

    /// Retries the latest cancelled run, and sometimes cancels the latest running one. Does nothing below feature level
    /// 3, where either action can make runs overlap.
    async fn cancel_and_retry(&mut self) -> Result<(), ClientError> {
        if self.client.show_cluster().await?.feature_level < FeatureLevel::V3.0 {
            return Ok(());
        }
        let history = self.client.show_schedule(&self.id).await?.history.unwrap_or_default();
        let latest = |state| history.iter().find(|run| run.state == state).and_then(|run| run.graph.clone());
        if let Some(graph) = latest("cancelled") {
            let read: Graph = self.call(&Call::Read { graph: graph.clone(), stale: false }).await?.json()?;
            if read.finished_at.is_some() {
                // The retry is refused if it would overlap another run.
                let _ = self
                    .call(&Call::Retry { graph, run: read.run(), from: None, confirmed: false, revision: None })
                    .await;
            }
        }
        if let Some(graph) = latest("running").filter(|_| self.random.percent(60)) {
            let cleanup = self.is_nested && self.random.percent(70);
            self.call(&if cleanup { Call::CancelWith { graph, cleanup } } else { Call::Cancel { graph } }).await?;
        }
        Ok(())
    }

    async fn call(&mut self, call: &Call) -> Result<Answer, ClientError> {
        self.context.call(call, &mut self.random).await
    }

    /// Lets the leader run or skip every past scheduled time, then pauses the schedule so that the cluster can become
    /// idle.
    async fn close(&self) -> Option<ScheduleEnd> {
        let (client, id) = (&self.client, self.id.as_str());
        let resumed = retry_request(|| client.set_schedule_paused(id, false)).await?;
        let due_until = millis(resumed.next.first()?) - self.every_ms;
        retry_request(|| client.show_schedule(id)).await?;
        sleep(RETRY_DELAY).await;
        retry_request(|| client.set_schedule_paused(id, true)).await?;
        let schedule = retry_request(|| client.show_schedule(id)).await?;
        let skipped = schedule.history.iter().flatten().filter(|run| run.state == "skipped");
        let skip = |run: &RunView| Skip {
            first: millis(&run.time),
            last: millis(run.until.as_ref().unwrap_or(&run.time)),
            reason: run.reason.clone().unwrap_or_default(),
        };
        Some(ScheduleEnd {
            created_at: millis(&schedule.created_at),
            due_until,
            started: schedule.totals.started,
            refused: schedule.totals.refused,
            forgotten_skips: schedule.totals.skipped - skipped.clone().map(|run| run.count).sum::<u64>(),
            // Include skipped backfills, because a scheduled time is recorded as a backfill if a backfill queued it
            // first.
            skips: skipped.filter(|run| run.kind != "manual").map(skip).collect(),
        })
    }

    fn record(&mut self, event: ScheduleEvent) {
        self.context.write(What::Schedule { id: self.id.clone(), event });
    }
}

/// Tries `request` up to `CLOSING_TRIES` times. Returns `None` if it keeps failing or is refused, as for a schedule
/// that was never applied.
async fn retry_request<T, F: Future<Output = Result<T, ClientError>>>(request: impl Fn() -> F) -> Option<T> {
    for _ in 0..CLOSING_TRIES {
        match request().await {
            Ok(response) => return Some(response),
            Err(ClientError::Refused(problem)) if problem.status < 500 => return None,
            Err(_) => sleep(RETRY_DELAY).await,
        }
    }
    None
}

fn millis(time: &str) -> u64 {
    time.parse::<WallTime>().expect("the API writes RFC 3339").0
}

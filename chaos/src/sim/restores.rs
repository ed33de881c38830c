//! Destroys a cluster under load, rebuilds it from any earlier backup or from one surviving queen, and resumes the
//! work.
//!
//! The clients stop when their cluster is destroyed. New clients take over the graphs and schedules in the restored
//! state.

mod backups;
mod payroll;
mod rebuild;
mod schedules;

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use antfarm_client::ClientError;
use antfarm_client::api::Deadlines;
use antfarm_scheduler::State;
use anyhow::ensure;
use tokio::time::{Instant, sleep};

use super::collector::RecordWriter;
use super::features::{Feature, Features};
use super::harness::Harness;
use super::machine::Machine;
use super::plan::Plan;
use super::report::Report;
use super::run::Operators;
use super::verdict::{Verdict, judge};
use super::{budget, closing, save_trace, upgrade, workflows};
use crate::history::{Call, Clusters, Evidence, Restored, What, Workflow, WorkflowEvent};
use crate::random::Random;
pub(super) use backups::Backups;
use rebuild::Source;

/// The timeout for each request and each wait during a restore.
const RESTORE_TIMEOUT: Duration = Duration::from_mins(1);

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// [`run_seeds`] keeps only the faults that start within this time.
const FAULT_PHASE: Duration = Duration::from_secs(2);

/// A run destroys its cluster once for each of the features `Restore` and `Recovery` that it has, and then up to this
/// many more times.
const MAX_EXTRA_DISASTERS: u64 = 2;

/// Runs each seed with a restore and only the faults that start within `FAULT_PHASE`, and prints each violation.
pub(crate) fn run_seeds(seeds: Range<u64>) -> anyhow::Result<()> {
    let (mut total, mut failed) = (Report::default(), 0);
    for seed in seeds {
        let mut plan = Plan::with_features(seed, Features::draw(seed).with([Feature::Restore]));
        plan.faults.retain(|fault| fault.at < FAULT_PHASE);
        match judge(&plan) {
            Verdict::Sound(report) => total.add(&report),
            Verdict::Violated(violated) => {
                failed += 1;
                let path = save_trace("restores", seed, &violated.trace)?;
                eprintln!("seed {seed}: {}\ntrace: {}", violated.what.join("\n  "), path.display());
                eprintln!("replay: cargo run --release -p chaos -- restores --from {seed} --seeds 1");
            }
        }
    }
    println!("{total}");
    ensure!(failed == 0, "{failed} seeds violated a property");
    Ok(())
}

/// The history of a run without faults, in which the cluster is restored and recovered.
#[cfg(test)]
pub(crate) fn history() -> crate::history::Evidence {
    let features = Features::default().with([Feature::Schedules, Feature::Restore, Feature::Recovery]);
    super::run::run(&Plan::with_features(1, features).only(&[])).expect("it runs").evidence
}

/// Destroys and rebuilds the cluster as the plan requires, and returns the last cluster's harness and operators.
pub(super) async fn run_disasters(
    harness: &Harness,
    plan: &Plan,
    mut operators: Operators,
    backups: &Backups,
    upgrade: &upgrade::Operator,
) -> anyhow::Result<(Harness, Operators)> {
    let (random, records) = (Random::new(plan.seed ^ 0xbac4), harness.collector.writer("restorer"));
    let mut restorer = Restorer { harness: harness.clone(), plan, backups, upgrade, random, records, cluster: 0 };
    let disasters = restorer.draw_disasters();
    for (position, kind) in disasters.iter().enumerate() {
        if position == 0 && plan.sets_clocks_of_queens() {
            restorer.correct_clocks().await;
        }
        operators.interrupt(&restorer.harness).await?;
        operators = restorer.replace_cluster(*kind).await?;
    }
    if !disasters.is_empty() {
        schedules::stop(&restorer.harness, plan).await?;
    }
    Ok((restorer.harness, operators))
}

struct Restorer<'a> {
    harness: Harness,
    plan: &'a Plan,
    backups: &'a Backups,
    upgrade: &'a upgrade::Operator,
    random: Random,
    records: RecordWriter,
    /// The number of the current cluster, from 0.
    cluster: usize,
}

impl Restorer<'_> {
    fn draw_disasters(&mut self) -> Vec<Feature> {
        let kinds = [Feature::Restore, Feature::Recovery].into_iter().filter(|kind| self.plan.has(*kind));
        let mut disasters: Vec<Feature> = kinds.collect();
        for _ in 0..self.random.below(MAX_EXTRA_DISASTERS + 1) {
            disasters.extend(self.random.pick(disasters.len()).map(|position| disasters[position]));
        }
        let first = self.random.pick(disasters.len()).unwrap_or(0);
        disasters.rotate_left(first);
        disasters
    }

    /// Resets the queens' clocks to the true time. During a restore, a clock must not be behind the restored data's
    /// timestamps or the time of an earlier restore.
    async fn correct_clocks(&self) {
        for queen in self.harness.queens() {
            queen.clocks.jump(self.harness.time.wall_ms().cast_signed() - queen.clocks.wall_ms().cast_signed());
        }
        sleep(Duration::from_secs(2)).await; // let the leader read the corrected clocks
    }

    async fn replace_cluster(&mut self, kind: Feature) -> anyhow::Result<Operators> {
        self.await_catch_up().await?;
        self.upgrade.check_acknowledged(&self.harness)?;
        schedules::apply(&self.harness, self.plan, &mut self.records).await?;
        let payrolls = self.submit_payrolls().await;
        self.backups.take(&self.harness, self.cluster).await?;
        let source = if kind == Feature::Recovery { Source::Survivor(self.choose_survivor()) } else { Source::Backup };
        self.await_payment(&payrolls).await;

        let (restored, leftovers) = self.rebuild(source).await?;
        self.harness.mark_used(kind);
        let operators = Operators::start(&self.harness, self.plan, &mut self.random);
        budget::lower_for(&self.harness, self.plan, Duration::from_secs(1));
        self.take_over(&restored);
        self.sleep_up_to(1_500).await;
        self.resume_all(&restored).await?;
        self.sleep_up_to(5_000).await;
        self.clean_up(leftovers, &restored)?;

        super::repairs::await_redundancy(&self.harness, self.plan).await;
        self.await_catch_up().await?;
        let fresh = format!("fresh-restored-{}", self.cluster);
        closing::await_service(&self.harness, &mut self.records, &self.harness.queen_ids(), &fresh).await;
        sleep(Duration::from_secs(1)).await;
        Ok(operators)
    }

    /// Hands the restored graphs to the new clients. Those clients do not learn of graphs that the restore lost, so
    /// they never resubmit such a graph.
    fn take_over(&mut self, restored: &Restored) {
        let (mut seen, records) = (BTreeSet::new(), self.harness.collector.records());
        // Only this cluster's own history tells which revisions its backup holds.
        let has_revisions = self.plan.has(Feature::Revisions);
        let clusters = has_revisions.then(|| Clusters::of(&Evidence::new(records.clone(), Vec::new()))).flatten();
        let inherited = clusters.as_ref().and_then(|clusters| clusters.each.last());
        for record in records {
            if let What::Invoke { call: Call::Submit { graph }, .. } = record.what {
                if restored.runs.contains_key(&graph.id) && seen.insert(graph.id.clone()) {
                    let mut known = self.harness.submitted();
                    known.acknowledged.insert(graph.id.clone());
                    known.graphs.push(graph);
                }
            } else if let What::Workflow { graph, event: WorkflowEvent::Submitting(spec) } = record.what
                && restored.paused.contains(&graph)
            {
                let run = restored.runs[&graph];
                let current = inherited.map_or(&spec, |it| &it.workflows[&graph].document(run).spec).clone();
                self.adopt(spec, current, run);
            }
        }
    }

    /// Starts an operator for a workflow whose run `run` is unfinished, and has the document `current`.
    fn adopt(&mut self, submitted: Workflow, current: Workflow, run: u32) {
        let operator = workflows::operator(&self.harness, self.plan, &submitted.id, self.random.next());
        self.harness.clients.spawn(Box::pin(operator.adopt(submitted, current, run)));
    }

    /// Resumes the paused graphs and then the schedules. Attempts from the previous cluster may still be running.
    async fn resume_all(&self, restored: &Restored) -> anyhow::Result<()> {
        let client = self.harness.client(&self.reachable_queens(restored), RESTORE_TIMEOUT);
        for id in &restored.paused {
            match client.resume_graph(id, Some(Deadlines::Expire)).await {
                Err(ClientError::Refused(problem)) if problem.kind() == "conflict" => {} // cancelled by a client
                Err(error) if error.is_not_found() && self.may_be_deleted(id) => {}
                resumed => drop(resumed?),
            }
        }
        schedules::resume(&client, self.plan).await
    }

    /// Whether an operator of the current cluster has requested the deletion of the graph.
    fn may_be_deleted(&self, id: &str) -> bool {
        let deleting = What::Workflow { graph: id.to_owned(), event: WorkflowEvent::Deleting };
        let latest_first = self.harness.collector.records().into_iter().rev().map(|record| record.what);
        latest_first.take_while(|what| *what != What::Destroyed).any(|what| what == deleting)
    }

    fn reachable_queens(&self, restored: &Restored) -> Vec<u16> {
        let members =
            self.harness.queens().iter().filter(|queen| read(queen, State::restore_base) == Some(Some(restored.base)));
        members.map(|queen| queen.host.0).collect()
    }

    /// Waits until every queen has reached the highest applied index, so that the cluster can be recovered from any of
    /// them.
    async fn await_catch_up(&self) -> anyhow::Result<()> {
        let wanted = last_fence(&self.harness);
        let has_caught_up = |queen: &Machine| read(queen, applied_fence) >= Some(wanted);
        until("the queens to catch up", || self.harness.queens().iter().all(|it| has_caught_up(it)).then_some(())).await
    }

    async fn sleep_up_to(&mut self, max_ms: u64) {
        sleep(Duration::from_millis(self.random.below(max_ms))).await;
    }
}

fn read<T>(queen: &Machine, f: impl FnOnce(&State) -> T) -> Option<T> {
    queen.with_queen(|handle, _| handle.read(f))
}

fn applied_fence(state: &State) -> u64 {
    state.fence(state.applied().index).0
}

/// The fence of the last entry that any queen has applied.
fn last_fence(harness: &Harness) -> u64 {
    harness.queens().iter().filter_map(|queen| read(queen, applied_fence)).max().unwrap_or(0)
}

async fn until<T>(what: &str, check: impl Fn() -> Option<T>) -> anyhow::Result<T> {
    let deadline = Instant::now() + RESTORE_TIMEOUT;
    loop {
        if let Some(found) = check() {
            return Ok(found);
        }
        ensure!(Instant::now() < deadline, "timed out waiting for {what}");
        sleep(POLL_INTERVAL).await;
    }
}

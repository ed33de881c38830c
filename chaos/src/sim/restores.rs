//! Restores and recoveries under load. They lose committed entries by design, so they have their own checks.
//!
//! Each seed destroys the cluster several times, and rebuilds it from any earlier backup or from one survivor. Meanwhile an
//! old queen may keep running, a forager may be cut off, and the new queens lose power.

mod schedules;

use std::collections::{BTreeMap, BTreeSet};
use std::io::Cursor;
use std::ops::Range;
use std::time::Duration;

use antfarm_client::Client;
use antfarm_model::GraphNo;
use antfarm_replication::backup;
use antfarm_scheduler::{GraphPhase, InstanceState, State};
use anyhow::{Context as _, bail, ensure};
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::field::Field;
use super::machine::Machine;
use super::network::{Fabric, Host};
use super::plan::Plan;
use super::run::{come_up, run_script};
use super::{panics, upgrade};
use crate::history::{Line, Mark};
use crate::random::Random;

const DISASTERS: usize = 3;

/// The limit for each request, and for the cluster to finish its work.
const WITHIN: Duration = Duration::from_mins(2);

/// After this long, no forager can start an attempt under a lease of the previous cluster.
const LEASE_WAIT: Duration = Duration::from_secs(4);

/// Guarded programs: short, longer than a lease, and with a disconnect grace.
const GUARDED: [&str; 4] = ["work", "work", "labour", "graced"];

/// Plays these seeds, and stops at the first violation.
pub(crate) fn play_all(seeds: Range<u64>) -> anyhow::Result<()> {
    let mut totals = Totals::default();
    for seed in seeds.clone() {
        panics::listen(seed);
        play(seed, &mut totals)
            .with_context(|| format!("seed {seed}; replay: chaos restores --from {seed} --seeds 1"))?;
    }
    let Totals { restores, recoveries, decisions, lost, scheduled } = totals;
    println!(
        "{} seeds: {restores} restores, {recoveries} recoveries, {decisions} decisions, {scheduled} scheduled payments, \
         {lost} acknowledged graphs lost",
        seeds.count()
    );
    Ok(())
}

#[derive(Debug, Default)]
struct Totals {
    restores: u64,
    recoveries: u64,
    decisions: u64,
    lost: usize,
    scheduled: usize,
}

fn play(seed: u64, totals: &mut Totals) -> anyhow::Result<()> {
    let plan = Plan::with_fixed_settings(seed);
    let finished = run_script(&plan, async |field, plan, mut exited| {
        upgrade::install_old_builds(field, plan);
        for machine in &field.machines {
            machine.start();
        }
        come_up(field, plan).await?;
        let client = field.client(&field.queen_ids(), WITHIN);
        let (random, graphs) = (Random::new(seed ^ 0xbac4), BTreeSet::new());
        let mut scene =
            Scene { field, plan, client, random, totals, submitted: 0, graphs, backups: Vec::new(), bases: Vec::new() };
        if schedules::are_in(plan) {
            schedules::apply(&scene.client).await?;
            scene.await_agreement().await?; // any queen may be the survivor
        }
        for _ in 0..DISASTERS {
            scene.work().await?;
            scene.take_backup().await?;
            scene.work().await?;
            scene.rebuild().await?;
        }
        scene.finish().await?;
        if let Ok(exit) = exited.try_recv() {
            bail!("machine {} exited: {}", exit.machine, exit.why);
        }
        let ledger = field.sink.lines();
        let is_scheduled = |line: &&Line| line.event == Mark::Start && line.graph.starts_with(schedules::ACTIVE);
        scene.totals.scheduled += ledger.iter().filter(is_scheduled).count();
        check_ledger(&ledger, &scene.bases)
    });
    finished.map(drop)
}

struct Scene<'a> {
    field: &'a Field,
    plan: &'a Plan,
    client: Client,
    random: Random,
    totals: &'a mut Totals,
    submitted: u64,
    /// The graphs that the current cluster must have.
    graphs: BTreeSet<String>,
    /// Each backup, with the graphs that were acknowledged before it.
    backups: Vec<(Vec<u8>, BTreeSet<String>)>,
    /// For each rebuilt cluster, its restore base and the length of the ledger when it started.
    bases: Vec<(u64, usize)>,
}

impl Scene<'_> {
    async fn work(&mut self) -> anyhow::Result<()> {
        for _ in 0..=self.random.below(6) {
            self.submitted += 1;
            let (id, tool) = (format!("g{}", self.submitted), GUARDED[self.random.pick(GUARDED.len()).unwrap_or(0)]);
            let nodes = json!({"a": {"tool": tool}, "pay": {"tool": "pay", "after": ["a"]}, "b": {"tool": "work", "after": ["pay"]}});
            self.client.submit(json!({"id": id, "nodes": nodes}).to_string(), "application/json").await?;
            self.graphs.insert(id);
            self.pause(400).await;
        }
        Ok(())
    }

    async fn take_backup(&mut self) -> anyhow::Result<()> {
        let (mut stream, mut bytes) = (self.client.backup(false).await?, Vec::new());
        while let Some(chunk) = stream.next_chunk().await? {
            bytes.extend(chunk);
        }
        self.backups.push((bytes, self.graphs.clone()));
        Ok(())
    }

    async fn rebuild(&mut self) -> anyhow::Result<()> {
        let field = self.field;
        let mut queens: Vec<&Machine> = field
            .queens_from(field.any_queen(&mut self.random))
            .map(|id| &*field.queens()[usize::from(id) - 1])
            .collect();
        let is_recovery = self.random.percent(40);
        let restores_all = !is_recovery && self.random.percent(60);
        // An empty queen exits if an old one refuses it, so only restored queens meet one.
        let stray = queens.pop_if(|_| restores_all && self.random.percent(60));
        let cut_off = self.random.pick(2 * field.foragers().len()).and_then(|at| field.foragers().get(at));
        cut_off.inspect(|forager| self.each_link(forager.host, Fabric::cut));
        for queen in &queens {
            queen.cut_power();
        }
        self.pause(1_000).await;

        let acknowledged = self.graphs.clone();
        if is_recovery {
            let state = queens[0].read_data()?;
            self.graphs.retain(|id| state.graph_named(id).is_some());
            queens[0].restore(state, &field.env).await?;
            queens[1..].iter().try_for_each(|queen| queen.wipe_data())?;
            self.totals.recoveries += 1;
        } else {
            let (bytes, graphs) = &self.backups[self.random.pick(self.backups.len()).unwrap_or(0)];
            self.graphs.clone_from(graphs);
            for (rank, queen) in queens.iter().enumerate() {
                queen.wipe_data()?;
                if rank == 0 || restores_all {
                    queen.restore(backup::load(Cursor::new(bytes))?.1, &field.env).await?;
                }
            }
            self.totals.restores += 1;
        }
        self.totals.lost += acknowledged.difference(&self.graphs).count();

        let lines = field.sink.lines().len();
        self.start_unsteadily(&queens).await;
        self.client = field.client(&queens.iter().map(|queen| queen.host.0).collect::<Vec<_>>(), WITHIN);
        self.resume_all(lines).await?;
        if schedules::are_in(self.plan) {
            self.resume_scheduled().await?;
        }
        self.pause(6_000).await;
        cut_off.inspect(|forager| self.each_link(forager.host, Fabric::heal));
        if let Some(stray) = stray {
            let joined = stray.look(|handle, _| handle.read(State::restore_base)).flatten();
            ensure!(joined != self.bases.last().map(|(base, _)| *base), "the old {} joined", stray.name);
            stray.kill();
            stray.wipe_data()?;
            stray.start();
        }
        if self.random.percent(50) {
            sleep(LEASE_WAIT).await;
            self.decide_all().await?;
        }
        self.await_agreement().await
    }

    /// Starts the queens one by one, and cuts their power around the first election.
    async fn start_unsteadily(&mut self, queens: &[&Machine]) {
        for queen in queens {
            queen.start();
            self.pause(300).await;
        }
        for _ in 0..self.random.below(4) {
            let queen = queens[self.random.pick(queens.len()).unwrap_or(0)];
            self.pause(300).await;
            queen.cut_power();
            self.pause(100).await;
            queen.start();
        }
    }

    /// Resumes at once, while attempts of the previous cluster still run.
    async fn resume_all(&mut self, lines: usize) -> anyhow::Result<()> {
        let first = format!("first-{}", self.bases.len());
        let graph = json!({"id": first, "nodes": {"n": {"tool": "noop"}}});
        self.client.submit(graph.to_string(), "application/json").await?;
        self.bases.push((self.read(State::restore_base)?.context("the cluster was not activated")?, lines));
        for id in &self.graphs {
            let phase = self.read(|state| state.graph_named(id).map(|graph| graph.phase))?;
            match phase.with_context(|| format!("{id} is lost"))? {
                GraphPhase::Running => bail!("{id} is not paused"),
                GraphPhase::Paused => drop(self.client.resume(id).await?),
                GraphPhase::Stopped(_) => {}
            }
        }
        self.graphs.insert(first); // it may still be open in the next backup
        Ok(())
    }

    /// Resumes the scheduled runs that were open in the backup, and then their schedule.
    async fn resume_scheduled(&self) -> anyhow::Result<()> {
        sleep(schedules::clock_margin(self.plan)).await;
        let paused: Vec<String> = self.read(|state| {
            let paused = state.graphs_from(GraphNo(0)).filter(|graph| graph.phase == GraphPhase::Paused);
            paused.map(|graph| graph.shape().graph().id.to_string()).collect()
        })?;
        for id in &paused {
            self.client.resume(id).await?;
        }
        schedules::resume(&self.client).await
    }

    /// Decides as an operator would: by looking at what really happened.
    async fn decide_all(&mut self) -> anyhow::Result<()> {
        let undecided: Vec<(String, u64)> = self.read(|state| {
            let graphs = state.graphs_from(GraphNo(0)).filter_map(|graph| {
                let (node, _) = graph.shape().nodes().find(|(_, spec)| spec.id == "pay")?;
                let pay = graph.instance(node, 0).filter(|pay| pay.state == InstanceState::NeedsDecision)?;
                Some((graph.shape().graph().id.to_string(), pay.closed.last()?.fence.0))
            });
            graphs.collect()
        })?;
        for (graph, fence) in undecided {
            let has_run = self.field.sink.lines().iter().any(|line| line.instance() == (&graph, "pay", 0));
            let decision =
                json!({"verdict": if has_run { "succeed" } else { "retry" }, "fence": fence, "assume_ended": true});
            // A late result may have settled it meanwhile.
            self.totals.decisions += u64::from(self.client.decide(&graph, "pay", &decision).await.is_ok());
        }
        Ok(())
    }

    async fn finish(&mut self) -> anyhow::Result<()> {
        if schedules::are_in(self.plan) {
            self.client.pause_schedule(schedules::ACTIVE).await?;
        }
        sleep(LEASE_WAIT).await;
        let deadline = Instant::now() + WITHIN;
        loop {
            self.decide_all().await?;
            let (open, registered) = self.read(|state| {
                let open = state.graphs_from(GraphNo(0)).filter(|graph| graph.finished_at.is_none()).count();
                (open, state.foragers().filter(|forager| !forager.lost).count())
            })?;
            if (open, registered) == (0, self.field.foragers().len()) {
                return self.await_agreement().await;
            }
            ensure!(Instant::now() < deadline, "{open} graphs are open, and {registered} foragers have moved over");
            sleep(Duration::from_millis(500)).await;
        }
    }

    async fn await_agreement(&self) -> anyhow::Result<()> {
        let deadline = Instant::now() + WITHIN;
        loop {
            let digest = |queen: &Machine| queen.look(|handle, _| handle.read(|state| state.snapshot().digest()));
            let digests: BTreeSet<_> = self.field.queens().iter().map(|queen| digest(queen)).collect();
            if digests.len() == 1 && !digests.contains(&None) {
                return Ok(());
            }
            ensure!(Instant::now() < deadline, "the queens' states differ");
            sleep(Duration::from_millis(20)).await;
        }
    }

    /// Reads the most advanced state of the newest cluster.
    fn read<T>(&self, f: impl FnOnce(&State) -> T) -> anyhow::Result<T> {
        let progress = |state: &State| (state.restore_base(), state.applied().index);
        let newest = self.field.queens().iter().max_by_key(|queen| queen.look(|handle, _| handle.read(progress)));
        newest.and_then(|queen| queen.look(|handle, _| handle.read(f))).context("no queen runs")
    }

    async fn pause(&mut self, most_ms: u64) {
        sleep(Duration::from_millis(self.random.below(most_ms))).await;
    }

    fn each_link(&self, host: Host, act: fn(&Fabric, Host, Host)) {
        for queen in self.field.queens() {
            act(&self.field.fabric, host, queen.host);
            act(&self.field.fabric, queen.host, host);
        }
    }
}

/// Across all clusters: epochs and fences rise, no two attempts of an instance overlap, and no payment starts twice.
fn check_ledger(ledger: &[Line], bases: &[(u64, usize)]) -> anyhow::Result<()> {
    for (base, lines) in bases {
        let too_high = ledger[..*lines].iter().find(|line| line.fence.max(line.epoch) >= *base);
        ensure!(too_high.is_none(), "{too_high:?} precedes a restore that counts from {base}");
    }
    let (mut latest, mut payments) = (BTreeMap::new(), BTreeSet::new());
    for line in ledger {
        let previous = latest.insert(line.instance(), line.fence);
        ensure!(previous <= Some(line.fence), "{line:?} follows attempt {previous:?}");
        let is_payment = line.node == "pay" && line.event == Mark::Start;
        ensure!(!is_payment || payments.insert(&line.graph), "{line:?} is a second payment");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restores_and_recoveries_repeat_no_payment_and_overlap_no_attempt() {
        let mut totals = Totals::default();
        play(2, &mut totals).expect("seed 2");
        assert!(totals.restores > 0 && totals.recoveries > 0 && totals.decisions > 0 && totals.lost > 0, "{totals:?}");
    }

    #[test]
    fn a_schedule_repeats_no_time_after_a_restore() {
        let seed = (0..100).find(|seed| schedules::are_in(&Plan::with_fixed_settings(*seed))).expect("a seed");
        let mut totals = Totals::default();
        play(seed, &mut totals).unwrap_or_else(|error| panic!("seed {seed}: {error:#}"));
        assert!(totals.restores > 0 && totals.scheduled > 0, "seed {seed}: {totals:?}");
    }

    #[test]
    fn a_graph_submitted_directly_after_one_restore_is_resumed_after_the_next() {
        play(201, &mut Totals::default()).expect("seed 201");
    }
}

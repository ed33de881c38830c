//! Destroys a cluster and rebuilds its queens' data. Meanwhile an old queen may keep running, a forager may be cut off,
//! and new queens lose power.

use std::sync::Arc;

use antfarm_model::{GraphNo, Span};
use antfarm_scheduler::{GraphPhase, GraphRecord, InstanceId, InstanceState, State};
use anyhow::ensure;

use super::{Restorer, applied_fence, read, until};
use crate::history::{Event, FaultKind, Restored, What};
use crate::sim::machine::Machine;
use crate::sim::network::{Fabric, Host};
use crate::sim::world::CLIENTS_HOST;

/// The fault number of the first destruction of the cluster. It is above the numbers of the run's other faults.
const FIRST_FAULT: u64 = 2_000_000;

pub(super) enum Source {
    Backup,
    Survivor(Arc<Machine>),
}

/// The faults that outlast the start of the new cluster.
pub(super) struct Leftovers {
    /// A queen of the destroyed cluster that still runs. Clients cannot reach it.
    old_queen: Option<Arc<Machine>>,
    cut_off: Option<Host>,
}

impl Restorer<'_> {
    /// Picks the queen to recover from. A follower may lose power at this point, so that it misses the last writes.
    pub(super) fn choose_survivor(&mut self) -> Arc<Machine> {
        let survivor = self.harness.queens()[usize::from(self.harness.any_queen(&mut self.random)) - 1].clone();
        if self.harness.queens().iter().any(|queen| queen.leads()) && !survivor.leads() && self.random.percent(60) {
            survivor.cut_power();
        }
        survivor
    }

    /// Destroys the cluster and rebuilds it from `source`. Returns when the new cluster has been activated.
    pub(super) async fn rebuild(&mut self, source: Source) -> anyhow::Result<(Restored, Leftovers)> {
        let first = match &source {
            Source::Backup => self.harness.any_queen(&mut self.random),
            Source::Survivor(survivor) => survivor.host.0,
        };
        let queens = self.harness.queens_from(first).map(|id| self.harness.queens()[usize::from(id) - 1].clone());
        let mut queens: Vec<Arc<Machine>> = queens.collect();
        let restores_all = matches!(source, Source::Backup) && self.random.percent(60);
        // Keep an old queen running only if all other queens are restored, because a queen with an empty disk exits
        // when the old queen refuses it.
        let old_queen = queens.pop_if(|_| restores_all && self.random.percent(60));
        let leftovers = self.destroy(&queens, old_queen);
        self.sleep_up_to(1_000).await;

        let backup = matches!(source, Source::Backup).then(|| self.backups.choose(&mut self.random));
        let load = || backup.as_ref().map_or_else(|| queens[0].read_data(), super::backups::Backup::load);
        let (before, lease) = (load()?, Span(self.plan.settings.longest_lease_ms()));
        let after = queens[0].restore(load()?, lease, &self.harness.env).await?;
        self.upgrade.check_restored(before.feature_level(), after.feature_level())?;
        for queen in &queens[1..] {
            queen.wipe_data()?;
            if restores_all {
                queen.restore(load()?, lease, &self.harness.env).await?;
            }
        }
        self.start_with_power_cuts(&queens).await;
        let numbers = |state: &State| Some((state.restore_base()?, applied_fence(state) - state.applied().index.0));
        let (base, offset) = until("the activation", || queens.iter().find_map(|it| read(it, numbers)?)).await?;

        let graphs = || after.graphs_from(GraphNo(0));
        let running = graphs().find(|graph| graph.phase == GraphPhase::Running).map(id);
        ensure!(running.is_none(), "a restore did not pause {running:?}");
        let restored = Restored {
            source: backup.map_or(self.cluster, |backup| backup.cluster),
            kept: applied_fence(&before),
            runs: before.graphs_from(GraphNo(0)).map(|graph| (id(graph), graph.run())).collect(),
            paused: graphs().filter(|graph| graph.phase == GraphPhase::Paused).map(id).collect(),
            changes: changes(&before, &after),
            first_index: after.applied().index.0,
            base,
            offset,
        };
        self.cluster += 1;
        self.records.write(What::Restored(restored.clone()));
        Ok((restored, leftovers))
    }

    fn destroy(&mut self, queens: &[Arc<Machine>], old_queen: Option<Arc<Machine>>) -> Leftovers {
        self.harness = self.harness.successor(self.random.next());
        self.records.write(What::Destroyed);
        // Name the foragers in the fault too, because the restore declares them lost and L7 must tolerate that.
        let on = self.harness.machines.iter().map(|machine| machine.name.as_str()).collect::<Vec<_>>().join(", ");
        let fault = FIRST_FAULT + self.cluster as u64;
        self.records.write(What::FaultOn { fault, kind: FaultKind::PowerLoss, on, confirmed_by: None });
        let foragers = self.harness.foragers();
        let cut_off = self.random.pick(2 * foragers.len()).and_then(|at| foragers.get(at)).map(|forager| forager.host);
        let leftovers = Leftovers { old_queen, cut_off };
        self.each_link(&leftovers, Fabric::cut);
        for queen in queens {
            queen.cut_power();
        }
        leftovers
    }

    /// Starts the queens one by one, and cuts their power around the first election.
    async fn start_with_power_cuts(&mut self, queens: &[Arc<Machine>]) {
        for queen in queens {
            queen.start();
            self.sleep_up_to(300).await;
        }
        for _ in 0..self.random.below(4) {
            let queen = &queens[self.random.pick(queens.len()).unwrap_or(0)];
            self.sleep_up_to(300).await;
            queen.cut_power();
            self.sleep_up_to(100).await;
            queen.start();
        }
    }

    /// Heals the links, and replaces the old queen that kept running with an empty queen.
    pub(super) fn clean_up(&mut self, leftovers: Leftovers, restored: &Restored) -> anyhow::Result<()> {
        self.each_link(&leftovers, Fabric::heal);
        if let Some(old_queen) = leftovers.old_queen {
            ensure!(
                read(&old_queen, State::restore_base) != Some(Some(restored.base)),
                "the old {} joined",
                old_queen.name
            );
            old_queen.kill();
            old_queen.wipe_data()?;
            old_queen.start();
        }
        let confirmed_by = Some(format!("the new cluster counts from {}", restored.base));
        self.records.write(What::FaultOff { fault: FIRST_FAULT + self.cluster as u64 - 1, confirmed_by });
        Ok(())
    }

    fn each_link(&self, leftovers: &Leftovers, act: fn(&Fabric, Host, Host)) {
        let to_queens = self.harness.queens().iter().filter_map(|queen| Some((leftovers.cut_off?, queen.host)));
        for (one, other) in to_queens.chain(leftovers.old_queen.iter().map(|old_queen| (CLIENTS_HOST, old_queen.host)))
        {
            act(&self.harness.fabric, one, other);
            act(&self.harness.fabric, other, one);
        }
    }
}

fn id(graph: &GraphRecord) -> String {
    graph.shape().graph().id.to_string()
}

/// Events for the attempts that a restore closed, and for the graphs that finished because of that.
fn changes(before: &State, after: &State) -> Vec<Event> {
    let state_in = |state: &State, id: InstanceId| state.instance(id).map(|(graph, instance)| graph.state_of(instance));
    let mut events = Vec::new();
    for (old, new) in before.graphs_from(GraphNo(0)).filter_map(|old| Some((old, after.graph(old.no)?))) {
        let event = |kind: &str, state| Event { r#type: kind.into(), graph: Some(id(old)), state, ..Event::default() };
        for instance in before.open_attempts(old.no).map(|(attempt, _)| attempt.instance) {
            if matches!(state_in(before, instance), Some(InstanceState::Assigned | InstanceState::Running)) {
                let node = old.shape().node(instance.node).map(|node| node.id.to_string());
                let state = state_in(after, instance).map(|state| state.to_string());
                events.push(Event { node, first: Some(instance.index), ..event("node", state) });
            }
        }
        let finished = new.finished_at.is_some();
        if new.phase != GraphPhase::Paused && (new.phase, finished) != (old.phase, old.finished_at.is_some()) {
            let state = serde_json::json!(new.state()).as_str().map(str::to_owned);
            events.push(Event { finished: Some(finished), ..event("graph", state) });
        }
    }
    events
}

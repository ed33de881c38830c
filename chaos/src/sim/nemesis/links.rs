//! Network faults: partitions in one or both directions, delay, loss and connection resets.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::Injection;
use crate::random::Random;
use crate::sim::machine::Machine;
use crate::sim::network::{Host, Impairment};
use crate::sim::plan::FaultAction;

/// Directed links, as `(from, to)`.
type Directions = Vec<(Host, Host)>;

/// The longest time for which a flapping link stays up or down, in milliseconds.
const FLAP_MS: u64 = 700;

impl Injection {
    /// Cuts the fault's links and heals them afterwards, repeatedly if the fault is `Flap`.
    pub(super) async fn cut(&self, targets: &[Arc<Machine>]) -> Option<String> {
        let cut = self.directions(targets);
        let fabric = &self.harness.fabric;
        let blocked = || cut.iter().map(|(from, to)| fabric.blocked(*from, *to)).sum::<u64>();
        let before = blocked();
        let flaps = self.fault.action == FaultAction::Flap;
        let mut random = Random::new(self.fault.pick);
        let until = Instant::now() + self.fault.lasts;
        loop {
            for (from, to) in &cut {
                fabric.cut(*from, *to);
            }
            let left = until.saturating_duration_since(Instant::now());
            sleep(if flaps { left.min(Duration::from_millis(random.below(FLAP_MS))) } else { left }).await;
            for (from, to) in &cut {
                fabric.heal(*from, *to);
            }
            if !flaps || Instant::now() >= until {
                break;
            }
            sleep(Duration::from_millis(1 + random.below(FLAP_MS))).await;
        }
        let chunks = blocked() - before;
        (chunks > 0).then(|| format!("{chunks} messages were blocked"))
    }

    /// The directed links that the fault cuts.
    fn directions(&self, targets: &[Arc<Machine>]) -> Directions {
        // Cut the links to spare queens too. Otherwise an isolated leader could keep a quorum with their votes, and
        // declare healthy foragers lost.
        let all: Vec<Host> = self.harness.all_machines().map(|machine| machine.host).collect();
        let one = targets[0].host;
        let others = all.iter().copied().filter(|host| *host != one);
        if matches!(self.fault.action, FaultAction::Mute(_)) {
            others.map(|other| (one, other)).collect()
        } else if matches!(self.fault.action, FaultAction::Deafen(_)) {
            others.map(|other| (other, one)).collect()
        } else if let [_, other] = targets {
            vec![(one, other.host), (other.host, one)]
        } else {
            others.flat_map(|other| [(one, other), (other, one)]).collect()
        }
    }

    /// Adds delay or loss to all links for the duration of the fault.
    pub(super) async fn degrade_links(&self) -> Option<String> {
        let mut random = Random::new(self.fault.pick);
        let impairment = if self.fault.action == FaultAction::Slow {
            Impairment { late_ms: 5 + random.below(120), lost_percent: 0 }
        } else {
            Impairment { late_ms: 0, lost_percent: 1 + random.below(25) }
        };
        let hosts: Vec<Host> = self.harness.machines.iter().map(|machine| machine.host).collect();
        let all: Directions = hosts.iter().flat_map(|from| hosts.iter().map(|to| (*from, *to))).collect();
        let fabric = &self.harness.fabric;
        let disturbed = || all.iter().map(|(from, to)| fabric.disturbed(*from, *to)).sum::<u64>();
        let before = disturbed();
        for (from, to) in &all {
            fabric.set_impairment(*from, *to, impairment);
        }
        sleep(self.fault.lasts).await;
        for (from, to) in &all {
            fabric.set_impairment(*from, *to, Impairment::default());
        }
        let chunks = disturbed() - before;
        (chunks > 0).then(|| format!("{chunks} messages were delayed or retransmitted"))
    }

    /// Breaks all connections between two machines.
    pub(super) fn break_connections(&self) -> Option<String> {
        let [one, other] = self.pair();
        let broken = self.harness.fabric.break_all(one.host, other.host);
        (broken > 0).then(|| format!("{broken} connections broke"))
    }
}

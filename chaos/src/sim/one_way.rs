//! L1: a leader that can send to its followers, but hears nothing from them, does not keep them from electing another.

use std::time::Duration;

use tokio::time::sleep;

use super::closing::await_service;
use super::features::Features;
use super::plan::Plan;
use super::run::{await_ready, run_script};
use crate::checkers::{Violation, check_leader};
use crate::random::Random;

pub(crate) fn run_seed(seed: u64) -> Result<(), Violation> {
    let plan = Plan::with_features(seed, Features::default()).only(&[]);
    let finished = run_script(&plan, async |harness, plan, _| {
        for machine in &harness.machines {
            machine.start();
        }
        await_ready(harness, plan).await?;
        sleep(Duration::from_millis(1_000 + Random::new(seed).below(1_000))).await;
        let leader = harness.leader()?.host;
        let followers = || harness.queens().iter().map(|queen| queen.host).filter(|host| *host != leader);
        followers().for_each(|follower| harness.fabric.cut(follower, leader));
        let followers: Vec<u16> = followers().map(|host| host.0).collect();
        await_service(harness, &mut harness.collector.writer("closing"), &followers, "fresh").await;
        Ok(())
    });
    check_leader(&finished.map_err(|error| Violation::new("P0 no crash", format!("{error:#}")))?.evidence)
}

#[cfg(test)]
mod tests {
    #[test]
    fn followers_replace_a_leader_that_cannot_hear_them() {
        (0..4).for_each(|seed| super::run_seed(seed).unwrap_or_else(|it| panic!("seed {seed}: {it}")));
    }
}

//! Gives a minority of the queens partial faults that do not heal while liveness is checked.

mod data;
mod faults;
mod promise;

use std::time::Duration;

use antfarm_model::FeatureLevel;
use antfarm_scheduler::State;
use anyhow::ensure;
use tokio::time::{Instant, sleep};

use self::faults::{Active, Lasting};
use super::collector::RecordWriter;
use super::harness::{Harness, TIMEOUT, http_request};
use super::plan::Plan;
use super::{closing, hang};
use crate::history::{Call, FaultKind, Goal, What};
use crate::random::Random;
use crate::work::RequestOutcome;
pub(crate) use data::{run_damaged_snapshot, run_diverged};
pub(crate) use promise::{run_seed, run_shared};

/// How long the faults last at least. It exceeds a lease and the time that a handover may take.
const PHASE: Duration = Duration::from_secs(6);

const SUBMIT_INTERVAL: Duration = Duration::from_millis(500);

/// The number of these faults in the history. It is above those of the planned faults.
const FAULT: u64 = 1_500_000;

/// The phase of a general run, in which all its workloads and checkers go on.
pub(super) async fn keep_faults(harness: &Harness, plan: &Plan, records: &mut RecordWriter) {
    let Some(leader) = hang::await_caught_up_leader(harness).await else { return };
    // The promise needs queens that report their health, and only a finished upgrade shows that all do.
    if leader.with_queen(|handle, _| handle.read(State::feature_level)) != Some(FeatureLevel::LATEST) {
        return;
    }
    let mut random = Random::new(plan.seed ^ 0x4a1f_b20c);
    let first = if random.percent(70) { leader.host.0 } else { harness.any_queen(&mut random) };
    let mut minority: Vec<u16> = harness.queens_from(first).collect();
    let majority = minority.split_off((minority.len() - 1) / 2);
    let (mut active, mut on) = (Active::default(), Vec::new());
    for queen in minority.iter().map(|queen| &harness.queens()[usize::from(*queen) - 1]) {
        let faults = Lasting::mix(&mut random);
        on.push(format!("{} has {faults:?}", queen.name));
        for fault in faults {
            active.add(harness, queen, fault);
        }
    }
    records.write(What::FaultOn { fault: FAULT, kind: FaultKind::Partition, on: on.join(", "), confirmed_by: None });
    let (client, until) = (harness.client(&majority, TIMEOUT), Instant::now() + PHASE);
    let mut client_records = harness.collector.writer("asker-half-broken");
    for number in (0..).take_while(|_| Instant::now() < until) {
        let graph = closing::fresh_graph(&format!("fresh-half-broken-{number}"));
        harness.submitted().graphs.push(graph.clone());
        let call = Call::Submit { graph };
        let submit = async || {
            let outcome =
                harness.record(&mut client_records, majority[0], &call, client.ask(&http_request(&call))).await;
            ensure!(outcome == RequestOutcome::Done, "a submission is not acknowledged: {}", on.join(", "));
            Ok(())
        };
        closing::await_goal(records, Goal::WorkContinues, submit).await;
        sleep(SUBMIT_INTERVAL).await;
    }
    active.heal(harness);
    let confirmed_by = (!leader.leads()).then(|| "the leader changed".to_owned());
    records.write(What::FaultOff { fault: FAULT, confirmed_by });
}

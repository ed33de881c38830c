//! S38: every state-changing API route is linearizable, although the network delivers requests late and twice.
//!
//! Each route of the route table belongs to a subject, such as one tool or one schedule. Two callers change and read
//! each subject while leaders change. Then a search must find an order of the calls that explains every response.

mod calls;
mod model;
#[cfg(test)]
mod regressions;
mod relay;
mod search;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use antfarm_client::api::Operation;
use antfarm_model::FeatureLevel;
use anyhow::{Context as _, bail, ensure};
use futures_util::future::join_all;
use tokio::time::sleep;

use self::calls::Calls;
use self::model::{Change, Subject, Value};
use self::search::{Action, Call, Outcome};
use super::features::Feature;
use super::harness::{Harness, TIMEOUT};
use super::plan::Plan;
use super::run::{await_ready, run_script, trace_until};
use super::save_trace;
use crate::checkers::Violation;
use crate::random::Random;

const PROPERTY: &str = "S38 linearizable writes";

const CHANGES_PER_CALLER: u32 = 10;

/// The feature level and the faults of one run. Any six consecutive seeds cover every combination that is used.
#[derive(Debug, Clone, Copy)]
struct Conditions {
    level: FeatureLevel,
    /// Whether the network duplicates requests that have an idempotency key.
    duplicates: bool,
    /// Whether leaders crash. Otherwise they transfer leadership.
    crashes: bool,
}

type Histories = BTreeMap<Subject, Vec<Call>>;

/// A violation, and the trace of the run that had it.
struct Failure {
    violation: Violation,
    trace: String,
}

pub(crate) fn run_seed(seed: u64) -> Result<(), Violation> {
    check(seed).map(drop).map_err(|failure| failure.violation)
}

/// Runs these seeds. Fails on a violation, or if a route never succeeded in six or more seeds.
pub(crate) fn run_seeds(seeds: Range<u64>) -> anyhow::Result<()> {
    let mut changes = Vec::new();
    for seed in seeds.clone() {
        let replay = format!("replay: cargo run --release -p chaos -- requests --from {seed} --seeds 1");
        let histories = check(seed).or_else(|Failure { violation, trace }| {
            let path = save_trace("requests", seed, &trace)?;
            bail!("seed {seed}: {violation}\ntrace: {}\n{replay}", path.display())
        })?;
        changes.extend(histories.into_values().flatten().filter_map(|call| match call.action {
            Action::Change(change, outcome) => Some((change.operation, outcome)),
            Action::Read(_) => None,
        }));
    }
    let count = |wanted| changes.iter().filter(|(_, outcome)| *outcome == wanted).count();
    let [done, refused, unknown] = [Outcome::Done, Outcome::Refused, Outcome::Unknown].map(count);
    println!("{} seeds: {done} writes succeeded, {refused} were refused, {unknown} unknown", seeds.end - seeds.start);
    let missed: Vec<_> = routes().filter(|route| !changes.contains(&(*route, Outcome::Done))).collect();
    ensure!(missed.is_empty() || seeds.end - seeds.start < 6, "these routes never succeeded: {missed:?}");
    Ok(())
}

fn routes() -> impl Iterator<Item = Operation> {
    Operation::ALL.iter().copied().filter(|operation| operation.takes_request_key())
}

fn check(seed: u64) -> Result<Histories, Failure> {
    let level = if seed % 3 == 2 { FeatureLevel::V2 } else { FeatureLevel::LATEST };
    let conditions = Conditions { level, duplicates: seed.is_multiple_of(3), crashes: seed % 2 == 1 };
    let plan = Plan::with_fixed_settings(seed);
    let plan = Plan { queens: 3, foragers: 2, old_queens: 0, features: plan.features.with([Feature::Files]), ..plan };
    let mut histories = Histories::new();
    let result = run_script(&plan, async |harness, plan, _| {
        histories = run(harness, plan, conditions).await?;
        Ok(())
    });
    let finished = result.map_err(|error| Failure {
        violation: Violation::new("P0 no crash", format!("{error:#}")),
        trace: trace_until(error),
    })?;
    if let Err(why) = histories.iter().try_for_each(|(subject, calls)| search::check(*subject, calls)) {
        let violation = Violation::new(PROPERTY, format!("{conditions:?}: {why}"));
        return Err(Failure { violation, trace: finished.trace });
    }
    Ok(histories)
}

async fn run(harness: &Harness, plan: &Plan, conditions: Conditions) -> anyhow::Result<Histories> {
    for queen in harness.queens() {
        start(queen, conditions);
    }
    for forager in harness.foragers() {
        forager.start();
    }
    await_ready(harness, plan).await?;
    let mut routes_of: BTreeMap<Subject, Vec<Operation>> = BTreeMap::new();
    for route in routes() {
        let subject = Subject::of(route).with_context(|| format!("the route {route:?} has no model"))?;
        routes_of.entry(subject).or_default().push(route);
    }
    // The leader is predictable only if transfers alone change it, and each transfer has an idempotency key.
    let models_leader = !conditions.crashes && conditions.level >= FeatureLevel::V3;
    routes_of.retain(|subject, _| *subject != Subject::Leader || models_leader);
    routes_of.retain(|subject, _| *subject != Subject::Continued || conditions.level >= FeatureLevel::V4);
    routes_of.retain(|subject, _| {
        !matches!(
            subject,
            Subject::Store | Subject::Inherited | Subject::Approved | Subject::Rejected | Subject::Batches
        ) || conditions.level >= FeatureLevel::V3
    });

    let recorder = Recorder {
        calls: Calls::prepare(harness, plan, conditions).await?,
        clock: Cell::new(0),
        histories: RefCell::default(),
    };
    let mut random = Random::new(plan.seed ^ 0x0e5e_a7ed);
    let mut callers = Vec::new();
    for (subject, routes) in &routes_of {
        recorder.read(*subject).await?;
        for caller in 0..if *subject == Subject::Leader { 1 } else { 2 } {
            callers.push(recorder.call(*subject, routes, caller, Random::new(random.next())));
        }
    }
    let (callers, is_over) = (join_all(callers), Cell::new(models_leader));
    let callers = async { (callers.await, is_over.set(true)).0 };
    let (results, ()) = tokio::join!(callers, change_leaders(harness, conditions, random, &is_over));
    results.into_iter().collect::<anyhow::Result<()>>()?;
    sleep(2 * relay::MAX_DELAY).await;
    for subject in routes_of.keys() {
        recorder.read(*subject).await?;
    }
    Ok(recorder.histories.into_inner())
}

fn start(queen: &super::machine::Machine, conditions: Conditions) {
    if conditions.level < FeatureLevel::LATEST {
        queen.install_old_build(conditions.level);
    }
    queen.start();
}

async fn change_leaders(harness: &Harness, conditions: Conditions, mut random: Random, is_over: &Cell<bool>) {
    while !is_over.get() {
        sleep(Duration::from_millis(500 + random.below(2_000))).await;
        if !conditions.crashes {
            let _ = harness.client(&harness.queen_ids(), TIMEOUT).transfer(None).await; // a later transfer will succeed
        } else if let Ok(leader) = harness.leader() {
            leader.kill();
            sleep(Duration::from_millis(100 + random.below(900))).await;
            start(leader, conditions);
        }
    }
}

/// Makes calls, and records when each began and ended.
struct Recorder<'a> {
    calls: Calls<'a>,
    clock: Cell<u64>,
    histories: RefCell<Histories>,
}

impl Recorder<'_> {
    async fn call(
        &self,
        subject: Subject,
        routes: &[Operation],
        caller: u32,
        mut random: Random,
    ) -> anyhow::Result<()> {
        for turn in 0..CHANGES_PER_CALLER {
            let seen = self.read(subject).await?;
            let mut draw = || routes[random.pick(routes.len()).expect("a subject has routes")];
            // In early turns, draw again if the operation removes the subject, because a removed subject cannot change.
            let is_early =
                |route: &Operation| turn < 7 && matches!(route, Operation::DeleteGraph | Operation::RemoveMember);
            let operation = Some(draw()).filter(|route| !is_early(route)).unwrap_or_else(draw);
            let change = Change { operation, number: 1 + 2 * turn + caller, seen };
            let invoked = self.tick();
            let outcome = self.calls.change(change, &mut random).await;
            self.record(subject, invoked, Action::Change(change, outcome));
            sleep(Duration::from_millis(random.below(600))).await;
        }
        Ok(())
    }

    async fn read(&self, subject: Subject) -> anyhow::Result<Value> {
        let invoked = self.tick();
        let value = self.calls.read(subject).await?;
        self.record(subject, invoked, Action::Read(value));
        Ok(value)
    }

    fn record(&self, subject: Subject, invoked: u64, action: Action) {
        self.histories.borrow_mut().entry(subject).or_default().push(Call { invoked, returned: self.tick(), action });
    }

    fn tick(&self) -> u64 {
        self.clock.replace(self.clock.get() + 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_state_changing_route_has_a_linearizability_model() {
        assert_eq!(routes().find(|route| Subject::of(*route).is_none()), None);
    }

    #[test]
    fn every_state_changing_route_is_linearizable_with_late_and_repeated_requests() {
        run_seeds(0..12).expect("seeds 0 to 11");
    }
}

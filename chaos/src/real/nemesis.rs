//! Injects faults in rounds drawn from the seed, and records the measurement that confirms each.

mod clock;
mod connections;
mod cpu;
mod damage;
mod disk_failure;
pub(super) mod faults;
mod injection;
mod kill;
mod link;
mod membership;
mod partition;
mod power;
mod repair;
mod rollback;
mod settings;
mod status;
mod stop;
mod store;
mod sync;
mod target;

use std::collections::BTreeSet;
use std::thread;
use std::time::{Duration, Instant};

use super::closing::await_goal;
use super::cluster::Cluster;
use super::harness::Harness;
use crate::history::{FaultKind, Goal, RecordWriter, What};
use crate::random::Random;
use faults::{Fault, Overlap};
use injection::Injection;
use status::all_ready;
pub(super) use target::Target;

/// A fault and its target.
#[derive(Debug, Clone, Copy)]
pub(super) struct TargetedFault {
    pub(super) fault: &'static Fault,
    pub(super) target: Target,
}

/// The minimum duration of a fault, long enough for an election. A kill with an immediate restart is shorter.
const MIN_HOLD: Duration = Duration::from_millis(800);

/// The maximum planned duration of a fault, which is longer than a lease.
const MAX_HOLD: Duration = Duration::from_secs(5);

/// The minimum pause between two faults.
const MIN_REST: Duration = Duration::from_millis(300);
const MAX_REST: Duration = Duration::from_millis(2_500);

/// The percentage of rounds that add a second fault, if the scenario and the first fault allow that.
const PAIR_PERCENT: u64 = 35;

/// Injects and undoes faults while `goes_on` says so. If `in_pairs` is false, continues at least until
/// each fault has run once on each of its targets.
pub(super) fn inject_all(
    harness: &Harness<'_>,
    records: &mut RecordWriter<'_>,
    random: &mut Random,
    (targeted_faults, in_pairs): (&[TargetedFault], bool),
    goes_on: impl Fn() -> bool,
) -> anyhow::Result<()> {
    let (mut number, mut turn) = (0, 0);
    while (!in_pairs && turn < targeted_faults.len()) || goes_on() {
        let mut round =
            if in_pairs { draw(targeted_faults, random) } else { vec![targeted_faults[turn % targeted_faults.len()]] };
        turn += 1;
        let hold = between(MIN_HOLD, MAX_HOLD, random);
        round.retain(|one| !one.fault.takes_spare() || harness.cluster.spare().is_some());
        let needs_health = round.iter().any(|one| one.fault.overlap == Overlap::Never);
        if needs_health
            && await_goal(records, Goal::Maintenance, Instant::now(), || all_ready(harness.cluster)).is_none()
        {
            return Ok(());
        }
        let injections = round.into_iter().map(|one| {
            number += 1;
            let mut random = Random::new(random.next());
            let victims = one.target.select(harness.cluster, &mut random);
            (one.fault, Injection::new(harness, number, victims, hold, random))
        });
        let injections: Vec<_> = injections.collect();
        thread::scope(|scope| {
            let threads: Vec<_> =
                injections.into_iter().map(|(fault, one)| scope.spawn(|| inject(fault, one))).collect();
            threads.into_iter().try_for_each(|thread| thread.join().expect("a fault does not panic"))
        })?;
        thread::sleep(between(MIN_REST, MAX_REST, random));
        harness.cluster.report_deaths(records)?;
    }
    Ok(())
}

fn inject(fault: &Fault, mut injection: Injection<'_>) -> anyhow::Result<()> {
    let (number, kind) = (injection.number, fault.kind);
    let mut on = format!("{} {}", fault.name, injection.victims.join(", "));
    if kind == FaultKind::ReconnectStorm {
        // Name the foragers too, because L7 tolerates the loss of a forager only if a fault names that forager.
        on = format!("{on} and {}", Cluster::forager_names().collect::<Vec<_>>().join(", "));
    }
    injection.records.write(What::FaultOn { fault: number, kind, on: on.clone(), confirmed_by: None });
    let confirmed_by = (fault.inject)(&mut injection).map_err(|error| error.context(on))?;
    injection.records.write(What::FaultOff { fault: number, confirmed_by });
    Ok(())
}

/// Draws one fault, or a network fault together with a process fault.
fn draw(targeted_faults: &[TargetedFault], random: &mut Random) -> Vec<TargetedFault> {
    let first = pick(targeted_faults, random);
    let partner = match first.map(|first| first.fault.overlap) {
        Some(Overlap::Network) => Overlap::Process,
        Some(Overlap::Process) => Overlap::Network,
        Some(Overlap::Never) | None => return first.into_iter().collect(),
    };
    let partners: Vec<TargetedFault> =
        targeted_faults.iter().copied().filter(|one| one.fault.overlap == partner).collect();
    let second = pick(&partners, random).filter(|_| random.percent(PAIR_PERCENT));
    first.into_iter().chain(second).collect()
}

/// Picks a random fault and target. Every kind of fault is equally likely, however often it appears in the list.
fn pick(targeted_faults: &[TargetedFault], random: &mut Random) -> Option<TargetedFault> {
    let kinds: BTreeSet<FaultKind> = targeted_faults.iter().map(|one| one.fault.kind).collect();
    let kind = *kinds.iter().nth(random.pick(kinds.len())?)?;
    let of_kind: Vec<&TargetedFault> = targeted_faults.iter().filter(|one| one.fault.kind == kind).collect();
    Some(*of_kind[random.pick(of_kind.len())?])
}

fn between(least: Duration, most: Duration, random: &mut Random) -> Duration {
    let width = u64::try_from(most.saturating_sub(least).as_millis()).unwrap_or(u64::MAX).max(1);
    least + Duration::from_millis(random.below(width))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::real::scenario;

    #[test]
    fn random_rounds_cover_every_fault_kind_and_each_pair_has_one_network_and_one_process_fault() {
        let (targeted_faults, mut random) = (scenario::random().targeted_faults(), Random::new(1));
        let rounds: Vec<Vec<TargetedFault>> = (0..2_000).map(|_| draw(&targeted_faults, &mut random)).collect();
        let kinds = |targeted_faults: &[TargetedFault]| {
            targeted_faults.iter().map(|one| one.fault.kind).collect::<BTreeSet<_>>()
        };
        assert_eq!(kinds(&rounds.concat()), kinds(&targeted_faults));
        let pairs = rounds.iter().filter(|round| round.len() > 1);
        let pairs: BTreeSet<Vec<Overlap>> =
            pairs.map(|pair| pair.iter().map(|one| one.fault.overlap).collect()).collect();
        assert_eq!(pairs, [vec![Overlap::Network, Overlap::Process], vec![Overlap::Process, Overlap::Network]].into());
    }
}

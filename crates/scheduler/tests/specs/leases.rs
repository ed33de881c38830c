//! A lease ends at most `ttl` after the leader's last quorum contact, and no forager is declared lost while its lease
//! may still be valid.

use std::time::Duration;

use antfarm_model::{CostClass, EffectClass, Elapsed, ForagerNo, Span};
use antfarm_scheduler::{Command, InFlight, LeaseTerms, stall};
use proptest::prelude::*;

use crate::cluster::Cluster;

const TERMS: LeaseTerms = LeaseTerms { ttl: Span(10_000), drift_percent: 1 };

const fn micros(micros: u64) -> Duration {
    Duration::from_micros(micros)
}

/// A cluster whose forager has a guarded attempt and has just sent a heartbeat.
fn cluster() -> (Cluster, ForagerNo) {
    let mut cluster = Cluster::new();
    cluster.advance_time(Span::from_secs(3_600));
    cluster.tool("work", CostClass::Cpu, EffectClass::Guarded);
    let forager = cluster.forager("f", 2, &["work"]);
    cluster.submit("{id: g, nodes: {a: {tool: work}}}").expect("accepted");
    assert_eq!(cluster.work(), ["g/a to f"]);
    cluster.heartbeat(forager);
    (cluster, forager)
}

#[test]
fn a_lease_ends_one_ttl_after_the_last_quorum_contact() {
    let contacted = micros(50_000_000);
    let granted = |later: u64| TERMS.grant(contacted + micros(later), contacted);
    assert_eq!(granted(0), Some(Span(10_000)));
    assert_eq!(granted(1), Some(Span(9_999)), "rounded down: never beyond the end");
    assert_eq!(granted(1_000), Some(Span(9_999)));
    assert_eq!(granted(9_998_999), Some(Span(1)));
    assert_eq!(granted(9_999_000), Some(Span(1)));
    assert_eq!(granted(9_999_001), None, "less than can be said");
    assert_eq!(granted(10_000_000), None);
    assert_eq!(granted(10_000_001), None);
    assert_eq!(granted(3_600_000_000), None);
    assert_eq!(TERMS.grant(contacted, contacted + micros(7)), Some(Span(10_000)), "never longer than leases are");
}

#[test]
fn a_leader_expires_a_lease_only_after_the_ttl_plus_the_drift_allowance() {
    assert_eq!(TERMS.patience(), Span(10_100));
    assert_eq!(LeaseTerms { ttl: Span(333), ..TERMS }.patience(), Span(337), "rounded up");
    assert_eq!(LeaseTerms { drift_percent: 0, ..TERMS }.patience(), Span(10_000));
    let received = Elapsed(77);
    for (silence, over) in [(0, false), (10_099, false), (10_100, false), (10_101, true)] {
        assert_eq!(TERMS.is_over(received, received.plus(Span(silence))), over, "after {silence} ms");
    }
    assert!(!TERMS.is_over(Elapsed(9), Elapsed(8)), "heard after the clock was read");
}

#[test]
fn a_forager_is_declared_lost_exactly_one_millisecond_after_the_lease_timeout() {
    let (mut cluster, _) = cluster();
    cluster.advance_time(Span(10_100));
    assert_eq!(cluster.work(), ["suspect"]);
    assert_eq!(cluster.advance_and_work(Span(1)), ["lose"]);
}

#[test]
fn a_new_leader_restarts_the_heartbeat_timeout_at_its_election() {
    let (mut cluster, forager) = cluster();
    cluster.advance_time(Span(10_050));
    cluster.elect();
    cluster.advance_time(Span(10_100));
    assert_eq!(cluster.work(), ["suspect"]);
    assert_eq!(cluster.advance_and_work(Span(1)), ["lose"]);
    assert!(cluster.state.forager(forager).is_some_and(|forager| forager.lost));
}

#[test]
fn a_leader_stall_extends_heartbeat_deadlines() {
    let (mut cluster, forager) = cluster();
    let elapse = |cluster: &mut Cluster, span| cluster.advance_time(Span(span));
    elapse(&mut cluster, 4_000);
    elapse(&mut cluster, 60_000);
    cluster.liveness.forgive(Span(60_000), cluster.now.elapsed);
    assert_eq!(cluster.now.elapsed.since(cluster.liveness.contacts[&forager].heard_at), Span(4_000));
    elapse(&mut cluster, 6_100);
    assert_eq!(cluster.work(), ["suspect"]);
    assert_eq!(cluster.advance_and_work(Span(1)), ["lose"]);
}

#[test]
fn a_leader_stall_also_extends_deadlines_of_unconnected_foragers() {
    let (mut cluster, _) = cluster();
    cluster.elect();
    cluster.advance_time(Span(64_000));
    cluster.liveness.forgive(Span(60_000), cluster.now.elapsed);
    assert_eq!(cluster.advance_and_work(Span(6_100)), ["suspect"]);
    assert_eq!(cluster.advance_and_work(Span(1)), ["lose"]);
}

#[test]
fn compensating_for_a_leader_stall_never_moves_a_heartbeat_time_into_the_future() {
    let (mut cluster, forager) = cluster();
    cluster.advance_time(Span(10));
    cluster.liveness.contacts.get_mut(&forager).expect("it is heard").broken_at = Some(cluster.now.elapsed);
    cluster.liveness.forgive(Span(u64::MAX), cluster.now.elapsed);
    let contact = cluster.liveness.contacts[&forager];
    let now = cluster.now.elapsed;
    assert_eq!((cluster.liveness.since, contact.heard_at, contact.broken_at), (now, now, Some(now)));
}

#[test]
fn only_an_event_loop_gap_above_the_threshold_counts_as_a_stall() {
    let bound = micros(1_250_000);
    let gap = |gap: u64| stall(micros(5), micros(5 + gap), bound);
    assert_eq!(gap(1_249_999), None);
    assert_eq!(gap(1_250_000), None);
    assert_eq!(gap(1_250_001), Some(Span(1_251)), "rounded up: rather too much is forgiven than too little");
    assert_eq!(gap(9_000_000), Some(Span(9_000)));
    assert_eq!(stall(micros(9), micros(5), bound), None, "a clock never goes back");
}

#[test]
fn a_forager_gets_no_work_while_the_proposal_to_declare_it_lost_is_in_flight() {
    let (mut cluster, forager) = cluster();
    cluster.submit("{id: h, nodes: {a: {tool: work}}}").expect("accepted");
    let incarnation = cluster.incarnation(forager);
    let mut in_flight = InFlight::default();
    in_flight.add(1, &cluster.state, &[Command::Lose { forager, incarnation }]);
    assert!(in_flight.touches_forager(forager));
    assert_eq!(cluster.decisions(&in_flight), []);
    in_flight.settle(1);
    assert!(matches!(cluster.decisions(&in_flight)[..], [Command::Assign { .. }]));
}

#[test]
fn a_forager_gets_no_work_while_a_new_registration_is_in_flight() {
    let (mut cluster, forager) = cluster();
    cluster.submit("{id: h, nodes: {a: {tool: work}}}").expect("accepted");
    let mut in_flight = InFlight::default();
    in_flight.add(1, &cluster.state, &[Command::Register(Cluster::registration("f", 1, &[]))]);
    assert!(in_flight.touches_forager(forager));
    assert_eq!(cluster.decisions(&in_flight), []);
    in_flight.add(2, &cluster.state, &[Command::Register(Cluster::registration("f", 1, &[]))]);
    in_flight.settle(1);
    assert!(in_flight.touches_forager(forager), "another one is on its way");
    in_flight.settle(2);
    assert!(!in_flight.touches_forager(forager));
}

/// A clock with an arbitrary offset that runs fast by `fast_ppm` parts per million.
#[derive(Debug, Clone, Copy)]
struct DriftingClock {
    began: u64,
    fast_ppm: u64,
}

impl DriftingClock {
    /// The clock's reading at `real_time`. Both are in microseconds.
    fn at(self, real_time: u64) -> u64 {
        let passed = u128::from(real_time) * u128::from(1_000_000 + self.fast_ppm) / 1_000_000;
        self.began + u64::try_from(passed).expect("histories are short")
    }

    fn elapsed(self, real_time: u64) -> Elapsed {
        Elapsed(self.at(real_time) / 1_000)
    }
}

/// The earliest real time that satisfies the monotonic predicate `is`, found by bisection.
fn first(is: impl Fn(u64) -> bool) -> u64 {
    let (mut low, mut high) = (0, 1 << 40);
    while low < high {
        let middle = low + (high - low) / 2;
        if is(middle) { high = middle } else { low = middle + 1 }
    }
    low
}

/// A lease grant: the clocks of two leaders and a forager, and the real time of each step.
#[derive(Debug, Clone)]
struct Grant {
    terms: LeaseTerms,
    granting: DriftingClock,
    succeeding: DriftingClock,
    foragers: DriftingClock,
    quorum_contact: u64,
    heartbeat_sent: u64,
    heartbeat_received: u64,
    granted: u64,
    next_began: u64,
}

/// The total rounding error of the clock readings, in microseconds.
const ROUNDING: u64 = 3;

impl Grant {
    /// The real time at which the forager considers its lease expired; `None` if no lease is granted.
    fn end(&self) -> Option<u64> {
        let Self { granting, foragers, .. } = *self;
        let lease = self.terms.grant(micros(granting.at(self.granted)), micros(granting.at(self.quorum_contact)))?;
        Some(first(|real_time| foragers.at(real_time) >= foragers.at(self.heartbeat_sent) + lease.0 * 1_000))
    }

    /// The real time at which a leader with `clock` considers the lease expired, counting from `since`.
    fn lost(&self, clock: DriftingClock, since: u64) -> u64 {
        first(|real_time| self.terms.is_over(clock.elapsed(since), clock.elapsed(real_time)))
    }
}

/// Generates grants with times in any possible order, and clock rates that differ by at most the allowed drift.
fn grant() -> impl Strategy<Value = Grant> {
    let terms =
        (300_u64..20_000, 0_u32..=50).prop_map(|(ttl, drift_percent)| LeaseTerms { ttl: Span(ttl), drift_percent });
    terms.prop_flat_map(|terms| {
        let clock = || {
            let clock = (0_u64..1 << 36, 0_u64..=u64::from(terms.drift_percent) * 10_000);
            clock.prop_map(|(began, fast_ppm)| DriftingClock { began, fast_ppm })
        };
        let later = || 0_u64..30_000_000;
        let moments = (later(), later(), 0_u64..5_000_000, 0_u64..5_000_000, later());
        (clock(), clock(), clock(), moments).prop_map(move |(granting, succeeding, foragers, moments)| {
            let (quorum_contact, heartbeat_sent, in_transit, processing, until_next) = moments;
            let heartbeat_received = heartbeat_sent + in_transit;
            let granted = heartbeat_received.max(quorum_contact) + processing;
            let next_began = quorum_contact + until_next;
            Grant {
                terms,
                granting,
                succeeding,
                foragers,
                quorum_contact,
                heartbeat_sent,
                heartbeat_received,
                granted,
                next_began,
            }
        })
    })
}

proptest! {
    #[test]
    fn no_leader_expires_a_lease_before_its_forager_does(grant in grant()) {
        let Some(end) = grant.end() else { return Ok(()) };
        let by_the_same = grant.lost(grant.granting, grant.heartbeat_received);
        prop_assert!(end <= by_the_same + ROUNDING, "it ends at {end}, and its own leader takes it for over at {by_the_same}");
        let by_the_next = grant.lost(grant.succeeding, grant.next_began);
        prop_assert!(end <= by_the_next + ROUNDING, "it ends at {end}, and the next leader takes it for over at {by_the_next}");
    }
}

#[test]
fn clock_drift_beyond_the_allowance_makes_a_leader_expire_a_lease_too_early() {
    let clock = |fast_ppm| DriftingClock { began: 0, fast_ppm };
    let grant = |fast_ppm| Grant {
        terms: TERMS,
        granting: clock(0),
        succeeding: clock(fast_ppm),
        foragers: clock(0),
        quorum_contact: 1_000_000,
        heartbeat_sent: 1_000_000,
        heartbeat_received: 1_000_000,
        granted: 1_000_000,
        next_began: 1_000_000,
    };
    let early = |grant: Grant| grant.end().expect("it is granted") > grant.lost(grant.succeeding, grant.next_began);
    assert!(!early(grant(10_000)) && early(grant(11_000)));
}

#[test]
fn a_forager_is_suspect_after_missing_three_heartbeats_or_being_disconnected_for_one_interval() {
    let (mut cluster, forager) = cluster();
    cluster.elect();
    assert_eq!(cluster.advance_and_work(Span(3_000)), Vec::<String>::new());
    assert_eq!(cluster.advance_and_work(Span(1)), ["suspect"]);
    cluster.heartbeat(forager);
    assert_eq!(cluster.work(), ["trust"]);
    cluster.liveness.contacts.get_mut(&forager).expect("it is heard").broken_at = Some(cluster.now.elapsed);
    assert_eq!(cluster.advance_and_work(Span(1_000)), Vec::<String>::new());
    assert_eq!(cluster.advance_and_work(Span(1)), ["suspect"]);
}

//! A forager that keeps rejecting work is quarantined, for longer each time, until a success or `Undrain` resets the
//! counts.

use antfarm_model::{CostClass, EffectClass, ForagerNo, Span};
use antfarm_scheduler::{Command, ForagerState, RejectReason};

use crate::cluster::Cluster;

fn cluster() -> (Cluster, ForagerNo) {
    let mut cluster = Cluster::new();
    cluster.tool("work", CostClass::Cpu, EffectClass::Guarded);
    let forager = cluster.forager("f", 4, &["work"]);
    cluster.submit("{id: g, nodes: {n: {tool: work, array: {count: 1000}}}}").expect("accepted");
    (cluster, forager)
}

/// Rejects every attempt until the forager is quarantined. Returns the number of assignment rounds.
fn reject_all(cluster: &mut Cluster, forager: ForagerNo) -> usize {
    for decisions in 0..100 {
        if cluster.state.forager(forager).map(antfarm_scheduler::Forager::state) == Some(ForagerState::Quarantined) {
            return decisions;
        }
        cluster.heartbeat(forager);
        cluster.work();
        for attempt in cluster.open(forager) {
            cluster.reject(forager, attempt, RejectReason::NoSlot);
        }
        cluster.advance_time(Span::from_secs(10));
    }
    panic!("it was never quarantined");
}

fn is_quarantined_for(cluster: &mut Cluster, forager: ForagerNo, seconds: u64) {
    cluster.advance_time(Span::from_secs(seconds - 10 - 1));
    cluster.heartbeat(forager);
    assert_eq!(cluster.work(), Vec::<String>::new(), "{seconds} s are not over");
    cluster.advance_time(Span::from_secs(1));
    assert_eq!(cluster.state.forager(forager).map(antfarm_scheduler::Forager::state), Some(ForagerState::Ready));
}

#[test]
fn several_rejections_from_one_assignment_count_once_towards_quarantine() {
    let (mut cluster, forager) = cluster();
    cluster.work();
    assert_eq!(cluster.open(forager).len(), 4);
    for attempt in cluster.open(forager) {
        cluster.reject(forager, attempt, RejectReason::NoSlot);
    }
    assert_eq!(cluster.state.forager(forager).map(|forager| forager.standing.rejects), Some(1));
}

#[test]
fn consecutive_quarantines_start_after_fewer_rejections_and_last_longer() {
    let (mut cluster, forager) = cluster();
    assert_eq!(reject_all(&mut cluster, forager), 8);
    is_quarantined_for(&mut cluster, forager, 30);
    assert_eq!(reject_all(&mut cluster, forager), 1, "one rejection is enough now");
    is_quarantined_for(&mut cluster, forager, 60);
    for _ in 0..10 {
        assert_eq!(reject_all(&mut cluster, forager), 1);
        cluster.advance_time(Span::from_secs(600));
    }
    reject_all(&mut cluster, forager);
    is_quarantined_for(&mut cluster, forager, 600);
}

#[test]
fn a_success_resets_the_rejection_and_quarantine_counts() {
    let (mut cluster, forager) = cluster();
    reject_all(&mut cluster, forager);
    is_quarantined_for(&mut cluster, forager, 30);
    cluster.heartbeat(forager);
    cluster.work();
    for attempt in cluster.open(forager) {
        cluster.succeed(forager, attempt, "1").expect("open");
    }
    assert_eq!(reject_all(&mut cluster, forager), 8);
    is_quarantined_for(&mut cluster, forager, 30);
}

#[test]
fn a_quarantine_ends_when_the_forager_is_undrained_or_registers_again() {
    for by_hand in [true, false] {
        let (mut cluster, forager) = cluster();
        reject_all(&mut cluster, forager);
        if by_hand {
            cluster.apply_one(Command::Undrain { forager }).expect("it is there");
        } else {
            cluster.forager_again("f", 4, &["work"]);
        }
        cluster.heartbeat(forager);
        assert_eq!(cluster.work(), ["g/n[0..4] to f"]);
        assert_eq!(cluster.state.forager(forager).map(|forager| forager.standing.rejects), Some(0));
    }
}

#[test]
fn the_timer_of_an_earlier_quarantine_does_not_end_a_later_quarantine() {
    let (mut cluster, forager) = cluster();
    reject_all(&mut cluster, forager);
    cluster.apply_one(Command::Undrain { forager }).expect("it is there");
    reject_all(&mut cluster, forager);
    let until = cluster.state.forager(forager).and_then(|forager| forager.standing.quarantined_until).expect("it is");
    assert_eq!(until.since(cluster.now.elapsed), Span::from_secs(20), "the first one would have ended before");
}

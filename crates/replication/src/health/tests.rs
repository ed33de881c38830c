//! The ranking of members, driven by reports alone.

use std::time::Duration;

use antfarm_model::MemberId;

use super::evidence::{Evidence, count_late};
use super::judge::{Judge, TICK};
use super::{Check, Flaw, Report};

const LONG: Duration = Duration::from_secs(20);

fn healthy(voters: u64) -> Evidence {
    let mut report = Report { allows_repairs: true, ..Report::default() };
    report.activity.foragers = 4;
    Evidence {
        unit: Duration::from_millis(300),
        members: (1..=voters).map(|id| (MemberId(id), true)).collect(),
        reports: (1..=voters).map(|id| (MemberId(id), (report.clone(), Duration::ZERO))).collect(),
    }
}

fn report(evidence: &mut Evidence, id: u64) -> &mut Report {
    &mut evidence.reports.get_mut(&MemberId(id)).expect("it is a member").0
}

/// Changes the reports of three voters as a fault of member `id` would.
fn inflict(evidence: &mut Evidence, id: u64, flaw: Flaw) {
    let mut fail = |at, check| report(evidence, at).failing.extend([(check, LONG)]);
    let peers = (1..=3).filter(|peer| *peer != id);
    match flaw {
        Flaw::Disk => fail(id, Check::Disk),
        Flaw::Apply => fail(id, Check::Apply),
        Flaw::LeaderTask => fail(id, Check::LeaderTask),
        Flaw::Store => fail(id, Check::Store),
        Flaw::Replication => peers.for_each(|peer| fail(id, Check::LargeMessage(MemberId(peer)))),
        Flaw::Api => peers.for_each(|peer| fail(peer, Check::Api(MemberId(id)))),
        Flaw::RaftPort => peers.for_each(|peer| fail(peer, Check::LargeMessage(MemberId(id)))),
        Flaw::SlowLink => report(evidence, id).round_trip = Duration::from_secs(1),
        Flaw::Foragers => report(evidence, id).activity.foragers = 1,
        Flaw::Diverged | Flaw::LostFiles | Flaw::DamagedFiles => report(evidence, id).data_flaws.extend([flaw]),
    }
}

/// Runs ten minutes with member 1 as the first leader. `faults` gets the time in milliseconds and the leader. Returns
/// each new leader with the flaw that replaced its predecessor.
fn elections(faults: impl Fn(&mut Evidence, u128, u64)) -> Vec<(u64, Flaw)> {
    let (mut judge, mut leader, mut elected) = (Judge::default(), MemberId(1), Vec::new());
    for tick in 0..6_000 {
        let mut evidence = healthy(3);
        faults(&mut evidence, (TICK * tick).as_millis(), leader.0);
        if let Some(verdict) = judge.tick(&evidence, Some((elected.len() as u64 + 1, leader))) {
            leader = *verdict.successors.keys().next().expect("a verdict has a successor");
            elected.push((leader.0, verdict.flaw));
        }
    }
    elected
}

#[test]
fn a_flaw_of_the_leader_causes_one_election_and_one_of_a_follower_none() {
    for flaw in Flaw::ALL {
        assert_eq!(elections(|evidence, _, _| inflict(evidence, 1, flaw)), [(2, flaw)]);
        assert_eq!(elections(|evidence, _, _| inflict(evidence, 2, flaw)), [], "{flaw:?}");
    }
}

#[test]
fn a_leader_that_is_cut_off_from_one_voter_and_loses_large_messages_to_the_other_suspects_itself() {
    let (mut judge, mut evidence) = (Judge::default(), healthy(3));
    evidence.reports.remove(&MemberId(3));
    report(&mut evidence, 1).failing.extend([(Check::LargeMessage(MemberId(3)), LONG)]);
    assert!(!evidence.has_broken_network(MemberId(1)), "one dead follower is no reason to delay a loss");
    inflict(&mut evidence, 1, Flaw::Replication);
    judge.tick(&evidence, Some((1, MemberId(1))));
    assert!(!judge.knows_better_voter() && evidence.has_broken_network(MemberId(1)));
}

#[test]
fn a_lossy_link_stays_reported_until_it_is_steady() {
    let (mut judge, mut evidence) = (Judge::default(), healthy(3));
    let reported = [4, 9, 4, 1].map(|late| {
        for witness in [2, 3] {
            report(&mut evidence, witness).late = [(MemberId(1), late), (MemberId(5 - witness), 0)].into();
        }
        (0..50).for_each(|_| drop(judge.tick(&evidence, Some((1, MemberId(2))))));
        judge.lasting_flaws(MemberId(1), evidence.unit).contains(&Flaw::SlowLink)
    });
    assert_eq!(reported, [false, true, true, false]);
}

#[test]
fn a_leader_without_files_reports_its_replacement_although_it_learns_of_no_successor() {
    let (mut judge, mut evidence) = (Judge::default(), healthy(3));
    inflict(&mut evidence, 1, Flaw::LostFiles);
    judge.tick(&evidence, Some((1, MemberId(1))));
    judge.tick(&evidence, None);
    assert_eq!(judge.latest_replacement().map(|it| (it.term, it.flaw)), Some((1, Flaw::LostFiles)));
}

#[test]
fn a_shared_fault_causes_no_election_although_the_leader_has_it_first_and_last() {
    for flaw in Flaw::ALL.into_iter().filter(|flaw| !flaw.bars_leading()) {
        let elected = elections(|evidence, ms, _| {
            let times = [0..62_000, 750..60_000, 750..60_000];
            (1..).zip(times).filter(|(_, time)| time.contains(&ms)).for_each(|(id, _)| inflict(evidence, id, flaw));
        });
        // A lack of foragers is relative, so nobody has it while it is shared.
        assert_eq!(elected.len(), usize::from(flaw == Flaw::Foragers), "{flaw:?}");
    }
}

#[test]
fn a_fault_that_flaps_or_follows_the_leader_causes_few_elections() {
    let flapping = elections(|evidence, ms, _| {
        if ms % 4_000 < 2_000 {
            inflict(evidence, 1, Flaw::Api);
        }
    });
    assert_eq!(flapping.len(), 1);
    assert_eq!(elections(|evidence, _, leader| inflict(evidence, leader, Flaw::Api)).len(), 11);
}

#[test]
fn an_unfit_leader_stays_if_the_others_are_worse_or_unknown() {
    let beside = |other| {
        elections(|evidence, _, _| {
            inflict(evidence, 1, Flaw::Foragers);
            inflict(evidence, 2, other);
            evidence.reports.remove(&MemberId(3));
        })
    };
    assert_eq!(beside(Flaw::Apply), []);
    assert_eq!(beside(Flaw::Store), [(2, Flaw::Foragers)]);
}

#[test]
fn a_member_is_slow_if_both_others_often_wait_for_it_and_not_for_each_other() {
    let late = |ms: [u64; 4]| count_late(&ms.map(Duration::from_millis).into(), healthy(3).unit);
    assert_eq!([late([1, 201, 1, 601]), late([250, 300, 260, 400])], [2, 0]);
    let is_slow = |counts: [[usize; 2]; 2]| {
        let mut evidence = healthy(3);
        for (witness, [first, other]) in (2..).zip(counts) {
            report(&mut evidence, witness).late = [(MemberId(1), first), (MemberId(5 - witness), other)].into();
        }
        evidence.flaws(MemberId(1)).contains(&Flaw::SlowLink)
    };
    assert!(is_slow([[9, 0], [5, 1]]));
    assert!(!is_slow([[9, 0], [0, 0]]), "one link is bad");
    assert!(!is_slow([[9, 4], [9, 3]]), "all links are bad");
}

#[test]
fn delays_on_a_busy_link_are_no_flaw() {
    let mut evidence = healthy(3);
    let own = report(&mut evidence, 1);
    (own.round_trip, own.activity.is_busy, own.activity.foragers) = (Duration::from_secs(2), true, 0);
    own.leads = Some((1, String::new()));
    for peer in [2, 3] {
        report(&mut evidence, peer).failing.insert(Check::Api(MemberId(1)), Duration::from_secs(8));
    }
    assert_eq!(evidence.flaws(MemberId(1)), [].into());
}

#[test]
fn only_a_majority_of_one_release_outvotes_a_digest() {
    let diverged = |digests: &[u8], last_version: &str| {
        let mut evidence = healthy(digests.len() as u64);
        (1..).zip(digests).for_each(|(id, digest)| report(&mut evidence, id).digests.extend([(7, [*digest; 8])]));
        report(&mut evidence, digests.len() as u64).version = last_version.to_owned();
        evidence.voters().filter(|id| evidence.divergence(*id) == Some(7)).map(|id| id.0).collect::<Vec<_>>()
    };
    assert_eq!(diverged(&[9, 1, 1], ""), [1]);
    assert_eq!(diverged(&[9, 9, 1, 1, 1], ""), [1, 2]);
    for (digests, version) in [(&[9, 1, 1][..], "later"), (&[1, 2, 3], ""), (&[1, 2], ""), (&[9, 9, 1, 1], "")] {
        assert!(diverged(digests, version).is_empty(), "{digests:?}");
    }
}

#[test]
fn data_is_set_aside_only_beside_a_sound_majority_with_a_leader() {
    let would_repair = |change: fn(&mut Evidence)| {
        let mut evidence = healthy(3);
        report(&mut evidence, 2).leads = Some((2, String::new()));
        change(&mut evidence);
        evidence.would_repair(MemberId(1))
    };
    assert!(would_repair(|evidence| inflict(evidence, 1, Flaw::LostFiles)));
    assert!(!would_repair(|evidence| inflict(evidence, 3, Flaw::DamagedFiles)));
    assert!(!would_repair(|evidence| report(evidence, 3).allows_repairs = false));
    assert!(!would_repair(|evidence| report(evidence, 2).leads = None));
    assert!(!would_repair(|evidence| drop(evidence.reports.remove(&MemberId(3)))));
}

//! Example and property tests of who campaigns after a leader fails, when, and how often.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use proptest::prelude::*;

use super::election::{Decision, Election, MAX_DEFERRAL, STAGGER, View};
use crate::types::{LogId, Vote, log_id};

const SPACING: Duration = Duration::from_millis(300);
const LEADER: u64 = 1;

fn leader_vote(term: u64) -> Vote {
    Vote::new_committed(term, LEADER)
}

fn at(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

#[expect(clippy::unnecessary_wraps, reason = "it stands for what a member has, which may be nothing")]
fn last(index: u64) -> Option<LogId> {
    Some(log_id(1, index))
}

/// The view of a member whose log ends at `index`, in a cluster of `voters` voters.
fn view(vote: Vote, index: u64, voters: u64) -> View {
    View { vote, last: last(index), voters: vec![(1..=voters).collect()] }
}

fn campaigns(decision: Decision) -> bool {
    matches!(decision, Decision::Campaign(_))
}

#[test]
fn one_failure_report_among_three_voters_starts_no_campaign() {
    let mut election = Election::new(2, SPACING);
    election.record_dead_leader(leader_vote(4));
    assert_eq!(election.evaluate(&view(leader_vote(4), 9, 3), at(0)), Decision::Wait);
    election.record_report(3, leader_vote(4), last(9), at(1));
    assert_eq!(election.evaluate(&view(leader_vote(4), 9, 3), at(1)), Decision::Campaign(2));
}

#[test]
fn reports_of_an_unresponsive_leader_count_only_while_they_are_resent() {
    let mut election = Election::new(2, SPACING);
    election.record_report(3, leader_vote(4), last(9), at(0));
    election.record_silent_leader(leader_vote(4));
    assert_eq!(
        election.evaluate(&view(leader_vote(4), 9, 3), at(100)),
        Decision::Wait,
        "member 3 has stopped repeating it"
    );
    election.record_report(3, leader_vote(4), last(9), at(110));
    assert_eq!(election.evaluate(&view(leader_vote(4), 9, 3), at(110)), Decision::Campaign(2));
}

#[test]
fn a_member_campaigns_only_if_it_detected_the_leaders_failure_itself() {
    let mut election = Election::new(2, SPACING);
    election.record_report(3, leader_vote(4), last(9), at(0));
    election.record_report(4, leader_vote(4), last(9), at(0));
    election.record_report(5, leader_vote(4), last(9), at(0));
    assert_eq!(election.evaluate(&view(leader_vote(4), 9, 5), at(0)), Decision::Wait);
}

#[test]
fn failure_reports_about_different_terms_do_not_form_a_quorum() {
    let mut election = Election::new(2, SPACING);
    election.record_dead_leader(leader_vote(4));
    election.record_report(3, leader_vote(5), last(9), at(0));
    assert_eq!(election.evaluate(&view(leader_vote(4), 9, 3), at(0)), Decision::Wait);
}

#[test]
fn failure_reports_about_an_unelected_candidate_are_ignored() {
    let mut election = Election::new(2, SPACING);
    let candidate = Vote::new(4, LEADER);
    election.record_dead_leader(candidate);
    election.record_report(3, candidate, last(9), at(0));
    assert_eq!(election.evaluate(&view(candidate, 9, 3), at(0)), Decision::Wait);
}

#[test]
fn a_campaign_in_a_joint_configuration_needs_a_quorum_of_failure_reports_from_each_voter_set() {
    let mut election = Election::new(2, SPACING);
    let joint = View { voters: vec![[1, 2, 3].into(), [1, 4, 5].into()], ..view(leader_vote(4), 9, 3) };
    election.record_dead_leader(leader_vote(4));
    election.record_report(3, leader_vote(4), last(9), at(0));
    assert_eq!(election.evaluate(&joint, at(0)), Decision::Wait);
    election.record_report(4, leader_vote(4), last(9), at(1));
    election.record_report(5, leader_vote(4), last(9), at(1));
    assert_eq!(election.evaluate(&joint, at(1)), Decision::Campaign(4));
}

#[test]
fn non_voters_neither_count_towards_the_quorum_nor_campaign() {
    let mut election = Election::new(2, SPACING);
    election.record_dead_leader(leader_vote(4));
    election.record_report(7, leader_vote(4), last(9), at(0));
    assert_eq!(election.evaluate(&view(leader_vote(4), 9, 3), at(0)), Decision::Wait);
    let mut learner = Election::new(7, SPACING);
    learner.record_dead_leader(leader_vote(4));
    learner.record_report(2, leader_vote(4), last(9), at(0));
    learner.record_report(3, leader_vote(4), last(9), at(0));
    assert_eq!(learner.evaluate(&view(leader_vote(4), 9, 3), at(0)), Decision::Wait);
}

#[test]
fn a_member_waits_a_limited_time_for_an_earlier_candidate_that_keeps_reporting() {
    let mut election = Election::new(3, SPACING);
    election.record_dead_leader(leader_vote(4));
    let mut report = |now| {
        election.record_report(2, leader_vote(4), last(9), now);
        election.evaluate(&view(leader_vote(4), 9, 3), now)
    };
    for now in [at(0), at(30), at(60), MAX_DEFERRAL] {
        assert_eq!(report(now), Decision::RecheckAt(now + STAGGER));
    }
    assert_eq!(report(MAX_DEFERRAL + STAGGER), Decision::Campaign(2));
}

#[test]
fn candidates_are_ordered_by_longest_log_then_lowest_id() {
    let logs = [(2, 8), (3, 9), (4, 9), (5, 7)];
    for (member, place) in [(3, 0), (4, 1), (2, 2), (5, 3)] {
        let mut election = Election::new(member, SPACING);
        election.record_dead_leader(leader_vote(4));
        for (other, index) in logs {
            election.record_report(other, leader_vote(4), last(index), at(0));
        }
        let own = logs.iter().find(|(id, _)| *id == member).expect("it is one of them").1;
        let decision = election.evaluate(&view(leader_vote(4), own, 5), at(0));
        let expected = if place == 0 { Decision::Campaign(4) } else { Decision::RecheckAt(STAGGER * place) };
        assert_eq!(decision, expected, "member {member}");
        if place > 0 {
            assert!(campaigns(election.evaluate(&view(leader_vote(4), own, 5), STAGGER * place)), "its turn comes");
        }
    }
}

#[test]
fn a_member_cancels_its_delayed_campaign_when_it_votes_for_another_candidate() {
    let mut election = Election::new(3, SPACING);
    election.record_report(2, leader_vote(4), last(9), at(0));
    election.record_dead_leader(leader_vote(4));
    assert_eq!(election.evaluate(&view(leader_vote(4), 9, 3), at(0)), Decision::RecheckAt(STAGGER));
    let elected = view(Vote::new(5, 2), 9, 3);
    assert_eq!(election.evaluate(&elected, STAGGER), Decision::Wait);
}

#[test]
fn a_withdrawn_failure_report_starts_no_campaign() {
    let mut election = Election::new(2, SPACING);
    election.record_report(3, leader_vote(4), last(9), at(0));
    election.record_dead_leader(leader_vote(4));
    election.withdraw();
    assert_eq!(election.evaluate(&view(leader_vote(4), 9, 3), at(0)), Decision::Wait);
}

#[test]
fn an_expired_failure_report_is_ignored() {
    let mut election = Election::new(2, SPACING);
    election.record_report(3, leader_vote(4), last(9), at(0));
    election.record_dead_leader(leader_vote(4));
    assert_eq!(election.evaluate(&view(leader_vote(4), 9, 3), at(700)), Decision::Wait);
}

#[test]
fn a_member_delays_its_failure_report_if_two_leaders_fail_in_quick_succession() {
    let mut election = Election::new(3, SPACING);
    election.record_dead_leader(leader_vote(4));
    assert_eq!(election.evaluate(&view(leader_vote(4), 9, 3), at(0)), Decision::Wait);
    assert!(election.is_reporting(leader_vote(4)));
    election.record_dead_leader(leader_vote(5));
    assert_eq!(election.evaluate(&view(leader_vote(5), 9, 3), at(10)), Decision::RecheckAt(at(10) + SPACING));
    assert!(!election.is_reporting(leader_vote(5)));
    assert_eq!(election.evaluate(&view(leader_vote(5), 9, 3), at(10) + SPACING), Decision::Wait);
    assert!(election.is_reporting(leader_vote(5)), "it was found, and stays so");
}

#[test]
fn the_failover_rate_limit_starts_at_the_new_leaders_election_not_at_the_previous_report() {
    let mut election = Election::new(3, SPACING);
    election.record_dead_leader(leader_vote(4));
    assert_eq!(election.evaluate(&view(leader_vote(4), 9, 3), at(0)), Decision::Wait);
    let after_expiry = SPACING * 3; // expired on this member, but a peer may still act on the report
    assert_eq!(election.evaluate(&view(leader_vote(4), 9, 3), after_expiry), Decision::Wait);
    election.record_dead_leader(leader_vote(5));
    assert_eq!(
        election.evaluate(&view(leader_vote(5), 9, 3), after_expiry),
        Decision::RecheckAt(after_expiry + SPACING)
    );
}

/// One step of a generated five-member scenario, `wait_ms` after the previous step.
#[derive(Debug, Clone)]
struct Step {
    wait_ms: u64,
    /// The member that detects the leader's crash in this step.
    detector: u64,
    /// The members that receive the reports sent in this step.
    recipients: BTreeSet<u64>,
    /// The last log index of all members in this step.
    index: u64,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let one = (0..150_u64, 1..=5_u64, prop::collection::btree_set(1..=5_u64, 0..=5), 0..4_u64);
    let one = one.prop_map(|(wait_ms, detector, recipients, index)| Step { wait_ms, detector, recipients, index });
    prop::collection::vec(one, 1..80)
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    /// Whichever members detect failures and whichever reports are lost, each campaign has reports from a quorum, and
    /// campaigns against successive leaders are at least `SPACING` apart.
    #[test]
    fn campaigns_need_a_quorum_of_failure_reports_and_are_rate_limited(steps in steps()) {
        let mut members: BTreeMap<u64, Election> = (1..=5).map(|id| (id, Election::new(id, SPACING))).collect();
        let (mut now, mut vote) = (at(0), leader_vote(1));
        let mut current: BTreeMap<u64, BTreeSet<u64>> = BTreeMap::new();
        let mut last_election_at: Option<Duration> = None;
        for Step { wait_ms, detector, recipients, index } in steps {
            now += at(wait_ms);
            members.get_mut(&detector).expect("it is one of five").record_dead_leader(vote);
            let mut elected = None;
            for id in 1..=5 {
                let own = view(vote, index, 5);
                let election = members.get_mut(&id).expect("it is one of five");
                let decision = election.evaluate(&own, now);
                let is_reporting = election.is_reporting(vote);
                if is_reporting {
                    current.entry(vote.leader_id.term).or_default().insert(id);
                    for other in recipients.iter().filter(|other| **other != id) {
                        members.get_mut(other).expect("it is one of five").record_report(id, vote, own.last, now);
                    }
                }
                if campaigns(decision) && elected.is_none() {
                    let behind = &current[&vote.leader_id.term];
                    prop_assert!(behind.len() >= 3 && behind.contains(&id), "{behind:?}");
                    prop_assert!(
                        last_election_at.is_none_or(|previous| now >= previous + SPACING),
                        "{last_election_at:?} {now:?}"
                    );
                    elected = Some(id);
                }
            }
            if let Some(id) = elected {
                last_election_at = Some(now);
                vote = Vote::new_committed(vote.leader_id.term + 1, id);
            }
        }
    }

    /// If all survivors have all reports, a member with the longest log campaigns at once, and no two members campaign
    /// at the same time.
    #[test]
    fn members_with_the_same_failure_reports_campaign_at_staggered_times(logs in prop::collection::vec(0..4_u64, 2..=4)) {
        let voters = logs.len() as u64 + 1;
        let survivors: Vec<(u64, u64)> = (2..).zip(logs).collect();
        let mut turns = BTreeMap::new();
        for (member, own) in &survivors {
            let mut election = Election::new(*member, SPACING);
            election.record_dead_leader(leader_vote(4));
            for (other, index) in &survivors {
                election.record_report(*other, leader_vote(4), last(*index), at(0));
            }
            let step = match election.evaluate(&view(leader_vote(4), *own, voters), at(0)) {
                Decision::Campaign(_) => at(0),
                Decision::RecheckAt(due) => due,
                Decision::Wait => return Err(TestCaseError::fail("all of them are a quorum")),
            };
            prop_assert_eq!(turns.insert(step, *own), None, "two campaign at the same moment");
        }
        let (first, longest) = turns.first_key_value().expect("there are survivors");
        prop_assert_eq!(*first, at(0));
        prop_assert!(turns.values().all(|index| index <= longest));
    }
}

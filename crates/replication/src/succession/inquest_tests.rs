//! Example and property tests of who campaigns after a leader fails, when, and how often.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use proptest::prelude::*;

use super::inquest::{Inquest, STAGGER, Verdict, View};
use crate::types::{LogId, Vote, log_id};

const SPACING: Duration = Duration::from_millis(300);
const LEADER: u64 = 1;

fn led(term: u64) -> Vote {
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

fn campaigns(verdict: Verdict) -> bool {
    matches!(verdict, Verdict::Campaign(_))
}

#[test]
fn one_failure_report_among_three_voters_starts_no_campaign() {
    let mut inquest = Inquest::new(2, SPACING);
    inquest.find(led(4));
    assert_eq!(inquest.judge(&view(led(4), 9, 3), at(0)), Verdict::Open);
    inquest.hear(3, led(4), last(9), at(1));
    assert_eq!(inquest.judge(&view(led(4), 9, 3), at(1)), Verdict::Campaign(2));
}

#[test]
fn silence_reports_form_a_quorum_only_while_they_are_repeated() {
    let mut inquest = Inquest::new(2, SPACING);
    inquest.hear(3, led(4), last(9), at(0));
    inquest.find_silent(led(4));
    assert_eq!(inquest.judge(&view(led(4), 9, 3), at(100)), Verdict::Open, "member 3 has stopped repeating it");
    inquest.hear(3, led(4), last(9), at(110));
    assert_eq!(inquest.judge(&view(led(4), 9, 3), at(110)), Verdict::Campaign(2));
}

#[test]
fn a_member_does_not_campaign_on_others_reports_alone() {
    let mut inquest = Inquest::new(2, SPACING);
    inquest.hear(3, led(4), last(9), at(0));
    inquest.hear(4, led(4), last(9), at(0));
    inquest.hear(5, led(4), last(9), at(0));
    assert_eq!(inquest.judge(&view(led(4), 9, 5), at(0)), Verdict::Open);
}

#[test]
fn reports_about_different_terms_do_not_form_a_quorum() {
    let mut inquest = Inquest::new(2, SPACING);
    inquest.find(led(4));
    inquest.hear(3, led(5), last(9), at(0));
    assert_eq!(inquest.judge(&view(led(4), 9, 3), at(0)), Verdict::Open);
}

#[test]
fn reports_about_an_unelected_candidate_are_ignored() {
    let mut inquest = Inquest::new(2, SPACING);
    let candidate = Vote::new(4, LEADER);
    inquest.find(candidate);
    inquest.hear(3, candidate, last(9), at(0));
    assert_eq!(inquest.judge(&view(candidate, 9, 3), at(0)), Verdict::Open);
}

#[test]
fn a_joint_configuration_needs_a_quorum_of_reports_in_both_halves() {
    let mut inquest = Inquest::new(2, SPACING);
    let joint = View { voters: vec![[1, 2, 3].into(), [1, 4, 5].into()], ..view(led(4), 9, 3) };
    inquest.find(led(4));
    inquest.hear(3, led(4), last(9), at(0));
    assert_eq!(inquest.judge(&joint, at(0)), Verdict::Open);
    inquest.hear(4, led(4), last(9), at(1));
    inquest.hear(5, led(4), last(9), at(1));
    assert_eq!(inquest.judge(&joint, at(1)), Verdict::Campaign(4));
}

#[test]
fn non_voters_neither_count_towards_the_quorum_nor_campaign() {
    let mut inquest = Inquest::new(2, SPACING);
    inquest.find(led(4));
    inquest.hear(7, led(4), last(9), at(0));
    assert_eq!(inquest.judge(&view(led(4), 9, 3), at(0)), Verdict::Open);
    let mut learner = Inquest::new(7, SPACING);
    learner.find(led(4));
    learner.hear(2, led(4), last(9), at(0));
    learner.hear(3, led(4), last(9), at(0));
    assert_eq!(learner.judge(&view(led(4), 9, 3), at(0)), Verdict::Open);
}

#[test]
fn candidates_are_ordered_by_longest_log_then_lowest_id() {
    let logs = [(2, 8), (3, 9), (4, 9), (5, 7)];
    for (member, place) in [(3, 0), (4, 1), (2, 2), (5, 3)] {
        let mut inquest = Inquest::new(member, SPACING);
        inquest.find(led(4));
        for (other, index) in logs {
            inquest.hear(other, led(4), last(index), at(0));
        }
        let own = logs.iter().find(|(id, _)| *id == member).expect("it is one of them").1;
        let verdict = inquest.judge(&view(led(4), own, 5), at(0));
        let expected = if place == 0 { Verdict::Campaign(4) } else { Verdict::LookAgainAt(STAGGER * place) };
        assert_eq!(verdict, expected, "member {member}");
        if place > 0 {
            assert!(campaigns(inquest.judge(&view(led(4), own, 5), STAGGER * place)), "its turn comes");
        }
    }
}

#[test]
fn a_waiting_member_does_not_campaign_once_the_vote_has_changed() {
    let mut inquest = Inquest::new(3, SPACING);
    inquest.hear(2, led(4), last(9), at(0));
    inquest.find(led(4));
    assert_eq!(inquest.judge(&view(led(4), 9, 3), at(0)), Verdict::LookAgainAt(STAGGER));
    let elected = view(Vote::new(5, 2), 9, 3);
    assert_eq!(inquest.judge(&elected, STAGGER), Verdict::Open);
}

#[test]
fn a_withdrawn_report_starts_no_campaign() {
    let mut inquest = Inquest::new(2, SPACING);
    inquest.hear(3, led(4), last(9), at(0));
    inquest.find(led(4));
    inquest.withdraw();
    assert_eq!(inquest.judge(&view(led(4), 9, 3), at(0)), Verdict::Open);
}

#[test]
fn an_expired_report_is_ignored() {
    let mut inquest = Inquest::new(2, SPACING);
    inquest.hear(3, led(4), last(9), at(0));
    inquest.find(led(4));
    assert_eq!(inquest.judge(&view(led(4), 9, 3), at(700)), Verdict::Open);
}

#[test]
fn reporting_a_second_leader_is_rate_limited() {
    let mut inquest = Inquest::new(3, SPACING);
    inquest.find(led(4));
    assert_eq!(inquest.judge(&view(led(4), 9, 3), at(0)), Verdict::Open);
    assert!(inquest.states(led(4)));
    inquest.find(led(5));
    assert_eq!(inquest.judge(&view(led(5), 9, 3), at(10)), Verdict::LookAgainAt(at(10) + SPACING));
    assert!(!inquest.states(led(5)));
    assert_eq!(inquest.judge(&view(led(5), 9, 3), at(10) + SPACING), Verdict::Open);
    assert!(inquest.states(led(5)), "it was found, and stays so");
}

#[test]
fn the_rate_limit_counts_from_the_election_not_from_the_earlier_report() {
    let mut inquest = Inquest::new(3, SPACING);
    inquest.find(led(4));
    assert_eq!(inquest.judge(&view(led(4), 9, 3), at(0)), Verdict::Open);
    let forgotten = SPACING * 3; // expired here, but a peer that received it later may campaign now
    assert_eq!(inquest.judge(&view(led(4), 9, 3), forgotten), Verdict::Open);
    inquest.find(led(5));
    assert_eq!(inquest.judge(&view(led(5), 9, 3), forgotten), Verdict::LookAgainAt(forgotten + SPACING));
}

/// One step in a cluster of five, `wait_ms` after the previous step.
#[derive(Debug, Clone)]
struct Happening {
    wait_ms: u64,
    /// The member that finds the leader dead.
    finds: u64,
    /// The members that receive the reports sent in this step.
    reached: BTreeSet<u64>,
    /// The last log index of all members in this step.
    index: u64,
}

fn happenings() -> impl Strategy<Value = Vec<Happening>> {
    let one = (0..150_u64, 1..=5_u64, prop::collection::btree_set(1..=5_u64, 0..=5), 0..4_u64);
    let one = one.prop_map(|(wait_ms, finds, reached, index)| Happening { wait_ms, finds, reached, index });
    prop::collection::vec(one, 1..80)
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    /// For any findings and any loss of reports, a campaign is backed by a quorum's reports, and campaigns against
    /// successive leaders are at least `SPACING` apart.
    #[test]
    fn campaigns_need_a_quorum_of_reports_and_are_rate_limited(happenings in happenings()) {
        let mut members: BTreeMap<u64, Inquest> = (1..=5).map(|id| (id, Inquest::new(id, SPACING))).collect();
        let (mut now, mut vote) = (at(0), led(1));
        let mut stated: BTreeMap<u64, BTreeSet<u64>> = BTreeMap::new();
        let mut last_held: Option<Duration> = None;
        for Happening { wait_ms, finds, reached, index } in happenings {
            now += at(wait_ms);
            members.get_mut(&finds).expect("it is one of five").find(vote);
            let mut elected = None;
            for id in 1..=5 {
                let own = view(vote, index, 5);
                let inquest = members.get_mut(&id).expect("it is one of five");
                let verdict = inquest.judge(&own, now);
                let states = inquest.states(vote);
                if states {
                    stated.entry(vote.leader_id.term).or_default().insert(id);
                    for other in reached.iter().filter(|other| **other != id) {
                        members.get_mut(other).expect("it is one of five").hear(id, vote, own.last, now);
                    }
                }
                if campaigns(verdict) && elected.is_none() {
                    let behind = &stated[&vote.leader_id.term];
                    prop_assert!(behind.len() >= 3 && behind.contains(&id), "{behind:?}");
                    prop_assert!(last_held.is_none_or(|held| now >= held + SPACING), "{last_held:?} {now:?}");
                    elected = Some(id);
                }
            }
            if let Some(id) = elected {
                last_held = Some(now);
                vote = Vote::new_committed(vote.leader_id.term + 1, id);
            }
        }
    }

    /// If all survivors have all reports, one with the longest log campaigns at once, and no two campaign at the same
    /// time.
    #[test]
    fn members_with_the_same_reports_campaign_in_turn(logs in prop::collection::vec(0..4_u64, 2..=4)) {
        let voters = logs.len() as u64 + 1;
        let survivors: Vec<(u64, u64)> = (2..).zip(logs).collect();
        let mut turns = BTreeMap::new();
        for (member, own) in &survivors {
            let mut inquest = Inquest::new(*member, SPACING);
            inquest.find(led(4));
            for (other, index) in &survivors {
                inquest.hear(*other, led(4), last(*index), at(0));
            }
            let turn = match inquest.judge(&view(led(4), *own, voters), at(0)) {
                Verdict::Campaign(_) => at(0),
                Verdict::LookAgainAt(due) => due,
                Verdict::Open => return Err(TestCaseError::fail("all of them are a quorum")),
            };
            prop_assert_eq!(turns.insert(turn, *own), None, "two campaign at the same moment");
        }
        let (first, longest) = turns.first_key_value().expect("there are survivors");
        prop_assert_eq!(*first, at(0));
        prop_assert!(turns.values().all(|index| index <= longest));
    }
}

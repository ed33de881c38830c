//! Tests each alarm rule at its thresholds.

use std::time::Duration;

use antfarm_model::MemberId;
use serde_json::json;

use super::peers::Peer;
use super::rules::{Observations, evaluate};
use super::store::Affected;
use crate::peers::Report;

/// Applies `change` to the observations of a healthy queen 1 of three, and checks the resulting alarms. Each is written
/// as `name member`, followed by `!` if critical.
#[track_caller]
fn check(change: impl FnOnce(&mut Observations), expected: &[&str]) {
    let peers = [2, 3].map(|id| (MemberId(id), Peer::default())).into();
    let mut observed = Observations { member: 1, peers, ..Observations::default() };
    change(&mut observed);
    let shown = evaluate(&observed)
        .into_iter()
        .map(|alarm| format!("{} {}{}", alarm.name, alarm.member.unwrap_or(0), if alarm.critical { "!" } else { "" }));
    assert_eq!(shown.collect::<Vec<_>>(), expected);
}

fn peer(observed: &mut Observations, id: u64) -> &mut Peer {
    observed.peers.entry(MemberId(id)).or_default()
}

fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

#[test]
fn a_long_commit_stall_raises_an_alarm_but_a_short_election_or_a_draining_backlog_does_not() {
    check(|observed| (observed.leaderless_for, observed.pending_entries) = (secs(4), 10_000), &[]);
    check(|observed| (observed.leaderless_for, observed.expected_delay) = (secs(15), secs(10)), &[]);
    check(|observed| observed.leaderless_for = secs(5), &["commit_stalled 1!"]);
    check(|observed| observed.pending_for = secs(5), &["commit_stalled 1!"]);
}

#[test]
fn the_peer_unreachable_alarm_is_raised_if_the_http_or_raft_address_does_not_respond() {
    check(|observed| peer(observed, 2).silent_for = secs(4), &[]);
    check(|observed| peer(observed, 2).silent_for = secs(5), &["peer_unreachable 2!"]);
    check(|observed| observed.raft_silent_for = [(MemberId(3), secs(5))].into(), &["peer_unreachable 3!"]);
}

#[test]
fn a_slow_disk_is_a_warning_and_a_hung_one_is_critical() {
    check(|observed| (observed.syncs, observed.sync_time) = (1, secs(1)), &[]);
    check(|observed| (observed.syncs, observed.sync_time) = (5, secs(1)), &[]);
    check(|observed| (observed.syncs, observed.sync_time) = (4, secs(1)), &["slow_disk 1"]);
    check(|observed| observed.disk_stalled_for = secs(3), &["slow_disk 1!"]);
}

#[test]
fn the_clock_skew_alarm_is_raised_for_the_member_whose_clock_differs_from_the_median() {
    let clocks = |skews: [i64; 2], skew_error_ms| {
        move |observed: &mut Observations| {
            for (id, skew_ms) in (2..).zip(skews) {
                let status = json!({"id": id, "term": 1, "last_log_index": 0, "commit_index": 0, "applied_index": 0, "wall_ms": 0});
                let status = serde_json::from_value(status).expect("the status of a 0.1.0 queen parses");
                peer(observed, id).report = Some(Report { status, skew_ms, skew_error_ms });
            }
        }
    };
    check(clocks([3, -1_400], 1), &["clock_skew 3"]);
    check(clocks([1_400, 1_410], 1), &["clock_skew 1"]);
    check(clocks([3, -1_400], 500), &[]);
}

#[test]
fn the_member_whose_state_digest_differs_from_the_majority_gets_an_alarm() {
    check(|observed| peer(observed, 3).differs_at = Some(7), &["digests_differ 3!"]);
    check(|observed| observed.peers.values_mut().for_each(|peer| peer.differs_at = Some(7)), &["digests_differ 1!"]);
}

#[test]
fn differing_settings_are_a_warning_and_a_regressed_log_is_critical_until_repaired() {
    check(
        |observed| observed.setting_differences = vec!["lease.ttl is 1s instead of 2s".into()],
        &["settings_differ 1"],
    );
    let regressed = |repaired| vec![(MemberId(2), repaired)];
    check(|observed| observed.regressed = regressed(false), &["log_regressed 2!"]);
    check(|observed| observed.regressed = regressed(true), &["log_regressed 2"]);
}

#[test]
fn an_alarm_is_raised_30_days_before_a_certificate_expires_or_after_two_thirds_of_a_short_lifetime() {
    let on_day = |day: i64, lifetimes: &'static [i64]| {
        move |observed: &mut Observations| {
            let validity = |days: &i64| antfarm_tls::Validity { not_before: 0, not_after: days * 86_400 };
            observed.certificates = lifetimes.iter().map(|days| (String::new(), validity(days))).collect();
            observed.now = day * 86_400;
        }
    };
    check(on_day(335, &[3_650, 365]), &[]);
    check(on_day(336, &[3_650, 365]), &["certificate_expiring 1"]);
    check(on_day(363, &[370, 365]), &["certificate_expiring 1!"]);
    check(on_day(20, &[30]), &[]);
    check(on_day(21, &[30]), &["certificate_expiring 1"]);
}

#[test]
fn lasting_store_errors_are_a_warning_and_critical_if_they_delay_a_transfer() {
    let own = |seconds| {
        move |observed: &mut Observations| {
            (observed.store.error, observed.store.error_for) = (Some("refused".into()), secs(seconds));
        }
    };
    check(own(2), &[]);
    check(own(3), &["store_unreachable 1"]);
    let foragers = |seconds, is_delayed: bool| {
        move |observed: &mut Observations| {
            let affected = || Affected { count: 1, first: "forager f: refused".into() };
            observed.store.foragers.unreachable = Some(affected());
            observed.store.foragers.delayed = is_delayed.then(affected);
            observed.store.forager_errors_for = secs(seconds);
        }
    };
    check(foragers(2, true), &[]);
    check(foragers(3, false), &["store_unreachable 0"]);
    check(foragers(3, true), &["store_unreachable 0!"]);
}

#[test]
fn a_repair_and_a_lasting_fall_to_two_voters_leave_warnings() {
    check(
        |observed| observed.lost_data.repaired = Some((antfarm_model::WallTime(1), MemberId(1))),
        &["queen_repaired 1"],
    );
    check(|observed| observed.lost_data.two_voters_for = secs(9), &[]);
    check(|observed| observed.lost_data.two_voters_for = secs(10), &["two_voters 0"]);
}

#[test]
fn idempotency_keys_raise_a_warning_before_their_table_is_full() {
    let raised = |keys| {
        let mut observed = Observations::default();
        observed.work.keys = keys;
        evaluate(&observed).iter().any(|alarm| alarm.name == "too_many_keys")
    };
    assert_eq!([80_000, 80_001].map(raised), [false, true]);
}

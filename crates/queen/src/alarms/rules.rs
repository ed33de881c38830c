//! The alarm rules, as a pure function of one queen's observations.

use std::collections::BTreeMap;
use std::time::Duration;

use antfarm_api::AlarmName;
use antfarm_api::views::{Alarm, Resources};
use antfarm_model::{MemberId, WallTime};
use antfarm_scheduler::Request;
use antfarm_tls::Validity;

use super::archive::{ArchiveObservations, archive_stalled};
use super::backup::backup_overdue;
use super::health::{
    HealthObservations, dns_failing, flaws, foragers_missing, foragers_relayed, leader_replaced, snapshot_rewritten,
};
use super::lost_data::{LostData, queen_repaired, refused_by_foragers, repair_pending, two_voters};
use super::peers::Peer;
use super::store::{StoreObservations, store_mismatch, store_unreachable};
use super::work::WorkScan;
use crate::capacity::watermarks::{Demand, Pressure, disk_pressure, format_size, headroom, memory_pressure};
use crate::capacity::{DISK_REMEDY, MEMORY_REMEDY};

pub(super) const UNREACHABLE_AFTER: Duration = Duration::from_secs(5);
const STALLED_AFTER: Duration = Duration::from_secs(5);
const DISK_STALLED_AFTER: Duration = Duration::from_secs(3);
const UNASSIGNED_AFTER: Duration = Duration::from_secs(10);
const SLOW_SYNC: Duration = Duration::from_millis(200);
const MAX_SKEW_MS: u64 = 1_000;
const EXPIRY_NOTICE_SECONDS: i64 = 30 * 86_400;

/// The minimum number of recent fsyncs for a meaningful average.
const MIN_SYNCS: u32 = 3;

/// Everything that the alarms depend on. The default is a healthy queen.
#[derive(Debug, Default)]
pub(super) struct Observations {
    pub(super) member: u64,
    /// The longest election timeout plus the measured time of a commit.
    pub(super) expected_delay: Duration,
    pub(super) leaderless_for: Duration,
    /// Entries in this queen's log or the leader's that this queen has not applied.
    pub(super) pending_entries: u64,
    /// How long entries have been pending without any being applied.
    pub(super) pending_for: Duration,
    pub(super) peers: BTreeMap<MemberId, Peer>,
    /// On the leader: the time since each member answered a Raft heartbeat.
    pub(super) raft_silent_for: BTreeMap<MemberId, Duration>,
    /// On the leader: the members that lost acknowledged entries, and whether their logs have been repaired.
    pub(super) regressed: Vec<(MemberId, bool)>,
    /// The number of recent syncs.
    pub(super) syncs: u32,
    /// The total duration of the recent syncs.
    pub(super) sync_time: Duration,
    pub(super) disk_stalled_for: Duration,
    pub(super) resources: Resources,
    pub(super) state_bytes: u64,
    /// The size and id of the largest graph, if it is a cause of a shortage.
    pub(super) largest_graph: Option<(u64, antfarm_model::Name)>,
    pub(super) setting_differences: Vec<String>,
    /// The settings in this queen's configuration file that are ignored because the cluster is at feature level 1.
    pub(super) inactive_settings: Vec<&'static str>,
    pub(super) work: WorkScan,
    /// Why notifications are not delivered.
    pub(super) notify_problems: Vec<String>,
    pub(super) lost_data: LostData,
    pub(super) health: HealthObservations,
    pub(super) store: StoreObservations,
    pub(super) archive: ArchiveObservations,
    /// The certificates of this queen, its CA and its foragers, each with a description.
    pub(super) certificates: Vec<(String, Validity)>,
    /// The current time in Unix seconds.
    pub(super) now: i64,
}

pub(super) fn evaluate(observed: &Observations) -> Vec<Alarm> {
    let single = [
        commit_stalled,
        slow_disk,
        low_disk,
        quota,
        settings_differ,
        work_unassigned,
        decision_needed,
        forager_quarantined,
        forager_disk_full,
        too_many_keys,
        leader_replaced,
        foragers_missing,
        foragers_relayed,
        snapshot_rewritten,
        dns_failing,
        queen_repaired,
        two_voters,
        notify_failing,
    ];
    let per_member = [
        flaws,
        peer_unreachable,
        clock_skew,
        digests_differ,
        log_regressed,
        certificate_expiring,
        store_unreachable,
        store_mismatch,
        archive_stalled,
        repair_pending,
        refused_by_foragers,
        backup_overdue,
    ];
    single.iter().filter_map(|rule| rule(observed)).chain(per_member.iter().flat_map(|rule| rule(observed))).collect()
}

fn commit_stalled(observed: &Observations) -> Option<Alarm> {
    let (member, limit) = (observed.member, STALLED_AFTER.max(2 * observed.expected_delay));
    let message = if observed.leaderless_for >= limit {
        format!(
            "queen {member} has had no working leader for {} s; check that a majority of the queens runs and is connected",
            observed.leaderless_for.as_secs()
        )
    } else if observed.pending_for >= limit {
        format!(
            "queen {member} has applied no entry for {} s, with {} pending; check the queens' disks, links and logs",
            observed.pending_for.as_secs(),
            observed.pending_entries
        )
    } else {
        return None;
    };
    Some(critical(AlarmName::CommitStalled, member, message))
}

fn notify_failing(Observations { member, notify_problems, .. }: &Observations) -> Option<Alarm> {
    (!notify_problems.is_empty()).then(|| warning(AlarmName::NotifyFailing, Some(*member), notify_problems.join("; ")))
}

fn peer_unreachable(observed: &Observations) -> Vec<Alarm> {
    let raft_limit = UNREACHABLE_AFTER.max(2 * observed.expected_delay);
    let alarm = |(id, peer): (&MemberId, &Peer)| {
        // A queen without files refuses entries on purpose, and has an alarm of its own.
        let raft = observed.raft_silent_for.get(id).is_some_and(|silent| *silent >= raft_limit)
            && !observed.health.has_lost_files(*id);
        let address = match (peer.silent_for >= UNREACHABLE_AFTER, raft) {
            (true, true) => "HTTP and Raft addresses",
            (true, false) => "HTTP address",
            (false, true) => "Raft address",
            (false, false) => return None,
        };
        let message = format!(
            "queen {id} does not respond to queen {} at its {address}; start it, check both logs for a refused \
             certificate or another cluster, repair the network, or replace it",
            observed.member
        );
        Some(critical(AlarmName::PeerUnreachable, id.0, message))
    };
    observed.peers.iter().filter_map(alarm).collect()
}

fn slow_disk(observed: &Observations) -> Option<Alarm> {
    let member = observed.member;
    if observed.disk_stalled_for >= DISK_STALLED_AFTER {
        let seconds = observed.disk_stalled_for.as_secs();
        let message = format!("queen {member} has been waiting for an fsync for {seconds} s; check its disk");
        return Some(critical(AlarmName::SlowDisk, member, message));
    }
    (observed.syncs >= MIN_SYNCS && observed.sync_time / observed.syncs > SLOW_SYNC).then(|| {
        let mean = (observed.sync_time / observed.syncs).as_millis();
        let message = format!("fsync takes {mean} ms on queen {member}; move its data to a faster or less busy disk");
        warning(AlarmName::SlowDisk, Some(member), message)
    })
}

fn forager_quarantined(observed: &Observations) -> Option<Alarm> {
    let (count, first) = observed.work.quarantined.as_ref()?;
    let others = if *count > 1 { format!(" ({count} foragers have a quarantine)") } else { String::new() };
    let message = format!("forager {first}{others}; remove the cause, then run `antfarm forager undrain NAME`");
    Some(warning(AlarmName::ForagerQuarantined, None, message))
}

fn forager_disk_full(observed: &Observations) -> Option<Alarm> {
    let (first, count) = (observed.work.full_disks.first()?, observed.work.full_disks.len());
    let others = if count > 1 { format!(" ({count} foragers have a full disk)") } else { String::new() };
    let message = format!("forager {first} takes no work, because its disk is full{others}; free some space there");
    Some(warning(AlarmName::ForagerDiskFull, None, message))
}

fn too_many_keys(observed: &Observations) -> Option<Alarm> {
    let (keys, limit) = (observed.work.keys, Request::MAX_KEYED);
    (keys > limit - limit / 5).then(|| {
        let message = format!(
            "the cluster remembers {keys} idempotency keys of callers, and refuses new ones at {limit}; each stays for {}, \
             so send fewer requests with your own Idempotency-Key",
            Request::KEYED_FOR
        );
        warning(AlarmName::TooManyKeys, None, message)
    })
}

fn low_disk(observed: &Observations) -> Option<Alarm> {
    let (member, demand) = (observed.member, Demand { state_bytes: observed.state_bytes, log_bytes: 0 });
    let (critical, effect) = effect(disk_pressure(&observed.resources, demand))?;
    let message = format!(
        "queen {member} has {} of disk left besides room for a snapshot, and storage.min_free is {}: {effect}; {DISK_REMEDY}",
        format_size(headroom(&observed.resources, demand)?),
        format_size(observed.resources.min_free_bytes)
    );
    Some(Alarm { critical, ..warning(AlarmName::LowDisk, Some(member), message) })
}

fn quota(observed: &Observations) -> Option<Alarm> {
    let (member, demand) = (observed.member, Demand { state_bytes: observed.state_bytes, log_bytes: 0 });
    let (critical, effect) = effect(memory_pressure(&observed.resources, demand))?;
    let largest =
        observed.largest_graph.as_ref().map(|(bytes, id)| format!(", and graph {id} takes {}", format_size(*bytes)));
    let is_reserve_open =
        largest.is_some() && memory_pressure(&observed.resources, demand) == Pressure::RefuseSubmissions;
    let effect = if is_reserve_open { "large graphs are held or refused" } else { effect };
    let largest = largest.unwrap_or_default();
    let message = format!(
        "the state takes {} of the {} allowed on queen {member}{largest}: {effect}; {MEMORY_REMEDY}",
        format_size(observed.state_bytes),
        format_size(observed.resources.state_limit_bytes?)
    );
    Some(Alarm { critical, ..warning(AlarmName::Quota, Some(member), message) })
}

/// Whether a pressure level makes its alarm critical, and a description of the effect on users.
fn effect(pressure: Pressure) -> Option<(bool, &'static str)> {
    match pressure {
        Pressure::Normal => None,
        Pressure::Warn => Some((false, "graphs that do not fit are refused")),
        Pressure::RefuseSubmissions => Some((true, "all new graphs are refused")),
        Pressure::HoldAssignments => Some((true, "all new graphs are refused and no work is assigned")),
    }
}

/// Raises an alarm for each member whose clock is too far from the median, allowing for measurement error.
fn clock_skew(observed: &Observations) -> Vec<Alarm> {
    let reports = observed.peers.values().filter_map(|peer| peer.report.as_ref());
    let mut clocks: Vec<_> = reports.map(|report| (report.skew_ms, report.skew_error_ms, report.status.id)).collect();
    clocks.push((0, 0, observed.member));
    clocks.sort_unstable();
    let (median, median_error, reference) = clocks[(clocks.len() - 1) / 2];
    clocks.retain(|(skew, error, _)| skew.abs_diff(median) > MAX_SKEW_MS + error + median_error);
    let alarm = |(skew, _, member): (i64, u64, u64)| {
        let (offset, direction) = (skew.abs_diff(median), if skew > median { "ahead of" } else { "behind" });
        let message = format!(
            "the clock of queen {member} is {offset} ms {direction} queen {reference}; synchronize it with NTP"
        );
        warning(AlarmName::ClockSkew, Some(member), message)
    };
    clocks.into_iter().map(alarm).collect()
}

fn settings_differ(observed: &Observations) -> Option<Alarm> {
    if observed.setting_differences.is_empty() && !observed.inactive_settings.is_empty() {
        let (member, settings) = (observed.member, observed.inactive_settings.join(" and "));
        let message = format!(
            "queen {member} ignores {settings} at feature level 1; install the new version on every queen, then run \
             `antfarm cluster upgrade`"
        );
        return Some(warning(AlarmName::SettingsDiffer, Some(member), message));
    }
    (!observed.setting_differences.is_empty()).then(|| {
        let (member, differences) = (observed.member, observed.setting_differences.join(", "));
        let message =
            format!("on queen {member}, {differences}; give all queens the same values and restart them in turn");
        warning(AlarmName::SettingsDiffer, Some(member), message)
    })
}

/// Raises an alarm about this queen if its digest differs from those of a majority. Otherwise raises one about each
/// peer whose digest differs from this queen's.
fn digests_differ(observed: &Observations) -> Vec<Alarm> {
    let alarm = |member: u64, other: u64, index: u64| {
        let message = format!(
            "the state of queen {member} differs from that of queen {other} at log index {index}; stop the queen that \
             disagrees with the majority, keep its data for a bug report, and replace it"
        );
        critical(AlarmName::DigestsDiffer, member, message)
    };
    if observed.health.knows_diverged_member() {
        return Vec::new(); // `flaws` names it
    }
    let others: Vec<_> = observed.peers.iter().filter_map(|(id, peer)| Some((id.0, peer.differs_at?))).collect();
    match others.first() {
        Some(&(other, index)) if 2 * others.len() > observed.peers.len() + 1 => {
            vec![alarm(observed.member, other, index)]
        }
        Some(_) | None => others.into_iter().map(|(other, index)| alarm(other, observed.member, index)).collect(),
    }
}

fn log_regressed(observed: &Observations) -> Vec<Alarm> {
    let alarm = |&(member, repaired): &(MemberId, bool)| {
        let repair = if repaired { "has resent" } else { "is resending" };
        let message = format!(
            "queen {member} lost acknowledged log entries, and the leader {repair} them; check its \
             disk, and never start a queen from a copy of its data"
        );
        Alarm { critical: !repaired, ..warning(AlarmName::LogRegressed, Some(member.0), message) }
    };
    observed.regressed.iter().map(alarm).collect()
}

/// Warns 30 days before a certificate expires, or a third of its lifetime before if that is shorter. The alarm is
/// critical in the last tenth of this notice period.
fn certificate_expiring(observed: &Observations) -> Vec<Alarm> {
    let alarm = |(what, validity): &(String, Validity)| {
        let notice = EXPIRY_NOTICE_SECONDS.min((validity.not_after - validity.not_before) / 3);
        let left = validity.not_after - observed.now;
        let at = WallTime(u64::try_from(validity.not_after).unwrap_or(0).saturating_mul(1_000));
        let verb = if left < 0 { "expired" } else { "expires" };
        let message = format!("{what} {verb} at {at}; renew it with `antfarm pki`, and copy the files to the host");
        let alarm = warning(AlarmName::CertificateExpiring, Some(observed.member), message);
        (left < notice).then_some((validity.not_after, Alarm { critical: left < notice / 10, ..alarm }))
    };
    let first = observed.certificates.iter().filter_map(alarm).min_by_key(|(not_after, _)| *not_after);
    first.map(|(_, alarm)| alarm).into_iter().collect()
}

fn work_unassigned(observed: &Observations) -> Option<Alarm> {
    let (waited, explanation) = observed.work.unassigned.values().find(|(waited, _)| *waited >= UNASSIGNED_AFTER)?;
    let (path, seconds) = (&explanation.path, waited.as_secs());
    let message = format!(
        "{path} has been ready for {seconds} s while foragers have free slots; `antfarm node explain {path}` shows why"
    );
    Some(warning(AlarmName::WorkUnassigned, None, message))
}

fn decision_needed(observed: &Observations) -> Option<Alarm> {
    let (count, graph) = observed.work.undecided.as_ref()?;
    let message = format!(
        "instances with an unknown outcome: {count}; see `antfarm graph show {graph}`, then run `antfarm node decide`"
    );
    Some(warning(AlarmName::DecisionNeeded, None, message))
}

pub(super) fn warning(name: AlarmName, member: Option<u64>, message: String) -> Alarm {
    Alarm { name: name.into(), member, critical: false, message }
}

pub(super) fn critical(name: AlarmName, member: u64, message: String) -> Alarm {
    Alarm { critical: true, ..warning(name, Some(member), message) }
}

//! The alarms about queens that only half work.

use std::collections::BTreeMap;
use std::time::Duration;

use antfarm_api::AlarmName;
use antfarm_api::views::Alarm;
use antfarm_model::MemberId;
use antfarm_replication::ReplicaStatus;
use antfarm_replication::health::{Assessment, Flaw, MemberHealth};

use super::lost_data::REMINDER_LIFETIME;
use super::monitor::tick_while;
use super::rules::{Observations, critical, warning};
use crate::shared::Shared;

const REPLACE: &str =
    "With `repair.enabled` and a healthy majority it repairs itself, at most once an hour; otherwise replace it";

/// How long a queen may have fewer foragers than all others. It exceeds the longest pause between two connections.
const MISSING_FORAGERS_LIMIT: Duration = Duration::from_secs(12);

#[derive(Debug, Default)]
pub(super) struct HealthObservations {
    pub(super) assessment: Assessment,
    /// The details of this queen's own bad data.
    findings: BTreeMap<Flaw, String>,
    /// The damage that a recent snapshot removed.
    rewritten: Option<String>,
    /// A member's address whose lookup fails or is slow, and the cause.
    lookup: Option<(String, String)>,
    /// For how long each other queen has had more foragers than this one.
    misses_foragers_for: Duration,
}

impl HealthObservations {
    pub(super) fn observe(&mut self, shared: &Shared, status: &ReplicaStatus) {
        let health = shared.replica.health();
        self.assessment = health.assessment();
        let count = |member: &MemberHealth| member.activity.foragers.saturating_add(member.activity.relayed_foragers);
        let members = &self.assessment.members;
        let fewest = members.iter().filter(|(id, _)| **id != status.member).map(|(_, other)| count(other)).min();
        tick_while(&mut self.misses_foragers_for, members.len() > 2 && members.get(&status.member).map(count) < fewest);
        self.findings =
            health.flaws(status.member).into_iter().filter_map(|it| Some((it, health.finding(it)?))).collect();
        let is_recent = |at: Duration| shared.env.monotonic() < at + REMINDER_LIFETIME;
        self.rewritten = shared.replica.rewritten_snapshot().filter(|(_, at)| is_recent(*at)).map(|(damage, _)| damage);
        // The name of a stopped queen may be gone on purpose, as in Kubernetes.
        let running = status.members.iter().filter(|(id, _)| self.assessment.members.contains_key(id));
        let mut addresses = running.flat_map(|(_, peer)| [&peer.member.raft, &peer.member.http]);
        self.lookup = addresses.find_map(|address| Some((address.clone(), shared.names.lookup_problem(address)?)));
    }

    pub(super) fn has_lost_files(&self, member: MemberId) -> bool {
        self.assessment.members.get(&member).is_some_and(|health| health.flaws.contains(&Flaw::LostFiles))
    }

    pub(super) fn knows_diverged_member(&self) -> bool {
        self.assessment.members.values().any(|member| member.flaws.contains(&Flaw::Diverged))
    }
}

/// Raises the alarms of all members' flaws, because an unfit queen may be unable to publish its own.
pub(super) fn flaws(Observations { member, health, .. }: &Observations) -> Vec<Alarm> {
    let alarm = |id: MemberId, flaw: Flaw| {
        let detail = health.findings.get(&flaw).filter(|_| id.0 == *member).map_or("see its log", String::as_str);
        let unfit =
            |remedy: &str| (AlarmName::QueenUnfit, format!(", so other queens are preferred as leader; {remedy}"));
        let (name, rest) = match flaw {
            Flaw::Diverged => (
                AlarmName::DigestsDiffer,
                format!(" ({detail}), so it neither leads nor serves reads. Keep its data for a bug report. {REPLACE}"),
            ),
            Flaw::LostFiles => (
                AlarmName::FilesDamaged,
                format!(
                    " ({detail}), so it neither votes nor stores entries. {REPLACE}. Until it stops, `antfarm cluster \
                     backup --stale` can save its state"
                ),
            ),
            Flaw::DamagedFiles => (AlarmName::FilesDamaged, format!(" ({detail}), and may not start again. {REPLACE}")),
            Flaw::Replication | Flaw::RaftPort | Flaw::Api => unfit("check its firewall, and the MTU of its links"),
            Flaw::SlowLink => unfit("check its link for loss and delay, and its CPU load"),
            Flaw::Foragers => unfit("check the network between it and the foragers"),
            Flaw::Apply | Flaw::LeaderTask => unfit("keep its log for a bug report, and restart it"),
            Flaw::Disk | Flaw::Store => return None, // `slow_disk` and the store's alarms have the details
        };
        // A large transfer can fill a slow link for a while.
        let may_pass = flaw == Flaw::SlowLink && health.assessment.members[&id].activity.is_busy;
        Some(Alarm { critical: !may_pass, ..critical(name, id.0, format!("queen {id} {flaw}{rest}")) })
    };
    let members = health.assessment.members.iter();
    members.flat_map(|(id, member)| member.flaws.iter().filter_map(|flaw| alarm(*id, *flaw))).collect()
}

/// Some flaws show only while a queen leads, so this warning outlasts them.
pub(super) fn leader_replaced(observed: &Observations) -> Option<Alarm> {
    let replaced = observed.health.assessment.replacement.filter(|replaced| !replaced.by_drill)?;
    let (former, seconds) = (replaced.former, replaced.age.as_secs());
    let message =
        format!("the leader was replaced {seconds} s ago, with the finding: queen {former} {}", replaced.flaw);
    Some(warning(AlarmName::LeaderReplaced, Some(former.0), message))
}

pub(super) fn foragers_relayed(Observations { member, health, .. }: &Observations) -> Option<Alarm> {
    let count = health.assessment.members.get(&MemberId(*member))?.activity.relayed_foragers;
    let message = || {
        format!(
            "foragers that reach queen {member} only through another queen: {count}; check the network between them"
        )
    };
    (count > 0).then(|| warning(AlarmName::ForagersRelayed, Some(*member), message()))
}

/// A few missing foragers are no flaw, because they would use a tunnel if this queen led.
pub(super) fn foragers_missing(Observations { member, health, .. }: &Observations) -> Option<Alarm> {
    let message =
        || format!("fewer foragers reach queen {member} than any other queen; check the network between them");
    (health.misses_foragers_for >= MISSING_FORAGERS_LIMIT)
        .then(|| warning(AlarmName::QueenUnfit, Some(*member), message()))
}

pub(super) fn snapshot_rewritten(Observations { member, health, .. }: &Observations) -> Option<Alarm> {
    let message =
        format!("queen {member} wrote a new snapshot, because {}; check its disk", health.rewritten.as_ref()?);
    Some(warning(AlarmName::FilesDamaged, Some(*member), message))
}

pub(super) fn dns_failing(Observations { member, health, .. }: &Observations) -> Option<Alarm> {
    let (address, cause) = health.lookup.as_ref()?;
    let message =
        format!("queen {member} relies on the last good address of {address} ({cause}); check its name servers");
    Some(warning(AlarmName::DnsFailing, Some(*member), message))
}

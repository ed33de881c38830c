//! Collects the status of this queen and of the other members.

use std::time::Duration;

use antfarm_api::Role;
use antfarm_api::views::{LocalStatus, MemberVersion, MemberView};
use antfarm_model::MemberId;
use antfarm_replication::{MemberStatus, ReplicaStatus};
use futures_util::future::join_all;

use crate::api::Api;

/// Base timeout of a status request to another member. It is extended by the measured network latency.
const TIMEOUT: Duration = Duration::from_millis(300);

impl Api {
    pub(crate) fn local_status(&self, status: &ReplicaStatus) -> LocalStatus {
        LocalStatus {
            id: status.member.0,
            leader: status
                .leader
                .filter(|leader| *leader != status.member || self.shared.is_confirmed_leader())
                .map(|leader| leader.0),
            term: status.term,
            last_log_index: status.last_index.0,
            commit_index: status.commit_index.0,
            applied_index: status.applied_index.0,
            wall_ms: self.shared.env.wall_ms(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            max_feature_level: self.shared.replica.max_level().0,
            alarms: self.shared.alarms.own(),
            settings: self.shared.settings.configured(),
            resources: self.shared.capacity.resources(status.member),
            checkpoints: self.shared.checkpoints(),
        }
    }

    /// Requests the status of all members concurrently, and returns their views and versions.
    pub(crate) async fn member_views(&self, status: &ReplicaStatus) -> (Vec<MemberView>, Vec<MemberVersion>) {
        let views = status.members.iter().map(async |(id, member)| {
            let (reported, skew) = if *id == status.member {
                (Some(self.local_status(status)), Some(0))
            } else {
                let report = self.shared.request_report(*id, &member.member.http, TIMEOUT).await;
                report.map(|report| (report.status, report.skew_ms)).unzip()
            };
            let view = member_view(status, *id, member, reported.as_ref(), skew);
            let version = reported.map(|reported| MemberVersion {
                id: reported.id,
                version: reported.version,
                max_feature_level: reported.max_feature_level,
            });
            (view, version)
        });
        let (views, versions): (Vec<_>, Vec<_>) = join_all(views).await.into_iter().unzip();
        (views, versions.into_iter().flatten().collect())
    }
}

fn member_view(
    status: &ReplicaStatus,
    id: MemberId,
    member: &MemberStatus,
    reported: Option<&LocalStatus>,
    clock_skew_ms: Option<i64>,
) -> MemberView {
    // After a restart, this queen's status still names its last leader, which may have stepped down. So also check that
    // the member reports itself as the leader.
    let leads = status.leader == Some(id) && reported.is_none_or(|reported| reported.leader == Some(id.0));
    let role = match (leads, member.voter) {
        (true, _) => Role::Leader,
        (false, true) => Role::Follower,
        (false, false) => Role::Learner,
    };
    MemberView {
        id: id.0,
        role: role.into(),
        voter: member.voter,
        http: member.member.http.clone(),
        raft: member.member.raft.clone(),
        term: reported.map(|reported| reported.term),
        last_log_index: reported.map(|reported| reported.last_log_index).or(member.matched_index.map(|index| index.0)),
        applied_index: reported.map(|reported| reported.applied_index),
        reachable: reported.is_some(),
        clock_skew_ms,
    }
}

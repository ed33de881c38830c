//! Requests status and history directly from the other members.

use std::time::Duration;

use antfarm_api::views::{Checkpoint, History, LocalStatus, MemberVersion, MemberView};
use antfarm_api::{Operation, Role};
use antfarm_model::MemberId;
use antfarm_replication::{MemberStatus, ReplicaStatus};
use futures_util::future::join_all;
use http_body_util::{BodyExt, Limited};
use serde::de::DeserializeOwned;
use tokio::time::timeout;

use super::Api;
use super::convert::hex;

/// How long `cluster status` waits for a member on a fast network. [`Api::ask`] extends it on a slow one.
const TIMEOUT: Duration = Duration::from_millis(300);

/// Maximum size of a status or history response.
const MAX_ANSWER_BYTES: usize = 128 << 10;

/// The route that returns a member's own status.
pub(super) const PATH: &str = "/v1/cluster?scope=member";

/// Another member's response to a status request.
#[derive(Debug, Clone)]
pub(crate) struct Report {
    pub(crate) status: LocalStatus,
    /// How far its wall clock is ahead of this queen's.
    pub(crate) skew_ms: i64,
    /// The maximum error of `skew_ms`: half the round-trip time.
    pub(crate) skew_error_ms: u64,
}

impl Api {
    pub(super) fn local_status(&self, status: &ReplicaStatus) -> LocalStatus {
        LocalStatus {
            id: status.member.0,
            leader: status
                .leader
                .filter(|leader| *leader != status.member || self.is_confirmed_leader())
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
            checkpoints: self.checkpoints(),
        }
    }

    /// Requests the status of all members concurrently, and returns their views and versions.
    pub(super) async fn member_views(&self, status: &ReplicaStatus) -> (Vec<MemberView>, Vec<MemberVersion>) {
        let views = status.members.iter().map(async |(id, member)| {
            let (said, skew) = if *id == status.member {
                (Some(self.local_status(status)), Some(0))
            } else {
                let report = self.request_report(*id, &member.member.http, TIMEOUT).await;
                report.map(|report| (report.status, report.skew_ms)).unzip()
            };
            let view = member_view(status, *id, member, said.as_ref(), skew);
            let version = said.map(|said| MemberVersion {
                id: said.id,
                version: said.version,
                max_feature_level: said.max_feature_level,
            });
            (view, version)
        });
        let (views, versions): (Vec<_>, Vec<_>) = join_all(views).await.into_iter().unzip();
        (views, versions.into_iter().flatten().collect())
    }

    /// Requests the status of another member.
    pub(crate) async fn request_report(&self, id: MemberId, address: &str, within: Duration) -> Option<Report> {
        let began = self.shared.env.wall_ms();
        let status: LocalStatus = self.ask_json(address, PATH, within).await?;
        let middle = began.midpoint(self.shared.env.wall_ms());
        let skew_ms = i64::try_from(status.wall_ms).ok()? - i64::try_from(middle).ok()?;
        (status.id == id.0).then_some(Report { status, skew_ms, skew_error_ms: middle.abs_diff(began) })
    }

    /// Requests the history of another member. Version 0.1.0 has none.
    pub(crate) async fn request_history(&self, address: &str, within: Duration) -> Option<History> {
        self.ask_json(address, Operation::ShowHistory.path(), within).await
    }

    /// Reads a small JSON document from another member.
    pub(super) async fn ask_json<T: DeserializeOwned>(&self, address: &str, path: &str, within: Duration) -> Option<T> {
        let answer = self.ask(address, path, within).await?;
        let body = timeout(within, Limited::new(answer.into_body(), MAX_ANSWER_BYTES).collect()).await.ok()?;
        serde_json::from_slice(&body.ok()?.to_bytes()).ok()
    }

    /// Whether this queen leads, and a quorum has recently acknowledged that.
    pub(crate) fn is_confirmed_leader(&self) -> bool {
        self.may_commit() && self.shared.replica.quorum_acked().is_some()
    }

    pub(crate) fn checkpoints(&self) -> Vec<Checkpoint> {
        let digests = self.shared.replica.checkpoints().digests().into_iter();
        digests.map(|(index, digest)| Checkpoint { index: index.0, digest: hex(&digest) }).collect()
    }
}

fn member_view(
    status: &ReplicaStatus,
    id: MemberId,
    member: &MemberStatus,
    said: Option<&LocalStatus>,
    clock_skew_ms: Option<i64>,
) -> MemberView {
    // A restarted member remembers the last leader, which may have stepped down, so check that leader's own report.
    let leads = status.leader == Some(id) && said.is_none_or(|said| said.leader == Some(id.0));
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
        term: said.map(|said| said.term),
        last_log_index: said.map(|said| said.last_log_index).or(member.matched_index.map(|index| index.0)),
        applied_index: said.map(|said| said.applied_index),
        reachable: said.is_some(),
        clock_skew_ms,
    }
}

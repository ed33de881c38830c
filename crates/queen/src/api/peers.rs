//! What the members say of themselves, each asked directly.

use std::time::Duration;

use antfarm_api::Role;
use antfarm_api::views::{LocalStatus, MemberVersion, MemberView};
use antfarm_model::MemberId;
use antfarm_replication::{MemberStatus, ReplicaStatus};
use futures_util::future::join_all;
use http_body_util::{BodyExt, Limited};
use tokio::time::timeout;

use super::Api;

/// How long a member may take to say how it is.
const ANSWER_WITHIN: Duration = Duration::from_millis(300);

/// The longest such answer.
const MAX_ANSWER_BYTES: usize = 16 << 10;

/// Where a member says how it is.
pub(super) const PATH: &str = "/v1/cluster?scope=member";

impl Api {
    pub(super) fn local_status(&self, status: &ReplicaStatus) -> LocalStatus {
        LocalStatus {
            id: status.member.0,
            leader: status.leader.map(|leader| leader.0),
            term: status.term,
            last_log_index: status.last_index.0,
            commit_index: status.commit_index.0,
            applied_index: status.applied_index.0,
            wall_ms: self.shared.env.wall_ms(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            max_feature_level: self.shared.replica.max_level().0,
        }
    }

    /// All members, asked at the same time.
    pub(super) async fn member_views(&self, status: &ReplicaStatus) -> (Vec<MemberView>, Vec<MemberVersion>) {
        let views = status.members.iter().map(async |(id, member)| {
            let (said, skew) = if *id == status.member {
                (Some(self.local_status(status)), Some(0))
            } else {
                self.asked_member(*id, &member.member.http).await.unzip()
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

    /// What another member says, and how far its clock was ahead when it was in the middle of saying so.
    async fn asked_member(&self, id: MemberId, address: &str) -> Option<(LocalStatus, i64)> {
        let began = self.shared.env.wall_ms();
        let answer = self.ask(address, PATH, ANSWER_WITHIN).await?;
        let body = timeout(ANSWER_WITHIN, Limited::new(answer.into_body(), MAX_ANSWER_BYTES).collect()).await.ok()?;
        let said: LocalStatus = serde_json::from_slice(&body.ok()?.to_bytes()).ok()?;
        let middle = began.midpoint(self.shared.env.wall_ms());
        let skew = i64::try_from(said.wall_ms).ok()? - i64::try_from(middle).ok()?;
        (said.id == id.0).then_some((said, skew))
    }
}

fn member_view(
    status: &ReplicaStatus,
    id: MemberId,
    member: &MemberStatus,
    said: Option<&LocalStatus>,
    clock_skew_ms: Option<i64>,
) -> MemberView {
    // After a restart a member knows who led, and not yet whether that one still does.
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

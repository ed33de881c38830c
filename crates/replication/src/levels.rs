//! Finds out which feature levels the members support, and agrees on the level of a new cluster.

use std::collections::BTreeMap;
use std::sync::Arc;

use antfarm_model::{FeatureLevel, MemberId};
use antfarm_storage::{Fact, LogEngine, StorageError};
use futures_util::future::join_all;

use crate::codec::{self, Kind};
use crate::log_store::durable;
use crate::member::RaftMember;
use crate::raft_id::RaftId;
use crate::transport::{Context, Request, request_level};

/// The highest level that each member supports; `None` for a member that did not respond.
pub type SupportedLevels = BTreeMap<MemberId, Option<FeatureLevel>>;

/// The storage key of the feature level agreed at bootstrap. It is the `PeerDisk` key of an impossible member id. A new
/// kind of `Fact` would prevent a cluster below level 3 from being rolled back, because older releases refuse unknown
/// kinds.
pub(crate) const INITIAL_LEVEL: Fact = Fact::PeerDisk(u64::MAX);

/// The highest feature level that this replica supports, and the stored level that was agreed at bootstrap.
pub(crate) struct Levels {
    pub(crate) supported: FeatureLevel,
    engine: Arc<dyn LogEngine>,
}

impl Levels {
    pub(crate) fn new(supported: FeatureLevel, engine: Arc<dyn LogEngine>) -> Self {
        Self { supported: supported.clamp(FeatureLevel::V1, FeatureLevel::LATEST), engine }
    }

    /// The feature level agreed at bootstrap, or level 1 if this replica joined later or was bootstrapped by an older
    /// version.
    pub(crate) fn initial(&self) -> FeatureLevel {
        let stored = self.engine.fact(INITIAL_LEVEL).and_then(|bytes| codec::decode(Kind::InitialLevel, &bytes).ok());
        stored.map_or(FeatureLevel::V1, FeatureLevel).min(self.supported)
    }

    /// False if this replica stands in for an older release in a test.
    pub(crate) fn reports_health(&self) -> bool {
        self.supported >= FeatureLevel::V4
    }

    /// Durably stores the level agreed at bootstrap, because all members may be killed before the first leader commits
    /// it.
    pub(crate) async fn set_initial(&self, level: FeatureLevel) -> Result<(), StorageError> {
        let bytes = codec::encode(Kind::InitialLevel, &level.min(self.supported).0);
        durable(|on_durable| self.engine.save_fact(INITIAL_LEVEL, bytes, on_durable)).await
    }
}

pub(crate) async fn supported_by(context: &Context, members: &BTreeMap<RaftId, RaftMember>) -> SupportedLevels {
    send_to_all(context, members, &Request::SupportedLevel).await
}

/// Picks the highest feature level that all initial members support and sends it to them, because any of them may
/// become the first leader. Returns `None` if a member does not respond or cannot store the level.
pub(crate) async fn agree_on_initial(
    context: &Context,
    members: &BTreeMap<RaftId, RaftMember>,
) -> Option<FeatureLevel> {
    let common = |levels: SupportedLevels| levels.into_values().min().flatten(); // `None` sorts first
    let level = common(supported_by(context, members).await)?;
    context.levels.set_initial(level).await.ok()?; // a failed write stops the replica
    common(send_to_all(context, members, &Request::InitialLevel(level.0)).await).filter(|again| *again == level)
}

async fn send_to_all(context: &Context, members: &BTreeMap<RaftId, RaftMember>, request: &Request) -> SupportedLevels {
    let responses = members.iter().map(async |(id, member)| {
        if *id == context.identity.id {
            (id.member(), Some(context.levels.supported))
        } else {
            (id.member(), request_level(context, *id, &member.raft, request).await)
        }
    });
    join_all(responses).await.into_iter().collect()
}

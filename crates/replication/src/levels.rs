//! Finds out which feature levels the members support, and agrees on the level of a new cluster.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU16, Ordering};

use antfarm_model::{FeatureLevel, MemberId};
use futures_util::future::join_all;

use crate::member::Member;
use crate::transport::{Context, Request, request_level};

/// The highest level that each member supports; `None` for a member that did not respond.
pub type SupportedLevels = BTreeMap<MemberId, Option<FeatureLevel>>;

/// What this process knows about levels outside the replicated state.
pub(crate) struct Levels {
    pub(crate) supported: FeatureLevel,
    /// Kept in memory only: after a restart, other members may run other binaries than at bootstrap.
    initial: AtomicU16,
}

impl Levels {
    pub(crate) fn new(supported: FeatureLevel) -> Self {
        let supported = supported.clamp(FeatureLevel::V1, FeatureLevel::LATEST);
        Self { supported, initial: AtomicU16::new(FeatureLevel::V1.0) }
    }

    /// The level agreed at bootstrap, or level 1 if this process took no part in it.
    pub(crate) fn initial(&self) -> FeatureLevel {
        FeatureLevel(self.initial.load(Ordering::Acquire))
    }

    pub(crate) fn set_initial(&self, level: FeatureLevel) {
        self.initial.store(level.min(self.supported).0, Ordering::Release);
    }
}

pub(crate) async fn supported_by(context: &Context, members: &BTreeMap<MemberId, Member>) -> SupportedLevels {
    send_to_all(context, members, &Request::SupportedLevel).await
}

/// Picks the highest level that all initial members support and sends it to them, because any of them may become the first
/// leader. Returns `None` if one does not respond.
pub(crate) async fn agree_on_initial(context: &Context, members: &BTreeMap<MemberId, Member>) -> Option<FeatureLevel> {
    let common = |levels: SupportedLevels| levels.into_values().min().flatten(); // `None` sorts first
    let level = common(supported_by(context, members).await)?;
    context.levels.set_initial(level);
    common(send_to_all(context, members, &Request::InitialLevel(level.0)).await).filter(|again| *again == level)
}

async fn send_to_all(context: &Context, members: &BTreeMap<MemberId, Member>, request: &Request) -> SupportedLevels {
    let responses = members.iter().map(async |(id, member)| {
        if *id == context.identity.member {
            (*id, Some(context.levels.supported))
        } else {
            (*id, request_level(context, *id, &member.raft, request).await)
        }
    });
    join_all(responses).await.into_iter().collect()
}

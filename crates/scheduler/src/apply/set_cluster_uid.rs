//! `SetClusterUid`: sets the cluster's unique id, unless it already has one.

use antfarm_model::WallTime;

use super::Step;
use crate::state::{ClusterUid, Reply};

impl Step<'_> {
    pub(super) fn set_cluster_uid(&mut self, bits: [u64; 2]) -> Reply {
        // The wall clock is still unset only during bootstrap, whose entries carry no time.
        let from_bootstrap = self.wall() == WallTime::default();
        self.state.core.cluster_uid.get_or_insert(ClusterUid { bits, from_bootstrap });
        Reply::Done
    }
}

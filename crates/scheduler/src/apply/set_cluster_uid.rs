//! `SetClusterUid`: gives the cluster its unique id, once.

use antfarm_model::WallTime;

use super::Step;
use crate::state::{ClusterUid, Reply};

impl Step<'_> {
    pub(super) fn set_cluster_uid(&mut self, bits: [u64; 2]) -> Reply {
        // Only the entries that precede a cluster's first leadership carry no time.
        let from_bootstrap = self.wall() == WallTime::default();
        self.state.core.cluster_uid.get_or_insert(ClusterUid { bits, from_bootstrap });
        Reply::Done
    }
}

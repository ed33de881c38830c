//! Queries about the feature level, the replicated settings and the unique id.

use antfarm_model::{Elapsed, FeatureLevel};

use super::State;
use crate::levels::Rule;
use crate::state::{ClusterUid, GraphRecord, Settings};

impl State {
    /// The replicated settings. `None` if no leader has stored any, in which case each queen uses its local
    /// configuration.
    pub fn settings(&self) -> Option<Settings> {
        self.core.settings
    }

    /// The size limit of the arguments of a node that becomes ready now, after references are resolved.
    pub fn args_limit(&self) -> usize {
        if !self.follows(Rule::ArgumentLimit) {
            return GraphRecord::MAX_ARGS_BYTES;
        }
        let configured = self.core.settings.map_or(Settings::DEFAULT_ARGS_BYTES, |settings| settings.args_bytes);
        configured.min(Settings::MAX_ARGS_BYTES) as usize
    }

    /// Until this time, a lease granted under earlier settings may still be valid.
    pub fn lease_horizon(&self) -> Elapsed {
        self.core.lease_horizon
    }

    /// The cluster's unique id; `None` at feature level 1.
    pub fn cluster_uid(&self) -> Option<ClusterUid> {
        self.core.cluster_uid
    }

    /// The cluster's feature level.
    pub fn feature_level(&self) -> FeatureLevel {
        self.core.feature_level
    }

    /// Whether `rule` applies at the cluster's feature level.
    #[doc(hidden)]
    pub fn follows(&self, rule: Rule) -> bool {
        self.core.follows(rule)
    }
}

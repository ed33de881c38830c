//! `RaiseFeatureLevel`: enables the formats and rules of a newer level from this command on.

use antfarm_model::FeatureLevel;

use super::step::Step;
use crate::outcome::Reply;

impl Step<'_> {
    pub(super) fn raise_feature_level(&mut self, level: FeatureLevel) -> Reply {
        self.state.core.feature_level = self.state.core.feature_level.max(level);
        Reply::Done
    }
}

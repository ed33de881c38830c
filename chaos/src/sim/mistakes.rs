//! Simulates operator mistakes: an old data copy, a foreign cluster, wrong clocks and a late resubmission. S29 checks
//! the outcomes.

mod clocks;
mod foreign_cluster;
mod old_copy;
mod resubmission;

pub(super) use foreign_cluster::HOST as FOREIGN_HOST;

use super::collector::RecordWriter;
use super::features::Feature;
use super::harness::Harness;
use super::plan::Plan;

/// Simulates the mistakes that happen while clients work. They precede the planned faults, and apply at any feature
/// level.
pub(super) async fn make_under_load(harness: &Harness, plan: &Plan, records: &mut RecordWriter) {
    if plan.has(Feature::OldCopy) {
        old_copy::run(harness, plan, records).await;
    }
    if plan.has(Feature::ForeignCluster) {
        foreign_cluster::run(harness, plan, records).await;
    }
}

/// Simulates the mistakes that must wait until after the upgrade and the final reads, because other checkers assume
/// correct clocks and that no graph is removed.
pub(super) async fn make_at_rest(harness: &Harness, plan: &Plan, records: &mut RecordWriter) {
    if plan.has(Feature::LateResubmission) {
        resubmission::run(harness, plan, records).await;
    }
    if plan.has(Feature::WrongClocks) {
        clocks::run(harness, plan, records).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sim::features::Features;
    use crate::sim::report::used;
    use crate::sim::verdict::sound_run;

    #[test]
    fn each_simulated_operator_mistake_occurs_and_violates_no_property() {
        let mistakes = [Feature::OldCopy, Feature::ForeignCluster, Feature::WrongClocks, Feature::LateResubmission];
        let plan = Plan::with_features(1, Features::default().with(mistakes)).only(&[]);
        let finished = sound_run(&plan);
        assert_eq!(used(&finished).iter().collect::<Vec<_>>(), mistakes);
    }
}

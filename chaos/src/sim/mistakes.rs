//! Operator mistakes about identity and time. The identity checker judges the outcome.

mod clocks;
mod foreign_cluster;
mod old_copy;
mod resubmission;

pub(super) use foreign_cluster::HOST as FOREIGN_HOST;

use super::chronicle::Pen;
use super::features::Feature;
use super::field::Field;
use super::plan::Plan;

/// Runs while clients work and before the plan's faults, at whichever feature level the cluster has.
pub(super) async fn make_under_load(field: &Field, plan: &Plan, pen: &mut Pen) {
    if plan.has(Feature::OldCopy) {
        old_copy::run(field, plan, pen).await;
    }
    if plan.has(Feature::ForeignCluster) {
        foreign_cluster::run(field, plan, pen).await;
    }
}

/// Runs after the upgrade and the final reads, because other checkers assume true deadlines and that no graph is removed.
pub(super) async fn make_at_rest(field: &Field, plan: &Plan, pen: &mut Pen) {
    if plan.has(Feature::LateResubmission) {
        resubmission::run(field, plan, pen).await;
    }
    if plan.has(Feature::WrongClocks) {
        clocks::run(field, plan, pen).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::check_evidence;
    use crate::sim::features::Features;
    use crate::sim::report::used;
    use crate::sim::run::run;

    #[test]
    fn each_operator_mistake_takes_effect_without_a_violation() {
        let mistakes = [Feature::OldCopy, Feature::ForeignCluster, Feature::WrongClocks, Feature::LateResubmission];
        let plan = Plan::with_features(1, Features::default().with(mistakes)).only(&[]);
        let finished = run(&plan).expect("it runs");
        let violations = check_evidence(&finished.evidence);
        assert!(violations.is_empty(), "{violations:?}");
        assert_eq!(used(&finished).iter().collect::<Vec<_>>(), mistakes);
    }
}

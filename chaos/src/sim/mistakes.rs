//! Operator mistakes about identity and time. Each seed makes one of them; the identity checker judges the outcome.

mod clocks;
mod foreign_cluster;
mod old_copy;
mod resubmission;

pub(super) use foreign_cluster::HOST as FOREIGN_HOST;

use super::chronicle::Pen;
use super::field::Field;
use super::plan::Plan;
use crate::random::Random;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mistake {
    OldCopy,
    ForeignCluster,
    WrongClocks,
    LateResubmission,
}

impl Mistake {
    pub(super) const ALL: [Self; 4] = [Self::OldCopy, Self::ForeignCluster, Self::WrongClocks, Self::LateResubmission];

    pub(super) fn of(seed: u64) -> Self {
        Self::ALL[Random::new(seed ^ 0x1de7_717e).pick(Self::ALL.len()).unwrap_or(0)]
    }
}

/// Runs while clients work and before the plan's faults, at whichever feature level the cluster has.
pub(super) async fn make_under_load(field: &Field, plan: &Plan, pen: &mut Pen) {
    match plan.mistake {
        Mistake::OldCopy => old_copy::run(field, plan, pen).await,
        Mistake::ForeignCluster => foreign_cluster::run(field, plan, pen).await,
        Mistake::WrongClocks | Mistake::LateResubmission => {}
    }
}

/// Runs at level 2 after the final reads, because other checkers assume true deadlines and that no graph is removed.
pub(super) async fn make_at_rest(field: &Field, plan: &Plan, pen: &mut Pen) {
    match plan.mistake {
        Mistake::WrongClocks => clocks::run(field, plan, pen).await,
        Mistake::LateResubmission => resubmission::run(field, plan, pen).await,
        Mistake::OldCopy | Mistake::ForeignCluster => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::check_evidence;
    use crate::history::{Goal, What};
    use crate::sim::run::run;

    #[test]
    fn each_mistake_is_made_and_does_no_harm() {
        let goals = [Goal::LogRepaired, Goal::ForeignRefused, Goal::ClusterTime, Goal::Resubmission];
        for (mistake, expected) in Mistake::ALL.into_iter().zip(goals) {
            let plan = Plan { mistake, hangs: false, old_queens: 0, ..Plan::of(1).only(&[]) };
            let evidence = run(&plan).expect("it runs").evidence;
            let violations = check_evidence(&evidence);
            assert!(violations.is_empty(), "{mistake:?}: {violations:?}");
            let is_goal = |what: &What| matches!(what, What::Reached { goal, .. } if *goal == expected);
            assert!(evidence.records.iter().any(|record| is_goal(&record.what)), "{mistake:?} was skipped");
        }
    }
}

//! Checks a run, and shrinks a failing plan to fewer faults that cause the same violation.

use std::time::{Duration, Instant};

use super::panics;
use super::plan::{Fault, Plan};
use super::report::Report;
use super::run::{Finished, run, trace_until};
use crate::checkers::{check_evidence, compare_linearizability};

/// The time limit for shrinking.
const SHRINK_TIMEOUT: Duration = Duration::from_mins(2);

/// The result of running and checking a plan.
pub(super) enum Verdict {
    Sound(Box<Report>),
    Violated(Box<Violated>),
}

/// A run that violated a property or could not be completed.
pub(super) struct Violated {
    pub(super) plan: Plan,
    /// One message per violation.
    pub(super) what: Vec<String>,
    pub(super) trace: String,
}

impl Violated {
    /// The first violated property, or the whole message if the failure was not a violation.
    fn property(&self) -> &str {
        let first = self.what.first().map_or("", String::as_str);
        first.split_once(" is violated").map_or(first, |(property, _)| property)
    }

    fn is_like(&self, other: &Self) -> bool {
        self.property() == other.property()
    }
}

/// Runs a plan and checks its history.
pub(super) fn judge(plan: &Plan) -> Verdict {
    run_checked(plan).map_or_else(Verdict::Violated, |finished| Verdict::Sound(Box::new(Report::of(&finished))))
}

/// Runs a plan, and returns the run if it violates no property.
pub(super) fn run_checked(plan: &Plan) -> Result<Finished, Box<Violated>> {
    let violated = |what: Vec<String>, trace| Err(Box::new(Violated { plan: plan.clone(), what, trace }));
    panics::start_collecting(plan.seed);
    let ran = run(plan);
    let panics = panics::take();
    match ran {
        Err(error) => violated(vec![format!("the run failed: {error:#}")], trace_until(error)),
        Ok(finished) => {
            let panics = panics.into_iter().map(|panic| format!("P0 no crash is violated: a task panicked: {panic}"));
            let what: Vec<String> = panics.chain(violation_messages(&finished)).collect();
            if what.is_empty() { Ok(finished) } else { violated(what, finished.trace) }
        }
    }
}

/// Like `run_checked`, but panics at a violation.
#[cfg(test)]
pub(super) fn sound_run(plan: &Plan) -> Finished {
    run_checked(plan).unwrap_or_else(|violated| panic!("seed {}: {:?}", plan.seed, violated.what))
}

fn violation_messages(finished: &Finished) -> Vec<String> {
    let violations = check_evidence(&finished.evidence);
    let disagreement = compare_linearizability(&finished.evidence).err();
    let disagreement = disagreement.map(|why| format!("the checks of linearizability disagree: {why}"));
    violations.iter().map(ToString::to_string).chain(disagreement).collect()
}

/// Removes faults, first in large groups and finally one by one, as long as the same property is violated.
pub(super) fn shrink(violated: Violated) -> Violated {
    let until = Instant::now() + SHRINK_TIMEOUT;
    let mut smallest = violated;
    let mut size = smallest.plan.faults.len().div_ceil(2);
    while size > 0 && Instant::now() < until {
        let mut place = 0;
        while place < smallest.plan.faults.len() && Instant::now() < until {
            let mut plan = smallest.plan.clone();
            let end = (place + size).min(plan.faults.len());
            drop::<Vec<Fault>>(plan.faults.drain(place..end).collect());
            match judge(&plan) {
                Verdict::Violated(smaller) if smaller.is_like(&smallest) => smallest = *smaller,
                Verdict::Violated(_) | Verdict::Sound(_) => place = end,
            }
        }
        size /= 2;
    }
    smallest
}

//! Mutations of the schedules in simulated histories.

use super::{Mutant, mutant};
use crate::history::{ScheduleEvent, What};

pub(super) const MUTANTS: &[Mutant] = &[
    mutant("S33", "skipped times are not recorded", |history, random| {
        history.change(random, |what| match what {
            What::Schedule { event: ScheduleEvent::Closed(end), .. } => !std::mem::take(&mut end.skips).is_empty(),
            _ => false,
        })
    }),
    mutant("S33", "a time gets a second graph", |history, random| {
        let is_run = |what: &What| matches!(what, What::Final { graph, .. } if graph.id.contains(".schedule-"));
        let Some(place) = history.any(random, is_run) else { return false };
        history.insert(place, history.records[place].what.clone());
        true
    }),
    mutant("S34", "runs overlap against the policy", |history, random| {
        history.change(random, |what| match what {
            What::Schedule { event: ScheduleEvent::Applying { overlap, .. }, .. } => {
                std::mem::replace(overlap, "queue".into()) == "allow"
            }
            _ => false,
        })
    }),
];

//! Checks S7 on the applied log: an instance never leaves a final state unless its graph is retried, and a lost
//! attempt's result is accepted only while the instance needs a decision.

use std::collections::{BTreeMap, BTreeSet};

use antfarm_model::ForagerNo;
use antfarm_scheduler::{Command, Event, InstanceId, InstanceState};

use super::{Applied, AppliedEntry};
use crate::checkers::Violation;

const PROPERTY: &str = "S7 one accepted result";

/// The instance and fence of each open attempt, by forager.
type Open = BTreeMap<ForagerNo, BTreeSet<(InstanceId, u64)>>;

pub(super) fn check(applied: &Applied) -> Result<(), Violation> {
    let (mut ended, mut open, mut lost) = (BTreeMap::new(), Open::new(), BTreeSet::new());
    for (index, seen) in &applied.seen {
        for retry in seen.retries() {
            ended.retain(|id: &InstanceId, _| id.graph != retry.graph);
        }
        for event in &seen.outcome.events {
            let Event::Instances { instances, from, state, attempt } = event else { continue };
            for id in instances.iter() {
                if let Some(before) = ended.get(&id) {
                    let what = format!("{id} is {state} at index {index}, and was {before}");
                    return Err(Violation::new(PROPERTY, what));
                }
                if state.is_final() {
                    ended.insert(id, *state);
                }
                let Some((forager, fence)) = attempt.map(|(forager, fence)| (forager, fence.0)) else { continue };
                if *state == InstanceState::Assigned {
                    open.entry(forager).or_default().insert((id, fence));
                }
                let is_late = *from != InstanceState::NeedsDecision && lost.contains(&(id, fence));
                if *state == InstanceState::Succeeded && is_late {
                    let what = format!("{id} took a result at index {index} of its attempt {fence}, which was lost");
                    return Err(Violation::new(PROPERTY, what));
                }
            }
        }
        lost.extend(losses(seen).flat_map(|forager| open.remove(&forager).unwrap_or_default()));
    }
    Ok(())
}

/// The foragers that an entry declares lost.
fn losses(seen: &AppliedEntry) -> impl Iterator<Item = ForagerNo> {
    let answered = seen.commands.iter().zip(&seen.outcome.answers).filter(|(_, answer)| answer.is_ok());
    answered.filter_map(|(command, _)| if let Command::Lose { forager, .. } = command { Some(*forager) } else { None })
}

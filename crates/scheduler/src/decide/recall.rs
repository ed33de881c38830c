//! Recalls prefetched attempts that an idle forager could start.

use antfarm_model::{CostClass, ForagerNo};

use super::liveness::Liveness;
use crate::machine::State;
use crate::state::{AttemptId, CLASSES, Forager};

/// The prefetched attempts without a reported start that another forager could start now. Their foragers should return
/// them, except attempts that have started in the meantime.
///
/// O(foragers), plus the open attempts of foragers that have more attempts than slots.
pub fn recalls(state: &State, liveness: &Liveness) -> Vec<(ForagerNo, AttemptId)> {
    let has_prefetched = |forager: &&Forager| {
        // Skip foragers with automatic prefetch, which return attempts by themselves when they cannot start them soon.
        let is_configured = forager.prefetch > 0 && !state.prefetches_automatically(forager.no);
        is_configured && forager.open_count() > forager.slots && liveness.accepts_work(forager)
    };
    let holders: Vec<&Forager> = state.foragers().filter(has_prefetched).collect();
    let mut recalled = Vec::new();
    if holders.is_empty() {
        return recalled;
    }
    for class in CostClass::ALL.into_iter().filter(|class| state.index.ready.pools(*class).open().is_empty()) {
        let available = state.foragers().filter(|forager| liveness.accepts_work(forager));
        let free_slots = available.map(|forager| (forager, forager.free(class, &[0; CLASSES])));
        let mut idle: Vec<(&Forager, u32)> = free_slots.filter(|(_, free)| *free > 0).collect();
        for holder in &holders {
            if idle.is_empty() {
                break;
            }
            recall_from(state, holder, class, &mut idle, &mut recalled);
        }
    }
    recalled
}

fn recall_from(
    state: &State,
    holder: &Forager,
    class: CostClass,
    idle: &mut Vec<(&Forager, u32)>,
    recalled: &mut Vec<(ForagerNo, AttemptId)>,
) {
    let beyond = holder.open_count().saturating_sub(holder.slots);
    let unstarted =
        holder.open[class.index()].iter().rev().filter(|(_, a)| a.started_at.is_none() && a.cancel.is_none());
    for (id, _) in unstarted.take(beyond as usize) {
        let Some(graph) = state.graph(id.instance.graph) else { continue };
        let shape = graph.shape();
        if shape.request(id.instance.node).is_some() {
            continue; // it has a slot, and may fit nowhere else
        }
        let (tool, node) = (shape.tool(id.instance.node).tool, shape.node(id.instance.node));
        let may_run = |forager: &Forager| {
            let pinned_here = node.is_some_and(|node| node.pin.is_none_or(|pin| *pin == forager.name));
            forager.no != holder.no
                && pinned_here
                && forager.may_use(tool)
                && state.meets(forager.no, shape.requires(id.instance.node))
                && state.supports_files(forager.no, shape.file_support(id.instance.node))
                && !state.is_too_old_for(forager.no, id.instance)
        };
        let Some(at) = idle.iter().position(|(forager, _)| may_run(forager)) else { continue };
        idle[at].1 -= 1;
        if idle[at].1 == 0 {
            idle.swap_remove(at);
        }
        recalled.push((holder.no, *id));
    }
}

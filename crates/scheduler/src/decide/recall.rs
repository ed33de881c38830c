//! Recalls prefetched attempts that an idle forager could start.

use antfarm_model::{CostClass, ForagerNo};

use super::liveness::Liveness;
use crate::index::Size;
use crate::machine::State;
use crate::state::{AttemptId, CLASSES, Forager};

/// The prefetched attempts without a reported start that another forager could start now. Their foragers should return
/// them, except attempts that have started in the meantime.
///
/// O(foragers). If some have more attempts than slots, add those attempts, and the open pools for each idle forager.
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
    for class in CostClass::ALL {
        let available = state.foragers().filter(|forager| liveness.accepts_work(forager));
        let free_slots = available.map(|forager| (forager, forager.free(class, &[0; CLASSES])));
        let mut idle: Vec<(&Forager, u32)> =
            free_slots.filter(|(forager, free)| *free > 0 && !has_ready_work(state, forager, class)).collect();
        for holder in &holders {
            if idle.is_empty() {
                break;
            }
            recall_from(state, holder, class, &mut idle, &mut recalled);
        }
    }
    recalled
}

/// Whether a ready instance may get the forager's next free slot.
fn has_ready_work(state: &State, forager: &Forager, class: CostClass) -> bool {
    let pools = state.index.ready.pools(class);
    let capacity = state.core.foragers.get(&forager.no).and_then(|record| record.capacity.as_ref());
    let spare = capacity.map(|capacity| capacity.resources.minus(&state.allocated(forager.no)));
    pools.open().iter().any(|(first, id)| {
        forager.may_use(id.tool)
            && id.foragers.as_ref().is_none_or(|matching| matching.contains(forager.no))
            && id.size.as_ref().is_none_or(|of| {
                let fits = |size: &Size| spare.as_ref().is_some_and(|spare| of.may_fit(size, spare));
                pools.pool(id).first_fitting(*first, &fits).is_some()
            })
    })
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
                && state.satisfies(forager.no, &shape.requirements(id.instance.node))
                && !state.is_too_old_for(forager.no, id.instance)
                && state.withheld_until(forager.no, id.instance, state.elapsed()).is_none()
        };
        let Some(at) = idle.iter().position(|(forager, _)| may_run(forager)) else { continue };
        idle[at].1 -= 1;
        if idle[at].1 == 0 {
            idle.swap_remove(at);
        }
        recalled.push((holder.no, *id));
    }
}

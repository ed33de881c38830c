//! S25: a forager's open attempts never exceed its slots plus prefetch, in total or in any cost class.
//! An attempt with a request is never prefetched.

use antfarm_protocol::Prefetch;

use super::Violation;
use crate::history::{Evidence, What};

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let model_slots = evidence.plan().map_or(u32::MAX, |plan| plan.model_slots);
    // Attempts stay open when a forager lowers its automatic prefetch, so only the maximum prefetch bounds them.
    let automatic = if evidence.plan().is_some_and(|plan| plan.auto_prefetch) { Prefetch::MAX_DEPTH } else { 0 };
    for record in &evidence.records {
        let What::Foragers { index, foragers } = &record.what else { continue };
        let full = foragers.iter().find(|one| {
            let prefetch = one.prefetch.max(automatic);
            one.open > one.slots + prefetch || one.open_model > model_slots.saturating_add(prefetch)
        });
        if let Some(one) = full {
            let what = format!(
                "at index {index} {} has {} open attempts and {} slots, and {} of the class model of {model_slots}",
                one.name, one.open, one.slots, one.open_model
            );
            return Err(Violation::new("S25 capacity", what));
        }
    }
    let slots = evidence.plan().map_or(usize::MAX, |plan| plan.slots as usize);
    let prefetched = evidence.allocations().find(|one| one.slots > slots);
    prefetched.map_or(Ok(()), |one| Err(Violation::new("S25 capacity", format!("a request got no slot: {one:?}"))))
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, forager, sample_with};
    use crate::history::What;

    #[test]
    fn more_open_attempts_than_slots_violate_s25() {
        assert_violates(
            "S25",
            &sample_with(|sample| {
                sample.add("poll-1", What::Foragers { index: 40, foragers: vec![forager(9, 0)] });
            }),
        );
    }

    #[test]
    fn exceeding_a_class_limit_violates_s25() {
        assert_violates(
            "S25",
            &sample_with(|sample| {
                sample.add("poll-1", What::Foragers { index: 40, foragers: vec![forager(4, 3)] });
            }),
        );
    }
}

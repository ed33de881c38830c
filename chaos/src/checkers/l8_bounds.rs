//! L8: memory stays below a cap, and every queue below its limit.

use super::Violation;
use crate::history::{Evidence, What};

const PROPERTY: &str = "L8 bounds";

/// The memory limit of a process, in KiB. With the few thousand small graphs of a run, a correct queen stays far below
/// it, while a queen that buffers messages for a dead peer soon exceeds it.
const MAX_KIB: u64 = 256 << 10;

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    for record in &evidence.records {
        let what = if let What::Memory { process, life, kib } = &record.what
            && *kib > MAX_KIB
        {
            format!("{process} (life {life}) uses {kib} KiB; the limit is {MAX_KIB}")
        } else if let What::Queue { process, queue, length, limit } = &record.what
            && length > limit
        {
            format!("{length} items are in {queue} of {process}, whose limit is {limit}")
        } else {
            continue;
        };
        return Err(Violation::new(PROPERTY, what));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, sample_with};
    use crate::history::What;

    #[test]
    fn memory_above_the_cap_violates_l8() {
        let memory = What::Memory { process: "queen-1".into(), life: 1, kib: super::MAX_KIB + 1 };
        assert_violates("L8", &sample_with(|sample| sample.add("poll-1", memory)));
    }

    #[test]
    fn a_queue_longer_than_its_limit_violates_l8() {
        let queue = What::Queue { process: "queen-1".into(), queue: "peer 2".into(), length: 9, limit: 8 };
        assert_violates("L8", &sample_with(|sample| sample.add("poll-1", queue)));
    }
}

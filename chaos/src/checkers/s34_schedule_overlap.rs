//! S34: unless its overlap policy is `allow`, a schedule submits a graph only after the previous one has finished.

use super::Violation;
use crate::history::Evidence;

const PROPERTY: &str = "S34 schedule overlap";

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let beginnings = evidence.log.beginnings();
    for schedule in evidence.schedules().iter().filter(|schedule| schedule.overlap != "allow") {
        for (earlier, later) in schedule.graphs.iter().zip(schedule.graphs.iter().skip(1)) {
            let finished = evidence.log.of_graph(&earlier.id).find(|(_, event)| event.finished == Some(true));
            if let (Some((finished, _)), Some(&begun)) = (finished, beginnings.get(later.id.as_str()))
                && begun < finished
            {
                let what = format!("{} began at index {begun}, and {} finished at {finished}", later.id, earlier.id);
                return Err(Violation::new(PROPERTY, what));
            }
        }
    }
    Ok(())
}

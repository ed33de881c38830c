//! `Started`: marks attempts as running and starts their timeouts.

use antfarm_model::{Elapsed, ForagerNo};

use super::{Answer, Step};
use crate::command::Refusal;
use crate::index::Timer;
use crate::state::{Attempts, InstanceState, Reply};

impl Step<'_> {
    pub(super) fn started(&mut self, forager: ForagerNo, attempts: &Attempts) -> Answer {
        let shape = self.shape_with(&attempts.instances)?;
        let timeout_at = self.elapsed().plus(shape.timeout(attempts.instances.node));
        let mut any = false;
        let mut left = *attempts;
        while left.instances.len > 0 {
            let run = Attempts { instances: left.instances.take_first(self.count_equal(&left, forager)), ..left };
            if self.state.holder(&run.first()) == Some(forager) {
                any = true;
                if self.note_start(&run, forager, timeout_at) {
                    self.meter_start(&shape, &run.instances, true);
                }
            }
        }
        if any { Ok(Reply::Done) } else { Err(Refusal::UnknownAttempt) }
    }

    /// Records the start of identical attempts in bulk. Returns `false` if the start was already recorded.
    fn note_start(&mut self, attempts: &Attempts, forager: ForagerNo, timeout_at: Elapsed) -> bool {
        let (now, wall) = (self.elapsed(), self.wall());
        let Attempts { instances, fence } = attempts;
        let mut new = false;
        self.change_forager(forager, |record| {
            record.standing.note_start(instances.graph, instances.node);
            for id in attempts.iter() {
                new |= record.attempt_mut(&id).is_some_and(|attempt| attempt.note_start(now, wall));
            }
        });
        if self.instance(instances.first()).is_some_and(|instance| instance.state == InstanceState::Assigned) {
            self.set_equal(instances, InstanceState::Running, Some((forager, *fence)), |_| {});
        }
        if new {
            let timers = &mut self.state.index.timers;
            attempts.iter().for_each(|id| timers.at_elapsed(timeout_at, Timer::Timeout(id)));
        }
        new
    }
}

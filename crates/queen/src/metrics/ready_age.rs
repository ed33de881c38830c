//! Estimates how long the oldest ready instance has waited, by sampling the head and tail of each ready queue.
//!
//! A queue is served in order, so a sampled tail is assigned only after every instance that was ahead of it. The age of
//! the oldest sample that is still ready is therefore a lower bound on the oldest instance's wait.

use std::collections::BTreeMap;
use std::time::Duration;

use antfarm_model::CostClass;
use antfarm_scheduler::{InstanceId, InstanceState, State};

/// Maximum number of ready queues sampled per cost class.
const MAX_QUEUES: usize = 32;

/// The samples of a cost class are thinned out when there are more than this.
const MAX_SAMPLES: usize = 512;

/// The sampled instances of each cost class.
#[derive(Debug, Clone, Default)]
pub(crate) struct ReadyAge([BTreeMap<InstanceId, Sample>; CostClass::ALL.len()]);

#[derive(Debug, Clone, Copy)]
struct Sample {
    /// The monotonic time at which the instance was sampled.
    seen_at: Duration,
    /// The instance's attempt count when sampled. A higher count means that the instance has been assigned since.
    attempts: u32,
}

impl ReadyAge {
    /// Drops the samples that are no longer ready, and takes new ones.
    pub(crate) fn sample(&mut self, state: &State, now: Duration) {
        let attempts_if_ready = |id| {
            let (graph, instance) = state.instance(id)?;
            (graph.state_of(instance) == InstanceState::Ready).then_some(instance.attempts)
        };
        for (class, samples) in CostClass::ALL.into_iter().zip(&mut self.0) {
            samples.retain(|id, sample| attempts_if_ready(*id) == Some(sample.attempts));
            if samples.len() > MAX_SAMPLES {
                downsample(samples);
            }
            // Sample the head of each queue too, so that the estimate survives if the tail is paused or cancelled.
            for id in state.ready_fronts(class).take(MAX_QUEUES).chain(state.ready_backs(class).take(MAX_QUEUES)) {
                if let Some(attempts) = attempts_if_ready(id) {
                    samples.entry(id).or_insert(Sample { seen_at: now, attempts });
                }
            }
        }
    }

    /// For each cost class, the monotonic time of the oldest sample that is still ready.
    pub(crate) fn since(&self) -> [Option<Duration>; CostClass::ALL.len()] {
        self.0.each_ref().map(|samples| samples.values().map(|sample| sample.seen_at).min())
    }
}

/// Keeps the oldest sample and every second one after it.
fn downsample(samples: &mut BTreeMap<InstanceId, Sample>) {
    let mut by_age: Vec<_> = std::mem::take(samples).into_iter().collect();
    by_age.sort_by_key(|(_, sample)| sample.seen_at);
    samples.extend(by_age.into_iter().step_by(2));
}

//! Mixed sizes in simulated time: how much stays allocated, and how long large nodes wait.

use std::collections::BTreeMap;

use antfarm_model::{ForagerNo, Order, Placement, Span};
use antfarm_scheduler::{AttemptId, InstanceState, Reservation};
use proptest::prelude::*;

use super::cluster;
use crate::cluster::Cluster;

const TICK: Span = Span(1_000);

/// A cluster whose attempts end after a given number of ticks.
struct Run {
    cluster: Cluster,
    ticks_left: BTreeMap<(ForagerNo, AttemptId), u64>,
}

impl Run {
    fn tick(&mut self, duration: impl Fn(AttemptId) -> u64) {
        self.ticks_left.values_mut().for_each(|left| *left -= 1);
        self.cluster.now.elapsed = self.cluster.now.elapsed.plus(TICK);
        self.cluster.heartbeat_all();
        // Attempts end one by one, so that a forager never becomes free by coincidence.
        for ((forager, id), _) in self.ticks_left.extract_if(.., |_, left| *left == 0) {
            self.cluster.end_and_assign(forager, id);
        }
        self.cluster.work();
        for forager in self.cluster.state.foragers() {
            for (id, _) in forager.attempts() {
                self.ticks_left.entry((forager.no, *id)).or_insert_with(|| duration(*id));
            }
        }
    }
}

#[test]
fn a_mix_of_1_2_and_8_cpus_keeps_nine_tenths_allocated_while_work_waits() {
    let mut run = Run { cluster: cluster(&["cpus=8"; 4]), ticks_left: BTreeMap::new() };
    let node = |at: usize| format!("n{at}: {{tool: work, resources: {{cpus: {}}}}}", [1, 2, 1, 8, 2][at % 5]);
    run.cluster
        .submit(&format!("{{id: g, nodes: {{{}}}}}", (0..300).map(node).collect::<Vec<_>>().join(", ")))
        .expect("valid");
    let (mut allocated, mut offered) = (0, 0);
    while run.cluster.state.demand().instances > 0 {
        run.tick(|id| 20 + u64::from(id.instance.node.0) * 37 % 41);
        allocated += (0..4).filter_map(|no| run.cluster.state.allocated(ForagerNo(no)).millicpus).sum::<u64>();
        offered += 32_000;
    }
    assert!(allocated * 10 >= offered * 9, "{allocated} of {offered}");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(12))]
    #[test]
    fn a_large_node_starts_within_two_attempts_despite_endless_small_ones(
        order in prop::sample::select(vec![Order::Deadline, Order::Fair]),
        placement in prop::sample::select(vec![Placement::RegistryOrder, Placement::Spread, Placement::LeastLoaded]),
        durations in prop::collection::vec(2..20_u64, 7),
        foragers in 1..4_u32,
        failover_every in 2..9_u64,
    ) {
        let mut run = Run { cluster: cluster(&vec!["cpus=8"; foragers as usize]), ticks_left: BTreeMap::new() };
        run.cluster.set_policies(order, placement);
        let duration = |id: AttemptId| durations[id.instance.index as usize % durations.len()];
        run.cluster.sized("first", 8 * foragers, "cpus: 1");
        run.tick(duration);
        run.cluster.sized("large", 1, "cpus: 8");
        run.cluster.sized("small", 500, "cpus: 1");
        let longest = durations.iter().copied().max().unwrap_or_default();
        for tick in 0..longest.max(Reservation::DELAY.0 / TICK.0) + longest + 2 {
            run.tick(duration);
            if tick % failover_every == 0 {
                run.cluster.fail_over();
            }
        }
        prop_assert_ne!(run.cluster.instance(run.cluster.id("large", "a")).state, InstanceState::Ready);
        prop_assert!(run.cluster.state.demand().instances > 0, "small nodes must still wait");
    }
}

//! Sets wall clocks wrong by a year, first on a minority and then on a majority of queens, and finally corrects them.

use std::time::Duration;

use antfarm_client::views::ToolDefinition;
use antfarm_model::{CostClass, Manifest, Name};
use anyhow::{Context as _, ensure};
use tokio::time::sleep;

use crate::history::Goal;
use crate::random::Random;
use crate::sim::clock::millis;
use crate::sim::closing::await_goal;
use crate::sim::collector::RecordWriter;
use crate::sim::harness::{Harness, TIMEOUT};
use crate::sim::plan::Plan;

const YEAR_MS: i64 = 365 * 86_400_000;

/// The leader reads the voters' clocks at least once in this time.
const READ_TIMEOUT: Duration = Duration::from_millis(1_500);

/// The allowed error of cluster time: the leader's tolerance, plus the time to commit an entry.
const MAX_ERROR_MS: u64 = 2_000;

pub(super) async fn run(harness: &Harness, plan: &Plan, records: &mut RecordWriter) {
    let mut random = Random::new(plan.seed);
    let (first, error_ms) = (harness.any_queen(&mut random), if random.percent(50) { YEAR_MS } else { -YEAR_MS });
    let queens = harness.queens().len();
    for (wrong, expected_error_ms) in [((queens - 1) / 2, 0), (queens / 2 + 1, error_ms), (0, 0)] {
        for (position, queen) in harness.queens_from(first).enumerate() {
            let clocks = &harness.queens()[usize::from(queen) - 1].clocks;
            let now_wrong_ms = clocks.wall_ms().cast_signed() - harness.time.wall_ms().cast_signed();
            clocks.jump(if position < wrong { error_ms } else { 0 } - now_wrong_ms);
        }
        sleep(READ_TIMEOUT).await;
        await_goal(records, Goal::ClusterTime, async || check_time(harness, expected_error_ms).await).await;
    }
}

async fn check_time(harness: &Harness, error_ms: i64) -> anyhow::Result<()> {
    // Send a write, because each log entry updates the state's time from the leader's clocks.
    let manifest = Manifest::new(Name::new("stamp")?, CostClass::Io);
    harness.client(&harness.queen_ids(), TIMEOUT).define_tool(&ToolDefinition::new(&manifest, None)).await?;
    let clocks = harness.leader()?.with_queen(|queen, _| queen.read(|state| (state.wall(), state.elapsed())));
    let (wall, elapsed) = clocks.context("the leader is down")?;
    let expected = harness.time.wall_ms().saturating_add_signed(error_ms);
    ensure!(wall.0.abs_diff(expected) <= MAX_ERROR_MS, "cluster time is {} ms, not {expected} ms", wall.0);
    ensure!(elapsed.0 <= millis(harness.time.elapsed()), "elapsed time jumped to {} ms", elapsed.0);
    Ok(())
}

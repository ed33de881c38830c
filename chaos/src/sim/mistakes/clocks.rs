//! Wall clocks are set wrong by a year, first on a minority and then on a majority of queens, and are corrected.

use std::time::Duration;

use antfarm_model::{CostClass, Manifest, Name};
use anyhow::{Context as _, ensure};
use tokio::time::sleep;

use crate::history::Goal;
use crate::random::Random;
use crate::sim::chronicle::Pen;
use crate::sim::clock::millis;
use crate::sim::closing::goal;
use crate::sim::field::{Field, PATIENCE};
use crate::sim::plan::Plan;

const YEAR_MS: i64 = 365 * 86_400_000;

/// The leader reads the voters' clocks at least once in this time.
const READ_WITHIN: Duration = Duration::from_millis(1_500);

/// The leader's tolerance, plus the time to commit an entry.
const MAX_ERROR_MS: u64 = 2_000;

pub(super) async fn run(field: &Field, plan: &Plan, pen: &mut Pen) {
    let mut random = Random::new(plan.seed);
    let (first, error_ms) = (field.any_queen(&mut random), if random.percent(50) { YEAR_MS } else { -YEAR_MS });
    let queens = field.queens().len();
    for (wrong, expected_error_ms) in [((queens - 1) / 2, 0), (queens / 2 + 1, error_ms), (0, 0)] {
        for (position, queen) in field.queens_from(first).enumerate() {
            let clocks = &field.queens()[usize::from(queen) - 1].clocks;
            let now_wrong_ms = clocks.wall_ms().cast_signed() - field.time.wall_ms().cast_signed();
            clocks.jump(if position < wrong { error_ms } else { 0 } - now_wrong_ms);
        }
        sleep(READ_WITHIN).await;
        goal(pen, Goal::ClusterTime, async || check_time(field, expected_error_ms).await).await;
    }
}

async fn check_time(field: &Field, error_ms: i64) -> anyhow::Result<()> {
    // Any write stamps the state with the leader's clocks.
    let manifest = Manifest::new(Name::new("stamp")?, CostClass::Io);
    field.client(&field.queen_ids(), PATIENCE).put_tool(&(&manifest).into()).await?;
    let leader = field.queens().iter().find(|queen| queen.leads());
    let clocks = leader.and_then(|leader| leader.look(|queen, _| queen.read(|state| (state.wall(), state.elapsed()))));
    let (wall, elapsed) = clocks.context("no queen leads")?;
    let expected = field.time.wall_ms().saturating_add_signed(error_ms);
    ensure!(wall.0.abs_diff(expected) <= MAX_ERROR_MS, "cluster time is {} ms, not {expected} ms", wall.0);
    ensure!(elapsed.0 <= millis(field.time.elapsed()), "elapsed time jumped to {} ms", elapsed.0);
    Ok(())
}

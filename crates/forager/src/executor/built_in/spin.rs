//! The `spin` tool, which keeps a CPU busy.

use std::hint::black_box;
use std::time::Duration;

use antfarm_env::Env;

/// The number of busy-loop iterations between clock checks and yields. They take some tens of microseconds, so other
/// tasks are not starved.
const ROUNDS: u64 = 20_000;

/// Keeps the CPU busy for `length`, yielding regularly to other tasks.
pub(super) async fn spin(env: &Env, length: Duration) {
    let end = env.monotonic() + length;
    let mut state: u64 = 1;
    while env.monotonic() < end {
        for _ in 0..ROUNDS {
            state = black_box(state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1));
        }
        tokio::task::yield_now().await;
    }
}

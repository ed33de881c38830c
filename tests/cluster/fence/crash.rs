//! A fence that `antfarm fence` has admitted stays recorded after `kill -9` at any moment. Power loss is tested
//! separately, on an in-memory disk.

use std::time::Instant;

use antfarm_testkit::Random;

use crate::fence::fixtures::{Fences, text};

const ROUNDS: u64 = 60;

#[test]
fn lower_fences_stay_refused_after_the_fence_command_is_killed_at_a_random_moment() {
    let fences = Fences::new();
    let log = text(fences.scratch.path("log"));
    let mut random = Random::named("when to kill");
    let mut killed_before_it_ran = 0;
    // Kill at a random time within twice the duration of one call, so that on any machine about half of the kills come
    // before the command writes its line.
    let most_micros = 2 * fences.check(1).exits(0).took.as_micros();
    let most_micros = usize::try_from(most_micros).expect("it took less than a century");
    for fence in 1..=ROUNDS {
        let shown = fence.to_string();
        let command = ["sh", "-c", r#"echo "$1" >> "$2""#, "effect", &shown, &log];
        let mut running = fences.command(fence, &["--wait", "1m"], &command).start();
        let (begun, wait) = (Instant::now(), random.in_range(0..most_micros));
        while begun.elapsed().as_micros() < wait as u128 {
            std::thread::yield_now();
        }
        running.kill();
        let effects = fences.lines("log");
        let Some(highest) = effects.last().and_then(|line| line.parse::<u64>().ok()) else { continue };
        killed_before_it_ran += u32::from(highest < fence);
        if highest > 1 {
            let _ = fences.check(highest - 1).exits(76);
        }
    }
    let effects: Vec<u64> = fences.lines("log").iter().map(|line| line.parse().expect("a fence")).collect();
    assert!(effects.is_sorted(), "{effects:?}");
    let _ = fences.check(ROUNDS + 1).exits(0); // no stale lock or partial file blocks the next call
    println!("{} had an effect, {killed_before_it_ran} were killed before", effects.len());
}

//! Fuzzes cron expressions.

use antfarm_model::{Timing, WallTime};

use crate::Calendar;

#[test]
fn accepted_cron_expressions_have_a_next_time() {
    let read =
        |bytes: &[u8]| Calendar::new(&Timing::Cron(str::from_utf8(bytes).ok()?.into()), "Australia/Lord_Howe").ok();
    antfarm_fuzzing::Target::new(env!("CARGO_MANIFEST_DIR"), "accepted_cron_expressions_have_a_next_time")
        .sample("*/15 0-6,22 1,L jan-nov/2 mon-fri")
        .sample("5/20 30 2 15W * 5#2")
        .sample("0 50-10/7 22-2 ? november-february friday-1")
        .sample("@weekly")
        .tokens(&[
            "*", "/", "-", ",", " ", "L", "W", "#", "?", "+", "0", "7", "31", "59", "65535", "sun", "feb", "\u{df}",
        ])
        .run(read, |bytes, calendar| {
            let after = WallTime(1_796_104_800_000);
            let next = calendar.next_after(after).expect("an accepted expression matches");
            let timing = Timing::Cron(String::from_utf8_lossy(bytes).into());
            assert!(crate::warnings(&timing, "UTC", after).iter().all(|warning| warning.path == "cron"));
            assert!(next.at > after);
            assert_eq!(calendar.last_until(next.at), Some(next));
        });
}

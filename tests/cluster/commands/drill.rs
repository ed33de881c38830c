//! Drills on a temporary cluster pass on a correct build, and fail on a build with deliberately planted bugs.

use std::path::Path;
use std::time::Duration;

use antfarm_testkit::{Command, Scratch, Turn, processes_in};
use serde_json::Value;

fn drill<'a>(report: &'a Value, name: &str) -> &'a Value {
    let found = report["drills"].as_array().and_then(|drills| drills.iter().find(|drill| drill["name"] == name));
    found.unwrap_or_else(|| panic!("{name} did not run: {report}"))
}

fn all_drills_pass(engine: &str) {
    let (_turn, scratch) = (Turn::exclusive(), Scratch::new());
    let (page, temporary) = (scratch.path("report.html"), scratch.path("tmp"));
    std::fs::create_dir(&temporary).expect("it is writable");
    let run = ["drill", "run", "--all", "--local", "--trials", "1", "--json", "--engine", engine, "--report"];
    let command =
        Command::antfarm(run.into_iter().chain(page.to_str())).env("TMPDIR", temporary.to_str().expect("UTF-8"));
    let report = command.within(Duration::from_mins(5)).run().exits(0).json();
    assert_eq!((&report["passed"], &report["trials"]), (&true.into(), &15.into()), "{report}");
    assert_eq!((&report["lost_writes"], &report["duplicate_starts"]), (&0.into(), &0.into()), "{report}");
    assert!(report["acknowledged_writes"].as_u64() >= Some(10) && report["write_gap"]["max_ms"].as_f64() > Some(0.0));
    for name in [
        "transfer",
        "kill-leader",
        "pause-leader",
        "isolate-leader",
        "rolling-restart",
        "stale-leader",
        "lose-disk",
        "block-leader-api",
        "stall-replication",
    ] {
        let drill = drill(&report, name);
        assert!(
            drill["terms"].as_u64() >= Some(1) && drill["first_assignment"]["max_ms"].as_f64() > Some(0.0),
            "{drill}"
        );
    }
    assert!(drill(&report, "lose-forager")["reissued_attempts"].as_u64() >= Some(1), "{report}");
    let stale = drill(&report, "stale-leader")["runs"].as_array().and_then(|runs| runs.last()).expect("a run");
    let rejected = stale["rejected"].as_array().and_then(|all| all.iter().find(|one| one["message"] == "task.assign"));
    let [old, new] =
        ["epoch", "forager_epoch"].map(|key| rejected.and_then(|one| one[key].as_u64()).expect("an epoch"));
    let html = std::fs::read_to_string(page).expect("the page was written");
    assert!(old < new && html.contains(&format!("a forager in epoch {new} rejected")), "{stale}");
    assert!(html.contains(&format!("from epoch {old}")) && html.contains("<svg") && !html.contains("<script"));
    assert_eq!(processes_in(&temporary), [0; 0]);
    assert_eq!(std::fs::read_dir(temporary).expect("it exists").count(), 0, "nothing is left behind");
}

#[test]
#[ignore = "needs an optimized build"]
fn every_drill_passes_on_the_sled_storage_engine() {
    all_drills_pass("sled");
}

#[test]
#[ignore = "long: a minute; the other drill tests use this engine"]
fn long_check_every_drill_passes_on_the_segments_storage_engine() {
    all_drills_pass("segments");
}

#[test]
fn listing_drills_and_a_dry_run_need_no_cluster() {
    let list = Command::antfarm(["drill", "list", "--json"]).run().exits(0).json();
    assert_eq!(list["drills"].as_array().map(Vec::len), Some(16));
    assert_eq!(drill(&list, "lose-quorum")["needs"][0], "--local");
    assert_eq!(drill(&list, "lose-disk")["needs"][2], "repair.enabled");
    let plan = Command::antfarm(["drill", "run", "manual", "transfer", "--local", "--dry-run", "--json"])
        .run()
        .exits(0)
        .json();
    assert_eq!((&drill(&plan, "manual")["trials"], &drill(&plan, "transfer")["trials"]), (&1.into(), &3.into()));
}

#[test]
fn invalid_drill_arguments_are_refused_before_any_cluster_is_contacted() {
    for (arguments, cause) in [
        (&["lose-quorum"][..], "only with --local"),
        (&["lose-disk"], "only with --local"),
        (&["transfer", "transfer"], "named twice"),
        (&["transfer", "--budget", "0s"], "greater than zero"),
        (&["transfer", "--report", "/dev/null/report.html"], "--report: cannot write"),
        (&["kill-leeder"], "kill-leader"),
    ] {
        let finished = Command::antfarm(["drill", "run"].iter().chain(arguments)).run().exits(2);
        assert!(finished.stderr.contains(cause), "{}", finished.stderr);
    }
}

#[test]
#[ignore = "needs a build with planted bugs in ANTFARM_PLANTED_BIN"]
fn planted_bugs_fail_a_drill_and_its_report_names_the_violation() {
    let binary = std::env::var("ANTFARM_PLANTED_BIN").expect("ANTFARM_PLANTED_BIN is set");
    let _turn = Turn::exclusive();
    for (bug, name, violation) in [
        ("40", "isolate-leader", "lost_write"),
        ("20", "transfer", "duplicate_start"),
        ("5", "stale-leader", "stale_epoch_accepted"),
    ] {
        let run = || Command::with_binary(Path::new(&binary), ["drill", "run", name, "--local", "--json"]);
        assert_eq!(run().run().exits(0).json()["passed"], true, "without M{bug}");
        let report = run().env("ANTFARM_PLANTED_BUG", bug).run().exits(1).json();
        let violations = report["violations"].as_array().expect("a list");
        assert!(report["passed"] == false && violations.iter().any(|one| one["kind"] == violation), "M{bug}: {report}");
        println!("M{bug}: {}", violations[0]);
    }
}

//! An unoptimized build says so, without changing standard output.

use antfarm_testkit::{Command, Turn};

use crate::support::dev_cluster::Dev;

fn warnings(text: &str) -> usize {
    text.lines().filter(|line| line.contains("not optimized") && line.contains("cargo install --locked")).count()
}

#[test]
fn bench_dev_and_each_daemon_warn_once_if_the_build_is_not_optimized() {
    let bench = {
        let _turn = Turn::exclusive();
        Command::antfarm("bench schedule --json --nodes 10 --graphs 1 --runs 1".split(' ')).run().exits(0)
    };
    assert!(bench.json().is_object());
    let expected = warnings(&bench.stderr);
    // Only a binary in Cargo's own directories has a known profile.
    let binary = antfarm_testkit::binary();
    for (profile, count) in [("debug/antfarm", 1), ("release/antfarm", 0), ("dist/antfarm", 0)] {
        assert!(!binary.ends_with(profile) || expected == count, "{}", bench.stderr);
    }
    let dev = Dev::start(&["--queens", "1", "--foragers", "1"]);
    for (daemon, started) in [("queen-1", "queen started"), ("forager-1", "forager started")] {
        dev.wait_for_log(daemon, started, 1);
        dev.wait_for_log(daemon, "not optimized", expected);
    }
    assert_eq!((warnings(&dev.running.stderr()), warnings(&dev.running.stdout())), (expected, 0));
}

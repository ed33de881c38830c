//! Running programs are unaffected when their forager is restarted or upgraded.

use antfarm_testkit::{Cluster, Forager, wait_until};
use anyhow::ensure;

use crate::support::fixtures::SHORT_TIMEOUT;
use crate::support::forking_program::{all_alive, processes, release_programs, starts, submit, with_forking_program};

fn assert_program_survives(stop_forager: impl Fn(&Forager)) {
    let cluster = with_forking_program(Cluster::spec().foragers(1));
    submit(&cluster, "guarded");
    let pids = processes(&cluster, "guarded");
    let keeper = cluster.forager(1).keeper();
    for _ in 0..2 {
        stop_forager(cluster.forager(1));
        assert!(all_alive(&pids), "it runs without its forager");
        cluster.forager(1).start();
        wait_until("the forager to be back with its work", SHORT_TIMEOUT, || {
            let forager = cluster.get("/v1/foragers/forager-1")?.ok()?;
            ensure!(
                forager["state"] == "ready" && forager["attempts"].as_array().map(Vec::len) == Some(1),
                "{forager}"
            );
            let logs = cluster.antfarm(&["node", "logs", "guarded/only"]);
            ensure!(logs.code == Some(0) && logs.stdout == "about to wait\n", "{logs:?}");
            Ok(())
        });
    }
    assert!(all_alive(&pids));
    assert_eq!(cluster.forager(1).keeper(), keeper);
    release_programs(&cluster);
    cluster.wait_for_success("guarded", SHORT_TIMEOUT);
    assert_eq!(starts(&cluster, "guarded"), 1);
    let shown = cluster.antfarm(&["node", "show", "guarded/only", "--json"]).exits(0).json();
    assert_eq!(shown["result"], "done", "{shown}");
    assert_eq!(shown["attempt_list"].as_array().map(Vec::len), Some(1), "{shown}");
    assert_eq!(shown["attempt_list"][0]["state"], "succeeded", "{shown}");
}

#[test]
fn a_guarded_program_survives_a_forager_restart_after_sighup() {
    assert_program_survives(|forager| assert!(forager.hang_up().success()));
}

#[test]
fn a_guarded_program_survives_a_forager_restart_after_sigkill() {
    assert_program_survives(|forager| forager.kill());
}

#[test]
fn a_second_forager_on_the_same_data_directory_is_refused_with_the_reason() {
    let cluster = Cluster::spec().foragers(1).start();
    let config = cluster.scratch().path("forager-1.toml");
    let refused = cluster.antfarm(&["forager", "run", "--config", config.to_str().expect("UTF-8")]).exits(1);
    assert!(refused.stderr.contains("another process is using this data directory"), "{}", refused.stderr);
}

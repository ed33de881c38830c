//! Self-repair and spares, and the losses that need a recovery or a restore instead.

use antfarm_testkit::{Cluster, Queen, wait_until};
use anyhow::ensure;
use serde_json::json;

use super::{SHORT_LEASE, get, offline, run_graph, wipe};
use crate::support::fixtures::GRAPH_TIMEOUT;

pub(super) const REPAIR: &str = "[repair]\nenabled = true\n";

pub(super) fn restart_empty(cluster: &Cluster, queens: &[&Queen]) {
    for queen in queens {
        queen.kill();
        wipe(cluster, queen);
    }
    for queen in queens {
        queen.start();
    }
}

pub(super) fn await_repair(queen: &Queen) {
    wait_until("the repair", GRAPH_TIMEOUT, || {
        let found = &queen.http().get("/v1/cluster/overview")?.ok()?["redundancy"];
        let generation = &found["members"][usize::from(queen.id()) - 1]["generation"];
        ensure!(found["failure_tolerance"] == 1 && generation.as_u64() > Some(0), "{found}");
        Ok(())
    });
}

/// Waits until `cluster status --all` exits with `code` and prints `text`.
fn await_status(cluster: &Cluster, code: i32, text: &str) {
    wait_until(text, GRAPH_TIMEOUT, || {
        let status = cluster.antfarm(&["cluster", "status", "--all"]);
        ensure!(status.code == Some(code) && status.stdout.contains(text), "{}", status.stdout);
        Ok(())
    });
}

fn await_unready(queen: &Queen, reason: &str) {
    wait_until(reason, GRAPH_TIMEOUT, || {
        let ready = queen.http().get("/readyz")?;
        ensure!(ready.status == 503 && ready.body.contains(reason), "{}", ready.body);
        Ok(())
    });
}

#[test]
fn on_sled_one_wiped_queen_repairs_itself_but_two_wait_for_a_recovery_that_loses_nothing() {
    let settings = format!("{REPAIR}{SHORT_LEASE}[storage]\nengine = \"sled\"\n");
    let cluster = Cluster::spec().foragers(1).queen_settings(&settings).start();
    let [one, two, survivor] = cluster.queens() else { panic!("there are three") };
    run_graph(&cluster, "before");
    restart_empty(&cluster, &[survivor]);
    await_repair(survivor);
    await_status(&cluster, 0, "1 more failure (spares: 0, self-repair: on)");

    restart_empty(&cluster, &[one, two]);
    await_unready(two, "antfarm cluster recover");
    await_status(&cluster, 3, "antfarm cluster recover");
    await_status(&cluster, 3, " empty "); // only the survivor lists members, and its address comes last
    let found = &survivor.status().expect("it responds")["redundancy"];
    let generations = [0, 1, 2].map(|position| &found["members"][position]["generation"]);
    assert_eq!(json!([found["failure_tolerance"], generations]), json!([null, [0, 0, 1]]));

    survivor.stop();
    let _ = offline(&cluster, survivor, &["recover", "--keep-members"]).exits(0);
    survivor.start();
    await_status(&cluster, 0, "1 more failure");
    assert_eq!(get(&cluster, "/v1/graphs/before")["state"], "succeeded");
    run_graph(&cluster, "after");
}

#[test]
fn queens_that_all_come_back_empty_are_unhealthy_while_the_old_foragers_refuse_them() {
    let cluster = Cluster::spec().foragers(1).queen_settings(REPAIR).start();
    run_graph(&cluster, "before");
    restart_empty(&cluster, &Vec::from_iter(cluster.queens()));
    await_status(&cluster, 3, "refused_by_foragers");
    cluster.queens().iter().for_each(|queen| await_unready(queen, "antfarm cluster restore"));
}

#[test]
fn a_spare_takes_the_place_of_a_dead_voter_and_the_cluster_survives_a_second_failure() {
    let cluster = Cluster::spec().foragers(1).queen_settings("[repair]\nspare_after = \"5s\"\n").start();
    let spare = cluster.late_queen();
    spare.start();
    let (http, raft) = (spare.http().url().replace("http://", ""), cluster.raft(&spare).to_string());
    let _ = cluster.antfarm(&["cluster", "add", "--id", "4", "--http", &http, "--raft", &raft, "--spare"]).exits(0);
    assert!(cluster.antfarm(&["cluster", "spare", "1"]).exits(4).stderr.contains("is a voter"));
    assert!(cluster.antfarm(&["cluster", "spare", "9"]).exits(4).stderr.contains("there is no member 9"));
    for (arguments, shown) in [(&["4", "--off"][..], "spares: 0"), (&["4"], "spares: 1")] {
        let _ = cluster.antfarm(&[&["cluster", "spare"], arguments].concat()).exits(0);
        await_status(&cluster, 0, shown);
    }
    cluster.queen(3).kill();
    await_status(&cluster, 0, "1 more failure (spares: 0");
    cluster.queen(2).kill();
    run_graph(&cluster, "after");
    wait_until("the metric to fall", GRAPH_TIMEOUT, || {
        ensure!(spare.metric("antfarm_failure_tolerance")? < 1.0, "it is unchanged");
        Ok(())
    });
}

//! Self-repair and spares, and the losses that need a recovery or a restore instead.

use antfarm_testkit::{Cluster, Queen, Scratch, wait_until};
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
pub(super) fn await_status(cluster: &Cluster, code: i32, text: &str) {
    wait_until(text, GRAPH_TIMEOUT, || {
        let status = cluster.antfarm(&["cluster", "status", "--all"]);
        ensure!(status.code == Some(code) && status.stdout.contains(text), "{}", status.stdout);
        Ok(())
    });
}

pub(super) fn await_unready(queen: &Queen, reason: &str) {
    wait_until(reason, GRAPH_TIMEOUT, || {
        let ready = queen.http().get("/readyz")?;
        ensure!(ready.status == 503 && ready.body.contains(reason), "{}", ready.body);
        Ok(())
    });
}

#[test]
#[ignore = "needs an optimized build"]
fn on_sled_one_wiped_queen_repairs_itself_but_two_wait_for_a_recovery_that_loses_nothing() {
    let settings = format!("{REPAIR}{SHORT_LEASE}[storage]\nengine = \"sled\"\n");
    let cluster = Cluster::spec().foragers(1).queen_settings(&settings).start();
    let [one, two, survivor] = cluster.queens() else { panic!("there are three") };
    run_graph(&cluster, "before");
    restart_empty(&cluster, &[survivor]);
    wait_until("readiness", GRAPH_TIMEOUT, || {
        ensure!(survivor.http().get("/readyz")?.status == 200, "not yet");
        Ok(())
    });
    let role = &survivor.status().expect("it responds")["redundancy"]["members"][2];
    assert!(role["generation"] == 1 && role["replaces"].is_null(), "it was ready before it voted: {role}");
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
    let scratch = Scratch::new();
    let store = scratch.path("backups").display().to_string();
    let settings = format!("{REPAIR}[backup]\nevery = \"1s\"\nurl = \"file://{store}\"\n");
    let cluster = Cluster::spec().foragers(1).queen_settings(&settings).start();
    let await_backup = |count: u64| {
        wait_until("a backup", GRAPH_TIMEOUT, || {
            let newest = &cluster.get("/v1/cluster/backups")?.ok()?["backups"][0];
            ensure!(newest["graphs"] == count && newest["foragers"] == count, "{newest}");
            Ok(newest["cluster_uid"].as_str().unwrap_or_default().to_owned())
        })
    };
    run_graph(&cluster, "before");
    let old = await_backup(1);
    restart_empty(&cluster, &Vec::from_iter(cluster.queens()));
    await_status(&cluster, 3, "refused_by_foragers");
    cluster.queens().iter().for_each(|queen| await_unready(queen, "antfarm cluster restore"));
    let refused =
        cluster.queen(1).http().post("/v1/graphs", r#"{"nodes": {"a": {"tool": "noop"}}}"#).expect("it responds");
    assert!(refused.status == 409 && refused.body.contains("started without its data"), "{}", refused.body);

    let empty = await_backup(0);
    assert!(cluster.antfarm(&["drill", "run", "transfer", "--yes"]).exits(4).stderr.contains("refused_by_foragers"));
    let drill = cluster.command(&["drill", "run", "restore", "--yes"]).within(GRAPH_TIMEOUT).run().exits(0);
    assert!(drill.stderr.contains("probably started empty"), "{}", drill.stderr);

    let listed = cluster.antfarm(&["cluster", "backups"]).exits(0).stdout;
    cluster.queens().iter().for_each(|queen| queen.kill());
    let restore = |source: &str| offline(&cluster, cluster.queen(1), &["restore", source, "--force"]);
    for text in [listed, restore("latest").exits(4).stderr, restore(&store).exits(4).stderr] {
        let is_marked = |uid: &str| text.lines().any(|line| line.contains(uid) && line.contains("(empty?)"));
        assert!(is_marked(&empty) && !is_marked(&old), "{text}");
    }
    for typo in ["newest", "s3:/bucket", "s4://bucket", &format!("file://{store}x")] {
        assert!(restore(typo).exits(2).stderr.contains("give a backup file"), "{typo}");
    }
    let objects = std::fs::read_dir(format!("{store}/{old}/backups")).expect("it has backups").flatten();
    for receipt in objects.map(|it| it.path()).filter(|it| it.extension().is_some_and(|it| it == "json")) {
        std::fs::write(receipt, "").expect("it is writable");
    }
    assert!(restore("latest").exits(4).stderr.contains("damaged receipt"));
    assert!(restore(&format!("{store}/{old}")).exits(0).json()["backup"].to_string().contains(&old));
}

#[test]
fn a_cluster_that_started_empty_refuses_work_until_it_is_accepted_even_with_new_foragers_and_after_restarts() {
    let cluster = Cluster::spec().foragers(1).start();
    run_graph(&cluster, "before");
    let restart_queens = || {
        cluster.queens().iter().for_each(|queen| assert!(queen.stop().success()));
        cluster.queens().iter().for_each(|queen| queen.start());
    };
    let await_refusal = || cluster.queens().iter().for_each(|queen| await_unready(queen, "antfarm cluster accept"));
    restart_empty(&cluster, &Vec::from_iter(cluster.queens()));
    await_refusal();

    let forager = &cluster.foragers()[0];
    forager.stop();
    std::fs::remove_dir_all(cluster.scratch().path(forager.name())).expect("it exists");
    forager.start();
    restart_queens();
    wait_until("the new forager", GRAPH_TIMEOUT, || {
        ensure!(cluster.get("/v1/foragers")?.ok()?["foragers"][0]["state"] == "ready", "it has not joined");
        Ok(())
    });
    await_refusal();
    let graph = cluster.scratch().write("graph.yaml", "{id: g, nodes: {a: {tool: noop}}}");
    assert!(cluster.antfarm(&["submit", &graph.to_string_lossy()]).exits(4).stderr.contains("antfarm cluster accept"));

    assert!(cluster.antfarm(&["cluster", "accept"]).exits(0).stdout.contains("the cluster takes work"));
    await_status(&cluster, 0, "1 more failure");
    assert!(cluster.antfarm(&["cluster", "accept"]).exits(0).stdout.contains("was not waiting"));
    restart_queens();
    for queen in cluster.queens() {
        let health = wait_until("a response", GRAPH_TIMEOUT, || queen.http().get("/v1/cluster/health")?.ok());
        assert_eq!(health["needs_acceptance"], false);
    }
    run_graph(&cluster, "after");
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
    assert_ne!(cluster.queen(1).status().expect("it responds")["redundancy"]["failure_tolerance"], 1);
    run_graph(&cluster, "after");
    wait_until("the metric to fall", GRAPH_TIMEOUT, || {
        ensure!(spare.metric("antfarm_failure_tolerance")? < 1.0, "it is unchanged");
        Ok(())
    });
}

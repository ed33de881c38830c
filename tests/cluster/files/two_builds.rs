//! Files in a cluster that is upgraded from a release.

use antfarm_testkit::{Cluster, Scratch, binary, wait_until};
use anyhow::ensure;
use serde_json::json;
use toml::toml;

use super::site::{amend, utf8};
use super::stored_logs::with_store;
use crate::operations::two_builds::{V0_1_1, V0_2_0};
use crate::support::fixtures::{GRAPH_TIMEOUT, single};

#[test]
#[ignore = "needs the released binaries in ANTFARM_RELEASES"]
fn a_graph_with_files_is_refused_until_the_queens_are_upgraded_and_then_waits_for_a_current_forager() {
    let old = V0_1_1.binary();
    let cluster = Cluster::spec().binary(&old).foragers(1).forager_settings("allow_shell = true").start();
    let (scratch, forager) = (cluster.scratch(), cluster.forager(1));
    let url = format!("file://{}", scratch.path("store").display());
    let add_store = |name: &str| amend(&scratch.path(&format!("{name}.toml")), toml! { store = { url = (&*url) } });
    scratch.write("make.sh", "echo made > out\n");
    let nodes = json!({
        "make": {"run": "sh make.sh", "outputs": "out"},
        "use": {"run": "grep made out", "inputs": "make"},
    });
    let graph = scratch.write("g.json", &json!({"id": "g", "files": "make.sh", "nodes": nodes}).to_string());
    let submit = || cluster.antfarm(&["submit", utf8(&graph)]);

    for queen in cluster.queens() {
        let refused = submit().exits(4);
        assert!(refused.stderr.contains("upgrade"), "{}", refused.stderr);
        queen.kill();
        add_store(queen.name());
        queen.start_with(binary());
        cluster.agrees();
    }
    assert!(submit().exits(4).stderr.contains("antfarm cluster upgrade"));
    let _ = cluster.antfarm(&["cluster", "upgrade"]).exits(0);
    let _ = submit().exits(0);
    wait_until("the old forager to be named", GRAPH_TIMEOUT, || {
        let why = cluster.antfarm(&["node", "explain", "g/make"]).stdout;
        ensure!(why.contains("too old for files"), "{why}");
        Ok(())
    });

    assert!(forager.stop().success());
    let released = std::fs::read_to_string(scratch.path("forager-1.toml")).expect("it has a configuration");
    add_store(forager.name());
    forager.start_with(binary());
    cluster.wait_for_success("g", GRAPH_TIMEOUT);

    // The journal has held records about outputs, which 0.1.1 cannot read.
    assert!(forager.stop().success());
    scratch.write("forager-1.toml", &released);
    forager.start_with(&old);
    cluster.submit(&single("plain", "noop", &json!({})));
    cluster.wait_for_success("plain", GRAPH_TIMEOUT);
}

#[test]
#[ignore = "needs the released binaries in ANTFARM_RELEASES"]
fn the_marker_of_version_0_2_0_is_renewed_after_the_upgrade_while_its_forager_keeps_passing_files() {
    let (shared, old) = (Scratch::new(), V0_2_0.binary());
    let cluster = with_store(&shared, "", "allow_shell = true").binary(&old).start();
    let pass_file = |id: &str| {
        let nodes =
            json!({"make": {"run": "echo 1 > out", "outputs": "out"}, "use": {"run": "cat out", "inputs": "make"}});
        cluster.submit(&json!({"id": id, "nodes": nodes}));
        cluster.wait_for_success(id, GRAPH_TIMEOUT);
    };
    pass_file("released");
    let namespace = cluster.get("/v1/store").and_then(|it| it.ok()).expect("it has a store")["namespace"].clone();
    let directory = shared.path(&format!("store/{}/markers", namespace.as_str().expect("it has a unique id")));
    let markers =
        || -> Vec<_> { std::fs::read_dir(&directory).expect("it exists").flatten().map(|it| it.path()).collect() };
    let released = markers();
    for queen in cluster.queens() {
        queen.kill();
        queen.start_with(binary());
        cluster.agrees();
    }
    pass_file("mixed");
    assert_eq!(markers(), released);

    let _ = cluster.antfarm(&["cluster", "upgrade"]).exits(0);
    wait_until("a renewal to replace the released marker", GRAPH_TIMEOUT, || {
        ensure!(!markers().contains(&released[0]), "{:?}", markers());
        Ok(())
    });
    pass_file("old-forager");
    assert!(cluster.forager(1).stop().success());
    cluster.forager(1).start_with(binary());
    pass_file("new-forager");
    assert!(cluster.antfarm(&["node", "files", "released/make"]).exits(0).stdout.contains("out"));
}

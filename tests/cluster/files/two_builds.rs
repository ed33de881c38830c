//! Files in a cluster that is upgraded from 0.1.1.

use antfarm_testkit::{Cluster, binary, wait_until};
use anyhow::ensure;
use serde_json::json;
use toml::toml;

use super::site::{amend, utf8};
use crate::operations::two_builds::V0_1_1;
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

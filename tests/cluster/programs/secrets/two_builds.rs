//! Masking in clusters that mix this version with 0.1.1, which supports neither the masked flag nor `on_masked`.

use antfarm_testkit::binary;

use super::*;
use crate::operations::two_builds::V0_1_1;

const STRICT: &str = "on_masked = \"fail\"";
const COMMENTED: &str = "# strict";

/// Restarts the forager with the old or the current build, and leaves its keeper running.
fn replace_forager(cluster: &Cluster, is_old: bool) {
    assert!(cluster.forager(1).hang_up().success());
    start_forager(cluster, is_old);
}

/// Adapts the forager's configuration to the old or the current build, and starts that build.
fn start_forager(cluster: &Cluster, is_old: bool) {
    let (forager, file) = (cluster.forager(1), "forager-1.toml");
    let config = std::fs::read_to_string(cluster.scratch().path(file)).expect("it has a configuration");
    let (from, to) = if is_old { (STRICT, COMMENTED) } else { (COMMENTED, STRICT) };
    cluster.scratch().write(file, &config.replace(from, to));
    forager.start_with(&if is_old { V0_1_1.binary() } else { binary().to_owned() });
}

/// Waits for a graph's first attempt to succeed with a masked result, and returns whether it is flagged as masked.
fn is_flagged(cluster: &Cluster, id: &str) -> bool {
    cluster.wait_for_success(id, SHORT_TIMEOUT);
    let node = show(cluster, &format!("{id}/only"));
    assert!(node["attempts"] == 1 && node["result"] == "/srv/***/day.csv", "{node}");
    node["attempt_list"][0]["manner"] == "masked"
}

#[test]
#[ignore = "needs the released binaries in ANTFARM_RELEASES"]
fn a_rolled_back_forager_delivers_unflagged_masked_results_from_its_journal_and_its_keeper() {
    let cluster = start("warehouse");
    start_waiting(&cluster, "journaled", "lenient", "first");
    start_waiting(&cluster, "running", "lenient", "second");
    cluster.queens().iter().for_each(|queen| queen.kill());
    cluster.scratch().write("first", "");
    wait_for_masked_result(cluster.forager(1));
    replace_forager(&cluster, true);
    cluster.scratch().write("second", "");
    cluster.queens().iter().for_each(|queen| queen.start());
    assert!(!is_flagged(&cluster, "journaled") && !is_flagged(&cluster, "running"));
}

#[test]
#[ignore = "needs the released binaries in ANTFARM_RELEASES"]
fn a_forager_with_a_busy_old_keeper_does_not_offer_tools_that_set_on_masked_to_fail() {
    let cluster = start("warehouse");
    assert!(cluster.forager(1).stop().success());
    start_forager(&cluster, true);
    start_waiting(&cluster, "old", "lenient", "go");
    replace_forager(&cluster, false);
    cluster.scratch().write("go", "");
    assert!(!is_flagged(&cluster, "old"));
    let tools = &cluster.antfarm(&["forager", "show", "forager-1", "--json"]).exits(0).json()["tools"];
    assert!(tools.to_string().contains("lenient") && !tools.to_string().contains("strict"), "{tools}");

    replace_forager(&cluster, false);
    cluster.submit(&single("strict", "strict", &json!(PATH)));
    assert!(cluster.antfarm(&["graph", "wait", "strict"]).exits(1).stdout.contains("on_masked"));
}

#[test]
#[ignore = "needs the released binaries in ANTFARM_RELEASES"]
fn old_queens_accept_a_masked_result_without_its_flag() {
    let settings = TOOLS.replace(STRICT, COMMENTED);
    let cluster = Cluster::spec().binary(&V0_1_1.binary()).foragers(1).forager_settings(&settings).start();
    cluster.scratch().write("secret", "warehouse");
    replace_forager(&cluster, false);
    for tool in ["lenient", "strict"] {
        cluster.put_tool(tool, MANIFEST);
        cluster.submit(&single(tool, tool, &json!(PATH)));
    }
    assert!(!is_flagged(&cluster, "lenient"));
    wait_for_masked_result(cluster.forager(1));
    assert!(cluster.antfarm(&["graph", "wait", "strict"]).exits(1).stdout.contains("on_masked"));
}

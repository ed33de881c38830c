//! Queens and foragers detect that they do not see the cluster's store.

use antfarm_testkit::Turn;
use serde_json::json;
use toml::toml;

use super::machine::Machine;
use super::s3_server::{S3Server, SECRET_KEY};
use super::site::{Site, amend, start_queen};

#[test]
#[ignore = "needs root, SeaweedFS and curl"]
fn foragers_with_another_store_or_a_wrong_key_get_no_nodes_with_outputs_until_they_are_corrected() {
    const WRONG_KEY: &str = "wrong-secret-key";
    let (_turn, s3) = (Turn::take(), S3Server::start());
    let mut site = Site::configure(&s3, 1, 2);
    amend(site.machines[0].forager.config(), toml! { store.url = "s3://farm/other" });
    site.machines[1].secret_key = WRONG_KEY;
    site.launch();
    let store = site.wait_for_stores(&["different", "unreachable"]);
    assert!(!store.to_string().contains(WRONG_KEY), "{store}");
    site.wait_for_alarm("store_mismatch", "s3://farm/other");
    site.wait_for_alarm("store_unreachable", "forager-2");

    let nodes = json!({"plain": {"run": "true"}, "make": {"run": "echo 1 > made", "outputs": "made"}});
    site.submit(&json!({"id": "g", "nodes": nodes}));
    site.wait_for(&["node", "show", "g/plain"], |node| node["state"] == "succeeded");
    site.wait_for(&["node", "explain", "g/make"], |why| why["reason"] == "no_forager_with_store");

    amend(site.machines[0].forager.config(), toml! { store.url = "s3://farm/ants" });
    site.machines[1].secret_key = SECRET_KEY;
    site.machines.iter().for_each(Machine::restart);
    site.wait_for_success("g");
    assert_eq!(site.download(1, "g/make", "made"), "1\n");
    for alarm in ["store_mismatch", "store_unreachable"] {
        site.wait_for_end_of_alarm(alarm);
    }

    let queen = &site.queens[0];
    queen.kill().expect("a child process can be killed");
    amend(queen.config(), toml! { store.url = "s3://farm/other" });
    start_queen(queen);
    site.wait_for_alarm("store_mismatch", "queen 1 does not see");
    assert_eq!(s3.keys("other/"), [].into(), "nothing is written to the wrong store");
}

//! A forager fetches an input once, whatever programs do to their copies.

use antfarm_testkit::Turn;
use serde_json::json;

use super::s3_server::S3Server;
use super::site::Site;

#[test]
#[ignore = "needs root, SeaweedFS and curl"]
fn a_cached_input_is_not_fetched_again_after_a_program_overwrites_it_or_the_forager_restarts() {
    let (_turn, s3) = (Turn::take(), S3Server::start());
    let site = Site::start(&s3, 1, 2);
    let consumer = &site.machines[1];
    let check = "seq 1500000 | cmp - rows.txt; echo damaged | dd of=rows.txt conv=notrunc";
    site.submit(&json!({"id": "g", "nodes": {
        "make": {"run": "seq 1500000 > rows.txt", "pin": "forager-1", "outputs": "rows.txt"},
        "first": {"run": check, "pin": "forager-2", "inputs": "make"},
        "second": {"run": check, "pin": "forager-2", "inputs": "make", "after": "first"},
    }}));
    site.wait_for_success("g");
    let sorted = |mut paths: Vec<String>| {
        paths.sort();
        paths
    };
    let stored = sorted(site.machines[0].gateway.served("PUT"));
    assert!(stored.len() > 1, "{stored:?}");
    assert_eq!(sorted(consumer.gateway.served("GET")), stored, "each object is fetched once");

    consumer.restart();
    let _ = site.antfarm(&["graph", "retry", "g", "--from", "second", "--wait"]).exits(0);
    assert_eq!(sorted(consumer.gateway.served("GET")), stored);
}

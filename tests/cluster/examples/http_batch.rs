//! The example `http-batch` calls a local server with a secret, and posts an alert on failure.

use std::path::Path;

use antfarm_testkit::{Command, wait_until};
use anyhow::{Context, ensure};
use serde_json::json;

use crate::support::dev_cluster::Dev;
use crate::support::fixtures::SHORT_TIMEOUT;

fn file(name: &str) -> String {
    format!("{}/../examples/http-batch/{name}", env!("CARGO_MANIFEST_DIR"))
}

#[test]
#[ignore = "needs python3 and curl"]
fn the_http_batch_example_fetches_orders_and_reports_a_failure_without_leaking_the_token() {
    let dev = Dev::start_exclusive(&["--foragers", "1", "--tools", &file("tools.toml")]);
    let server = Command::with_binary(Path::new("python3"), [&file("server.py"), "0"]).start();
    let api = wait_until("the server and the tools", SHORT_TIMEOUT, || {
        ensure!(dev.running.stderr().contains("tools: "), "{}", dev.running.stderr());
        let printed = server.stdout();
        let url = printed.strip_prefix("listening on ").and_then(|url| url.strip_suffix('\n'));
        Ok(format!("api={}", url.with_context(|| server.stderr())?))
    });
    let graph = file("graph.yaml");
    let submit = |more: &[&str]| dev.command(&[&["submit", "--wait", &graph, "--param", &api], more].concat()).run();

    let _ = submit(&[]).exits(0);
    let report = dev.command(&["graph", "results", "http-batch", "report"]).run().exits(0).json();
    assert_eq!(report, json!([{"order": 1, "total": 10}, {"order": 2, "total": 20}, {"order": 3, "total": 30}]));
    assert!(!server.stdout().contains("alert:"), "{}", server.stdout());

    let _ = submit(&["--id", "bad", "--param", "orders=[1, 404]"]).exits(1);
    let failed = dev.command(&["node", "show", "bad/fetch[1]", "--json"]).run().exits(0).json();
    assert_eq!(failed["attempts"], 1, "{failed}");
    let log = dev.command(&["node", "logs", "bad/fetch[1]"]).run().exits(0).stdout;
    let token = std::fs::read_to_string(file("demo-token")).expect("the example has a token");
    let alerts = server.stdout();
    assert!(alerts.contains("alert: ") && alerts.contains("fetch[1]"), "{alerts}");
    for text in [failed.to_string(), log, alerts] {
        assert!(text.contains("no such order for token ***") && !text.contains(token.trim()), "{text}");
    }
}

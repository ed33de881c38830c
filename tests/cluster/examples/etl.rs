//! The ETL example fails, is fixed and is retried, using the commands in the example's comment.

use std::fs;
use std::path::Path;

use antfarm_testkit::{Command, Scratch, wait_until};
use anyhow::ensure;
use serde_json::json;

use crate::support::dev_cluster::Dev;
use crate::support::fixtures::SHORT_TIMEOUT;

#[test]
#[ignore = "needs sqlite3"]
fn retrying_the_fixed_etl_example_does_not_load_the_rows_again() {
    let (example, copy) = (Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples/etl"), Scratch::new());
    for name in ["etl.yaml", "tools.toml", "prices.csv", "sales-2026-12-01.csv"] {
        fs::copy(example.join(name), copy.path(name)).expect("the file can be copied");
    }
    let dev = Dev::start_exclusive(&["--tools", copy.path("tools.toml").to_str().expect("UTF-8")]);
    wait_until("the example's tools", SHORT_TIMEOUT, || {
        ensure!(dev.running.stderr().contains("tools: "), "{}", dev.running.stderr());
        Ok(())
    });
    let run = |line: &str| {
        let line = &line.replace("\"$PWD\"", copy.folder().to_str().expect("UTF-8"));
        let command = match line.strip_prefix("antfarm ") {
            Some(arguments) => dev.command(&arguments.split_whitespace().collect::<Vec<_>>()),
            None => Command::with_binary(Path::new("/bin/sh"), ["-c", line]),
        };
        command.in_folder(copy.folder()).run()
    };
    let graph = fs::read_to_string(copy.path("etl.yaml")).expect("the graph can be read");
    let lines: Vec<&str> = graph.lines().filter_map(|line| line.strip_prefix("#   $ ")?.split(" #").next()).collect();
    let [compress, submit, fix, retry, results] = lines[..] else { panic!("five commands: {lines:?}") };

    let _ = run(compress).exits(0);
    let failed = run(submit).exits(1);
    assert!(failed.stdout.contains("no such table: prices"), "{}", failed.stdout);
    let _ = run(fix).exits(0);
    let _ = run(retry).exits(0);
    assert_eq!(run(results).exits(0).json(), json!([{"day": "2026-12-01", "cents": 1400}]));

    let again = run(submit).exits(0);
    assert!(again.stderr.contains("nothing runs again"), "{}", again.stderr);
    assert_eq!(run("sqlite3 sales.db 'SELECT count(*) FROM sales'").exits(0).stdout.trim(), "3");
}

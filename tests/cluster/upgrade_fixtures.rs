//! Data directories written by Antfarm 0.1.0 open with nothing lost, and can be raised to the latest feature level.

use std::net::TcpListener;
use std::path::Path;

use antfarm_testkit::{Command, Finished, Http, Running, Scratch, Turn, wait_until};
use anyhow::ensure;
use serde_json::Value;

use crate::given::{GRAPH_WITHIN, SOON};

/// The engine and address of each queen. The addresses are part of the stored membership.
const QUEENS: [(&str, &str); 2] = [("segments", "127.1.0.10:7101"), ("sled", "127.1.0.10:7102")];

/// Held while the fixed addresses are in use, so that concurrent test runs take turns.
const ADDRESS_LOCK: &str = "127.1.0.10:7100";

#[test]
fn released_data_opens_whole_on_both_engines() {
    let _turn = Turn::take();
    let _addresses = wait_until("the fixture's addresses", GRAPH_WITHIN, || Ok(TcpListener::bind(ADDRESS_LOCK)?));
    let scratch = Scratch::new();
    copy(&Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/0.1.0/cluster"), scratch.folder());
    let expected = std::fs::read(scratch.path("expected.json")).expect("it was copied");
    let expected: Value = serde_json::from_slice(&expected).expect("it is JSON");

    // Alone, a queen has no quorum and shows exactly what it has read.
    for (engine, address) in QUEENS {
        let _queen = start(&scratch, "queen", engine);
        assert_contains(&get(address, "/v1/cluster"), &expected[engine]);
    }

    let queens = QUEENS.map(|(engine, _)| start(&scratch, "queen", engine));
    assert_responses(&expected);
    for graph in expected["graphs"].as_array().expect("a list") {
        let status = wait_until("a resubmission", SOON, || {
            let answer = http(QUEENS[0].1).post("/v1/graphs", &graph.to_string())?;
            ensure!(answer.status < 500, "{}", answer.body);
            Ok(answer.status)
        });
        assert_eq!(status, 200, "the digest is unchanged, so the graph is not new: {graph}");
    }
    for id in ["removed-in-snapshot", "removed-in-log"] {
        let file = scratch.write("graph.yaml", &format!("id: {id}\nnodes: {{b: {{tool: echo}}}}"));
        let refused = antfarm(&["submit", file.to_str().expect("UTF-8")]);
        assert!(refused.code != Some(0) && refused.stderr.contains("was removed"), "{refused:?}");
    }

    assert_eq!(get(QUEENS[0].1, "/v1/cluster")["feature_level"], 1, "new binaries alone do not raise the level");
    let refused = antfarm(&["forager", "remove", "forager-1"]).exits(4);
    assert!(refused.stderr.contains("`antfarm cluster upgrade`"), "{}", refused.stderr);
    assert_eq!(antfarm(&["cluster", "upgrade", "--json"]).exits(0).json()["feature_level"], 3);
    drop(queens);
    let _queens = QUEENS.map(|(engine, _)| start(&scratch, "queen", engine));
    assert_responses(&expected);
    for (_, address) in QUEENS {
        wait_until("level 3 after a restart", SOON, || {
            ensure!(get(address, "/v1/cluster")["feature_level"] == 3);
            Ok(())
        });
    }

    // The program cannot succeed a second time, so the result must come from the journal.
    let config = std::fs::read_to_string(scratch.path("forager.toml")).expect("it was copied");
    scratch.write("forager.toml", &config.replace("sleep 3", "exit 1"));
    let _forager = start(&scratch, "forager", "forager");
    let _ = antfarm(&["graph", "wait", "in-journal"]).exits(0);
    let fence = &expected["responses"]["/v1/graphs/in-journal/nodes/a/attempts"]["attempts"][0]["fence"];
    assert_eq!(&antfarm(&["node", "show", "in-journal/a", "--json"]).exits(0).json()["result"], fence);
}

#[test]
fn released_data_is_recovered_from_either_engine() {
    let _addresses = wait_until("the fixture's addresses", GRAPH_WITHIN, || Ok(TcpListener::bind(ADDRESS_LOCK)?));
    let scratch = Scratch::new();
    copy(&Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/0.1.0/cluster"), scratch.folder());
    let cluster = |arguments: &[&str]| {
        Command::antfarm([&["cluster", "--json"], arguments].concat()).in_folder(scratch.folder()).run().exits(0).json()
    };
    for (engine, _) in QUEENS {
        let before = cluster(&["inspect", engine]);
        cluster(&["recover", "--config", &format!("{engine}.toml")]);
        let after = cluster(&["inspect", engine]);
        assert!(before["feature_level"] == 1 && after["feature_level"] == 2, "{before} became {after}");
        assert!(before["graphs"].as_u64() > Some(0) && before["graphs"] == after["graphs"], "{before} became {after}");
    }
}

fn assert_responses(expected: &Value) {
    for (path, response) in expected["responses"].as_object().expect("a map") {
        assert_contains(&get(QUEENS[0].1, path), response);
    }
}

/// Asserts equality, except that objects may have gained fields.
fn assert_contains(actual: &Value, expected: &Value) {
    match (actual, expected) {
        (Value::Object(actual), Value::Object(expected)) => {
            for (key, value) in expected {
                assert_contains(actual.get(key).unwrap_or_else(|| panic!("no {key} in {actual:?}")), value);
            }
        }
        (Value::Array(actual), Value::Array(expected)) if actual.len() == expected.len() => {
            actual.iter().zip(expected).for_each(|(actual, expected)| assert_contains(actual, expected));
        }
        _ => assert_eq!(actual, expected),
    }
}

fn start(scratch: &Scratch, role: &str, name: &str) -> Running {
    Command::antfarm([role, "run", "--config", &format!("{name}.toml")]).in_folder(scratch.folder()).start()
}

fn antfarm(arguments: &[&str]) -> Finished {
    Command::antfarm(arguments).env("ANTFARM_SERVER", &http(QUEENS[0].1).url()).run()
}

fn http(address: &str) -> Http {
    Http::at(address.parse().expect("a socket address"))
}

fn get(address: &str, path: &str) -> Value {
    wait_until(&format!("GET {path}"), SOON, || http(address).get(path)?.ok())
}

fn copy(from: &Path, to: &Path) {
    if from.is_file() {
        return std::fs::write(to, std::fs::read(from).expect("it is readable")).expect("it is writable");
    }
    std::fs::create_dir_all(to).expect("it is writable");
    for entry in std::fs::read_dir(from).expect("the fixture exists") {
        let name = entry.expect("it is readable").file_name();
        copy(&from.join(&name), &to.join(&name));
    }
}

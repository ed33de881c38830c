//! Logs keep their exact bytes, and can be read from the object store after their forager is gone.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;

use antfarm_testkit::{Cluster, ClusterSpec, Command, Finished, Scratch, binary, kill, wait_until};
use anyhow::{Context, ensure};
use serde_json::{Value, json};

use crate::support::fixtures::{GRAPH_TIMEOUT, SHORT_TIMEOUT, single};

pub(super) const ONCE: &str = r#"{"cost_class": "cpu", "effects": "pure", "retries": 0}"#;

/// A cluster with one forager, whose store is in `shared`.
pub(super) fn with_store(shared: &Scratch, queen_settings: &str, forager_settings: &str) -> ClusterSpec {
    let store = format!("store.url = 'file://{}'\n", shared.path("store").display());
    let spec = Cluster::spec().foragers(1).queen_settings(&format!("{store}{queen_settings}"));
    spec.forager_settings(&format!("{store}{forager_settings}"))
}

/// The contents of the log objects below `folder`.
fn objects(folder: &Path) -> Vec<Vec<u8>> {
    let paths = std::fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    let is_log = |path: &Path| folder.ends_with("logs") && !path.to_string_lossy().contains('#');
    paths
        .flat_map(|path| if is_log(&path) { std::fs::read(path).into_iter().collect() } else { objects(&path) })
        .collect()
}

fn wait_for_upload(shared: &Scratch, text: &[u8]) {
    wait_until("the log in the store", GRAPH_TIMEOUT, || {
        let has_text = |object: &Vec<u8>| object.windows(text.len()).any(|window| window == text);
        ensure!(objects(shared.folder()).iter().any(has_text));
        Ok(())
    });
}

/// Runs `antfarm node logs` with its standard output in a file, until it succeeds. Returns the file and the messages.
fn logs(cluster: &Cluster, arguments: &str) -> (Vec<u8>, String) {
    wait_until("the log", SHORT_TIMEOUT, || {
        let line = format!("exec \"$0\" node logs {arguments} > printed");
        let shell = Command::with_binary(Path::new("sh"), ["-c", &line, binary().to_str().expect("UTF-8")]);
        let Finished { code, stderr, .. } =
            shell.env("ANTFARM_SERVER", &cluster.servers()).in_folder(cluster.scratch().folder()).run();
        ensure!(code == Some(0), "{stderr}");
        Ok((std::fs::read(cluster.scratch().path("printed"))?, stderr))
    })
}

fn log_route(cluster: &Cluster, graph: &str) -> String {
    let node = cluster.antfarm(&["node", "show", &format!("{graph}/only"), "--json"]).exits(0).json();
    format!("/v1/graphs/{graph}/nodes/only/attempts/{}/log", node["attempt_list"][0]["fence"])
}

/// The body of a response from a follower, which need not be text.
fn body(cluster: &Cluster, path: &str) -> Vec<u8> {
    wait_until(path, SHORT_TIMEOUT, || {
        let address = cluster.followers()[0].http().url().replace("http://", "");
        let (mut stream, mut response) = (TcpStream::connect(&address)?, Vec::new());
        stream.set_read_timeout(Some(SHORT_TIMEOUT))?;
        write!(stream, "GET {path} HTTP/1.0\r\nhost: {address}\r\n\r\n")?;
        stream.read_to_end(&mut response)?;
        ensure!(response.starts_with(b"HTTP/1.0 200"), "{}", String::from_utf8_lossy(&response));
        let head = response.windows(4).position(|window| window == b"\r\n\r\n").context("the headers do not end")?;
        Ok(response.split_off(head + 4))
    })
}

fn chunks(cluster: &Cluster, route: &str) -> Vec<Value> {
    let mut chunks = Vec::<Value>::new();
    while chunks.last().is_none_or(|last| last["more"] == true) {
        let offset = chunks.last().map_or(json!(0), |last| last["next_offset"].clone());
        chunks.push(serde_json::from_slice(&body(cluster, &format!("{route}/chunk?offset={offset}"))).expect("JSON"));
    }
    chunks
}

/// Ends a forager as the loss of its machine would.
fn destroy_forager(cluster: &Cluster) {
    let forager = cluster.forager(1);
    let keeper = forager.keeper();
    forager.kill();
    kill(keeper);
    std::fs::remove_dir_all(forager.data().join("logs")).expect("the forager has logs");
}

#[test]
#[ignore = "needs an optimized build"]
fn a_log_has_the_same_exact_bytes_and_offsets_on_its_forager_and_in_the_store() {
    // The length of the pattern is odd, so the chunk borders fall on different parts of it.
    let pattern = b"\xff\0\r\n\xf0\x9f\x90\x9c\xe2\x82\xac\x1b\xc3";
    let (shared, written) = (Scratch::new(), [&pattern.repeat(100_000)[..], b"end\xe2\x82"].concat());
    std::fs::write(shared.path("written"), &written).expect("it can be written");
    let script = format!("cat '{}' >&2", shared.path("written").display());
    let cluster = with_store(&shared, "", "").script("t", &script).start();
    cluster.put_tool("t", ONCE);
    cluster.submit(&single("g", "t", &json!(null)));
    cluster.wait_for_success("g", GRAPH_TIMEOUT);

    let gap = format!("\n[antfarm: {} bytes omitted]\n", written.len() - (1 << 20));
    let kept = [&written[..256 << 10], gap.as_bytes(), &written[written.len() - (768 << 10)..]].concat();
    let route = log_route(&cluster, "g");
    let check = || {
        assert!(logs(&cluster, "g/only") == (kept.clone(), String::new()));
        assert!(logs(&cluster, "g/only --follow").0 == [&kept[..], b"\n"].concat());
        assert!(body(&cluster, &route) == kept);
        chunks(&cluster, &route)
    };
    let relayed = check();
    assert!(relayed[0]["base64"].as_str().is_some_and(|bytes| bytes.starts_with("/wANCvCfkJzigqwb")));
    assert!(relayed[0]["text"].as_str().is_some_and(|text| text.starts_with("\u{fffd}\0\r\n🐜€\x1b\u{fffd}")));

    wait_for_upload(&shared, b"end\xe2\x82");
    cluster.forager(1).pause();
    assert!(chunks(&cluster, &route) == relayed, "a silent forager is not awaited");
    destroy_forager(&cluster);
    assert!(check() == relayed);
}

#[test]
#[ignore = "needs an optimized build"]
fn a_lost_attempt_leaves_a_checkpoint_that_is_marked_as_possibly_incomplete() {
    let shared = Scratch::new();
    let spec = with_store(&shared, "lease.ttl = '5s'\nlease.heartbeat = '200ms'\n", "");
    let cluster = spec.script("t", "echo 'paid 3 of 7' >&2; sleep 600").start();
    cluster.put_tool("t", r#"{"cost_class": "io", "effects": "irrevocable"}"#);
    cluster.submit(&single("g", "t", &json!(null)));
    wait_for_upload(&shared, b"paid 3 of 7");
    assert_eq!(logs(&cluster, "g/only"), (b"paid 3 of 7\n".to_vec(), String::new()));
    destroy_forager(&cluster);
    wait_until("the loss", GRAPH_TIMEOUT, || {
        ensure!(cluster.antfarm(&["node", "show", "g/only", "--json"]).json()["state"] == "needs_decision");
        Ok(())
    });
    let fence = cluster.antfarm(&["node", "show", "g/only", "--json"]).json()["attempt_list"][0]["fence"].to_string();
    let _ = cluster.antfarm(&["node", "decide", "g/only", "fail", "--fence", &fence, "--why", "lost"]).exits(0);
    let _ = cluster.antfarm(&["forager", "remove", "forager-1"]).exits(0);
    for arguments in ["g/only", "g/only --follow"] {
        let (log, messages) = logs(&cluster, arguments);
        assert!(log == b"paid 3 of 7\n" && messages.contains("warning: this log may be incomplete"), "{messages}");
    }
    let route = log_route(&cluster, "g");
    let chunk = &chunks(&cluster, &route)[0];
    assert_eq!((&chunk["state"], &chunk["incomplete"]), (&json!("ended"), &json!(true)));
    assert!(body(&cluster, &route).starts_with(b"paid 3 of 7\n\n[antfarm: this log may be incomplete"));
}

#[test]
fn a_log_that_its_forager_evicted_is_read_from_the_store_until_its_graph_is_deleted() {
    let shared = Scratch::new();
    let cluster = with_store(&shared, "", "logs.max_files = 1\n").script("t", "echo \"log of $(cat)\" >&2").start();
    cluster.put_tool("t", ONCE);
    for id in ["a", "b"] {
        cluster.submit(&single(id, "t", &json!(id)));
        wait_for_upload(&shared, format!("log of \"{id}\"").as_bytes());
        cluster.wait_for_success(id, GRAPH_TIMEOUT);
    }
    wait_until("the eviction", SHORT_TIMEOUT, || {
        let files = std::fs::read_dir(cluster.forager(1).data().join("logs"))?.flatten();
        let logs: Vec<_> = files.flat_map(|file| std::fs::read(file.path())).flatten().collect();
        ensure!(logs == b"log of \"b\"\n");
        Ok(())
    });
    assert_eq!(logs(&cluster, "a/only").0, b"log of \"a\"\n");
    assert_eq!(cluster.request(|http| http.delete("/v1/graphs/a")).expect("a leader responds").status, 204);
    wait_until("the deletion of its log", GRAPH_TIMEOUT, || {
        ensure!(objects(shared.folder()).len() == 1);
        Ok(())
    });
}

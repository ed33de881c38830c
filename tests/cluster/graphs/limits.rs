//! Concurrency and rate limits apply to the whole cluster, even with prefetch and across a failover.

use std::fs;

use antfarm_testkit::{Cluster, wait_until};
use anyhow::ensure;
use serde_json::json;

use crate::commands::explain::wait_for_explanation;
use crate::support::fixtures::{SHORT_TIMEOUT, array, single};

/// A script that runs until the file named in its arguments exists.
pub(crate) const WAIT_FOR_FILE: &str = r#"file=$(tr -d '"'); until [ -e "$file" ]; do sleep 0.05; done"#;

/// Waits until exactly `count` instances of a graph run, and no other is about to start.
pub(crate) fn wait_for_running(cluster: &Cluster, graph: &str, count: u32) {
    wait_until(&format!("{count} running instances of {graph}"), SHORT_TIMEOUT, || {
        let nodes = &cluster.graph(graph)?["nodes"];
        ensure!(nodes["running"] == count && nodes["assigned"] == 0, "{nodes}");
        Ok(())
    });
}

fn apply(cluster: &Cluster, name: &str, limits: &str) {
    let manifest = format!("name = '{name}'\ncost_class = 'io'\n{limits}");
    let _ = cluster.command(&["tool", "apply", "-"]).stdin(&manifest).run().exits(0);
}

#[test]
fn concurrency_and_rate_limits_hold_across_a_failover_without_blocking_other_graphs() {
    let spec = ["capped", "paced", "free"].iter().fold(Cluster::spec(), |spec, name| spec.script(name, WAIT_FOR_FILE));
    let cluster = spec.foragers(2).slots(4).forager_settings("prefetch = 4\n").start();
    let gate = cluster.scratch().path("gate");
    apply(&cluster, "capped", "max_concurrent = 2");
    apply(&cluster, "paced", "rate = '1/day'\nburst = 2");
    apply(&cluster, "free", "");
    cluster.submit(&array("capped", "capped", 6, &json!(gate)));
    cluster.submit(&array("paced", "paced", 6, &json!(gate)));
    let mut narrow = array("narrow", "free", 6, &json!(gate));
    narrow["max_parallel"] = 1.into();
    cluster.submit(&narrow);
    let all_are_at_their_limit = |probe| {
        // Submit a probe graph. It is queued behind all waiting nodes, so when it has finished, the leader has
        // considered all of them.
        cluster.submit(&single(probe, "sleep", &json!({"ms": 0})));
        cluster.wait_for_success(probe, SHORT_TIMEOUT);
        for (graph, count) in [("capped", 2), ("paced", 2), ("narrow", 1)] {
            wait_for_running(&cluster, graph, count);
        }
    };
    all_are_at_their_limit("before");
    cluster.leader().kill();
    all_are_at_their_limit("after");

    for (graph, reason) in [("capped", "tool_at_limit"), ("paced", "rate_limited"), ("narrow", "graph_at_limit")] {
        wait_for_explanation(&cluster, &format!("{graph}/each[5]"), reason);
    }
    let list = cluster.antfarm(&["tool", "list"]).exits(0).stdout;
    assert!(list.contains("2 of 2") && list.contains("1/d, burst 2"), "{list}");
    assert_eq!(cluster.antfarm(&["graph", "show", "narrow", "--json"]).exits(0).json()["max_parallel"], 1);
    // testkit sends no `User-Agent`, so the queen treats it as a 0.1.0 client and omits fields that such a client
    // would reject.
    let tools = wait_until("the tools", SHORT_TIMEOUT, || cluster.get("/v1/tools")?.ok()).to_string();
    assert!(["max_concurrent", "rate", "burst", "open_attempts"].iter().all(|key| !tools.contains(key)), "{tools}");

    apply(&cluster, "capped", "max_concurrent = 3");
    wait_for_running(&cluster, "capped", 3);
    apply(&cluster, "paced", "");
    fs::write(gate, "").expect("the file can be written");
    for graph in ["capped", "paced", "narrow"] {
        cluster.wait_for_success(graph, SHORT_TIMEOUT);
    }
}

mod long_check {
    use std::io::{BufRead, BufReader, Write};
    use std::net::{TcpListener, TcpStream};
    use std::process::Command;
    use std::sync::Mutex;
    use std::time::{Duration, Instant};

    use super::*;

    const CALLS: usize = 40;
    const PER_SECOND: usize = 5;

    /// Serves HTTP, and responds 429 to the sixth call within a second. An empty request stops the server.
    fn serve(listener: &TcpListener, calls: &Mutex<Vec<Instant>>) {
        for mut stream in listener.incoming().flatten() {
            let head = BufReader::new(&stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty());
            if head.count() == 0 {
                return;
            }
            let mut calls = calls.lock().expect("no thread panicked");
            let recent = calls.iter().filter(|at| at.elapsed() < Duration::from_secs(1)).count();
            calls.push(Instant::now());
            let status = if recent < PER_SECOND { "200 OK" } else { "429 Too Many Requests" };
            let _ = write!(stream, "HTTP/1.1 {status}\r\nContent-Length: 2\r\nConnection: close\r\n\r\n{{}}");
        }
    }

    #[test]
    #[ignore = "long: measures time; needs curl and an idle machine"]
    fn a_rate_limit_of_five_calls_per_second_holds_when_the_leader_is_killed() {
        // The rate limit applies to program starts. Warm the page cache with curl now, because a slow first start would
        // bring its request too close to the following ones.
        assert!(Command::new("curl").arg("--version").output().expect("curl is installed").status.success());
        for prefetch in [0, 8] {
            let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
            let address = listener.local_addr().expect("it is bound");
            let spec = Cluster::spec().exclusive().default_timeouts();
            let spec = spec.program("call", &["curl", "-fsS", "--noproxy", "*", &format!("http://{address}/")]);
            let cluster = spec.forager_settings(&format!("prefetch = {prefetch}\n")).start();
            apply(&cluster, "call", &format!("rate = '{PER_SECOND}/s'\nretries = 0"));
            let calls = std::sync::Arc::new(Mutex::new(Vec::new()));
            let server = std::thread::spawn({
                let calls = calls.clone();
                move || serve(&listener, &calls)
            });
            let times = || calls.lock().expect("no thread panicked").clone();

            let began = Instant::now();
            cluster.submit(&array("calls", "call", CALLS, &json!({})));
            wait_until("half of the calls, or a refused one", SHORT_TIMEOUT, || {
                ensure!(times().len() >= CALLS / 2 || cluster.graph("calls")?["finished_at"].is_string());
                Ok(())
            });
            cluster.leader().kill();
            let graph = wait_until("the end of the graph", SHORT_TIMEOUT, || {
                let graph = cluster.graph("calls")?;
                ensure!(graph["finished_at"].is_string());
                Ok(graph)
            });
            let took = began.elapsed();
            drop(TcpStream::connect(address));
            server.join().expect("the server did not panic");
            let shortest = times().windows(PER_SECOND + 1).map(|six| six[PER_SECOND] - six[0]).min();
            println!("prefetch {prefetch}: {} calls in {took:.2?}; the closest six span {shortest:.3?}", times().len());
            assert_eq!((&graph["state"], times().len()), (&json!("succeeded"), CALLS), "{graph}");
            assert!(took < Duration::from_secs(10), "{took:?}");
        }
    }
}

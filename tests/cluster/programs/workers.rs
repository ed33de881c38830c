//! Persistent tools and `run` nodes in a real cluster.

use antfarm_testkit::{Cluster, Command, Ports, Scratch, Turn, binary, is_alive, wait_until};
use anyhow::{Context, ensure};
use serde_json::{Value, json};

use crate::operations::two_builds::V0_1_1;
use crate::support::fixtures::GRAPH_TIMEOUT;
use crate::support::output::wait_for_output;

const MANUAL: &str = include_str!("../../../docs/workers.md");

/// Runs the command in each request's `args` in the attempt's directory, and replies with its pid.
const WORKER: &str = r#"
home=$PWD; echo '{"ready":true}' >&4
while read -r request <&3; do
  dir=${request##*'"dir":"'}; cd "${dir%%'"'*}"
  command=${request#*'"args":"'}; eval "${command%%'"'*}" || exit
  echo "${request%%,*},\"result\":$$}" >&4
done
"#;

fn example(language: &str) -> &'static str {
    let (_, rest) = MANUAL.split_once(&format!("```{language}\n")).expect("the manual has the example");
    rest.split_once("```").expect("the block ends").0
}

#[test]
fn dev_runs_the_manuals_example_and_workers_with_files_and_an_install_directory() {
    let (_turn, ports, scratch) = (Turn::exclusive(), Ports::take(), Scratch::new());
    scratch.write("squares.yaml", example("yaml"));
    scratch.write("square.sh", example("sh"));
    scratch.write("worker.sh", WORKER);
    let tool = "command = ['sh', 'worker.sh']\npersistent = true\nallow_files = true\ncost_class = 'io'";
    scratch.write("tools.toml", &format!("[tools.w]\n{tool}"));
    let graph = json!({"id": "files", "files": ["worker.sh"], "nodes": {
        "write": {"tool": "w", "args": "[ ! -e worker.sh ] && echo $$ > out", "outputs": ["out"]},
        "read": {"tool": "w", "args": "grep -rx $$ .", "inputs": ["write"]},
        "install": {"run": "exec sh worker.sh", "persistent": true, "requires": {"antfarm.install": "true"},
            "args": "touch ${ANTFARM_INSTALL_DIR:?}/package"},
    }});
    scratch.write("files.json", &graph.to_string());
    let dev = |more: &str| {
        let options = "--queens 1 --foragers 1 --dir d --tools tools.toml --allow-shell --json";
        let line = format!("dev --base-port {} {options} {more} --exec squares.yaml files.json", ports.base());
        Command::antfarm(line.split_whitespace()).in_folder(scratch.folder()).within(GRAPH_TIMEOUT).run()
    };
    assert!(dev("").exits(2).stderr.contains("add --allow-install"));
    let done = dev("--allow-install").exits(0);
    assert_eq!(done.json()["graphs"][0]["results"], json!({"square": [1, 4, 9]}), "{}", done.stdout);
    assert!(scratch.path("d/forager-1/data/installed/package").exists());
}

#[test]
fn a_worker_serves_one_bundle_across_a_reload_and_a_crash_until_a_timeout_kills_it() {
    let cluster = Cluster::spec().foragers(1).forager_settings("allow_shell = true\n[cache]\nmax_bytes = 0").start();
    let run = |id: &str, version: &str, (args, timeout): (&str, &str), status| -> Value {
        cluster.scratch().write("version", version);
        let node = json!({"run": WORKER, "persistent": true, "effects": "pure", "args": args, "timeout": timeout});
        let graph = json!({"id": id, "files": ["version"], "nodes": {"only": node}});
        let file = cluster.scratch().write("g.json", &graph.to_string());
        let _ = cluster.antfarm(&["submit", "--wait", file.to_str().expect("it is UTF-8")]).exits(status);
        cluster.antfarm(&["node", "show", &format!("{id}/only"), "--json"]).exits(0).json()["result"].take()
    };
    let worker = |id, version| -> i32 {
        serde_json::from_value(run(id, version, (&format!("grep {version} $home/version"), "10m"), 0)).expect("a pid")
    };
    let (first, second) = (worker("a", "one"), worker("b", "two"));
    assert_ne!(first, second);
    let _ = cluster.antfarm(&["forager", "reload", "--pid", &cluster.forager(1).pid().to_string()]).exits(0);
    assert_eq!(worker("reloaded", "one"), first);
    cluster.forager(1).kill_and_restart();
    assert_eq!((worker("c", "one"), worker("d", "two")), (first, second));
    run("e", "one", ("sleep 600", "1s"), 1);
    wait_until("the worker's exit", GRAPH_TIMEOUT, || (!is_alive(first)).then_some(()).context("it runs"));
    assert!(is_alive(second));

    // An archive that was deleted costs one attempt, and is then written again.
    std::fs::remove_dir_all(cluster.forager(1).data().join("files/workers")).expect("it exists");
    run("f", "one", ("true", "10m"), 1);
    assert_ne!(worker("g", "one"), first);
}

#[test]
fn prefetched_attempts_have_their_own_variables_and_a_worker_takes_arguments_over_a_mebibyte() {
    let cluster = Cluster::spec().foragers(1).slots(1).forager_settings("allow_shell = true\nprefetch = 32").start();
    let reply = |result: &str| {
        let each = format!(r#"printf '%s,"result":%s}}\n' "$(printf %.32s "$r" | cut -d, -f1)" "{result}" >&4"#);
        format!(r#"echo '{{"ready":true}}' >&4; while read -r r <&3; do {each}; done"#)
    };
    cluster.submit(&json!({"id": "g", "nodes": {
        "each": {"run": reply("$r"), "persistent": true, "array": {"count": 20}, "args": "x".repeat(55_000)},
        "size": {"run": reply("${#r}"), "persistent": true, "args": {"$ref": "each"}},
    }}));
    cluster.wait_for_success("g", GRAPH_TIMEOUT);
    let result = |node: &str| cluster.antfarm(&["node", "show", node, "--json"]).exits(0).json()["result"].take();
    assert_eq!(result("g/each[19]")["env"]["ANTFARM_ARRAY_INDEX"], "19");
    assert!(result("g/size").as_u64() > Some(20 * 55_000));
}

#[test]
fn explain_metrics_and_forager_show_follow_workers_across_a_failover_and_a_restart() {
    let cluster = Cluster::spec().foragers(1).forager_settings("allow_shell = true").start();
    let shows = |command: &[&str], text: &str| wait_for_output(&cluster, command, &[text]);
    let counts_one = |series: &str| {
        wait_until(series, GRAPH_TIMEOUT, || {
            let value = cluster.leader().metric(series)?;
            ensure!((value - 1.0).abs() < f64::EPSILON, "{value}");
            Ok(())
        });
    };
    let workers = |text| shows(&["forager", "show", "forager-1"], text);
    let run = format!("until [ -e {} ]; do sleep 0.1; done; {WORKER}", cluster.scratch().path("go").display());
    let node = json!({"run": run, "persistent": true, "effects": "pure", "args": "true"});
    cluster.submit(&json!({"id": "slow", "nodes": {"only": node}}));
    shows(&["node", "explain", "slow/only"], "its worker is starting");
    counts_one(r#"antfarm_workers{state="starting"}"#);

    workers("1 started, 0 crashed");
    cluster.leader().kill_and_restart();
    workers("0 busy, 0 idle, 1 starting");
    cluster.scratch().write("go", "");
    cluster.wait_for_success("slow", GRAPH_TIMEOUT);
    counts_one(r#"antfarm_workers{state="idle"}"#);
    cluster.forager(1).kill_and_restart();
    workers("0 busy, 1 idle, 0 starting");

    // A growing delay after each crash, during which the attempt holds its slot, would exceed the timeout.
    let node = json!({"run": "exit 3", "persistent": true, "optional": true, "retries": 0, "array": {"count": 25}});
    cluster.submit(&json!({"id": "crash", "max_parallel": 1, "nodes": {"only": node}}));
    workers("26 started, 25 crashed");
}

#[test]
#[ignore = "needs the released binaries in ANTFARM_RELEASES"]
fn with_two_builds_a_persistent_node_waits_for_a_new_keeper_and_a_rollback_ends_its_worker() {
    let cluster = Cluster::spec().foragers(1).forager_settings("allow_shell = true").start();
    let (forager, old, dir) = (cluster.forager(1), V0_1_1.binary(), cluster.scratch().folder().display());
    let replace = |build| {
        assert!(forager.hang_up().success());
        forager.start_with(build);
    };
    assert!(forager.stop().success());
    forager.start_with(&old);
    let busy = format!("cd {dir}; touch began; until [ -e go ]; do sleep 0.1; done");
    cluster.submit(&json!({"id": "busy", "nodes": {"only": {"run": busy}}}));
    wait_until("its start", GRAPH_TIMEOUT, || Ok(cluster.scratch().path("began").metadata()?));
    let node = json!({"run": WORKER, "persistent": true, "effects": "pure", "args": "true"});
    cluster.submit(&json!({"id": "new", "nodes": {"only": node}}));
    replace(binary());
    cluster.scratch().write("go", "");
    cluster.wait_for_success("busy", GRAPH_TIMEOUT);
    let show = || cluster.antfarm(&["node", "show", "new/only", "--json"]).exits(0).json();
    assert_eq!(show()["attempts"], 0);

    replace(binary());
    cluster.wait_for_success("new", GRAPH_TIMEOUT);
    let worker = serde_json::from_value(show()["result"].take()).expect("a pid");
    assert!(is_alive(worker));
    replace(&old);
    wait_until("the worker's exit", GRAPH_TIMEOUT, || (!is_alive(worker)).then_some(()).context("it runs"));
}

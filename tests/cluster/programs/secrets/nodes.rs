//! The secrets that nodes with `run` ask for.

use std::path::Path;

use antfarm_testkit::binary;

use super::*;
use crate::operations::two_builds::V0_2_0;

const VALUE: &str = "wJalrXUtn/K7MDENG";
const SECRETS: &str = "[secrets]\nDB = 'db'\nAPI = 'api'\n";

/// Replies with its pid, the length of `DB`, and `DB` itself.
const WORKER: &str = r#"
echo '{"ready":true}' >&4
while read -r request <&3; do echo "${request%%,*},\"result\":[$$,${#DB},\"${DB:-}\"]}" >&4; done
"#;

/// Two foragers with a shell and without secrets.
fn start() -> Cluster {
    let cluster = Cluster::spec().foragers(2).forager_settings("allow_shell = true").start();
    cluster.scratch().write("db", &format!("{VALUE}\n"));
    cluster.scratch().write("api", "another-value");
    cluster
}

/// Restarts the second forager with these secrets, and leaves its programs running.
fn set_secrets(cluster: &Cluster, secrets: &str) {
    restart(cluster, secrets, binary());
}

fn restart(cluster: &Cluster, secrets: &str, binary: &Path) {
    let file = "forager-2.toml";
    let config = std::fs::read_to_string(cluster.scratch().path(file)).expect("it has a configuration");
    cluster.scratch().write(file, &format!("{}\n{secrets}", config.replace(SECRETS, "")));
    assert!(cluster.forager(2).hang_up().success());
    cluster.forager(2).start_with(binary);
}

fn submit(cluster: &Cluster, id: &str, node: &Value) {
    cluster.submit(&json!({"id": id, "nodes": {"n": node}}));
}

fn result(cluster: &Cluster, id: &str) -> Value {
    cluster.wait_for_success(id, GRAPH_TIMEOUT);
    show(cluster, &format!("{id}/n"))["result"].clone()
}

/// Starts a program on the second forager that waits for the file `ID.go`, and then prints `DB`.
fn start_printing(cluster: &Cluster, id: &str, secrets: &[&str]) {
    let [runs, go] = ["runs", "go"].map(|name| cluster.scratch().path(&format!("{id}.{name}")));
    let run = r#"touch "$RUNS"; until [ -e "$GO" ]; do sleep 0.02; done; echo "$DB""#;
    let args = json!({"RUNS": runs, "GO": go});
    submit(cluster, id, &json!({"run": run, "output": "text", "secrets": secrets, "args": args, "pin": "forager-2"}));
    wait_until("the program to run", SHORT_TIMEOUT, || Ok(std::fs::metadata(&runs)?));
}

fn submit_and_see_it_wait(cluster: &Cluster, id: &str) {
    submit(cluster, id, &json!({"run": "echo $DB", "output": "text", "secrets": ["DB"]}));
    wait_until("the node to wait for the secret", SHORT_TIMEOUT, || {
        ensure!(cluster.antfarm(&["node", "explain", &format!("{id}/n")]).exits(0).stdout.contains("the secret DB"));
        Ok(())
    });
}

fn files_with_value(path: &Path) -> Vec<String> {
    let Ok(entries) = std::fs::read_dir(path) else {
        let has_value = std::fs::read(path).is_ok_and(|bytes| String::from_utf8_lossy(&bytes).contains(VALUE));
        return has_value.then(|| path.display().to_string()).into_iter().collect();
    };
    entries.flatten().flat_map(|entry| files_with_value(&entry.path())).collect()
}

#[test]
fn a_node_waits_for_a_forager_with_its_secret_through_a_failover_and_the_value_is_stored_nowhere() {
    let cluster = start();
    let run = r#"echo "log $DB" >&2; echo "${#DB} $DB ${API:-unset}""#;
    let node = json!({"run": run, "output": "text", "secrets": ["DB"], "array": {"count": 8}});
    cluster.scratch().write("g.json", &json!({"id": "g", "nodes": {"n": node}}).to_string());
    let file = cluster.scratch().path("g.json").display().to_string();
    let warning = cluster.antfarm(&["submit", &file]).exits(0).stderr;
    assert!(warning.contains("the secret DB"), "{warning}");
    submit(&cluster, "other", &json!({"run": "echo ${DB:-unset}", "output": "text"}));
    assert_eq!(result(&cluster, "other"), "unset");
    let reason = cluster.antfarm(&["node", "explain", "g/n[0]"]).exits(0).stdout;
    assert!(reason.contains("the secret DB"), "{reason}");

    let former = cluster.leader();
    former.kill();
    cluster.leader_other_than(former);
    set_secrets(&cluster, SECRETS);
    cluster.wait_for_success("g", GRAPH_TIMEOUT);
    for index in 0..8 {
        let node = show(&cluster, &format!("g/n[{index}]"));
        assert!(node["result"] == "17 *** unset" && node["attempts"] == 1, "{node}");
        assert_eq!(node["attempt_list"][0]["forager"], "forager-2");
    }
    assert_eq!(cluster.antfarm(&["node", "logs", "g/n[0]"]).exits(0).stdout, "log ***\n");
    let forager = cluster.antfarm(&["forager", "show", "forager-2", "--json"]).exits(0).json();
    assert_eq!(forager["secrets"], json!(["API", "DB"]));
    assert_eq!(files_with_value(cluster.scratch().folder()), [cluster.scratch().path("db").display().to_string()]);
}

#[test]
fn workers_are_shared_only_by_the_same_secrets_and_a_rotation_replaces_them() {
    let cluster = start();
    set_secrets(&cluster, SECRETS);
    let call = |id, secrets: &[&str]| {
        submit(&cluster, id, &json!({"run": WORKER, "persistent": true, "secrets": secrets, "pin": "forager-2"}));
        let result = result(&cluster, id);
        (result[0].as_i64().expect("a pid"), format!("{} {}", result[1], result[2]))
    };
    let (worker, seen) = call("first", &["DB"]);
    assert_eq!(seen, r#"17 "***""#);
    assert_eq!(call("again", &["DB"]), (worker, seen));
    let (without, seen) = call("without", &[]);
    assert!(without != worker && seen == r#"0 """#, "{seen}");
    assert_ne!(call("more", &["API", "DB"]).0, worker);

    cluster.scratch().write("db", "rotated");
    let (rotated, seen) = call("rotated", &["DB"]);
    assert!(rotated != worker && seen == r#"7 "***""#, "{seen}");
    wait_until("the worker with the old value to exit", SHORT_TIMEOUT, || {
        ensure!(!antfarm_testkit::is_alive(i32::try_from(worker)?));
        Ok(())
    });
}

#[test]
fn a_program_stays_masked_after_its_forager_has_lost_the_secret() {
    let cluster = start();
    set_secrets(&cluster, SECRETS);
    start_printing(&cluster, "g", &["DB"]);
    set_secrets(&cluster, "");
    cluster.scratch().write("g.go", "");
    assert_eq!(result(&cluster, "g"), "***");
    submit_and_see_it_wait(&cluster, "later");
}

#[test]
fn a_value_in_place_of_a_path_fails_the_attempt_without_reaching_a_queen_and_a_retry_reads_the_file() {
    let cluster = start();
    set_secrets(&cluster, "[secrets]\nDB = 'hunter2'\n");
    submit(&cluster, "g", &json!({"run": "echo ${#DB}", "output": "json", "secrets": ["DB"], "retries": 0}));
    let failed = cluster.antfarm(&["graph", "wait", "g"]).exits(1);
    let explained = cluster.antfarm(&["node", "explain", "g/n"]).exits(0);
    for said in [failed, explained].map(|it| it.stdout + &it.stderr) {
        assert!(said.contains("secrets.DB: cannot use its file") && !said.contains("node logs"), "{said}");
    }
    assert_eq!(cluster.leader().metric(r#"antfarm_secret_foragers{secret="DB"}"#).ok(), Some(1.0));
    assert!(!show(&cluster, "g/n").to_string().contains("hunter2"));
    cluster.scratch().write("hunter2", VALUE);
    let _ = cluster.antfarm(&["graph", "retry", "g"]).exits(0);
    assert_eq!(result(&cluster, "g"), 17);
}

#[test]
fn dev_runs_the_manuals_example_and_refuses_a_mistaken_secret_without_repeating_it() {
    let (_turn, ports, scratch) = (Turn::exclusive(), Ports::take(), Scratch::new());
    let (_, rest) = include_str!("../../../../docs/secrets.md").split_once("```yaml\n").expect("it has an example");
    scratch.write("g.yaml", rest.split_once("```").expect("the block ends").0);
    scratch.write("db", VALUE);
    let dev = |more: &str| {
        let line = format!("dev --base-port {} --queens 1 --allow-shell --json {more} --exec g.yaml", ports.base());
        Command::antfarm(line.split_whitespace()).in_folder(scratch.folder()).within(GRAPH_TIMEOUT).run()
    };
    for (option, cause) in [
        ("", "add --secret DB_PASSWORD=FILE"),
        ("--secret DB_PASWORD=db", "did you mean \"DB_PASWORD\"?"),
        ("--secret hunter2", "NAME=FILE"),
        ("--secret DB_PASSWORD=hunter2", "the path of a file"),
        ("--secret ANTFARM_A=db", "reserved"),
    ] {
        let refusal = dev(option).exits(2).stderr;
        assert!(refusal.contains(cause) && !refusal.contains("hunter2"), "{refusal}");
    }
    let done = dev("--secret DB_PASSWORD=db").exits(0);
    assert_eq!(done.json()["graphs"][0]["results"], json!({"check": "the password has 17 characters"}));
    scratch.write("g.yaml", "{id: g, nodes: {s: {graph: {defaults: {secrets: [DB]}, nodes: {a: {run: x}}}}}}");
    assert!(dev("").exits(2).stderr.contains("the sub-graph of s uses the secret DB"));
}

#[test]
#[ignore = "needs the released binaries in ANTFARM_RELEASES"]
fn with_two_builds_a_secret_stays_masked_through_a_rollback_and_works_with_the_keeper_of_0_2_0() {
    let cluster = start();
    set_secrets(&cluster, SECRETS);
    start_printing(&cluster, "running", &["DB"]);
    restart(&cluster, "", &V0_2_0.binary());
    cluster.scratch().write("running.go", "");
    assert_eq!(result(&cluster, "running"), "***");
    submit_and_see_it_wait(&cluster, "waiting");

    assert!(cluster.forager(2).stop().success());
    cluster.forager(2).start();
    start_printing(&cluster, "busy", &[]);
    let keeper = cluster.forager(2).keeper();
    set_secrets(&cluster, SECRETS);
    assert_eq!(result(&cluster, "waiting"), "***");
    assert_eq!(cluster.forager(2).keeper(), keeper);
    cluster.scratch().write("busy.go", "");
    assert_eq!(result(&cluster, "busy"), "");
}

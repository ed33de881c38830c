//! `antfarm chaos` finds what a graph does not survive, and does only what its effect classes allow.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use antfarm_testkit::{Command, Scratch, Turn, processes_in, wait_until};
use anyhow::ensure;
use serde_json::{Value, json};

use crate::support::fixtures::GRAPH_TIMEOUT;

const TEST_TIMEOUT: Duration = Duration::from_mins(10);

/// The directory from which a test starts, and one that stands for the outside world.
struct Project {
    own: Scratch,
    world: Scratch,
    _turn: Turn,
}

impl Project {
    fn new(graph: &str) -> Self {
        let project = Self { own: Scratch::new(), world: Scratch::new(), _turn: Turn::take() };
        project.own.write("g.yaml", graph);
        project
    }

    fn chaos(&self, options: &[&str]) -> Command {
        let reset = r#"rm -rf "$WORLD"/* ./*.csv"#;
        let arguments = [&["chaos", "g.yaml", "--allow-shell", "--reset", reset], options].concat();
        let command = Command::antfarm(arguments).env("WORLD", &self.world.folder().to_string_lossy());
        command.env("ANTFARM_SERVER", "not an address").in_folder(self.own.folder()).within(TEST_TIMEOUT)
    }

    fn report(&self, options: &[&str], status: i32) -> Value {
        self.chaos(&[&["--yes", "--json"], options].concat()).run().exits(status).json()
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.own.path(name)).expect("it was written")
    }
}

fn list<'a>(value: &'a Value, field: &str) -> &'a [Value] {
    value[field].as_array().expect("a list")
}

fn injected(report: &Value) -> impl Iterator<Item = &Value> {
    list(report, "trials").iter().flat_map(|trial| list(trial, "faults"))
}

#[test]
fn a_search_blames_the_node_that_appends_and_its_command_repeats_the_finding() {
    let project = Project::new(
        r#"{id: g, nodes: {
          add: {run: 'echo "<row>" >> "$WORLD/log"', pin: elsewhere},
          send: {run: 'echo >> "$WORLD/sent"; echo "$ANTFARM_FENCE"', output: json, effects: irrevocable, after: add}}}"#,
    );
    let check = r#"cat "$WORLD/log"; test "$(cat "$WORLD"/* | wc -l)" = 2"#;
    let options = ["--allow-irrevocable", "--check", check, "--queens=1", "--junit=j.xml", "--report=r.html"];
    let report = project.report(&options, 1);
    assert!(list(&report, "findings").iter().all(|finding| finding["node"] == "add"), "{report}");
    assert_eq!(report["varying"], json!(["the result of send"]));
    for fault in injected(&report).map(|it| it["fault"].as_str().expect("text")) {
        assert!(["lose:add", "kill:add", "move:send"].iter().any(|it| fault.starts_with(it)), "{fault}");
    }
    for file in ["j.xml", "r.html"].map(|name| project.read(name)) {
        assert!(file.contains("its result was lost") && file.contains("&#60;row&#62;"), "{file}");
    }
    assert!(report["findings"][0]["command"].as_str().is_some_and(|it| it.ends_with(" --fault lose:add")), "{report}");
    let text = project.chaos(&[&options[..4], &["--yes", "--fault=lose:add"]].concat()).run().exits(1).stdout;
    assert!(text.contains("add does not survive lose:add") && text.contains("ANTFARM_IDEMPOTENCY_KEY"), "{text}");
    let refused = project.chaos(&[&options[..4], &["--yes", "--fault=move:add"]].concat()).run().exits(2).stderr;
    assert!(refused.contains("cannot happen to a node with `pin`"), "{refused}");
}

#[test]
#[ignore = "needs an optimized build"]
fn each_fault_has_its_effect_on_a_program_in_a_sub_graph_and_on_a_tool() {
    let project = Project::new(
        r#"{id: g, defaults: {shell: bash}, nodes: {
          each: {for_each: [a], graph: {nodes: {
            put: {run: '[[ -d $WORLD ]]; echo "$ANTFARM_FENCE" > "$WORLD/put"', effects: idempotent}}}},
          last: {run: 'cp "$WORLD/put" "$WORLD/seen"; touch rows.csv', after: each},
          read: {tool: read, args: {n: 12345678901234567890}, after: last},
          lock: {run: 'mkdir "$WORLD/lock"; test "$ANTFARM_ATTEMPT" = 2 || test $((ANTFARM_FENCE % 2)) = 0 || sleep 600'}}}"#,
    );
    let tool =
        r#"tools.read = {command = ["sh", "-ec", "test -e rows.csv; cat"], cwd = ".", cost_class = "io", retries = 0}"#;
    project.own.write("tools.toml", tool);
    let options = ["--tools=tools.toml", "--queens=1", "--check", r#"cmp "$WORLD/put" "$WORLD/seen""#, "--fault"];
    for (fault, evidence, difference) in [
        ("pause:each.0.put", "until the graph had ended", "--check exited with status 1"),
        ("move:last", "left rows.csv there", "read failed"),
        ("kill:lock@3s", "was killed after 3000 ms", "File exists"),
    ] {
        let finding = &project.report(&[&options[..], &[fault]].concat(), 1)["findings"][0];
        let has = |field: &str, text| finding[field].to_string().contains(text);
        assert!(has("happened", evidence) && has("differences", difference), "{finding}");
    }
    let report = project.report(&[&options[..], &["lose:read"]].concat(), 0);
    assert!(injected(&report).all(|fault| fault["confirmed"] == true), "{report}");
    let refused = project.chaos(&[&options[..], &["overlap:last", "--yes"]].concat()).run().exits(2).stderr;
    assert!(refused.contains("cannot happen to a node that is guarded"), "{refused}");
}

#[test]
#[ignore = "needs an optimized build"]
fn a_correct_graph_with_stubs_and_approvals_passes_the_faults_of_a_secure_cluster_on_sled() {
    let project = Project::new(
        r#"{id: g, nodes: {
          fetch: {run: exit 1, outputs: [rows], effects: irrevocable},
          go: {approval: {prompt: Go?}},
          sort: {run: 'sort rows > sorted; echo "$N $GO"', args: {N: {$ref: fetch}, GO: {$ref: go}}, output: text,
                 inputs: fetch, outputs: [sorted], effects: pure},
          save: {run: 'cp sorted "$WORLD/$TEXT"', args: {TEXT: {$ref: sort}}, inputs: sort}}}"#,
    );
    fs::create_dir(project.own.path("stub's")).expect("a directory");
    project.own.write("stub's/rows", "b\na\n");
    let mut options = vec!["--stub=fetch=7", "--stub-files=fetch=stub's", "--approve=go=\"yes\"", "--secure"];
    options.extend(["--engine=sled", "--check", r#"test "$(head -n 1 "$WORLD/7 yes")" = a"#, "--fault=overlap:sort"]);
    options.push("--junit=j.xml");
    for faults in
        [["--fault=kill-leader:sort", "--fault=store-outage:save"], ["--fault=pause-leader:save", "--fault=lose:save"]]
    {
        let report = project.report(&[&options[..], &faults].concat(), 0);
        assert_eq!(injected(&report).filter(|fault| fault["confirmed"] == true).count(), 3, "{report}");
        let junit = project.read("j.xml");
        assert!(junit.contains(r#"tests="1" failures="0" skipped="0""#) && junit.contains("overlap:sort"), "{junit}");
    }
}

#[test]
fn nothing_runs_without_a_confirmation_or_the_options_that_a_node_needs() {
    let touch = r#"run: 'touch "$WORLD/ran"'"#;
    for (nodes, status, words) in [
        (format!("a: {{{touch}}}"), 4, "was not confirmed"),
        (
            format!("s: {{array: {{count: 2}}, graph: {{nodes: {{a: {{{touch}, effects: irrevocable}}}}}}}}"),
            2,
            "add --stub s.a",
        ),
        ("a: {approval: {prompt: Go?}}".to_owned(), 2, "add --approve a"),
    ] {
        let project = Project::new(&format!("{{id: g, nodes: {{{nodes}}}}}"));
        let stderr = project.chaos(&[]).stdin("n\n").run().exits(status).stderr;
        assert!(stderr.contains(words) && !project.world.path("ran").exists(), "{stderr}");
    }
}

#[test]
fn a_run_without_faults_that_fails_is_no_finding() {
    let project = Project::new("{id: g, nodes: {a: {run: mkdir once}}}");
    let stderr = project.chaos(&["--yes", "--queens=1"]).run().exits(4).stderr;
    assert!(stderr.contains("run 2 had no faults") && stderr.contains("--reset does not undo everything"), "{stderr}");
}

#[test]
fn ctrl_c_leaves_no_process_of_an_extra_attempt() {
    let script = r#"test $((ANTFARM_FENCE % 2)) = 0 || { setsid sleep 600 & touch "$WORLD/started"; sleep 600; }"#;
    let project = Project::new(&json!({"id": "g", "nodes": {"a": {"run": script}}}).to_string());
    let temporary = Scratch::new();
    let command = project.chaos(&["--yes", "--queens=1", "--fault=lose:a"]);
    let running = command.env("TMPDIR", &temporary.folder().to_string_lossy()).start();
    wait_until("the extra attempt", GRAPH_TIMEOUT, || Ok(fs::metadata(project.world.path("started"))?));
    running.interrupt();
    assert!(running.finish().exits(3).stderr.contains("interrupted"));
    wait_until("the end of all processes", GRAPH_TIMEOUT, || {
        let is_ours = |entry: &PathBuf| fs::read_link(entry.join("cwd")).is_ok_and(|cwd| cwd == project.own.folder());
        let left: Vec<_> = fs::read_dir("/proc")?.flatten().map(|entry| entry.path()).filter(is_ours).collect();
        ensure!(left.is_empty() && processes_in(temporary.folder()).is_empty(), "{left:?}");
        Ok(())
    });
    assert_eq!(fs::read_dir(temporary.folder()).expect("it exists").count(), 0);
}

fn repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path)
}

#[test]
#[ignore = "needs sqlite3"]
fn the_example_of_the_readme_fails_and_passes_after_a_change_of_one_line() {
    let [graph, readme] =
        ["examples/chaos/sales.yaml", "README.md"].map(|it| fs::read_to_string(repository(it)).expect("it exists"));
    let (graph, key) =
        (&graph[graph.find("id: sales").expect("an id")..], "(id PRIMARY KEY ON CONFLICT REPLACE, cents)");
    assert!(readme.contains(graph) && readme.contains(key));
    let check = repository("examples/chaos/check.sh");
    for (graph, status, words) in
        [(graph.to_owned(), 1, "the total is 3300"), (graph.replace("(id, cents)", key), 0, "PASSED.")]
    {
        let project = Project::new(&graph);
        let arguments = ["chaos", "g.yaml", "--allow-shell", "--yes", "--reset", "rm -f sales.db", "--check"];
        let command = Command::antfarm(arguments.map(Path::new).into_iter().chain([&*check]));
        let stdout = command.in_folder(project.own.folder()).within(TEST_TIMEOUT).run().exits(status).stdout;
        assert!(stdout.contains(words) && readme.contains(words), "{stdout}");
    }
}

/// Runs a version of a pipeline in `tests/mistakes`, and returns the nodes of its findings.
fn blamed(pipeline: &Path, version: &str, seed: u64) -> Vec<Value> {
    let (world, seed) = (Scratch::new(), format!("--seed={seed}"));
    let options = "--allow-shell --allow-irrevocable --reset ./reset.sh --check ./check.sh --yes --json";
    let command = Command::antfarm(["chaos", version, &seed].into_iter().chain(options.split(' ')));
    let command = command.env("WORLD", &world.path("world").to_string_lossy()).in_folder(pipeline);
    list(&command.within(TEST_TIMEOUT).run().json(), "findings").iter().map(|it| it["node"].clone()).collect()
}

#[test]
#[ignore = "long: needs sqlite3 and Python"]
fn long_check_each_mistake_is_blamed_on_its_node_and_no_fix_is() {
    let seeds: u64 = std::env::var("ANTFARM_TEST_SEEDS").map_or(20, |text| text.parse().expect("a number"));
    let pipelines = fs::read_dir(repository("tests/mistakes")).expect("it exists").flatten().map(|entry| entry.path());
    let pipelines: Vec<_> = pipelines.filter(|path| path.is_dir()).collect();
    assert_eq!(pipelines.len(), 12);
    for pipeline in pipelines {
        let expected = fs::read_to_string(pipeline.join("expected.txt")).expect("it exists");
        let found = blamed(&pipeline, "wrong.yaml", 1);
        assert_eq!(found.first().and_then(Value::as_str), expected.lines().next(), "{pipeline:?}");
        for seed in 1..=seeds {
            assert_eq!(blamed(&pipeline, "fixed.yaml", seed), Vec::<Value>::new(), "{pipeline:?}, seed {seed}");
        }
    }
}

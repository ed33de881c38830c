//! Tests of common mistakes in graphs, tools files and configurations, and of parameters on the command line and over
//! HTTP.

use antfarm_testkit::{Cluster, Command, Finished, Scratch};
use serde_json::{Value, json};

/// Writes `text` to the file `name`, and runs `command` on that relative path with `HOME` set to `/ants`.
fn run_on(command: &[&str], name: &str, text: &str) -> Finished {
    let scratch = Scratch::new();
    scratch.write(name, text);
    Command::antfarm(command.iter().chain([&name])).in_folder(scratch.folder()).env("HOME", "/ants").run()
}

#[track_caller]
fn assert_prints(finished: &Finished, expected: &str) {
    let output = format!("{}{}", finished.stdout, finished.stderr);
    assert!(output.contains(expected), "{expected:?} is not in:\n{output}");
}

#[test]
fn malformed_json_is_reported_with_its_position() {
    let cases = [
        ("[4\n 5]", "2:2: invalid JSON: expected ',' or ']'"),
        ("8 // shards\n", "JSON has no comments"),
        ("NaN", "1:52: invalid JSON: JSON has no NaN"),
        (r#""D:\exports\april""#, "invalid JSON: an escape is one of"),
    ];
    for (args, expected) in cases {
        let text = format!(r#"{{"id": "g", "nodes": {{"a": {{"tool": "echo", "args":{args}}}}}}}"#);
        for name in ["graph.json", "graph"] {
            assert_prints(&run_on(&["check"], name, &text).exits(4), expected);
        }
    }
    assert_prints(&run_on(&["check"], "graph.json", "id: g").exits(4), "if this is YAML, name the file .yaml");
}

#[test]
fn an_ambiguous_value_in_a_graph_is_reported_with_its_line() {
    let cases = [
        ("args: {rows: {$ref:fetch}}", "a space is missing after \"$ref:\""),
        ("args: {$ref: '#/components/schemas/Row'}", "{$ref: {$literal:"),
        ("timeout: 45", "needs a unit, such as 45s"),
        ("timeout: '45'", "needs a unit, such as 45s"),
        ("deadline: 2098-04-31T00:00:00Z", "April has no day 31"),
        ("deadline: 2098-04-30 12:00", "has no time zone"),
        ("deadline: 06:00:00", "could be a time of day or a duration"),
        ("for_each: [1]\n    args: {$item:/path}", "a space is missing after \"$item:\""),
    ];
    for (field, expected) in cases {
        let text = format!("id: g\nnodes:\n  fetch: {{tool: echo}}\n  load:\n    tool: echo\n    {field}\n");
        let checked = run_on(&["check"], "graph.yaml", &text).exits(4);
        assert_prints(&checked, &format!("graph.yaml:{}:", text.lines().count()));
        assert_prints(&checked, expected);
    }
}

const QUEEN: &str = "cluster_id = 'c'\ndata_dir = '~/q'\n\
    initial_members = [{id = 7, http = '127.0.0.1:7101', raft = '127.0.0.1:7201'}]\n";

#[test]
fn a_queens_configuration_accepts_common_units_and_reports_errors_with_line_numbers() {
    let text = format!("{QUEEN}id = 7\nlimits.graph_bytes = '10 MB'\nretention.finished = '1.5 days'\n");
    let printed = run_on(&["config", "print", "queen", "--config"], "queen.toml", &text).exits(0);
    for expected in ["\"10000000B\"", "\"36h\"", "\"/ants/q\""] {
        assert_prints(&printed, expected);
    }
    let cases = [
        ("id = '7'", "line 4: id must be a number"),
        (
            "id = 7\n[limits]\ngraph_bytes = '10M'",
            "line 6: limits.graph_bytes: invalid size \"10M\": the unit could be",
        ),
        ("id = 7\n[limits]\nstate_bytes = '10'", "line 6: limits.state_bytes: invalid size \"10\": needs a unit"),
        ("id = 7\n[limits]\ngraph_bytes = '1GB'", "line 6: limits.graph_bytes is"),
        ("id = 7\n[lease]\nttl = 20", "line 6: lease.ttl: invalid duration 20: needs a unit"),
        ("id = 7\n[lease]\nttk = '20s'", "line 6: lease: unknown field `ttk`"),
    ];
    for (rest, expected) in cases {
        assert_prints(
            &run_on(&["config", "check", "queen"], "queen.toml", &format!("{QUEEN}{rest}")).exits(2),
            expected,
        );
    }
}

#[test]
fn a_foragers_configuration_expands_home_paths_and_warns_about_missing_programs() {
    let run = |command: &[&str], rest: &str| {
        run_on(command, "forager.toml", &format!("name = 'w'\nqueens = ['127.0.0.1:7101']\n{rest}"))
    };
    let (print, check) = (["config", "print", "forager", "--config"], ["config", "check", "forager"]);
    let printed =
        run(&print, "data_dir = '~/w'\ntools.a.command = ['~/bin/a']\ntools.b = {command = ['./b'], cwd = '~/work'}")
            .exits(0);
    assert_prints(&printed, "\"/ants/w\"");
    assert_prints(&printed, "\"/ants/bin/a\"");
    assert_prints(&printed, "\"/ants/work\"");
    assert_prints(&run(&check, "data_dir = '~ant/w'").exits(2), "line 3: data_dir: ~ant/w: only ~/ is expanded");
    let warned = run(&check, "data_dir = 'w'\n[tools.a]\ncommand = ['sort -u']").exits(0);
    assert_prints(&warned, "warning: line 5: tools.a.command: no program is named \"sort -u\"");
    assert_prints(&warned, r#"["sort", "-u"]"#);
    let overridden = ["config", "check", "forager", "--set", "slots=2"];
    assert_prints(&run(&overridden, "\n\ndata_dir = 'w'\nkill_grace = 5").exits(2), "at line 6,");
}

#[test]
fn durations_in_tools_files_and_flags_need_a_unit() {
    let check = |timeout: &str| {
        let tools = format!("[tools.a]\ncost_class = 'cpu'\ntimeout = {timeout}\n");
        let scratch = Scratch::new();
        scratch.write("tools.toml", &tools);
        let command = Command::antfarm(["check", "-", "--tools", "tools.toml"]).in_folder(scratch.folder());
        command.stdin("{id: g, nodes: {a: {tool: a}}}").run()
    };
    let _ = check("'1 hour 30 min'").exits(0);
    for timeout in ["45", "'45'"] {
        let refused = check(timeout).exits(2);
        assert_prints(&refused, "line 3");
        assert_prints(&refused, "needs a unit");
    }
    let _ = Command::antfarm(["version", "--timeout", "1m30s"]).run().exits(0);
    assert_prints(&Command::antfarm(["version", "--timeout", "45"]).run().exits(2), "needs a unit, such as 45s");
}

const GRAPH: &str = "%YAML 1.2
---
id: report-{{ date }}
params: {date: null, copies: 1}
x-step: &step
  tool: echo
  timeout: 1h30m
  deadline: 2098-04-30 12:00:00+02:00
nodes:
  first: {<<: *step, args: {$param: date}}
  second: {<<: *step, after: &both [first], array: {count: {$param: copies}}, args: !!str 1}
  third: {<<: *step, after: *both, args: {$ref: {$literal: {$ref: '#/Row'}}}}
  last: {<<: *step, after: third, args: [{$ref: first}, {$ref: second}, {$ref: third}]}
---
";

#[test]
fn resubmitting_with_the_same_parameters_creates_a_new_graph_only_with_the_unique_flag() {
    let cluster = Cluster::spec().foragers(1).start();
    let file = cluster.scratch().write("report.yaml", GRAPH);
    let submit = |flags: &[&str]| {
        cluster.antfarm(&[&["submit", "--wait", "--json", file.to_str().expect("UTF-8")], flags].concat())
    };
    let submitted = |flags: &[&str]| submit(flags).exits(0).json()["submitted"][0].clone();
    let flags = ["--param", "date=2026-12-01", "--param", "copies=2"];
    let (first, again) = (submitted(&flags), submitted(&flags));
    assert_eq!((&first["id"], &again["id"], &again["new"]), (&json!("report-2026-12-01"), &first["id"], &json!(false)));
    let result = cluster.antfarm(&["graph", "results", "report-2026-12-01", "last"]).exits(0).json();
    assert_eq!(result, json!(["2026-12-01", ["1", "1"], {"$ref": "#/Row"}]));

    let unique = || submitted(&["--param", "date=x", "--unique"])["id"].as_str().expect("an id").to_owned();
    let (one, other) = (unique(), unique());
    assert!(one != other && one.starts_with("report-x-2"), "{one}, {other}");

    assert_prints(&submit(&[]).exits(4), "params.date: is required");
    assert_prints(&submit(&["--param", "date=x", "--param", "copy=1"]).exits(4), "no parameter is named \"copy\"");
    assert_prints(&submit(&["--param", "date=x", "--param", "date=y"]).exits(2), "given twice");
    let _ = Command::antfarm(["check", "-", "--param", "date=x"]).stdin(GRAPH).run().exits(0);
}

#[test]
fn the_api_accepts_graph_parameters_refuses_invalid_json_and_serves_the_graph_schema() {
    let cluster = Cluster::spec().foragers(0).start();
    let graph = r#"{"id": "g-{{ day }}", "params": {"day": null}, "nodes": {"a": {"tool": "echo", "args": {"$param": "day"}}}}"#;
    // Two of the three queens are followers, which must forward the query string to the leader.
    for queen in cluster.queens() {
        let answer = cluster.request(|_| queen.http().post("/v1/graphs?param.day=m%6Fn", graph)).expect("it responds");
        assert_eq!(answer.ok().expect("it is accepted")["id"], "g-mon");
    }
    let post = |query: &str, body: &str| {
        cluster.request(|http| http.post(&format!("/v1/graphs{query}"), body)).expect("it responds")
    };
    assert_eq!(post("?id=other&param.day=tue", graph).ok().expect("it is accepted")["id"], "other");
    let refusals = [
        ("", graph, 422, "is required"),
        ("?param.day=a&param.night=b", graph, 422, "no parameter is named"),
        ("?param.day=a&param.day=b", graph, 400, "given twice"),
        ("?day=a", graph, 400, "param.NAME"),
        ("?id=-", graph, 400, "invalid id"),
        ("", r#"{"id": "g", "nodes": {"a": {"tool": "echo", "args": [4 5]}}}"#, 422, "invalid JSON"),
        ("", "{id: g, nodes: {a: {tool: echo}}}", 422, "application/yaml"),
    ];
    for (query, body, status, expected) in refusals {
        let answer = post(query, body);
        assert!(answer.status == status && answer.body.contains(expected), "{query}: {}", answer.body);
    }
    let served: Value = cluster.get("/graph.schema.json").and_then(|answer| answer.ok()).expect("it is served");
    assert_eq!(served, Command::antfarm(["schema"]).run().exits(0).json());
    assert!(served["definitions"]["node"].is_object(), "{served}");
}

//! Tests of nodes that run a shell command with `run`.

use antfarm_model::document::{ReadOptions, arguments_as_written, command_as_written, json_string, read_graph};
use antfarm_model::{Limits, SHELL_TOOL};
use expect_test::expect;

use crate::{accept, check};

#[test]
fn a_node_with_a_run_command_compiles_to_a_call_of_the_shell_tool() {
    let graph = accept(
        r#"
id: g
nodes:
  list: {run: 'echo ,"env": {{ x }}', output: lines}
  each: {run: 'wc "$FILE"', args: {FILE: {$ref: "list#/0"}, PATH: /bin, N: 2}}
"#,
    );
    assert!(graph.nodes.iter().all(|node| node.tool.as_str() == SHELL_TOOL));
    assert_eq!(&*graph.nodes[0].args.json, r#"{"run":"echo ,\"env\": {{ x }}","output":"lines","env":{}}"#);
    assert_eq!(&*graph.nodes[1].args.json, r#"{"run":"wc \"$FILE\"","env":{"FILE":null,"PATH":"/bin","N":2}}"#);
    assert_eq!(graph.check_sound(), Ok(()));
    assert_eq!(accept(&graph.to_json()), graph);
}

#[test]
fn invalid_or_unsafe_fields_in_nodes_with_a_run_command_are_refused() {
    let text = r#"
id: g
nodes:
  a: {run: ls, tool: echo}
  b: {run: {$ref: a}}
  c: {run: ls, args: {$ref: a}}
  d: {run: ls, args: {PATH: {$ref: a}, LD_PRELOAD: {$ref: a}}}
  e: {run: ls, args: {ANTFARM_FENCE: 1, my-file: x, 1st: x, NUL: "\0"}}
  f: {run: ls, args: [x], output: line}
  g: {tool: echo, output: text}
  h: {tool: antfarm.shell, args: {$ref: a}}
  i: {run: " "}
  j: {run: true}
"#;
    check(
        text,
        &expect![[r#"
        4:22: nodes.a.tool: a node has either tool or run, not both
        5:12: nodes.b.run: must be a literal string; pass values in args and read them as "$NAME"
        6:23: nodes.c.args.$ref: a node with run needs a variable name for each value, as in {NAME: {$ref: ...}}
        7:29: nodes.d.args.PATH: must be a literal string, because this variable decides which code runs; use another name for data
        7:52: nodes.d.args.LD_PRELOAD: must be a literal string, because this variable decides which code runs; use another name for data
        8:23: nodes.e.args.ANTFARM_FENCE: environment variables that start with ANTFARM_ are reserved
        8:41: nodes.e.args.my-file: an environment variable's name consists of A-Z, a-z, 0-9 and '_', and does not start with a digit
        8:53: nodes.e.args.1st: an environment variable's name consists of A-Z, a-z, 0-9 and '_', and does not start with a digit
        8:66: nodes.e.args.NUL: an environment variable cannot contain a NUL character
        9:22: nodes.f.args: must be a map of environment variables in a node with run, not a list
        9:35: nodes.f.output: must be one of json, text, lines, log, not "line"; did you mean "lines"?
        10:27: nodes.g.output: applies only to a node with run; a tool sets output next to its command
        11:13: nodes.h.tool: antfarm.shell is reserved; write run: COMMAND instead
        12:12: nodes.i.run: must not be empty
        13:12: nodes.j.run: must be a string; put it in quotes: "true""#]],
    );
}

#[test]
fn a_nodes_shell_overrides_the_default_and_sh_leaves_the_command_unchanged() {
    let graph = accept("id: g\ndefaults: {shell: bash}\nnodes: {a: {run: ls}, b: {run: ls, shell: sh}, c: {tool: t}}");
    assert_eq!(graph, accept("id: g\nnodes: {a: {run: ls, shell: bash}, b: {run: ls}, c: {tool: t}}"));
    expect![[r#"{"run":"command -v bash >/dev/null || { echo 'the node has shell: bash, but bash is not in PATH on this forager' >&2; exit 127; }\nexec bash --norc -eo pipefail -c -- 'ls'","env":{}}"#]].assert_eq(&graph.nodes[0].args.json);
    assert_eq!(accept(&graph.to_json()), graph);
}

#[test]
fn an_unknown_or_misplaced_shell_and_a_command_too_long_to_quote_are_refused() {
    let nodes = "\n  a: {run: ls, shell: zsh}\n  b: {tool: t, shell: bash}";
    check(
        &format!("id: g\nnodes:{nodes}\n  c: {{shell: bash, run: x{}}}", "'".repeat(40_000)),
        &expect![[r#"
        3:23: nodes.a.shell: must be one of sh, bash, not "zsh"; did you mean "sh"?
        4:23: nodes.b.shell: applies only to a node with run
        5:25: nodes.c.run: must have at most 131071 bytes when quoted for its shell, not 160161"#]],
    );
}

#[test]
fn a_command_is_recovered_from_its_arguments_as_it_was_written() {
    let args = |command: &str, fields: &str| {
        let node = format!(r#"{{"run": {}, {fields}}}"#, json_string(command));
        let text = format!(r#"{{"id": "g", "nodes": {{"a": {node}}}}}"#);
        read_graph(text.as_bytes(), &Limits::default(), &ReadOptions::default()).expect("it is valid").nodes[0]
            .args
            .json
            .to_string()
    };
    for command in ["ls", "'", "echo 'a b' | grep \"\\\"\n'\\''\té"] {
        let (plain, wrapped) = (args(command, r#""shell": "sh""#), args(command, r#""shell": "bash""#));
        assert_eq!(command_as_written(&plain), Some((command.to_owned(), "sh")));
        assert_eq!(arguments_as_written(&plain), None);
        assert_eq!(arguments_as_written(&wrapped), Some(plain.replace(",\"env\"", ",\"shell\":\"bash\",\"env\"")));
        for args in [wrapped, args(command, r#""shell": "bash", "persistent": true"#)] {
            assert_eq!(command_as_written(&args), Some((command.to_owned(), "bash")));
        }
    }
    let wrapped = args("echo 'a b' and more", r#""shell": "bash""#);
    let cut = &wrapped[..wrapped.find(" more").expect("it has the command")];
    assert_eq!(arguments_as_written(cut).as_deref(), Some(r#"{"run":"echo 'a b' and"#));
    let imitation = wrapped.replace(" more", "'; rm a; echo '");
    assert_eq!(arguments_as_written(&imitation), None);
    assert_eq!(command_as_written(&imitation).map(|(_, shell)| shell), Some("sh"));
}

//! Warnings about text that is valid but probably not meant.

use antfarm_model::document::{self, ReadOptions};
use antfarm_model::{Fault, GraphDefinition, Limits};
use expect_test::expect;

use crate::lines;

pub(crate) fn warnings(text: &str) -> Vec<Fault> {
    let text = format!("id: g\n{text}");
    let read = document::read_graph_with_warnings(text.as_bytes(), &Limits::default(), &ReadOptions::default());
    read.unwrap_or_else(|errors| panic!("{}", lines(&errors))).1
}

fn about_command(command: &str) -> String {
    let node = serde_json::json!({"run": command, "for_each": [1], "args": {"FILE": "a"}});
    let warnings = warnings(&format!("params: {{date: x, user: x}}\nnodes:\n  a: {node}"));
    warnings.into_iter().map(|warning| warning.message).collect()
}

#[test]
fn a_placeholder_that_resembles_a_name_in_the_graph_gets_a_suggestion() {
    let text = r#"params: {date: x}
nodes:
  a: {tool: t, args: ["f-{{ dat }}.csv", "{{DATE}}", "{{ params.date }}", "{{ date | upper }}", "${date}"]}
  b: {tool: t, for_each: [1], args: ["{{ item.x }}", "{{tasks.a.outputs.result}}", {"{{ date }}": 1}]}
  c: {run: x, args: {PYTHONPATH: "/{{ date }}", PATH: "/x:$PATH", D: ~/x}}
  d: {tool: t, args: "{{ scheduled_date }}"}"#;
    expect![[r#"
        4:23: nodes.a.args[0]: "{{ dat }}" is not replaced; did you mean "{{ date }}"?
        4:42: nodes.a.args[1]: "{{DATE}}" is not replaced; did you mean "{{ date }}"?
        4:54: nodes.a.args[2]: "{{ params.date }}" is not replaced; did you mean "{{ date }}"?
        4:75: nodes.a.args[3]: "{{ date | upper }}" is not replaced; braces take only a parameter's name, as in {{ date }}
        4:97: nodes.a.args[4]: "${date}" is not replaced; did you mean "{{ date }}"?
        5:38: nodes.b.args[0]: "{{ item.x }}" is not replaced; write {$item: ""} or {$item: /FIELD} as a whole value
        5:54: nodes.b.args[1]: "{{tasks.a.outputs.result}}" is not replaced; write {$ref: a} as a whole value
        5:85: nodes.b.args[2]: "{{ date }}" is not replaced; keys are literal, so write {$param: date} as a value
        6:34: nodes.c.args.PYTHONPATH: "{{ date }}" is not replaced; this variable decides which code runs, so pass {$param: date} in another
        6:55: nodes.c.args.PATH: "$PATH" is not expanded in args; write the full value, or export the variable in run
        6:70: nodes.c.args.D: "~" is not expanded in args; write the full value, or export the variable in run
        7:22: nodes.d.args: "{{ scheduled_date }}" is not replaced; only a schedule sets it, so declare it under params to run the graph without one"#]].assert_eq(&lines(&warnings(text)));
}

#[test]
fn a_special_key_that_inserts_nothing_gets_a_suggestion() {
    let text = r#"nodes:
  - {id: a, run: date}
  - {id: b, tool: t, args: [{$ref: a}, {$refs: a}, "{$ref: a}", {$param:a}]}
  - {id: c, tool: t, args: [{$param: x}, {$item: ""}, {$failures: ""}, {$params: x}]}"#;
    expect![[r#"
        4:29: nodes[1].args[0]: the result of a is null, because its output goes to the log; give it output: text, lines or json
        4:40: nodes[1].args[1]: "$refs" is passed on as data; did you mean "$ref"?
        4:52: nodes[1].args[2]: "{$ref: a}" is a string, so $ref has no effect; remove the quotes
        4:65: nodes[1].args[3]: is passed on as data, because a space is missing after "$param:"
        5:29: nodes[2].args[0]: "$param" is passed on as data; declare "x" under params
        5:42: nodes[2].args[1]: "$item" is passed on as data; add for_each to the node
        5:55: nodes[2].args[2]: "$failures" is passed on as data; add when: failure to the node
        5:72: nodes[2].args[3]: "$params" is passed on as data; did you mean "$param"?"#]].assert_eq(&lines(&warnings(text)));
}

#[test]
fn templates_for_programs_literals_and_parameter_values_get_no_warning() {
    let text = r#"params: {date: "{{ dat }}", n: 1}
defaults: {shell: bash}
nodes:
  a: {tool: t, args: ["{{ date }} {{{n}}} {{ name }} {{ x }} {{.Date}} {{ item }} {{ steps.z }} {{}} {{", "${HOME}"]}
  b: {tool: t, args: [{$ref: {$literal: "{{ dat }}"}}, {$rev: "1"}, {$regex: a}, {ref: a}, {$ref: c}]}
  c: {run: a | b, output: text, args: {PRICE: $5, REMOTE: "host:~/x"}}
  d: {run: a | b, shell: sh}"#;
    assert_eq!(lines(&warnings(text)), "");
}

#[test]
fn a_command_that_can_succeed_by_mistake_gets_a_suggestion() {
    let commands = [
        "cat missing.csv | gzip > /dev/null",
        "echo x | LANG=C psql 2>&1 |\n tee log",
        "n=\"$(curl \"$URL\" | wc -l)\"",
        "(a; b) | c",
        "find . | while read f; do :; done",
        "cat <<'E'\nit's\nE\ncase $x in a|b) dump | gzip;; esac",
        "if [[ -f x ]]; then y; fi",
        "make &> log",
        "for i in {1..3}; do :; done",
        "set -euo pipefail; a | b",
        "#!/usr/bin/env bash\nls",
        "#!/usr/bin/python3\nimport os",
        "train &\n",
        "rm -r \"out/$DATE\"",
        "wc ${FIEL}",
        "echo $item",
        "echo {{ item }}",
    ];
    expect![[r#"
        the pipe hides a failure of "cat"; add shell: bash to fail the node, or shell: sh to accept that
        the pipe hides a failure of "psql"; add shell: bash to fail the node, or shell: sh to accept that
        the pipe hides a failure of "curl"; add shell: bash to fail the node, or shell: sh to accept that
        the pipe hides a failure of the commands before it; add shell: bash to fail the node, or shell: sh to accept that
        the pipe hides a failure of "find"; add shell: bash to fail the node, or shell: sh to accept that
        the pipe hides a failure of "dump"; add shell: bash to fail the node, or shell: sh to accept that
        "[[" works in bash, but not in every /bin/sh; add shell: bash
        "&>" works in bash, but not in every /bin/sh; add shell: bash
        "{1..3}" works in bash, but not in every /bin/sh; add shell: bash
        "pipefail" works in bash, but not in every /bin/sh; add shell: bash
        the #! line is ignored, and /bin/sh runs the command; add shell: bash
        the #! line is ignored, and /bin/sh runs the command; put the script in files and run that
        ends with &, so the node succeeds without waiting for that command; remove the &
        the node does not set $DATE; add DATE: {$param: date} to args
        the node does not set $FIEL; did you mean $FILE?
        the node does not set $item; add item: {$item: ""} to args
        "{{ item }}" is not replaced; pass {$item: ""} or {$item: /FIELD} in args and read it as "$NAME""#]].assert_eq(&commands.map(about_command).join("\n"));
}

#[test]
fn ordinary_commands_get_no_warning() {
    for command in [
        "a || b; jq '.a | .b' \"x|y\" \\| >| out # a | b",
        "echo \"$FILE\" | tr a b | sort | load",
        "case $x in\n a|b) y;;\n (c|d) z;;\nesac",
        "python3 <<-E\na | b\n\tE",
        "x $(( (1 << (2)) | 4 )) ${x%|*}",
        "if a | b; then c; fi; a | grep -q x; a | b || true",
        "bash -o pipefail -c 'a | b'",
        "#!/bin/sh\na & b & wait",
        "date=1; for item in a; do echo $date $item $USER ${DATE:-x} '$FIEL' $OTHER; done",
        ". ./env; echo $DATE",
        "cp $FILE $FILES",
        "docker inspect -f '{{.State}}' x",
        &"$(".repeat(50_000),
    ] {
        assert_eq!(about_command(command), "", "{command}");
    }
}

#[test]
fn the_number_of_warnings_is_bounded() {
    let text = format!("params: {{date: x}}\nnodes: {{a: {{tool: t, args: [{}]}}}}", "'{{ dat }}',".repeat(200));
    assert_eq!(warnings(&text).len(), GraphDefinition::MAX_WARNINGS);
}

#[test]
fn errors_name_the_habits_of_other_tools() {
    let texts = ["id: g\nnodes: {a: {tool: t, depends: b}}", r#"{"a": NaN}"#, r#"{"a": -Infinity}"#, r#"{"a": None}"#];
    let errors = texts.map(|text| lines(&document::graph(text.as_bytes(), &Limits::default()).expect_err(text)));
    expect![[r#"
        2:22: nodes.a.depends: unknown field "depends"; did you mean "after"?
        1:7: invalid JSON: JSON has no NaN; write null or a string
        1:7: invalid JSON: JSON has no -Infinity; write null or a string
        1:7: invalid JSON: JSON has no None; write null or a string"#]]
    .assert_eq(&errors.join("\n"));
}

#[test]
fn a_command_that_loses_its_negation_gets_a_warning() {
    let text = "x-a: &a ! grep x f\nnodes: {a: {run: *a}, b: {run: ! false}, c: {run: '! false'}}";
    expect![[r#"
        3:18: nodes.a.run: YAML drops the leading !, so the status is not negated; put the command in quotes
        3:34: nodes.b.run: YAML drops the leading !, so the status is not negated; put the command in quotes"#]]
    .assert_eq(&lines(&warnings(text)));
}

#[test]
fn an_item_reaches_a_prompt_or_a_sub_graph_only_as_a_parameter() {
    let text = "nodes:
  a: {for_each: [1], approval: {prompt: '{{ item }}'}}
  b: {for_each: [1], graph: {nodes: {x: {tool: t, args: ['{{ item }}', {$item: ''}]}}}}
  c: {for_each: [1], args: {item: {$item: ''}}, graph: {nodes: {x: {approval: {prompt: '{{ item }}'}}}}}";
    expect![[r#"
        3:41: nodes.a.approval.prompt: "{{ item }}" is not replaced; a prompt takes only parameters, so put the approval in a sub-graph and pass {$item: ""} or {$item: /FIELD} in its args
        4:58: nodes.b.graph.nodes.x.args[0]: "{{ item }}" is not replaced; a sub-graph sees only its node's args; add item: {$item: ""} there
        4:72: nodes.b.graph.nodes.x.args[1]: "$item" is passed on as data; a sub-graph sees only its node's args; add item: {$item: ""} there, and write {$param: item} here"#]].assert_eq(&lines(&warnings(text)));
}

//! Natural spellings that would succeed with a wrong result get a warning, and the advised spellings get none.

use antfarm_model::document::{self, ReadOptions};
use antfarm_model::{FilePath, GraphDefinition, Limits, WallTime};
use expect_test::expect;

use crate::lines;
use crate::lint::warnings;

/// The warnings about the text and about the compiled graph, which the CLI and the API show together.
fn of_nodes(nodes: &str) -> String {
    let text = format!("id: g\nparams: {{dry: true, n: 1, day: x}}\nnodes: {{{nodes}}}");
    let read = document::read_graph_with_warnings(text.as_bytes(), &Limits::default(), &ReadOptions::default());
    let (graph, mut all) = read.unwrap_or_else(|errors| panic!("{}", lines(&errors)));
    all.extend(graph.warnings(WallTime(0)));
    all.iter().map(|warning| format!("{}: {}", warning.path, warning.message)).collect::<Vec<_>>().join("\n")
}

/// The warnings about each of `wrong` after `base`. None of `right` may get one.
#[track_caller]
fn compare(base: &str, wrong: &[&str], right: &[&str]) -> String {
    for nodes in right {
        assert_eq!(of_nodes(&format!("{base}, {nodes}")), "", "{nodes}");
    }
    wrong.iter().map(|nodes| of_nodes(&format!("{base}, {nodes}")) + "\n").collect::<Vec<_>>().concat()
}

#[test]
fn an_alert_or_a_clean_up_that_misses_nodes_gets_their_names() {
    let base = "conf: {tool: t}, work: {tool: t, args: {$ref: conf}}, load: {tool: t, after: work}";
    let wrong = [
        "other: {tool: t}, alert: {tool: t, when: failure, args: {$ref: conf}}",
        "destroy: {tool: t, when: always}, alert: {tool: t, when: failure}",
        "destroy: {tool: t, when: always, if: results.conf != null}",
    ];
    let right = [
        "alert: {tool: t, when: failure, args: {$ref: conf}, after: load}",
        "alert: {tool: t, when: failure, args: {$ref: conf}, after: conf}",
        "alert: {tool: t, when: failure, args: {$ref: load}}, page: {tool: t, when: failure}, undo: {tool: t, after: page}",
        "destroy: {tool: t, when: always}, alert: {tool: t, when: failure, after: destroy}",
        "destroy: {tool: t, when: always, after: load}, alert: {tool: t, when: failure}",
        "other: {tool: t}, sum: {tool: t, when: always, args: {$ref: load}}, send: {tool: t, after: sum}",
    ];
    expect![[r#"
        nodes.alert.when: waits only for the nodes that it reads, and so misses a failure of load; add after: [load, other], or after: conf if that is meant
        nodes.alert.when: does not wait for destroy, and so misses its failure; add after: [destroy]
        nodes.destroy.when: waits only for the nodes that it reads, and so can run before load; add after: [load], or after: conf if that is meant
    "#]].assert_eq(&compare(base, &wrong, &right));
}

#[test]
fn a_join_that_would_revive_a_skipped_branch_gets_a_warning() {
    let base = "build: {tool: t}, stage: {tool: t, if: results.build > 0}, migrate: {tool: t, if: results.stage > 0}";
    let wrong = [
        "ship: {tool: t, when: none_failed, after: [stage, migrate]}",
        "ship: {tool: t, when: none_failed, after: migrate}",
        "ship: {tool: t, when: any_succeeded, after: [stage, migrate], args: {$ref: build}}",
        "size: {tool: t}, ship: {tool: t, when: any_succeeded, after: [stage, migrate], if: results.size > 0}",
    ];
    let right = [
        "ship: {tool: t, when: any_succeeded, after: [stage, migrate]}",
        "ship: {tool: t, when: any_succeeded, after: [build, stage, migrate], args: {$ref: build}}",
        "ship: {tool: t, when: none_failed, after: [stage, migrate], if: results.stage != null}",
        "ship: {tool: t, when: none_failed, after: [build, migrate]}",
        "ship: {tool: t, when: none_failed, after: [stage, migrate], if: results.build > 0}",
        "ship: {tool: t, when: none_failed, after: stage}",
        "idle: {tool: t, if: results.build == 0}, ship: {tool: t, when: none_failed, after: [migrate, idle]}",
    ];
    expect![[r#"
        nodes.ship.when: also runs if the condition of stage is false and skips the whole branch; write when: any_succeeded
        nodes.ship.when: also runs if the condition of stage is false and skips the whole branch; write when: any_succeeded, and add stage to after
        nodes.ship.when: also runs if the condition of stage is false and skips the whole branch; add that condition to its if, or add build to after if that is meant
        nodes.ship.when: also runs if the condition of stage is false and skips the whole branch; add that condition to its if, or add size to after if that is meant
    "#]].assert_eq(&compare(base, &wrong, &right));
}

#[test]
fn every_node_that_would_run_after_a_rejection_gets_a_warning() {
    let base =
        "go: {approval: {prompt: x}, optional: true}, all: {approval: {prompt: x}, optional: true, for_each: [1]},
        asks: {optional: true, graph: {nodes: {x: {graph: {nodes: {ok: {approval: {prompt: x}}}}}}}},
        plain: {optional: true, graph: {nodes: {x: {tool: t}}}}, stage: {tool: t, if: results.go != null}";
    let wrong = [
        "a: {tool: t, after: go, if: true}",
        "a: {tool: t, args: {$ref: go}}",
        "a: {tool: t, after: go, for_each: [1]}",
        "a: {tool: t, after: [go, stage], when: none_failed}",
        "a: {tool: t, after: [go, plain], when: any_succeeded}",
        "a: {tool: t, after: asks}",
        "a: {tool: t, after: all}",
        "a: {tool: t, if: results.all != null}",
        "a: {tool: t, after: go, args: {$ref: 'go#/x'}}",
        "a: {tool: t, after: all, args: {$ref: 'all[0]'}}",
        "a: {graph: {nodes: {ok: {approval: {prompt: x}, optional: true}, b: {tool: t, after: ok}}}}",
        "b: {tool: t, after: stage, when: always}, a: {tool: t, after: [go, b]}",
    ];
    let right = [
        "a: {tool: t, after: stage, args: {$ref: go}}",
        "a: {tool: t, after: [go, stage], when: any_succeeded}",
        "a: {tool: t, after: [go, stage], when: always}",
        "a: {tool: t, for_each: {$ref: go}}",
        "a: {tool: t, if: 'results[\"all\"].all(it, it != null)'}",
        "a: {tool: t, after: plain}",
        "b: {tool: t, after: stage}, a: {tool: t, after: [go, b]}",
    ];
    expect![[r#"
        nodes.a.after: go is optional, so this node also runs after a rejection; add if: results["go"] != null
        nodes.a: go is optional, so this node also runs after a rejection; add if: results["go"] != null
        nodes.a.after: go is optional, so this node also runs after a rejection; add if: results["go"] != null
        nodes.a.after: go is optional, so this node also runs after a rejection; add if: results["go"] != null
        nodes.a.after: go is optional, so this node also runs after a rejection; add if: results["go"] != null
        nodes.a.after: asks is optional, so this node also runs after a rejection in its sub-graph; give that a result, and add if: results["asks"] != null
        nodes.a.after: all is optional, so this node also runs after a rejection; add if: results["all"].all(it, it != null)
        nodes.a.if: the result of all is a list even if its items fail; write results["all"].all(it, it != null)
        nodes.a.after: go is optional, so this node also runs after a rejection; add if: results["go"] != null
        nodes.a.after: all is optional, so this node also runs after a rejection; add if: results["all"].all(it, it != null)
        nodes.a.graph.nodes.b.after: ok is optional, so this node also runs after a rejection; add if: results["ok"] != null
        nodes.a.after: go is optional, so this node also runs after a rejection; add if: results["go"] != null
    "#]].assert_eq(&compare(base, &wrong, &right));
}

#[test]
fn a_condition_that_cannot_mean_what_it_says_gets_a_warning() {
    let base = "text: {run: x, output: text}, lines: {run: x, output: lines}, rows: {tool: t}";
    let node = |condition: &str| format!("a: {{tool: t, for_each: {{$ref: lines}}, if: {condition:?}}}");
    let wrong = [
        "results.text != 0",
        "true && 0 == results['text']",
        "results.text in [0, 1]",
        "results.lines == ''",
        "params.dry != 'true'",
        "params.day == true",
        "item == 1",
        "results.rows.bad / results.rows.total < params.n",
        "results.rows.bad / 100 < 0.05",
        "results.rows.total > 0 // has rows && results.rows.bad == 0",
    ];
    let right = [
        "int(results.text) != 0 && results.text != '0' && results.text != null && results.text in ['a', 1]",
        "results.lines != [] && size(results.lines) > 0 && results.lines[0] == 'a' && results.rows == 1",
        "params.dry == true && params.n > 0.5 && item == 'a' && [1].all(item, item == 1)",
        "double(results.rows.bad) / results.rows.total < 0.05 && 100.0 * results.rows.bad / params.n < 5",
        "int(results.rows.bad / params.n) == 1 && results.rows.bad / 2 > 1",
        "results.rows.total > 0 // has rows\n// && false\n&& results.text != '// a && b'",
    ];
    let (wrong, right) = (wrong.map(node), right.map(node));
    expect![[r#"
        nodes.a.if: the result of text is a string, but is compared with a number; convert it with int() or double()
        nodes.a.if: the result of text is a string, but is compared with a number; convert it with int() or double()
        nodes.a.if: the result of text is a string, but is compared with a number; convert it with int() or double()
        nodes.a.if: the result of lines is a list, but is compared with a string; they are never equal
        nodes.a.if: the parameter dry is a boolean, but is compared with a string; remove the quotes
        nodes.a.if: the parameter day is a string, but is compared with a boolean; put the value in quotes
        nodes.a.if: the item is a string, but is compared with a number; convert it with int() or double()
        nodes.a.if: dividing two integers drops the fraction; write double(a) / b, or int(a / b) if that is meant
        nodes.a.if: dividing two integers drops the fraction; write double(a) / b, or int(a / b) if that is meant
        nodes.a.if: a comment hides the && or || after it; YAML joins the lines of a condition unless it starts with |
    "#]]
    .assert_eq(&compare(base, &wrong.each_ref().map(|it| &**it), &right.each_ref().map(|it| &**it)));
}

#[test]
fn a_node_that_would_use_a_missing_result_gets_a_warning() {
    let base = "even: {tool: t, for_each: [1, 2], if: item > 1}, some: {tool: t, array: {count: 2}, optional: true}";
    let wrong = [
        "a: {tool: t, for_each: {$ref: even}}",
        "a: {tool: t, for_each: {$ref: some}}",
        "a: {run: 'cloud delete $ID 2>/dev/null', when: always, args: {ID: {$ref: 'even#/0'}}}",
    ];
    let right = [
        "a: {tool: t, for_each: {$ref: even}, if: item != null}",
        "a: {tool: t, for_each: {$ref: 'even#/1'}}",
        "a: {run: cloud delete $ID, when: always, args: {ID: {$ref: even}}, if: results.even != null}",
        "a: {run: test $ID = null || cloud delete $ID, when: always, args: {ID: {$ref: even}}}",
        "a: {run: echo $ID, when: always, args: {ID: {$ref: even}}}",
    ];
    expect![[r#"
        nodes.a.for_each: also runs for each item of even that its if skips, whose result is null; add if: item != null
        nodes.a.for_each: also runs for each item of some that fails, whose result is null; add if: item != null
        nodes.a.run: $ID is the word null if even does not succeed; add if: results["even"] != null
    "#]]
    .assert_eq(&compare(base, &wrong, &right));
}

#[test]
fn a_glob_that_gathers_instances_in_the_order_of_text_gets_a_warning() {
    let base = "part: {run: x, outputs: f, array: {count: 11}}, few: {run: x, outputs: f, array: {count: 10}}";
    let wrong = [
        "a: {run: cat part/*/f, inputs: part}",
        "a: {run: 'for f in ./in/*; do x $f; done', inputs: {in/: part/f}}",
        "a: {run: cat $(ls part/*/f), inputs: [few, part]}",
    ];
    let right = [
        "a: {run: cat $(ls -dv part/*/f), inputs: part}",
        r"a: {run: printf '%s\0' part/*/f | sort -zV | xargs -0 cat, inputs: part}",
        "a: {run: cat few/*/f, inputs: [few, part]}",
        "a: {run: cat part/*/f | sort; cp part/*/f /x, shell: bash, inputs: part}",
        "a: {run: cat part/*/f, inputs: 'part[3]'}",
    ];
    expect![[r#"
        nodes.a.run: "part/*/f" lists the instances as 0, 1, 10, 11, 2 and so on; for their order, write printf '%s\0' GLOB | sort -zV | xargs -0 COMMAND
        nodes.a.run: "./in/*" lists the instances as 0, 1, 10, 11, 2 and so on; for their order, write printf '%s\0' GLOB | sort -zV | xargs -0 COMMAND
        nodes.a.run: "part/*/f" lists the instances as 0, 1, 10, 11, 2 and so on; for their order, write printf '%s\0' GLOB | sort -zV | xargs -0 COMMAND
    "#]].assert_eq(&compare(base, &wrong, &right));
}

#[test]
fn a_glob_in_outputs_that_matches_an_input_gets_a_warning() {
    let base = "raw: {run: x, outputs: [raw.csv, 'log-*.txt']}, each: {run: x, outputs: f.csv, for_each: [1]}";
    let wrong = [
        "a: {run: x, inputs: raw, outputs: '*.csv'}",
        "a: {run: x, inputs: raw, outputs: '*.txt'}",
        "a: {run: x, inputs: {in.json: raw/raw.csv}, outputs: '*.json'}",
        "a: {run: x, inputs: each, outputs: '**/*.csv'}",
    ];
    let right = [
        "a: {run: x, inputs: raw, outputs: ['out/*.csv', 'x*.csv', '**/*.png', '*.{png,svg}', raw.csv]}",
        "a: {run: x, inputs: [each, {in: raw}], outputs: '*.csv'}",
    ];
    expect![[r#"
        nodes.a.outputs: "*.csv" also matches the input "raw.csv" from raw; write the outputs into a directory of their own
        nodes.a.outputs: "*.txt" also matches the input "log-*.txt" from raw; write the outputs into a directory of their own
        nodes.a.outputs: "*.json" also matches the input "in.json" from raw; write the outputs into a directory of their own
        nodes.a.outputs: "**/*.csv" also matches the input "each/0/f.csv" from each; write the outputs into a directory of their own
    "#]].assert_eq(&compare(base, &wrong, &right));
}

#[test]
fn an_output_that_is_also_in_the_bundle_gets_a_warning() {
    let text = "{id: g, nodes: {a: {run: x, outputs: model.json}, b: {run: x, outputs: [., new, '*.txt']},
        c: {graph: {nodes: {d: {run: x, outputs: out}}}}}}";
    let graph =
        document::read_graph(text.as_bytes(), &Limits::default(), &ReadOptions::default()).expect("it is valid");
    let paths = ["model.json", "out/old.txt"].map(|path| FilePath::new(path).expect("a path"));
    expect![[r#"
        nodes.a.outputs: "model.json" is also in files, so it becomes an output even if the program does not write it; leave it out of files, or give the output another name
        nodes.c.graph.nodes.d.outputs: "out/old.txt" is also in files, so it becomes an output even if the program does not write it; leave it out of files, or give the output another name"#]].assert_eq(&lines(&graph.bundle_warnings(&paths)));
}

#[test]
fn the_warnings_cover_sub_graphs_and_the_list_form() {
    let nodes = "s: {graph: {nodes: [{id: a, tool: t, when: always}, {id: b, tool: t, when: failure}]}}";
    expect!["nodes.s.graph.nodes[1].when: does not wait for a, and so misses its failure; add after: [a]"]
        .assert_eq(&of_nodes(nodes));
}

#[test]
fn a_graph_with_thousands_of_guards_and_alerts_gets_a_bounded_number_of_warnings() {
    let group = |at: u32| {
        format!(
            "go{at}: {{approval: {{prompt: x}}, optional: true, if: true}}, a{at}: {{tool: t, args: {{$ref: go{at}}}}},
            b{at}: {{tool: t, when: failure, args: {{$ref: a{at}}}}}"
        )
    };
    let all = warnings(&format!("nodes: {{{}}}", (0..2_000).map(group).collect::<Vec<_>>().join(", ")));
    assert_eq!(all.len(), GraphDefinition::MAX_WARNINGS);
    assert!(all.iter().all(|warning| warning.message.len() < 300), "{}", lines(&all));
}

#[test]
fn a_fixed_temporary_path_in_two_nodes_gets_a_warning() {
    let base = "make: {run: 'seq 3 >/tmp/rows; touch /tmp/own /tmp/own \"/tmp/$N\"', pin: a, args: {N: 1}}";
    let wrong = ["load: {run: 'wc -l \"/tmp/rows\"', after: make}", "load: {run: load --from=/tmp/rows, pin: b}"];
    let right =
        ["load: {run: cat /tmp/rows, pin: a}", "load: {run: 'ls /tmp/other /srv/tmp/rows \"/tmp/$N\"', args: {N: 2}}"];
    expect![[r#"
        nodes.load.run: "make" uses "/tmp/rows" too, but may run on another machine; pass the file with `outputs` and `inputs`, or give both nodes the same `pin`
        nodes.load.run: "make" uses "/tmp/rows" too, but may run on another machine; pass the file with `outputs` and `inputs`, or give both nodes the same `pin`
    "#]].assert_eq(&compare(base, &wrong, &right));
}

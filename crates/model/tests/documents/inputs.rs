//! A node's `inputs`: their forms, dependencies, errors and warnings.

use std::sync::Arc;

use antfarm_model::{FilePath, GraphDefinition, Input, NodeFiles, NodeNo, Unsound, WallTime};
use expect_test::expect;

use super::files::read;
use super::lines;

/// Reads a graph whose first node, `c`, has these fields.
fn consumer(fields: &str) -> Result<GraphDefinition, String> {
    let producers = "  a: {run: x, outputs: [rows.txt, out/, 'p-*.csv']}
  twin: {run: x, outputs: [rows.txt]}
  shard: {run: x, array: {count: 3}, outputs: .}
  each: {run: x, for_each: {$ref: a}, outputs: part.txt}
  none: {run: x}";
    read(&format!("id: g\nparams: {{p: v}}\nnodes:\n  c: {{run: x, {fields}}}\n{producers}"), None)
}

fn describe(fields: &str) -> String {
    let graph = match consumer(fields) {
        Ok(graph) => graph,
        Err(errors) => return format!("{errors}\n"),
    };
    assert_eq!(graph.check_sound(), Ok(()));
    let name = |node: NodeNo, index: Option<u32>| {
        format!("{}{}", graph.nodes[node.0 as usize].id, index.map_or_default(|index| format!("[{index}]")))
    };
    let input = |Input { of, path, place }: &Input| {
        let [path, place] = [path, place].map(|text| text.as_ref().map_or("-", FilePath::as_str));
        format!("{} {path} {place}", name(of.node, of.index))
    };
    let inputs: Vec<_> = graph.nodes[0].files.iter().flat_map(|files| &files.inputs).map(input).collect();
    let after: Vec<_> = graph.nodes[0].after.iter().map(|of| name(of.node, of.index)).collect();
    format!("{}; after {}\n", inputs.join(", "), after.join(", "))
}

#[test]
fn each_form_names_a_producer_a_path_and_a_place_and_adds_a_dependency() {
    let forms = [
        "inputs: a",
        "inputs: [a/rows.txt, a/out/deep/x, a/p-1.csv]",
        "inputs: {data/in.txt: a/rows.txt, all/: a, parts: shard/part.txt}",
        "inputs: ['shard[2]', each, {'{{ p }}.txt': twin/rows.txt}]",
        "inputs: [a, a], after: [a, none]",
        "inputs: [a], args: {X: {$ref: a}}",
        "inputs: ['shard[1]'], after: shard",
    ];
    expect![[r#"
        a - -; after a
        a out/deep/x -, a p-1.csv -, a rows.txt -; after a
        a - all, a rows.txt data/in.txt, shard part.txt parts; after a, shard
        twin rows.txt v.txt, shard[2] - -, each - -; after twin, shard[2], each
        a - -; after a, none
        a - -; after 
        shard[1] - -; after shard
    "#]]
    .assert_eq(&forms.map(describe).concat());
}

#[test]
fn an_invalid_input_is_refused_with_its_cause() {
    let inputs = [
        "[twn]",
        "[c]",
        "[none]",
        "[rows.txt]",
        "[a/row.txt]",
        "[a/p-1.json]",
        "['a/*.csv']",
        "['shard[3]']",
        "['each[0]']",
        "[/a, ../a]",
        "[a/../x]",
        "{/etc/x: a, ../x: a, .: a}",
        "{data/: a/rows.txt}",
        "{x:a}",
        "[{x: a}, {x: twin}]",
        "[a/rows.txt, twin/rows.txt]",
        "[[a]]",
    ];
    expect![[r#"
        4:24: nodes.c.inputs[0]: no node is named "twn"; did you mean "twin"?
        4:24: nodes.c.inputs[0]: "c" is the node itself, which cannot wait for itself
        4:24: nodes.c.inputs[0]: the node "none" has no outputs; add outputs to it, or use after to only wait
        4:24: nodes.c.inputs[0]: no node is named "rows.txt"
        4:24: nodes.c.inputs[0]: "row.txt" is not among the outputs of "a"; did you mean "rows.txt"?
        4:24: nodes.c.inputs[0]: "p-1.json" is not among the outputs of "a": "out", "p-*.csv", "rows.txt"
        4:24: nodes.c.inputs[0]: "*.csv": an input names one file or directory, not a glob
        4:24: nodes.c.inputs[0]: "shard[3]" is not an instance: the array's last index is 2
        4:24: nodes.c.inputs[0]: "each[0]" may not exist, because the node has for_each; refer to each#/0
        4:24: nodes.c.inputs[0]: "/a" needs a place in the working directory, as in {data: "/a"}
        4:28: nodes.c.inputs[1]: "../a" needs a place in the working directory, as in {data: "../a"}
        4:24: nodes.c.inputs[0]: "../x": the path must not contain `..`
        4:24: nodes.c.inputs["/etc/x"]: "/etc/x": the path must be relative, not absolute
        4:35: nodes.c.inputs["../x"]: "../x": the path must not contain `..`
        4:44: nodes.c.inputs["."]: ".": the path must name a file or a subdirectory
        4:24: nodes.c.inputs["data/"]: a place is the input's new path, not its directory; write "data/rows.txt", or drop the slash
        4:24: nodes.c.inputs["x:a"]: a space is missing after "x:"
        4:33: nodes.c.inputs[1].x: another input is already placed at "x"; choose another place
        4:36: nodes.c.inputs[1]: another input is already placed at "rows.txt"; choose another place
        4:24: nodes.c.inputs[0]: must be a node's name, or a map from place to NODE/PATH, not a list
    "#]].assert_eq(&inputs.map(|inputs| describe(&format!("inputs: {inputs}"))).concat());
}

#[test]
fn a_cycle_through_inputs_is_refused() {
    let text = "{id: g, nodes: {a: {run: x, inputs: b, outputs: x}, b: {run: x, inputs: a, outputs: y}}}";
    expect!["1:17: nodes.a: is in a cycle of 2 nodes, each waiting for the next: a → b → a"]
        .assert_eq(&read(text, None).expect_err("a cycle"));
}

#[test]
fn the_number_of_inputs_and_the_length_of_their_final_paths_are_limited() {
    assert!(consumer(&format!("inputs: [{}]", "a,".repeat(4096))).is_ok());
    assert!(describe(&format!("inputs: [{}]", "a,".repeat(4097))).contains("at most 4096"));
    let path = "x/".repeat(1015);
    assert_eq!(consumer(&format!("inputs: shard/{path}x")).map(|graph| graph.check_sound()), Ok(Ok(())));
    assert!(describe(&format!("inputs: shard/{path}xx")).contains("longer than 2048 bytes"));
}

#[test]
fn the_soundness_check_refuses_inputs_that_the_parser_would_refuse() {
    fn files(graph: &mut GraphDefinition) -> &mut NodeFiles {
        Arc::make_mut(graph.nodes[0].files.as_mut().expect("it has inputs"))
    }
    let changes: [fn(&mut GraphDefinition); 6] = [
        |graph| graph.nodes[0].after.clear(),
        |graph| graph.nodes[3].files = None,
        |graph| files(graph).inputs.clear(),
        |graph| files(graph).inputs[0].of.node = NodeNo(99),
        |graph| files(graph).inputs[0].of.index = Some(3),
        |graph| files(graph).inputs[0].place = FilePath::new(&"x/".repeat(1024)).ok(),
    ];
    for (number, change) in changes.iter().enumerate() {
        let mut graph = consumer("inputs: shard").expect("it is valid");
        change(&mut graph);
        assert_eq!(graph.check_sound(), Err(Unsound::Dependency(NodeNo(0))), "change {number}");
    }
}

#[test]
fn likely_mistakes_in_inputs_and_outputs_get_a_warning() {
    let warnings = |graph: Result<GraphDefinition, String>| lines(&graph.expect("it is valid").warnings(WallTime(0)));
    assert_eq!(warnings(consumer("inputs: [a, shard, {twin: twin}], outputs: [json, text]")), "");
    let mistakes = ["inputs: [a, twin]", "outputs: json", "outputs: part-$ANTFARM_INDEX"].map(consumer);
    let built_in = read("{id: g, nodes: {a: {tool: echo, outputs: x}}}", None);
    expect![[r#"
        nodes.c.inputs: a and twin both supply "rows.txt", which fails the node if it is a file; give one a place, as in {twin: twin}
        nodes.c.outputs: names a file called json; for the format of the result, write output: json
        nodes.c.outputs: variables in "part-$ANTFARM_INDEX" are not expanded; use a glob or a fixed name
        nodes.a.tool: the built-in tool echo cannot use inputs or outputs; use run"#]].assert_eq(&mistakes.into_iter().chain([built_in]).map(warnings).collect::<Vec<_>>().join("\n"));
}

#[test]
fn the_options_for_inputs_follow_defaults_and_change_the_digest_only_if_they_are_true() {
    let graph = crate::flow::read(
        "{id: g, defaults: {read_only_inputs: true, near_inputs: true}, nodes: {a: {run: x}, b: {tool: t},
            c: {run: x, read_only_inputs: false, near_inputs: false}, d: {approval: {prompt: p}}}}",
    );
    let options = graph.nodes.iter().map(|node| node.options.as_deref().cloned().unwrap_or_default());
    let set: Vec<_> = options.map(|it| (it.launch.read_only_inputs, it.near_inputs)).collect();
    assert_eq!(set, [(true, true), (false, true), (false, false), (false, false)]);

    let digest = |field| crate::flow::read(&format!("{{id: g, nodes: {{a: {{run: x, {field}}}}}}}")).digest();
    let fields = ["", "near_inputs: false", "read_only_inputs: false", "near_inputs: true", "read_only_inputs: true"];
    let digests = fields.map(digest);
    assert_eq!(digests.map(|it| digests.iter().position(|other| *other == it)), [0, 0, 0, 3, 4].map(Some));
}

//! The `secrets` of nodes and of `defaults`.

use antfarm_model::document::{self, Format, ScheduleFile};
use antfarm_model::{FeatureLevel, GraphDefinition, Limits, MissingSecrets, ScheduledTime, SecretNames, WallTime};
use expect_test::expect;

use crate::check;
use crate::flow::{read, with_files};
use crate::lint::warnings;

fn secrets(graph: &GraphDefinition) -> Vec<String> {
    graph.nodes.iter().map(|node| format!("{}: {}", node.id, node.secrets())).collect()
}

fn names(text: &str) -> SecretNames {
    SecretNames::new(text.split_whitespace()).expect("they are valid")
}

#[test]
fn defaults_apply_only_to_run_nodes_without_a_list_of_their_own() {
    let graph = read(
        "{id: g, defaults: {secrets: [B, A]}, nodes: {a: {run: x}, b: {run: x, secrets: [C], persistent: true},
            c: {run: x, secrets: []}, d: {tool: t}, e: {approval: {prompt: p}}}}",
    );
    assert_eq!(secrets(&graph), ["a: A, B", "b: C", "c: ", "d: ", "e: "]);
}

#[test]
fn a_sub_graph_inherits_the_default_secrets_also_from_a_file() {
    let files = [("sub.yaml", "{nodes: {a: {run: x}, b: {run: x, secrets: [B]}, c: {tool: t}}}")];
    let graph = with_files("{id: g, defaults: {secrets: [A]}, nodes: {s: {graph: sub.yaml}}}", &files).expect("valid");
    let sub_graph = graph.nodes[0].sub_graph().expect("it has one");
    let child = document::read_child(sub_graph, "{}", &Limits::default()).expect("it compiles");
    assert_eq!(secrets(&child), ["a: A", "b: B", "c: "]);
    let mut written = Vec::new();
    sub_graph.for_each_node(|node| written.push(node.secrets().to_string()));
    assert_eq!(written, ["A", "B", ""]);
}

#[test]
fn a_graph_uses_secrets_if_a_node_has_one_or_a_sub_graph_has_the_field() {
    let uses = |node| read(&format!("{{id: g, nodes: {{a: {{{node}}}}}}}")).needs_level_4();
    assert!(!uses("run: x, secrets: []") && !uses("graph: {nodes: {b: {run: x}}}"));
    assert!(uses("run: x, secrets: [A]") && uses("graph: {nodes: {b: {run: x, secrets: []}}}"));
    assert!(uses("graph: {nodes: {b: {graph: {defaults: {secrets: [A]}, nodes: {c: {tool: t}}}}}}"));
}

#[test]
fn the_digest_depends_on_the_set_of_each_nodes_secrets() {
    let digest = |a, b| read(&format!("{{id: g, nodes: {{a: {{run: x, {a}}}, b: {{run: x, {b}}}}}}}")).digest();
    assert_eq!(digest("secrets: []", ""), digest("", ""));
    assert_eq!(digest("secrets: [A, B]", ""), digest("secrets: [B, A, B]", ""));
    let mut distinct = vec![
        digest("", ""),
        digest("secrets: [A]", ""),
        digest("", "secrets: [A]"),
        digest("secrets: [AB]", ""),
        digest("secrets: [A, B]", ""),
        digest("secrets: [A]", "secrets: [B]"),
    ];
    distinct.sort_unstable();
    distinct.dedup();
    assert_eq!(distinct.len(), 6);
}

#[test]
fn errors_say_what_to_use_instead_and_never_repeat_a_value() {
    let text = "id: g
defaults: {secrets: [D]}
nodes:
  a: {tool: t, secrets: [A]}
  b: {approval: {prompt: p}, secrets: [A]}
  c: {graph: {nodes: {x: {run: x}}}, secrets: [A]}
  d: {run: x, secrets: {A: hunter2}}
  e: {run: x, secrets: [A=hunter2, {A: hunter2}, 12345, hunter2!, ANTFARM_A]}
  f: {run: x, secrets: A=hunter2}
  g: {run: x, secrets: hunter2}
  h: {run: x, secrets: [A], args: {A: 1, D: 2}}
  i: {run: x, args: {D: 2}}
  j: {run: x, persistent: true, args: {D: 2}}
";
    check(
        text,
        &expect![[r#"
        4:25: nodes.a.secrets: applies only to a node with run; a tool gets secrets from secret_env in the forager's configuration
        5:39: nodes.b.secrets: does not apply to a node with approval; set it on the node with run that uses them
        6:47: nodes.c.secrets: does not apply to a node with graph; set it on the sub-graph's nodes
        7:24: nodes.d.secrets: takes only names, such as [DB_PASSWORD], and no values; a value belongs in a file that the forager lists under [secrets]
        8:25: nodes.e.secrets[0]: takes only names, such as [DB_PASSWORD], and no values; a value belongs in a file that the forager lists under [secrets]
        8:36: nodes.e.secrets[1]: takes only names, such as [DB_PASSWORD], and no values; a value belongs in a file that the forager lists under [secrets]
        8:50: nodes.e.secrets[2]: takes only names, such as [DB_PASSWORD], and no values; a value belongs in a file that the forager lists under [secrets]
        8:57: nodes.e.secrets[3]: an environment variable's name consists of A-Z, a-z, 0-9 and '_', and does not start with a digit
        8:67: nodes.e.secrets[4]: environment variables that start with ANTFARM_ are reserved
        9:24: nodes.f.secrets: takes only names, such as [DB_PASSWORD], and no values; a value belongs in a file that the forager lists under [secrets]
        10:24: nodes.g.secrets: must be a list of names, such as [DB_PASSWORD], not a string
        11:36: nodes.h.args.A: is also in the node's secrets, and a variable has only one value; remove one of them
        12:22: nodes.i.args.D: is also in defaults.secrets, and a variable has only one value; remove one of them"#]],
    );
}

#[test]
fn the_number_and_the_length_of_names_are_bounded() {
    let result =
        |names: Vec<String>| with_files(&format!("{{id: g, nodes: {{a: {{run: x, secrets: {names:?}}}}}}}"), &[]);
    let many = |count| (0..count).map(|number| format!("S{number}")).collect();
    assert!(result(many(256)).is_ok() && result(vec!["A".repeat(128)]).is_ok());
    assert!(result(many(257)).is_err_and(|error| error.ends_with("at most 256 secrets are allowed")));
    assert!(result(vec!["A".repeat(129)]).is_err_and(|error| error.ends_with("has at most 128 characters")));
}

#[test]
fn a_parameter_cannot_choose_a_secret() {
    for fields in [
        "nodes: {a: {run: x, secrets: {$param: list}}}",
        "nodes: {a: {run: x, secrets: [{$param: name}]}}",
        "nodes: {a: {run: x, secrets: ['DB_{{ name }}']}}",
        "defaults: {secrets: [{$param: name}]}, nodes: {a: {run: x}}",
        "defaults: {$param: all}, nodes: {a: {run: x}}",
        "nodes: {s: {args: {own: A}, graph: {defaults: {secrets: [{$param: own}]}, nodes: {a: {run: x}}}}}",
    ] {
        let text = format!("{{id: g, params: {{name: A, list: [A], all: {{secrets: [A]}}}}, {fields}}}");
        let errors = with_files(&text, &[]).expect_err(fields);
        assert!(errors.contains("a parameter cannot set secrets"), "{fields}: {errors}");
    }
}

#[test]
fn a_secret_does_not_count_as_a_variable_that_the_node_forgot_to_set() {
    let count = |defaults, own| {
        warnings(&format!("params: {{token: x}}\n{defaults}\nnodes: {{a: {{run: echo $TOKEN, {own}}}}}")).len()
    };
    assert_eq!((count("", ""), count("", "secrets: [TOKEN]"), count("defaults: {secrets: [TOKEN]}", "")), (1, 0, 0));
}

#[test]
fn an_argument_that_refers_to_a_secret_gets_a_warning() {
    let about = |value| {
        let node = format!("{{run: x, secrets: [DB], args: {{P: '{value}'}}}}");
        warnings(&format!("nodes: {{a: {node}}}")).into_iter().map(|it| it.message).collect::<Vec<_>>()
    };
    for value in ["$DB", "pg://me:${DB}@host", "{{ secrets.DB }}"] {
        assert_eq!(about(value), ["the secret DB is not inserted into args; move P to run, which has $DB"]);
    }
    assert!(about("DB").is_empty() && about("$DBA").is_empty());
}

#[test]
fn a_schedule_with_the_field_at_any_depth_needs_feature_level_4() {
    let level = |graph| {
        let (text, limits) = (format!("{{id: s, every: 1h, graph: {graph}}}"), Limits::default());
        let file = ScheduleFile::parse(text.as_bytes(), &limits, Format::Yaml).expect("it is YAML");
        let next_time = |_: &_, _: &str| Ok(ScheduledTime::utc(WallTime(0)));
        let (schedule, _) = file.compile(&limits, &document::ReadOptions::default(), &next_time).expect("it is valid");
        schedule.newest_field(&limits).map(|(level, _)| level)
    };
    assert_eq!(level("{nodes: {a: {run: x, optional: true}}}"), Some(FeatureLevel::V3));
    for graph in [
        "{nodes: {a: {run: x, optional: true}, b: {run: x, secrets: [A]}}}",
        "{defaults: {secrets: []}, nodes: {a: {run: x}}}",
        "{nodes: {a: {graph: {nodes: {b: {run: x, secrets: [A]}}}}}}",
    ] {
        assert_eq!(level(graph), Some(FeatureLevel::V4), "{graph}");
    }
}

#[test]
fn the_missing_secrets_are_those_that_no_forager_has_or_else_all() {
    let missing = |offered: &[&str]| {
        let offered: Vec<_> = offered.iter().map(|text| names(text)).collect();
        names("A B").missing_from(offered.iter())
    };
    assert_eq!(missing(&[]), Some(MissingSecrets::Nowhere { names: names("A B"), suggestion: String::new() }));
    assert_eq!(missing(&["", "A C"]), Some(MissingSecrets::Nowhere { names: names("B"), suggestion: String::new() }));
    assert_eq!(missing(&["A", "B"]), Some(MissingSecrets::NotTogether(names("A B"))));
    assert_eq!(missing(&["A", "A B C"]), None);
    assert_eq!(SecretNames::NONE.missing_from([].iter()), None);
}

#[test]
fn a_misspelled_secret_gets_the_name_that_a_forager_has() {
    let remedy = |used| names(used).missing_from([names("API_KEY DB_PASSWORD")].iter()).expect("missing").remedy();
    assert!(remedy("DB_PASWORD").ends_with(r#"; did you mean "DB_PASSWORD"?"#));
    assert!(remedy("TOKEN").ends_with("=FILE`") && remedy("DB_PASSWORD DB_PASSWORD2").ends_with("=FILE`"));
}

#[test]
fn other_natural_ways_to_use_a_secret_get_a_hint() {
    let about = |node| {
        let found = warnings(&format!("nodes: {{a: {{run: x, secrets: [DB_PASSWORD]}}, b: {{{node}}}}}"));
        found.into_iter().map(|it| it.message).collect::<Vec<_>>().join("\n")
    };
    assert_eq!(about("run: echo $DB_PASSWORD"), "the node does not set $DB_PASSWORD; add it to the node's secrets");
    assert!(about("run: echo $DB_PASWORD, secrets: [DB_PASSWORD]").ends_with("did you mean $DB_PASSWORD?"));
    assert!(about("run: x, args: {P: {$secret: DB_PASSWORD}}").contains("list the name under the node's secrets"));
    assert_eq!(about("run: echo $OTHER"), "");
    let error = with_files("{id: g, secrets: [A], nodes: {a: {run: x}}}", &[]).expect_err("it is misplaced");
    assert!(error.ends_with(r#"unknown field "secrets"; put it in a node, or under defaults"#), "{error}");
}

#[test]
fn names_are_checked_and_sorted_when_they_are_deserialized() {
    assert_eq!(serde_json::from_str::<SecretNames>(r#"["B", "A"]"#).ok(), Some(names("A B")));
    assert!(serde_json::from_str::<SecretNames>(r#"["A=b"]"#).is_err());
}

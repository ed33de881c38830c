//! The YAML parser, which accepts only values that JSON can represent.

use antfarm_model::{Limits, document};
use expect_test::expect;

use super::{check_tree, lines};

fn check(text: &str, expected: &expect_test::Expect) {
    check_tree(text.as_bytes(), expected);
}

#[test]
fn plain_scalars_are_resolved_by_the_core_schema() {
    check(
        "a: [null, ~, true, False, 12, -1.5e3, 9007199254740993, +7, .5, 5.]\nb: [yes, no, on, 1_000, 2026-12-01, 12:30:00]\nc:\n",
        &expect![[
            r#"{"a":[null,null,true,false,12,-1.5e3,9007199254740993,7,0.5,5.0],"b":["yes","no","on","1_000","2026-12-01","12:30:00"],"c":null}"#
        ]],
    );
}

#[test]
fn quoted_and_block_scalars_are_strings() {
    check(
        "a: '12'\nb: \"true\\n\"\nc: |\n  x\n  y\nd: >-\n  x\n  y\n",
        &expect![[r#"{"a":"12","b":"true\n","c":"x\ny\n","d":"x y"}"#]],
    );
}

#[test]
fn a_byte_order_mark_comments_and_any_line_end_are_accepted() {
    check("\u{feff}# comment\r\n---\r\na: 1 # one\r\nb:\r\n  - x\r\n...\r\n", &expect![[r#"{"a":1,"b":["x"]}"#]]);
}

#[test]
fn an_alias_resolves_to_the_latest_anchor_of_that_name() {
    check(
        "a: &a [x, &b {y: 1}]\nb: *a\nc: *b\nd: &a name\n*a : *a\n",
        &expect![[r#"{"a":["x",{"y":1}],"b":["x",{"y":1}],"c":{"y":1},"d":"name","name":"name"}"#]],
    );
    check(
        "a: *unknown\nb: &b [*b]\nc: *.csv\n",
        &expect![[r#"
        1:4: a: no anchor named "unknown" is defined above; quote a string that starts with *
        2:8: b[0]: an alias cannot be used inside the value that it names
        3:4: c: no anchor named ".csv" is defined above; quote a string that starts with *"#]],
    );
}

#[test]
fn explicit_keys_override_yaml_merges_and_earlier_merges_override_later_ones() {
    check(
        "a: &a {x: 1, y: 1}\nb: &b {y: 2, z: 2}\nc: {w: 3, <<: [*a, *b], x: 3}\nd: {!!merge <<: *a}\n",
        &expect![[r#"{"a":{"x":1,"y":1},"b":{"y":2,"z":2},"c":{"w":3,"y":1,"z":2,"x":3},"d":{"x":1,"y":1}}"#]],
    );
    check(
        "a: {<<: 1}\nb: {<<: {}, <<: {}}\n",
        &expect![[r#"
        1:9: a: a merge key (<<) needs a map or a list of maps; quote "<<" to use it as a key
        2:13: b: duplicate merge key; write <<: [*first, *second]"#]],
    );
}

#[test]
fn a_quoted_yaml_merge_key_is_an_ordinary_key() {
    check("a: {'<<': {x: 1}}\nb: {!!str <<: 1}\nc: <<\n", &expect![[r#"{"a":{"<<":{"x":1}},"b":{"<<":1},"c":"<<"}"#]]);
}

#[test]
fn a_core_schema_tag_sets_the_type_of_its_value() {
    check(
        "a: [!!str 007, ! 1, !!int '2', !!float 3, !!bool 'true', !!null '', !!timestamp 2026-12-01]\n!!str 1: !!map {b: !!seq []}\n",
        &expect![[r#"{"a":["007","1",2,3.0,true,null,"2026-12-01"],"1":{"b":[]}}"#]],
    );
    check("%TAG !y! tag:yaml.org,2002:\n---\na: !y!str 1\n", &expect![[r#"{"a":"1"}"#]]);
    check(
        "a: !mine {}\nb: !!int 1.5\nc: !!seq {}\nd: !!binary aGk=\n",
        &expect![[r#"
        1:10: a: the tag "!mine" is not supported here; remove it, or quote a string that starts with !
        2:10: b: "1.5": the value does not have the type that its tag names
        3:10: c: the tag "!!seq" is not supported here; remove it, or quote a string that starts with !
        4:13: d: the tag "!!binary" is not supported here; remove it, or quote a string that starts with !"#]],
    );
}

#[test]
fn a_yaml_1_1_document_is_refused_if_yaml_1_2_would_read_a_scalar_differently() {
    check("%YAML 1.1\n---\na: ['no', true, 10, 2026-12-01]\n", &expect![[r#"{"a":["no",true,10,"2026-12-01"]}"#]]);
    check(
        "%YAML 1.1\n---\na: [no, 1_000]\n",
        &expect![[r#"
        3:5: a[0]: "no": YAML 1.1 and 1.2 read this differently; quote it, or write true, false or a plain number
        3:9: a[1]: "1_000": YAML 1.1 and 1.2 read this differently; quote it, or write true, false or a plain number"#]],
    );
}

#[test]
fn aliases_that_expand_to_too_many_values_or_bytes_are_refused() {
    let laughs = |first: &str, levels| {
        let levels: Vec<String> = (1..levels).map(|n| format!("a{n}: &a{n} [*a{0}, *a{0}]\n", n - 1)).collect();
        format!("a0: &a0 {first}\n{}", levels.concat())
    };
    check(
        &laughs("lol", 100),
        &expect!["17:11: aliases or parameters expand to more than 500000 values; use fewer or smaller ones"],
    );
    check(
        &laughs(&"x".repeat(100_000), 10),
        &expect!["8:15: aliases or parameters expand to more than 33554432 bytes; use fewer or smaller ones"],
    );
    let merges: Vec<String> = (1..100).map(|n| format!("a{n}: &a{n} {{<<: *a{0}, k{n}: *a{0}}}\n", n - 1)).collect();
    check(
        &format!("a0: &a0 {{}}\n{}", merges.concat()),
        &expect!["18:11: aliases or parameters expand to more than 500000 values; use fewer or smaller ones"],
    );
}

#[test]
fn the_depth_limit_applies_after_alias_expansion() {
    let nested = |levels: usize, inner: &str| format!("{}{inner}{}", "[".repeat(levels), "]".repeat(levels));
    let text = |levels| format!("a: &a {}\nb: {}\n", nested(40, "x"), nested(levels, "*a"));
    assert!(document::parse(text(23).as_bytes(), &Limits::default()).is_ok());
    check(&text(24), &expect!["2:28: lists and maps are nested more than 64 deep; flatten the document"]);
}

#[test]
fn a_missing_space_after_the_ref_key_is_an_error_unless_quoted() {
    check("a: {$ref:b#/x}\n", &expect![[r#"1:5: a: a space is missing after "$ref:"; write {$ref: b#/x}"#]]);
    check("a: {'$ref:b': null}\n", &expect![[r#"{"a":{"$ref:b":null}}"#]]);
}

#[test]
fn a_closing_bracket_indented_like_its_key_is_accepted() {
    check(
        "a:\n  b: {\n    c: [\n      1,\n    ],\n  }\nd: [\n  2\n]\n",
        &expect![[r#"{"a":{"b":{"c":[1]}},"d":[2]}"#]],
    );
}

#[test]
fn non_string_keys_are_refused() {
    check(
        "1: a\ntrue: b\n~: c\n'2': d\n? [x]\n: e\n? {y: z}\n: f\n",
        &expect![[r#"
            1:1: a key must be a string; put it in quotes: "1"
            2:1: a key must be a string; put it in quotes: "true"
            3:1: a key must be a string; put it in quotes: "~"
            5:3: a key must be a string
            7:3: a key must be a string"#]],
    );
}

#[test]
fn infinity_hexadecimal_numbers_and_numbers_with_leading_zeros_are_refused() {
    check(
        "a: .inf\nb: 0x10\nc: 007\n",
        &expect![[r#"
            1:4: a: ".inf": JSON has no infinite numbers and no NaN; quote it to make it a string
            2:4: b: "0x10": JSON has only decimal numbers; write it in decimal, or quote it to make it a string
            3:4: c: "007": a number has no leading zeros; leave them out, or quote it to make it a string"#]],
    );
}

#[test]
fn every_duplicate_key_is_reported() {
    check(
        "a: 1\nb:\n  c: 1\n  'c': 2\na: 3\n",
        &expect![[r#"
            4:3: b.c: duplicate key "c"; first defined at 3:3
            5:1: a: duplicate key "a"; first defined at 1:1"#]],
    );
}

#[test]
fn a_yaml_stream_must_have_exactly_one_non_empty_document() {
    check("", &expect!["1:1: the document is empty"]);
    check("# nothing\n", &expect!["2:1: the document is empty"]);
    check("a: 1\n---\nb: 2\n", &expect!["2:1: a second YAML document begins here; only one is accepted"]);
    check("%YAML 1.2\n---\na: 1\n", &expect![[r#"{"a":1}"#]]);
    check("---\n---\na: 1\n---\n# nothing\n---\n", &expect![[r#"{"a":1}"#]]);
}

#[test]
fn syntax_errors_are_reported_with_their_position() {
    check("a: b: c\n", &expect!["1:5: invalid YAML: mapping values are not allowed in this context"]);
    check(
        "a: [1, 2\nb: 3\n",
        &expect![
            "2:1: invalid YAML: invalid indentation; indent with spaces, aligned with the neighbouring lines, and close every brace, bracket and quote above"
        ],
    );
    check("a:\n\t- b\n", &expect!["2:2: invalid YAML: tabs disallowed within this context (block indentation)"]);
    check(
        "a: \"x\n",
        &expect![
            "2:1: invalid YAML: invalid indentation in multiline quoted scalar; indent with spaces, aligned with the neighbouring lines, and close every brace, bracket and quote above"
        ],
    );
    check(
        "a: {x: fan[3]}",
        &expect![
            "1:11: invalid YAML: while parsing a flow mapping, did not find expected ',' or '}'; a text with brackets, such as 'fan[3]', needs quotes here"
        ],
    );
    check(
        "a: [fan[3]]",
        &expect![
            "1:8: invalid YAML: while parsing a flow sequence, expected ',' or ']'; a text with brackets, such as 'fan[3]', needs quotes here"
        ],
    );
    check(
        "a:\u{a0}1\nb: 2\n",
        &expect![
            "2:2: invalid YAML: mapping values are not allowed in this context; line 1 has a no-break space (U+00A0)"
        ],
    );
    check("a: @x\n", &expect!["1:4: invalid YAML: unexpected character: `@'"]);
}

#[test]
fn yaml_nested_more_than_64_levels_deep_is_refused() {
    let too_deep = |text: &str, place: &str| {
        let errors = document::parse(text.as_bytes(), &Limits::default()).map(|_| ()).map_err(|errors| lines(&errors));
        let message = "lists and maps are nested more than 64 deep; flatten the document";
        assert_eq!(errors, Err(format!("{place}: {message}")));
    };
    for depth in [100, 10_000, 100_000] {
        too_deep(&format!("a: {}", "[".repeat(depth)), "1:70");
        too_deep(&format!("a: {}", "{b: ".repeat(depth)), "1:260");
        too_deep(&"- ".repeat(depth), "1:131");
    }
    let block: Vec<String> = (0..2_000).map(|level| format!("{}a:\n", " ".repeat(level))).collect();
    too_deep(&block.concat(), "66:66");
}

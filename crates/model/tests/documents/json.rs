//! The strict JSON parser.

use antfarm_model::Limits;
use antfarm_model::document;
use expect_test::expect;

use super::{check_tree, json, lines};

fn check(text: &str, expected: &expect_test::Expect) {
    check_tree(text.as_bytes(), expected);
}

#[test]
fn parsing_json_preserves_key_order_and_the_exact_text_of_numbers() {
    check(
        r#" {"z": [1, -0, 9007199254740993, 1.10, 1E400, 123456789012345678901234567890], "a": null, "b": [true, false, {}, []]} "#,
        &expect![[
            r#"{"z":[1,-0,9007199254740993,1.10,1E400,123456789012345678901234567890],"a":null,"b":[true,false,{},[]]}"#
        ]],
    );
}

#[test]
fn json_string_escapes_and_surrogate_pairs_are_decoded() {
    check(
        r#"{"a\"\\\/\b\f\n\r\t": "\u0041\u00e9\u20AC\uD83D\uDE00 \u0000 é€😀"}"#,
        &expect![[r#"{"a\"\\/\b\f\n\r\t":"Aé€😀 \u0000 é€😀"}"#]],
    );
}

#[test]
fn a_byte_order_mark_and_any_line_end_are_accepted() {
    check("\u{feff}{\"a\":\r\n 1,\n\t\"b\": 2}\r\n", &expect![[r#"{"a":1,"b":2}"#]]);
}

#[test]
fn syntax_errors_are_reported_with_their_position() {
    check("{\"a\": 1,\n \"b\" 2: [}", &expect!["2:6: invalid JSON: expected ':' after the key, found '2'"]);
    check("{\"é€😀\": \"é\" x}", &expect!["1:13: invalid JSON: expected ',' or '}', found 'x'"]);
    check("{\"a\": \"b", &expect!["1:9: invalid JSON: the document ends inside a string"]);
    check(
        "{\"a\": \"b\nc\", ]",
        &expect!["1:9: invalid JSON: a control character in a string must be escaped, such as a line break as \\n"],
    );
    check(
        r#"{"a": "\x", ]"#,
        &expect![[r#"1:8: invalid JSON: an escape is one of \" \\ \/ \b \f \n \r \t and \u with four hex digits"#]],
    );
    check(r#"["\ud800", }"#, &expect!["1:3: invalid JSON: unpaired surrogate in a string"]);
    check(r#"{"a": [1, 2}"#, &expect!["1:12: invalid JSON: expected ',' or ']', found '}'"]);
    check(r#"{"a": 1} {"b": 2}"#, &expect![[r#"1:10: invalid JSON: expected the end of the document, found '{'"#]]);
    check(
        r#"{"a": 01, ]"#,
        &expect!["1:7: invalid JSON: a number has no leading zeros; leave them out, or make it a string"],
    );
    check(r#"{"a": -, ]"#, &expect!["1:8: invalid JSON: a digit is missing in a number"]);
    check("[[", &expect!["1:3: invalid JSON: expected a value, but the document ends here"]);
}

#[test]
fn a_yaml_flow_mapping_is_not_mistaken_for_invalid_json() {
    check("{a: [1, x], b: {c: 'd'},}", &expect![[r#"{"a":[1,"x"],"b":{"c":"d"}}"#]]);
    check("{\"a\": 1, # comment\n \"b\": 2,}", &expect![[r#"{"a":1,"b":2}"#]]);
    check("{a: [1, 2}", &expect!["1:5: invalid YAML: mismatched bracket '[' closed by '}'"]);
}

#[test]
fn every_duplicate_key_is_reported() {
    check(
        r#"{"a": 1, "b": {"c": 1, "c": 2, "c": 3}, "l": [{"d e": 1, "\u0064 e": 2}], "a": 2}"#,
        &expect![[r#"
            1:24: b.c: duplicate key "c"; first defined at 1:16
            1:32: b.c: duplicate key "c"; first defined at 1:16
            1:58: l[0]["d e"]: duplicate key "d e"; first defined at 1:48
            1:75: a: duplicate key "a"; first defined at 1:2"#]],
    );
}

#[test]
fn a_duplicate_key_is_reported_in_a_map_of_a_hundred_unsorted_keys() {
    let keys: Vec<String> = (0..100).rev().map(|number| format!("\"k{number}\": 1")).collect();
    check(
        &format!("{{{}}}", keys.join(",")).replace("k7\"", "k70\""),
        &expect![[r#"1:828: k70: duplicate key "k70"; first defined at 1:263"#]],
    );
}

#[test]
fn json_nested_more_than_64_levels_deep_is_refused() {
    let nested = |depth: usize| format!("{}{}", "[".repeat(depth), "]".repeat(depth));
    let deepest = nested(65);
    let tree = document::parse(deepest.as_bytes(), &Limits::default()).expect("64 lists around the last one");
    assert_eq!(json(&tree), deepest);
    for depth in [66, 10_000, 1_000_000] {
        let message = "lists and maps are nested more than 64 deep; flatten the document";
        let error_text =
            |text: &str| document::parse(text.as_bytes(), &Limits::default()).map_err(|errors| lines(&errors)).err();
        assert_eq!(error_text(&nested(depth)), Some(format!("1:66: {message}")));
        assert_eq!(error_text(&"{\"a\":".repeat(depth)), Some(format!("1:326: {message}")));
    }
}

#[test]
fn documents_with_too_many_bytes_or_too_many_values_are_refused() {
    let limits = Limits { graph_bytes: 100, nodes: 2, ..Limits::default() };
    let errors = |text: &str| document::parse(text.as_bytes(), &limits).map(|_| ()).map_err(|errors| lines(&errors));
    assert_eq!(errors(&format!("[{}]", " ".repeat(98))), Ok(()));
    let expected = Err("the document has 101 bytes; at most 100 are accepted".to_owned());
    assert_eq!(errors(&format!("[{}]", " ".repeat(99))), expected);
    assert_eq!(errors("[1,2,3,4,5,6,7,8,9,10,11,12,13,14,15]"), Ok(()));
    let expected = Err("1:38: the document has more than 16 values; split it".to_owned());
    assert_eq!(errors("[1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16]"), expected);
    let expected = Err("16:3: the document has more than 16 values; split it".to_owned());
    assert_eq!(errors(&"- 1\n".repeat(20)), expected);
}

#[test]
fn encodings_other_than_utf_8_are_refused() {
    check_tree(b"{\"a\":\n \"\xff\"}", &expect!["2:3: the document is not UTF-8: invalid byte 0xff"]);
    check_tree(b"{\"a\": \"\xed\xa0\x80\"}", &expect!["1:8: the document is not UTF-8: invalid byte 0xed"]);
}

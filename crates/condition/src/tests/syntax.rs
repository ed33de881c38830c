//! What parsing finds and refuses.

use expect_test::{Expect, expect};

use super::parse;
use crate::Condition;

fn check(texts: &[&str], expected: &Expect) {
    let lines = texts.iter().map(|text| format!("{text} => {}", Condition::parse(text).expect_err(text)));
    expected.assert_eq(&lines.collect::<Vec<_>>().join("\n"));
}

#[test]
fn names_are_listed_once_in_order_of_first_use() {
    let condition =
        parse("has(results.z.y) && // results.no\n'é results.no' == results['a\\x2db'] + results.z[params.if]");
    assert_eq!(condition.results(), ["z", "a-b"]);
    assert_eq!(condition.params(), ["if"]);
    assert!(!condition.uses_item());
    assert_eq!(condition.position_of("results", "z"), (1, 5));
    assert_eq!(condition.position_of("results", "a-b"), (2, 19));
    assert_eq!(parse("1 < item").position_of("item", ""), (1, 5));
    let _: &(dyn Send + Sync) = &condition;
}

#[test]
fn a_macro_variable_hides_another_only_inside_the_macro() {
    let condition = parse("results.a.all(results, results.b.exists(item, item > 0)) && results.c.item");
    assert_eq!(condition.results(), ["a", "c"]);
    assert!(!condition.uses_item());
    assert!(parse("item.all(item, item)").uses_item());
}

#[test]
fn habits_from_other_languages_get_advice() {
    check(
        &[
            "item = 1",
            "item === 1",
            "item and true",
            "item | true",
            "item not in []",
            "${{ item }}",
            "{{ env }} == 1",
            "item == True",
            "item =~ 'a'",
            "item == “a”",
        ],
        &expect![[r#"
            item = 1 => line 1, column 6: compare with `==`, `!=`, `<=` or `>=`
            item === 1 => line 1, column 8: compare with `==`, `!=`, `<=` or `>=`
            item and true => line 1, column 6: write `&&` for "and"
            item | true => line 1, column 6: write `||` for "or"
            item not in [] => line 1, column 6: write `!` for "not", as in `!(a in b)`
            ${{ item }} => line 1, column 1: write the expression without `${{ }}` or `{{ }}`, and a parameter as `params.NAME`
            {{ env }} == 1 => line 1, column 1: write the expression without `${{ }}` or `{{ }}`, and a parameter as `params.NAME`
            item == True => line 1, column 9: write `true` and `false` in lower case
            item =~ 'a' => line 1, column 6: write `TEXT.matches("PATTERN")` instead of `=~`
            item == “a” => line 1, column 9: unexpected character: `“`"#]],
    );
}

#[test]
fn unknown_and_computed_names_are_refused() {
    check(
        &[
            "results.my-node.ok",
            "results.step-1",
            "item.a-b",
            "results[item]",
            "results['a' + 'b']",
            "results[0]",
            "params.size()",
            "'a' in results",
            "params.env == prod",
            "params.env == list",
            "[1].all(x, true) && x",
            ".results.a",
        ],
        &expect![[r#"
            results.my-node.ok => line 1, column 1: write `results["my-node"]`, or put spaces around `-` to subtract
            results.step-1 => line 1, column 1: write `results["step-1"]`, or put spaces around `-` to subtract
            item.a-b => line 1, column 8: unknown variable `b`; write a field with a hyphen as `["a-b"]`
            results[item] => line 1, column 1: `results` needs a constant name: `results.NAME` or `results["NAME"]`
            results['a' + 'b'] => line 1, column 1: `results` needs a constant name: `results.NAME` or `results["NAME"]`
            results[0] => line 1, column 1: `results` needs a constant name: `results.NAME` or `results["NAME"]`
            params.size() => line 1, column 1: `params` needs a constant name: `params.NAME` or `params["NAME"]`
            'a' in results => line 1, column 8: `results` needs a constant name: `results.NAME` or `results["NAME"]`
            params.env == prod => line 1, column 15: unknown variable `prod`; use `results.NODE`, `params.NAME` or `item`, and put strings in quotes
            params.env == list => line 1, column 15: unknown variable `list`; use `results.NODE`, `params.NAME` or `item`, and put strings in quotes
            [1].all(x, true) && x => line 1, column 21: unknown variable `x`; use `results.NODE`, `params.NAME` or `item`, and put strings in quotes
            .results.a => line 1, column 1: expected a value before `.`"#]],
    );
}

#[test]
fn only_the_listed_functions_can_be_called() {
    check(
        &[
            "len(item)",
            "contains(item, 'a')",
            "item.trim(1)",
            "size()",
            "item.all(i, v, true)",
            "item.map((item), 1)",
            "has(item['a'])",
            "item.matches(params.p)",
            "item.matches('(')",
            "item.matches('\\d')",
            "item.matches('(a{999}){999}')",
        ],
        &expect![[r#"
            len(item) => line 1, column 1: unknown function `len`; the functions are has, size, int, double, string, bool, type, contains, startsWith, endsWith, matches, lowerAscii, upperAscii, trim, all, exists, exists_one, filter, map
            contains(item, 'a') => line 1, column 1: call `contains` as `TEXT.contains(TEXT)`
            item.trim(1) => line 1, column 6: call `trim` as `TEXT.trim()`
            size() => line 1, column 1: call `size` as `size(VALUE)`
            item.all(i, v, true) => line 1, column 6: call `all` as `LIST.all(x, EXPRESSION)`
            item.map((item), 1) => line 1, column 6: call `map` as `LIST.map(x, EXPRESSION)`
            has(item['a']) => line 1, column 9: `has` takes a field: write `has(a.b)` or `"b" in a`
            item.matches(params.p) => line 1, column 6: `matches` takes one pattern in quotes
            item.matches('(') => line 1, column 14: invalid pattern: found open group without closing ')'
            item.matches('\d') => line 1, column 14: invalid escape; double the backslash or use r"..."
            item.matches('(a{999}){999}') => line 1, column 14: invalid pattern: compiled regex exceeded size limit"#]],
    );
}

#[test]
fn malformed_and_unsupported_syntax_is_reported_with_its_position() {
    check(
        &[
            "// nothing",
            "item >",
            "'éé' 1",
            "true &&\n(1 2)",
            "size(item",
            "'a",
            "99999999999999999999",
            "item.?a",
            "item{a: 1}",
            "b'a'",
        ],
        &expect![[r#"
            // nothing => line 1, column 1: the condition is empty
            item > => line 1, column 7: unexpected end; expected expression
            'éé' 1 => line 1, column 6: unexpected '1'; expected an operator
            true &&
            (1 2) => line 2, column 4: expected ')'
            size(item => line 1, column 10: unexpected end; expected ')'
            'a => line 1, column 1: unterminated string literal: `'a`
            99999999999999999999 => line 1, column 1: invalid int literal
            item.?a => line 1, column 6: optional fields are not supported; test with `has(a.b)`
            item{a: 1} => line 1, column 5: unexpected `{` after a name
            b'a' => line 1, column 1: bytes are not supported; use a string"#]],
    );
}

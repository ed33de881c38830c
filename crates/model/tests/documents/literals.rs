//! `{$ref: {$literal: …}}` passes a value on as data.

use expect_test::expect;

use super::{accept, check};

#[test]
fn ref_keys_wrapped_in_dollar_literal_are_kept_as_data() {
    let graph = accept(
        r##"id: g
nodes:
  a: {tool: t}
  b:
    tool: t
    args:
      - {$ref: {$literal: {items: {$ref: "#/$defs/A", of: {$ref: a}}, text: '"$ref":}'}}}
      - {$ref: a}
      - {$ref: {$literal: {$ref: {$literal: 1}}}}
      - {$literal: 2}
"##,
    );
    let args = &graph.nodes[1].args;
    let expected = r##"[{"items":{"$ref":"#/$defs/A","of":{"$ref":"a"}},"text":"\"$ref\":}"},null,{"$ref":{"$literal":1}},{"$literal":2}]"##;
    assert_eq!((&*args.json, args.references.len()), (expected, 1));
    assert_eq!(accept(&graph.to_json()), graph);
}

#[test]
fn a_json_schema_ref_is_refused_with_a_hint_to_wrap_it_in_dollar_literal() {
    check(
        "id: g\nnodes:\n  a: {tool: t, args: [{$ref: '#/$defs/A'}, {$ref: 'https://example.com/a.json'}]}\n",
        &expect![[r##"
            3:30: nodes.a.args[0].$ref: "#/$defs/A" is not a reference such as fetch#/rows; to pass a $ref key on as data, wrap its map: {$ref: {$literal: {$ref: ...}}}
            3:51: nodes.a.args[1].$ref: "https://example.com/a.json" is not a reference such as fetch#/rows; to pass a $ref key on as data, wrap its map: {$ref: {$literal: {$ref: ...}}}"##]],
    );
}

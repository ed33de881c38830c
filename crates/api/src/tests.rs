//! Tests that the types stay compatible with the released JSON and accept responses from newer queens.

use crate::views::{JsonText, ToolDefinitionPage, Trouble};
use crate::{Change, Event, GraphState, InstanceState, Problem, ProblemType};

#[test]
fn events_in_an_already_released_json_format_round_trip_byte_for_byte() {
    for text in [
        r#"{"index":1,"type":"graph","graph":"g","state":"running","finished":false}"#,
        r#"{"index":2,"type":"graph_removed","graph":"g"}"#,
        r#"{"index":3,"type":"node","graph":"g","node":"a","from":"waiting","state":"ready"}"#,
        r#"{"index":4,"type":"node","graph":"g","node":"a","first":0,"count":2,"from":"ready","state":"assigned","forager":"f","fence":4}"#,
        r#"{"index":5,"type":"rejected","graph":"g","node":"a","first":0,"count":2,"forager":"f","fence":4,"reason":"no_slot"}"#,
        r#"{"index":6,"type":"forager","state":"lost","forager":"f"}"#,
        r#"{"index":7,"type":"forager_forgotten","forager":"f"}"#,
        r#"{"index":8,"type":"tool","tool":"t"}"#,
    ] {
        let event: Event<'_> = serde_json::from_str(text).expect(text);
        assert_eq!(serde_json::to_string(&event).expect("JSON"), text);
    }
}

#[test]
fn events_with_unknown_types_states_or_fields_still_deserialize() {
    let change = |text| serde_json::from_str::<Event<'_>>(text).expect("an event").change;
    assert_eq!(change(r#"{"index":1,"type":"future","state":{"x":1}}"#), Change::Unrecognized);
    assert_eq!(
        change(r#"{"index":1,"type":"graph","graph":"g","state":"future","finished":true,"future":[]}"#),
        Change::Graph { graph: "g", state: GraphState::Unrecognized, finished: true }
    );
}

#[test]
fn a_response_with_an_unknown_enum_value_keeps_the_original_string() {
    let view: Trouble = serde_json::from_str(r#"{"id":"a","state":"future","future":1}"#).expect("a view");
    assert_eq!((view.state(), view.state.as_str()), (InstanceState::Unrecognized, "future"));
    let problem: Problem =
        serde_json::from_str(r#"{"type":"urn:antfarm:problem:future","status":418,"future":1}"#).expect("a problem");
    assert_eq!((problem.problem_type(), problem.kind()), (ProblemType::Unrecognized, "future"));
}

#[test]
fn unknown_manifest_fields_in_a_response_are_ignored() {
    let page = r#"{"tools":[{"name":"t","cost_class":"io","future":1,"backoff":{"max":"9s","future":1}}]}"#;
    let known = r#"{"name":"t","cost_class":"io","backoff":{"max":"9s"}}"#;
    let page: ToolDefinitionPage = serde_json::from_str(page).expect("a page");
    let manifests: Vec<_> = page.tools.into_iter().map(|tool| tool.manifest).collect();
    assert_eq!(manifests, [serde_json::from_str(known).expect("a manifest")]);
}

#[test]
fn json_text_is_serialized_unchanged_and_invalid_text_is_an_error() {
    let write = |text: &str| serde_json::to_string(&JsonText::shared(text.into())).ok();
    let text = r#"{"b": 1.000000000000000000001, "a": 2}"#;
    assert_eq!(write(text).as_deref(), Some(text));
    assert_eq!(write("{"), None);
}

#[test]
fn a_cause_that_an_older_queen_omits_is_derived_from_the_reason() {
    let cause = |json| serde_json::from_str::<Trouble>(json).expect("a view").cause();
    assert_eq!(cause(r#"{"id":"a","state":"failed","reason":"exit code 1: a\nb"}"#).as_deref(), Some("exit code 1: b"));
    assert_eq!(cause(r#"{"id":"a","state":"failed","reason":"a","cause":"newer"}"#).as_deref(), Some("newer"));
    assert_eq!(cause(r#"{"id":"a","state":"expired","reason":null}"#), None);
}

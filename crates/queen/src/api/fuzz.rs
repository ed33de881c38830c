//! Fuzzes the decoders of request bodies, peer responses and configuration files.

use antfarm_api::RequestKey;
use antfarm_api::requests::{ApproveRequest, DecideRequest, MemberChangeRequest, RejectRequest, TransferRequest};
use antfarm_api::views::LocalStatus;
use antfarm_fuzzing::Target;
use antfarm_model::{Manifest, document};
use serde_json::Value;

use crate::api::http::extract::json;
use crate::api::resources::graphs::{batch, submit};
use crate::api::resources::tools;
use crate::config::QueenConfig;

const FOLDER: &str = env!("CARGO_MANIFEST_DIR");

/// Peak memory factor of a growing `Vec`: the old buffer plus a new one of twice the size.
const GROWTH: usize = 3;

/// Memory of a JSON object with one entry: a B-tree node, which has room for eleven entries.
const MAP_BYTES: usize = 11 * (size_of::<String>() + size_of::<Value>()) + 16;

/// Memory that the TOML parser needs per input byte, for its tokens, tree and strings.
const TOML_FACTOR: usize = 400;

/// Fixed memory allowance for parsing a graph: the maximum number of errors, plus the YAML parser's lookahead.
const DOCUMENT_BYTES: usize = document::MAX_FAULTS * (4 << 10) + (640 << 10);

/// Memory per input byte of a graph document. In the worst case, two bytes produce one map entry.
const DOCUMENT_FACTOR: usize = GROWTH * size_of::<(document::Key<'_>, document::Tree<'_>)>() / 2;

const TOKENS: &[&str] = &[
    "{",
    "}",
    "[",
    "]",
    ",",
    ":",
    "null",
    "\"\"",
    "\\u0000",
    "\\ud800",
    "0",
    "-1",
    "1e400",
    "id: g\n",
    "nodes:",
    "- ",
    "\n",
    "tool: echo",
    "\"nodes\":",
    "{\"$ref\":\"a\"}",
];

fn read_submission(is_ndjson: bool) -> impl Fn(&[u8]) -> Option<()> + Sync {
    let known = ["echo".to_owned(), "sleep".to_owned()];
    let options =
        document::ReadOptions::new(if is_ndjson { document::Format::Ndjson } else { document::Format::Detect });
    move |bytes| {
        let reader = submit::Reader::knowing(&known);
        let read = reader.read(bytes, &options);
        read.map(drop).inspect_err(|errors| errors.iter().for_each(|error| drop(error.to_string()))).ok()
    }
}

#[test]
fn arbitrary_graph_bodies_decode_without_panic_in_bounded_memory() {
    Target::new(FOLDER, "arbitrary_graph_bodies_decode_without_panic_in_bounded_memory")
        .sample(r#"{"id": "g", "nodes": {"a": {"tool": "echo"}, "b": {"tool": "sleep", "args": {"$ref": "a"}}}}"#)
        .sample("id: g\nnodes:\n  a: {tool: echo}\n  b: {tool: sleep, after: [a]}\n")
        .tokens(TOKENS)
        .takes(DOCUMENT_FACTOR)
        .beside(DOCUMENT_BYTES)
        .dense(|elements| format!("{{\"id\":\"g\",\"nodes\":[{}0]}}", "0,".repeat(elements)).into())
        .dense(|elements| format!("{{{}a}}", "a,".repeat(elements)).into())
        .run(read_submission(false), |_, ()| ());
}

#[test]
fn arbitrary_batches_decode_without_panic_in_bounded_memory() {
    let (known, options) = (["echo".to_owned()], document::ReadOptions::new(document::Format::Json));
    let read = |bytes: &[u8]| {
        let reader = submit::Reader::knowing(&known);
        batch::read(bytes, &reader, &options).map(drop).ok()
    };
    Target::new(FOLDER, "arbitrary_batches_decode_without_panic_in_bounded_memory")
        .sample(
            r#"{"graphs": [{"id": "g", "nodes": {"a": {"tool": "echo"}}}, {"id": "h", "nodes": {"a": {"run": "x"}}}]}"#,
        )
        .tokens(TOKENS)
        .takes(DOCUMENT_FACTOR)
        .beside(DOCUMENT_BYTES)
        .dense(|elements| format!("{{\"graphs\":[{}0]}}", "0,".repeat(elements)).into())
        .run(read, |_, ()| ());
}

#[test]
fn arbitrary_ndjson_graph_bodies_decode_without_panic_in_bounded_memory() {
    Target::new(FOLDER, "arbitrary_ndjson_graph_bodies_decode_without_panic_in_bounded_memory")
        .sample("{\"id\": \"g\"}\n{\"id\": \"a\", \"tool\": \"sleep\"}\n{\"id\": \"b\", \"tool\": \"echo\", \"after\": [\"a\"]}\n")
        .tokens(TOKENS)
        .takes(DOCUMENT_FACTOR)
        .beside(DOCUMENT_BYTES)
        .dense(|elements| format!("{{\"id\":\"g\"}}\n{}", "{}\n".repeat(elements)).into())
        .run(read_submission(true), |_, ()| ());
}

#[test]
fn arbitrary_manifest_bodies_decode_without_panic_and_keep_the_tool_name() {
    let read = |bytes: &[u8]| -> Option<Manifest> { Some(tools::tool("t", json(bytes).ok()?).ok()?.manifest) };
    Target::new(FOLDER, "arbitrary_manifest_bodies_decode_without_panic_and_keep_the_tool_name")
        .sample(r#"{"name": "t", "cost_class": "cpu", "effects": "pure", "timeout": "10m", "retries": 7, "backoff": {"initial": "1s", "factor_percent": 150, "max": "1m"}}"#)
        .sample(r#" {"cost_class": "model"}"#)
        .sample(r#"{"cost_class": "cpu", "resources": {"cpus": 0.5, "memory": "4GiB", "gpus": 1, "licences": 2}}"#)
        .sample(r#"{"cost_class": "io", "disconnect_grace": "5m", "max_concurrent": 4, "rate": "5/s", "burst": 2}"#)
        .tokens(TOKENS)
        .takes(MAP_BYTES / 7 + GROWTH * size_of::<Value>() / 2)
        .dense(|elements| format!("{{\"a\":[{}0]}}", "0,".repeat(elements)).into())
        .dense(|elements| format!("{{\"a\":[{}0]}}", "{\"\":0},".repeat(elements)).into())
        .run(read, |_, manifest| assert_eq!(manifest.name.as_str(), "t"));
}

#[test]
fn arbitrary_decision_bodies_decode_without_panic_in_bounded_memory() {
    Target::new(FOLDER, "arbitrary_decision_bodies_decode_without_panic_in_bounded_memory")
        .sample(r#"{"verdict": "succeed", "fence": 7, "result": {"a": [1]}, "by": "ada", "why": "so"}"#)
        .sample(r#"{"verdict": "retry", "fence": 7, "assume_ended": true}"#)
        .tokens(TOKENS)
        .takes(GROWTH + 1)
        .dense(|elements| format!("{{\"result\":{}", "[".repeat(elements)).into())
        .dense(|elements| {
            format!("{{\"verdict\":\"fail\",\"fence\":1,\"why\":\"\\n{}\"}}", "x".repeat(elements)).into()
        })
        .run(|bytes| json::<DecideRequest>(bytes).ok(), |_, request| drop(request));
}

#[test]
fn arbitrary_approval_bodies_decode_without_panic_in_bounded_memory() {
    let read = |bytes: &[u8]| {
        let rejected = json::<RejectRequest>(bytes).map(|request| request.run).ok();
        let approved = json::<ApproveRequest>(bytes).ok();
        (rejected.is_some() || approved.is_some()).then_some(approved)
    };
    Target::new(FOLDER, "arbitrary_approval_bodies_decode_without_panic_in_bounded_memory")
        .sample(r#"{"value": {"a": [1]}, "by": "ada", "why": "so", "run": 1}"#)
        .sample(r#"{"by": "ada", "why": "so", "run": 2}"#)
        .tokens(TOKENS)
        .takes(GROWTH + 1)
        .dense(|elements| format!("{{\"value\":{}", "[".repeat(elements)).into())
        .dense(|elements| format!("{{\"why\":\"\\n{}\"}}", "x".repeat(elements)).into())
        .run(read, |_, approved| {
            if let Some(value) = approved.and_then(|request| request.value) {
                serde_json::from_str::<serde::de::IgnoredAny>(value.as_str()).expect("the result is JSON");
            }
        });
}

#[test]
fn arbitrary_idempotency_keys_have_a_position_only_with_the_reserved_prefix() {
    Target::new(FOLDER, "arbitrary_idempotency_keys_have_a_position_only_with_the_reserved_prefix")
        .samples(["antfarm.17.0f", "\"order 17\""])
        .tokens(&["antfarm.", ".", "\"", "18446744073709551616"])
        .run(
            |bytes| std::str::from_utf8(bytes).ok()?.parse::<RequestKey>().ok(),
            |_, key| {
                assert_eq!(key.position().is_some(), key.as_str().starts_with("antfarm."));
            },
        );
}

#[test]
fn arbitrary_membership_bodies_decode_without_panic_in_bounded_memory() {
    Target::new(FOLDER, "arbitrary_membership_bodies_decode_without_panic_in_bounded_memory")
        .samples([r#"{"id": 4, "http": "10.0.0.4:7101", "raft": "[::1]:7201"}"#, r#"{"id": 4, "voter": true}"#])
        .tokens(TOKENS)
        .takes(GROWTH + 1)
        .dense(|elements| format!("{{\"id\":4,\"http\":\"\\n{}\"}}", "x".repeat(elements)).into())
        .run(|bytes| json::<MemberChangeRequest>(bytes).ok(), |_, wanted| drop(wanted));
}

#[test]
fn arbitrary_drill_reports_decode_without_panic_in_bounded_memory() {
    const SMALLEST: &str = r#"["","",0]"#;
    Target::new(FOLDER, "arbitrary_drill_reports_decode_without_panic_in_bounded_memory")
        .sample(r#"{"state": "failed", "results": [{"name": "a", "state": "passed", "trials": 1, "detail": "x"}]}"#)
        .tokens(TOKENS)
        .takes(GROWTH * size_of::<antfarm_api::views::DrillResultView>() / SMALLEST.len())
        .dense(|elements| format!(r#"{{"state":"","results":[{}]}}"#, vec![SMALLEST; elements].join(",")).into())
        .run(|bytes| json::<antfarm_api::requests::DrillReportRequest>(bytes).ok(), |_, report| drop(report));
}

#[test]
fn arbitrary_transfer_bodies_and_peer_responses_decode_without_panic() {
    Target::new(FOLDER, "arbitrary_transfer_bodies_and_peer_responses_decode_without_panic")
        .samples(["{\"to\": 3}", "", "{\"to\": null}"])
        .sample(r#"{"id": 1, "term": 2, "last_log_index": 3, "commit_index": 3, "applied_index": 3, "wall_ms": 4}"#)
        .sample(
            r#"{"leaders": [{"epoch": 1, "member": 2, "since_ms": 3, "until_ms": 4}], "drills": [], "samples": []}"#,
        )
        .tokens(TOKENS)
        .takes(GROWTH + 1)
        .dense(|elements| format!("{{\"{}\":0}}", "x".repeat(elements)).into())
        .run(
            |bytes| {
                let is_decoded = serde_json::from_slice::<LocalStatus>(bytes).is_ok()
                    || serde_json::from_slice::<antfarm_api::views::History>(bytes).is_ok();
                (json::<TransferRequest>(bytes).is_ok() || is_decoded).then_some(())
            },
            |_, ()| (),
        );
}

#[test]
fn arbitrary_queen_configurations_parse_without_panic_in_bounded_memory() {
    Target::new(FOLDER, "arbitrary_queen_configurations_parse_without_panic_in_bounded_memory")
        .sample("id = 2\ncluster_id = \"test\"\ndata_dir = \"d\"\nraft = \"127.0.0.1:7202\"\ninitial_members = [\n {id = 2, http = \"127.0.0.1:7102\", raft = \"127.0.0.1:7202\"},\n]\n[limits]\ngraph_bytes = \"32MiB\"\n")
        .tokens(&["[", "]", "[[", "=", "\"", "\'\'\'", "\n", "{", "}", ".", "[raft]", "heartbeat = \"50ms\"", "tls", "1979-05-27T07:32:00Z"])
        .takes(TOML_FACTOR)
        .dense(|elements| format!("a = [{}]", "1,".repeat(elements)).into())
        .dense(|elements| "[".repeat(elements).into())
        .run(
            |bytes| {
                let text = std::str::from_utf8(bytes).ok()?;
                QueenConfig::parse(text, &[]).inspect_err(|invalid| drop(invalid.to_string())).ok()
            },
            |_, config| drop(config),
        );
}

//! Tests of the built-in tools.

#![expect(clippy::wildcard_enum_match_arm, reason = "a test names what it expects, and fails on anything else")]

use std::path::Path;

use antfarm_env::{Env, SystemEnvironment};
use antfarm_protocol::FailureKind;
use antfarm_protocol::session::{Ending, Failure};
use antfarm_storage::{Disk, MemoryDisk};
use serde_json::{Value, json};

use super::*;
use crate::executor::Tool;
use crate::runner::harness::{Harness, assign};

fn tool(name: &str) -> Tool {
    Tool::BuiltIn(BuiltIn::named(name).expect("it is built in"))
}

fn result(text: &str) -> End {
    End::Finished(Ending::success(JsonText::new(text).expect("JSON")))
}

fn failure(end: End) -> (FailureKind, String) {
    match end {
        End::Finished(Ending::Failed(Failure { kind, message, .. })) => (kind, message.to_string()),
        other => panic!("it did not fail: {other:?}"),
    }
}

#[tokio::test]
async fn built_in_tools_return_their_documented_outcomes() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let harness = Harness::new(dir.path());
    assert_eq!(harness.end(tool("noop"), assign(1, "[1]")).await, result("null"));
    assert_eq!(harness.end(tool("echo"), assign(1, "{\"a\": 1.50}")).await, result("{\"a\": 1.50}"));
    assert_eq!(harness.end(tool("sleep"), assign(1, "{\"ms\": 1}")).await, result("null"));
    assert_eq!(harness.end(tool("spin"), assign(1, "{\"ms\": 1}")).await, result("null"));
    assert_eq!(
        failure(harness.end(tool("fail"), assign(1, "null")).await),
        (FailureKind::Exit, "it was asked to fail".into())
    );
    assert_eq!(failure(harness.end(tool("fail"), assign(1, "{\"message\": \"oh\"}")).await).1, "oh");
    let (kind, message) = failure(harness.end(tool("sleep"), assign(1, "{}")).await);
    assert_eq!(kind, FailureKind::NotStarted);
    assert!(message.contains("missing field `ms`"), "{message}");
    let long = format!("\"{}\"", "x".repeat(1_000));
    assert_eq!(failure(harness.end(tool("echo"), assign(1, &long)).await).0, FailureKind::ResultTooLarge);
}

#[tokio::test]
async fn the_sleep_spin_and_append_tools_stop_when_cancelled() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let harness = Harness::new(dir.path());
    for name in ["sleep", "spin", "append"] {
        let ledger = dir.path().join("ledger");
        let args = format!("{{\"ms\": 600000, \"path\": \"{}\"}}", ledger.display());
        let end = harness.start(tool(name), assign(1, &args)).stop(Duration::ZERO).await;
        assert_eq!(end, End::Stopped { cause: StopCause::Cancelled, own: None }, "{name}");
    }
}

const LEDGER: &str = "/l/ledger";

const GUARDED: &str = r#"{"path": "/l/ledger", "guard": true}"#;

const GUARDED_FOR_FIVE_SECONDS: &str = r#"{"path": "/l/ledger", "guard": true, "ms": 5000}"#;

fn harness_on_memory_disk(dir: &Path) -> (Harness, MemoryDisk) {
    let disk = MemoryDisk::new();
    disk.create_folders(Path::new("/l")).expect("a memory disk accepts writes");
    (Harness::on(Arc::new(disk.clone()), dir), disk)
}

fn lines(disk: &MemoryDisk) -> Vec<Value> {
    let bytes = disk.read(Path::new(LEDGER)).expect("it exists");
    let lines = std::str::from_utf8(&bytes).expect("JSON is UTF-8").lines();
    lines.map(|line| serde_json::from_str(line).expect("each line is JSON")).collect()
}

/// The event and the fence of each line.
fn ledger(disk: &MemoryDisk) -> Vec<String> {
    lines(disk).iter().map(|line| format!("{} {}", line["event"].as_str().expect("a text"), line["fence"])).collect()
}

/// Writes a line as another attempt of the instance that `assign` names.
fn write_line(disk: &MemoryDisk, event: &str, fence: u64) {
    let line = json!({"event": event, "graph": "g", "node": "n", "index": 3, "fence": fence});
    let mut file = disk.append(Path::new(LEDGER)).expect("it opens");
    file.write(format!("{line}\n").as_bytes()).expect("it is writable");
}

#[tokio::test]
async fn the_append_tool_refuses_a_stale_fencing_token_when_its_guard_argument_is_true() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (harness, disk) = harness_on_memory_disk(dir.path());
    assert_eq!(harness.end(tool("append"), assign(5, GUARDED)).await, result("null"));
    let (kind, message) = failure(harness.end(tool("append"), assign(4, GUARDED)).await);
    assert_eq!(kind, FailureKind::Fenced);
    assert!(message.contains("the ledger has fencing token 5, and this attempt has 4"), "{message}");
    let mut elsewhere = assign(3, GUARDED);
    elsewhere.attempt.index = 0;
    assert_eq!(harness.end(tool("append"), elsewhere).await, result("null"), "another instance has a fence of its own");
    assert_eq!(ledger(&disk), ["start 5", "end 5", "start 3", "end 3"]);
    let (kind, _) = failure(harness.end(tool("append"), assign(6, "{\"path\": \"ledger\"}")).await);
    assert_eq!(kind, FailureKind::NotStarted, "a relative path is refused");
}

#[tokio::test]
async fn a_guarded_append_finds_the_fence_of_its_instance_in_any_valid_json() {
    let cases = [
        (r#"{"graph":"g","node":"n","index":3,"fence":5}"#, true),
        (r#"{ "fence": 5, "index": 3, "node": "n", "graph": "g" }"#, true),
        (r#"{"graph":"\u0067","node":"n","index":3,"fence":5}"#, true),
        (r#"{"graph":"\u0068","node":"n","index":3,"fence":5}"#, false),
        (r#"{"graph":"n","node":"g","index":3,"fence":5}"#, false),
        (r#"{"graph":"g","node":"n","index":33,"fence":5}"#, false),
        (r#"{"graph":"g","node":"n","index":3,"fence":5"#, false),
    ];
    for (line, is_fenced) in cases {
        for ending in ["", "\n", "\r\n"] {
            let dir = tempfile::tempdir().expect("a temporary directory");
            let (harness, disk) = harness_on_memory_disk(dir.path());
            let bytes = [b"\"g\" 3 \\ \xff\n", line.as_bytes(), ending.as_bytes()].concat();
            disk.append(Path::new(LEDGER)).and_then(|mut file| file.write(&bytes)).expect("it is writable");
            let end = harness.end(tool("append"), assign(4, GUARDED)).await;
            let kind = (end != result("null")).then(|| failure(end).0);
            assert_eq!(kind, is_fenced.then_some(FailureKind::Fenced), "{line}{ending:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_guarded_append_does_not_start_while_another_attempt_holds_the_ledgers_lock() {
    let cases: [(u64, u64, Option<FailureKind>, &[&str]); 3] = [
        (6, 1, None, &["end 5", "start 6", "end 6"]),
        (4, 1, Some(FailureKind::Fenced), &["end 5"]),
        (6, 30, Some(FailureKind::Temporary), &["end 5"]),
    ];
    for (fence, pause_seconds, kind, lines) in cases {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let (harness, disk) = harness_on_memory_disk(dir.path());
        // The test acts as an attempt with fence 5 that is paused between its fence check and its write.
        let lock = disk.lock(Path::new(LEDGER)).expect("it is free");
        let mut attempt = harness.start(tool("append"), assign(fence, GUARDED));
        tokio::time::sleep(Duration::from_secs(pause_seconds)).await;
        write_line(&disk, "end", 5);
        drop(lock);
        let (end, _) = attempt.end().await;
        assert_eq!(ledger(&disk), lines);
        assert_eq!((end != result("null")).then(|| failure(end).0), kind);
    }
}

#[tokio::test(start_paused = true)]
async fn a_guarded_append_writes_no_end_line_after_a_later_attempt_has_started() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (harness, disk) = harness_on_memory_disk(dir.path());
    let mut attempt = harness.start(tool("append"), assign(4, GUARDED_FOR_FIVE_SECONDS));
    tokio::time::sleep(Duration::from_secs(1)).await;
    write_line(&disk, "start", 5);
    assert_eq!(failure(attempt.end().await.0).0, FailureKind::Fenced);
    assert_eq!(ledger(&disk), ["start 4", "start 5"]);
}

#[tokio::test(start_paused = true)]
async fn the_timestamps_of_a_guarded_append_span_its_waits_for_the_lock() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (harness, disk) = harness_on_memory_disk(dir.path());
    let env = Env::new(SystemEnvironment::current());
    // Returns a time during the attempt's wait. Pausing tokio's clock does not pause the wall clock.
    let hold_lock = async || {
        let _lock = disk.lock(Path::new(LEDGER)).expect("it is free");
        tokio::time::sleep(Duration::from_secs(5)).await;
        let waiting_at = env.wall_ms();
        while env.wall_ms() <= waiting_at {
            tokio::task::yield_now().await;
        }
        waiting_at
    };
    let mut attempt = harness.start(tool("append"), assign(4, GUARDED_FOR_FIVE_SECONDS));
    let first_wait = hold_lock().await;
    assert!(disk.read(Path::new(LEDGER)).is_err(), "the start line did not wait");
    tokio::time::sleep(Duration::from_secs(1)).await;
    let second_wait = hold_lock().await;
    assert_eq!(attempt.end().await.0, result("null"));
    let times: Vec<u64> = lines(&disk).iter().map(|line| line["at"].as_u64().expect("a time")).collect();
    assert!(times[0] <= first_wait && second_wait < times[1], "{times:?} do not span {first_wait} and {second_wait}");
}

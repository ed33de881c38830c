//! Tests of the records with named fields, and the sample messages of all codec tests.

pub(in crate::keeper) mod golden;
mod released;

use std::time::Duration;

use antfarm_model::{Fence, FilePattern, GraphNo, Name, NodeNo, OutputFormat};
use antfarm_protocol::LARGEST_ARGS_BYTES;
use futures_util::FutureExt as _;

use super::*;
use crate::attempt::{Shortage, StopCause, WorkerBundle, WorkerCall};
use crate::keeper::Deadlines;
use crate::process::ProcessMark;

const LATEST: KeeperLevel = KeeperLevel::LATEST;

#[test]
fn records_match_their_golden_bytes() {
    check_request(KeeperRequest::Start(Box::new(full_start())), LATEST, golden::START_RECORD);
    check_request(KeeperRequest::MemoryBudget(Some(7)), LATEST, "0400000001100107");
    check_event(end(full_end()), LATEST, &[golden::ENDED_RECORD]);
    check_event(attached(full_entry(), LATEST), LATEST, &["03000000010606", golden::HOLDING_RECORD, golden::EVENTS[1]]);
}

#[test]
fn the_details_of_an_end_pass_through_with_the_fields_that_a_newer_sentry_adds() {
    let details = serde_json::from_str(r#"{"exit_code":3,"new":[1]}"#).expect("they are valid");
    let event = || end(Ended { details: Clone::clone(&details), ..full_end() });
    assert_eq!(decode_event(&encode_event(event(), LATEST).expect("it fits")), Some(event()));
}

#[test]
fn fields_with_their_default_value_are_omitted() {
    check_request(KeeperRequest::Start(Box::default()), LATEST, "020000000180");
    check_event(end(Ended::default()), LATEST, &["06000000018101020304"]);
    let start = Start { worker: Some(Box::default()), ..Start::default() };
    check_request(KeeperRequest::Start(Box::new(start)), LATEST, "0d000000018006776f726b657200000000");
}

#[test]
fn a_start_is_refused_with_the_path_of_a_field_or_value_that_the_keeper_does_not_know() {
    let frame = encode_request(KeeperRequest::Start(Box::new(plain_start())), LATEST).expect("it is short");
    let refusal = |name, value: &[u8]| {
        let Some(Err(Refused { start, error: RequestError::Field(path) })) =
            decode_request(&with_field(&frame, name, value))
        else {
            panic!("{name} is not refused");
        };
        assert_eq!((start.attempt, start.mark), (attempt(), 10));
        path
    };
    assert_eq!(refusal("nice", &[5]), "nice");
    assert_eq!(refusal("worker", &field("bundle", &field("mode", &[]))), "worker.bundle.mode");
    assert_eq!(refusal("rules", &field("output", &[99])), "rules.output");
}

#[test]
fn unknown_fields_of_an_end_or_an_inventory_entry_are_skipped() {
    let frame = encode_event(end(plain_end(Exit::Code(0))), LATEST).expect("it is short");
    let measurement = [field("read_bytes", &[9]), field("cpu_ms", &[3])].concat();
    let frame = with_field(&with_field(&frame, "core_dumped", &[1]), "measurement", &measurement);
    let measurement = Some(Measurement { cpu_ms: 3, ..Measurement::default() });
    assert_eq!(decode_event(&frame), Some(end(Ended { measurement, ..plain_end(Exit::Code(0)) })));

    let entry = with_field(&from_hex(golden::HOLDING_RECORD), "nice", &[5]);
    let frames = [from_hex("03000000010606"), entry, from_hex(golden::EVENTS[1])].concat();
    assert_eq!(decode_event(&frames), Some(attached(full_entry(), LATEST)));
}

#[test]
fn an_end_with_a_value_that_the_forager_does_not_know_has_an_unknown_outcome() {
    let frame = encode_event(end(plain_end(Exit::Code(0))), LATEST).expect("it is short");
    for name in ["exit", "masked", "stopped"] {
        assert_eq!(decode_event(&with_field(&frame, name, &[99])), Some(end(plain_end(Exit::Unknown))), "{name}");
    }
}

#[test]
fn a_truncated_record_is_not_a_message() {
    let frame = from_hex(golden::START_RECORD);
    assert!(matches!(super::decode_request(&frame[5..frame.len() - 1]), Err(FrameError::Unknown)));
}

#[test]
fn the_largest_input_output_and_log_are_sent_without_inflation() {
    let start = Start { input: "\"\n".repeat(LARGEST_ARGS_BYTES / 2), ..plain_start() };
    let request = KeeperRequest::Start(Box::new(start));
    let frame = encode_request(request.clone(), LATEST).expect("it fits");
    assert!(frame.len() < LARGEST_ARGS_BYTES + 200, "{}", frame.len());
    assert!(decode_request(&frame).and_then(Result::ok).is_some_and(|decoded| decoded == request));

    let ended = Ended { output: vec![0xff; 4 << 20], log: long_log(), ..Ended::default() };
    let frame = encode_event(end(ended.clone()), LATEST).expect("it fits");
    assert!(frame.len() < (5 << 20) + 100, "{}", frame.len());
    assert!(decode_event(&frame).is_some_and(|decoded| decoded == end(ended)));
}

fn check_request(request: KeeperRequest, level: KeeperLevel, golden: &str) {
    assert_eq!(decode_request(&from_hex(golden)).and_then(Result::ok).as_ref(), Some(&request));
    assert_eq!(encode_request(request, level).expect("the level has it"), from_hex(golden));
}

fn check_event(event: KeeperEvent, level: KeeperLevel, golden: &[&str]) {
    assert_eq!(decode_event(&from_hex(&golden.concat())).as_ref(), Some(&event));
    assert_eq!(encode_event(event, level).expect("it is short"), from_hex(&golden.concat()));
}

pub(in crate::keeper) fn decode_request(mut frame: &[u8]) -> Option<Received> {
    frame::read(&mut frame, super::decode_request).now_or_never().expect("a slice never waits").ok()?
}

/// Decodes frames until they complete an event.
pub(in crate::keeper) fn decode_event(mut frames: &[u8]) -> Option<KeeperEvent> {
    let mut decoder = EventDecoder::default();
    loop {
        let read = frame::read(&mut frames, |message| decoder.decode(message)).now_or_never();
        if let Some(event) = read.expect("a slice never waits").ok()?? {
            return Some(event);
        }
    }
}

/// Appends a field to the frame of a record, as a later release might.
pub(in crate::keeper) fn with_field(frame: &[u8], name: &str, value: &[u8]) -> Vec<u8> {
    frame::build(|out| out.extend([&frame[5..], &field(name, value)].concat())).expect("it is short")
}

fn field(name: &str, value: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::new();
    fields::write(&mut bytes, name, &Some(value.to_vec()), &None);
    bytes
}

pub(in crate::keeper) fn from_hex(digits: &str) -> Vec<u8> {
    let bytes = (0..digits.len()).step_by(2).map(|at| u8::from_str_radix(&digits[at..at + 2], 16));
    bytes.collect::<Result<_, _>>().expect("golden bytes are hexadecimal")
}

fn attempt() -> AttemptRef {
    AttemptRef { graph: GraphNo(1), node: NodeNo(2), index: 3, fence: Fence(4) }
}

pub(in crate::keeper) fn program() -> ProcessMark {
    ProcessMark { id: 7, started_ticks: 9 }
}

pub(in crate::keeper) fn deadlines() -> Deadlines {
    Deadlines { stop_at: Duration::from_nanos(5), kill_at: Duration::from_nanos(6) }
}

fn plain_start() -> Start {
    Start {
        attempt: attempt(),
        mark: 10,
        guarded: true,
        command: vec!["a".into()],
        environment: vec![("b".into(), "c".into())],
        input: "d".into(),
        output_bytes: 11,
        ..Start::default()
    }
}

/// A start in which no field has its default value.
pub(in crate::keeper) fn full_start() -> Start {
    let name = |text| Name::new(text).expect("a name");
    Start {
        grace: Span(12),
        secret_variables: vec!["b".into()],
        on_masked: OnMasked::Fail,
        cwd: Some("/w".into()),
        rules: ExitRules { output: OutputFormat::Lines, no_retry_exit_codes: vec![2], is_shell: true },
        allocation: Some(Box::new(Allocation {
            millicpus: Some(5),
            memory_bytes: Some(6),
            gpus: vec!["0".into()],
            named: vec![(name("n"), 7)],
            is_enforced: true,
            cgroup: Some("/c".into()),
        })),
        worker: Some(Box::new(WorkerCall {
            attach_in: None,
            only_for: None,
            tool: Some(name("t")),
            bundle: Some(WorkerBundle { digest: [0x11; 32], archive: "/a".into() }),
            variables: vec![("e".into(), "f".into())],
            dir: Some("/d".into()),
            kills_on_failure: true,
            outputs: vec![FilePattern::new("o").expect("a pattern")],
        })),
        slot_wait: Some(Duration::new(2, 3)),
        reports_start: true,
        ..plain_start()
    }
}

fn plain_end(exit: Exit) -> Ended {
    Ended { exit, output: vec![1], log: (vec![2], 1, 0).into(), ..Ended::default() }
}

/// An end in which only the details have their default value.
pub(in crate::keeper) fn full_end() -> Ended {
    Ended {
        stopped: Some(StopCause::Cancelled),
        too_large: true,
        masked: Some(OnMasked::Fail),
        measurement: Some(Measurement { cpu_ms: 1, run_ms: 2, peak_memory_bytes: 4, killed_at_bytes: Some(3) }),
        ..plain_end(Exit::Shortage(Shortage::Disk { bytes: 5, files: 6 }))
    }
}

/// A log whose middle was dropped.
fn long_log() -> Log {
    let mut log = Log::default();
    log.push(&(0..=250).collect::<Vec<u8>>().repeat(8 << 10));
    log
}

fn end(ended: Ended) -> KeeperEvent {
    KeeperEvent::Ended { attempt: attempt(), ended }
}

fn full_entry() -> InventoryEntry {
    InventoryEntry { program: Some(program()), ..InventoryEntry::of(&full_start()) }
}

fn attached(entry: InventoryEntry, level: KeeperLevel) -> KeeperEvent {
    KeeperEvent::Attached(Inventory { level, attempts: vec![entry], lease: deadlines() })
}

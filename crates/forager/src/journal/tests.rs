//! Tests of what the journal preserves across a process crash and a power cut.

use antfarm_model::{
    ContentDigest, CostClass, EffectClass, Fence, FilePattern, GraphNo, Incarnation, Namespace, NodeNo, ObjectKey,
    Outputs, ResourceUsage,
};
use antfarm_protocol::session::{Details, Ending};
use antfarm_protocol::{AttemptRef, JsonText, RejectReason};
use antfarm_storage::MemoryDisk;

use super::*;
use crate::files::WantedOutputs;
use crate::process::ProcessMark;

const PATH: &str = "/f/journal";

fn attempt(fence: u64) -> AttemptRef {
    AttemptRef { graph: GraphNo(1), node: NodeNo(2), index: 3, fence: Fence(fence) }
}

fn disk() -> MemoryDisk {
    let disk = MemoryDisk::new();
    disk.create_folders(Path::new("/f")).expect("a memory disk accepts writes");
    disk
}

fn open(disk: &MemoryDisk) -> (Journal, JournalState) {
    Journal::open(Arc::new(disk.clone()), Path::new(PATH)).expect("it is intact")
}

fn started(fence: u64, mark: u64) -> Record {
    Record::Started { attempt: attempt(fence), mark, class: CostClass::Model, effects: EffectClass::Irrevocable }
}

fn success(fence: u64, masked: bool) -> AttemptEnd {
    AttemptEnd::new(attempt(fence), Ending::Succeeded { result: JsonText::null(), masked, outputs: None })
}

fn all() -> Vec<Record> {
    vec![
        Record::Registered(Registration { incarnation: Incarnation(5), boot_id: "boot".into() }),
        started(1, 9),
        Record::Process { attempt: attempt(1), process: ProcessMark { id: 300, started_ticks: 70_000 } },
        started(2, 10),
        Record::Ended(vec![AttemptEnd::new(attempt(2), Ending::Interrupted)]),
        Record::Ended(vec![AttemptEnd::new(attempt(3), Ending::Rejected(RejectReason::NoSlot))]),
        Record::Confirmed(vec![attempt(3)]),
    ]
}

#[test]
fn replaying_the_journal_restores_unfinished_attempts_and_unconfirmed_reports() {
    let disk = disk();
    let (mut journal, nothing) = open(&disk);
    assert_eq!(nothing, JournalState::default());
    all().iter().try_for_each(|record| journal.append(record)).expect("a memory disk accepts writes");
    journal.commit().expect("a memory disk accepts writes");
    let (_, journaled) = open(&disk);
    assert_eq!(journaled.registered.map(|registered| registered.incarnation), Some(Incarnation(5)));
    let process = Some(ProcessMark { id: 300, started_ticks: 70_000 });
    let open = OpenAttempt { process, ..OpenAttempt::new(9, CostClass::Model, EffectClass::Irrevocable) };
    assert_eq!(journaled.open.into_iter().collect::<Vec<_>>(), [(attempt(1), open)]);
    assert_eq!(journaled.reports.into_keys().collect::<Vec<_>>(), [attempt(2)]);
}

#[test]
fn only_synced_records_survive_a_power_cut() {
    let disk = disk();
    let (mut journal, _) = open(&disk);
    journal.append(&started(1, 0)).and_then(|()| journal.commit()).expect("a memory disk accepts writes");
    disk.crash();
    let (mut journal, journaled) = open(&disk);
    assert!(journaled.open.is_empty());
    journal.append_synced(&started(2, 0)).and_then(|()| journal.commit()).expect("a memory disk accepts writes");
    disk.crash();
    assert_eq!(open(&disk).1.open.into_keys().collect::<Vec<_>>(), [attempt(2)]);
}

#[test]
fn compaction_keeps_only_the_given_records() {
    let disk = disk();
    let (mut journal, _) = open(&disk);
    all().iter().try_for_each(|record| journal.append(record)).expect("a memory disk accepts writes");
    journal.commit().expect("a memory disk accepts writes");
    let kept = Record::Ended(vec![AttemptEnd::new(attempt(8), Ending::Cancelled { started: true })]);
    journal.compact(std::iter::once(kept)).expect("a memory disk accepts writes");
    journal.append(&started(9, 0)).expect("a memory disk accepts writes");
    journal.commit().expect("a memory disk accepts writes");
    let (_, journaled) = open(&disk);
    assert_eq!(journaled.reports.into_keys().collect::<Vec<_>>(), [attempt(8)]);
    assert_eq!(journaled.open.into_keys().collect::<Vec<_>>(), [attempt(9)]);
}

#[test]
fn compaction_is_due_once_the_journal_exceeds_its_size_threshold() {
    let (mut journal, _) = open(&disk());
    let result = JsonText::new(format!("\"{}\"", "x".repeat(1 << 20))).expect("a string is JSON");
    let large = Record::Ended(vec![AttemptEnd::new(attempt(1), Ending::success(result))]);
    for _ in 0..16 {
        assert!(!journal.wants_compaction());
        journal.append(&large).and_then(|()| journal.commit()).expect("a memory disk accepts writes");
    }
    assert!(journal.wants_compaction());
    journal.compact(std::iter::once(large)).expect("a memory disk accepts writes");
    assert!(!journal.wants_compaction());
}

#[test]
fn journal_with_a_newer_version_is_refused() {
    let disk = disk();
    let (mut file, _) = JournalFile::open(Arc::new(disk.clone()), Path::new(PATH)).expect("it is empty");
    file.append(&[2, 0, 7]).expect("a memory disk accepts writes");
    let error = Journal::open(Arc::new(disk), Path::new(PATH)).err().expect("version 2 is not known");
    assert!(matches!(error, StartError::JournalVersion));
}

#[test]
fn journal_records_match_their_golden_bytes() {
    let mut batch = Vec::new();
    for record in all() {
        encode(&record, &mut batch);
    }
    let hex = batch.iter().fold(String::new(), |hex, byte| format!("{hex}{byte:02x}"));
    assert_eq!(hex, GOLDEN);
    assert_eq!(decode(&batch), Some(all()));
}

const GOLDEN: &str = "0100000504626f6f7401010203010902030201020301fb2c01fc7011010001010203020a0203030a010100040102030201020309010100030102030300040101020303";

#[test]
fn masked_results_keep_their_flag_through_restarts_and_compaction() {
    let flags = [false, true, true, false, true];
    let report = |(fence, masked)| success(fence, masked);
    let reports: Vec<AttemptEnd> = (1..).zip(flags).map(report).collect();
    let disk = disk();
    let (mut journal, _) = open(&disk);
    reports.iter().try_for_each(|report| journal.append_report(report.clone())).expect("a memory disk accepts writes");
    journal.commit().expect("a memory disk accepts writes");
    let (mut journal, journaled) = open(&disk);
    assert!(journaled.reports.values().map(|end| end.ending.is_masked()).eq(flags));
    journal.compact(journaled.reports.into_values().map(|report| Record::Ended(vec![report]))).expect("it fits");
    assert!(open(&disk).1.reports.into_values().eq(reports));
}

#[test]
fn a_masked_result_is_journaled_in_records_that_version_0_1_1_can_read() {
    let (mut masked, mut released) = (Vec::new(), Vec::new());
    encode(&Record::Ended(vec![success(1, true)]), &mut masked);
    encode(&Record::Confirmed(Vec::new()), &mut released);
    encode(&Record::Ended(vec![success(1, false)]), &mut released);
    assert_eq!(masked, released);
}

#[test]
fn a_usage_is_stored_as_a_start_that_version_0_1_1_can_read() {
    let usage = ResourceUsage { cpu_ms: 7, run_ms: 8, peak_memory_bytes: 9, out_of_memory: true };
    let report = AttemptEnd::new(attempt(1), Ending::Cancelled { started: true });
    let details = Some(Arc::new(Details { usage: Some(usage), ..Details::default() }));
    let (mut measured, mut released) = (Vec::new(), Vec::new());
    encode(&Record::Ended(vec![AttemptEnd { details, ..report.clone() }]), &mut measured);
    let (attempt, mark) = (attempt(1), u64::from_le_bytes(*b"usage v1"));
    encode(&Record::Started { attempt, mark, class: CostClass::Cpu, effects: EffectClass::Pure }, &mut released);
    for started_ticks in [7, 8, 9, 1] {
        encode(&Record::Process { attempt, process: ProcessMark { id: 0, started_ticks } }, &mut released);
    }
    encode(&Record::Ended(vec![report]), &mut released);
    assert_eq!(measured, released);
}

#[test]
fn a_detail_that_a_later_version_adds_survives_a_restart_without_a_new_record() {
    let details = Details { unknown: [("new".to_owned(), 7.into())].into(), ..Details::default() };
    let (disk, end) = (disk(), AttemptEnd { details: Some(Arc::new(details)), ..success(1, true) });
    let (mut journal, _) = open(&disk);
    journal.append_report(end.clone()).and_then(|()| journal.commit()).expect("a memory disk accepts writes");
    assert!(journal.is_released());
    assert!(open(&disk).1.reports.into_values().eq([end]));
}

/// The records of an attempt with outputs, after its start.
fn upload() -> Vec<Record> {
    let namespace = Namespace([4, 5]);
    let success =
        |outputs| AttemptEnd::new(attempt(1), Ending::Succeeded { result: JsonText::null(), masked: true, outputs });
    let patterns = ["a", "b/*"].map(|pattern| FilePattern::new(pattern).expect("it is a pattern")).into();
    let key = ObjectKey { namespace, graph: GraphNo(1), node: NodeNo(2), index: 3, fence: Fence(1) };
    let outputs = Outputs { key, listing: ContentDigest([0x77; 32]), files: 6, bytes: 8 };
    vec![
        Record::Outputs { attempt: attempt(1), outputs: Box::new(WantedOutputs { namespace, patterns }) },
        Record::Uploading(success(None)),
        Record::Ended(vec![success(Some(Box::new(outputs)))]),
    ]
}

#[test]
fn records_about_outputs_match_their_golden_bytes() {
    let mut batch = Vec::new();
    for record in upload() {
        encode(&record, &mut batch);
    }
    let hex = batch.iter().fold(String::new(), |hex, byte| format!("{hex}{byte:02x}"));
    let records = "05010203010405056100622f2a 0601020301046e756c6c01 0701020301046e756c6c010405".replace(' ', "");
    assert_eq!(hex, format!("0100{records}{}0608", "77".repeat(32)));
    assert_eq!(decode(&batch), Some(upload()));
}

#[test]
fn version_0_1_1_can_read_the_journal_again_once_compaction_has_dropped_the_records_about_outputs() {
    let disk = disk();
    let (mut journal, _) = open(&disk);
    journal.append(&started(1, 0)).expect("a memory disk accepts writes");
    assert!(journal.is_released());
    upload().iter().try_for_each(|record| journal.append(record)).expect("a memory disk accepts writes");
    journal.commit().expect("a memory disk accepts writes");
    assert!(!journal.is_released() && !open(&disk).0.is_released());
    journal.compact(upload().pop().into_iter()).expect("a memory disk accepts writes");
    assert!(!journal.is_released(), "an unconfirmed report keeps its outputs");
    journal.compact(std::iter::once(started(2, 0))).expect("a memory disk accepts writes");
    assert!(journal.is_released() && open(&disk).0.is_released());
}

#[test]
fn the_results_of_one_iteration_may_exceed_the_size_of_a_record() {
    let disk = disk();
    let (mut journal, _) = open(&disk);
    for fence in 0..400 {
        let result = JsonText::new(format!("\"{fence:60000}\"")).expect("it is JSON");
        journal.append_report(AttemptEnd::new(attempt(fence), Ending::success(result))).expect("it is written");
    }
    journal.commit().expect("no record is too large");
    assert_eq!(open(&disk).1.reports.len(), 400);
}

//! Tests that the attempt history survives restarts, stays bounded, and correctly reports the time since which it is
//! complete.

use antfarm_protocol::JsonText;
use antfarm_storage::MemoryDisk;

use super::*;
use crate::runner::harness;

const PATH: &str = "/f/history";

fn disk() -> Arc<dyn Disk> {
    let disk: Arc<dyn Disk> = Arc::new(MemoryDisk::new());
    disk.create_folders(Path::new("/f")).expect("a memory disk accepts writes");
    disk
}

fn open(disk: &Arc<dyn Disk>, incarnation: Option<u64>, now: u64) -> History {
    History::open(disk, Path::new(PATH), (&JournalState::default(), incarnation.map(Incarnation)), now)
        .expect("it opens")
}

fn start(history: &mut History, fence: u64, effects: EffectClass) -> AttemptRef {
    let assign = harness::assign_as(fence, effects, &format!("\"{}\"", "é".repeat(200)));
    history.started(&assign, fence);
    assign.attempt
}

fn run(history: &mut History, fence: u64, effects: EffectClass) {
    let attempt = start(history, fence, effects);
    history.ended(&AttemptEnd::new(attempt, Ending::success(JsonText::null())), fence);
}

fn read_all(history: &History, from: u64, before: u64) -> (Vec<PastAttempt>, [u64; 2]) {
    let mut all: Vec<PastAttempt> = Vec::new();
    loop {
        let after = all.last().map(|last| last.attempt);
        let chunk = history.read(HistoryRead { request: 0, from: Fence(from), before: Fence(before), after });
        all.extend(chunk.attempts);
        if !chunk.more {
            return (all, [chunk.irrevocable_since, chunk.others_since]);
        }
    }
}

#[test]
fn outcomes_survive_a_restart_and_attempts_that_never_ran_are_omitted() {
    let disk = disk();
    let mut history = open(&disk, None, 5);
    history.registered(Incarnation(1));
    start(&mut history, 10, EffectClass::Irrevocable);
    run(&mut history, 11, EffectClass::Irrevocable);
    let unstarted = start(&mut history, 12, EffectClass::Irrevocable);
    history.ended(&AttemptEnd::new(unstarted, Ending::Cancelled { started: false }), 12);
    history.commit().expect("a memory disk accepts writes");
    assert_eq!(read_all(&history, 12, 99).0.len(), 1, "only the running one is listed below `from`");

    let (attempts, since) = read_all(&open(&disk, Some(1), 50), 0, 99);
    let ends: Vec<_> =
        attempts.iter().flat_map(|past| &past.end).map(|end| (end.outcome, end.result.as_deref())).collect();
    assert_eq!((ends, since), (vec![(PastOutcome::Unknown, None), (PastOutcome::Succeeded, Some("null"))], [5, 5]));
}

#[test]
fn the_history_records_the_outcome_as_unknown_if_the_result_is_invalid_or_oversized() {
    let mut history = open(&disk(), None, 0);
    for (fence, kind) in (1..).zip([FailureKind::Exit, FailureKind::BadResult, FailureKind::ResultTooLarge]) {
        let attempt = start(&mut history, fence, EffectClass::Irrevocable);
        history.ended(
            &AttemptEnd::new(attempt, Ending::Failed(Failure { kind, message: "no".into(), permanent: false })),
            fence,
        );
    }
    let outcomes: Vec<_> =
        read_all(&history, 0, 99).0.iter().flat_map(|past| &past.end).map(|end| end.outcome).collect();
    assert_eq!(outcomes, [PastOutcome::Failed, PastOutcome::Unknown, PastOutcome::Unknown]);
}

#[test]
fn finished_pure_attempts_do_not_evict_irrevocable_or_running_attempts_from_the_history() {
    let disk = disk();
    let mut history = open(&disk, None, 0);
    run(&mut history, 1, EffectClass::Irrevocable);
    start(&mut history, 2, EffectClass::Pure);
    (10..12 + MAX_ENDED as u64).for_each(|fence| run(&mut history, fence, EffectClass::Pure));
    history.commit().expect("a memory disk accepts writes");
    let (attempts, since) = read_all(&history, 0, u64::MAX);
    let fences: Vec<u64> = attempts.iter().map(|past| past.attempt.fence.0).collect();
    assert_eq!((&fences[..3], fences.len(), since), (&[1, 2, 12][..], MAX_ENDED + 2, [0, 11]));
}

#[test]
fn a_history_with_a_gap_or_corruption_is_marked_complete_only_since_it_was_reopened() {
    let disk = disk();
    drop(open(&disk, Some(1), 5));
    assert_eq!(read_all(&open(&disk, Some(2), 50), 0, 99).1, [50, 50], "an older version registered in between");
    assert_eq!(read_all(&open(&disk, Some(2), 60), 0, 99).1, [50, 50]);
    disk.open_file(Path::new(PATH)).and_then(|file| file.write_at(40, b"damage")).expect("it exists");
    assert_eq!(read_all(&open(&disk, Some(2), 70), 0, 99).1, [70, 70]);
    let mut kept = [0; 6];
    disk.open_file(Path::new("/f/history.damaged")).and_then(|file| file.read_at(40, &mut kept)).expect("it is kept");
    assert_eq!(&kept, b"damage");
}

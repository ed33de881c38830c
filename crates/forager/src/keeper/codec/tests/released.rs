//! Tests of the messages that released keepers and foragers speak.

use antfarm_protocol::{WaitingAttempt, WorkerReport, WorkerWait};

use super::*;
use crate::attempt::{WorkerEnd, WorkerLimits};
use crate::keeper_level::KeeperLevel::{Options, Plain, Workers};

/// Each form of a start, with the first level that has it and its golden frame.
fn starts() -> [(Start, KeeperLevel, &'static str); 7] {
    let full = full_start();
    let with_grace = Start { grace: Span(12), ..plain_start() };
    let limited = Start { worker: None, slot_wait: None, ..full_start() };
    let masking = Start { allocation: None, reports_start: false, ..limited.clone() };
    let failing = Start { on_masked: OnMasked::Fail, ..with_grace.clone() };
    let worker = full.worker.map(|worker| Box::new(WorkerCall { tool: None, ..*worker }));
    [
        (plain_start(), Plain, golden::REQUESTS[2]),
        (with_grace, Options, "140000000108010203040a01010161010162016301640b0c"),
        (Start { on_masked: OnMasked::Warn, ..masking.clone() }, Options, golden::START_WITH_OPTIONS),
        (masking, Workers, "20000000010b010203040a01010161010162016301640b0c01022f770101620201040101"),
        (limited, Workers, golden::START_LIMITED),
        (Start { worker, reports_start: true, ..failing.clone() }, Workers, golden::WORKER_REQUESTS[1]),
        (Start { slot_wait: full.slot_wait, ..failing }, Workers, golden::WORKER_REQUESTS[2]),
    ]
}

#[test]
fn a_start_matches_its_golden_bytes_or_is_refused_for_a_keeper_that_would_not_obey_it() {
    let is_refused = |start, level| {
        matches!(encode_request(KeeperRequest::Start(Box::new(start)), level), Err(RequestError::Feature(_)))
    };
    for level in [Plain, Options, Workers] {
        for (start, since, golden) in starts() {
            if level >= since {
                check_request(KeeperRequest::Start(Box::new(start)), level, golden);
            } else {
                assert!(is_refused(start, level), "{golden} at {level:?}");
            }
        }
        assert!(is_refused(full_start(), level), "no released message both queues an attempt and limits it");
    }
    assert!(is_refused(Start { reports_start: true, ..plain_start() }, Options));
}

#[test]
fn other_requests_match_their_golden_bytes_at_every_level() {
    for level in [Plain, Options, Workers, LATEST] {
        let requests = [
            (0, KeeperRequest::Attach { environment: vec![(c"e".into(), c"f".into())], level: Plain }),
            (1, KeeperRequest::Lease(deadlines())),
            (3, KeeperRequest::Stop { attempt: attempt(), grace_ms: 12, cause: StopCause::Cancelled }),
            (4, KeeperRequest::Forget { attempts: vec![attempt()] }),
            (5, KeeperRequest::Log { request: 13, attempt: attempt() }),
            (6, KeeperRequest::Ping),
            (7, KeeperRequest::Shutdown),
        ];
        for (at, request) in requests {
            check_request(request, level, golden::REQUESTS[at]);
        }
    }
    let read = KeeperRequest::ReadLog { request: 13, attempt: attempt(), offset: 5 };
    check_request(read, Options, "0800000001090d0102030405");
}

#[test]
fn a_peer_is_not_sent_the_limits_and_reports_that_its_level_lacks() {
    let named = full_start().allocation.expect("it has one").named;
    let limits = WorkerLimits { slots: 1, idle_ms: 2, max_attempts: 3, memory_bytes: Some(4), named };
    check_request(KeeperRequest::WorkerLimits(limits.clone()), Workers, golden::WORKER_REQUESTS[0]);
    let waiting = vec![WaitingAttempt { attempt: attempt(), cause: WorkerWait::Room }];
    let workers = KeeperEvent::Workers(WorkerReport { starting: 1, busy: 2, idle: 3, started: 4, crashed: 5, waiting });
    check_event(workers.clone(), Workers, &["0d000000010f0102030405010102030402"]);
    let checkpoint = KeeperEvent::LogCheckpoint { attempt: attempt(), log: (b"abc".to_vec(), 2, 7).into() };
    check_event(checkpoint.clone(), Options, &["0c000000010901020304036162630207"]);
    for (request, level) in
        [(KeeperRequest::WorkerLimits(limits), Options), (KeeperRequest::MemoryBudget(None), Workers)]
    {
        assert!(encode_request(request, level).expect("it is short").is_empty());
    }
    for (event, level) in [(workers, Options), (checkpoint, Plain)] {
        assert!(encode_event(event, level).expect("it is short").is_empty());
    }
}

#[test]
fn a_keeper_speaks_its_highest_level_within_the_offer_and_level_1_without_a_valid_one() {
    let negotiate = |offer: &CStr| {
        let frame = frame::encode(&Request::Attach { environment: vec![(LEVEL_VARIABLE.into(), offer.into())] });
        let Some(Ok(KeeperRequest::Attach { environment, level })) = decode_request(&frame.expect("it is short"))
        else {
            panic!("it is an attach message");
        };
        assert!(environment.is_empty(), "programs do not inherit the offer");
        level as u16
    };
    assert_eq!([c"x", c"0", c"2", c"3", c"4", c"5", c"6", c"9"].map(negotiate), [1, 1, 2, 2, 2, 5, 6, 6]);
    let offer = KeeperRequest::Attach { environment: Vec::new(), level: LATEST };
    check_request(offer, Plain, "1a00000001000114414e544641524d5f4b45455045525f4c4556454c0136");
}

#[test]
fn an_inventory_is_split_into_the_messages_of_each_level() {
    let (grace, holding, lease) = ("070000000107010203040c", golden::EVENTS[0], golden::EVENTS[1]);
    let unallocated = InventoryEntry { allocation: None, ..full_entry() };
    let plain = InventoryEntry { grace: Span(0), rules: ExitRules::default(), ..unallocated.clone() };
    let levels = [
        (Plain, plain, vec![holding, lease]),
        (Options, unallocated, vec!["03000000010602", grace, golden::RULES, holding, lease]),
        (
            Workers,
            full_entry(),
            vec!["03000000010605", grace, golden::RULES, golden::RESOURCE_EVENTS[0], holding, lease],
        ),
    ];
    for (level, known, golden) in levels {
        check_event(attached(known, level), level, &golden);
        assert_eq!(encode_event(attached(full_entry(), level), level).expect("short"), from_hex(&golden.concat()));
    }
}

#[test]
fn other_events_match_their_golden_bytes() {
    let stopped = Ended { stopped: Some(StopCause::Interrupted), too_large: true, ..plain_end(Exit::Unknown) };
    let events = [
        KeeperEvent::Started { attempt: attempt(), program: program() },
        end(plain_end(Exit::Code(3))),
        end(plain_end(Exit::Signal(9))),
        end(plain_end(Exit::NotStarted("x".into()))),
        end(stopped),
        KeeperEvent::Log { request: 13, text: Some(vec![3]) },
        KeeperEvent::Pong,
    ];
    for level in [Plain, Options, Workers] {
        for (event, golden) in events.iter().zip(&golden::EVENTS[2..]) {
            check_event(event.clone(), level, &[golden]);
        }
    }
    let log = Log::from((b"abc".to_vec(), 2, 7));
    let slice = KeeperEvent::LogSlice { request: 13, slice: Some(log.slice(None)) };
    check_event(slice, Options, &["0800000001080d010901630a"]);
    assert_eq!(frame::encode(&Event::LogStart(log)).expect("it is short"), from_hex("08000000010a036162630207"));
}

#[test]
fn an_end_is_split_into_the_messages_of_each_level() {
    let Ended { masked, measurement, .. } = full_end();
    let ended = Ended { masked, measurement, ..plain_end(Exit::Code(3)) };
    check_event(end(ended.clone()), Workers, &[golden::RESOURCE_EVENTS[1], "0f000000010c01020304000600010100010201"]);
    assert_eq!(encode_event(end(ended), Options).expect("it is short"), from_hex(golden::EVENTS[3]));

    let received = |level| {
        let frames = encode_event(end(Ended { log: long_log(), ..Ended::default() }), level).expect("it fits");
        let Some(KeeperEvent::Ended { ended, .. }) = decode_event(&frames) else { panic!("it is an end") };
        ended.log
    };
    assert_eq!(received(Options), long_log());
    assert_eq!(received(Plain).to_parts().0, long_log().end());
}

#[test]
fn a_forager_of_an_earlier_release_receives_the_closest_exit_that_it_knows() {
    let error = WorkerEnd::Error { message: "m".into(), status: 3, retry: true };
    let exits = [
        (Exit::Worker(WorkerEnd::Result), "03000000010400", Exit::Code(0)),
        (Exit::Worker(error), "07000000010401016d0601", Exit::Code(3)),
        (Exit::Worker(WorkerEnd::Unanswered("m".into())), "05000000010402016d", Exit::Signal(9)),
        (Exit::NoSlot, "020000000105", Exit::Unknown),
    ];
    let received = |exit, level| Exit::from(records::exit_at(exit, level));
    for (exit, golden, without_workers) in exits {
        assert_eq!(frame::encode(&records::exit_at(exit.clone(), Workers)).expect("it is short"), from_hex(golden));
        assert_eq!(received(exit.clone(), Workers), exit);
        assert_eq!(received(exit, Options), without_workers);
    }
    let shortage = Exit::Shortage(Shortage::Memory { used: 3 << 20, budget: 4 << 20 });
    let message = "out of memory: killed while using 3MiB, because the forager's programs together exceeded 4MiB";
    assert_eq!(received(shortage.clone(), Workers), Exit::Worker(WorkerEnd::Unanswered(message.into())));
    assert_eq!(received(shortage, Options), Exit::Signal(9));
}

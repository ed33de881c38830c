//! Tests that records survive each level's frames, and of what happens to fields that a peer does not know.

use std::sync::Arc;

use antfarm_model::{
    ContentDigest, CostClass, EffectClass, Epoch, Fence, FilePattern, GraphNo, Incarnation, Name, Namespace, NodeNo,
    ObjectKey, Outputs, ResourceUsage, SHELL_TOOL,
};

use super::*;
use crate::session::{
    Acceptance, Assignment, AttemptEnd, Command, Details, Ending, Failure, Files, Options, Profile, Task, ToForager,
    ToQueen,
};
use crate::{AttemptRef, Confirmed, FailureKind, JsonText, LogBytes, MAX_MESSAGES, RejectReason};

pub(super) fn at(level: u16) -> Format {
    Format { codec: Codec::Binary, level: ProtocolLevel(level), frame_bytes: 4 << 20 }
}

pub(super) fn attempt(index: u32) -> AttemptRef {
    AttemptRef { graph: GraphNo(1), node: NodeNo(2), index, fence: Fence(77) }
}

fn json(text: &str) -> JsonText {
    JsonText::new(text).expect("it is JSON")
}

fn name(text: &str) -> Name {
    Name::new(text).expect("it is a name")
}

fn assignment(tool: &str, args: &str, options: Options) -> Assignment {
    let task = Task {
        graph_id: name("g"),
        node_id: name("n"),
        array: true,
        tool: name(tool),
        effects: EffectClass::Guarded,
        class: CostClass::Io,
        command: Command::new(&name(tool), json(args)),
        timeout_ms: 1_000,
        options,
    };
    let (epoch, incarnation, task) = (Epoch(7), Incarnation(5), Arc::new(task));
    Assignment { epoch, incarnation, attempt: attempt(0), attempt_number: 1, deadline_ms: None, item_key: None, task }
}

fn all_options() -> Options {
    let outputs = vec![FilePattern::new("*.gz").expect("it is a pattern")];
    let files =
        Files { bundle: Some(ContentDigest([7; 32])), has_inputs: true, outputs, namespace: Some(Namespace([1, 2])) };
    Options {
        grace_ms: 5,
        accept: Acceptance::OnceStarted,
        files: Some(files),
        resources: serde_json::from_str(r#"{"cpus":0.5}"#).expect("it is a request"),
        ..Options::default()
    }
}

pub(super) fn assignments() -> Vec<ToForager> {
    let full = assignment(SHELL_TOOL, r#"{"worker":"w","args":[1.50]}"#, all_options());
    let plain = assignment("echo", "null", Options::default());
    let with_slot = assignment(
        SHELL_TOOL,
        r#"{"run":"a","env":{}}"#,
        Options { accept: Acceptance::WithSlot, ..Options::default() },
    );
    let keyed = Assignment { item_key: Some("g@1/n/9f2c-0".into()), ..plain.clone() };
    let all = [&full, &full, &plain, &plain, &keyed, &with_slot].into_iter().zip(0..);
    all.map(|(it, index)| Assignment { attempt: attempt(index), ..it.clone() }.into()).collect()
}

pub(super) fn ends() -> Vec<ToQueen> {
    let key =
        ObjectKey { namespace: Namespace([1, 2]), graph: GraphNo(1), node: NodeNo(2), index: 0, fence: Fence(77) };
    let outputs = Some(Box::new(Outputs { key, listing: ContentDigest([7; 32]), files: 1, bytes: 6 }));
    let failed =
        |permanent| Ending::Failed(Failure { kind: FailureKind::Exit, message: "exit code 1".into(), permanent });
    let endings = [
        Ending::Succeeded { result: json("1.50"), masked: true, outputs },
        Ending::Succeeded { result: json("null"), masked: true, outputs: None },
        Ending::success(json("null")),
        failed(true),
        failed(false),
        Ending::Interrupted,
        Ending::Cancelled { started: true },
        Ending::Rejected(RejectReason::NoSlot),
        Ending::Returned,
    ];
    let details = Arc::new(Details {
        usage: Some(ResourceUsage { cpu_ms: 9, ..ResourceUsage::default() }),
        ..Details::default()
    });
    let measured = endings.iter().zip(0..).map(|(ending, index)| AttemptEnd {
        details: Some(Arc::clone(&details)),
        ..AttemptEnd::new(attempt(index), ending.clone())
    });
    let unmeasured =
        endings[1..].iter().zip(20..).map(|(ending, index)| AttemptEnd::new(attempt(index), ending.clone()));
    measured.chain(unmeasured).map(Into::into).collect()
}

pub(super) fn collect(frames: Frames<'_>) -> Vec<Frame> {
    frames.collect::<Result<_, _>>().expect("the messages are small")
}

pub(super) fn at_forager(format: Format, frames: &[Frame]) -> Vec<ToForager> {
    let mut decoder = ForagerDecoder::default();
    frames.iter().flat_map(|frame| decoder.decode(format, frame.as_bytes()).expect("it decodes")).collect()
}

pub(super) fn at_queen(format: Format, frames: &[Frame]) -> Vec<ToQueen> {
    let mut decoder = QueenDecoder::default();
    frames.iter().flat_map(|frame| decoder.decode(format, frame.as_bytes()).expect("it decodes")).collect()
}

/// The examples of `DESIGN.md` with this type.
fn documented(kind: &str) -> Vec<Frame> {
    let lines = include_str!("../../../DESIGN.md").lines();
    let examples = lines.filter(|line| line.starts_with(&format!(r#"{{"type":"{kind}""#)));
    examples.map(|line| Frame::Text(line.to_owned())).collect()
}

#[test]
fn assignments_and_ends_arrive_whole_and_in_order_at_levels_3_and_4_in_both_codecs() {
    for format in [3, 4].map(at).into_iter().flat_map(|it| Codec::ALL.map(|codec| Format { codec, ..it })) {
        assert_eq!(at_forager(format, &collect(format.to_forager(&assignments()))), assignments(), "{format:?}");
        assert_eq!(at_queen(format, &collect(format.to_queen(&ends()))), ends(), "{format:?}");
    }
}

#[test]
fn a_released_peer_receives_only_the_messages_of_its_level() {
    for format in [1, 2, 3].map(at) {
        let (assignments, ends) = (assignments(), ends());
        for frame in collect(Box::new(format.to_forager(&assignments).chain(format.to_queen(&ends)))) {
            let is_known =
                matches!(frame, Frame::Binary(_)) || Extension::decode_at(frame.as_bytes(), format.level).is_some();
            assert!(is_known, "{frame:?} at {format:?}");
        }
    }
}

#[test]
fn level_4_messages_match_their_documented_bytes_and_are_rejected_below_it() {
    let [assignments, ends, profile] = ["task.assignments", "task.ends", "forager.profile"].map(documented);
    assert_eq!([&assignments, &ends, &profile].map(Vec::len), [1; 3]);
    assert_eq!(collect(at(4).to_forager(&at_forager(at(4), &assignments))), assignments);
    assert!(ForagerDecoder::default().decode(at(3), assignments[0].as_bytes()).is_err());
    for frames in [ends, profile] {
        assert_eq!(collect(at(4).to_queen(&at_queen(at(4), &frames))), frames);
        assert!(QueenDecoder::default().decode(at(3), frames[0].as_bytes()).is_err());
    }
}

#[test]
fn a_released_forager_does_without_cached_outputs_but_cannot_obey_read_only_inputs() {
    let cached = assignment("t", "1", Options { cache_outputs: true, ..all_options() });
    assert_eq!(cached.unsupported_at(at(3).level), None);
    let sent = [cached.into()];
    assert_eq!(at_forager(at(3), &collect(at(3).to_forager(&sent))), [assignment("t", "1", all_options()).into()]);
    assert_eq!(at_forager(at(4), &collect(at(4).to_forager(&sent))), sent);

    let launch = antfarm_model::LaunchOptions { read_only_inputs: true, ..Default::default() };
    let read_only = assignment("t", "1", Options { launch, ..all_options() });
    assert_eq!([3, 4].map(|level| read_only.unsupported_at(at(level).level).is_some()), [true, false]);
}

#[test]
fn an_array_stays_a_range_and_shares_one_task() {
    for options in [Options::default(), all_options()] {
        let first = assignment("t", "[1]", options);
        let array = (0..20_000).map(|index| Assignment { attempt: attempt(index), ..first.clone() }.into());
        let array: Vec<ToForager> = array.collect();
        let frames = collect(at(4).to_forager(&array));
        assert!(frames.len() == 2 && frames.iter().all(|frame| frame.as_bytes().len() < 1_000), "{frames:?}");
        let received = at_forager(at(4), &frames);
        assert_eq!(received, array);
        let ToForager::Assign(Assignment { task, .. }) = &received[0] else { panic!("it is an assignment") };
        assert_eq!(Arc::strong_count(task), MAX_MESSAGES);
    }
}

#[test]
fn a_repeated_assignment_is_whole_even_if_all_its_parts_came_before_the_first() {
    let one = assignments().remove(0);
    let confirmed = Confirmed { epoch: Epoch(7), attempts: vec![attempt(0)] }.into();
    let plain = assignment("echo", "null", Options::default()).into();
    let sent = [one.clone(), one, confirmed, plain];
    assert_eq!(at_forager(at(3), &collect(at(3).to_forager(&sent))), sent, "a confirmation releases the parts");
}

#[test]
fn transferred_arguments_are_put_into_the_command_and_must_have_been_sent() {
    let args = r#"{"worker":"w","args":[1,2]}"#;
    let reference = [assignment(SHELL_TOOL, "null", Options { transferred_args: true, ..Options::default() }).into()];
    for format in [2, 4].map(at) {
        let mut frames = collect(format.to_forager(&reference));
        let mut decoder = ForagerDecoder::default();
        let refused = frames.iter().find_map(|frame| decoder.decode(format, frame.as_bytes()).err());
        assert_eq!(refused, Some(TransferError::NotSent.into()));
        frames.insert(0, Format::args_part(ArgsPart { offset: 0, total: args.len(), text: args.to_owned() }));
        assert_eq!(at_forager(format, &frames), [assignment(SHELL_TOOL, args, Options::default()).into()]);
    }
}

#[test]
fn an_array_with_transferred_arguments_shares_one_task() {
    let first = assignment("t", "null", Options { transferred_args: true, ..Options::default() });
    let other = Assignment { attempt: attempt(3), ..assignment("u", "null", first.task.options.clone()) };
    let array = (0..3).map(|index| Assignment { attempt: attempt(index), ..first.clone() });
    let sent: Vec<ToForager> = array.chain([other]).map(Into::into).collect();
    for format in [2, 4].map(at) {
        let mut frames = collect(format.to_forager(&sent));
        frames.insert(0, Format::args_part(ArgsPart { offset: 0, total: 3, text: "[1]".to_owned() }));
        let received = at_forager(format, &frames);
        let tasks = received.iter().map(|message| {
            let ToForager::Assign(Assignment { task, .. }) = message else { panic!("it is an assignment") };
            (task.tool.as_str(), task.command.args().as_str(), Arc::strong_count(task))
        });
        assert_eq!(tasks.collect::<Vec<_>>(), [("t", "[1]", 3), ("t", "[1]", 3), ("t", "[1]", 3), ("u", "[1]", 1)]);
    }
}

#[test]
fn a_field_that_must_be_obeyed_is_never_dropped_and_an_unknown_detail_is_accepted() {
    let changed = |kind, from: &str, to: &str| {
        let text = String::from_utf8(documented(kind).remove(0).into_bytes()).expect("it is text");
        assert!(text.contains(from), "{from}");
        text.replace(from, &format!("{from}{to}")).into_bytes()
    };
    let forager = |from| ForagerDecoder::default().decode(at(4), &changed("task.assignments", from, r#""new":[1],"#));
    let Ok(ToForager::Assign(newer)) = forager(r#""options":{"#).map(|mut it| it.remove(0)) else {
        panic!("it decodes")
    };
    assert!(newer.task.options.unknown.keys().eq(["new"]));
    for place in [r#""first":{"#, r#""task":{"#, r#""files":{"#] {
        assert!(forager(place).is_err(), "{place}");
    }
    let queen = |from| QueenDecoder::default().decode(at(4), &changed("task.ends", from, r#""new":[1],"#));
    assert!(queen(r#""details":{"#).is_ok() && queen(r#""failed":{"#).is_err());
}

#[test]
fn a_list_with_an_invalid_range_or_record_is_rejected() {
    let rejects = |frames: Vec<Frame>, from: &str, to: &str| {
        let text = String::from_utf8_lossy(frames[0].as_bytes()).into_owned();
        assert!(text.contains(from), "{from}");
        let frame = text.replacen(from, to, 1).into_bytes();
        ForagerDecoder::default().decode(at(4), &frame).is_err()
            && QueenDecoder::default().decode(at(4), &frame).is_err()
    };
    for (from, to) in [
        (r#""count":2"#, r#""count":0"#),
        (r#""count":2"#, r#""count":16385"#),
        (r#""index":0"#, r#""index":4294967295"#),
        (r#""cpus":0.5"#, r#""cpus":0"#),
        ("*.gz", "../a"),
        (r#""task":"#, r#""item_key":"a b","task":"#),
    ] {
        assert!(rejects(collect(at(4).to_forager(&assignments())), from, to), "{to}");
    }
    let long = "x".repeat(crate::LARGEST_TEXT_BYTES + 1);
    for (from, to) in [(r#""count":1"#, r#""count":2"#), ("exit code 1", &long)] {
        assert!(rejects(collect(at(4).to_queen(&ends())), from, to), "{from}");
    }
}

#[test]
fn an_older_forager_is_not_sent_what_it_cannot_obey() {
    let bundle = || Options {
        files: Some(Files { bundle: Some(ContentDigest([7; 32])), ..Files::default() }),
        ..Options::default()
    };
    let secrets = antfarm_model::SecretNames::new(["A"]).expect("it is a name");
    let keyed = Assignment { item_key: Some("k".into()), ..assignment("t", "1", Options::default()) };
    for (assignment, lowest) in [
        (assignment("t", "1", Options { grace_ms: 1, accept: Acceptance::WithSlot, ..bundle() }), 1),
        (assignment(SHELL_TOOL, r#"{"run":"a"}"#, bundle()), 3),
        (assignment(SHELL_TOOL, r#"{"worker":"a"}"#, Options::default()), 3),
        (assignment("t", "1", Options { resources: None, ..all_options() }), 3),
        (assignment("t", "1", Options { files: None, ..all_options() }), 3),
        (keyed, 3),
        (
            assignment(
                SHELL_TOOL,
                r#"{"run":"a"}"#,
                Options {
                    launch: antfarm_model::LaunchOptions { secrets, ..Default::default() },
                    ..Options::default()
                },
            ),
            4,
        ),
    ] {
        let first = (1..=4).find(|level| assignment.unsupported_at(ProtocolLevel(*level)).is_none());
        assert_eq!(first, Some(lowest), "{assignment:?}");
    }
}

#[test]
fn a_profile_is_joined_from_the_labels_and_the_capacity_of_a_released_forager() {
    let [ToQueen::Profile(profile)] = &at_queen(at(4), &documented("forager.profile"))[..] else { panic!("a profile") };
    let expected =
        Profile { labels: profile.labels.clone(), resources: profile.resources.clone(), ..Profile::default() };
    let received = at_queen(at(3), &collect(at(3).to_queen(&[profile.clone().into()])));
    assert_eq!(received.last(), Some(&Box::new(expected).into()));
}

#[test]
fn a_queen_below_level_3_receives_a_log_as_text_with_the_same_offsets() {
    let log = |data: &[u8]| LogBytes {
        request: 4,
        found: true,
        omitted: 5,
        data: data.into(),
        next: 7,
        ..LogBytes::default()
    };
    let received = |format: Format| at_queen(format, &collect(format.to_queen(&[log(b"a\xff").into()])));
    assert_eq!([2, 3].map(at).map(received), [[log("a\u{fffd}".as_bytes()).into()], [log(b"a\xff").into()]]);
}

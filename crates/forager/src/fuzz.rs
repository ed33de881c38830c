//! Fuzzes the decoders of a forager's files and configuration.

use antfarm_fuzzing::Target;
use antfarm_model::{
    ContentDigest, CostClass, EffectClass, Fence, FilePattern, GraphNo, Incarnation, Namespace, NodeNo, ObjectKey,
    Outputs, ResourceUsage,
};
use antfarm_protocol::session::{AttemptEnd, Details, Ending, Failure};
use antfarm_protocol::{AttemptRef, FailureKind, ForagerMessage, JsonText, MAX_ATTEMPTS, RejectReason};

use crate::config::{ForagerConfig, QueenAddress};
use crate::files::WantedOutputs;
use crate::journal::{JournalState, Record, Registration, decode, encode};
use crate::process::ProcessMark;
use crate::{binding_file, epoch_file};

pub(crate) const FOLDER: &str = env!("CARGO_MANIFEST_DIR");

/// The peak memory of a growing `Vec` relative to its contents: the old buffer plus a new one of twice the size.
pub(crate) const GROWTH: usize = 3;

/// The overhead of an `Arc<str>`: its reference counts.
const TEXT_BYTES: usize = 16;

/// The memory that the TOML parser uses per input byte, for tokens, tree and strings.
const TOML_FACTOR: usize = 400;

fn attempt(fence: u64) -> AttemptRef {
    AttemptRef { graph: GraphNo(300), node: NodeNo(2), index: 3, fence: Fence(fence) }
}

fn records() -> Vec<Record> {
    let succeeded = Ending::success(JsonText::new("[1, {}]").expect("it is JSON"));
    let failed = Ending::Failed(Failure { kind: FailureKind::Exit, message: "exit code 1".into(), permanent: true });
    let usage = Some(ResourceUsage { cpu_ms: 1, run_ms: 2, peak_memory_bytes: 3, out_of_memory: true });
    let details = Details { usage, ..Details::default() };
    let newer = Details { unknown: [("new".to_owned(), 1.into())].into(), ..details.clone() };
    let namespace = Namespace([1, 2]);
    let success = |outputs| AttemptEnd {
        attempt: attempt(6),
        ending: Ending::Succeeded { result: JsonText::null(), masked: true, outputs },
        details: Some(newer.clone().into()),
    };
    let patterns = ["a", "b/*"].map(|pattern| FilePattern::new(pattern).expect("it is a pattern")).into();
    let key = ObjectKey { namespace, graph: GraphNo(300), node: NodeNo(2), index: 3, fence: Fence(6) };
    let outputs = Outputs { key, listing: ContentDigest([7; 32]), files: 1, bytes: 6 };
    vec![
        Record::Registered(Registration { incarnation: Incarnation(4), boot_id: "0000-aaaa".into() }),
        Record::Started { attempt: attempt(1), mark: 1 << 60, class: CostClass::Io, effects: EffectClass::Guarded },
        Record::Process { attempt: attempt(1), process: ProcessMark { id: 7, started_ticks: 9 } },
        Record::Ended(vec![AttemptEnd::new(attempt(1), succeeded)]),
        Record::Ended(vec![AttemptEnd { attempt: attempt(2), ending: failed, details: Some(details.into()) }]),
        Record::Ended(vec![AttemptEnd::new(attempt(3), Ending::Cancelled { started: true })]),
        Record::Ended(vec![AttemptEnd::new(attempt(4), Ending::Rejected(RejectReason::NoSlot))]),
        Record::Ended(vec![AttemptEnd::new(attempt(5), Ending::Returned)]),
        Record::Confirmed(vec![attempt(1), attempt(3)]),
        Record::Outputs { attempt: attempt(6), outputs: Box::new(WantedOutputs { namespace, patterns }) },
        Record::Uploading(success(None)),
        Record::Ended(vec![success(Some(Box::new(outputs)))]),
    ]
}

fn written(records: &[Record]) -> Vec<u8> {
    let mut batch = Vec::new();
    for record in records {
        encode(record, &mut batch);
    }
    batch
}

#[test]
fn fuzzed_journal_batches_are_refused_or_round_trip() {
    assert_eq!(decode(&written(&records())), Some(records()));
    let registered = |_| Record::Registered(Registration { incarnation: Incarnation(0), boot_id: "".into() });
    Target::new(FOLDER, "records_of_the_journal")
        .samples(records().iter().map(|record| written(std::slice::from_ref(record))))
        .sample(written(&records()))
        // Three input bytes can decode to a record and the reference counts of its `Arc<str>`.
        .takes((GROWTH * size_of::<Record>() + 2 * TEXT_BYTES) / 3)
        // A few input bytes can encode a range of instances, which expands to many reports.
        .beside(2 * GROWTH * MAX_ATTEMPTS * (size_of::<AttemptEnd>() + size_of::<ForagerMessage>()))
        .dense(move |elements| written(&(0..elements).map(registered).collect::<Vec<_>>()))
        .run(decode, |_, records| {
            let bytes = written(&records);
            assert_eq!(decode(&bytes).unwrap_or_default(), records);
            let mut journaled = JournalState::default();
            let _ = records.into_iter().try_for_each(|record| journaled.apply(record));
        });
}

#[test]
fn fuzzed_binding_files_are_refused_or_round_trip() {
    // The checksum is added to every input, so that mutations reach the payload.
    let decode = |body: &[u8]| binding_file::decode(&[body, &crc32c::crc32c(body).to_le_bytes()].concat()).ok();
    Target::new(FOLDER, "binding_files").sample([1, 1, 1, b'a', 1, 2, b'7', b'f', 1]).takes(GROWTH + 1).run(
        decode,
        |_, cluster| {
            assert_eq!(binding_file::decode(&binding_file::encode(&cluster)).ok(), Some(cluster));
        },
    );
}

#[test]
fn fuzzed_epoch_files_are_refused_or_round_trip() {
    Target::new(FOLDER, "epoch_files")
        .sample([1, 0, 7, 0, 0, 0, 0, 0, 0, 0, 0xca, 0x8e, 0xd2, 0xd2])
        .run(epoch_file::decode, |bytes, epoch| assert_eq!(epoch_file::encode(epoch), bytes));
}

#[test]
fn fuzzed_process_marks_and_queen_addresses_parse_without_panicking() {
    Target::new(FOLDER, "process_marks_and_queen_addresses")
        .samples(["4711:987654", "127.0.0.1:7070", "[::1]:7070", "http://ants.example:7070"])
        .tokens(&[":", "[", "]", "http://", "0", "65536"])
        .takes(GROWTH + 1)
        .run(
            |bytes| {
                let text = std::str::from_utf8(bytes).ok()?;
                let mark = text.parse::<ProcessMark>().inspect_err(|why| drop(why.to_string())).ok();
                let address = text.parse::<QueenAddress>().inspect_err(|why| drop(why.to_string())).ok();
                (mark.is_some() || address.is_some()).then_some(mark)
            },
            |_, mark| assert_eq!(mark.map(|mark| mark.to_string().parse::<ProcessMark>()), mark.map(Ok)),
        );
}

#[test]
fn fuzzed_argument_templates_are_refused_or_round_trip() {
    Target::new(FOLDER, "argument_templates")
        .samples(["--out={{ a.0 }}.gz", "{{ files... }}", "{{{{ {{ . }}"])
        .tokens(&["{{", "}}", "{", ".", "...", " "])
        // Five bytes of input can decode to a placeholder that holds two strings.
        .takes(GROWTH * 16)
        .dense(|elements| "{{a}}".repeat(elements).into())
        .run(
            |bytes| std::str::from_utf8(bytes).ok()?.parse::<crate::Template>().ok(),
            |bytes, template| assert_eq!(template.to_string().as_bytes(), bytes),
        );
}

#[test]
fn fuzzed_forager_configurations_parse_in_bounded_memory_without_panicking() {
    Target::new(FOLDER, "configurations_of_foragers")
        .sample("name = \"f\"\nqueens = [\"127.0.0.1:7070\"]\ndata_dir = \"d\"\n[tools.count]\ncommand = [\"wc\", \"-w\"]\n")
        .sample("name = 'f'\nqueens = ['q:1']\ndata_dir = 'd'\n[resources]\ncpus = 0.5\ngpus = [1, 'GPU-9f']\n")
        .tokens(&["[", "]", "[[", "=", "\"", "\'\'\'", "\n", "{", "}", ".", "slots = 3", "[tools.x]", "\\u0000", "#"])
        .takes(TOML_FACTOR)
        .dense(|elements| format!("a = [{}]", "1,".repeat(elements)).into())
        .dense(|elements| "[".repeat(elements).into())
        .run(|bytes| ForagerConfig::parse_with_options(std::str::from_utf8(bytes).ok()?).ok(), |_, config| drop(config));
}

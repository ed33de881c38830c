//! The records of the journal. Their encoding is stable: variants may only be appended, and changing a field needs a
//! new format version.

mod usage;

use std::collections::BTreeMap;
use std::sync::Arc;

use antfarm_model::{
    ContentDigest, CostClass, EffectClass, Fence, FilePattern, GraphNo, Incarnation, Namespace, NodeNo, ObjectKey,
    Outputs, ResourceUsage,
};
use antfarm_protocol::{AttemptRef, JsonText, MAX_ATTEMPTS, wire_enum};
use serde::{Deserialize, Serialize, Serializer};

use crate::files::{ProgramSuccess, WantedOutputs};
use crate::journal::Registration;
use crate::process::ProcessMark;
use crate::report::Report;

/// The format version at the start of each batch, little endian.
const VERSION: u16 = 1;
const HEADER_BYTES: usize = 2;

/// The maximum number of final reports in a batch.
pub(super) const MAX_REPORTS: usize = MAX_ATTEMPTS;

/// A journal record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Record {
    /// A leader assigned this process an incarnation, during this boot of the machine.
    Registered(Registration),
    /// An attempt is about to start. `mark` is the random number that identifies its processes through their
    /// environment; the next forager process needs the other fields to resume the attempt.
    Started { attempt: AttemptRef, mark: u64, class: CostClass, effects: EffectClass },
    /// The attempt's program has started.
    Process { attempt: AttemptRef, process: ProcessMark },
    /// The final reports of attempts that have ended or will never start.
    Ended(Vec<Report>),
    /// The leader has confirmed the reports of these attempts.
    Confirmed(Vec<AttemptRef>),
    /// The attempt that is about to start must store these outputs.
    Outputs { attempt: AttemptRef, outputs: Box<WantedOutputs> },
    /// The program of an attempt with outputs has succeeded, and their upload begins.
    Succeeded { attempt: AttemptRef, success: ProgramSuccess },
}

impl Record {
    /// Whether version 0.1.1 can read the record.
    pub(super) fn is_released(&self) -> bool {
        match self {
            Self::Registered(_) | Self::Started { .. } | Self::Process { .. } | Self::Confirmed(_) => true,
            Self::Ended(reports) => reports.iter().all(|report| report.outputs().is_none()),
            Self::Outputs { .. } | Self::Succeeded { .. } => false,
        }
    }
}

/// An empty `Confirmed` record, which means that secrets were masked in the results of the following `Ended` record.
/// Versions up to 0.1.1 never write this record, and ignore it when reading. A new variant would keep them from
/// starting after a rollback.
const MASKED: Record = Record::Confirmed(Vec::new());

/// A stored attempt: its graph, node, index and fence.
type AttemptV1 = (u64, u32, u32, u64);

/// A stored success: the result as JSON, and whether it was masked.
type SuccessV1 = (String, bool);

/// Separates stored patterns, which cannot contain it.
const PATTERN_SEPARATOR: &str = "\0";

wire_enum!(CostClass = ClassV1 { Cpu, Io, Model });
wire_enum!(EffectClass = EffectsV1 { Pure, Idempotent, Guarded, Irrevocable });

#[derive(Serialize, Deserialize)]
enum RecordV1 {
    Registered { incarnation: u64, boot_id: Arc<str> },
    Started { attempt: AttemptV1, mark: u64, class: ClassV1, effects: EffectsV1 },
    Process { attempt: AttemptV1, id: u32, started_ticks: u64 },
    Ended { report: Bytes },
    Confirmed { attempts: Vec<AttemptV1> },
    // Versions up to 0.1.1 cannot read the remaining variants. Only attempts with outputs write them.
    Outputs { attempt: AttemptV1, namespace: [u64; 2], patterns: String },
    Succeeded { attempt: AttemptV1, success: SuccessV1 },
    Stored { attempt: AttemptV1, success: SuccessV1, namespace: [u64; 2], listing: [u8; 32], files: u32, bytes: u64 },
}

/// Has the encoding of a `Vec<u8>`, but is written in one piece instead of byte by byte.
#[derive(Deserialize)]
#[serde(transparent)]
struct Bytes(Vec<u8>);

impl Serialize for Bytes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&self.0)
    }
}

/// Adds a record to a batch.
pub(crate) fn encode(record: &Record, batch: &mut Vec<u8>) {
    if batch.is_empty() {
        batch.extend_from_slice(&VERSION.to_le_bytes());
    }
    let stored = match record {
        Record::Ended(reports) => return encode_reports(reports, batch),
        Record::Registered(Registration { incarnation, boot_id }) => {
            RecordV1::Registered { incarnation: incarnation.0, boot_id: boot_id.clone() }
        }
        Record::Started { attempt, mark, class, effects } => RecordV1::Started {
            attempt: to_stored(attempt),
            mark: *mark,
            class: (*class).into(),
            effects: (*effects).into(),
        },
        Record::Process { attempt, process: ProcessMark { id, started_ticks } } => {
            RecordV1::Process { attempt: to_stored(attempt), id: *id, started_ticks: *started_ticks }
        }
        Record::Confirmed(attempts) => RecordV1::Confirmed { attempts: attempts.iter().map(to_stored).collect() },
        Record::Outputs { attempt, outputs } => RecordV1::Outputs {
            attempt: to_stored(attempt),
            namespace: outputs.namespace.0,
            patterns: outputs.patterns.iter().map(FilePattern::as_str).collect::<Vec<_>>().join(PATTERN_SEPARATOR),
        },
        Record::Succeeded { attempt, success } => {
            usage::encode(attempt, success.usage, batch);
            RecordV1::Succeeded { attempt: to_stored(attempt), success: success_to_stored(success) }
        }
    };
    batch.extend_from_slice(&antfarm_binary::encode(&stored));
}

fn encode_reports(reports: &[Report], batch: &mut Vec<u8>) {
    for report in reports {
        usage::encode(&report.attempt(), report.usage(), batch);
    }
    let share_record = |one: &Report, next: &Report| {
        one.is_masked() == next.is_masked() && one.outputs().is_none() && next.outputs().is_none()
    };
    for alike in reports.chunk_by(share_record) {
        let first = &alike[0];
        if let Some(&Outputs { key, listing, files, bytes }) = first.outputs()
            && let Some(success) = first.success()
        {
            let (attempt, success) = (to_stored(&first.attempt()), success_to_stored(&success));
            let stored =
                RecordV1::Stored { attempt, success, namespace: key.namespace.0, listing: listing.0, files, bytes };
            batch.extend_from_slice(&antfarm_binary::encode(&stored));
            continue;
        }
        for report in Report::encode(alike) {
            if first.is_masked() {
                encode(&MASKED, batch);
            }
            batch.extend_from_slice(&antfarm_binary::encode(&RecordV1::Ended { report: Bytes(report) }));
        }
    }
}

/// Decodes a batch. Returns `None` if it is malformed or has an unknown version.
pub(crate) fn decode(batch: &[u8]) -> Option<Vec<Record>> {
    let (version, mut rest) = batch.split_first_chunk::<HEADER_BYTES>()?;
    if u16::from_le_bytes(*version) != VERSION {
        return None;
    }
    let (mut records, mut ends, mut usages) = (Vec::new(), 0, BTreeMap::new());
    while !rest.is_empty() {
        let (stored, consumed) = antfarm_binary::decode_first::<RecordV1>(rest)?;
        rest = &rest[consumed..];
        let record = match stored {
            RecordV1::Registered { incarnation, boot_id } => {
                Record::Registered(Registration { incarnation: Incarnation(incarnation), boot_id })
            }
            RecordV1::Started { attempt, mark: usage::MARK, .. } => {
                usages.insert(from_stored(attempt), usage::decode(&mut rest)?);
                continue;
            }
            RecordV1::Started { attempt, mark, class, effects } => {
                Record::Started { attempt: from_stored(attempt), mark, class: class.into(), effects: effects.into() }
            }
            RecordV1::Process { attempt, id, started_ticks } => {
                Record::Process { attempt: from_stored(attempt), process: ProcessMark { id, started_ticks } }
            }
            RecordV1::Ended { report: Bytes(report) } => {
                let reports = Report::decode(&report)?;
                ends += reports.len();
                if ends > MAX_REPORTS {
                    return None;
                }
                let masked = records.pop_if(|last| *last == MASKED && reports.iter().all(Report::is_success)).is_some();
                let complete = |report: Report| {
                    let usage = usages.remove(&report.attempt());
                    report.with_masked(masked).with_usage(usage)
                };
                Record::Ended(reports.into_iter().map(complete).collect())
            }
            RecordV1::Confirmed { attempts } => Record::Confirmed(attempts.into_iter().map(from_stored).collect()),
            RecordV1::Outputs { attempt, namespace, patterns } => {
                let patterns = patterns.split(PATTERN_SEPARATOR).map(|pattern| FilePattern::new(pattern).ok());
                let outputs =
                    WantedOutputs { namespace: Namespace(namespace), patterns: patterns.collect::<Option<_>>()? };
                Record::Outputs { attempt: from_stored(attempt), outputs: Box::new(outputs) }
            }
            RecordV1::Succeeded { attempt, success } => {
                let attempt = from_stored(attempt);
                Record::Succeeded { attempt, success: success_from_stored(success, usages.remove(&attempt))? }
            }
            RecordV1::Stored { attempt, success, namespace, listing, files, bytes } => {
                let attempt @ AttemptRef { graph, node, index, fence } = from_stored(attempt);
                let key = ObjectKey { namespace: Namespace(namespace), graph, node, index, fence };
                let outputs = Outputs { key, listing: ContentDigest(listing), files, bytes };
                let success = success_from_stored(success, usages.remove(&attempt))?;
                Record::Ended(vec![Report::stored(attempt, success, outputs)])
            }
        };
        records.push(record);
    }
    Some(records)
}

fn success_to_stored(ProgramSuccess { result, masked, .. }: &ProgramSuccess) -> SuccessV1 {
    (result.as_str().to_owned(), *masked)
}

fn success_from_stored((result, masked): SuccessV1, usage: Option<ResourceUsage>) -> Option<ProgramSuccess> {
    Some(ProgramSuccess { result: JsonText::new(result).ok()?, masked, usage })
}

fn to_stored(attempt: &AttemptRef) -> AttemptV1 {
    (attempt.graph.0, attempt.node.0, attempt.index, attempt.fence.0)
}

fn from_stored((graph, node, index, fence): AttemptV1) -> AttemptRef {
    AttemptRef { graph: GraphNo(graph), node: NodeNo(node), index, fence: Fence(fence) }
}

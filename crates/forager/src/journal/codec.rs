//! The stored form of the journal's records, which a release must still read after a rollback.
//!
//! Variants may only be appended. A new field of an end's details needs none, because they are stored as JSON.

mod details;
mod usage;

use std::collections::BTreeMap;
use std::sync::Arc;

use antfarm_model::{
    ContentDigest, CostClass, EffectClass, Fence, FilePattern, GraphNo, Incarnation, Namespace, NodeNo, ObjectKey,
    Outputs,
};
use antfarm_protocol::session::codec::{released_end, released_ends};
use antfarm_protocol::session::{AttemptEnd, Details, Ending};
use antfarm_protocol::{AttemptRef, Codec, JsonText, LARGEST_FRAME_BYTES, MAX_ATTEMPTS, wire_enum};
use serde::{Deserialize, Serialize, Serializer};

use crate::files::WantedOutputs;
use crate::journal::{Record, Registration};
use crate::process::ProcessMark;

/// The format version at the start of each batch, little endian.
const VERSION: u16 = 1;
const HEADER_BYTES: usize = 2;

/// The maximum number of final reports in a batch.
pub(super) const MAX_REPORTS: usize = MAX_ATTEMPTS;

impl Record {
    /// Whether version 0.1.1 can read the record.
    pub(super) fn is_released(&self) -> bool {
        match self {
            Self::Registered(_) | Self::Started { .. } | Self::Process { .. } | Self::Confirmed(_) => true,
            Self::Ended(ends) => ends.iter().all(|end| outputs_of(end).is_none()),
            Self::Outputs { .. } | Self::Uploading(_) => false,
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
        Record::Ended(ends) => return encode_ends(ends, batch),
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
        Record::Uploading(end) => {
            encode_details(end, batch);
            RecordV1::Succeeded { attempt: to_stored(&end.attempt), success: success_to_stored(end) }
        }
    };
    batch.extend_from_slice(&antfarm_binary::encode(&stored));
}

fn encode_details(end: &AttemptEnd, batch: &mut Vec<u8>) {
    usage::encode(&end.attempt, end.usage(), batch);
    details::encode(end, batch);
}

fn outputs_of(end: &AttemptEnd) -> Option<Outputs> {
    if let Ending::Succeeded { outputs, .. } = &end.ending { outputs.as_deref().copied() } else { None }
}

/// An end without outputs is stored as a frame of the binary protocol, which merges consecutive instances.
fn encode_ends(ends: &[AttemptEnd], batch: &mut Vec<u8>) {
    for end in ends {
        encode_details(end, batch);
    }
    let share_record = |one: &AttemptEnd, next: &AttemptEnd| {
        one.ending.is_masked() == next.ending.is_masked() && outputs_of(one).is_none() && outputs_of(next).is_none()
    };
    for alike in ends.chunk_by(share_record) {
        let first = &alike[0];
        if let Some(Outputs { key, listing, files, bytes }) = outputs_of(first) {
            let (attempt, success) = (to_stored(&first.attempt), success_to_stored(first));
            let stored =
                RecordV1::Stored { attempt, success, namespace: key.namespace.0, listing: listing.0, files, bytes };
            batch.extend_from_slice(&antfarm_binary::encode(&stored));
            continue;
        }
        let messages: Vec<_> = alike.iter().map(released_end).collect();
        for frame in Codec::Binary.encode(&messages, LARGEST_FRAME_BYTES).expect("an end fits into a frame") {
            if first.ending.is_masked() {
                encode(&MASKED, batch);
            }
            batch.extend_from_slice(&antfarm_binary::encode(&RecordV1::Ended { report: Bytes(frame.into_bytes()) }));
        }
    }
}

/// Decodes a batch. Returns `None` if it is malformed or has an unknown version.
pub(crate) fn decode(batch: &[u8]) -> Option<Vec<Record>> {
    let (version, mut rest) = batch.split_first_chunk::<HEADER_BYTES>()?;
    if u16::from_le_bytes(*version) != VERSION {
        return None;
    }
    let (mut records, mut count, mut details) = (Vec::new(), 0, BTreeMap::new());
    while !rest.is_empty() {
        let (stored, consumed) = antfarm_binary::decode_first::<RecordV1>(rest)?;
        rest = &rest[consumed..];
        let record = match stored {
            RecordV1::Registered { incarnation, boot_id } => {
                Record::Registered(Registration { incarnation: Incarnation(incarnation), boot_id })
            }
            RecordV1::Started { attempt, mark: usage::MARK, .. } => {
                let usage = Some(usage::decode(&mut rest)?);
                details.insert(from_stored(attempt), Arc::new(Details { usage, ..Details::default() }));
                continue;
            }
            RecordV1::Confirmed { attempts } if attempts == [details::CARRIER] => continue,
            RecordV1::Started { attempt, mark, class, effects } => {
                Record::Started { attempt: from_stored(attempt), mark, class: class.into(), effects: effects.into() }
            }
            RecordV1::Process { attempt, id, started_ticks } => {
                Record::Process { attempt: from_stored(attempt), process: ProcessMark { id, started_ticks } }
            }
            RecordV1::Ended { report: Bytes(report) } => {
                let mut ends = released_ends(Codec::Binary.decode(&report, LARGEST_FRAME_BYTES).ok()?)?;
                if ends.iter().any(|end| to_stored(&end.attempt) == details::CARRIER) {
                    let (attempt, rest) = details::decode(&ends)?;
                    let known: &mut Arc<Details> = details.entry(from_stored(attempt)).or_default();
                    *known = Arc::new(Details { usage: known.usage, ..rest });
                    continue;
                }
                count += ends.len();
                if count > MAX_REPORTS {
                    return None;
                }
                let is_masked = |last: &mut Record| *last == MASKED && ends.iter().all(|end| end.ending.is_success());
                let is_masked = records.pop_if(is_masked).is_some();
                for end in &mut ends {
                    end.details = details.remove(&end.attempt);
                    if let Ending::Succeeded { masked, .. } = &mut end.ending {
                        *masked = is_masked;
                    }
                }
                Record::Ended(ends)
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
                let ending = success_from_stored(success, None)?;
                Record::Uploading(AttemptEnd { attempt, ending, details: details.remove(&attempt) })
            }
            RecordV1::Stored { attempt, success, namespace, listing, files, bytes } => {
                let attempt @ AttemptRef { graph, node, index, fence } = from_stored(attempt);
                let key = ObjectKey { namespace: Namespace(namespace), graph, node, index, fence };
                let outputs = Outputs { key, listing: ContentDigest(listing), files, bytes };
                let ending = success_from_stored(success, Some(outputs))?;
                Record::Ended(vec![AttemptEnd { attempt, ending, details: details.remove(&attempt) }])
            }
        };
        records.push(record);
    }
    Some(records)
}

fn success_to_stored(end: &AttemptEnd) -> SuccessV1 {
    let Ending::Succeeded { result, masked, outputs: _ } = &end.ending else { panic!("only a success has outputs") };
    (result.as_str().to_owned(), *masked)
}

fn success_from_stored((result, masked): SuccessV1, outputs: Option<Outputs>) -> Option<Ending> {
    Some(Ending::Succeeded { result: JsonText::new(result).ok()?, masked, outputs: outputs.map(Box::new) })
}

fn to_stored(attempt: &AttemptRef) -> AttemptV1 {
    (attempt.graph.0, attempt.node.0, attempt.index, attempt.fence.0)
}

fn from_stored((graph, node, index, fence): AttemptV1) -> AttemptRef {
    AttemptRef { graph: GraphNo(graph), node: NodeNo(node), index, fence: Fence(fence) }
}

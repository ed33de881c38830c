//! Stored formats: `[kind u8][version u16, little endian][bincode payload]`.
//!
//! Payloads are the frozen types of [`v1`] to [`v4`], never the in-memory types. Each value is written in the oldest
//! version that can express it, so a cluster writes exactly the bytes of the release that introduced its feature level.

mod buffers;
mod frozen;
mod long_list;
mod released;
#[expect(
    deprecated,
    clippy::unnested_or_patterns,
    reason = "it stores released commands, and lists newer ones by macro"
)]
mod v1;
#[expect(
    deprecated,
    clippy::unnested_or_patterns,
    reason = "it stores released commands, and lists newer ones by macro"
)]
mod v2;
mod v3;
mod v4;

use std::collections::BTreeMap;
use std::sync::Arc;

use antfarm_model::{Constraints, Control, FeatureLevel, GivenParams, GraphDefinition, NodeNo, NodeOptions, Unsound};
use serde::de::DeserializeOwned;
use serde::{Serialize, Serializer};

use super::snapshot::Record;
use crate::command::{CodecError, Command, Entry, GraphSource, Refusal};
use crate::state::{Gate, Instance, NodeProgress};
use buffers::Bytes;
use frozen::{Frozen, FrozenSlice};
use v1::entry::{CommandV1, EntryV1};
use v1::graph::GraphV1;
use v1::snapshot::{InstanceV1, NodeProgressV1, RecordV1};
use v2::workflow::{ConstraintsV2, ControlV2, ControlsV2, GateV2, WorkflowV2};
use v2::{CommandV2, EntryV2, RecordV2};
use v3::files::GraphFilesV3;
use v3::flow::{GateV3, GraphFlowV3, NodeOptionsV3};
use v3::instance::InstanceV3;
use v3::{CommandV3, EntryV3, RecordV3};
use v4::{CommandV4, EntryV4, InstanceV4, NodeOptionsV4, RecordV4};

/// The children that the leader has compiled for a revision, in the order in which the revision takes them over.
pub(crate) type RevisedChildren = Vec<Option<Arc<[u8]>>>;

/// The type tag in a blob's header. Variants are appended, never renumbered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
enum Kind {
    Entry = 1,
    SnapshotRecord = 2,
    Graph = 3,
}

/// The format version of a submitted graph.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct GraphFormat(u16);

impl GraphFormat {
    const LATEST: Self = Self(4);

    /// The format version of the graph that starts with these bytes. Without a graph header, returns 1; decoding then
    /// fails at every feature level.
    pub(crate) fn of(start: &[u8]) -> Self {
        Blob::parse(Kind::Graph, start).map_or(Self(1), |blob| Self(blob.version.max(1)))
    }

    /// The lowest feature level that may store this format. A new format takes the number of the level that introduces
    /// it.
    pub(crate) fn level(self) -> FeatureLevel {
        FeatureLevel(self.0)
    }

    /// Fails if a newer build wrote the graph.
    pub(crate) fn check_known(self) -> Result<(), CodecError> {
        check_version(self.0, Self::LATEST.0)
    }
}

/// The level of the oldest format that can express the command, not counting the graphs in it.
pub(crate) fn command_level(command: &Command) -> FeatureLevel {
    let command = &*command.downgraded();
    if CommandV1::fits(command) {
        FeatureLevel::V1
    } else if CommandV2::fits(command) {
        FeatureLevel::V2
    } else if CommandV3::fits(command) {
        FeatureLevel::V3
    } else {
        debug_assert!(CommandV4::fits(command), "{command:?} needs format version 5");
        FeatureLevel::V4
    }
}

pub(crate) fn encode_entry(entry: &Entry) -> Vec<u8> {
    let entry = &*entry.downgraded();
    match entry.feature_level() {
        FeatureLevel::V1 => encode(Kind::Entry, 1, &EntryV1::freeze(entry)),
        FeatureLevel::V2 => encode(Kind::Entry, 2, &EntryV2::freeze(entry)),
        FeatureLevel::V3 => encode(Kind::Entry, 3, &EntryV3::freeze(entry)),
        _ => encode(Kind::Entry, 4, &EntryV4::freeze(entry)),
    }
}

pub(crate) fn decode_entry(bytes: &[u8]) -> Result<Entry, CodecError> {
    let blob = Blob::parse(Kind::Entry, bytes)?;
    match blob.version {
        1 => blob.decode().map(EntryV1::thaw),
        2 => blob.decode().map(EntryV2::thaw),
        3 => blob.decode().map(EntryV3::thaw),
        4 => blob.decode().map(EntryV4::thaw),
        found => Err(CodecError::UnknownVersion { found, known: 4 }),
    }
}

/// Encodes a graph with the given `controls` and `constraints`, which format version 2 stores after the nodes.
pub(crate) fn encode_workflow(
    graph: &GraphDefinition,
    controls: &BTreeMap<NodeNo, Control>,
    constraints: &Constraints,
) -> Vec<u8> {
    encode_graph(graph, &Frozen::freeze(controls), constraints, &Vec::new())
}

pub(crate) fn encode_revision(graph: &GraphDefinition, children: &RevisedChildren) -> Vec<u8> {
    let controls = graph.numbered().filter_map(|(no, node)| Some((no.0, ControlV2::of(node)?))).collect();
    let requires = graph.numbered().filter_map(|(no, node)| Some((no, node.requires.clone()?))).collect();
    encode_graph(graph, &controls, &Constraints { max_parallel: graph.max_parallel, requires }, children)
}

fn encode_graph(
    graph: &GraphDefinition,
    controls: &ControlsV2,
    constraints: &Constraints,
    children: &RevisedChildren,
) -> Vec<u8> {
    let plain = GraphV1::borrowed(graph);
    let with_files = |plain| ((plain, controls, ConstraintsV2::freeze(constraints)), GraphFilesV3::of(graph));
    if graph.needs_level_4() || !graph.params.is_empty() || graph.document.is_some() || !children.is_empty() {
        let added = (&graph.params, &graph.document, <Vec<Option<Bytes>>>::freeze(children));
        encode(Kind::Graph, 4, &(with_files(plain), GraphFlowV3::<NodeOptionsV4>::of(graph), added))
    } else if graph.bundle.is_some() || graph.uses_store() || graph.has_options() {
        encode(Kind::Graph, 3, &(with_files(plain), GraphFlowV3::<NodeOptionsV3>::of(graph)))
    } else if controls.is_empty() && constraints.is_empty() {
        encode(Kind::Graph, 1, &plain)
    } else {
        encode(Kind::Graph, 2, &(plain, controls, ConstraintsV2::freeze(constraints)))
    }
}

/// Decodes a graph without validating it.
#[doc(hidden)]
pub fn decode_graph(bytes: &[u8]) -> Result<GraphDefinition, Refusal> {
    decode_revision(bytes).map(|(graph, _)| graph)
}

pub(crate) fn decode_revision(bytes: &[u8]) -> Result<(GraphDefinition, RevisedChildren), Refusal> {
    let mut children = Vec::new();
    let decode = |blob: Blob<'_>| match blob.version {
        1 => blob.decode::<GraphV1>().map(|graph| Ok(graph.thaw())),
        2 => blob.decode().map(thaw_workflow),
        3 => decode_with_options::<NodeOptionsV3, ()>(&blob).map(|(graph, ())| graph),
        4 => {
            let (graph, (params, document, added)) =
                decode_with_options::<NodeOptionsV4, (GivenParams, Option<Arc<str>>, Vec<Option<Bytes>>)>(&blob)?;
            children = added.thaw();
            Ok(graph.map(|graph| GraphDefinition { params, document, ..graph }))
        }
        found => Err(CodecError::UnknownVersion { found, known: GraphFormat::LATEST.0 }),
    };
    let graph = Blob::parse(Kind::Graph, bytes).and_then(decode).map_err(Refusal::BadGraph)?;
    Ok((graph.map_err(Refusal::UnsoundGraph)?, children))
}

fn thaw_workflow((graph, controls, constraints): WorkflowV2) -> Result<GraphDefinition, Unsound> {
    graph.thaw().with(controls.thaw(), constraints.thaw())
}

fn decode_with_options<Options: Frozen<NodeOptions> + DeserializeOwned, Added: DeserializeOwned>(
    blob: &Blob<'_>,
) -> Result<(Result<GraphDefinition, Unsound>, Added), CodecError> {
    let (graph, files, flow, added): (WorkflowV2, GraphFilesV3, GraphFlowV3<Options>, Added) = blob.decode()?;
    let graph = thaw_workflow(graph).map(|graph| flow.add_to(files.add_to(graph)?)).transpose();
    Ok((graph.ok_or_else(|| blob.malformed())?, added))
}

impl GraphSource {
    /// Encodes a graph for [`GraphSource::Inline`] or for an upload, in the oldest format that can express it.
    #[doc(hidden)]
    pub fn encode_graph(graph: &GraphDefinition) -> Vec<u8> {
        encode_revision(graph, &Vec::new())
    }

    /// The digest of the graph that `parts` encode, if they encode one.
    pub fn digest(parts: &[Arc<[u8]>]) -> Option<[u8; 32]> {
        decode_graph(&parts.concat()).ok().map(|graph| graph.digest())
    }
}

pub(crate) fn check_version(found: u16, known: u16) -> Result<(), CodecError> {
    if found <= known { Ok(()) } else { Err(CodecError::UnknownVersion { found, known }) }
}

pub(crate) fn encode_record(record: &Record) -> Vec<u8> {
    antfarm_binary::encode(&OldestForm(record))
}

/// Passes the bytes of [`encode_record`] to `write` in pieces.
pub(crate) fn write_record(record: &Record, write: &mut dyn FnMut(&[u8])) {
    antfarm_binary::encode_in_pieces(&OldestForm(record), write);
}

/// Serializes a record with its header, in the oldest version that can express it.
struct OldestForm<'a>(&'a Record);

impl Serialize for OldestForm<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let (kind, record) = (Kind::SnapshotRecord, self.0);
        if RecordV1::fits(record) {
            with_header(kind, 1, RecordV1::freeze(record)).serialize(serializer)
        } else if RecordV2::fits(record) {
            with_header(kind, 2, RecordV2::freeze(record)).serialize(serializer)
        } else if RecordV3::fits(record) {
            with_header(kind, 3, RecordV3::freeze(record)).serialize(serializer)
        } else {
            debug_assert!(RecordV4::fits(record), "{record:?} needs format version 5");
            with_header(kind, 4, RecordV4::freeze(record)).serialize(serializer)
        }
    }
}

pub(crate) fn decode_record(bytes: &[u8]) -> Result<Record, CodecError> {
    let blob = Blob::parse(Kind::SnapshotRecord, bytes)?;
    match blob.version {
        1 => blob.decode().map(RecordV1::thaw),
        2 => blob.decode().map(RecordV2::thaw),
        3 => blob.decode().map(RecordV3::thaw),
        4 => blob.decode().map(RecordV4::thaw),
        found => Err(CodecError::UnknownVersion { found, known: 4 }),
    }
}

/// Writes the bytes that the state digest covers for a chunk of instances, which can be hundreds of megabytes.
pub(crate) fn write_instances(instances: &[Instance], write: &mut dyn FnMut(&[u8])) {
    if instances.iter().all(InstanceV1::fits) {
        antfarm_binary::encode_in_pieces(&FrozenSlice::<_, InstanceV1>::new(instances), write);
    } else if instances.iter().all(InstanceV3::fits) {
        write(&encode(Kind::SnapshotRecord, 3, &()));
        antfarm_binary::encode_in_pieces(&FrozenSlice::<_, InstanceV3>::new(instances), write);
    } else {
        write(&encode(Kind::SnapshotRecord, 4, &()));
        antfarm_binary::encode_in_pieces(&FrozenSlice::<_, InstanceV4>::new(instances), write);
    }
}

/// The bytes that the state digest covers for a chunk of node progress.
pub(crate) fn progress_bytes(progress: &[NodeProgress]) -> Vec<u8> {
    antfarm_binary::encode(&FrozenSlice::<_, NodeProgressV1>::new(progress))
}

/// The bytes that the state digest covers for a chunk of gates.
pub(crate) fn gate_bytes(gates: &[Gate]) -> Vec<u8> {
    if gates.iter().all(GateV2::fits) {
        antfarm_binary::encode(&FrozenSlice::<_, GateV2>::new(gates))
    } else {
        encode(Kind::SnapshotRecord, 3, &FrozenSlice::<_, GateV3>::new(gates))
    }
}

fn encode(kind: Kind, version: u16, payload: &impl Serialize) -> Vec<u8> {
    antfarm_binary::encode(&with_header(kind, version, payload))
}

fn with_header<T>(kind: Kind, version: u16, payload: T) -> (u8, [u8; 2], T) {
    (kind as u8, version.to_le_bytes(), payload)
}

/// Stored bytes whose header has been read.
struct Blob<'a> {
    kind: Kind,
    version: u16,
    payload: &'a [u8],
}

impl<'a> Blob<'a> {
    fn parse(kind: Kind, bytes: &'a [u8]) -> Result<Self, CodecError> {
        match bytes {
            [found, low, high, payload @ ..] if *found == kind as u8 => {
                Ok(Self { kind, version: u16::from_le_bytes([*low, *high]), payload })
            }
            _ => Err(CodecError::WrongKind { expected: kind as u8, found: bytes.first().copied().unwrap_or(0) }),
        }
    }

    fn decode<T: DeserializeOwned>(&self) -> Result<T, CodecError> {
        antfarm_binary::decode(self.payload).ok_or_else(|| self.malformed())
    }

    fn malformed(&self) -> CodecError {
        CodecError::Malformed { kind: self.kind as u8, version: self.version }
    }
}

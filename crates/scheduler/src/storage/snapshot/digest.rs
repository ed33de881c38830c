//! Computes the state's digest from the digests of its chunks, which are cached until a chunk changes.

use std::sync::Arc;

use sha2::{Digest, Sha256};

use super::additions::SchedulesRecord;
use super::backlog::BacklogRecord;
use super::flow::{FlowRecord, StoredChild};
use super::graph::{GraphHead, WorkflowRecord, node_records};
use super::{Record, leading_records};
use crate::collections::Chunked;
use crate::state::{Core, GraphRecord, Instance, Remembered, RequestId, RequestsRecord, StoredBundle, hash_pair};
use crate::storage::codec;

/// The digest of everything that is stored.
pub(super) fn of_core(core: &Core) -> [u8; 32] {
    let mut hash = Sha256::new();
    leading_records(core).for_each(|record| add_record(&mut hash, &record));
    core.files.bundles.iter().for_each(|(_, record)| add_bundle(&mut hash, &record.archive));
    core.requests.header().into_iter().for_each(|record| add_record(&mut hash, &Record::Requests(record)));
    core.requests.digest().into_iter().for_each(|digest| hash.update(digest));
    core.graphs.values().for_each(|graph| add_graph(&mut hash, graph));
    BacklogRecord::all(core).for_each(|record| add_record(&mut hash, &Record::Backlog(record)));
    for (_, schedule) in core.schedules.records.iter() {
        let record = || Record::Schedules(SchedulesRecord::Schedule(Arc::clone(schedule)));
        hash.update(schedule.digest.of(|| sha256(&codec::encode_record(&record()))));
    }
    SchedulesRecord::owners(core).for_each(|record| add_record(&mut hash, &Record::Schedules(record)));
    hash.finalize().into()
}

/// Hashes a graph's header record, its chunk counts and the chunks' digests.
fn add_graph(hash: &mut Sha256, graph: &GraphRecord) {
    add_record(hash, &Record::Graph(GraphHead::of(graph)));
    hash.update(graph.shape.digest(|| {
        let mut hash = Sha256::new();
        node_records(&graph.shape).for_each(|record| add_record(&mut hash, &record));
        hash.finalize().into()
    }));
    hash.update((graph.progress.len() as u64).to_le_bytes());
    graph.progress.digests(|chunk| sha256(&codec::progress_bytes(chunk))).for_each(|digest| hash.update(digest));
    add_instances(hash, &graph.instances);
    WorkflowRecord::of_head(graph).for_each(|record| add_record(hash, &Record::Workflow(record)));
    WorkflowRecord::restored(graph).for_each(|record| add_record(hash, &record));
    FlowRecord::of_requests(graph).for_each(|record| add_record(hash, &record.into()));
    // A chunk of children has their arguments, so it can be most of the state.
    let of_record = |record: FlowRecord| sha256_of_pieces(|write| codec::write_record(&record.into(), write));
    let children = graph
        .shape
        .slots()
        .digests(|chunk| of_record(FlowRecord::Children(chunk.iter().map(StoredChild::from).collect())));
    let progress = graph.children.digests(|chunk| of_record(FlowRecord::Progress(chunk.to_vec())));
    children.chain(progress).for_each(|digest| hash.update(digest));
    for (node, instances) in graph.expanded.iter() {
        hash.update(node.0.to_le_bytes());
        add_instances(hash, instances);
    }
    graph.gates.digests(|chunk| sha256(&codec::gate_bytes(chunk))).for_each(|digest| hash.update(digest));
}

fn add_bundle(hash: &mut Sha256, bundle: &StoredBundle) {
    hash.update(bundle.digest(|| bundle.parts().iter().fold(Sha256::new(), Sha256::chain_update).finalize().into()));
}

fn add_instances(hash: &mut Sha256, instances: &Chunked<Instance>) {
    hash.update((instances.len() as u64).to_le_bytes());
    let of_chunk = |chunk: &[Instance]| sha256_of_pieces(|write| codec::write_instances(chunk, write));
    instances.digests(of_chunk).for_each(|digest| hash.update(digest));
}

fn add_record(hash: &mut Sha256, record: &Record) {
    let bytes = codec::encode_record(record);
    hash.update((bytes.len() as u64).to_le_bytes());
    hash.update(&bytes);
}

fn sha256(bytes: &[u8]) -> [u8; 32] {
    Sha256::digest(bytes).into()
}

/// Hashes the pieces that `produce` writes, without collecting them.
fn sha256_of_pieces(produce: impl FnOnce(&mut dyn FnMut(&[u8]))) -> [u8; 32] {
    let mut hash = Sha256::new();
    produce(&mut |bytes| hash.update(bytes));
    hash.finalize().into()
}

impl Remembered {
    /// The digest of the request's stored form.
    pub(crate) fn digest(&self, id: RequestId) -> u128 {
        let record = Record::Requests(RequestsRecord::Remembered(vec![(id, self.clone())]));
        u128::from_le_bytes(hash_pair([&[], &codec::encode_record(&record)]))
    }
}

//! Bundles, inputs and outputs in the replicated state, from feature level 3. This file holds their fixture.

mod attachments;
mod backups;
mod bundles;
mod datasets;
mod expiry;
mod formats;
mod histories;
mod inputs;
mod near_inputs;
mod outputs;
mod placement;
mod restores;
mod revisions;
mod uploads;

use std::sync::Arc;

use antfarm_model::{
    ContentDigest, CostClass, EffectClass, FeatureLevel, ForagerNo, Limits, Namespace, ObjectKey, Outputs,
    ProtocolLevel, SHELL_TOOL, Span, StoreMarker, WallTime, document,
};
use antfarm_scheduler::{
    Activation, AttemptId, AttemptOutcome, Command, FilesCommand, GraphSource, InstanceId, LeaseCommand, LoadError,
    RestorePlan, State,
};

use crate::cluster::Cluster;
use crate::pipeline::{FORAGER, Pipeline};

const NAMESPACE: Namespace = Namespace([5, 6]);
const MARKER: StoreMarker = StoreMarker { namespace: NAMESPACE, id: 9 };
const BUNDLE: ContentDigest = ContentDigest([7; 32]);
const TOOLS: [&str; 4] = ["note", "work", "pay", SHELL_TOOL];

/// A cluster at feature level 3 without a store or foragers. `note` is pure, `work` guarded and `pay` irrevocable.
fn without_store() -> Cluster {
    let mut cluster = Cluster::new();
    cluster.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V3 }, Command::SetClusterUid(NAMESPACE.0)]);
    for (tool, effects) in TOOLS.into_iter().zip([EffectClass::Pure, EffectClass::Guarded, EffectClass::Irrevocable]) {
        cluster.tool(tool, CostClass::Cpu, effects);
    }
    cluster
}

/// Like [`without_store`], with a store and the forager `f`, which has it.
fn with_store() -> Cluster {
    let mut cluster = without_store();
    cluster.apply_one(FilesCommand::SetStore { marker: MARKER, replaces: None }.into()).expect("it has none");
    add_forager(&mut cluster, "f", ProtocolLevel::V3, Some(MARKER));
    cluster
}

fn add_forager(cluster: &mut Cluster, name: &str, level: ProtocolLevel, marker: Option<StoreMarker>) -> ForagerNo {
    cluster.forager_again(name, 100, &TOOLS);
    let record = cluster.state.forager_named(name).expect("it has registered");
    let (forager, incarnation) = (record.no, record.incarnation);
    let level = Command::Lease(LeaseCommand::set_protocol_level(forager, incarnation, level));
    let answers = cluster.apply(vec![level, FilesCommand::ForagerStore { forager, incarnation, marker }.into()]);
    assert!(answers.iter().all(Result::is_ok), "{answers:?}");
    forager
}

fn encoded(text: &str, bundle: Option<ContentDigest>) -> Arc<[u8]> {
    let mut options = document::ReadOptions::default();
    options.bundle = bundle;
    let graph = document::read_graph(text.as_bytes(), &Limits::default(), &options).expect("tests submit good graphs");
    GraphSource::encode_graph(&graph).into()
}

pub(crate) fn submit(text: &str, bundle: Option<ContentDigest>) -> Command {
    Command::Submit(GraphSource::Inline(encoded(text, bundle)))
}

pub(crate) fn put_bundle(digest: ContentDigest) -> Command {
    FilesCommand::PutBundle { digest, source: GraphSource::Inline(Arc::from(*b"archive")), datasets: Vec::new() }.into()
}

/// Runs the graph `g` with these fields on [`with_store`]. It reloads the state from a snapshot at each step.
fn pipeline(fields: &str) -> Pipeline {
    let mut cluster = with_store();
    cluster.apply_one(submit(&format!("{{id: g, defaults: {{retries: 0}}, {fields}}}"), None)).expect("it is valid");
    let mut pipeline = Pipeline { cluster };
    pipeline.settle();
    pipeline
}

fn key_in(namespace: Namespace, AttemptId { instance, fence }: AttemptId) -> ObjectKey {
    let InstanceId { graph, node, index } = instance;
    ObjectKey { namespace, graph, node, index, fence }
}

fn key(attempt: AttemptId) -> ObjectKey {
    key_in(NAMESPACE, attempt)
}

fn stored(key: ObjectKey, result: &str) -> AttemptOutcome {
    let outputs = Box::new(Outputs { key, listing: ContentDigest([1; 32]), files: 2, bytes: 3 });
    AttemptOutcome::SucceededWithOutputs { result: result.into(), masked: false, outputs }
}

/// The key of an instance's committed outputs.
fn committed(cluster: &Cluster, id: InstanceId) -> Option<ObjectKey> {
    cluster.instance(id).outputs().map(|outputs| outputs.key)
}

/// Continues from a snapshot, which must describe the same state.
fn reload(cluster: &mut Cluster) {
    let snapshot = cluster.state.snapshot();
    cluster.state = State::load(snapshot.records().map(Ok::<_, LoadError>)).expect("a snapshot loads");
    cluster.state.check();
    assert_eq!(cluster.state.snapshot().digest(), snapshot.digest());
}

/// Replaces the cluster by one that is restored from its current state, and not activated yet.
pub(crate) fn restore(cluster: &mut Cluster) {
    reload(cluster);
    let old = std::mem::replace(&mut cluster.state, State::new(0));
    cluster.state = old.into_restored(RestorePlan { seed: [1, 2], fence_above: 0 });
    reload(cluster);
    cluster.elect();
}

/// Activates a restored cluster, and gives it a store and the forager `f`. Returns its namespace.
fn activate(cluster: &mut Cluster) -> Namespace {
    let random = cluster.state.applied().index.0;
    let activation = Activation { now: WallTime(1_800_000_000_000), random, lease_wait: Span(0) };
    cluster.apply_one(Command::Activate(activation)).expect("the level allows it");
    let marker = StoreMarker { namespace: cluster.state.namespace().expect("it is activated"), id: 1 };
    cluster.apply_one(FilesCommand::SetStore { marker, replaces: None }.into()).expect("a restore clears the marker");
    add_forager(cluster, "f", ProtocolLevel::V3, Some(marker));
    marker.namespace
}

impl Pipeline {
    /// Reports a success with the attempt's own outputs, and returns their key.
    fn store(&mut self, name: &str, result: &str) -> ObjectKey {
        let attempt = self.attempt(name);
        let key = key_in(self.cluster.state.namespace().expect("it has a unique id"), attempt);
        self.cluster.end(FORAGER, attempt, stored(key, result)).expect("it is open");
        self.settle();
        key
    }
}

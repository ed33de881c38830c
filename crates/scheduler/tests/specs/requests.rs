//! A request takes effect at most once, in bounded memory.

use std::sync::Arc;

use antfarm_model::{CostClass, EffectClass, FeatureLevel, Span, WallTime};
use antfarm_scheduler::{
    AccessCommand, Activation, Command, LoadError, Refusal, Reply, Request, RequestAnswer, RequestCommand,
    RequestCounts, RequestError, State,
};

use crate::cluster::{Cluster, manifest, name, submission};

const DONE: Result<Reply, Refusal> = Ok(Reply::Done);

fn upgraded() -> Cluster {
    let mut cluster = Cluster::new();
    cluster.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V3 }]);
    cluster
}

fn request(position: Option<u64>, key: usize) -> Request {
    Request::new(position, None, &key.to_string(), [b"PUT /", b""])
}

fn positioned(cluster: &Cluster, key: usize) -> Request {
    request(Some(cluster.state.request_position().expect("it is level 3")), key)
}

fn record(command: RequestCommand) -> Command {
    Command::Request(Box::new(command))
}

fn finish(request: Request) -> Command {
    record(RequestCommand::Finish { request, error: None })
}

/// Sets the effect class of the tool `pay`, with the commands that a queen proposes for an authenticated request.
fn put(cluster: &mut Cluster, request: Request, effects: EffectClass) -> Result<Reply, Refusal> {
    let (guard, author) = (RequestCommand::Guard { request, commands: 2 }, AccessCommand::Author(name("ci")));
    let put = Command::define_tool(manifest("pay", CostClass::Io, effects));
    cluster.apply(vec![record(guard), Command::Access(author), put]).remove(2)
}

fn effects(cluster: &Cluster) -> Option<EffectClass> {
    cluster.state.manifest("pay").map(|manifest| manifest.effects)
}

fn reload(cluster: &mut Cluster) {
    let snapshot = cluster.state.snapshot();
    cluster.state = State::load(snapshot.records().map(Ok::<_, LoadError>)).expect("it loads");
    assert_eq!(cluster.state.snapshot().digest(), snapshot.digest());
}

#[test]
fn a_late_duplicate_request_changes_nothing_even_after_a_snapshot() {
    let mut cluster = upgraded();
    for first in [positioned(&cluster, 1), request(None, 1)] {
        assert_eq!(put(&mut cluster, first, EffectClass::Pure), DONE);
        cluster.tool("pay", CostClass::Io, EffectClass::Irrevocable);
        reload(&mut cluster);
        assert_eq!(put(&mut cluster, first, EffectClass::Pure), Err(Refusal::RequestRepeated));
        assert_eq!(cluster.state.request(&first), Ok(Some(&RequestAnswer::Succeeded(Reply::Done))));
        let other = Request { fingerprint: [0; 16], ..first };
        assert_eq!(put(&mut cluster, other, EffectClass::Pure), Err(Refusal::RequestIdReused));
        assert_eq!(effects(&cluster), Some(EffectClass::Irrevocable));
    }
}

#[test]
fn a_duplicate_request_in_the_same_entry_skips_only_its_own_commands() {
    let mut cluster = upgraded();
    let guard = record(RequestCommand::Guard { request: positioned(&cluster, 1), commands: 1 });
    let graph = |id| submission(&format!("{{id: {id}, nodes: {{a: {{tool: noop}}}}}}"));
    let answers = cluster.apply(vec![guard.clone(), graph("a"), guard, graph("b"), graph("c")]);
    assert_eq!(answers.iter().map(Result::is_ok).collect::<Vec<_>>(), [true, true, false, false, true]);
    assert_eq!(["a", "b", "c"].map(|id| cluster.state.graph_named(id).is_some()), [true, false, true]);
}

#[test]
fn a_recorded_request_failure_blocks_later_duplicates_but_does_not_overwrite_a_success() {
    let mut cluster = upgraded();
    let error = Arc::new(RequestError { kind: "conflict".into(), detail: "no".into() });
    let refuse = |request| record(RequestCommand::Finish { request, error: Some(Arc::clone(&error)) });
    let [refused, applied] = [1, 2].map(|key| positioned(&cluster, key));
    assert_eq!(cluster.apply_one(refuse(refused)), DONE);
    reload(&mut cluster);
    assert_eq!(put(&mut cluster, refused, EffectClass::Pure), Err(Refusal::RequestRepeated));
    assert_eq!(cluster.state.request(&refused), Ok(Some(&RequestAnswer::Failed(Arc::clone(&error)))));
    assert_eq!((effects(&cluster), put(&mut cluster, applied, EffectClass::Pure)), (None, DONE));
    assert_eq!(cluster.apply_one(refuse(applied)), Err(Refusal::RequestRepeated));
}

#[test]
fn an_expired_request_id_is_refused_if_it_contains_a_log_position_and_is_otherwise_treated_as_new() {
    let mut cluster = upgraded();
    let (old, key) = (positioned(&cluster, 1), request(None, 1));
    cluster.apply(vec![finish(old), finish(key)]);
    cluster.advance_time(Request::POSITIONED_FOR);
    reload(&mut cluster);
    assert_eq!(cluster.state.request_counts(), RequestCounts { positioned: 0, keyed: 1 });
    assert_eq!(put(&mut cluster, old, EffectClass::Pure), Err(Refusal::RequestExpired));
    assert_eq!(put(&mut cluster, request(Some(u64::MAX), 2), EffectClass::Pure), Err(Refusal::RequestExpired));
    cluster.advance_time(Span(Request::KEYED_FOR.0 - Request::POSITIONED_FOR.0 - 1));
    assert_eq!(put(&mut cluster, key, EffectClass::Pure), Err(Refusal::RequestRepeated));
    assert_eq!(effects(&cluster), None);
    cluster.advance_time(Span(1));
    for new in [key, positioned(&cluster, 3)] {
        assert_eq!(put(&mut cluster, new, EffectClass::Pure), DONE);
    }
}

#[test]
fn a_lagging_replica_does_not_treat_a_request_id_from_a_later_log_position_as_expired() {
    let cluster = upgraded();
    let ahead = request(cluster.state.request_position().map(|now| now + 1), 1);
    assert_eq!(cluster.state.request(&ahead), Ok(None));
    assert_eq!(Cluster::new().state.request(&ahead), Err(Refusal::RequestExpired), "level 1 issues no position");
}

#[test]
fn the_state_digest_covers_each_stored_request_answer() {
    let digest = |key, detail: &str| {
        let (mut cluster, request) = (upgraded(), request(None, key));
        let error = Some(Arc::new(RequestError { kind: "conflict".into(), detail: detail.into() }));
        cluster.apply(vec![record(RequestCommand::Start(request)), record(RequestCommand::Finish { request, error })]);
        reload(&mut cluster);
        cluster.state.snapshot().digest()
    };
    assert_eq!(digest(1, "no"), digest(1, "no"));
    assert_ne!(digest(1, "no"), digest(1, "never"));
    assert_ne!(digest(1, "no"), digest(2, "no"));
}

#[test]
#[ignore = "needs an optimized build"]
fn a_full_request_table_evicts_the_oldest_id_with_a_log_position_but_refuses_new_ids_without_one() {
    let mut cluster = upgraded();
    let oldest = positioned(&cluster, 0);
    cluster.apply(vec![finish(oldest)]);
    cluster.apply((1..=Request::MAX_POSITIONED).map(|key| finish(positioned(&cluster, key))).collect());
    cluster.apply((0..Request::MAX_KEYED).map(|key| finish(request(None, key))).collect());
    let full = RequestCounts { positioned: Request::MAX_POSITIONED, keyed: Request::MAX_KEYED };
    assert_eq!(put(&mut cluster, oldest, EffectClass::Pure), Err(Refusal::RequestExpired));
    let key = request(None, Request::MAX_KEYED);
    assert_eq!(put(&mut cluster, key, EffectClass::Pure), Err(Refusal::TooManyRequestKeys(Request::MAX_KEYED)));
    assert_eq!(put(&mut cluster, request(None, 0), EffectClass::Pure), Err(Refusal::RequestRepeated));
    let new = positioned(&cluster, 0);
    assert_eq!((effects(&cluster), put(&mut cluster, new, EffectClass::Pure)), (None, DONE));
    assert_eq!(cluster.state.request_counts(), full);
}

#[test]
fn a_started_request_can_be_restarted_only_until_another_request_starts() {
    let mut cluster = upgraded();
    let [first, second] = [1, 2].map(|key| positioned(&cluster, key));
    let start = |request| record(RequestCommand::Start(request));
    assert_eq!(cluster.apply_one(start(first)), DONE);
    cluster.elect();
    reload(&mut cluster);
    assert_eq!(cluster.apply_one(start(first)), DONE);
    assert_eq!(cluster.state.request(&first), Ok(Some(&RequestAnswer::Started(cluster.state.epoch(1)))));
    assert_eq!(cluster.apply(vec![start(second), start(first)]), [DONE, Err(Refusal::RequestExpired)]);
    assert_eq!(cluster.apply(vec![finish(second), start(second)]), [DONE, Err(Refusal::RequestRepeated)]);
}

#[test]
fn a_restored_cluster_refuses_requests_that_the_old_cluster_may_have_applied() {
    let mut cluster = upgraded();
    let [before, after] = [1, 2].map(|key| positioned(&cluster, key));
    cluster.apply(vec![finish(before)]);
    cluster.restore();
    cluster.apply(vec![Command::Activate(Activation { now: WallTime(2_000_000), random: 1, lease_wait: Span(0) })]);
    assert_eq!(put(&mut cluster, before, EffectClass::Pure), Err(Refusal::RequestRepeated));
    assert_eq!(put(&mut cluster, after, EffectClass::Pure), Err(Refusal::RequestExpired));
    let new = positioned(&cluster, 2);
    assert_eq!(put(&mut cluster, new, EffectClass::Pure), DONE);
}

#[test]
fn request_deduplication_requires_feature_level_3() {
    let mut cluster = Cluster::new();
    cluster.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V2 }]);
    assert_eq!(cluster.state.request_position(), None);
    let too_low = Refusal::UpgradeRequired { needed: FeatureLevel::V3, current: FeatureLevel::V2 };
    assert_eq!(cluster.apply_one(finish(request(None, 1))), Err(too_low));
}

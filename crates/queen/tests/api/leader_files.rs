//! The forager protocol's messages about bundles, inputs, outputs and transfers.

use std::time::Duration;

use antfarm_api::{AlarmName, Reason};
use antfarm_model::{ContentDigest, FeatureLevel, FilePath, Name, ProtocolLevel, SHELL_TOOL};
use antfarm_protocol::{
    Accept, AttemptRef, BundleChunk, BundleRead, Extension, FilesResult, Hello, InputSource, InputsRead, JsonText,
    QueenMessage, StoreStatus, TaskFiles, Transfers,
};
use antfarm_scheduler::State;
use antfarm_store::MemoryBackend;
use tokio::time::{sleep, timeout};

use crate::alarms::{wait_until_cleared, wait_until_raised};
use crate::bundles::{post, upload};
use crate::cluster::{Cluster, tick};
use crate::forager::{Forager, hello};
use crate::metrics::metric;
use crate::producer::{LONG_LEASE, Producer, committed, one_file, submit, wait_for};

const ONE_NODE: &str = "{id: g, nodes: {a: {tool: echo, outputs: out}}}";

/// Longer than `scheduler.assign_timeout` and the nodes' timeouts, and shorter than the mock forager's own timeout.
const QUIET: Duration = Duration::from_secs(15);

/// The next assignment, with the `task.files` that preceded it.
async fn assignment(forager: &mut Forager) -> (AttemptRef, Option<TaskFiles>) {
    let mut files = None;
    loop {
        let (extension, messages) = forager.frame().await;
        if let Some(Extension::Files(sent)) = extension {
            files = Some(*sent);
        }
        for message in messages {
            if let QueenMessage::Assign(assign) = message {
                return (assign.attempt, files);
            }
        }
    }
}

/// Asserts that for a while the queen sends no assignment, cancellation or page of inputs.
async fn assert_quiet(forager: &mut Forager) {
    let first = timeout(QUIET, async {
        loop {
            let (extension, messages) = forager.frame().await;
            let is_order =
                |message: &QueenMessage| matches!(message, QueenMessage::Assign(_) | QueenMessage::Cancel(_));
            if matches!(extension, Some(Extension::InputsPage(_))) || messages.iter().any(is_order) {
                return (extension, messages);
            }
        }
    });
    assert_eq!(first.await.ok(), None);
}

/// Reads a bundle chunk by chunk. `None` if the queen does not send it.
async fn read_bundle(forager: &mut Forager, digest: ContentDigest) -> Option<Vec<u8>> {
    let mut archive = Vec::new();
    loop {
        forager.send_extension(&Extension::BundleRead(BundleRead { digest, offset: archive.len() as u64 })).await;
        let BundleChunk { total, data, .. } = loop {
            if let Some(Extension::BundleChunk(chunk)) = forager.frame().await.0 {
                break chunk;
            }
        };
        assert!(data.len() <= BundleChunk::MAX_BYTES && data.is_empty() == total.is_none());
        archive.extend(data);
        if archive.len() as u64 == total? {
            return Some(archive);
        }
    }
}

async fn reason(cluster: &Cluster, node: &str) -> Reason {
    cluster.client().explain("g", node).await.expect("it exists").reason()
}

#[tokio::test(start_paused = true)]
async fn an_assignment_names_its_bundle_which_every_queen_sends_to_registered_foragers_only() {
    let cluster = Cluster::of(3, &LONG_LEASE).await;
    let digest: ContentDigest = upload(&cluster, &"x".repeat(1_500_000)).await.parse().expect("a digest");
    let graph = "{id: g, files: fit.py, nodes: {a: {tool: echo}}}";
    assert_eq!(post(&cluster, 1, &format!("/v1/graphs?bundle={digest}"), graph).await.status(), 201);
    let mut forager = Forager::connect_at_level(&cluster, cluster.leader().await, ProtocolLevel::V3).await;
    forager.send(hello("f")).await;
    let (attempt, files) = assignment(&mut forager).await;
    let expected = TaskFiles { attempt, bundle: Some(digest), has_inputs: false, outputs: Vec::new(), namespace: None };
    assert_eq!(files, Some(expected));
    let archive = read_bundle(&mut forager, digest).await.expect("the leader has it");
    assert_eq!(antfarm_files::bundle_digest(&archive), digest);
    assert_eq!(read_bundle(&mut forager, ContentDigest([0; 32])).await, None);

    for follower in cluster.followers().await {
        let mut session = Forager::connect_at_level(&cluster, follower, ProtocolLevel::V3).await;
        assert_eq!(read_bundle(&mut session, digest).await, None, "it has sent no hello");
        session.send(hello("stranger")).await;
        assert_eq!(read_bundle(&mut session, digest).await, None, "it is not registered");
        session.send(hello("f")).await;
        assert_eq!(wait_for(async || read_bundle(&mut session, digest).await).await, archive);
    }
}

#[tokio::test(start_paused = true)]
async fn an_old_forager_gets_the_declared_tools_of_a_graph_with_a_bundle_but_not_its_shell_commands() {
    let cluster = Cluster::of(1, &LONG_LEASE).await;
    let graph = "{id: g, files: fit.py, nodes: {a: {tool: echo}, b: {run: python3 fit.py}}}";
    let path = format!("/v1/graphs?bundle={}", upload(&cluster, "1").await);
    assert_eq!(post(&cluster, 1, &path, graph).await.status(), 201);
    let tools = ["echo", SHELL_TOOL].map(|tool| Name::new(tool).expect("a name")).to_vec();
    let mut old = Forager::connect_at_level(&cluster, 1, ProtocolLevel::V2).await;
    old.send(Hello { slots: 2, tools: tools.clone(), ..hello("old") }).await;
    let (attempt, files) = assignment(&mut old).await;
    assert_eq!((attempt.node.0, files), (0, None));
    old.send(Accept { attempts: vec![attempt] }).await;
    assert_quiet(&mut old).await;

    let mut new = Forager::connect_at_level(&cluster, 1, ProtocolLevel::V3).await;
    new.send(Hello { tools, ..hello("new") }).await;
    let (attempt, files) = assignment(&mut new).await;
    assert!(attempt.node.0 == 1 && files.is_some_and(|files| files.bundle.is_some()));
}

#[tokio::test(start_paused = true)]
async fn a_node_with_outputs_waits_for_a_forager_that_has_found_the_marker_and_an_outage_does_not_undo_that() {
    let backend = MemoryBackend::default();
    let cluster = Cluster::with_store(1, &backend, &LONG_LEASE).await;
    let mut producer = Producer::join(&cluster, &backend, hello("f")).await;
    producer.report_store(StoreStatus::Different).await;
    submit(&cluster, ONE_NODE).await;
    let alarm = wait_until_raised(&cluster, 1, AlarmName::StoreMismatch, None).await;
    assert!(alarm.message.contains("forager f: memory://store"), "{alarm:?}");
    assert_quiet(&mut producer.forager).await;
    assert_eq!(reason(&cluster, "a").await, Reason::NoForagerWithStore);

    producer.report_store(StoreStatus::Same).await;
    let (attempt, files) = assignment(&mut producer.forager).await;
    let TaskFiles { outputs, namespace, .. } = files.expect("the node has outputs");
    assert_eq!((outputs[0].as_str(), namespace), ("out", Some(producer.marker.namespace)));
    producer.succeed(&cluster, attempt, one_file).await;
    wait_until_cleared(&cluster, 1).await;

    producer.report_store(StoreStatus::Unreachable).await;
    assert!(!wait_until_raised(&cluster, 1, AlarmName::StoreUnreachable, None).await.critical);
    submit(&cluster, "{id: next, nodes: {a: {tool: echo, outputs: out}}}").await;
    assert_ne!(assignment(&mut producer.forager).await.0.graph, attempt.graph);
}

/// Submits a new graph with outputs, and returns whether the answer says that no forager has the store.
async fn warns_about_store(cluster: &Cluster, id: &str) -> bool {
    let graph = format!("{{id: {id}, nodes: {{a: {{tool: echo, outputs: out}}}}}}");
    let warnings = cluster.client().submit_graph(graph, "application/yaml").await.expect("it is valid").graph.warnings;
    warnings.iter().any(|warning| warning.message.starts_with("no forager has the cluster's store"))
}

#[tokio::test(start_paused = true)]
async fn a_submission_warns_that_no_forager_has_the_store_only_after_their_checks_have_failed() {
    let backend = MemoryBackend::default();
    let cluster = Cluster::with_store(1, &backend, &LONG_LEASE).await;
    assert!(warns_about_store(&cluster, "no-forager").await);
    let _old = Forager::registered(&cluster, hello("old")).await;
    tick().await;
    assert!(warns_about_store(&cluster, "too-old-to-check").await);

    let mut producer = Producer::join(&cluster, &backend, hello("f")).await;
    tick().await;
    assert!(!warns_about_store(&cluster, "checking").await);
    for status in [StoreStatus::Unconfigured, StoreStatus::Different, StoreStatus::Unreachable, StoreStatus::Same] {
        producer.report_store(status).await;
        tick().await;
        assert_eq!(
            warns_about_store(&cluster, &format!("{status:?}")).await,
            status != StoreStatus::Same,
            "{status:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn before_the_leader_has_written_the_marker_a_submission_warns_only_if_that_has_failed() {
    for has_failed in [false, true] {
        let backend = MemoryBackend::default();
        if has_failed {
            backend.set_available(false);
        } else {
            backend.set_delay(Duration::from_secs(4));
        }
        let cluster = Cluster::with_store(1, &backend, &LONG_LEASE).await;
        let mut forager = Forager::connect_at_level(&cluster, 1, ProtocolLevel::V3).await;
        forager.send(hello("f")).await;
        sleep(Duration::from_secs(if has_failed { 60 } else { 1 })).await;
        assert_eq!(warns_about_store(&cluster, "g").await, has_failed);
        assert_eq!(cluster.queen(1).read(State::store_marker), None);
    }
}

#[tokio::test(start_paused = true)]
async fn only_the_forager_of_an_open_attempt_receives_its_inputs() {
    let backend = MemoryBackend::default();
    let cluster = Cluster::with_store(1, &backend, &LONG_LEASE).await;
    let mut producer = Producer::connect(&cluster, &backend).await;
    submit(&cluster, "{id: g, nodes: {a: {tool: echo, outputs: out}, b: {tool: echo, inputs: {in: a/out}}}}").await;
    let first = producer.assignments(1).await[0];
    producer.succeed(&cluster, first, one_file).await;
    let (attempt, files) = assignment(&mut producer.forager).await;
    assert!(files.is_some_and(|files| files.has_inputs && files.namespace.is_none()));
    let read = |attempt| Extension::InputsRead(InputsRead { attempt, from: 0 });
    producer.forager.send_extension(&read(attempt)).await;
    let page = loop {
        if let Some(Extension::InputsPage(page)) = producer.forager.frame().await.0 {
            break page;
        }
    };
    let (outputs, [path, place]) = (committed(&cluster, first).await, ["out", "in"].map(|it| FilePath::new(it).ok()));
    assert_eq!((page.sources, page.next), (vec![InputSource { producer: "a".into(), outputs, path, place }], None));

    producer.forager.send(Accept { attempts: vec![attempt] }).await;
    producer.forager.send_extension(&read(first)).await;
    assert_quiet(&mut producer.forager).await;
    let mut other = Producer::join(&cluster, &backend, hello("other")).await;
    other.forager.send_extension(&read(attempt)).await;
    assert_quiet(&mut other.forager).await;
}

#[tokio::test(start_paused = true)]
async fn a_download_uses_up_no_timeout_and_its_assignment_is_repeated_only_once_it_is_no_longer_reported() {
    let backend = MemoryBackend::default();
    let cluster = Cluster::with_store(1, &backend, &LONG_LEASE).await;
    let mut producer = Producer::connect(&cluster, &backend).await;
    submit(&cluster, "{id: g, nodes: {a: {tool: echo, outputs: out, timeout: 1s}}}").await;
    let sent = assignment(&mut producer.forager).await;
    producer.report_transfer(sent.0, false, None).await;
    assert_quiet(&mut producer.forager).await;
    assert_eq!(metric(&cluster, 1, "antfarm_transfers{direction=\"download\"}").await, Some(1));
    producer.forager.send_extension(&Extension::Transfers(Transfers::default())).await;
    assert_eq!(assignment(&mut producer.forager).await, sent);
    assert_eq!(metric(&cluster, 1, "antfarm_transfers{direction=\"download\"}").await, Some(0));
}

#[tokio::test(start_paused = true)]
async fn a_download_is_cancelled_with_its_graph() {
    let backend = MemoryBackend::default();
    let cluster = Cluster::with_store(1, &backend, &LONG_LEASE).await;
    let mut producer = Producer::connect(&cluster, &backend).await;
    submit(&cluster, ONE_NODE).await;
    let attempt = producer.assignments(1).await[0];
    producer.report_transfer(attempt, false, Some("connection refused")).await;
    cluster.client().cancel_graph("g", None).await.expect("it runs");
    let is_cancel = |message: &QueenMessage| matches!(message, QueenMessage::Cancel(it) if it.attempt == attempt);
    while !producer.forager.frame().await.1.iter().any(is_cancel) {}
}

#[tokio::test(start_paused = true)]
async fn a_delayed_upload_raises_a_critical_alarm_and_outlasts_its_timeout_and_its_leader() {
    let backend = MemoryBackend::default();
    let mut cluster = Cluster::with_store(3, &backend, &LONG_LEASE).await;
    let mut producer = Producer::connect(&cluster, &backend).await;
    submit(&cluster, "{id: g, nodes: {a: {tool: echo, outputs: out, timeout: 1s, retries: 0}}}").await;
    let attempt = producer.assignments(1).await[0];
    producer.forager.send(Accept { attempts: vec![attempt] }).await;
    producer.report_transfer(attempt, true, Some("connection\x1b[2J refused")).await;
    let (leader, follower) = (cluster.leader().await, cluster.followers().await[0]);
    let alarm = wait_until_raised(&cluster, follower, AlarmName::StoreUnreachable, None).await;
    assert!(alarm.critical && alarm.message.contains("forager f: connection [2J refused"), "{alarm:?}");
    assert_eq!(metric(&cluster, leader, "antfarm_delayed_transfers{direction=\"upload\"}").await, Some(1));
    assert_quiet(&mut producer.forager).await;

    let incarnation = cluster.queen(leader).read(|state| Some(state.forager_named("f")?.incarnation));
    cluster.stop(leader).await;
    sleep(QUIET).await;
    let returning = Hello { incarnation, running: vec![attempt], slots: 8, ..hello("f") };
    let mut producer = Producer::join(&cluster, &backend, returning).await;
    assert_quiet(&mut producer.forager).await;
    assert_eq!(reason(&cluster, "a").await, Reason::Uploading);
    let outputs = producer.upload(attempt, one_file).await;
    let result = FilesResult { attempt, result: JsonText::null(), masked: true, outputs };
    producer.forager.send_extension(&Extension::FilesResult(Box::new(result))).await;
    assert_eq!(wait_for(async || committed(&cluster, attempt).await).await, outputs);
    let attempts = cluster.client().list_attempts("g", "a").await.expect("it exists").attempts;
    assert!(attempts.len() == 1 && attempts[0].is_masked(), "{attempts:?}");
    let leader = cluster.leader().await;
    wait_for(async || (metric(&cluster, leader, "antfarm_output_bytes_total").await == Some(4)).then_some(())).await;
    assert_eq!(metric(&cluster, leader, "antfarm_masked_results_total").await, Some(1));
}

#[tokio::test(start_paused = true)]
async fn the_store_is_first_used_after_the_upgrade_and_then_named_to_connected_foragers() {
    let backend = MemoryBackend::default();
    let mut cluster = Cluster::starting_with_store(&[FeatureLevel::V2], &LONG_LEASE, None, Some(&backend)).await;
    cluster = cluster.with_echo().await;
    cluster.stop(1).await;
    cluster.start(1).await;
    cluster.submit("g").await;
    let mut forager = Forager::connect_at_level(&cluster, 1, ProtocolLevel::V3).await;
    forager.send(hello("f")).await;
    let (attempt, files) = assignment(&mut forager).await;
    forager.send(Accept { attempts: vec![attempt] }).await;
    assert_quiet(&mut forager).await;
    assert_eq!((files, backend.keys()), (None, Vec::new()));
    assert!(cluster.client().store().await.expect("it responds").detail.contains("antfarm cluster upgrade"));
    wait_until_cleared(&cluster, 1).await;

    cluster.client().upgrade().await.expect("the queen supports the level");
    let named = loop {
        if let Some(Extension::ClusterStore(named)) = forager.frame().await.0 {
            break named.marker;
        }
    };
    assert_eq!(cluster.queen(1).read(State::store_marker), Some(named));
}

//! A dataset lives while a bundle lists it or it was recently asked for, under a number that nothing else ever gets.

use std::sync::Arc;

use antfarm_model::{
    CatchUp, ContentDigest, FeatureLevel, GraphNo, NodeNo, Overlap, ProtocolLevel, Span, StoreMarker, WallTime,
};
use antfarm_scheduler::{
    BackupCommand, Command, FilesCommand, GraphSource, Refusal, Reply, RetryAction, ScheduleCommand, StoredBundle,
};

use super::{BUNDLE, MARKER, NAMESPACE, activate, add_forager, pipeline, reload, restore, submit, with_store};
use crate::cluster::Cluster;
use crate::pipeline::Pipeline;
use crate::schedules::{every, on_s};

const DATA: ContentDigest = ContentDigest([3; 32]);
const OTHER: ContentDigest = ContentDigest([4; 32]);
const HOUR: Span = Span::from_secs(3_600);

fn at_level_4() -> Cluster {
    let mut cluster = with_store();
    cluster.apply_one(Command::RaiseFeatureLevel { level: FeatureLevel::V4 }).expect("it is allowed");
    cluster
}

fn keep(cluster: &mut Cluster, digest: ContentDigest) -> GraphNo {
    cluster.apply_one(FilesCommand::KeepDataset { digest, files: 1, bytes: 9 }.into()).expect("the level allows it");
    reload(cluster);
    cluster.state.dataset(&digest).expect("it is recorded").number
}

fn complete(cluster: &mut Cluster, digest: ContentDigest) -> GraphNo {
    let number = keep(cluster, digest);
    cluster.apply_one(FilesCommand::CompleteDataset { digest, number }.into()).expect("it has that number");
    number
}

fn put_bundle(digest: ContentDigest, datasets: &[ContentDigest]) -> Command {
    let source = GraphSource::Inline(Arc::from(*b"archive"));
    FilesCommand::PutBundle { digest, source, datasets: datasets.to_vec() }.into()
}

fn reader(dataset: ContentDigest) -> String {
    format!("{{id: g, nodes: {{a: {{tool: note, inputs: {{rows: 'dataset:{dataset}/big.csv'}}}}}}}}")
}

/// Runs these fields as a revision, because a pipeline's graph needs the first number. The forager has found `marker`.
fn revised(fields: &str, marker: Option<StoreMarker>) -> Pipeline {
    let mut p = pipeline("nodes: {first: {tool: note}}");
    p.fail("first").cluster.apply_one(Command::RaiseFeatureLevel { level: FeatureLevel::V4 }).expect("it is allowed");
    add_forager(&mut p.cluster, "f", ProtocolLevel::V3, marker);
    for digest in [DATA, OTHER] {
        complete(&mut p.cluster, digest);
    }
    p.cluster.apply_one(put_bundle(BUNDLE, &[DATA, OTHER])).expect("they are complete");
    let revise = Command::Retry(Box::new(p.revision_with(fields, false, Some(BUNDLE)).1));
    p.cluster.apply_one(revise).expect("it has finished");
    p.settle();
    p
}

fn is_gone_after(cluster: &mut Cluster, number: GraphNo, span: Span) -> bool {
    reload(cluster);
    cluster.advance_time(span);
    cluster.state.is_graph_gone(number)
}

#[test]
fn an_abandoned_dataset_expires_and_comes_back_under_a_new_number() {
    let cluster = &mut at_level_4();
    let (number, almost) = (keep(cluster, DATA), Span(StoredBundle::KEPT_FOR.0 - 1));
    assert!(!is_gone_after(cluster, number, almost));
    assert_eq!(keep(cluster, DATA), number);
    assert!(!is_gone_after(cluster, number, almost) && is_gone_after(cluster, number, Span(1)));
    assert_eq!(cluster.state.dataset_totals(), (0, 0));

    assert!(keep(cluster, DATA) > number && cluster.state.is_graph_gone(number));
    let late = FilesCommand::CompleteDataset { digest: DATA, number };
    assert_eq!(cluster.apply_one(late.into()), Err(Refusal::UnknownDataset(DATA)), "those objects may be deleted");
}

#[test]
fn a_bundle_lists_only_complete_datasets_and_a_node_takes_only_listed_ones() {
    let cluster = &mut at_level_4();
    complete(cluster, OTHER);
    keep(cluster, DATA);
    assert_eq!(cluster.apply_one(put_bundle(BUNDLE, &[OTHER, DATA])), Err(Refusal::UnknownDataset(DATA)));
    complete(cluster, DATA);
    cluster.apply_one(put_bundle(BUNDLE, &[OTHER, OTHER])).expect("it is complete");
    let nested =
        format!("{{id: g, nodes: {{a: {{graph: {{nodes: {{b: {{tool: note, inputs: 'dataset:{DATA}'}}}}}}}}}}}}");
    for text in [reader(DATA), nested, "{id: g, nodes: {a: {tool: note, inputs: ./big.csv}}}".to_owned()] {
        assert_eq!(cluster.apply_one(submit(&text, Some(BUNDLE))), Err(Refusal::UnlistedDataset("a".into())), "{text}");
    }
    let name = |digest| format!(".dataset-{digest}");
    let Ok(Reply::Submitted { graph, .. }) = cluster.apply_one(submit(&reader(OTHER), Some(BUNDLE))) else { panic!() };
    let shape = cluster.state.graph(graph).expect("it was submitted").shape();
    assert_eq!([DATA, OTHER].map(|it| cluster.state.named_dataset(shape, &name(it)).is_some()), [false, true]);
}

#[test]
fn a_dataset_stays_until_its_last_graph_and_schedule_are_gone() {
    let cluster = &mut at_level_4();
    let number = complete(cluster, DATA);
    let schedule = Command::define_schedule(every(10, Overlap::Allow, CatchUp::All), Some(OTHER));
    let commands =
        vec![put_bundle(BUNDLE, &[DATA]), put_bundle(OTHER, &[DATA]), schedule, submit(&reader(DATA), Some(BUNDLE))];
    assert!(cluster.apply(commands).iter().all(Result::is_ok));
    assert!(!is_gone_after(cluster, number, HOUR));
    let graph = GraphNo(number.0 + 1);
    cluster.apply(vec![Command::Cancel { graph, cleanup: None }, Command::RemoveGraph { graph, dedupe_window: HOUR }]);
    assert!(cluster.state.is_graph_gone(graph) && !is_gone_after(cluster, number, HOUR));
    cluster.apply_one(on_s(ScheduleCommand::Delete)).expect("it exists");
    assert!(cluster.state.is_graph_gone(number));
}

#[test]
fn a_backup_pins_the_datasets_of_open_graphs_and_of_schedules() {
    let cluster = &mut at_level_4();
    let numbers = [DATA, OTHER, ContentDigest([5; 32])].map(|digest| complete(cluster, digest));
    let schedule = Command::define_schedule(every(10, Overlap::Allow, CatchUp::All), Some(OTHER));
    cluster.apply(vec![
        put_bundle(BUNDLE, &[DATA]),
        put_bundle(OTHER, &[OTHER]),
        schedule,
        submit(&reader(DATA), Some(BUNDLE)),
    ]);
    cluster.apply_one(Command::Backup(BackupCommand::Begin { taken_at: WallTime(1) })).expect("the level allows it");
    reload(cluster);
    assert_eq!(numbers.map(|number| cluster.state.backups().pins(number)), [true, true, false]);
}

#[test]
fn a_restored_cluster_reads_a_dataset_in_place_until_it_is_sent_again() {
    let cluster = &mut at_level_4();
    let number = complete(cluster, DATA);
    cluster.apply(vec![put_bundle(BUNDLE, &[DATA]), submit(&reader(DATA), Some(BUNDLE))]);
    restore(cluster);
    let own = activate(cluster);
    let read_from = |cluster: &Cluster| {
        let graph = cluster.state.graph(GraphNo(number.0 + 1)).expect("it is restored");
        cluster
            .state
            .dataset_input(graph.shape(), graph.shape().options(NodeNo(0)).datasets[0].clone())
            .outputs
            .map(|it| (it.key.namespace, it.key.graph))
    };
    assert_eq!(keep(cluster, DATA), number);
    assert_eq!(read_from(cluster), Some((NAMESPACE, number)));
    complete(cluster, DATA);
    assert_eq!(read_from(cluster), Some((own, number)));
}

#[test]
fn a_revision_repeats_only_the_nodes_whose_datasets_have_changed() {
    let fields = |second| {
        format!(
            "nodes: {{a: {{tool: note, inputs: 'dataset:{DATA}'}}, b: {{tool: note, inputs: 'dataset:{second}'}},
                last: {{tool: note, after: a}}}}"
        )
    };
    let p = &mut revised(&fields(DATA), Some(MARKER));
    p.succeed("a", "0").succeed("b", "0").fail("last");
    for (second, expected) in [(DATA, [true, true, false]), (OTHER, [true, false, false])] {
        let steps = p.revision_with(&fields(second), false, Some(BUNDLE)).0.steps;
        let kept: Vec<_> = steps.iter().map(|step| matches!(step.action, RetryAction::Keep { .. })).collect();
        assert_eq!(kept, expected);
    }
}

#[test]
fn a_node_with_a_dataset_waits_for_a_forager_with_the_store() {
    let p = &mut revised(&format!("nodes: {{a: {{tool: note, inputs: 'dataset:{DATA}'}}}}"), None);
    assert_eq!(p.running(), [""; 0]);
    add_forager(&mut p.cluster, "f", ProtocolLevel::V3, Some(MARKER));
    p.settle();
    assert_eq!(p.running(), ["a"]);
}

#[test]
fn datasets_need_feature_level_4() {
    let keep = Command::from(FilesCommand::KeepDataset { digest: DATA, files: 1, bytes: 9 });
    for command in [keep, put_bundle(BUNDLE, &[DATA]), submit(&reader(DATA), None)] {
        let refusal = Refusal::UpgradeRequired { needed: FeatureLevel::V4, current: FeatureLevel::V3 };
        assert_eq!(with_store().apply_one(command), Err(refusal));
    }
}

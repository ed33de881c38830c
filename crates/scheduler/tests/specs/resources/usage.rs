//! What an attempt used is recorded once, with the attempt and with its tool.

use antfarm_model::{FeatureLevel, ForagerNo, ResourceUsage};
use antfarm_scheduler::{Command, LoadError, Observed, Refusal, ResourceCommand, Retry, State, UsageTotals};

use super::{F, cluster, tool_requesting};

const USAGE: ResourceUsage = ResourceUsage { cpu_ms: 700, run_ms: 1_000, peak_memory_bytes: 5, out_of_memory: true };

#[test]
fn usage_counts_once_and_survives_a_retry_a_snapshot_and_the_archive() {
    let mut cluster = cluster(&["cpus=4, memory=8GiB", "cpus=1"]);
    cluster.apply_one(tool_requesting("work", "cpus=2, memory=1GiB")).expect("the level is 3");
    cluster.submit("{id: g, nodes: {a: {tool: work, retries: 0}}}").expect("it is valid");
    cluster.placed();
    let attempt = cluster.open(F)[0];
    let report = |forager, usage: ResourceUsage| {
        ResourceCommand::ReportUsage { forager, usages: vec![(attempt, usage.into())] }.into()
    };
    cluster.apply(vec![report(ForagerNo(1), ResourceUsage::default()), report(F, USAGE)]);
    cluster.fail(F, attempt).expect("it is open");
    cluster.fail_over();
    let graph = attempt.instance.graph;
    let retry = Command::from(Retry { graph, run: 1, from: None, repeat_irrevocable: false });
    cluster.apply(vec![retry, report(F, USAGE)]);
    cluster.run_all("1");

    let totals = UsageTotals {
        attempts: 1,
        cpu_ms: 700,
        run_ms: 1_000,
        requested_cpu_us: 2_000_000,
        peak_memory_bytes: 5,
        requested_memory_bytes: 1 << 30,
        out_of_memory: 1,
    };
    assert_eq!(cluster.state.usage_of_tool("work"), Some(&totals));
    let excerpt = cluster.state.excerpt(graph).expect("it exists");
    let archived = State::load(excerpt.records().map(Ok::<_, LoadError>)).expect("it loads");
    let (_, instance) = archived.instance(attempt.instance).expect("it exists");
    assert_eq!(instance.closed.iter().map(|it| instance.usage(it.fence)).collect::<Vec<_>>(), [Some(USAGE), None]);
    assert_eq!(archived.request_of(attempt.instance), "cpus=2, memory=1GiB".parse().ok());
}

#[test]
fn details_need_feature_level_4_and_survive_a_snapshot_and_the_archive_unless_they_are_too_long() {
    for fields in ["array: {count: 2}", "for_each: [1, 2]"] {
        let mut cluster = cluster(&["cpus=1"]);
        cluster.submit(&format!("{{id: g, nodes: {{a: {{tool: work, {fields}}}}}}}")).expect("it is valid");
        cluster.placed();
        let attempts = cluster.open(F);
        let details = [r#"{"signal":9}"#.to_owned(), " ".repeat(Observed::MAX_DETAILS_BYTES + 1)];
        let observed = details.map(|json| Observed { usage: USAGE, details: Some(json.into()) });
        let usages = attempts.iter().copied().zip(observed.clone()).collect();
        let report = Command::from(ResourceCommand::ReportUsage { forager: F, usages });
        let refusal = Refusal::UpgradeRequired { needed: FeatureLevel::V4, current: FeatureLevel::V3 };
        assert_eq!(cluster.apply_one(report.clone()), Err(refusal));
        cluster.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V4 }]);
        cluster.apply_one(report).expect("the level is 4");
        cluster.fail_over();
        cluster.run_all("1");
        let excerpt = cluster.state.excerpt(attempts[0].instance.graph).expect("it exists");
        let archived = State::load(excerpt.records().map(Ok::<_, LoadError>)).expect("it loads");
        let kept: Vec<_> = attempts.iter().map(|id| archived.instance(id.instance)?.1.observed(id.fence)).collect();
        assert_eq!(kept, [Some(&observed[0]), Some(&USAGE.into())], "{fields}");
    }
}

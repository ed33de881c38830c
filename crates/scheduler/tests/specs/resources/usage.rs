//! What an attempt used is recorded once, with the attempt and with its tool.

use antfarm_model::{ForagerNo, ResourceUsage};
use antfarm_scheduler::{Command, LoadError, ResourceCommand, Retry, State, UsageTotals};

use super::{F, cluster, tool_requesting};

const USAGE: ResourceUsage = ResourceUsage { cpu_ms: 700, run_ms: 1_000, peak_memory_bytes: 5, out_of_memory: true };

#[test]
fn usage_counts_once_and_survives_a_retry_a_snapshot_and_the_archive() {
    let mut cluster = cluster(&["cpus=4, memory=8GiB", "cpus=1"]);
    cluster.apply_one(tool_requesting("work", "cpus=2, memory=1GiB")).expect("the level is 3");
    cluster.submit("{id: g, nodes: {a: {tool: work, retries: 0}}}").expect("it is valid");
    cluster.placed();
    let attempt = cluster.open(F)[0];
    let report = |forager, usage| ResourceCommand::ReportUsage { forager, usages: vec![(attempt, usage)] }.into();
    cluster.apply(vec![report(ForagerNo(1), ResourceUsage::default()), report(F, USAGE)]);
    cluster.fail(F, attempt).expect("it is open");
    cluster.fail_over();
    let graph = attempt.instance.graph;
    let retry = Command::RetryGraph(Retry { graph, run: 1, from: None, repeat_irrevocable: false });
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

//! Metric names stay stable, the files in `deploy/monitoring` use only metrics that a queen exports, and JSON logs are
//! valid.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command as Process;

use antfarm_testkit::{Cluster, Command, Ports, Scratch, wait_until};
use anyhow::ensure;
use serde_json::{Value, json};

use crate::support::fixtures::{GRAPH_TIMEOUT, SHORT_TIMEOUT, array};

/// The metric types and series that users rely on, recorded from a leader. None of them may disappear.
const SERIES: &str = include_str!("monitoring/series.txt");

/// Metrics that can be absent on a healthy cluster without TLS. Other tests cover the counters in this list.
const OPTIONAL_METRICS: [&str; 17] = [
    "antfarm_backup_age_seconds",
    "antfarm_certificate_expiry_seconds",
    "antfarm_drill_last_pass_age_seconds",
    "antfarm_elections_total",
    "antfarm_notifications_pending",
    "antfarm_reissues_total",
    "antfarm_rejects_total",
    "antfarm_schedule_failures_in_a_row",
    "antfarm_schedule_last_success_seconds",
    "antfarm_schedule_late",
    "antfarm_secret_foragers",
    "antfarm_stale_messages_total",
    "antfarm_tool_cpu_seconds_total",
    "antfarm_tool_out_of_memory_total",
    "antfarm_tool_peak_memory_bytes",
    "antfarm_tool_requested_cpu_seconds_total",
    "antfarm_tool_requested_memory_bytes",
];

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn read(path: &str) -> String {
    std::fs::read_to_string(repository().join(path)).expect("it is in the repository")
}

fn metric_names(text: &str) -> BTreeSet<&str> {
    text.split(|one: char| !one.is_ascii_alphanumeric() && one != '_')
        .filter(|word| word.starts_with("antfarm_"))
        .collect()
}

/// Runs a graph on a new cluster, and returns the leader's metrics page.
fn scrape() -> String {
    let cluster = Cluster::start();
    cluster.submit(&array("counted", "noop", 4, &json!({})));
    cluster.wait_for_success("counted", GRAPH_TIMEOUT);
    wait_until("the result to be counted and the disk to be measured", SHORT_TIMEOUT, || {
        let page = cluster.leader().http().get("/metrics")?.body;
        let late = ["antfarm_results_total", "antfarm_disk_free_bytes", "antfarm_state_limit_bytes"];
        ensure!(late.iter().all(|name| page.contains(name)), "{page}");
        Ok(page)
    })
}

#[test]
fn metric_series_are_stable_and_match_the_alert_rules_the_dashboard_and_the_docs() {
    let page = scrape();
    let series =
        page.lines().map(|line| if line.starts_with('#') { line } else { line.split(' ').next().unwrap_or(line) });
    let series: BTreeSet<&str> = series.collect();
    let is_optional = |line: &str| OPTIONAL_METRICS.iter().any(|name| line.contains(name) && !page.contains(name));
    let lost: Vec<_> = SERIES.lines().filter(|line| !series.contains(line) && !is_optional(line)).collect();
    assert!(lost.is_empty(), "{lost:?} are not in\n{page}");
    let buckets = |line: &&str| SERIES.contains(line.split_inclusive("_bucket{").next().unwrap_or(line));
    let added: Vec<_> = series.iter().copied().filter(|line| line.contains("_bucket{")).filter(buckets).collect();
    assert_eq!(added.len(), SERIES.matches("_bucket{").count(), "a histogram has new buckets");

    let served: BTreeSet<&str> = metric_names(&page).into_iter().chain(OPTIONAL_METRICS).collect();
    for path in ["deploy/monitoring/alerts.yml", "deploy/monitoring/dashboard.json", "docs/monitoring.md"] {
        let text = read(path);
        let named = metric_names(&text);
        assert!(
            named.len() > 10 && named.is_subset(&served),
            "{path}: {:?}",
            named.difference(&served).collect::<Vec<_>>()
        );
    }
    let manual = read("docs/monitoring.md");
    for name in page.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split(' ').next()) {
        assert!(manual.contains(&format!("`{name}`")), "docs/monitoring.md lacks {name}");
    }

    let (rules, runbook) = (read("deploy/monitoring/alerts.yml"), read("docs/operations.md").to_lowercase());
    let links: Vec<_> =
        rules.lines().filter_map(|line| line.split_once("docs/operations.md#")?.1.strip_suffix('"')).collect();
    assert_eq!(links.len(), rules.matches("- alert:").count(), "every rule links to the runbook");
    let alarms = series.iter().filter_map(|line| line.strip_prefix("antfarm_alarm{name=\"")?.strip_suffix("\"}"));
    for entry in alarms.chain(links.into_iter().filter(|link| *link != "{{ $labels.name }}")) {
        assert!(runbook.contains(&format!("\n### {entry}\n")), "docs/operations.md has no entry for {entry}");
    }
}

#[test]
#[ignore = "needs promtool"]
fn promtool_accepts_the_metrics_the_alert_rules_and_the_dashboard_queries() {
    let scratch = Scratch::new();
    scratch.write("metrics", &scrape());
    for name in ["alerts.yml", "alerts.test.yml", "prometheus.yml"] {
        scratch.write(name, &read(&format!("deploy/monitoring/{name}")));
    }
    scratch.write("antfarm-token", "secret");
    scratch.write("antfarm-ca.pem", "");
    let dashboard: Value = read("deploy/monitoring/dashboard.json").parse().expect("it is JSON");
    let panels = dashboard["panels"].as_array().expect("a list").iter();
    let queries =
        panels.filter_map(|panel| panel["targets"].as_array()).flatten().enumerate().map(|(number, target)| {
            let query = target["expr"].as_str().expect("a query").replace("$__rate_interval", "1m");
            json!({"record": format!("panel:{number}"), "expr": query})
        });
    let rules = json!({"groups": [{"name": "dashboard", "rules": queries.collect::<Vec<_>>()}]});
    scratch.write("dashboard.yml", &rules.to_string());
    let checks = "promtool check metrics < metrics; promtool check config prometheus.yml; \
                  promtool check rules dashboard.yml; promtool test rules alerts.test.yml";
    let ran = Process::new("sh").args(["-exc", checks]).current_dir(scratch.folder()).output().expect("sh runs");
    assert!(ran.status.success(), "{}{}", String::from_utf8_lossy(&ran.stdout), String::from_utf8_lossy(&ran.stderr));
}

fn records(log: &str) -> Vec<Value> {
    let record = |line: &str| {
        let record: Value = line.parse().unwrap_or_else(|error| panic!("{line:?} is not JSON: {error}"));
        assert!(["timestamp", "level", "target"].iter().all(|key| record[key].is_string()), "{line}");
        record
    };
    log.lines().map(record).collect()
}

#[test]
fn a_forager_passes_the_json_log_format_to_its_keeper() {
    let (scratch, ports) = (Scratch::new(), Ports::take());
    let config =
        format!("name = 'f'\nqueens = ['http://{}']\ndata_dir = 'data'\n[tools.t]\ncommand = ['true']", ports.http(1));
    scratch.write("forager.toml", &config);
    let arguments = ["forager", "run", "--config", "forager.toml", "--log-format", "json"];
    let forager = Command::antfarm(arguments).in_folder(scratch.folder()).env("RUST_LOG", "info").start();
    wait_until("the forager to start", SHORT_TIMEOUT, || {
        ensure!(forager.stderr().contains("forager started"), "{}", forager.stderr());
        Ok(())
    });
    let keeper = wait_until("the keeper to log", SHORT_TIMEOUT, || {
        let log = std::fs::read_to_string(scratch.path("data/keeper/log"))?;
        ensure!(log.ends_with('\n'), "{log}");
        Ok(log)
    });
    forager.interrupt();
    let forager = records(&forager.finish().exits(0).stderr);
    assert!(forager.iter().any(|record| record["fields"]["message"] == "forager started"), "{forager:?}");
    assert!(!records(&keeper).is_empty());
}

#[test]
fn a_fatal_error_is_logged_as_one_json_record_at_any_log_level() {
    let scratch = Scratch::new();
    scratch.write("queen.toml", "\"\u{202e}\nid = ");
    let queen = Command::antfarm(["queen", "run", "--config", "queen.toml"]).in_folder(scratch.folder());
    let log = queen.env("ANTFARM_LOG_FORMAT", "json").env("RUST_LOG", "off").run().exits(2).stderr;
    let [record] = &records(&log)[..] else { panic!("expected one record: {log}") };
    assert!(record["level"] == "ERROR" && log.contains("queen.toml") && !log.contains('\u{202e}'), "{log}");
}

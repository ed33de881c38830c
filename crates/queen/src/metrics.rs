//! The Prometheus metrics of one queen.
//!
//! Only the leader counts assignments and results, so a sum over all queens counts each once. Counters are kept here;
//! `gauges.rs` reads the other metrics at each scrape.

mod drills;
mod files;
mod forager_requests;
mod gauges;
mod notifications;
mod page;
pub(crate) mod ready_age;
mod resources;
mod schedules;
mod workers;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use antfarm_model::{CostClass, Epoch, Series, WallTime};
use antfarm_replication::ElectionCause;
use antfarm_replication::health::Flaw;
use antfarm_scheduler::{Ending, InstanceState, RejectReason, RunOutcome, RunRecord, SkipReason};
use antfarm_store::{Operation, Store, Usage};
use axum::http::StatusCode;
use prometheus::core::Collector;
use prometheus::{Histogram, HistogramOpts, HistogramVec, IntCounter, IntCounterVec, Opts, Registry};

use forager_requests::ForagerRequests;
use page::Page;

use crate::convert::ToApi;
use crate::shared::Shared;

/// The epoch before any election, in which no queen leads.
const NOT_LEADING: Epoch = Epoch(0);

/// The upper bounds of the latency histograms' buckets, in seconds. Do not change them: stored time series depend on
/// them.
const LATENCY_BUCKETS: [f64; 14] =
    [0.000_25, 0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 10.0];

/// The same for requests to the object store.
const STORE_BUCKETS: [f64; 6] = [0.01, 0.05, 0.25, 1.0, 5.0, 30.0];

/// A cheap handle to the counters of one queen.
#[derive(Debug, Clone, Default)]
pub(crate) struct Metrics(Arc<Counters>);

#[derive(Debug)]
struct Counters {
    /// The epoch in which this queen is leader, or 0.
    leader_epoch: AtomicU64,
    /// The total of the `assignments` counters over all cost classes.
    assigned: AtomicU64,
    leader_changes: IntCounter,
    elections: IntCounterVec,
    assignments: IntCounterVec,
    results: IntCounterVec,
    masked_results: IntCounter,
    rejects: IntCounterVec,
    reissues: IntCounterVec,
    stale_messages: IntCounterVec,
    http_errors: IntCounterVec,
    repeated_requests: IntCounter,
    evicted_connections: IntCounter,
    leader_connections: IntCounter,
    schedule_runs: IntCounterVec,
    verdicts: IntCounterVec,
    children: IntCounter,
    revisions: IntCounter,
    outgrown: IntCounter,
    tolerated: IntCounter,
    output_bytes: IntCounter,
    kept_bytes: IntCounter,
    moved_bytes: IntCounter,
    deleted_objects: IntCounter,
    deleted_bytes: IntCounter,
    archived: IntCounterVec,
    backup_failures: IntCounter,
    store_errors: IntCounterVec,
    store_requests: HistogramVec,
    forager_requests: ForagerRequests,
    assign_latency: Histogram,
    commit_latency: Histogram,
    registry: Registry,
}

impl Default for Counters {
    fn default() -> Self {
        let registry = Registry::new();
        let counter = |name, help| register(&registry, IntCounter::new(name, help));
        let by_label = |name, label, help| register(&registry, IntCounterVec::new(Opts::new(name, help), &[label]));
        let latency = |name, help| {
            register(&registry, Histogram::with_opts(HistogramOpts::new(name, help).buckets(LATENCY_BUCKETS.into())))
        };
        let http_errors = by_label("antfarm_http_errors_total", "status", "HTTP error responses, except from /readyz.");
        // Initialize each series to zero, or Prometheus would miss its first increase.
        for kind in antfarm_api::ProblemType::ALL {
            http_errors.with_label_values(&[kind.status().to_string()]).reset();
        }
        let archived = by_label("antfarm_archived_total", "kind", "Graphs and changes that this queen archived.");
        for series in Series::ALL {
            archived.with_label_values(&[series.as_str()]).reset();
        }
        let schedule_runs = by_label("antfarm_schedule_runs_total", "outcome", "Runs of schedules.");
        for outcome in SkipReason::ALL.map(SkipReason::as_str).into_iter().chain(["started", "refused"]) {
            schedule_runs.with_label_values(&[outcome]).reset();
        }
        let verdicts = by_label("antfarm_condition_verdicts_total", "verdict", "Evaluated conditions.");
        for verdict in ["true", "false", "error"] {
            verdicts.with_label_values(&[verdict]).reset();
        }
        let store_errors = by_label("antfarm_store_errors_total", "operation", "Failed requests to the object store.");
        let options = HistogramOpts::new("antfarm_store_request_seconds", "Duration of requests to the object store.");
        let store_requests =
            register(&registry, HistogramVec::new(options.buckets(STORE_BUCKETS.into()), &["operation"]));
        for operation in Operation::ALL.map(Operation::as_str) {
            store_errors.with_label_values(&[operation]).reset();
            store_requests.with_label_values(&[operation]);
        }
        Self {
            store_errors,
            store_requests,
            forager_requests: ForagerRequests::new(&registry),
            leader_epoch: AtomicU64::new(NOT_LEADING.0),
            assigned: AtomicU64::new(0),
            leader_changes: counter("antfarm_leader_changes_total", "Times this queen became leader."),
            elections: by_label("antfarm_elections_total", "cause", "Elections that this queen won."),
            assignments: by_label("antfarm_assignments_total", "class", "Attempts assigned to foragers."),
            results: by_label("antfarm_results_total", "outcome", "Instances that finished or need a decision."),
            masked_results: counter("antfarm_masked_results_total", "Reported results that masking a secret changed."),
            rejects: by_label("antfarm_rejects_total", "reason", "Attempts rejected by foragers."),
            reissues: by_label("antfarm_reissues_total", "cause", "Instances reissued as a new attempt."),
            stale_messages: by_label("antfarm_stale_messages_total", "type", "Stale forager messages ignored."),
            http_errors,
            repeated_requests: counter(
                "antfarm_repeated_requests_total",
                "Copies of requests that got an earlier answer.",
            ),
            evicted_connections: counter("antfarm_evicted_connections_total", "Slow connections closed to make room."),
            leader_connections: counter("antfarm_leader_connections_total", "Connections opened to forward requests."),
            schedule_runs,
            archived,
            verdicts,
            children: counter("antfarm_sub_graphs_started_total", "Sub-graphs that started."),
            revisions: counter("antfarm_graph_revisions_total", "Finished graphs that continued with a new document."),
            outgrown: counter(
                "antfarm_graphs_outgrown_total",
                "Graphs that failed because they exceed the state limit.",
            ),
            tolerated: counter("antfarm_tolerated_failures_total", "Optional instances that failed or expired."),
            output_bytes: counter("antfarm_output_bytes_total", "Size of the committed output files, in bytes."),
            kept_bytes: counter("antfarm_kept_file_bytes_total", "Size of the files that failed attempts kept."),
            moved_bytes: counter(
                "antfarm_moved_input_bytes_total",
                "Size of the inputs that attempts got without a copy.",
            ),
            deleted_objects: counter("antfarm_store_deleted_objects_total", "Objects deleted from the store."),
            deleted_bytes: counter("antfarm_store_deleted_bytes_total", "Size of the deleted objects, in bytes."),
            backup_failures: counter("antfarm_backup_failures_total", "Failed tries to take or delete a backup."),
            assign_latency: latency(
                "antfarm_assign_latency_seconds",
                "Time from an instance becoming ready to its assignment being sent.",
            ),
            commit_latency: latency(
                "antfarm_commit_latency_seconds",
                "Time from proposing a log entry to applying it.",
            ),
            registry,
        }
    }
}

fn register<C: Collector + Clone + 'static>(registry: &Registry, collector: prometheus::Result<C>) -> C {
    let collector = collector.expect("metric names and buckets are valid");
    registry.register(Box::new(collector.clone())).expect("metric names are unique");
    collector
}

impl Metrics {
    /// Counts a leadership that this queen started, and the cause of its election.
    pub(crate) fn elected(&self, cause: ElectionCause) {
        self.0.leader_changes.inc();
        self.0.elections.with_label_values(&[cause.as_str()]).inc();
    }

    /// Records that this queen became leader or stepped down.
    pub(crate) fn set_leader_epoch(&self, epoch: Option<Epoch>) {
        self.0.leader_epoch.store(epoch.unwrap_or(NOT_LEADING).0, Ordering::Relaxed);
    }

    /// Whether this queen is leader in `epoch`. The epoch is compared because the replica can move to a later term
    /// before the leader task notices.
    fn leads(&self, epoch: Epoch) -> bool {
        epoch != NOT_LEADING && self.0.leader_epoch.load(Ordering::Relaxed) == epoch.0
    }

    /// Whether the leader task is currently acting as leader.
    pub(crate) fn is_leading(&self) -> bool {
        self.0.leader_epoch.load(Ordering::Relaxed) != NOT_LEADING.0
    }

    /// The number of attempts that this queen has assigned.
    pub(crate) fn assignments(&self) -> u64 {
        self.0.assigned.load(Ordering::Relaxed)
    }

    /// Counts new attempts.
    pub(crate) fn assigned(&self, class: CostClass, number: u64) {
        self.0.assigned.fetch_add(number, Ordering::Relaxed);
        self.0.assignments.with_label_values(&[class.as_str()]).inc_by(number);
    }

    /// Counts instances that succeeded, failed, expired, were cancelled or reached `needs_decision`.
    pub(crate) fn ended(&self, state: InstanceState, number: u64) {
        self.0.results.with_label_values(&[state.as_str()]).inc_by(number);
    }

    /// Counts a committed verdict on a condition. `None` is an error.
    pub(crate) fn verdict(&self, verdict: Option<bool>) {
        self.0.verdicts.with_label_values(&[verdict.map_or("error", |it| if it { "true" } else { "false" })]).inc();
    }

    pub(crate) fn graph_outgrown(&self) {
        self.0.outgrown.inc();
    }

    pub(crate) fn revised(&self) {
        self.0.revisions.inc();
    }

    pub(crate) fn child_started(&self) {
        self.0.children.inc();
    }

    /// Counts instances of optional nodes that failed or expired.
    pub(crate) fn tolerated(&self, number: u64) {
        self.0.tolerated.inc_by(number);
    }

    /// Counts a result in which a forager masked a secret.
    pub(crate) fn masked_result(&self) {
        self.0.masked_results.inc();
    }

    /// Counts the runs of a schedule that were started, skipped or refused.
    pub(crate) fn schedule_runs(&self, runs: &RunRecord) {
        let outcome = match &runs.outcome {
            RunOutcome::Started { .. } => "started",
            RunOutcome::Skipped(reason) => reason.as_str(),
            RunOutcome::Failed(_) => "refused",
        };
        self.0.schedule_runs.with_label_values(&[outcome]).inc_by(runs.times.count);
    }

    /// Counts the files that a result committed.
    pub(crate) fn outputs_committed(&self, bytes: u64) {
        self.0.output_bytes.inc_by(bytes);
    }

    pub(crate) fn forager_requests(&self) -> &ForagerRequests {
        &self.0.forager_requests
    }

    /// Counts and times each try of the store's requests.
    pub(crate) fn observe_store(&self, store: Store) -> Store {
        let counters = Arc::clone(&self.0);
        store.observed(move |operation, took, has_succeeded| {
            let labels = [operation.as_str()];
            counters.store_requests.with_label_values(&labels).observe(took.as_secs_f64());
            counters.store_errors.with_label_values(&labels).inc_by(u64::from(!has_succeeded));
        })
    }

    pub(crate) fn files_kept(&self, bytes: u64) {
        self.0.kept_bytes.inc_by(bytes);
    }

    pub(crate) fn inputs_moved(&self, bytes: u64) {
        self.0.moved_bytes.inc_by(bytes);
    }

    /// Counts objects that this queen deleted from the store.
    pub(crate) fn store_deleted(&self, usage: Usage) {
        self.0.deleted_objects.inc_by(usage.objects);
        self.0.deleted_bytes.inc_by(usage.bytes);
    }

    pub(crate) fn archived(&self, series: Series, count: usize) {
        self.0.archived.with_label_values(&[series.as_str()]).inc_by(count as u64);
    }

    pub(crate) fn connection_evicted(&self) {
        self.0.evicted_connections.inc();
    }

    pub(crate) fn leader_connection_opened(&self) {
        self.0.leader_connections.inc();
    }

    pub(crate) fn backup_failed(&self) {
        self.0.backup_failures.inc();
    }

    /// Counts attempts that a forager rejected.
    pub(crate) fn rejected(&self, reason: RejectReason, number: u64) {
        self.0.rejects.with_label_values(&[reason.as_str()]).inc_by(number);
    }

    /// Counts an instance that was reassigned after its previous attempt ended with `ending`.
    pub(crate) fn reissued_after(&self, ending: Ending) {
        self.0.reissues.with_label_values(&[ending.to_api().as_str()]).inc();
    }

    /// Counts an instance that was reassigned while its attempt on an unresponsive forager was still open.
    pub(crate) fn reissued_from_suspect(&self) {
        self.0.reissues.with_label_values(&["suspect"]).inc();
    }

    /// Counts an ignored message from a former leadership, incarnation or attempt. `kind` is the message's `type`.
    pub(crate) fn stale_message(&self, kind: &'static str) {
        self.0.stale_messages.with_label_values(&[kind]).inc();
    }

    /// Records the time from an instance becoming ready to its assignment being sent.
    pub(crate) fn assign_latency(&self, latency: Duration) {
        self.0.assign_latency.observe(latency.as_secs_f64());
    }

    /// Records the time from proposing an entry to applying it.
    pub(crate) fn commit_latency(&self, latency: Duration) {
        self.0.commit_latency.observe(latency.as_secs_f64());
    }

    /// Counts a repeated request that was answered with its stored response.
    pub(crate) fn request_repeated(&self) {
        self.0.repeated_requests.inc();
    }

    /// Counts a response if its status is 400 or above.
    pub(crate) fn responded(&self, status: StatusCode) {
        if status.is_client_error() || status.is_server_error() {
            self.0.http_errors.with_label_values(&[status.as_str()]).inc();
        }
    }

    /// All metrics in the Prometheus text format.
    pub(crate) fn render(&self, shared: &Shared, state_bytes: usize) -> String {
        let status = shared.replica.status();
        let epoch = shared.replica.read(|state| state.epoch(status.term));
        // A stuck leader task never records that it stepped down, and a hung disk keeps the term from rising.
        let leads = self.leads(epoch) && shared.is_presumed_leader();
        let mut page = Page::new(&self.0.registry);
        let help = "1 if a quorum confirmed this queen as leader, otherwise 0.";
        page.gauge("antfarm_is_leader", help, u64::from(leads));
        page.gauge("antfarm_state_bytes", "Memory used by the replicated state, in bytes.", state_bytes);
        gauges::add(&mut page, shared, &status);
        let help = "Time without a message from the leader after which this queen reports it as failed.";
        page.gauge("antfarm_leader_silence_limit_seconds", help, shared.replica.silence_limit());
        let health = shared.replica.health().assessment().members.remove(&status.member).unwrap_or_default();
        let flaws = Flaw::ALL.map(|flaw| (flaw.as_str(), u64::from(health.flaws.contains(&flaw))));
        page.gauges("antfarm_queen_flaws", "1 for each flaw that makes this queen less fit to lead.", "flaw", flaws);
        files::add(&mut page, shared);
        shared.replica.read(|state| schedules::add(&mut page, state, WallTime(shared.env.wall_ms())));
        shared.replica.read(|state| notifications::add(&mut page, state, &shared.notifier));
        shared.replica.read(|state| drills::add(&mut page, state, WallTime(shared.env.wall_ms())));
        shared.replica.read(|state| resources::add(&mut page, state));
        let full_disks = if leads { shared.sessions.presence.full_disks().len() } else { 0 };
        page.gauge("antfarm_foragers_disk_full", "Foragers that take no work for lack of disk space.", full_disks);
        workers::add(&mut page, &shared.sessions.presence.announcements(|_| leads));
        page.encode(epoch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_queen_is_shown_as_leader_only_in_the_epoch_that_it_leads() {
        let metrics = Metrics::default();
        assert!(!metrics.leads(Epoch(0)), "it waits for the others, or to be added");
        assert!(!metrics.leads(Epoch(8)));
        metrics.set_leader_epoch(Some(Epoch(8)));
        assert!(metrics.leads(Epoch(8)));
        assert!(!metrics.leads(Epoch(9)), "the replica has moved to a later term");
        metrics.set_leader_epoch(None);
        assert!(!metrics.leads(Epoch(8)));
    }

    #[test]
    fn counters_and_histogram_buckets_keep_the_format_of_the_first_release() {
        let metrics = Metrics::default();
        metrics.elected(ElectionCause::Silence);
        metrics.assigned(CostClass::Io, 2);
        metrics.ended(InstanceState::Failed, 3);
        metrics.rejected(RejectReason::NoSlot, 4);
        metrics.reissued_after(Ending::Lost);
        metrics.stale_message("result");
        for millis in [1, 250, 20_000] {
            metrics.commit_latency(Duration::from_millis(millis));
        }
        let text = Page::new(&metrics.0.registry).encode(Epoch(u64::MAX - 1));
        for lines in [
            "elections_total counter\nantfarm_elections_total{cause=\"silence\"} 1\n",
            "assignments_total counter\nantfarm_assignments_total{class=\"io\"} 2\n",
            "results_total counter\nantfarm_results_total{outcome=\"failed\"} 3\n",
            "rejects_total counter\nantfarm_rejects_total{reason=\"no_slot\"} 4\n",
            "reissues_total counter\nantfarm_reissues_total{cause=\"lost\"} 1\n",
            "stale_messages_total counter\nantfarm_stale_messages_total{type=\"result\"} 1\n",
            "commit_latency_seconds_bucket{le=\"0.0005\"} 0\n",
            "commit_latency_seconds_bucket{le=\"0.001\"} 1\n",
            "commit_latency_seconds_bucket{le=\"10\"} 2\n",
            "commit_latency_seconds_bucket{le=\"+Inf\"} 3\n",
            "commit_latency_seconds_sum 20.251\n",
            "epoch gauge\nantfarm_epoch 18446744073709551614\n",
        ] {
            assert!(text.contains(lines), "{lines:?} is not in\n{text}");
        }
    }
}

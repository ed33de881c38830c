//! Runs the graph once, with some faults or none.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::pin::pin;
use std::time::{Duration, Instant};

use antfarm_cli_support::local_cluster::child::describe_exit;
use antfarm_client::api::requests::{ApproveRequest, RejectRequest};
use antfarm_client::view;
use antfarm_client::views::Graph;
use antfarm_model::{EffectClass, Span};
use anyhow::Context as _;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::time::{sleep, timeout};

use super::cluster::Cluster;
use super::document::{self, Changes};
use super::fault::{Fault, Kind};
use super::inject::{Injected, Injector};
use super::observation::{self, Observation};
use super::process::Process;
use super::subject::Subject;
use crate::console::Console;
use crate::exit::Stop;
use crate::output::stalled;

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A run with faults is stuck after this many times the slowest clean run, plus the slack.
const SLOWDOWN: u32 = 5;
const SLACK: Duration = Duration::from_secs(20);
const SLACK_FOR_CLUSTER_FAULTS: Duration = Duration::from_secs(90);

/// How long the programs of a cancelled run may take to end.
const CANCEL_TIMEOUT: Duration = Duration::from_mins(1);

/// An instance that ran a program in the first clean run.
pub(super) struct Program {
    pub(super) instance: String,
    pub(super) effects: EffectClass,
    pub(super) is_pinned: bool,
    timeout: Duration,
    /// Its working directory, unless that is private.
    shared_cwd: Option<PathBuf>,
}

pub(super) struct Runner<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) subject: Subject,
    console: &'a Console,
    /// In the order in which they started.
    pub(super) programs: Vec<Program>,
    pub(super) runs: u32,
    /// The time of the slowest clean run's graph.
    clean_time: Duration,
}

impl<'a> Runner<'a> {
    pub(super) fn new(cluster: &'a Cluster, subject: Subject, console: &'a Console) -> Self {
        Self { cluster, subject, console, programs: Vec::new(), runs: 0, clean_time: Duration::ZERO }
    }

    pub(super) fn program(&self, instance: &str) -> Option<&Program> {
        self.programs.iter().find(|program| program.instance == instance)
    }

    pub(super) async fn run(&mut self, faults: &[Fault]) -> anyhow::Result<(Observation, Vec<Injected>)> {
        self.runs += 1;
        let id = format!("{:.100}-chaos-{}", self.subject.submission.graph.id.as_str(), self.runs);
        if let Some(failure) = run_script("--reset", self.subject.reset.as_deref()).await? {
            return Err(Stop::refused(failure));
        }
        let (cluster, client) = (self.cluster, &self.cluster.client);
        let mut injector = Injector::new(cluster, faults, self.clean_time * 3 / 2 + Duration::from_secs(1))?;
        for fault in faults {
            let cwd = self.program(&fault.instance).and_then(|program| program.shared_cwd.as_deref());
            if fault.kind.is_of_cluster() {
                cluster.wait_for_queens().await?;
            } else if fault.kind == Kind::Move {
                injector.prepare_move(fault, cwd).await;
            }
        }
        self.submit(&id, faults).await?;
        let began = Instant::now();
        let mut failures = self.serve_gates(&id, &injector, self.time_limit(faults)).await?;
        if faults.is_empty() {
            self.clean_time = self.clean_time.max(began.elapsed());
        }
        let (injected, started) = injector.finish(faults);
        let mut instances = None;
        if failures.is_empty() {
            instances = Some(observation::read(client, &id).await?);
            failures.extend(run_script("--check", self.subject.check.as_deref()).await?);
        }
        if self.runs == 1 {
            self.learn_programs(&id, started).await?;
        }
        let _ = client.delete_graph(&id).await; // a stuck graph stays until the cluster is removed
        Ok((Observation { failures, instances }, injected))
    }

    fn time_limit(&self, faults: &[Fault]) -> Duration {
        let slack =
            if faults.iter().any(|fault| fault.kind.is_of_cluster()) { SLACK_FOR_CLUSTER_FAULTS } else { SLACK };
        if faults.is_empty() { Duration::MAX } else { self.clean_time * SLOWDOWN + slack }
    }

    async fn submit(&mut self, id: &str, faults: &[Fault]) -> anyhow::Result<()> {
        // The cluster's attempt includes its wait for the extra one.
        let longer = |fault: &Fault| {
            let (node, program) = self.subject.node_of(&fault.instance).zip(self.program(&fault.instance))?;
            Some((node.name(), format!("{}ms", (program.timeout * 3).min(Duration::from_hours(24 * 365)).as_millis())))
        };
        let timeouts: BTreeMap<_, _> = faults.iter().filter(|it| !it.kind.is_of_cluster()).filter_map(longer).collect();
        let Subject { submission, stubs, .. } = &mut self.subject;
        submission.rewrite(|tree| document::rewrite(tree, &Changes { id, gate: &self.cluster.gate, stubs, timeouts }));
        submission.send_datasets(&self.cluster.client, self.console).await?;
        submission.send(&self.cluster.client).await.map(drop)
    }

    /// Returns when the graph and the extra attempts have ended, with the reasons why the graph did not succeed.
    async fn serve_gates(&self, id: &str, injector: &Injector<'_>, limit: Duration) -> anyhow::Result<Vec<String>> {
        let mut gates = FuturesUnordered::new();
        let mut graph = pin!(self.wait(id, limit));
        let mut warning = Box::pin(stalled::warn_of_missing_forager(&self.cluster.client, id, self.console));
        let failures = loop {
            tokio::select! {
                failures = &mut graph => break failures?,
                accepted = self.cluster.listener.accept() => gates.push(injector.serve(accepted?.0)),
                Some(()) = gates.next() => {}
                never = &mut warning => match never {},
            }
        };
        injector.graph_has_ended();
        let _ = timeout(limit, gates.count()).await; // the rest is killed, and reported as not tried
        Ok(failures)
    }

    async fn wait(&self, id: &str, limit: Duration) -> anyhow::Result<Vec<String>> {
        let (client, began) = (&self.cluster.client, Instant::now());
        let graph = loop {
            let graph = client.show_graph(id).await?;
            if graph.finished_at.is_some() || graph.nodes.needs_decision > 0 || began.elapsed() > limit {
                break graph;
            }
            self.answer_approvals(&graph).await?;
            sleep(POLL_INTERVAL).await;
        };
        if graph.state == "succeeded" {
            return Ok(Vec::new());
        }
        let troubles =
            graph.troubles.iter().map(|it| format!("{} {}: {}", it.id, it.state, it.cause().unwrap_or_default()));
        let mut failures: Vec<_> = troubles.collect();
        if graph.finished_at.is_none() {
            failures.push(format!(
                "the graph had not ended after {:.0?}{}",
                began.elapsed(),
                self.unfinished(id).await
            ));
            client.cancel_graph(id, Some(false)).await?;
            let began = Instant::now();
            while client.show_graph(id).await.map(|it| it.nodes.assigned + it.nodes.running)? > 0 {
                anyhow::ensure!(began.elapsed() < CANCEL_TIMEOUT, "the programs of a cancelled run do not end");
                sleep(POLL_INTERVAL).await;
            }
        } else if failures.is_empty() {
            failures.push(format!("the graph {}", graph.state));
        }
        Ok(failures)
    }

    /// Names an instance that runs or that is being retried.
    async fn unfinished(&self, id: &str) -> String {
        for state in ["running", "waiting"] {
            let page = antfarm_client::Page { state: Some(state.to_owned()), ..Default::default() };
            let nodes = self.cluster.client.list_nodes(id, None, &page).await.map_or_default(|list| list.nodes);
            if let Some(node) = nodes.iter().find(|node| node.attempts > 0) {
                return format!(
                    ": {} was {state}, after {}",
                    node.id,
                    crate::output::words::count(node.failures.into(), "failure")
                );
            }
        }
        String::new()
    }

    async fn answer_approvals(&self, graph: &Graph) -> anyhow::Result<()> {
        for pending in &graph.flow.pending_approvals {
            let answer = self.subject.node_of(&pending.id).and_then(|node| self.subject.answers.get(&node.name()));
            let (client, id) = (&self.cluster.client, &graph.id);
            match answer.with_context(|| format!("{} waits for an answer that was not given", pending.id))? {
                Some(value) => {
                    client.approve_node(id, &pending.id, &view!(ApproveRequest { value: Some(value.clone()) })).await?
                }
                None => client.reject_node(id, &pending.id, &RejectRequest::default()).await?,
            };
        }
        Ok(())
    }

    async fn learn_programs(&mut self, id: &str, started: Vec<(String, PathBuf)>) -> anyhow::Result<()> {
        let mut seen = std::collections::BTreeSet::new();
        for (instance, cwd) in started.into_iter().filter(|(instance, _)| seen.insert(instance.clone())) {
            let node = self.cluster.client.show_node(id, &instance).await?;
            let effects = EffectClass::ALL.into_iter().find(|class| class.as_str() == node.effects);
            self.programs.push(Program {
                instance,
                effects: effects.unwrap_or(EffectClass::Irrevocable),
                is_pinned: node.pin.is_some(),
                timeout: node.timeout.parse::<Span>()?.to_std(),
                shared_cwd: Some(cwd).filter(|cwd| !cwd.starts_with(self.cluster.dir())),
            });
        }
        Ok(())
    }
}

/// Describes the failure of a user's command, if it is given and fails.
async fn run_script(flag: &str, script: Option<&str>) -> anyhow::Result<Option<String>> {
    let Some(script) = script else { return Ok(None) };
    let (status, output) = Process::run_script(script).await.with_context(|| format!("cannot run {flag}"))?;
    let separator = if output.is_empty() { "" } else { ": " };
    Ok((!status.success()).then(|| format!("{flag} {}{separator}{output}", describe_exit(status))))
}

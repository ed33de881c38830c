//! `antfarm dev --exec`: runs graphs on the new cluster, and prints a summary of each.

use std::fmt::Write as _;
use std::time::{Duration, Instant};

use antfarm_cli_support::local_cluster::child::Spec;
use antfarm_client::views::Graph;
use antfarm_client::{Client, Page, SubmittedGraph};
use serde_json::{Value, json};

use super::failover::Failover;
use super::outputs::Outputs;
use crate::console::Console;
use crate::escape;
use crate::exit::{Exit, Stop};
use crate::input::graph_file::Submission;
use crate::input::tools_file::Tool;
use crate::output::words::count;
use crate::output::{outcome, stalled, watch};
use crate::pages;
use crate::table::shortened;

/// How long to wait for the new cluster's first leader.
const LEADER_TIMEOUT: Duration = Duration::from_secs(30);
/// How long to wait for a leader before printing a notice.
const NOTICE_DELAY: Duration = Duration::from_secs(3);
/// The interval between retries while there is no leader.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// How many results of nodes without successors are shown at most, and how many characters of each.
const MAX_RESULTS: usize = 5;
const MAX_RESULT_CHARS: usize = 2_000;

/// The advice printed after a graph fails. `--exec` stops the cluster, so the user cannot inspect the graph afterwards.
const DEBUGGING_HINT: &str = "\
  to debug: start the same cluster without --exec, submit the graph from another terminal, and run
  `antfarm node explain GRAPH/NODE` and `antfarm node logs GRAPH/NODE`";

/// The advice for a graph that had already finished in the cluster of `--dir`.
const RERUN_HINT: &str = "to run it under a new id, add --unique (that repeats what has succeeded); to continue it \
    after a fix, start the cluster without --exec and run `antfarm graph retry ID --with FILE`";

/// Attempts are counted only for graphs with at most this many instances.
const MAX_COUNTED: u32 = 20_000;

/// Declares the tools as soon as the cluster has a leader.
pub(crate) async fn apply_tools(
    client: &Client,
    tools: &[Tool],
    queens: &[Spec],
    console: &Console,
) -> anyhow::Result<()> {
    let begun = Instant::now();
    while !client.show_cluster().await.is_ok_and(|cluster| cluster.leader.is_some()) {
        if begun.elapsed() >= LEADER_TIMEOUT {
            return Err(no_leader(queens));
        }
        if begun.elapsed() >= NOTICE_DELAY {
            console.progress(&format!("no leader after {} s", begun.elapsed().as_secs()));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    console.end_progress();
    for tool in tools {
        client.define_tool(&tool.definition()).await?;
    }
    Ok(())
}

/// The error for a cluster that elected no leader. It quotes the queens' logs, because a temporary directory is about
/// to be deleted.
fn no_leader(queens: &[Spec]) -> anyhow::Error {
    let mut text = format!("no leader after {} s; see the queens' logs", LEADER_TIMEOUT.as_secs());
    for queen in queens {
        let _ = write!(text, "\n  the last lines of {}:{}", queen.log.display(), queen.last_lines()); // cannot fail
    }
    Stop::unknown(text)
}

/// Submits all graphs, waits for them in order, and prints the outcome of each.
pub(super) async fn run(
    client: &Client,
    submissions: Vec<Submission>,
    outputs: &Outputs<'_>,
    failover: Option<&Failover>,
    console: &Console,
) -> anyhow::Result<Exit> {
    if let Some(failover) = failover {
        failover.wait_for_cluster(client).await?;
    }
    let mut submitted = Vec::new();
    for submission in &submissions {
        submission.send_datasets(client, console).await?;
        let answer = submission.send(client).await?;
        // The cluster's warnings would include foragers that have only not connected yet.
        submission.warn(&[], console);
        console.info(&submission.confirmation(&answer, RERUN_HINT));
        submitted.push(answer);
    }
    let kill = async {
        match failover {
            Some(failover) => Box::pin(failover.kill_midway(client, &submitted)).await,
            None => Ok(None),
        }
    };
    let summaries = Box::pin(summarize(client, &submissions, submitted.clone(), outputs, console));
    let (kill, (graphs, summaries)) = tokio::try_join!(kill, summaries)?;
    let verdict = failover.map(|failover| failover.verdict(kill)).transpose()?;
    let mut document = json!({"graphs": summaries});
    if let Some(verdict) = &verdict {
        document["failover"] = json!(verdict);
    }
    console.result(&document, || verdict.as_ref().map_or_default(ToString::to_string))?;
    let exit = outcome::worst(&graphs);
    if exit != Exit::Done {
        console.hint(DEBUGGING_HINT);
    } else if verdict.is_some_and(|verdict| !verdict.passed) {
        return Ok(Exit::Failed);
    }
    Ok(exit)
}

/// Waits for each graph and prints its summary. Returns the finished graphs, and their summaries as JSON.
async fn summarize(
    client: &Client,
    submissions: &[Submission],
    submitted: Vec<SubmittedGraph>,
    outputs: &Outputs<'_>,
    console: &Console,
) -> anyhow::Result<(Vec<Graph>, Vec<Value>)> {
    let mut graphs = Vec::new();
    let mut summaries = Vec::new();
    for (submission, submitted) in submissions.iter().zip(submitted) {
        let finished = tokio::select! {
            finished = watch::until_ended(client.watch_submission(submitted), client, console) => finished?,
            never = Box::pin(stalled::warn_of_missing_forager(client, submission.graph.id.as_str(), console)) => match never {},
        };
        let summary = Summary {
            attempts: attempts(client, &finished).await?,
            results: last_results(client, submission).await,
            finished,
        };
        if !console.json() {
            console.print(&summary.text())?;
        }
        let (mut document, producers) =
            (summary.document(), outputs.deliver(&submission.graph, client, console).await?);
        if !producers.is_empty() {
            document["nodes_with_outputs"] = json!(producers);
        }
        summaries.push(document);
        graphs.push(summary.finished);
    }
    Ok((graphs, summaries))
}

/// The outcome of a graph.
struct Summary {
    finished: Graph,
    /// The total number of attempts, or `None` if there are too many instances to count.
    attempts: Option<u64>,
    /// The names and JSON results of the nodes without successors.
    results: Vec<(String, String)>,
}

impl Summary {
    fn text(&self) -> String {
        let mut text = outcome::summary(&self.finished);
        if let Some(attempts) = self.attempts {
            let seconds = outcome::seconds(&self.finished).filter(|seconds| *seconds > 0.0);
            let rate = seconds.map(|seconds| f64::from(self.finished.nodes.succeeded) / seconds);
            let rate = rate.filter(|rate| *rate >= 1.0).map_or(String::new(), |rate| format!(", {rate:.0} nodes/s"));
            let _ = writeln!(text, "  {}{rate}", count(attempts, "attempt")); // cannot fail
        }
        for (node, result) in &self.results {
            let _ = writeln!(text, "  {node}: {}", escape::indented(&shortened(result, MAX_RESULT_CHARS))); // cannot fail
        }
        text
    }

    fn document(&self) -> Value {
        let results: serde_json::Map<String, Value> = self
            .results
            .iter()
            .map(|(node, result)| (node.clone(), serde_json::from_str(result).unwrap_or(Value::Null)))
            .collect();
        json!({
            "graph": self.finished,
            "seconds": outcome::seconds(&self.finished),
            "attempts": self.attempts,
            "results": results,
        })
    }
}

async fn attempts(client: &Client, graph: &Graph) -> anyhow::Result<Option<u64>> {
    if graph.nodes.total > MAX_COUNTED {
        return Ok(None);
    }
    let mut attempts = 0;
    for state in ["succeeded", "failed", "expired", "cancelled"] {
        let first = Page { state: Some(state.to_owned()), limit: Some(Page::MAX_LIMIT), ..Page::default() };
        let fetch =
            async |page: &Page| client.list_nodes(&graph.id, None, page).await.map(|list| (list.nodes, list.next));
        attempts += pages::all(first, fetch).await?.iter().map(|node| u64::from(node.attempts)).sum::<u64>();
    }
    Ok(Some(attempts))
}

/// The results of nodes without successors. Omits `null` results and nodes that did not succeed.
async fn last_results(client: &Client, submission: &Submission) -> Vec<(String, String)> {
    let graph = &submission.graph;
    let mut is_last = vec![true; graph.nodes.len()];
    for node in &graph.nodes {
        let needed = node.after.iter().copied().chain(node.args.references.iter().map(|reference| reference.of));
        needed.for_each(|of| is_last[of.node.0 as usize] = false);
    }
    let mut results = Vec::new();
    for (node, _) in graph.nodes.iter().zip(is_last).filter(|(_, is_last)| *is_last).take(MAX_RESULTS) {
        if let Ok(result) = client.result_text(graph.id.as_str(), node.id.as_str()).await
            && result != "null"
        {
            results.push((node.id.to_string(), result));
        }
    }
    results
}

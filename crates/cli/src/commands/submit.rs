//! `antfarm submit`: submits graphs, and optionally waits for them.

use std::path::PathBuf;

use antfarm_client::{Client, SubmittedGraph};
use antfarm_model::Name;
use clap::Args;
use serde_json::{Value, json};

use crate::cli::Global;
use crate::connection;
use crate::console::Console;
use crate::download::producers::producers;
use crate::exit::{self, Exit, Stop};
use crate::input::conversion_args::ConversionArgs;
use crate::input::graph_file::{Submission, has_outputs};
use crate::input::run_args::RunArgs;
use crate::interrupts::unless_interrupted;
use crate::output::{hints, outcome, watch};

/// Submit graphs
///
/// Submission is idempotent: resubmitting the same graph has no effect, and a different graph with the same id is
/// refused. WfCommons workflows (WfFormat 1.5) are converted to graphs of the same shape, named after their file.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/submit.txt"))]
pub(crate) struct Submit {
    /// Graphs; `-` is standard input
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Override the graph's id; requires a single file
    #[arg(long)]
    id: Option<Name>,
    #[command(flatten)]
    run: RunArgs,
    /// Wait for the graphs to finish; the exit status reports the outcome
    #[arg(long)]
    wait: bool,
    #[command(flatten)]
    conversion: ConversionArgs,
}

/// A graph that the cluster accepted.
struct Sent {
    answer: SubmittedGraph,
    /// Its entry in the JSON result.
    document: Value,
    /// The last of its nodes that declare outputs.
    last_producer: Option<String>,
    has_options: bool,
}

impl Submit {
    pub(crate) fn run(&self, global: &Global, console: &Console) -> anyhow::Result<Exit> {
        if self.id.is_some() && self.files.len() > 1 {
            return Err(Stop::usage("--id requires a single file; each graph needs its own id"));
        }
        connection::with(global, async |client| self.submit_all(&client, console).await)
    }

    /// Submits every file, continuing after a failure. Returns the worst exit status.
    async fn submit_all(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let mut worst = Exit::Done;
        let mut documents = Vec::new();
        let mut submitted = Vec::new();
        for file in &self.files {
            match self.submit(file, client, console).await {
                Ok(Sent { answer, document, last_producer, has_options }) => {
                    submitted.push((answer, last_producer, has_options));
                    documents.push(document);
                }
                Err(error) => {
                    worst = worst.max(Exit::of(&error));
                    let cause = exit::describe(&error);
                    console.notice(&format!("antfarm: {cause}"));
                    documents.push(json!({"file": file, "error": cause, "exit": Exit::of(&error).code()}));
                }
            }
        }
        if self.wait {
            for (graph, last_producer, has_options) in submitted {
                let id = graph.graph.id.clone();
                let message = format!("{id} continues; wait for it with `antfarm graph wait {id}`");
                let ended = async {
                    // The response to the submission does not list the approvals that wait from the start.
                    let may_ask = has_options && graph.graph.finished_at.is_none();
                    let current = if may_ask { client.watch(&id).await.ok() } else { None };
                    watch::until_ended(current.unwrap_or_else(|| client.watch_submission(graph)), client, console).await
                };
                let graph = unless_interrupted(console, &message, ended).await?;
                if !console.json() {
                    console.print(&outcome::summary(&graph))?;
                    console.hint(&hints::of(&id, &graph));
                    let producer = match last_producer {
                        Some(_) if has_options && graph.state == "succeeded" => last_stored(&id, client).await,
                        declared => declared.filter(|_| graph.nodes.succeeded == graph.nodes.total),
                    };
                    if let Some(node) = producer {
                        console.hint(&format!("  its outputs:  antfarm node download {id}/{node} --to DIR"));
                    }
                }
                worst = worst.max(outcome::worst([&graph]));
                let document = documents.iter_mut().find(|document| document["id"] == *graph.id);
                if let Some(document) = document {
                    document["graph"] = json!(graph);
                }
            }
        }
        if console.json() {
            console.result(&json!({"submitted": documents}), String::new)?;
        }
        Ok(worst)
    }

    async fn submit(&self, file: &PathBuf, client: &Client, console: &Console) -> anyhow::Result<Sent> {
        let conversion = self.conversion.conversion(self.id.as_ref())?;
        let mut submission = Submission::read(file, self.conversion.format, &conversion, self.run.options(file)?)?;
        submission.prepare(client, console).await?;
        let answer = submission.send(client).await?;
        let warnings = submission.warn(&answer.graph.warnings, console);
        let (id, nodes) = (submission.graph.id.to_string(), submission.graph.nodes.len());
        let text = submission.confirmation(&answer, &submission.rerun_advice(&answer.graph.state));
        if self.wait || console.json() {
            console.info(&text);
        } else {
            console.print(&format!("{text}\n"))?;
        }
        let edges: usize =
            submission.graph.nodes.iter().map(|node| node.after.len() + node.args.references.len()).sum();
        let mut document = json!({
            "file": file, "id": id, "new": answer.new, "nodes": nodes, "edges": edges, "warnings": warnings,
        });
        if let Some(bundle) = &submission.bundle {
            document["bundle"] = json!(bundle);
        }
        let last_producer = submission
            .graph
            .nodes
            .iter()
            .rfind(|node| has_outputs(node) || node.sub_graph().is_some_and(|it| it.uses_store));
        Ok(Sent {
            answer,
            document,
            last_producer: last_producer.map(|node| node.id.to_string()),
            has_options: submission.graph.has_options(),
        })
    }
}

/// The last node with outputs in a graph that may skip or add nodes. A submitted node is preferred.
async fn last_stored(graph: &str, client: &Client) -> Option<String> {
    let stored = producers(graph, client).await.ok()?;
    stored.into_iter().max_by_key(|it| it.flow.parent.is_none()).map(|it| it.id)
}

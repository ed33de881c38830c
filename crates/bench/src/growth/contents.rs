//! Fills a cluster with the items of a case, and checks that they wait for the intended reason.

use std::pin::Pin;
use std::time::Duration;

use antfarm_cli_support::{Tool, logging};
use antfarm_client::views::{Graph, ToolDefinition};
use antfarm_client::{Ask, Client, Page};
use antfarm_forager::{MAX_SLOTS, ProgramOptions};
use antfarm_model::{CostClass, Manifest, Span, TokenRole, ToolLimits};
use anyhow::{bail, ensure};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::restored::Restored;
use crate::cluster::{Cluster, Shape};
use crate::core::name;

const SLOTS: u32 = 64;
const CONCURRENT_REQUESTS: usize = 64;
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const WAIT_TIMEOUT: Duration = Duration::from_mins(2);

/// A node that holds its slot until it is cancelled.
const SLEEPER: &str = r#""tool":"sleep","args":{"ms":3600000},"timeout":"2h""#;

/// What a cluster holds. A node is given as JSON fields, in which `%` stands for the item's number, followed by the
/// reason that `node explain` must report for the last one.
#[derive(Clone, Copy)]
pub(super) enum Contents {
    /// The nodes of the graph `g0`.
    Nodes(&'static str, &'static str),
    /// Graphs of one node. Their `max_parallel` gives each its own queue. `forager-2` is full, `sleep` is at its
    /// concurrency limit, and `echo` has a rate of one per hour.
    Graphs(&'static str, &'static str),
    /// Graphs that are at their `max_parallel`.
    Holders,
    Paused,
    /// The finished instances of one array node.
    Array,
    /// The same, each with an output file.
    Outputs,
    /// Tools that no forager offers, each with a ready node.
    Tools,
    Schedules,
    Foragers,
    Revoked,
    Tokens,
    /// Graphs that were submitted with a token, and have moved to the archive.
    Archived,
    AfterRestore(Restored),
}

impl Contents {
    /// The cluster for these contents, and the programs of its foragers.
    pub(super) fn cluster(self, size: u32, options: Shape) -> anyhow::Result<(Shape, Vec<Tool>)> {
        let is_archived = matches!(self, Self::Archived);
        let shape = Shape {
            queens: 3,
            foragers: 2,
            slots: SLOTS + if matches!(self, Self::Holders) { size } else { 0 },
            log: Some(logging::LOG),
            store: is_archived || matches!(self, Self::Outputs),
            retention: is_archived.then_some(Span::from_secs(2)),
            // The foragers of a fleet have no certificates.
            secure: (options.secure || is_archived || matches!(self, Self::Tokens | Self::Revoked))
                && !matches!(self, Self::Foragers),
            ..options
        };
        ensure!(shape.slots <= MAX_SLOTS, "each graph needs a slot, so the size is at most {}", MAX_SLOTS - SLOTS);
        Ok((shape, matches!(self, Self::Outputs).then(touch).into_iter().collect()))
    }

    pub(super) async fn fill(self, cluster: &mut Cluster, client: &Client, size: u32) -> anyhow::Result<()> {
        let array = |fields| format!(r#"{fields},"array":{{"count":{size}}}"#);
        match self {
            Self::Nodes(node, reason) => submit_nodes(client, size, node, reason).await,
            Self::Graphs(node, reason) => {
                exhaust_capacity(client).await?;
                submit_graphs(client, size, node, reason).await
            }
            Self::Holders => {
                let node = format!(r#"{SLEEPER},"pin":"forager-2","array":{{"count":2}}"#);
                submit_graphs(client, size, &node, "graph_at_limit").await
            }
            Self::Paused => {
                submit_graphs(client, size, r#""tool":"noop","pin":"absent""#, "pin_not_met").await?;
                for_each(client, size, |client, at| async move { Ok(client.pause_graph(&format!("g{at}")).await?) })
                    .await
            }
            Self::Array => run_graph(client, "g0", [array(r#""tool":"noop""#)]).await,
            Self::Outputs => {
                client.define_tool(&ToolDefinition::new(&touch().manifest, None)).await?;
                until(|| run_graph(client, "g0", [array(r#""tool":"touch","outputs":["out"]"#)])).await
            }
            Self::Tools => {
                let tool = |at| Manifest::new(name(&format!("t{at}")), CostClass::Cpu);
                for_each(client, size, |client, at| async move {
                    Ok(client.define_tool(&ToolDefinition::new(&tool(at), None)).await?)
                })
                .await?;
                submit_nodes(client, size, r#""tool":"t%""#, "no_forager_with_tool").await
            }
            Self::Schedules => {
                let text = r#"{"cron":"0 0 29 2 *","graph":{"nodes":{"a":{"tool":"noop"}}}}"#;
                for_each(client, size, |client, at| async move {
                    Ok(client.put_schedule(&format!("s{at}"), text, "application/json", None).await?)
                })
                .await
            }
            Self::Foragers => Ok(()), // the trial owns the fleet
            Self::Revoked => {
                for_each(client, size, |client, at| async move { Ok(client.revoke_forager(&format!("f{at}")).await?) })
                    .await
            }
            Self::Tokens => {
                for_each(client, size, |client, at| async move {
                    Ok(client
                        .create_token(&format!("t{at}"), TokenRole::Read, format!("{at:064x}").parse()?, None)
                        .await?)
                })
                .await
            }
            Self::Archived => archive_graphs(client, size).await,
            Self::AfterRestore(restored) => Box::pin(restored.fill(cluster, size)).await,
        }
    }

    /// Cancels the attempts that would keep the foragers from stopping.
    pub(super) async fn release(self, client: &Client, size: u32) -> anyhow::Result<()> {
        if matches!(self, Self::Holders) {
            for_each(client, size, |client, at| async move { Ok(client.cancel_graph(&format!("g{at}"), None).await?) })
                .await?;
        } else if matches!(self, Self::Graphs(..)) {
            client.cancel_graph("busy", None).await?;
        }
        Ok(())
    }
}

fn touch() -> Tool {
    let mut options = ProgramOptions::default();
    options.allow_files = true;
    let (manifest, command) = (Manifest::new(name("touch"), CostClass::Io), ["touch", "out"].map(str::to_owned));
    Tool { manifest, disconnect_grace: None, limits: ToolLimits::default(), command: Some(command.into()), options }
}

async fn exhaust_capacity(client: &Client) -> anyhow::Result<()> {
    let (mut limited, mut rated) = (client.tool_definition("sleep").await?, client.tool_definition("echo").await?);
    (limited.max_concurrent, rated.rate) = (Some(SLOTS), Some("1/h".to_owned()));
    client.define_tool(&limited).await?;
    client.define_tool(&rated).await?;
    submit(client, "busy", "", (0..SLOTS).map(|_| format!(r#"{SLEEPER},"pin":"forager-2""#))).await?;
    await_reason(client, "busy", &format!("n{}", SLOTS - 1), "runs").await
}

async fn archive_graphs(client: &Client, size: u32) -> anyhow::Result<()> {
    until(|| async { Ok(client.list_archived_graphs(&Page::first(), None).await.map(drop)?) }).await?;
    for_each(client, size, |client, at| async move {
        submit(&client, &format!("g{at}"), "", [r#""tool":"noop""#.to_owned()]).await
    })
    .await?;
    until(|| async {
        ensure!(client.list_graphs(&Page::first()).await?.graphs.is_empty(), "some graphs are not archived");
        ensure!(client.token_changes(&Page::first(), None).await?.pending == 0, "some changes are not archived");
        Ok(())
    })
    .await
}

pub(super) async fn submit_nodes(client: &Client, size: u32, node: &str, reason: &str) -> anyhow::Result<()> {
    submit(client, "g0", "", (0..size).map(|at| node.replace('%', &at.to_string()))).await?;
    await_reason(client, "g0", &format!("n{}", size - 1), reason).await
}

pub(super) async fn submit_graphs(client: &Client, size: u32, node: &str, reason: &str) -> anyhow::Result<()> {
    for_each(client, size, |client, at| {
        let node = node.replace('%', &at.to_string());
        async move { submit(&client, &format!("g{at}"), r#","max_parallel":1"#, [node]).await }
    })
    .await?;
    await_reason(client, &format!("g{}", size - 1), if node.contains(r#""array""#) { "n0[1]" } else { "n0" }, reason)
        .await
}

/// Submits a graph of the nodes `n0`, `n1` and so on, and waits until it has succeeded.
pub(super) async fn run_graph(
    client: &Client,
    id: &str,
    nodes: impl IntoIterator<Item = String>,
) -> anyhow::Result<()> {
    submit(client, id, "", nodes).await?;
    let (ask, began) = (Ask::read(format!("/v1/graphs/{id}?wait=5s")), Instant::now());
    loop {
        match client.ask(&ask).await?.json::<Graph>()?.state.as_str() {
            "succeeded" => return Ok(()),
            "running" if began.elapsed() < WAIT_TIMEOUT => {}
            state => bail!("the state of the graph {id} is {state} after {} s", began.elapsed().as_secs()),
        }
    }
}

async fn submit(
    client: &Client,
    id: &str,
    fields: &str,
    nodes: impl IntoIterator<Item = String>,
) -> anyhow::Result<()> {
    let mut lines = vec![format!(r#"{{"id":"{id}"{fields}}}"#)];
    lines.extend(nodes.into_iter().enumerate().map(|(at, node)| format!(r#"{{"id":"n{at}",{node}}}"#)));
    client.submit_graph(lines.join("\n"), "application/x-ndjson").await?;
    Ok(())
}

pub(super) async fn await_reason(client: &Client, graph: &str, node: &str, reason: &str) -> anyhow::Result<()> {
    until(|| async {
        let found = client.explain(graph, node).await?.reason;
        ensure!(found == reason, "the reason for {graph}/{node} is {found}, not {reason}");
        Ok(())
    })
    .await
}

/// Repeats a check until it passes. Returns its last error after the time limit.
async fn until<F: Future<Output = anyhow::Result<()>>>(check: impl Fn() -> F) -> anyhow::Result<()> {
    let began = Instant::now();
    loop {
        let checked = check().await;
        if checked.is_ok() || began.elapsed() > WAIT_TIMEOUT {
            return checked;
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Sends a request for each number below `size`, several at a time.
pub(super) async fn for_each<T, F>(client: &Client, size: u32, request: impl Fn(Client, u32) -> F) -> anyhow::Result<()>
where
    F: Future<Output = anyhow::Result<T>> + Send + 'static,
{
    let (mut numbers, mut running) = (0..size, JoinSet::new());
    loop {
        for at in numbers.by_ref().take(CONCURRENT_REQUESTS - running.len()) {
            // Boxed, so that the task machinery is compiled once for all requests.
            let sent = request(client.clone(), at);
            let sent: Pin<Box<dyn Future<Output = _> + Send>> = Box::pin(async { sent.await.map(drop) });
            running.spawn(sent);
        }
        let Some(done) = running.join_next().await else { return Ok(()) };
        done??;
    }
}

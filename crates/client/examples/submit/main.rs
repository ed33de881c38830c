//! Submits a graph, waits for it and prints a result. It finds the cluster as the `antfarm` command does.

use antfarm_client::Client;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let client = Client::from_env()?;
    let graph = "{id: hello, nodes: {greet: {tool: echo, args: world}}}";
    let submitted = client.submit_graph(graph, "application/yaml").await?;
    let graph = client.watch_submission(submitted).ended().await?;
    println!("{} {}: {}", graph.id, graph.state, client.result_text("hello", "greet").await?);
    Ok(())
}

#[cfg(test)]
mod tests;

//! Submits `noop` graphs at a constant rate, in small steps, and continues through faults.

use std::sync::Arc;
use std::time::Duration;

use antfarm_client::Client;
use serde_json::{Value, json};
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;
use tokio::time::{MissedTickBehavior, interval};

/// The number of graphs submitted per second. Each graph has one array node.
const GRAPHS_PER_SECOND: u32 = 20;

/// The maximum number of submissions in flight. The load pauses at this limit, for example during an election.
const MAX_IN_FLIGHT: usize = 256;

/// A background load that runs until it is dropped.
pub(super) struct Load(JoinHandle<()>);

impl Load {
    /// Starts a load of array nodes with `nodes_per_second` instances per second.
    pub(super) fn start(client: Client, nodes_per_second: u32) -> Self {
        let nodes = nodes_per_second.div_ceil(GRAPHS_PER_SECOND);
        Self::of(client, GRAPHS_PER_SECOND, move |_| json!({"each": {"tool": "noop", "array": {"count": nodes}}}))
    }

    /// Starts a load of `graphs_per_second` graphs per second. `nodes` returns a graph's nodes, given its sequence
    /// number.
    pub(super) fn of(client: Client, graphs_per_second: u32, nodes: impl Fn(u64) -> Value + Send + 'static) -> Self {
        Self(tokio::spawn(submit_at_rate(client, graphs_per_second, nodes)))
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.0.abort();
    }
}

async fn submit_at_rate(client: Client, graphs_per_second: u32, nodes: impl Fn(u64) -> Value) {
    let in_flight = Arc::new(Semaphore::new(MAX_IN_FLIGHT));
    let mut step = interval(Duration::from_secs(1) / graphs_per_second);
    step.set_missed_tick_behavior(MissedTickBehavior::Burst);
    for number in 0_u64.. {
        step.tick().await;
        let Ok(permit) = in_flight.clone().acquire_owned().await else { return };
        let client = client.clone();
        let graph = json!({"id": format!("load-{number}"), "nodes": nodes(number)});
        tokio::spawn(async move {
            // Ignore a failed submission: it only lowers the load briefly.
            let _ = client.submit_graph(graph.to_string(), "application/json").await;
            drop(permit);
        });
    }
}

//! Prints each leader change of a development cluster.

use std::time::Duration;

use antfarm_client::Client;
use antfarm_client::views::LeaderView;

use antfarm_cli_support::local_cluster::supervise::Supervision;

/// The interval between polls of the cluster.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Polls the cluster and prints each new leader, until the future is dropped.
pub(super) async fn announce(client: Client, supervision: Supervision) {
    // Print only terms above `known_term`. A new leader always has a higher term, and a lagging queen may report an old
    // one.
    let mut known_term = 0;
    loop {
        if let Ok(LeaderView { leader: Some(leader), term }) = client.leader().await
            && term > known_term
        {
            let name = format!("queen-{leader}");
            let pid = supervision.pids.of(&name).map_or_else(String::new, |pid| format!(" (pid {pid})"));
            let verb = if known_term > 0 { "now leads" } else { "leads" };
            supervision.console.notice(&format!("{name}{pid} {verb}, in term {term}"));
            if let Some(pid) = supervision.pids.of(&name).filter(|_| known_term == 0) {
                supervision.console.hint(&format!("  to see another take over: kill -9 {pid}"));
            }
            known_term = term;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

//! Queries the cluster through a client on each queen's host.

use std::time::Duration;

use antfarm_testkit::{Answer, wait_until};
use anyhow::{Context, ensure};
use serde_json::Value;

use super::https::Https;
use super::{QUEENS, SHORT_TIMEOUT, Site};

impl Site {
    /// Sends a request to a queen's HTTP API from that queen's host.
    pub(crate) fn request(
        &self,
        queen: &str,
        send: impl Fn(&Https) -> anyhow::Result<Answer> + Sync,
    ) -> anyhow::Result<Answer> {
        let http = Https::of(&self.scratch.path("workstation/colony"))?;
        self.hosts.inside(queen, || send(&http))
    }

    /// The JSON response to a GET request, which must succeed.
    pub(crate) fn json(&self, queen: &str, path: &str) -> anyhow::Result<Value> {
        self.request(queen, |http| http.get(path))?.ok()
    }

    /// Whether a queen reports that it is the leader.
    pub(crate) fn leads(&self, queen: &str) -> anyhow::Result<bool> {
        let metrics = self.request(queen, |http| http.get("/metrics"))?.body;
        Ok(metrics.lines().any(|line| line == "antfarm_is_leader 1"))
    }

    /// Waits until a queen reports that it is not the leader.
    pub(crate) fn wait_for_step_down(&self, queen: &str) {
        wait_until(&format!("{queen} to step down"), SHORT_TIMEOUT, || {
            ensure!(!self.leads(queen)?, "it is the leader");
            Ok(())
        });
    }

    /// Waits until one of these queens leads.
    pub(crate) fn leader_among(&self, queens: &[&'static str]) -> &'static str {
        wait_until(&format!("one of {queens:?} to lead"), SHORT_TIMEOUT, || {
            let leads = queens.iter().copied().find(|queen| self.leads(queen).unwrap_or_default());
            leads.context("none of them does")
        })
    }

    /// The leader and the followers of a healthy cluster.
    pub(crate) fn leader_and_followers(&self) -> (&'static str, [&'static str; 2]) {
        let leader = self.leader_among(&QUEENS);
        let mut others = QUEENS.into_iter().filter(|queen| *queen != leader);
        (leader, [(); 2].map(|()| others.next().expect("there are two others")))
    }

    /// The term that a queen is in.
    pub(crate) fn term(&self, queen: &str) -> u64 {
        let status = self.json(queen, "/v1/cluster?scope=member").expect("it answers");
        status["term"].as_u64().expect("a term is a number")
    }

    /// Submits a graph to a queen, and asserts that it was accepted.
    pub(crate) fn submit(&self, queen: &str, graph: &Value) {
        wait_until("the graph to be accepted", SHORT_TIMEOUT, || {
            self.request(queen, |http| http.post("/v1/graphs", &graph.to_string()))?.ok()
        });
    }

    /// Waits until `queen` reports that a graph has succeeded.
    pub(crate) fn wait_for_success(&self, queen: &str, graph: &str, within: Duration) {
        let graph = wait_until(&format!("the end of graph {graph}"), within, || {
            let graph = self.json(queen, &format!("/v1/graphs/{graph}"))?;
            ensure!(!graph["finished_at"].is_null(), "it is {graph}");
            Ok(graph)
        });
        assert_eq!(graph["state"], "succeeded", "{graph}");
    }

    /// Asserts that all queens converge: equal digests at equal applied indexes.
    pub(crate) fn wait_for_convergence(&self) {
        wait_until("equal digests of all queens", SHORT_TIMEOUT, || {
            let position = |queen| {
                let status = self.json(queen, "/v1/cluster?consistency=stale")?;
                anyhow::Ok((status["applied_index"].clone(), status["state_digest"].clone()))
            };
            let positions = QUEENS.map(position).into_iter().collect::<anyhow::Result<Vec<_>>>()?;
            ensure!(positions.iter().all(|position| *position == positions[0]), "they are at {positions:?}");
            Ok(())
        });
    }
}

//! Directed tests of the violations of S38 that seeds have found.

use std::time::Duration;

use antfarm_client::api::ProblemType;
use antfarm_client::{Ask, Client, ClientError};
use antfarm_env::Net;
use antfarm_model::{FeatureLevel, MemberId};
use anyhow::{Context, bail, ensure};
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use super::relay::{MAX_DELAY, Relay};
use super::{Conditions, start};
use crate::sim::features::{Feature, Features};
use crate::sim::harness::{Harness, TIMEOUT, http};
use crate::sim::plan::Plan;
use crate::sim::regressions::assert_scenario_is_sound;
use crate::sim::run::{await_ready, run_script};

const JSON: &str = "application/json";

/// Runs a script at feature level 2, where requests have no keys. It returns whether its scenario occurred.
fn assert_script_is_sound(script: impl AsyncFn(&Harness, u64) -> anyhow::Result<bool> + Copy) {
    let run = |seed| {
        // With tokens, a membership change also commits its author, and slow syncs leave time for a request meanwhile.
        let plan =
            Plan { queens: 3, sync_ms: 100, ..Plan::with_features(seed, Features::default().with([Feature::Tokens])) };
        let mut occurred = false;
        let result = run_script(&plan, async |harness, plan, _| {
            let conditions = Conditions { level: FeatureLevel::V2, duplicates: false, crashes: false };
            for queen in harness.queens() {
                start(queen, conditions);
            }
            for forager in harness.foragers() {
                forager.start();
            }
            await_ready(harness, plan).await?;
            occurred = script(harness, seed).await?;
            Ok(())
        });
        result.map(|_| occurred).map_err(|error| format!("{error:#}"))
    };
    assert_scenario_is_sound(0..6, run, |occurred| *occurred);
}

#[test]
fn a_successful_member_addition_is_not_reported_as_refused_if_the_member_is_removed_at_once() {
    assert_script_is_sound(async |harness, _| {
        let leader = harness.leader()?;
        let client = harness.client(&[leader.host.0], TIMEOUT);
        for id in 100..140 {
            let remove = async {
                while leader.with_queen(|queen, _| queen.status().members.contains_key(&MemberId(id))) != Some(true) {
                    sleep(Duration::from_millis(1)).await;
                }
                sleep(Duration::from_millis(id % 10 * 10)).await;
                while client.remove_member(id, false).await.is_err() {
                    sleep(Duration::from_millis(1)).await;
                }
            };
            let (http, raft) = (format!("nowhere:9{id}"), format!("nowhere:8{id}"));
            let (added, removed) =
                tokio::join!(biased; client.add_member(id, &http, &raft), timeout(4 * TIMEOUT, remove));
            removed.with_context(|| format!("member {id} was not added and removed"))?;
            match added {
                Ok(_) => {}
                Err(error) if error.is_problem(ProblemType::RequestApplied) => return Ok(true),
                Err(error) => bail!("member {id} was added, and yet: {error}"),
            }
        }
        Ok(false)
    });
}

#[test]
fn below_feature_level_3_a_retry_reported_as_a_no_op_never_takes_effect_later() {
    assert_script_is_sound(async |harness, seed| {
        let direct = harness.client(&harness.queen_ids(), TIMEOUT);
        let relay = Net::new(Relay::new(harness.env.clone(), harness.net.clone(), seed, false));
        let servers: Vec<_> = harness.queen_ids().into_iter().map(|queen| format!("http://{}", http(queen))).collect();
        let relayed = Client::new(harness.env.clone(), relay, &servers, harness.secret.map(str::to_owned), TIMEOUT)?;
        direct.define_tool(&serde_json::from_value(json!({"name": "nowhere", "cost_class": "io"}))?).await?;
        direct.submit_graph(json!({"id": "g", "nodes": {"n": {"tool": "nowhere"}}}).to_string(), JSON).await?;
        let retry = |run: u64| Ask::post("/v1/graphs/g/retry", json!({"run": run}).to_string(), JSON);
        let cancel = Ask::post("/v1/graphs/g/cancel", "{}", JSON);
        direct.ask(&cancel).await?;
        for run in 2..30 {
            direct.ask(&retry(run - 1)).await?;
            let result: Result<_, ClientError> = relayed.ask(&retry(run)).await;
            direct.ask(&cancel).await?;
            sleep(MAX_DELAY).await;
            // The relay has held a request for longer than the client waited, and than the run lasted.
            if direct.ask(&Ask::read("/v1/graphs/g")).await?.json::<Value>()?["run"] != run {
                ensure!(result.is_err(), "a retry of run {run} was reported as a no-op, and started another run");
                return Ok(true);
            }
        }
        Ok(false)
    });
}

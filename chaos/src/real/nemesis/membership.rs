//! Replaces a queen with a spare through the HTTP API, removing the old queen either first or last.
//!
//! The voters that every member reports after each step confirm the fault.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use anyhow::{Context, ensure};
use serde_json::json;

use super::injection::{Confirmation, Injection};
use super::status::cluster_status;
use crate::history::{Goal, Membership, What};
use crate::real::cluster::queen_name;
use crate::real::harness::TIMEOUT;
use crate::real::watch::voters;

pub(super) fn replace(injection: &mut Injection<'_>) -> Confirmation {
    let (old, new) = (injection.queen()?, injection.cluster.spare().context("no spare queen is left")?);
    injection.harness.voters_stable_from.store(u64::MAX, Ordering::Release);
    let index = if injection.random.percent(50) {
        remove(injection, old)?.map_or(Ok(None), |_| add(injection, new))?
    } else {
        add(injection, new)?.map_or(Ok(None), |_| remove(injection, old))?
    };
    let Some(index) = index else { return Ok(None) };
    injection.harness.voters_stable_from.store(index, Ordering::Release);
    injection.records.write(What::Replaced { queen: old, successor: new });
    Ok(Some(format!("all members show the voters {:?} at index {index}", injection.cluster.queens())))
}

fn add(injection: &mut Injection<'_>, new: u16) -> anyhow::Result<Option<u64>> {
    let (cluster, mut members) = (injection.cluster, injection.cluster.queens());
    cluster.start(&queen_name(new))?;
    let api = cluster.http(injection.choose(&members)).within(TIMEOUT);
    let learner = json!({"id": new, "http": cluster.network.http(new), "raft": cluster.network.raft(new)});
    for request in [learner, json!({"id": new, "voter": true})] {
        if injection.expect(Goal::Maintenance, || api.post("/v1/cluster/members", &request.to_string())?.ok()).is_none()
        {
            return Ok(None);
        }
    }
    members.push(new);
    Ok(await_voters(injection, members))
}

/// Removes a queen from the cluster. The queen must then exit with status 0.
fn remove(injection: &mut Injection<'_>, old: u16) -> anyhow::Result<Option<u64>> {
    let mut members = injection.cluster.queens();
    members.retain(|queen| *queen != old);
    let api = injection.cluster.http(injection.choose(&members)).within(TIMEOUT);
    let removed = injection.expect(Goal::Maintenance, || {
        let answer = api.delete(&format!("/v1/cluster/members/{old}"))?;
        // A 404 is a success, because an earlier request with an unknown outcome may have removed the queen.
        if answer.status == 404 { Ok(()) } else { answer.ok().map(drop) }
    });
    if removed.is_none() {
        return Ok(None);
    }
    let index = await_voters(injection, members);
    injection.expect_clean_exit(&queen_name(old))?;
    Ok(index)
}

/// Waits until all members show the same voters, records that, and returns a log index at or after the change.
fn await_voters(injection: &mut Injection<'_>, members: Vec<u16>) -> Option<u64> {
    let (cluster, expected): (_, BTreeSet<u16>) = (injection.cluster, members.iter().copied().collect());
    cluster.set_queens(members);
    let index = injection.expect(Goal::Maintenance, || {
        expected.iter().try_fold(0, |highest, queen| {
            let status = cluster_status(cluster, *queen)?;
            ensure!(voters(&status) == expected, "queen-{queen} shows the voters {:?}", voters(&status));
            Ok(highest.max(status["commit_index"].as_u64().context("the status lacks commit_index")?))
        })
    })?;
    // With repairs, the logs give the exact configurations.
    for queen in expected.iter().filter(|_| !cluster.setup.repairs) {
        let membership = Membership { index, voters: vec![expected.clone()] };
        injection.records.write(What::Members { queen: *queen, membership });
    }
    Some(index)
}

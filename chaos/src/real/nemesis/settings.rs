//! Changes the lease, the poison limit and the election timeout by a rolling restart.
//!
//! The new lease length in every queen's status confirms the fault.

use anyhow::ensure;

use super::injection::{Confirmation, Injection};
use super::status::{all_ready, cluster_status};
use crate::history::Goal;

pub(super) fn reconfigure(injection: &mut Injection<'_>) -> Confirmation {
    let (cluster, mut victims) = (injection.cluster, injection.victims.clone());
    cluster.switch_settings();
    if injection.random.percent(50) {
        victims.reverse(); // restart the leader last
    }
    for victim in &victims {
        cluster.process(victim)?.terminate();
        injection.expect_clean_exit(victim)?;
        cluster.start(victim)?;
        if injection.expect(Goal::Maintenance, || all_ready(cluster)).is_none() {
            return Ok(None);
        }
    }
    let ttl = cluster.settings().lease_ttl;
    let in_force = injection.expect(Goal::Maintenance, || {
        cluster.queens().into_iter().try_for_each(|queen| {
            let settings = &cluster_status(cluster, queen)?["settings"];
            ensure!(settings["lease.ttl"] == ttl, "queen-{queen} has the settings {settings}");
            Ok(())
        })
    });
    Ok(in_force.map(|()| format!("lease.ttl = {ttl} on all queens")))
}

//! Makes the S3 server hang, or resets the daemons' connections to it.
//!
//! The state `T` in `/proc` and the rejected packets confirm the faults.

use antfarm_testkit::{pause, resume, state};
use anyhow::Context;

use super::injection::{Confirmation, Injection};

pub(super) fn hang(injection: &mut Injection<'_>) -> Confirmation {
    let pid = injection.cluster.store.as_ref().context("this run has no store")?.pid();
    pause(pid);
    std::thread::sleep(injection.hold);
    let is_stopped = state(pid) == Some('T');
    resume(pid);
    Ok(is_stopped.then(|| format!("state T of pid {pid}")))
}

pub(super) fn refuse(injection: &mut Injection<'_>) -> Confirmation {
    let hosts = injection.hosts()?;
    let before = hosts.dropped();
    injection.cluster.names().for_each(|name| hosts.reset(&name, &injection.victim()));
    let rejected = injection.hold_and_count(|| Ok(hosts.dropped() - before))?;
    hosts.heal();
    Ok(rejected.map(|rejected| format!("{rejected} packets rejected")))
}

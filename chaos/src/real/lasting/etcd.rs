//! Three members of the `etcd` on the PATH, with Antfarm's ports and without TLS. A job is one write.

use std::fs::File;
use std::path::Path;
use std::process::Child;
use std::time::Duration;

use antfarm_testkit::{Hosts, Http, wait_until};
use anyhow::Context;
use serde_json::{Value, json};

use super::{Client, JOB_BYTES, MEMBERS, Subject, address};
use crate::real::network::{HTTP_PORT, RAFT_PORT};

/// The settings that come closest to Antfarm's defaults. etcd's own are slower.
const TIMING: &str = "--heartbeat-interval 50 --election-timeout 250 --pre-vote";

/// A client moves on to the next member after this long. Each failure doubles it, so that slow writes can succeed.
const FIRST_TIMEOUT: Duration = Duration::from_millis(300);
const MAX_TIMEOUT: Duration = Duration::from_millis(4_800);

pub(super) struct Etcd(Vec<Child>);

impl Etcd {
    pub(super) fn start(hosts: &Hosts, folder: &Path) -> anyhow::Result<Self> {
        let url = |id: u16, port: u16| format!("http://{}:{port}", address(id));
        let (all, mut etcd) = (MEMBERS.map(|id| format!("{id}={}", url(id, RAFT_PORT))).join(","), Self(Vec::new()));
        for id in MEMBERS {
            let (client, peer) = (url(id, HTTP_PORT), url(id, RAFT_PORT));
            let options = format!(
                "--name {id} --data-dir data-{id} --initial-cluster {all} {TIMING} --listen-client-urls {client} \
                 --advertise-client-urls {client} --listen-peer-urls {peer} --initial-advertise-peer-urls {peer}"
            );
            let (mut command, log) =
                (hosts.command(&id.to_string(), "etcd"), File::create(folder.join(format!("{id}.log")))?);
            etcd.0.push(
                command.args(options.split(' ')).current_dir(folder).stdout(log.try_clone()?).stderr(log).spawn()?,
            );
        }
        for id in MEMBERS {
            wait_until("the etcd on the PATH", Duration::from_secs(30), etcd.client(&[id])?);
        }
        Ok(etcd)
    }
}

impl Subject for Etcd {
    fn leadership(&self, member: u16) -> anyhow::Result<(u16, u64)> {
        let status = |id| post(id, "maintenance/status", &json!({}), 3 * FIRST_TIMEOUT);
        let own = status(member)?;
        let leader =
            MEMBERS.into_iter().find(|id| status(*id).is_ok_and(|it| it["header"]["member_id"] == own["leader"]));
        Ok((leader.unwrap_or(0), own["raftTerm"].as_str().context("no term")?.parse()?))
    }

    fn pid(&self, member: u16) -> Option<i32> {
        Some(self.0[usize::from(member) - 1].id().cast_signed())
    }

    fn client(&self, members: &[u16]) -> anyhow::Result<Client<'_>> {
        let write = json!({"key": "a2V5", "value": "eHh4".repeat(JOB_BYTES / 3)}); // `key` and `xxx` in Base64
        let (mut members, mut limit) = (members.to_vec(), FIRST_TIMEOUT);
        Ok(Box::new(move || {
            let result = post(members[0], "kv/put", &write, limit);
            members.rotate_left(result.is_err().into());
            limit = if result.is_ok() { FIRST_TIMEOUT } else { MAX_TIMEOUT.min(limit * 2) };
            result.map(drop)
        }))
    }

    /// The alarms of etcd are about space and corruption only. Any of them counts.
    fn alarms(&self, witness: u16, _: u16) -> anyhow::Result<Vec<String>> {
        let status = post(witness, "maintenance/status", &json!({}), FIRST_TIMEOUT)?;
        let errors = status["errors"].as_array().into_iter().flatten().map(Value::to_string);
        Ok(errors.filter(|error| error.contains("alarm")).collect())
    }

    /// etcd runs no programs.
    fn check_programs(&self, _: u16) -> anyhow::Result<()> {
        Ok(())
    }
}

impl Drop for Etcd {
    fn drop(&mut self) {
        for member in &mut self.0 {
            let _ = member.kill().and(member.wait()); // it may have exited already
        }
    }
}

fn post(member: u16, method: &str, body: &Value, limit: Duration) -> anyhow::Result<Value> {
    let http = Http::at(format!("{}:{HTTP_PORT}", address(member)).parse()?).within(limit);
    http.post(&format!("/v3/{method}"), &body.to_string())?.ok()
}

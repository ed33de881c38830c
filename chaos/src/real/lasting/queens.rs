//! A cluster as `antfarm cluster init` configures it: TLS, tokens, self-repair and a store. A job is a graph of one task.

use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use antfarm_client::{Ask, ConnectOptions};
use antfarm_testkit::{Hosts, Process, binary, wait_until};
use anyhow::{Context, ensure};
use serde_json::{Value, json};
use tokio::runtime::{Builder, Runtime};
use tokio::time::{sleep, timeout};

use super::{Client, JOB_BYTES, MAX_GAP, MEMBERS, Subject, address};
use crate::crash_states::Engine;
use crate::real::network::HTTP_PORT;
use crate::real::system::run;

const FORAGERS: [u16; 2] = [4, 5];

/// Just below the limit of 16 MiB, which includes the archive's headers.
const BUNDLE_BYTES: u64 = (16 << 20) - (64 << 10);

pub(super) struct Queens {
    processes: Vec<Process>,
    ca: PathBuf,
    token: String,
}

impl Queens {
    /// Also starts an endless guarded program on each forager.
    pub(super) fn start(hosts: &Hosts, folder: &Path, engine: Engine) -> anyhow::Result<Self> {
        let mut init = Command::new(binary());
        init.args(["cluster", "init", "--store", "file:///STORE", "--out"]).arg(folder);
        run(init.arg("--queen").args(MEMBERS.map(address)).arg("--forager").args(FORAGERS.map(address)))?;
        fs::create_dir(folder.join("store"))?;
        let start = |host: u16| {
            let (role, settings) = if MEMBERS.contains(&host) {
                ("queen", format!("[storage]\nengine = '{}'", engine.name()))
            } else {
                ("forager", "[tools.endless]\ncommand = ['sleep', '600']".to_owned())
            };
            let own = |name: &str| format!("{}/{name}-{host}", folder.display());
            // Each host reaches the store by its own link, which a fault can remove.
            std::os::unix::fs::symlink(folder.join("store"), own("store"))?;
            let text = fs::read_to_string(folder.join(address(host)).join(format!("{role}.toml")))?
                .replace(&format!("\"{role}/"), &format!("\"{}/{role}/", address(host)))
                .replace(&format!("/var/lib/antfarm/{role}"), &own("data"))
                .replace("/STORE", &own("store"));
            let process = Process::new(format!("{role}-{host}"), role, format!("{}.toml", own(role)).into());
            fs::write(process.config(), format!("{text}\n{settings}\n"))?;
            process.start(hosts.command(&host.to_string(), &binary().to_string_lossy()))?;
            Ok(process)
        };
        let processes = MEMBERS.into_iter().chain(FORAGERS).map(start).collect::<anyhow::Result<_>>()?;
        let exports = fs::read_to_string(folder.join("client.env"))?;
        let token = exports.trim_end().rsplit_once('=').context("the token is last")?.1.to_owned();
        let queens = Self { processes, ca: folder.join("ca.pem"), token };

        fs::write(
            folder.join("endless.toml"),
            "name = 'endless'\ncost_class = 'io'\neffects = 'guarded'\ntimeout = '1h'",
        )?;
        let [a, b] = FORAGERS.map(|host| json!({"tool": "endless", "retries": 0, "pin": address(host)}));
        fs::write(folder.join("guarded.json"), json!({"id": "guarded", "nodes": {"a": a, "b": b}}).to_string())?;
        wait_until("a leader", Duration::from_mins(1), || antfarm(folder, "tool apply endless.toml"));
        antfarm(folder, "submit guarded.json")?;
        wait_until("the guarded programs", Duration::from_mins(1), || queens.check_programs(1));
        Ok(queens)
    }

    fn connect(&self, members: &[u16]) -> anyhow::Result<(Runtime, antfarm_client::Client)> {
        let urls: Vec<_> = members.iter().map(|id| format!("https://{}:{HTTP_PORT}", address(*id))).collect();
        let (runtime, mut options) = (Builder::new_current_thread().enable_all().build()?, ConnectOptions::new(&urls));
        (options.ca, options.token) = (Some(self.ca.clone()), Some(self.token.clone().into()));
        let client = runtime.block_on(async { options.connect() })?;
        Ok((runtime, client))
    }

    fn read(&self, members: &[u16], path: &str) -> anyhow::Result<Value> {
        let (runtime, client) = self.connect(members)?;
        Ok(runtime.block_on(client.ask(&Ask::read(path)))?.json()?)
    }
}

impl Subject for Queens {
    fn leadership(&self, member: u16) -> anyhow::Result<(u16, u64)> {
        let status = self.read(&[member], "/v1/cluster")?;
        Ok((status["leader"].as_u64().unwrap_or(0).try_into()?, status["term"].as_u64().context("no term")?))
    }

    fn pid(&self, member: u16) -> Option<i32> {
        self.processes[usize::from(member) - 1].pid()
    }

    /// Its tasks run on each forager in turn.
    fn client(&self, members: &[u16]) -> anyhow::Result<Client<'_>> {
        let ((runtime, client), name, mut done) = (self.connect(members)?, members.len(), 0);
        Ok(Box::new(move || {
            let (id, forager) = (format!("job-{name}-{done}"), address(FORAGERS[done % 2]));
            let graph =
                json!({"id": id, "nodes": {"n": {"tool": "echo", "args": "x".repeat(JOB_BYTES), "pin": forager}}});
            let complete = async {
                client.submit_graph(graph.to_string(), "application/json").await?;
                while client.show_graph(&id).await?.state != "succeeded" {
                    sleep(Duration::from_millis(10)).await;
                }
                anyhow::Ok(())
            };
            runtime.block_on(async { timeout(MAX_GAP, complete).await })??;
            done += 1;
            Ok(())
        }))
    }

    fn alarms(&self, witness: u16, victim: u16) -> anyhow::Result<Vec<String>> {
        let status = self.read(&[witness], "/v1/cluster")?;
        let alarms = status["alarms"].as_array().into_iter().flatten().filter(|alarm| alarm["member"] == victim);
        Ok(alarms.filter_map(|alarm| Some(alarm["name"].as_str()?.to_owned())).collect())
    }

    fn check_programs(&self, witness: u16) -> anyhow::Result<()> {
        for node in ["a", "b"] {
            let node = self.read(&[witness, super::next(witness)], &format!("/v1/graphs/guarded/nodes/{node}"))?;
            ensure!(
                node["state"] == "running" && node["attempts"] == 1,
                "a guarded program is not in its first run: {node}"
            );
        }
        Ok(())
    }
}

/// Submits a graph with the largest bundle that a cluster accepts.
pub(super) fn submit_bundle(folder: &Path) -> anyhow::Result<()> {
    std::io::copy(
        &mut fs::File::open("/dev/urandom")?.take(BUNDLE_BYTES),
        &mut fs::File::create(folder.join("noise"))?,
    )?;
    fs::write(folder.join("bundle.yaml"), "{id: bundle, files: [noise], nodes: {a: {tool: endless}}}")?;
    antfarm(folder, "submit bundle.yaml")
}

fn antfarm(folder: &Path, arguments: &str) -> anyhow::Result<()> {
    let script = format!(". ./client.env && exec \"$0\" {arguments}");
    run(Command::new("sh").args(["-c", &script]).arg(binary()).current_dir(folder)).map(drop)
}

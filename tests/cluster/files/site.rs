//! A cluster as `antfarm cluster init --store s3://…` configures it, with TLS, tokens and isolated foragers.
//!
//! ```text
//! queen 2 ──────── HTTPS through `store.proxy`, keys in a file ──► Gateway ──► S3Server
//! other queens ─── HTTP, keys in a file ─────────────────────────► Gateway ──►
//! Machine ──────── HTTP, keys in variables ──────────────────────► Gateway ──►
//! ```

use std::fs;
use std::path::Path;

use antfarm_testkit::{Command, Finished, Ports, Process, Scratch, binary, print_log_tails, wait_until};
use anyhow::{Context, ensure};
use serde_json::Value;
use toml::{Table, toml};

use super::gateway::Gateway;
use super::machine::Machine;
use super::s3_server::{ACCESS_KEY, BUCKET, S3Server, SECRET_KEY};
use crate::support::fixtures::GRAPH_TIMEOUT;

/// The number of slots of each forager.
pub(super) const SLOTS: usize = 2;

/// The `--timeout` of commands. It covers a request to the store that stalls for 20 s and is repeated.
const COMMAND_TIMEOUT: &str = "1m";

/// Queens on 127.0.0.1 and up, and foragers named `forager-1` and up. Dropping it kills them and removes their files.
pub(super) struct Site {
    pub(super) queens: Vec<Process>,
    pub(super) machines: Vec<Machine>,
    pub(super) scratch: Scratch,
    ports: Ports,
    /// For HTTP and for HTTPS.
    _gateways: [Gateway; 2],
}

impl Site {
    /// Starts a cluster, and waits until all foragers can use the store.
    pub(super) fn start(s3: &S3Server, queens: usize, foragers: usize) -> Self {
        let site = Self::configure(s3, queens, foragers);
        site.launch();
        site.wait_for_stores(&vec!["same"; foragers]);
        // If a retry of the first backup found a test's graph open, its files would never be deleted.
        site.wait_for(&["cluster", "backups"], |list| list["backups"][0].is_object());
        site
    }

    /// Writes the configurations, and starts nothing.
    pub(super) fn configure(s3: &S3Server, queens: usize, foragers: usize) -> Self {
        let (scratch, ports) = (Scratch::new(), Ports::take());
        let queens: Vec<_> = (1..=queens).map(|id| format!("127.0.0.{id}")).collect();
        let foragers: Vec<_> = (1..=foragers).map(|number| format!("forager-{number}")).collect();
        let named = if foragers.is_empty() { String::new() } else { format!("--forager {}", foragers.join(",")) };
        let init = format!(
            "cluster init --out . --queen {} {named} --http-port {} --raft-port {} \
             --store s3://{BUCKET}/ants --store-endpoint https://{} --store-region us-east-1",
            queens.join(","),
            ports.http(1).port(),
            ports.raft(1).port(),
            s3.https(),
        );
        let _ = Command::antfarm(init.split_whitespace()).in_folder(scratch.folder()).run().exits(0);
        let gateways = [s3.http(), s3.https()].map(Gateway::before);
        let queens: Vec<_> = queens.iter().map(|host| queen(&scratch.path(host), s3)).collect();
        for (id, queen) in (1..).zip(&queens) {
            let [http, proxy] = gateways.each_ref().map(Gateway::url);
            amend(
                queen.config(),
                if id == 2 {
                    toml! { store.proxy = proxy }
                } else {
                    toml! { store.endpoint = http }
                },
            );
        }
        let machines = foragers.iter().map(|name| machine(name, &scratch.path(name), s3)).collect();
        Self { queens, machines, scratch, ports, _gateways: gateways }
    }

    pub(super) fn launch(&self) {
        self.queens.iter().for_each(start_queen);
        self.machines.iter().for_each(Machine::start);
    }

    /// Waits until the foragers report these statuses of their stores, and returns the store's status.
    pub(super) fn wait_for_stores(&self, statuses: &[&str]) -> Value {
        self.wait_for(&["store", "status"], |store| {
            let foragers = store["foragers"].as_array().into_iter().flatten();
            store["status"] == "same" && foragers.map(|forager| &forager["status"]).eq(statuses)
        })
    }

    /// Kills the leader, waits for another, and starts the killed queen again.
    pub(super) fn kill_leader(&self) {
        let leader = self.wait_for(&["cluster", "status"], |status| status["leader"].is_u64())["leader"].clone();
        let (_, queen) = (1..).zip(&self.queens).find(|(id, _)| leader == *id).expect("the leader is a queen");
        queen.kill().expect("a child process can be killed");
        self.wait_for(&["cluster", "status"], |status| status["leader"].is_u64() && status["leader"] != leader);
        start_queen(queen);
    }

    /// Runs an `antfarm` command as the operator.
    pub(super) fn antfarm(&self, arguments: &[&str]) -> Finished {
        self.command(arguments).within(GRAPH_TIMEOUT).run()
    }

    pub(super) fn command(&self, arguments: &[&str]) -> Command {
        let exports = fs::read_to_string(self.scratch.path("client.env")).expect("`cluster init` wrote it");
        let variables = exports.lines().filter_map(|line| line.strip_prefix("export ")?.split_once('='));
        let command = Command::antfarm([&["--timeout", COMMAND_TIMEOUT], arguments].concat());
        variables.fold(command, |command, (name, value)| command.env(name, value)).in_folder(self.scratch.folder())
    }

    /// Submits a graph from the site's directory.
    pub(super) fn submit(&self, graph: &Value) {
        self.scratch.write("graph.json", &graph.to_string());
        let _ = self.antfarm(&["submit", "graph.json"]).exits(0);
    }

    /// Repeats a command until its JSON output is as expected, and returns that output.
    pub(super) fn wait_for(&self, arguments: &[&str], is_expected: impl Fn(&Value) -> bool) -> Value {
        wait_until(&format!("the expected output of {arguments:?}"), GRAPH_TIMEOUT, || {
            let finished = self.antfarm(&[arguments, &["--json"]].concat());
            let output = serde_json::from_str(&finished.stdout).context(finished.stderr)?;
            ensure!(is_expected(&output), "it is {output}");
            Ok(output)
        })
    }

    /// Waits until `cluster status` shows the alarm `name` with `text` in its message.
    pub(super) fn wait_for_alarm(&self, name: &str, text: &str) {
        self.wait_for(&["cluster", "status"], |status| alarms(status, name).any(|message| message.contains(text)));
    }

    pub(super) fn wait_for_end_of_alarm(&self, name: &str) {
        self.wait_for(&["cluster", "status"], |status| status["leader"].is_u64() && alarms(status, name).count() == 0);
    }

    pub(super) fn wait_for_success(&self, graph: &str) {
        let _ = self.antfarm(&["graph", "wait", graph]).exits(0);
    }

    /// The attempts of an instance, oldest first.
    pub(super) fn attempts(&self, node: &str) -> Vec<Value> {
        let node = self.antfarm(&["node", "show", node, "--json"]).exits(0).json();
        node["attempt_list"].as_array().expect("a list of attempts").clone()
    }

    /// Downloads a node's outputs through the queen with this id, and returns the text of one of them.
    pub(super) fn download(&self, queen: usize, node: &str, path: &str) -> String {
        let (to, server) = (Scratch::new(), format!("https://127.0.0.{queen}:{}", self.ports.http(1).port()));
        let _ = self.antfarm(&["node", "download", node, "--server", &server, "--to", utf8(to.folder())]).exits(0);
        fs::read_to_string(to.path(path)).unwrap_or_else(|error| panic!("{path} of {node}: {error}"))
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let processes = self.queens.iter().chain(self.machines.iter().map(|machine| &machine.forager));
            processes.filter_map(|process| process.config().parent()).for_each(print_log_tails);
        }
    }
}

fn queen(dir: &Path, s3: &S3Server) -> Process {
    let credentials = format!("[default]\naws_access_key_id = {ACCESS_KEY}\naws_secret_access_key = {SECRET_KEY}\n");
    fs::write(dir.join("credentials"), credentials).expect("the host's directory is writable");
    let (config, data, ca) = (dir.join("queen.toml"), dir.join("data"), s3.ca());
    let settings = toml! {
        data_dir = (utf8(&data))
        raft = { election_timeout_min = "2s", election_timeout_max = "3s" }
        store = { credentials_file = "credentials", ca = (utf8(&ca)) }
    };
    amend(&config, settings);
    Process::new("queen".to_owned(), "queen", config)
}

pub(super) fn start_queen(queen: &Process) {
    let mut command = std::process::Command::new(binary());
    command.env_clear();
    queen.start(command).expect("the binary can be run");
}

fn machine(name: &str, dir: &Path, s3: &S3Server) -> Machine {
    let machine = Machine::new(name, dir, Gateway::before(s3.http()));
    let (data, slots) = (machine.data(), i64::try_from(SLOTS).expect("a small number"));
    let settings = toml! {
        data_dir = (utf8(&data))
        slots = slots
        prefetch = 0
        allow_shell = true
        store = { endpoint = (machine.gateway.url()) }
    };
    amend(machine.forager.config(), settings);
    machine
}

/// Sets top-level keys of a configuration file, and keys in its tables.
pub(super) fn amend(config: &Path, settings: Table) {
    let mut table: Table = fs::read_to_string(config).expect("it exists").parse().expect("it is TOML");
    for (key, value) in settings {
        match (table.get_mut(&key), value) {
            (Some(toml::Value::Table(old)), toml::Value::Table(new)) => old.extend(new),
            (_, value) => drop(table.insert(key, value)),
        }
    }
    fs::write(config, table.to_string()).expect("it is writable");
}

/// The messages of the alarms with this name.
fn alarms<'a>(status: &'a Value, name: &'a str) -> impl Iterator<Item = &'a str> {
    let all = status["alarms"].as_array().into_iter().flatten();
    all.filter(move |alarm| alarm["name"] == name).filter_map(|alarm| alarm["message"].as_str())
}

pub(super) fn utf8(path: &Path) -> &str {
    path.to_str().expect("UTF-8")
}

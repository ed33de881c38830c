//! Runs queens and foragers as real processes on loopback, with their files in one temporary directory.

mod config;
mod spec;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use crate::ports::JOINING_QUEEN;
use crate::processes::raise_open_file_limit;
use crate::wait::POLL_INTERVAL;
use crate::{
    Answer, Command, Daemon, Finished, Http, Ledger, Ports, Scratch, Turn, binary, keeper_of, kill, print_log_tails,
    resume, seed, sentries_of, wait_until,
};
use anyhow::{Context, ensure};
use serde_json::Value;

pub use spec::ClusterSpec;

/// The timeout for a cluster to become ready.
const START_TIMEOUT: Duration = Duration::from_secs(30);

/// The timeout for finding a leader, long enough for a loaded machine.
const LEADER_TIMEOUT: Duration = Duration::from_secs(20);

/// How long to wait for a keeper's sentries to exit after the keeper is killed.
const EXIT_TIMEOUT: Duration = Duration::from_secs(5);

/// A cluster of real processes. Dropping it kills them and removes their files.
#[derive(Debug)]
pub struct Cluster {
    // Drop order matters: first the processes, then their directory, then the ports and the permit to run.
    queens: Vec<Queen>,
    foragers: Vec<Forager>,
    scratch: Scratch,
    queen_settings: String,
    ports: Ports,
    _turn: Turn,
}

/// A queen process.
#[derive(Debug)]
pub struct Queen {
    id: u16,
    daemon: Daemon,
    http: Http,
}

/// A forager process. Dropping it also kills its keeper and the programs that the keeper runs.
#[derive(Debug)]
pub struct Forager {
    daemon: Daemon,
    data: PathBuf,
}

impl std::ops::Deref for Queen {
    type Target = Daemon;

    fn deref(&self) -> &Daemon {
        &self.daemon
    }
}

impl std::ops::Deref for Forager {
    type Target = Daemon;

    fn deref(&self) -> &Daemon {
        &self.daemon
    }
}

impl Forager {
    /// The forager's data directory.
    pub fn data(&self) -> &Path {
        &self.data
    }

    /// The pid of the forager's keeper. Panics if no keeper is running.
    pub fn keeper(&self) -> i32 {
        keeper_of(&self.data).unwrap_or_else(|| panic!("{} has no keeper", self.daemon.name()))
    }
}

impl Drop for Forager {
    fn drop(&mut self) {
        self.daemon.kill_if_running();
        keeper_of(&self.data).into_iter().for_each(kill);
        // Resume sentries that the test paused, so that they kill their programs and exit.
        sentries_of(&self.data).into_iter().for_each(resume);
        for _ in 0..EXIT_TIMEOUT.as_millis() / POLL_INTERVAL.as_millis() {
            if sentries_of(&self.data).is_empty() {
                break;
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }
}

impl Queen {
    fn new(id: u16, daemon: Daemon, ports: &Ports) -> Self {
        let http = Http::at(ports.http(id));
        Self { id, daemon: daemon.listening_at(http), http }
    }

    /// The queen's member id.
    pub fn id(&self) -> u16 {
        self.id
    }

    /// A client for the queen's HTTP API.
    pub fn http(&self) -> Http {
        self.http
    }

    /// The response of this queen to `GET /v1/cluster`.
    pub fn status(&self) -> anyhow::Result<Value> {
        self.http.get("/v1/cluster")?.ok()
    }

    /// Reads a metric. `name` must include the labels, if the metric has any.
    pub fn metric(&self, name: &str) -> anyhow::Result<f64> {
        let metrics = self.http.get("/metrics")?.body;
        let value = metrics.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        Ok(value.with_context(|| format!("queen-{} has no metric {name}", self.id))?.parse()?)
    }

    /// The queen's current epoch. Panics if the queen is not running.
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "an epoch is a whole number, and small"
    )]
    pub fn epoch(&self) -> u64 {
        self.metric("antfarm_epoch").expect("a queen that runs has an epoch") as u64
    }

    /// Whether the queen is running and reports itself as the leader.
    pub fn leads(&self) -> bool {
        self.runs() && self.metric("antfarm_is_leader").is_ok_and(|leads| leads > 0.0)
    }
}

impl Cluster {
    /// Starts three queens and three foragers with 8 slots each, and waits until all are ready.
    pub fn start() -> Self {
        ClusterSpec::new().start()
    }

    /// Returns a builder for a customized cluster.
    pub fn spec() -> ClusterSpec {
        ClusterSpec::new()
    }

    fn of(spec: &ClusterSpec) -> Self {
        let binary = spec.binary.as_deref().unwrap_or_else(|| binary());
        let turn = if spec.exclusive { Turn::exclusive() } else { Turn::take() };
        raise_open_file_limit();
        let ports = Ports::take();
        let scratch = Scratch::new();
        let daemon = |name: String, role, config: String| {
            let path = scratch.write(&format!("{name}.toml"), &config);
            Daemon::new(name, role, path, binary)
        };
        let queens = (1..=spec.queens).map(|id| {
            let config = config::queen(spec, id, &ports, scratch.folder());
            Queen::new(id, daemon(format!("queen-{id}"), "queen", config), &ports)
        });
        let queens = queens.collect();
        let foragers = (1..=spec.foragers).map(|number| {
            let name = format!("forager-{number}");
            let config = config::forager(spec, &name, &ports, scratch.folder());
            Forager { data: scratch.path(&name), daemon: daemon(name, "forager", config) }
        });
        let foragers = foragers.collect();
        println!("a cluster in {}, ANTFARM_SEED={}", scratch.folder().display(), seed());
        Self { queens, foragers, scratch, queen_settings: spec.queen_settings.clone(), ports, _turn: turn }
    }

    /// Starts all processes, and waits until every queen is ready and every forager has a session with the leader.
    fn launch(&self) {
        self.daemons().for_each(Daemon::spawn);
        wait_until("a leader with all foragers", START_TIMEOUT, || {
            for daemon in self.daemons() {
                assert!(daemon.runs(), "{} exited unexpectedly\n{}", daemon.name(), daemon.log());
            }
            for queen in &self.queens {
                let answer = queen.http.get("/readyz")?;
                ensure!(answer.status == 200, "queen-{} is not ready: {}", queen.id, answer.body);
            }
            let foragers = self.get("/v1/foragers")?.ok()?;
            let foragers = foragers["foragers"].as_array().context("no list of foragers")?;
            let ready = foragers.iter().filter(|forager| forager["state"] == "ready").count();
            ensure!(ready == self.foragers.len(), "{ready} foragers are ready");
            // The leader lists a forager before the forager has received its welcome. The forager logs the epoch only
            // after that welcome, so check the log too.
            ensure!(
                self.foragers.iter().all(|forager| forager.log().contains("epoch=")),
                "a forager has no session yet"
            );
            Ok(())
        });
    }

    fn daemons(&self) -> impl Iterator<Item = &Daemon> {
        let queens = self.queens.iter().map(|queen| &queen.daemon);
        queens.chain(self.foragers.iter().map(|forager| &forager.daemon))
    }

    /// All queens, by member id.
    pub fn queens(&self) -> &[Queen] {
        &self.queens
    }

    /// A queen by its member id.
    pub fn queen(&self, id: u16) -> &Queen {
        &self.queens[usize::from(id) - 1]
    }

    /// All foragers, in the order of their names.
    pub fn foragers(&self) -> &[Forager] {
        &self.foragers
    }

    /// A forager by its number, from 1.
    pub fn forager(&self, number: usize) -> &Forager {
        &self.foragers[number - 1]
    }

    /// A forager by its name.
    pub fn forager_named(&self, name: &str) -> &Forager {
        self.foragers
            .iter()
            .find(|forager| forager.name() == name)
            .unwrap_or_else(|| panic!("no forager is named {name}"))
    }

    /// Prepares, but does not start, a second forager with the same name as `forager` and its own data directory.
    pub fn rival_of(&self, forager: &Forager) -> Forager {
        let file = |name: &str| self.scratch.path(name).display().to_string();
        let (name, of) = (format!("{}-rival", forager.name()), forager.name());
        let config = std::fs::read_to_string(file(&format!("{of}.toml"))).expect("it was written here");
        let config = config.replace(&format!("\"{}\"", file(of)), &format!("\"{}\"", file(&name)));
        let path = self.scratch.write(&format!("{name}.toml"), &config);
        Forager { data: self.scratch.path(&name), daemon: Daemon::new(name, "forager", path, &forager.binary()) }
    }

    /// Prepares a fourth queen that is configured to join the cluster. The caller must start it and add it as a member.
    pub fn late_queen(&self) -> Queen {
        let (id, name) = (JOINING_QUEEN, format!("queen-{JOINING_QUEEN}"));
        let join = self.queens.iter().map(|queen| self.ports.raft(queen.id));
        let config = config::late_queen(id, join, &self.queen_settings, &self.ports, self.scratch.folder());
        let path = self.scratch.write(&format!("{name}.toml"), &config);
        Queen::new(id, Daemon::new(name, "queen", path, binary()), &self.ports)
    }

    /// A queen's Raft address.
    pub fn raft(&self, queen: &Queen) -> SocketAddr {
        self.ports.raft(queen.id)
    }

    /// Waits for a leader and returns it.
    pub fn leader(&self) -> &Queen {
        wait_until("a queen that leads", LEADER_TIMEOUT, || {
            // A deposed leader may still report that it leads, so pick the queen with the highest epoch.
            let leaders = self.queens.iter().filter(|queen| queen.leads());
            leaders.max_by_key(|queen| queen.epoch()).context("no queen reports that it leads")
        })
    }

    /// The running queens other than the leader.
    pub fn followers(&self) -> Vec<&Queen> {
        self.leader_and_followers().1
    }

    /// The leader and the other running queens. No queen appears in both, even if an election intervenes.
    pub fn leader_and_followers(&self) -> (&Queen, Vec<&Queen>) {
        let leader = self.leader();
        (leader, self.queens.iter().filter(|queen| queen.id != leader.id && queen.runs()).collect())
    }

    /// Waits until a queen other than `former` leads, and returns it.
    pub fn leader_other_than(&self, former: &Queen) -> &Queen {
        wait_until(&format!("a leader other than queen-{}", former.id), LEADER_TIMEOUT, || {
            let others = self.queens.iter().filter(|queen| queen.id != former.id);
            others.into_iter().find(|queen| queen.leads()).context("no queen reports that it leads")
        })
    }

    /// The cluster's temporary directory, which the test can also use for its own files.
    pub fn scratch(&self) -> &Scratch {
        &self.scratch
    }

    /// The ledger in the cluster's temporary directory: the file in which `append` nodes record their starts and ends.
    pub fn ledger(&self) -> Ledger {
        Ledger::at(&self.scratch.path("ledger"))
    }

    /// The URLs of all queens, separated by commas as `--server` expects.
    pub fn servers(&self) -> String {
        self.queens.iter().map(|queen| queen.http.url()).collect::<Vec<_>>().join(",")
    }

    /// Prepares an `antfarm` command with `ANTFARM_SERVER` set to this cluster.
    pub fn command(&self, arguments: &[&str]) -> Command {
        Command::antfarm(arguments).env("ANTFARM_SERVER", &self.servers())
    }

    /// Runs an `antfarm` command against this cluster and waits for it to exit.
    pub fn antfarm(&self, arguments: &[&str]) -> Finished {
        self.command(arguments).run()
    }

    /// Sends a GET request to the first queen that responds, retrying during an election.
    pub fn get(&self, path: &str) -> anyhow::Result<Answer> {
        self.request(|http| http.get(path))
    }

    /// Sends an idempotent request to the running queens until one answers with a status other than 503.
    ///
    /// Returns the last 503 if no leader emerges in time, and an error if no queen answers.
    pub fn request(&self, send: impl Fn(Http) -> anyhow::Result<Answer>) -> anyhow::Result<Answer> {
        let deadline = Instant::now() + LEADER_TIMEOUT;
        loop {
            let running = self.queens.iter().filter(|queen| queen.runs());
            let mut unavailable = None;
            for answer in running.filter_map(|queen| send(queen.http).ok()) {
                if answer.status != 503 {
                    return Ok(answer);
                }
                unavailable = Some(answer);
            }
            if unavailable.is_none() || Instant::now() >= deadline {
                return unavailable.context("no queen answers");
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// Declares a tool with a manifest (JSON), and asserts that it was accepted.
    pub fn put_tool(&self, name: &str, manifest: &str) {
        let answer = self.request(|http| http.put(&format!("/v1/tools/{name}"), manifest));
        answer.and_then(|answer| answer.ok()).expect("the manifest is accepted");
    }

    /// Submits a graph (JSON) over HTTP, retrying during an election, and asserts that it was accepted.
    pub fn submit(&self, graph: &Value) {
        let mut tries = 0;
        let answer = wait_until("a leader's answer to a submission", LEADER_TIMEOUT, || {
            tries += 1;
            let answer = self.leader().http.post("/v1/graphs", &graph.to_string())?;
            ensure!(answer.status != 503, "{}", answer.body);
            Ok(answer)
        });
        assert!(answer.status == 201 || (answer.status == 200 && tries > 1), "{} {}", answer.status, answer.body);
    }

    /// Fetches a graph's status.
    pub fn graph(&self, id: &str) -> anyhow::Result<Value> {
        self.get(&format!("/v1/graphs/{id}"))?.ok()
    }

    /// Waits until a graph has finished, asserts that it succeeded, and returns its status.
    pub fn wait_for_success(&self, id: &str, within: Duration) -> Value {
        let graph = wait_until(&format!("the end of graph {id}"), within, || {
            let graph = self.graph(id)?;
            ensure!(!graph["finished_at"].is_null(), "it is {graph}");
            Ok(graph)
        });
        assert_eq!(graph["state"], "succeeded", "{graph}");
        graph
    }

    /// Waits until a forager is in `state`, such as `lost`.
    pub fn wait_for_forager_state(&self, name: &str, state: &str, within: Duration) {
        wait_until(&format!("{name} to be {state}"), within, || {
            let forager = self.get(&format!("/v1/foragers/{name}"))?.ok()?;
            ensure!(forager["state"] == state, "it is {forager}");
            Ok(())
        });
    }

    /// Waits until all running queens have the same applied index, and asserts that their state digests are equal.
    pub fn agrees(&self) {
        wait_until("equal digests of all queens", LEADER_TIMEOUT, || {
            let statuses: Vec<Value> =
                self.queens.iter().filter(|queen| queen.runs()).map(Queen::status).collect::<anyhow::Result<_>>()?;
            let of = |status: &Value| (status["applied_index"].clone(), status["state_digest"].clone());
            let positions: Vec<_> = statuses.iter().map(of).collect();
            ensure!(positions.iter().all(|(_, digest)| digest.is_string()), "no digest: {positions:?}");
            let same_index: Vec<_> = positions.iter().filter(|(index, _)| *index == positions[0].0).collect();
            assert!(same_index.iter().all(|(_, digest)| *digest == positions[0].1), "states differ: {positions:?}");
            ensure!(same_index.len() == positions.len(), "not at one index: {positions:?}");
            Ok(())
        });
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if std::thread::panicking() {
            print_log_tails(self.scratch.folder());
        }
    }
}

//! A cluster of queens in one process.

use std::sync::Arc;
use std::time::Duration;

use antfarm_client::views::{self, Graph, ToolDefinition};
use antfarm_client::{Answer, Ask, Client, ClientError, Problem};
use antfarm_env::{Env, Identity, Net};
use antfarm_model::{CostClass, FeatureLevel, Manifest, Name, TokenHash};
use antfarm_queen::{Queen, QueenConfig, QueenHandle, QueenOptions};
use antfarm_replication::SystemRuntime;
use antfarm_replication::offline::{NewCluster, Store};
use antfarm_storage::{MemoryDisk, MemoryEngine, SnapshotFiles};
use antfarm_store::MemoryBackend;
use tokio::time::Instant;

use crate::clocks::Clocks;
use crate::network::MemoryNetwork;

/// The timeout of every wait in these tests.
pub(crate) const WAIT_TIMEOUT: Duration = Duration::from_secs(20);

/// The secret of the bootstrap token in [`Cluster::with_auth`].
pub(crate) const BOOTSTRAP: &str = "aft_bootstrap";

/// Queens in one process, with ids from 1.
pub(crate) struct Cluster {
    pub(crate) network: MemoryNetwork,
    /// The clocks that all queens share.
    pub(crate) clocks: Clocks,
    env: Env,
    /// The token that clients present by default.
    token: Option<String>,
    configs: Vec<(QueenConfig, QueenOptions)>,
    /// Indexed by queen id minus one. Engines and disks survive a restart of their queen.
    engines: Vec<Arc<MemoryEngine>>,
    disks: Vec<Arc<MemoryDisk>>,
    /// Indexed by queen id minus one. `None` for a stopped queen.
    queens: Vec<Option<QueenHandle>>,
}

/// Lets time pass in a polling loop: the paused clock advances only while every task waits.
pub(crate) async fn tick() {
    tokio::time::sleep(Duration::from_millis(5)).await;
}

pub(crate) fn http(id: usize) -> String {
    format!("127.0.0.1:{}", 7100 + id)
}

pub(crate) fn raft(id: usize) -> String {
    format!("127.0.0.1:{}", 7200 + id)
}

impl Cluster {
    /// Starts `number` queens, waits for a leader, and declares the tool `echo`.
    pub(crate) async fn of(number: usize, overrides: &[(&str, &str)]) -> Self {
        Self::with_levels(&vec![FeatureLevel::LATEST; number], overrides).await
    }

    /// Like [`Cluster::of`], with one queen per entry of `levels`, which is that queen's highest supported feature
    /// level.
    pub(crate) async fn with_levels(levels: &[FeatureLevel], overrides: &[(&str, &str)]) -> Self {
        Self::starting(levels, overrides, None).await.with_echo().await
    }

    /// Like [`Cluster::with_levels`], with `auth.enabled`. Clients present the bootstrap token.
    pub(crate) async fn with_auth(levels: &[FeatureLevel], overrides: &[(&str, &str)]) -> Self {
        Self::starting(levels, overrides, Some(BOOTSTRAP)).await.with_echo().await
    }

    /// Like [`Cluster::of`], with this store on every queen. It does not wait for the store's marker.
    pub(crate) async fn with_store(number: usize, backend: &MemoryBackend, overrides: &[(&str, &str)]) -> Self {
        let levels = vec![FeatureLevel::LATEST; number];
        Self::starting_with_store(&levels, overrides, None, Some(backend)).await.with_echo().await
    }

    /// Waits for a leader, and declares the tool `echo`.
    pub(crate) async fn with_echo(self) -> Self {
        let manifest = Manifest::new(Name::new("echo").expect("a name"), CostClass::Io);
        self.client().define_tool(&ToolDefinition::new(&manifest, None)).await.expect("a leader is elected");
        self
    }

    /// Starts the queens of a new cluster without waiting for a leader.
    pub(crate) async fn starting(levels: &[FeatureLevel], overrides: &[(&str, &str)], token: Option<&str>) -> Self {
        Self::starting_with_store(levels, overrides, token, None).await
    }

    /// Like [`Cluster::starting`], with this store on every queen.
    pub(crate) async fn starting_with_store(
        levels: &[FeatureLevel],
        overrides: &[(&str, &str)],
        token: Option<&str>,
        backend: Option<&MemoryBackend>,
    ) -> Self {
        let number = levels.len();
        let network = MemoryNetwork::default();
        let clocks = Clocks::new();
        let env = Env::new(clocks.without_stalls());
        let overrides: Vec<(String, String)> =
            overrides.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        let config = |id| QueenConfig::parse_with_options(&config_text(id, number), &overrides).expect("it is valid");
        let mut cluster = Self {
            network,
            clocks,
            env,
            token: token.map(str::to_owned),
            configs: (1..=number).map(config).collect(),
            engines: (1..=number).map(|_| Arc::new(MemoryEngine::new())).collect(),
            disks: (1..=number).map(|_| Arc::new(MemoryDisk::new())).collect(),
            queens: (1..=number).map(|_| None).collect(),
        };
        for id in 1..=number {
            cluster.set_bootstrap_token(id, token);
            if let Some(backend) = backend {
                cluster.options(id).set_store_backend(Some(Arc::new(backend.clone())));
            }
            cluster.start_with_level(id, levels[id - 1]).await;
        }
        cluster
    }

    /// A client of all queens.
    pub(crate) fn client(&self) -> Client {
        self.client_of(&(1..=self.queens.len()).collect::<Vec<_>>())
    }

    /// A client of the queens with these ids.
    pub(crate) fn client_of(&self, ids: &[usize]) -> Client {
        self.client_with_timeout(ids, WAIT_TIMEOUT)
    }

    /// A client of the queens with these ids, with a custom timeout.
    pub(crate) fn client_with_timeout(&self, ids: &[usize], timeout: Duration) -> Client {
        self.client_with(ids, self.token.clone(), timeout)
    }

    /// A client of the queens with these ids, which presents `secret` as its token.
    pub(crate) fn client_as(&self, ids: &[usize], secret: &str) -> Client {
        self.client_with(ids, Some(secret.to_owned()), WAIT_TIMEOUT)
    }

    /// Enables authentication with this bootstrap token from a queen's next start. `None` disables authentication.
    pub(crate) fn set_bootstrap_token(&mut self, id: usize, secret: Option<&str>) {
        let options = &mut self.configs[id - 1].1;
        options.auth_enabled = secret.is_some();
        options.bootstrap_token_sha256 = secret.map(|secret| TokenHash::of(secret.as_bytes()).to_string());
    }

    /// The options for a queen's next start.
    pub(crate) fn options(&mut self, id: usize) -> &mut QueenOptions {
        &mut self.configs[id - 1].1
    }

    fn client_with(&self, ids: &[usize], token: Option<String>, timeout: Duration) -> Client {
        let servers: Vec<String> = ids.iter().map(|id| format!("http://{}", http(*id))).collect();
        Client::new(self.env.clone(), Net::new(self.network.clone()), &servers, token, timeout)
            .expect("addresses are valid")
    }

    /// Waits for a leader and returns its id.
    pub(crate) async fn leader(&self) -> usize {
        let began = Instant::now();
        loop {
            let view: views::Cluster = self.client().show_cluster().await.expect("a queen answers");
            if let Some(leader) = view.leader {
                return usize::try_from(leader).expect("ids are small");
            }
            assert!(began.elapsed() < WAIT_TIMEOUT, "none leads");
            tick().await;
        }
    }

    /// The ids of all queens except the leader.
    pub(crate) async fn followers(&self) -> Vec<usize> {
        let leader = self.leader().await;
        (1..=self.queens.len()).filter(|id| *id != leader).collect()
    }

    /// Starts a stopped queen from its stored data.
    pub(crate) async fn start(&mut self, id: usize) {
        self.start_with_level(id, FeatureLevel::LATEST).await;
    }

    /// Starts a stopped queen as a build that supports levels up to `level`.
    pub(crate) async fn start_with_level(&mut self, id: usize, level: FeatureLevel) {
        let position = id - 1;
        let engine = Arc::new(self.engines[position].restart());
        self.engines[position] = engine.clone();
        let (disk, net) = (self.disks[position].clone(), Net::new(self.network.certified(Identity::Queen(id as u64))));
        let config = self.configs[position].clone();
        let env = Env::new(self.clocks.clone());
        let queen =
            Queen::start_with_options::<SystemRuntime>(env, self.env.clone(), engine, disk, net, config, level).await;
        self.queens[position] = Some(queen.expect("it starts"));
    }

    /// Restarts a queen with an edited configuration.
    pub(crate) async fn restart_with(&mut self, id: usize, edit: impl FnOnce(&mut QueenConfig)) {
        self.stop(id).await;
        edit(&mut self.configs[id - 1].0);
        self.start(id).await;
    }

    /// The replicated settings in a queen's applied state.
    pub(crate) fn stored_settings(&self, id: usize) -> Option<antfarm_scheduler::Settings> {
        self.queens[id - 1].as_ref().expect("it runs").read(antfarm_scheduler::State::settings)
    }

    /// Starts a new queen that is configured to join the cluster, and returns its id. The caller adds it as a member.
    pub(crate) async fn join(&mut self) -> usize {
        let id = self.queens.len() + 1;
        let config_text = format!(
            "id = {id}\ncluster_id = \"test\"\ndata_dir = \"/queen\"\nhttp = \"{}\"\nraft = \"{}\"\njoin = [\"{}\"]\n",
            http(id),
            raft(id),
            raft(1)
        );
        self.configs.push(QueenConfig::parse_with_options(&config_text, &[]).expect("it is valid"));
        self.engines.push(Arc::new(MemoryEngine::new()));
        self.disks.push(Arc::new(MemoryDisk::new()));
        self.queens.push(None);
        self.start(id).await;
        id
    }

    /// Waits for a fatal failure of a queen, and returns the cause.
    pub(crate) async fn failed(&self, id: usize) -> String {
        let queen = self.queens[id - 1].as_ref().expect("it runs");
        tokio::time::timeout(WAIT_TIMEOUT, queen.failed()).await.expect("it stops").to_string()
    }

    /// A running queen.
    pub(crate) fn queen(&self, id: usize) -> &QueenHandle {
        self.queens[id - 1].as_ref().expect("it runs")
    }

    /// Sets the environment for Raft and the state machine of queens that start after this call.
    pub(crate) fn set_consensus(&mut self, env: Env) {
        self.env = env;
    }

    /// A queen's log engine.
    pub(crate) fn engine(&self, id: usize) -> &MemoryEngine {
        &self.engines[id - 1]
    }

    /// The disk of a queen's snapshots.
    pub(crate) fn disk(&self, id: usize) -> &MemoryDisk {
        &self.disks[id - 1]
    }

    /// Stops a queen cleanly.
    pub(crate) async fn stop(&mut self, id: usize) {
        self.queens[id - 1].take().expect("it runs").stop().await;
    }

    /// Simulates a power cut on all queens at once, and restarts them with only their synced data.
    pub(crate) async fn cut_power(&mut self) {
        self.cut_power_and_start(&vec![FeatureLevel::LATEST; self.queens.len()]).await;
    }

    /// Like [`Cluster::cut_power`], but each queen restarts with its entry in `levels` as its highest feature level.
    pub(crate) async fn cut_power_and_start(&mut self, levels: &[FeatureLevel]) {
        // Keep only what is durable now. Anything that the queens write while they stop is lost.
        self.engines = self.engines.iter().map(|engine| Arc::new(engine.restart())).collect();
        let all = 1..=self.queens.len();
        for id in all.clone() {
            self.stop(id).await;
        }
        self.disks.iter().for_each(|disk| disk.crash());
        for id in all {
            self.start_with_level(id, levels[id - 1]).await;
        }
    }

    /// Restores the leader's data on all queens, and starts them without waiting for a leader.
    pub(crate) async fn restore(&mut self) {
        let (all, leader) = (1..=self.queens.len(), self.leader().await);
        for id in all.clone() {
            self.stop(id).await;
        }
        let source = self.offline_store(leader);
        for id in all {
            (self.engines[id - 1], self.disks[id - 1]) = (Arc::new(MemoryEngine::new()), Arc::new(MemoryDisk::new()));
            let config = self.configs[id - 1].0.replica();
            let (name, member, voters) = (config.cluster, config.member, config.initial_members);
            let cluster = NewCluster { name, member, voters, fence_above: 0 };
            let state = source.read().expect("it is intact").state;
            self.offline_store(id).restore(state, &cluster, &self.env).await.expect("it is empty");
            self.start(id).await;
        }
    }

    fn offline_store(&self, id: usize) -> Store {
        let files = SnapshotFiles::open(self.disks[id - 1].clone(), &self.configs[id - 1].0.data_dir.join("snapshots"));
        Store::new(self.engines[id - 1].clone(), files.expect("the disk works"))
    }

    /// Submits a graph with one `echo` node, `a`. It stays ready until a test registers a forager.
    pub(crate) async fn submit(&self, id: &str) -> Graph {
        let document = format!("{{\"id\": \"{id}\", \"nodes\": {{\"a\": {{\"tool\": \"echo\", \"args\": [1]}}}}}}");
        self.client().submit_graph(document, "application/json").await.expect("it is valid").graph
    }
}

fn config_text(id: usize, number: usize) -> String {
    let members: Vec<String> =
        (1..=number).map(|id| format!("{{id = {id}, http = \"{}\", raft = \"{}\"}}", http(id), raft(id))).collect();
    format!(
        "id = {id}\ncluster_id = \"test\"\ndata_dir = \"/queen\"\nhttp = \"{}\"\nraft = \"{}\"\ninitial_members = [{}]\n",
        http(id),
        raft(id),
        members.join(", ")
    )
}

/// Sends a GET request, and returns the response or the problem.
pub(crate) async fn read(client: &Client, path: &str) -> Result<Answer, Problem> {
    refused(client.ask(&Ask::read(path)).await)
}

/// Extracts the problem from a refusal. Panics on any other client error.
pub(crate) fn refused<T>(answer: Result<T, ClientError>) -> Result<T, Problem> {
    answer.map_err(|error| match error {
        ClientError::Refused(problem) => problem,
        other @ (ClientError::BadServer(_)
        | ClientError::NoServer
        | ClientError::NoLeader(_)
        | ClientError::OutcomeUnknown(_)
        | ClientError::NotUnderstood { .. }) => panic!("no queen answered: {other}"),
    })
}

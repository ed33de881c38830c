//! The addresses, directories and configurations of a local cluster.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::net::TcpListener;
use std::ops::Range;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::fs::DirBuilderExt;
use std::os::unix::net::{SocketAddr, UnixListener};
use std::path::{Path, PathBuf};
use std::time::Duration;

use antfarm_client::Client;
use antfarm_env::{Env, Identity};
use antfarm_forager::{Capacity, ForagerConfig, ForagerOptions, INSTALL_LABEL, ProgramOptions, Secrets, ToolProgram};
use antfarm_model::{Labels, MemberId, Name, Order, Placement, Span};
use antfarm_queen::{EngineKind, InitialMember, QueenConfig, QueenOptions, RaftConfig};
use antfarm_store::StoreConfig;
use antfarm_tls::Subject;
use anyhow::Context;
use clap::ValueEnum;

use super::child::Spec;
use crate::Global;
use crate::Tool;
use crate::cluster_dir::{ClusterDir, SECRET, secure_forager, secure_queen};
use crate::connection;
use crate::exit::Stop;

/// The settings of a cluster that runs on loopback and keeps all files in one directory.
#[derive(Default)]
pub struct Layout {
    /// The directory for all configurations, data and logs.
    pub dir: PathBuf,
    /// Number of queens.
    pub queens: u16,
    /// Number of foragers.
    pub foragers: u16,
    /// Slots per forager.
    pub slots: u32,
    /// The number of attempts that each forager may queue beyond its slots. `None` selects automatic prefetch.
    pub prefetch: Option<u32>,
    /// Queen N serves HTTP on this port plus N.
    pub base_port: u16,
    /// Whether queens reach each other through the benchmark's TCP relays, which can delay or block traffic.
    pub relayed: bool,
    /// The log storage engine. `None` keeps the engine of existing data, or else uses the default.
    pub engine: Option<Engine>,
    /// Whether the cluster uses TLS and tokens.
    pub secure: bool,
    /// How work is ordered and placed.
    pub scheduling: Scheduling,
    /// Another executable to run as the daemons. It may be version 0.1.0, so unless `secure` is set, the queens get
    /// only settings that this version supports.
    pub binary: Option<PathBuf>,
    /// How long finished graphs and their ids are kept. `None` uses the defaults.
    pub retention: Option<Span>,
}

/// The scheduling policies of a local cluster, and the labels of its foragers.
#[derive(Debug, Clone, Default)]
pub struct Scheduling {
    /// The queens' `scheduler.order` setting: which ready node is assigned first.
    pub order: Order,
    /// The queens' `scheduler.placement` setting: which forager gets a node.
    pub placement: Placement,
    /// The labels of forager 1, forager 2 and so on. Further foragers have none. [`INSTALL_LABEL`] sets `allow_install`.
    pub labels: Vec<Labels>,
}

/// Keeps other local clusters from a cluster's ports until it is dropped.
#[doc(hidden)]
pub struct Reservation {
    /// Like a port, an abstract socket belongs to a network namespace and ends with its process.
    _sockets: Vec<UnixListener>,
}

/// The storage engine of the queens' logs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Engine {
    /// Append-only segment files
    Segments,
    /// The sled database
    Sled,
}

impl From<Engine> for EngineKind {
    fn from(engine: Engine) -> Self {
        match engine {
            Engine::Segments => Self::Segments,
            Engine::Sled => Self::Sled,
        }
    }
}

/// Base ports for temporary clusters, below the ephemeral range and the ports that `antfarm-testkit` reserves.
const FREE_PORTS: Range<u16> = 12_000..19_700;

/// How many random base ports are tried before giving up.
const PORT_TRIES: u32 = 50;

/// The offset of a queen's Raft port from its HTTP port.
const RAFT_OFFSET: u16 = 100;

/// The offset from a queen's Raft port to the port on which it listens when a relay occupies the Raft port.
const RELAYED_OFFSET: u16 = 100;

const CERTIFICATE_LIFETIME: Duration = Duration::from_hours(24 * 365);

impl Layout {
    /// Moves the cluster to random ports that are free.
    pub fn on_free_ports(self, env: &Env) -> anyhow::Result<Self> {
        Ok(self.on_reserved_ports(env)?.0)
    }

    /// Like [`Layout::on_free_ports`], and reserves the ports.
    #[doc(hidden)]
    pub fn on_reserved_ports(mut self, env: &Env) -> anyhow::Result<(Self, Reservation)> {
        for _ in 0..PORT_TRIES {
            let offset = env.random() % u64::from(FREE_PORTS.end - FREE_PORTS.start);
            self.base_port = FREE_PORTS.start + u16::try_from(offset).unwrap_or(0);
            if let Ok(reservation) = self.reserve_ports() {
                return Ok((self, reservation));
            }
        }
        Err(Stop::usage("no free ports were found for a cluster on loopback"))
    }

    /// The `host:port` at which clients and foragers reach a queen.
    pub fn http(&self, queen: u16) -> String {
        format!("127.0.0.1:{}", self.base_port + queen)
    }

    /// The address from [`Layout::http`] as a URL, with `https://` in a secure cluster and `http://` otherwise.
    pub fn url(&self, queen: u16) -> String {
        format!("{}://{}", if self.secure { "https" } else { "http" }, self.http(queen))
    }

    /// The addresses of all queens, for clients.
    pub fn urls(&self) -> Vec<String> {
        (1..=self.queens).map(|queen| self.url(queen)).collect()
    }

    /// A client of all queens. Call [`Layout::write_queens`] first.
    pub fn client(&self, global: &Global) -> anyhow::Result<Client> {
        connection::client(&self.credentials(global), &self.urls())
    }

    /// Returns a copy of `global` with this cluster's CA and token instead of the user's.
    pub fn credentials(&self, global: &Global) -> Global {
        let files = self.files();
        let (ca, token) = if self.secure { (Some(files.ca()), files.token().map(Into::into)) } else { (None, None) };
        Global { ca, token, ..global.clone() }
    }

    /// The CA, the token and the certificates of a secure cluster.
    pub fn files(&self) -> ClusterDir {
        ClusterDir(self.dir.clone())
    }

    /// The directory in which the built-in `append` tool may write in a secure cluster.
    pub fn ledgers(&self) -> PathBuf {
        self.folder("ledgers")
    }

    /// Issues new certificates to all daemons, and returns the operator's token. The CA and the token are reused.
    fn write_credentials(&self, cluster: &Name) -> anyhow::Result<String> {
        let files = self.files();
        let issuer = if files.issuer_chain().exists() {
            files.issuer(None)?
        } else {
            files.set_issuer(cluster.as_str(), None)?
        };
        let local = ["127.0.0.1".to_owned(), "localhost".to_owned()];
        let queens =
            (1..=self.queens).map(|queen| (format!("queen-{queen}"), Identity::Queen(queen.into()), &local[..]));
        let foragers = (1..=self.foragers).map(|forager| format!("forager-{forager}"));
        for (host, identity, names) in
            queens.chain(foragers.map(|name| (name.clone(), Identity::Forager(name), &[][..])))
        {
            files.issue(
                &issuer,
                &host,
                (&Subject { cluster: cluster.to_string(), identity }, names),
                CERTIFICATE_LIFETIME,
            )?;
        }
        fs::create_dir_all(self.ledgers()).with_context(|| format!("cannot create {}", self.ledgers().display()))?;
        files.write_client_env(&self.urls())
    }

    /// The address at which other queens reach this queen. In a relayed cluster, this is the relay's address.
    pub fn raft(&self, queen: u16) -> String {
        format!("127.0.0.1:{}", self.base_port + RAFT_OFFSET + queen)
    }

    /// The address on which a queen listens for Raft connections.
    pub fn raft_listen(&self, queen: u16) -> String {
        let relayed = if self.relayed { RELAYED_OFFSET } else { 0 };
        format!("127.0.0.1:{}", self.base_port + RAFT_OFFSET + relayed + queen)
    }

    /// Checks that the ports are free, and that any existing cluster in the directory has the same base port, engine
    /// and number of queens.
    pub fn check(&self) -> anyhow::Result<()> {
        self.check_folder()?;
        for address in self.addresses() {
            TcpListener::bind(&address).map_err(|error| self.in_use(&address, &error))?;
        }
        Ok(())
    }

    /// Reserves the ports, and then runs [`Layout::check`], which alone cannot see a cluster whose queens are starting.
    #[doc(hidden)]
    pub fn reserve_ports(&self) -> anyhow::Result<Reservation> {
        let reserve = |address: String| {
            let name = SocketAddr::from_abstract_name(format!("antfarm-dev/{address}"));
            name.and_then(|name| UnixListener::bind_addr(&name)).map_err(|error| self.in_use(&address, &error))
        };
        let sockets = self.addresses().into_iter().map(reserve).collect::<anyhow::Result<_>>()?;
        self.check()?;
        Ok(Reservation { _sockets: sockets })
    }

    fn addresses(&self) -> BTreeSet<String> {
        (1..=self.queens).flat_map(|queen| [self.http(queen), self.raft(queen), self.raft_listen(queen)]).collect()
    }

    fn check_folder(&self) -> anyhow::Result<()> {
        if let Some(base) = self.former_base_port().filter(|base| *base != self.base_port) {
            let dir = self.dir.display();
            return Err(Stop::usage(format!(
                "{dir} holds a cluster that was created with --base-port {base}: use that port, or a --dir other than \
                 {dir}"
            )));
        }
        if self.engine.zip(self.former_config()).is_some_and(|(engine, former)| former.storage.engine != engine.into())
        {
            return Err(Stop::usage(format!(
                "{} holds a cluster with the other storage engine; omit --engine, or use another --dir",
                self.dir.display()
            )));
        }
        let next = self.folder(&format!("queen-{}", self.queens + 1));
        let first = self.folder("queen-1");
        if next.exists() || (first.exists() && !self.folder(&format!("queen-{}", self.queens)).exists()) {
            return Err(Stop::usage(format!(
                "{} holds a cluster whose number of queens is not {}; use the original --queens, or another --dir",
                self.dir.display(),
                self.queens
            )));
        }
        Ok(())
    }

    /// The base port of the cluster that already exists in the directory.
    fn former_base_port(&self) -> Option<u16> {
        let port: u16 = self.former_config()?.http.rsplit_once(':')?.1.parse().ok()?;
        port.checked_sub(1)
    }

    fn former_config(&self) -> Option<QueenConfig> {
        let text = fs::read_to_string(self.folder("queen-1").join("queen.toml")).ok()?;
        QueenConfig::parse_with_options(&text, &[]).ok().map(|(config, _)| config)
    }

    /// Creates a file store in the cluster's directory, or keeps the one that is there. Only the owner can read it,
    /// because it holds logs.
    #[doc(hidden)]
    pub fn create_store(&self) -> anyhow::Result<StoreConfig> {
        let path = self.folder("store");
        let created = fs::DirBuilder::new().recursive(true).mode(0o700).create(&path);
        created.with_context(|| format!("cannot create {}", path.display()))?;
        let path = path.to_str().with_context(|| format!("the path {} is not UTF-8", path.display()))?;
        Ok(StoreConfig::new(format!("file://{path}")))
    }

    /// Writes the queens' configurations, without a store.
    pub fn write_queens(&self, env: &Env) -> anyhow::Result<Vec<Spec>> {
        self.write_queens_with(env, None)
    }

    /// Like [`Layout::write_queens`], with this store and automatic backups in it.
    #[doc(hidden)]
    pub fn write_queens_with(&self, env: &Env, store: Option<&StoreConfig>) -> anyhow::Result<Vec<Spec>> {
        self.write_queens_from(QueenOptions::default(), env, store)
    }

    /// Like [`Layout::write_queens_with`], with further options.
    #[doc(hidden)]
    pub fn write_queens_from(
        &self,
        mut options: QueenOptions,
        env: &Env,
        store: Option<&StoreConfig>,
    ) -> anyhow::Result<Vec<Spec>> {
        let cluster_id = self.cluster_id(env)?;
        options.allowed_hosts = vec!["localhost".to_owned()];
        // `binary` may be a release that rejects `[repair]`.
        (options.repair_enabled, options.drills_enabled) = (self.binary.is_none(), true);
        options.set_store(store.cloned());
        options.backup_every = store.map(|_| QueenOptions::SUGGESTED_BACKUP_EVERY);
        (options.order, options.placement) = (self.scheduling.order, self.scheduling.placement);
        if self.secure {
            secure_queen(&mut options, &self.write_credentials(&cluster_id)?);
        }
        let engine = self.engine.map(EngineKind::from).or_else(|| Some(self.former_config()?.storage.engine));
        let queens = (1..=self.queens).map(|queen| {
            let name = format!("queen-{queen}");
            let mut config = self.queen(queen, &cluster_id, &name);
            config.storage.engine = engine.unwrap_or(config.storage.engine);
            if let Some(retention) = self.retention {
                (config.retention.finished, config.retention.dedupe_window) = (retention, retention);
            }
            // `binary` may be version 0.1.0, which rejects `options`, so omit them. A secure cluster needs a newer
            // build anyway.
            let text = if self.binary.is_some() && !self.secure {
                config.print_without_timeouts(&QueenOptions::default())
            } else {
                config.print_without_timeouts(&options)
            };
            self.write("queen", name, &text)
        });
        queens.collect()
    }

    /// Writes the foragers' configurations, without a store. With `shell_cwd`, they run shell commands in that directory.
    pub fn write_foragers(&self, tools: &[Tool], shell_cwd: Option<&Path>) -> anyhow::Result<Vec<Spec>> {
        self.write_foragers_with(tools, shell_cwd, &Secrets::default(), None, &[])
    }

    /// Like [`Layout::write_foragers`], with these secrets, this store, and the capacities of forager 1, forager 2 and so on.
    #[doc(hidden)]
    pub fn write_foragers_with(
        &self,
        tools: &[Tool],
        shell_cwd: Option<&Path>,
        secrets: &Secrets,
        store: Option<&StoreConfig>,
        capacities: &[Capacity],
    ) -> anyhow::Result<Vec<Spec>> {
        let foragers = (1..=self.foragers).map(|forager| {
            let name = format!("forager-{forager}");
            let labels = self.scheduling.labels.get(usize::from(forager) - 1).cloned().unwrap_or_default();
            let capacity = capacities.get(usize::from(forager) - 1).cloned().unwrap_or_default();
            let config = self.forager(&name, labels, capacity, tools, (shell_cwd, secrets), store)?;
            self.write("forager", name, &config)
        });
        foragers.collect()
    }

    fn queen(&self, queen: u16, cluster_id: &Name, name: &str) -> QueenConfig {
        let member =
            |queen: u16| InitialMember { id: MemberId(queen.into()), http: self.http(queen), raft: self.raft(queen) };
        QueenConfig {
            id: MemberId(queen.into()),
            cluster_id: cluster_id.clone(),
            data_dir: self.folder(name).join("data"),
            http: self.http(queen),
            initial_members: (1..=self.queens).map(member).collect(),
            raft: RaftConfig::new(self.raft_listen(queen)),
            ..QueenConfig::example()
        }
    }

    fn forager(
        &self,
        name: &str,
        labels: Labels,
        capacity: Capacity,
        tools: &[Tool],
        (shell_cwd, secrets): (Option<&Path>, &Secrets),
        store: Option<&StoreConfig>,
    ) -> anyhow::Result<String> {
        let queens = (1..=self.queens).map(|queen| self.http(queen).parse()).collect::<Result<_, _>>()?;
        let mut config = ForagerConfig::new(Name::new(name)?, queens, self.folder(name).join("data"));
        config.slots = self.slots;
        config.prefetch = self.prefetch.unwrap_or(0);
        config.labels = labels;
        let commands = tools.iter().filter_map(|tool| Some((tool.manifest.name.clone(), tool.command.clone()?)));
        config.tools = commands.map(|(name, command)| (name, ToolProgram { command })).collect();
        let mut options = if self.secure { secure_forager() } else { ForagerOptions::default() };
        options.resources = capacity;
        options.secrets = secrets.clone();
        options.auto_prefetch = self.prefetch.is_none();
        options.store = store.cloned();
        options.append_dirs = self.secure.then(|| vec![self.ledgers()]);
        (options.allow_shell, options.shell_cwd) = (shell_cwd.is_some(), shell_cwd.map(Path::to_owned));
        options.allow_install =
            options.allow_shell && config.labels.remove(INSTALL_LABEL).is_some_and(|value| value == "true");
        let programs = tools.iter().filter(|tool| tool.options != ProgramOptions::default());
        options.programs = programs.map(|tool| (tool.manifest.name.clone(), tool.options.clone())).collect();
        config.check_with_options(&options).map_err(|why| Stop::usage(why.to_string()))?;
        Ok(config.print_with_options(&options)?)
    }

    fn write(&self, role: &'static str, name: String, config: &str) -> anyhow::Result<Spec> {
        let folder = self.folder(&name);
        let path = folder.join(format!("{role}.toml"));
        let written = fs::create_dir_all(&folder).and_then(|()| {
            // It may have the URL of a webhook.
            let mut file = fs::File::create(&path)?;
            file.set_permissions(std::os::unix::fs::PermissionsExt::from_mode(SECRET))?;
            io::Write::write_all(&mut file, config.as_bytes())
        });
        written.with_context(|| format!("cannot write {}", path.display()))?;
        Ok(Spec { log: folder.join("log"), name, role, config: path, token: None, binary: self.binary.clone() })
    }

    fn in_use(&self, address: &str, error: &io::Error) -> anyhow::Error {
        let other = if self.base_port < 60_000 { self.base_port + 1_000 } else { self.base_port - 1_000 };
        Stop::usage(format!(
            "cannot listen on {address}: {error}; if another `antfarm dev` is running (check with `antfarm cluster \
             status`), use it, stop it with Ctrl-C, or start this one on other ports: --base-port {other}"
        ))
    }

    fn folder(&self, name: &str) -> PathBuf {
        self.dir.join(name)
    }

    /// The cluster id stored in the directory. A new directory gets a new id, so that no stray process can join.
    fn cluster_id(&self, env: &Env) -> anyhow::Result<Name> {
        let path = self.dir.join("cluster-id");
        match fs::read_to_string(&path) {
            Ok(text) => Name::new(text.trim()).with_context(|| format!("{} holds no cluster id", path.display())),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let id = Name::new(&format!("dev-{:016x}", env.random())).context("a cluster id is a name")?;
                fs::write(&path, format!("{id}\n")).with_context(|| format!("cannot write {}", path.display()))?;
                Ok(id)
            }
            Err(error) => Err(error).with_context(|| format!("cannot read {}", path.display())),
        }
    }
}

#[cfg(test)]
mod tests {
    use antfarm_env::SystemEnvironment;

    use super::*;

    #[test]
    fn random_ports_are_below_those_of_test_clusters() {
        let highest = Layout { queens: RAFT_OFFSET, relayed: true, base_port: FREE_PORTS.end, ..Layout::default() };
        for address in highest.addresses() {
            let address: std::net::SocketAddr = address.parse().expect("it is an address");
            assert!(address.port() <= antfarm_testkit::Ports::FIRST_BASE, "{address}");
        }
    }

    #[tokio::test]
    async fn random_ports_are_refused_to_another_cluster_before_any_queen_listens() {
        let env = Env::new(SystemEnvironment::current());
        let (first, _ports) =
            Layout { queens: 3, ..Layout::default() }.on_reserved_ports(&env).expect("ports are free");
        let overlapping = Layout { queens: 3, base_port: first.base_port + 2, ..Layout::default() };
        let error = overlapping.reserve_ports().err().expect("one port is reserved").to_string();
        assert!(error.starts_with(&format!("cannot listen on {}", first.http(3))), "{error}");
    }
}

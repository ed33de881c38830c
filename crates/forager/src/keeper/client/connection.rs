//! Finds or starts a keeper, and attaches to it.

use std::fs::{File, OpenOptions};
use std::io;
use std::path::Path;
use std::time::Duration;

use antfarm_env::{ByteStream, Env};
use tokio::net::UnixStream;
use tokio::process::Child;

use super::Context;
use crate::keeper::address::{self, create_private_dir};
use crate::keeper::channel::Channel;
use crate::keeper::environment;
use crate::keeper::protocol::{Environment, Inventory, KeeperEvent, KeeperRequest};
use crate::keeper::{KEEPER_DIR, KeeperCommand, KeeperError, KeeperKind, SimulatedKeeper};
use crate::keeper_level::KeeperLevel;
use crate::process;

/// The name of the keeper's log file.
const LOG: &str = "log";

/// How long a new keeper may take to accept a connection.
const START_TIMEOUT: Duration = Duration::from_secs(20);

/// The interval between tries to connect to a new keeper.
const CONNECT_INTERVAL: Duration = Duration::from_millis(2);

/// How long a keeper may take to list its attempts before it is considered hung and killed.
const ATTACH_TIMEOUT: Duration = Duration::from_secs(10);

/// How many times to try connecting to a keeper that accepts each connection and then closes it.
const ATTACH_TRIES: u32 = 20;

/// The connection to a keeper, which serves one forager at a time.
#[derive(Debug)]
pub(crate) struct Connection {
    pub(super) channel: Channel<KeeperEvent>,
    keeper: Handle,
    pub(crate) inventory: Inventory,
}

/// A handle for killing the keeper.
#[derive(Debug)]
enum Handle {
    /// A real process. `child` is set if this process started it, and so must reap it.
    Process { pinned: process::PinnedProcess, child: Option<Child> },
    /// A task in a simulation.
    Simulated(SimulatedKeeper),
}

impl Connection {
    /// The keeper's process, whose pid is valid until it exits. `None` if it is simulated.
    pub(crate) fn process(&self) -> Option<&process::PinnedProcess> {
        match &self.keeper {
            Handle::Process { pinned, .. } => Some(pinned),
            Handle::Simulated(_) => None,
        }
    }

    /// Records that this process started the keeper.
    fn with_child(mut self, started: Child) -> Self {
        if let Handle::Process { child, .. } = &mut self.keeper {
            *child = Some(started);
        }
        self
    }

    /// Kills the keeper, and waits until it has exited.
    pub(super) async fn kill(self) {
        match self.keeper {
            Handle::Process { pinned, child } => {
                pinned.kill();
                pinned.ended().await;
                if let Some(mut child) = child {
                    // This only reaps the keeper, and fails only if it was already reaped.
                    let _ = child.wait().await;
                } else {
                    pinned.reap(); // after a reload, the keeper is still a child of this process
                }
            }
            Handle::Simulated(keeper) => keeper.kill(),
        }
    }
}

/// Connects to the running keeper of a data directory. Returns `None` if no keeper is running. An unresponsive keeper
/// is killed.
///
/// The caller must hold the data directory's lock, so that no other forager starts a keeper meanwhile.
pub(crate) async fn find(
    env: &Env,
    keeper_kind: &KeeperKind,
    data: &Path,
    withheld: &[&str],
) -> Result<Option<Connection>, KeeperError> {
    if let KeeperKind::Simulated(keeper) = keeper_kind {
        return Ok(attach_simulated(env, keeper).await);
    }
    let dir = data.join(KEEPER_DIR);
    create_private_dir(&dir)?;
    // Retry while the socket accepts connections. A closed connection does not prove that the keeper has exited,
    // because a live keeper also closes connections, for example if the attach message is late.
    let mut backoff = process::Backoff::new();
    for _ in 0..ATTACH_TRIES {
        let Some(stream) = connect(&dir).await? else { return Ok(None) };
        if let Some(connection) = attach_process(env, stream, data, withheld).await? {
            return Ok(replace_if_outdated(connection).await);
        }
        tokio::time::sleep(backoff.next()).await;
    }
    Err(KeeperError::Taken { folder: dir })
}

/// Stops an idle keeper of an older version. A busy keeper is left running, which limits the forager to that keeper's
/// protocol level.
async fn replace_if_outdated(connection: Connection) -> Option<Connection> {
    if connection.inventory.level < KeeperLevel::LATEST {
        if connection.inventory.attempts.is_empty() {
            connection.kill().await;
            return None;
        }
        tracing::warn!(
            "the keeper is an older version; newer features stay off until this forager is restarted while idle"
        );
    }
    Some(connection)
}

/// Starts a keeper, and attaches to it.
pub(crate) async fn start(context: &Context) -> Result<Connection, KeeperError> {
    match &context.keeper_kind {
        KeeperKind::Process(command) => start_process(context, command).await,
        KeeperKind::Simulated(keeper) => {
            keeper.start();
            let log = context.data.join(KEEPER_DIR).join(LOG);
            attach_simulated(&context.env, keeper).await.ok_or(KeeperError::EndedAtOnce { log })
        }
    }
}

async fn start_process(context: &Context, command: &KeeperCommand) -> Result<Connection, KeeperError> {
    process::check_requirements()?;
    let dir = context.data.join(KEEPER_DIR);
    create_private_dir(&dir)?;
    let log = dir.join(LOG);
    let mut child = command.spawn(&context.data, open_log(&log, &dir)?, &context.withheld)?;
    let attached = async {
        loop {
            // Check for an exit before connecting: if the child exited because another keeper has the lock, the
            // connection below reaches that keeper.
            let has_ended = child.try_wait().is_ok_and(|status| status.is_some());
            if let Some(stream) = connect(&dir).await?
                && let Some(connection) = attach_process(&context.env, stream, &context.data, &context.withheld).await?
            {
                return Ok(connection);
            }
            if has_ended {
                return Err(KeeperError::EndedAtOnce { log: log.clone() });
            }
            tokio::time::sleep(CONNECT_INTERVAL).await;
        }
    };
    let attached = tokio::time::timeout(START_TIMEOUT, attached).await;
    match attached.unwrap_or(Err(KeeperError::Silent { log })) {
        Ok(connection) => Ok(connection.with_child(child)),
        Err(error) => {
            // Fails only if the keeper has already exited.
            let _ = child.kill().await;
            Err(error)
        }
    }
}

/// Opens the keeper's own log file. The forager's standard error may be a pipe that breaks when the forager exits.
fn open_log(log: &Path, dir: &Path) -> Result<File, KeeperError> {
    let opened = OpenOptions::new().create(true).append(true).open(log).and_then(|file| {
        file.set_len(0)?;
        Ok(file)
    });
    opened.map_err(|source| KeeperError::Folder { folder: dir.to_owned(), source })
}

/// Connects to the keeper's socket. `None` proves that no keeper is running, because the socket closes only when the
/// keeper exits.
async fn connect(dir: &Path) -> Result<Option<UnixStream>, KeeperError> {
    match address::connect(dir).await {
        Ok(stream) => Ok(Some(stream)),
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused) => Ok(None),
        Err(source) => Err(KeeperError::Folder { folder: dir.to_owned(), source }),
    }
}

/// Attaches to a keeper process. Returns `None` if the keeper closed the connection or had to be killed.
async fn attach_process(
    env: &Env,
    stream: UnixStream,
    data: &Path,
    withheld: &[&str],
) -> Result<Option<Connection>, KeeperError> {
    let peer = stream.peer_cred().ok().and_then(|peer| peer.pid()).and_then(|pid| u32::try_from(pid).ok());
    // Open the pidfd first. If the keeper then replies, it was alive at this point, so its pid was not reused.
    let keeper = peer.map_or(Ok(None), process::PinnedProcess::open);
    let keeper = keeper.map_err(|source| KeeperError::Kernel { what: "open a pidfd for the keeper", source })?;
    let mut channel = send_attach(env, stream, environment::for_programs(data, withheld))?;
    let attached = tokio::time::timeout(ATTACH_TIMEOUT, read_inventory(&mut channel)).await;
    let handle = |pinned| Handle::Process { pinned, child: None };
    match (attached, keeper) {
        (Ok(None), _) => Ok(None),
        (Ok(Some(inventory)), Some(keeper)) => Ok(Some(Connection { channel, keeper: handle(keeper), inventory })),
        (Err(_), Some(keeper)) => {
            tracing::error!(keeper = keeper.id(), "the keeper does not respond; killing it and its programs");
            Connection { channel, keeper: handle(keeper), inventory: Inventory::EMPTY }.kill().await;
            Ok(None)
        }
        (Ok(Some(_)) | Err(_), None) => Err(KeeperError::Taken { folder: data.join(KEEPER_DIR) }),
    }
}

/// Attaches to a simulated keeper. Returns `None` if none is running.
async fn attach_simulated(env: &Env, keeper: &SimulatedKeeper) -> Option<Connection> {
    let mut channel = send_attach(env, keeper.connect()?, Environment::new()).ok()?;
    let inventory = read_inventory(&mut channel).await?;
    Some(Connection { channel, keeper: Handle::Simulated(keeper.clone()), inventory })
}

/// Sends the attach message, with the environment for programs and the offered protocol level.
fn send_attach(
    env: &Env,
    stream: impl ByteStream,
    environment: Environment,
) -> Result<Channel<KeeperEvent>, KeeperError> {
    let (mut channel, level) = (Channel::to_keeper(env, stream), KeeperLevel::LATEST);
    let sent = channel.send(KeeperRequest::Attach { environment, level }, level).map_err(io::Error::other);
    sent.map_err(|source| KeeperError::Kernel { what: "send its environment to the keeper", source })?;
    Ok(channel)
}

/// Reads the attempts and the lease that the keeper reports on attach. Returns `None` if the connection closes first.
async fn read_inventory(channel: &mut Channel<KeeperEvent>) -> Option<Inventory> {
    if let KeeperEvent::Attached(inventory) = channel.next().await? { Some(inventory) } else { None }
}

#[cfg(test)]
mod tests {
    use antfarm_env::SystemEnvironment;

    use super::super::{KeeperClient, ResultLimit, WorkerLimits};
    use super::*;

    #[tokio::test]
    async fn a_handover_without_programs_asks_for_a_receipt_after_its_last_request() {
        let env = Env::new(SystemEnvironment::current());
        let child = tokio::process::Command::new("sleep").arg("600").kill_on_drop(true).spawn().expect("it starts");
        let pinned = process::PinnedProcess::open(child.id().expect("a pid")).expect("a pidfd").expect("it runs");
        let (ours, theirs) = UnixStream::pair().expect("sockets");
        let keeper = Handle::Process { pinned, child: None };
        let connection = Connection { channel: Channel::to_keeper(&env, ours), keeper, inventory: Inventory::EMPTY };
        let mut requests = Channel::to_forager(&env, theirs);
        let context = Context {
            env,
            keeper_kind: KeeperCommand { program: "/nowhere".into(), exit_with: None }.into(),
            data: "/nowhere".into(),
            withheld: Vec::new(),
            cgroup: None,
            worker_limits: WorkerLimits::default(),
            memory_budget: None,
            result_bytes: ResultLimit::new(1),
            events: tokio::sync::mpsc::channel(1).0,
        };
        let client = KeeperClient::open(context, Some(connection));
        client.forget(Vec::new());
        let reply = async {
            let mut has_forgotten = false;
            while let Some(Ok(next)) = requests.next().await {
                has_forgotten |= matches!(next, KeeperRequest::Forget { .. });
                if let KeeperRequest::Log { request, .. } = next {
                    requests.send(KeeperEvent::Log { request, text: None }, KeeperLevel::Plain);
                    return has_forgotten;
                }
            }
            false
        };
        assert!(tokio::join!(client.detach(), reply).1);
    }
}

//! Finds or starts a keeper, and attaches to it.

use std::collections::BTreeMap;
use std::ffi::CString;
use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::ffi::OsStringExt;
use std::path::Path;
use std::time::Duration;

use antfarm_env::{ByteStream, Env};
use antfarm_model::{FeatureLevel, Span};
use antfarm_protocol::AttemptRef;
use tokio::net::UnixStream;
use tokio::process::Child;

use super::Surroundings;
use crate::executor::ExitRules;
use crate::keeper::address::{Address, make_folder};
use crate::keeper::mail::Mail;
use crate::keeper::wire::{Environment, Held, LEVEL_VARIABLE, Order, Tale};
use crate::keeper::{Due, FOLDER, KeeperCommand, KeeperError, Keeping, SimulatedKeeper};
use crate::process;

/// The name of the keeper's log file.
const LOG: &str = "log";

/// How long a new keeper may take to accept a connection.
const STARTS_WITHIN: Duration = Duration::from_secs(20);

/// The interval between tries to connect to a new keeper.
const POLL: Duration = Duration::from_millis(2);

/// How long a keeper may take to list its attempts before it is considered hung and killed.
const ATTACHES_WITHIN: Duration = Duration::from_secs(10);

/// How many times to connect to a keeper that listens but closes the connection.
const ATTACH_TRIES: u32 = 20;

/// The connection to a keeper, which serves one forager at a time.
#[derive(Debug)]
pub(crate) struct Connection {
    pub(super) mail: Mail<Tale>,
    keeper: Body,
    pub(crate) inventory: Inventory,
}

/// What a keeper reports when a forager attaches.
#[derive(Debug)]
pub(crate) struct Inventory {
    pub(crate) level: FeatureLevel,
    pub(crate) graces: BTreeMap<AttemptRef, Span>,
    pub(crate) rules: BTreeMap<AttemptRef, ExitRules>,
    /// The keeper's attempts at the time of attaching.
    pub(crate) held: Vec<Held>,
    /// The last lease that the keeper received.
    pub(crate) lease: Due,
}

impl Inventory {
    const EMPTY: Self = Self {
        level: FeatureLevel::V1,
        graces: BTreeMap::new(),
        rules: BTreeMap::new(),
        held: Vec::new(),
        lease: Due::PAST,
    };
}

/// A handle for killing the keeper.
#[derive(Debug)]
enum Body {
    /// A real process. `child` is set if this process started it, and so must reap it.
    Process { held: process::Held, child: Option<Child> },
    /// A task in a simulation.
    Simulated(SimulatedKeeper),
}

impl Connection {
    /// The keeper's process, whose pid is valid until it exits. `None` if it is simulated.
    pub(crate) fn process(&self) -> Option<&process::Held> {
        match &self.keeper {
            Body::Process { held, .. } => Some(held),
            Body::Simulated(_) => None,
        }
    }

    /// Records that this process started the keeper.
    fn with_child(mut self, started: Child) -> Self {
        if let Body::Process { child, .. } = &mut self.keeper {
            *child = Some(started);
        }
        self
    }

    /// Kills the keeper, and waits until it has exited.
    pub(super) async fn end(self) {
        match self.keeper {
            Body::Process { held, child } => {
                held.kill();
                held.ended().await;
                if let Some(mut child) = child {
                    // This only reaps the keeper, and fails only if it was already reaped.
                    let _ = child.wait().await;
                }
            }
            Body::Simulated(keeper) => keeper.kill(),
        }
    }
}

/// Attaches to the running keeper of a data directory. Returns `None` if there is none. An unresponsive one is killed.
///
/// The caller must hold the data directory's lock, so that no other forager starts a keeper meanwhile.
pub(crate) async fn find(env: &Env, keeping: &Keeping, data: &Path) -> Result<Option<Connection>, KeeperError> {
    if let Keeping::Simulated(keeper) = keeping {
        return Ok(meet_simulated(env, keeper).await);
    }
    let folder = data.join(FOLDER);
    make_folder(&folder)?;
    // A live keeper also closes connections, for example after a slow greeting. Only a closed socket proves its exit.
    let mut pauses = process::Pauses::new();
    for _ in 0..ATTACH_TRIES {
        let Some(stream) = knock(&folder).await? else { return Ok(None) };
        if let Some(connection) = meet(env, stream, &folder).await? {
            return Ok(replace_if_outdated(connection).await);
        }
        tokio::time::sleep(pauses.next()).await;
    }
    Err(KeeperError::Taken { folder })
}

/// Stops an idle keeper of an older version. A busy one stays, and limits the forager to its level.
async fn replace_if_outdated(connection: Connection) -> Option<Connection> {
    if connection.inventory.level < FeatureLevel::LATEST {
        if connection.inventory.held.is_empty() {
            connection.end().await;
            return None;
        }
        tracing::warn!(
            "the keeper is an older version; newer features stay off until this forager is restarted while idle"
        );
    }
    Some(connection)
}

/// Starts a keeper, and attaches to it.
pub(crate) async fn start(around: &Surroundings) -> Result<Connection, KeeperError> {
    match &around.keeping {
        Keeping::Process(command) => start_process(around, command).await,
        Keeping::Simulated(keeper) => {
            keeper.start();
            let log = around.data.join(FOLDER).join(LOG);
            meet_simulated(&around.env, keeper).await.ok_or(KeeperError::EndedAtOnce { log })
        }
    }
}

async fn start_process(around: &Surroundings, command: &KeeperCommand) -> Result<Connection, KeeperError> {
    process::check_requirements()?;
    let folder = around.data.join(FOLDER);
    make_folder(&folder)?;
    let log = folder.join(LOG);
    let mut child = command.spawn(&around.data, open_log(&log, &folder)?)?;
    let met = async {
        loop {
            // Checked before connecting: if the child exited because another keeper has the lock, that one is used.
            let has_ended = child.try_wait().is_ok_and(|status| status.is_some());
            if let Some(stream) = knock(&folder).await?
                && let Some(connection) = meet(&around.env, stream, &folder).await?
            {
                return Ok(connection);
            }
            if has_ended {
                return Err(KeeperError::EndedAtOnce { log: log.clone() });
            }
            tokio::time::sleep(POLL).await;
        }
    };
    let met = tokio::time::timeout(STARTS_WITHIN, met).await;
    match met.unwrap_or(Err(KeeperError::Silent { log })) {
        Ok(connection) => Ok(connection.with_child(child)),
        Err(error) => {
            // Fails only if the keeper has already exited.
            let _ = child.kill().await;
            Err(error)
        }
    }
}

/// Opens the keeper's own log file. The forager's standard error may be a pipe that breaks when the forager exits.
fn open_log(log: &Path, folder: &Path) -> Result<File, KeeperError> {
    let opened = OpenOptions::new().create(true).append(true).open(log).and_then(|file| {
        file.set_len(0)?;
        Ok(file)
    });
    opened.map_err(|source| KeeperError::Folder { folder: folder.to_owned(), source })
}

/// Connects to the socket. `None` proves that no keeper is running, because the socket closes only when it exits.
async fn knock(folder: &Path) -> Result<Option<UnixStream>, KeeperError> {
    let address = Address::in_folder(folder);
    let connected = match address {
        Ok(address) => address.connect().await,
        Err(error) => Err(error),
    };
    match connected {
        Ok(stream) => Ok(Some(stream)),
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused) => Ok(None),
        Err(source) => Err(KeeperError::Folder { folder: folder.to_owned(), source }),
    }
}

/// Attaches. Returns `None` if the keeper closed the connection or had to be killed.
async fn meet(env: &Env, stream: UnixStream, folder: &Path) -> Result<Option<Connection>, KeeperError> {
    let peer = stream.peer_cred().ok().and_then(|peer| peer.pid()).and_then(|pid| u32::try_from(pid).ok());
    // Open the pidfd first. If the keeper then replies, it was alive at this point, so its pid was not reused.
    let keeper = peer.map_or(Ok(None), process::Held::open);
    let keeper = keeper.map_err(|source| KeeperError::Kernel { what: "open a pidfd for the keeper", source })?;
    let mut mail = greet(env, stream, environment())?;
    let met = tokio::time::timeout(ATTACHES_WITHIN, attach(&mut mail)).await;
    let of = |held| Body::Process { held, child: None };
    match (met, keeper) {
        (Ok(None), _) => Ok(None),
        (Ok(Some(inventory)), Some(keeper)) => Ok(Some(Connection { mail, keeper: of(keeper), inventory })),
        (Err(_), Some(keeper)) => {
            tracing::error!(keeper = keeper.id(), "the keeper does not respond; killing it and its programs");
            Connection { mail, keeper: of(keeper), inventory: Inventory::EMPTY }.end().await;
            Ok(None)
        }
        (Ok(Some(_)) | Err(_), None) => Err(KeeperError::Taken { folder: folder.to_owned() }),
    }
}

/// Attaches to a simulated keeper. Returns `None` if none is running.
async fn meet_simulated(env: &Env, keeper: &SimulatedKeeper) -> Option<Connection> {
    let mut mail = greet(env, keeper.knock()?, Environment::new()).ok()?;
    let inventory = attach(&mut mail).await?;
    Some(Connection { mail, keeper: Body::Simulated(keeper.clone()), inventory })
}

/// Sends the attach message, with the environment for programs and the offered protocol level.
fn greet(env: &Env, stream: impl ByteStream, mut environment: Environment) -> Result<Mail<Tale>, KeeperError> {
    environment.extend(CString::new(FeatureLevel::LATEST.to_string()).map(|level| (LEVEL_VARIABLE.into(), level)));
    let mut mail = Mail::open(env, stream);
    match mail.tell(&Order::Attach { environment }) {
        Ok(()) => Ok(mail),
        Err(error) => {
            let source = io::Error::other(error);
            Err(KeeperError::Kernel { what: "hand its environment to the keeper", source })
        }
    }
}

/// Reads the keeper's inventory. Returns `None` if the connection closes first.
async fn attach(mail: &mut Mail<Tale>) -> Option<Inventory> {
    let mut inventory = Inventory::EMPTY;
    loop {
        match mail.next().await? {
            Tale::Holds(held) => inventory.held.push(held),
            Tale::Level(level) => inventory.level = FeatureLevel(level),
            Tale::Grace { attempt, grace_ms } => drop(inventory.graces.insert(attempt, Span(grace_ms))),
            Tale::Rules { attempt, rules } => drop(inventory.rules.insert(attempt, rules)),
            Tale::Attached { lease } => return Some(Inventory { lease, ..inventory }),
            Tale::Started { .. }
            | Tale::Ended { .. }
            | Tale::EndedMasked { .. }
            | Tale::Log { .. }
            | Tale::LogSlice { .. }
            | Tale::LogCheckpoint { .. }
            | Tale::LogStart(_)
            | Tale::Pong => {}
        }
    }
}

/// The base environment of programs: that of this process, without the `ANTFARM_` variables.
fn environment() -> Environment {
    let all = std::env::vars_os().map(|(name, value)| (name.into_vec(), value.into_vec()));
    let inherited = all.filter(|(name, _)| !name.starts_with(b"ANTFARM_"));
    // No variable is dropped here, because a process environment cannot contain a NUL.
    inherited.filter_map(|(name, value)| Some((CString::new(name).ok()?, CString::new(value).ok()?))).collect()
}

//! Tests of bundles, inputs and outputs. The test acts as the leader and as the forager's programs.

mod downloads;
mod programs;
mod store;
mod uploads;

use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use antfarm_env::{Env, SystemEnvironment};
use antfarm_forager::{
    ForagerConfig, ForagerHandle, ForagerOptions, Host, KeeperKind, ProgramCall, ProgramEnd, ProgramOptions,
    ProgramSimulator, SimulatedKeeper, ToolProgram,
};
use antfarm_model::{Epoch, FilePattern, Namespace, StoreMarker};
use antfarm_protocol::headers::LEVEL;
use antfarm_protocol::{
    Accept, Assign, ClusterStore, Extension, FilesResult, ForagerMessage, Hello, Outcome, StoreStatus, TaskFiles,
    TaskResult, Transfer,
};
use antfarm_storage::SystemDisk;
use antfarm_store::{InjectedBackend, MemoryBackend, Store};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use crate::queen::{Fixture, Queen, Session, TIMEOUT, assign, attempt, name, start_with_options};

const MARKER: StoreMarker = StoreMarker { namespace: Namespace([1, 2]), id: 9 };

/// A queen, a store with the marker, and the machine of a forager. Its tool `t` allows files, and `plain` does not.
struct Farm {
    fixture: Fixture,
    queen: Queen,
    backend: MemoryBackend,
    store: Store,
    host: Host,
    config: (ForagerConfig, ForagerOptions),
    programs: mpsc::UnboundedReceiver<Program>,
}

/// A program that has started, and runs until the test ends it.
struct Program {
    directory: Option<PathBuf>,
    exit: oneshot::Sender<ProgramEnd>,
}

struct Programs(Env, mpsc::UnboundedSender<Program>);

impl ProgramSimulator for Programs {
    fn env(&self) -> Env {
        self.0.clone()
    }

    fn run(&self, call: ProgramCall) -> Pin<Box<dyn Future<Output = ProgramEnd> + Send>> {
        let (exit, exited) = oneshot::channel();
        let _ = self.1.send(Program { directory: call.environment.get("PWD").map(PathBuf::from), exit });
        Box::pin(async { exited.await.unwrap_or(ProgramEnd { code: 1, output: String::new() }) })
    }
}

impl Program {
    fn path(&self, name: &str) -> PathBuf {
        self.directory.as_ref().expect("the program has a private directory").join(name)
    }

    /// Writes `out`, and exits with the result 7.
    fn succeed(self) {
        std::fs::write(self.path("out"), "output").expect("the private directory is writable");
        self.exit(0);
    }

    fn exit(self, code: i32) {
        self.exit.send(ProgramEnd { code, output: "7".into() }).expect("the program is running");
    }
}

impl Farm {
    async fn new() -> Self {
        let (fixture, mut queen, env) = (Fixture::new(), Queen::new(1).await, Env::new(SystemEnvironment::current()));
        queen.headers.push((LEVEL, "3"));
        let backend = MemoryBackend::default();
        let injected = InjectedBackend(Arc::new(backend.clone()));
        let store = injected.open(&env);
        store.write_marker(MARKER).await.expect("the store is available");
        let (started, programs) = mpsc::unbounded_channel();
        let keeper = KeeperKind::Simulated(SimulatedKeeper::new(Arc::new(Programs(env, started))));
        let (mut config, mut options) = (fixture.config(&[&queen]), ForagerOptions::default());
        config.tools.extend(["t", "plain"].map(|tool| (name(tool), ToolProgram { command: vec![tool.into()] })));
        let mut program = ProgramOptions::default();
        program.allow_files = true;
        options.programs.insert(name("t"), program);
        options.store_backend = Some(injected);
        let host = Host { boot_id: "first".into(), keeper };
        Self { fixture, queen, backend, store, host, config: (config, options), programs }
    }

    fn launch(&self) -> impl Future<Output = ForagerHandle> + use<> {
        start_with_options(self.host.clone(), Arc::new(SystemDisk), self.config.clone())
    }

    /// Registers the forager in epoch 3, and names the store.
    async fn lead(&mut self) -> (Session, Hello) {
        let (mut session, hello) = self.queen.lead(3).await;
        name_store(&mut session, MARKER).await;
        (session, hello)
    }

    /// Starts a forager, and waits until it has verified the store.
    async fn start(&mut self) -> (ForagerHandle, Session) {
        let forager = self.launch().await;
        let (mut session, _) = self.lead().await;
        wait_for_store(&mut session, MARKER, StoreStatus::Same).await;
        (forager, session)
    }

    async fn program(&mut self) -> Program {
        timeout(TIMEOUT, self.programs.recv()).await.expect("a program starts").expect("the simulator exists")
    }

    /// Assigns an attempt with the output `out`, and waits for its start.
    async fn producer(&mut self, session: &mut Session, assign: Assign) -> Program {
        let attempt = assign.attempt;
        send(session, with_outputs(attempt.fence.0), assign).await;
        assert_eq!(session.receive().await, Accept { attempts: vec![attempt] }.into());
        self.program().await
    }

    async fn wait_for_no_directories(&self) {
        let parent = self.fixture.path("data/files/attempts");
        let removed = async {
            while std::fs::read_dir(&parent).expect("an attempt had a directory").next().is_some() {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        timeout(TIMEOUT, removed).await.expect("the private directories are removed");
    }
}

fn no_files(fence: u64) -> TaskFiles {
    TaskFiles { attempt: attempt(fence), bundle: None, has_inputs: false, outputs: Vec::new(), namespace: None }
}

fn with_outputs(fence: u64) -> TaskFiles {
    let outputs = vec![FilePattern::new("out").expect("a pattern")];
    TaskFiles { outputs, namespace: Some(MARKER.namespace), ..no_files(fence) }
}

fn task(fence: u64) -> Assign {
    assign(fence, "t", "null")
}

async fn send(session: &mut Session, files: TaskFiles, assign: Assign) {
    session.send_extension(Extension::Files(Box::new(files))).await;
    session.send([assign]).await;
}

async fn name_store(session: &mut Session, marker: StoreMarker) {
    session.send_extension(Extension::ClusterStore(ClusterStore { epoch: Epoch(3), marker })).await;
}

/// Waits for a report with this status, and returns its text.
async fn wait_for_store(session: &mut Session, marker: StoreMarker, status: StoreStatus) -> String {
    let select = |extension| match extension {
        Extension::ForagerStore(report) if (report.marker, report.status) == (marker, status) => Some(report.detail),
        _ => None,
    };
    session.extension(select).await
}

/// Waits until the forager reports a transfer that is delayed by an error.
async fn delayed_transfer(session: &mut Session) -> Transfer {
    let select = |extension| match extension {
        Extension::Transfers(listed) => listed.transfers.into_iter().find(|transfer| transfer.error.is_some()),
        _ => None,
    };
    session.extension(select).await
}

async fn files_result(session: &mut Session) -> FilesResult {
    let select = |extension| match extension {
        Extension::FilesResult(result) => Some(*result),
        _ => None,
    };
    session.extension(select).await
}

/// The kind and message of the next report, which must be a failure.
async fn failure(session: &mut Session) -> String {
    match session.receive().await {
        ForagerMessage::Result(TaskResult { outcome: Outcome::Failed { kind, message }, .. }) => {
            format!("{kind:?}: {message}")
        }
        other => panic!("not a failure: {other:?}"),
    }
}

fn read(path: impl AsRef<Path>) -> String {
    std::fs::read_to_string(path).expect("the file exists")
}

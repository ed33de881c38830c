//! A test harness that runs attempts without an event loop, under a real keeper process.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use antfarm_env::{Env, SystemEnvironment};
use antfarm_model::{CostClass, EffectClass, Epoch, Fence, GraphNo, Incarnation, Name, NodeNo, SHELL_TOOL};
use antfarm_protocol::session::{Assignment, Command, Options, Task};
use antfarm_protocol::{AttemptRef, JsonText};
use antfarm_storage::{Disk, SystemDisk};
use tokio::sync::{Mutex, mpsc};

use crate::attempt::{AttemptEvent, End, ResultLimit, Stop, StopCause, WorkerLimits};
use crate::executor::{Context, Job, Program, Tool};
use crate::keeper::{self, Deadlines, KeeperClient, KeeperCommand};
use crate::process::ProcessMark;
use crate::runner::{Run, Runner};

/// The timeout for any wait in a test.
const TIMEOUT: Duration = Duration::from_mins(1);

/// The polling interval when waiting for another process.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

pub(crate) fn name(text: &str) -> Name {
    Name::new(text).expect("a name")
}

/// An assignment of the tool `t`.
pub(crate) fn assign(fence: u64, args: &str) -> Assignment {
    assign_as(fence, EffectClass::Guarded, args)
}

pub(crate) fn assign_as(fence: u64, effects: EffectClass, args: &str) -> Assignment {
    let task = Task {
        graph_id: name("g"),
        node_id: name("n"),
        array: true,
        tool: name("t"),
        effects,
        class: CostClass::Io,
        command: Command::Tool(JsonText::new(args).expect("JSON")),
        options: Options::default(),
        timeout_ms: 60_000,
    };
    Assignment {
        epoch: Epoch(7),
        incarnation: Incarnation(7),
        attempt: AttemptRef { graph: GraphNo(1), node: NodeNo(2), index: 3, fence: Fence(fence) },
        attempt_number: 2,
        deadline_ms: Some(5_000),
        item_key: None,
        task: Arc::new(task),
    }
}

/// An executor with its own data directory.
pub(crate) struct Harness {
    runner: Runner,
    data: PathBuf,
    events_in: Mutex<mpsc::Receiver<(AttemptRef, AttemptEvent)>>,
}

/// A running attempt.
pub(crate) struct RunningAttempt<'a> {
    harness: &'a Harness,
    run: Run,
}

impl Harness {
    /// Uses real files under `dir`, and limits results to 1,000 bytes.
    pub(crate) fn new(dir: &Path) -> Self {
        Self::on(Arc::new(SystemDisk), dir)
    }

    pub(crate) fn on(disk: Arc<dyn Disk>, dir: &Path) -> Self {
        let data = dir.join("data");
        std::fs::create_dir_all(data.join("work")).expect("the temporary directory is writable");
        let env = Env::new(SystemEnvironment::current());
        let (events, events_in) = mpsc::channel(8);
        // The keeper exits with the test process, so a failed test does not leave it behind.
        let exit_with = ProcessMark::of(std::process::id());
        let keeper_context = keeper::Context {
            env: env.clone(),
            keeper_kind: KeeperCommand { program: antfarm_testkit::binary().to_owned(), exit_with }.into(),
            data: data.clone(),
            withheld: Vec::new(),
            cgroup: None,
            worker_limits: WorkerLimits::default(),
            memory_budget: None,
            result_bytes: ResultLimit::new(1_000),
            events: events.clone(),
        };
        let keeper = KeeperClient::open(keeper_context, None);
        let context =
            Context { env, disk, forager: name("f"), append_dirs: None, result_bytes: ResultLimit::new(1_000) };
        Self { runner: Runner::new(context, keeper, events), data, events_in: Mutex::new(events_in) }
    }

    pub(crate) fn start(&self, tool: Tool, mut assign: Assignment) -> RunningAttempt<'_> {
        if matches!(&tool, Tool::Program(program) if matches!(**program, Program::Shell { .. })) {
            let task = Arc::make_mut(&mut assign.task);
            task.command = Command::new(&name(SHELL_TOOL), task.command.args().clone());
        }
        self.runner.keeper.set_lease(Deadlines::NEVER);
        let job = Job {
            attach_in: None,
            assign: Arc::new(assign),
            directory: None,
            bundle: None,
            allocation: None,
            slot_wait: None,
            mark: self.runner.context.env.random(),
        };
        RunningAttempt { run: self.runner.start(tool, job), harness: self }
    }

    pub(crate) async fn end(&self, tool: Tool, assign: Assignment) -> End {
        let attempt = assign.attempt;
        let (end, _) = self.start(tool, assign).end().await;
        self.runner.keeper.forget(vec![attempt]);
        end
    }

    /// Shuts the keeper down, and checks that it removes all working directories.
    pub(crate) async fn shut_down(self) {
        self.runner.keeper.shut_down().await;
        let work = self.data.join("work");
        let left = || std::fs::read_dir(&work).expect("it exists").count();
        let all_gone = async {
            while left() > 0 {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        tokio::time::timeout(TIMEOUT, all_gone).await.expect("the working directories are removed");
    }

    async fn next(&self) -> AttemptEvent {
        let next = tokio::time::timeout(TIMEOUT, async { self.events_in.lock().await.recv().await }).await;
        next.expect("an event arrives in time").expect("the channel is open").1
    }
}

impl RunningAttempt<'_> {
    /// Waits for the program to start, and returns its pid.
    pub(crate) async fn process(&mut self) -> u32 {
        match self.harness.next().await {
            AttemptEvent::Process(process) => process.id,
            other @ (AttemptEvent::Ended { .. }
            | AttemptEvent::LiveLog { .. }
            | AttemptEvent::StoredLog { .. }
            | AttemptEvent::Checkpoint(_)) => panic!("it should run: {other:?}"),
        }
    }

    /// Waits for the attempt to end, and returns its end and its log.
    pub(crate) async fn end(&mut self) -> (End, String) {
        loop {
            if let AttemptEvent::Ended { end, log, .. } = self.harness.next().await {
                return (end, String::from_utf8_lossy(&log.end()).into_owned());
            }
        }
    }

    /// Cancels the attempt, and waits for its end.
    pub(crate) async fn stop(mut self, grace: Duration) -> End {
        self.run.stop(Stop { grace, cause: StopCause::Cancelled });
        self.end().await.0
    }
}

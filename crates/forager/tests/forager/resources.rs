//! A forager allocates its capacity, and measures and limits real programs.

use std::sync::Arc;

use antfarm_forager::{ForagerConfig, ForagerHandle, ForagerOptions, ProgramOptions};
use antfarm_model::{Enforcement, ResourceUsage, Resources};
use antfarm_protocol::headers::LEVEL;
use antfarm_protocol::{
    Accept, Extension, FailureKind, ForagerMessage, Outcome, Reject, RejectReason, TaskResources, TaskResult,
};
use antfarm_storage::SystemDisk;

use crate::queen::{
    Fixture, Queen, Session, assign, attempt, cancel, host, kill, name, pid_in, simulated_process, start_with_options,
    wait_for_exit,
};

const MIB: u64 = 1 << 20;

/// Holds 20 MiB until it is killed, because nothing reads its output.
const HOLD: &str = "dd if=/dev/zero bs=20M count=1 | sleep 600";

/// Writes the attempt's GPU id into the file named after its fence, and runs until the file `go` exists.
const USE_GPU: &str = "trap '' TERM; echo $CUDA_VISIBLE_DEVICES > $ANTFARM_FENCE; until [ -e go ]; do sleep 0.01; done";

/// A queen, and a forager whose tool `t` runs a script of each attempt's own.
struct Farm {
    fixture: Fixture,
    queen: Queen,
    config: ForagerConfig,
    options: ForagerOptions,
}

impl Farm {
    async fn new() -> Self {
        let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
        queen.headers.push((LEVEL, "3"));
        let mut config = fixture.config_with(&[&queen], "cd $1; . ./$ANTFARM_FENCE.sh");
        (config.slots, config.kill_grace) = (8, "5m".parse().expect("a length of time"));
        let mut options = ForagerOptions::default();
        options.resources = amounts("cpus=4,memory=1GiB,gpus=2,seats=1").into();
        Self { fixture, queen, config, options }
    }

    fn launch(&self) -> impl Future<Output = ForagerHandle> + use<> {
        start_with_options(host(), Arc::new(SystemDisk), (self.config.clone(), self.options.clone()))
    }

    async fn start(&mut self) -> (ForagerHandle, Session) {
        (self.launch().await, self.queen.lead(3).await.0)
    }

    /// Assigns a script, and returns whether the forager had room for it.
    async fn offer(&self, session: &mut Session, fence: u64, resources: &str, script: &str) -> bool {
        std::fs::write(self.fixture.path(&format!("{fence}.sh")), script).expect("the directory is writable");
        offer(session, fence, resources, ("t", "null")).await
    }

    async fn run(&self, session: &mut Session, fence: u64, resources: &str, script: &str) -> (String, ResourceUsage) {
        assert!(self.offer(session, fence, resources, script).await);
        end(session).await
    }

    fn release(&self) {
        std::fs::write(self.fixture.path("go"), "").expect("the directory is writable");
    }
}

fn amounts(text: &str) -> Resources {
    text.parse().expect(text)
}

async fn offer(session: &mut Session, fence: u64, resources: &str, (tool, args): (&str, &str)) -> bool {
    let attempt = attempt(fence);
    if !resources.is_empty() {
        session.send_extension(Extension::Resources(TaskResources { attempt, resources: amounts(resources) })).await;
    }
    session.send([assign(fence, tool, args)]).await;
    match session.receive().await {
        ForagerMessage::Accept(Accept { attempts }) if attempts == [attempt] => true,
        ForagerMessage::Reject(Reject { reason: RejectReason::NoSlot, .. }) => false,
        other => panic!("{other:?}"),
    }
}

/// The next result, or the message of a kill, with the usage that must precede it.
async fn end(session: &mut Session) -> (String, ResourceUsage) {
    let text = match session.receive().await {
        ForagerMessage::Result(TaskResult { outcome: Outcome::Succeeded { result }, .. }) => result.as_str().to_owned(),
        ForagerMessage::Result(TaskResult {
            outcome: Outcome::Failed { kind: FailureKind::Signal, message }, ..
        }) => message.to_string(),
        other => panic!("{other:?}"),
    };
    assert!(session.has_extension(|sent| matches!(sent, Extension::Usage(_))));
    let usage = |sent| if let Extension::Usage(sent) = sent { Some(sent.usages[0].usage) } else { None };
    (text, session.extension(usage).await)
}

#[tokio::test]
async fn the_capacity_precedes_the_first_hello_and_built_in_tools_count_against_it() {
    let mut farm = Farm::new().await;
    let (_forager, mut session) = (farm.launch().await, farm.queen.session().await);
    session.hello().await;
    assert!(session.has_extension(|sent| matches!(sent, Extension::Capacity(sent) if sent.capacity.gpus == Some(2))));
    session.lead(3, Some(60_000)).await;
    let sleep = ("sleep", r#"{"ms": 600000}"#);
    assert!(offer(&mut session, 10, "seats=1", sleep).await);
    assert!(offer(&mut session, 10, "seats=1", sleep).await, "a repeated assignment needs no second seat");
    assert!(!offer(&mut session, 11, "seats=1", sleep).await);
    session.send([cancel(10)]).await;
    session.receive().await;
    assert!(offer(&mut session, 12, "seats=1", sleep).await);
}

#[tokio::test]
async fn a_request_replaces_the_gpus_of_a_tool_but_not_its_thread_count() {
    let (mut farm, mut tool) = (Farm::new().await, ProgramOptions::default());
    tool.env.extend(["CUDA_VISIBLE_DEVICES", "OMP_NUM_THREADS"].map(|name| (name.to_owned(), "7".to_owned())));
    farm.options.programs.insert(name("t"), tool);
    let (_forager, mut session) = farm.start().await;
    let script = r#"echo \"${CUDA_VISIBLE_DEVICES-unset}/$OMP_NUM_THREADS/$ANTFARM_CPUS/$ANTFARM_MEMORY_BYTES\""#;
    for (fence, request, expected) in
        [(10, "cpus=1.5,memory=64MB,gpus=2", "0,1/7/2/64000000"), (11, "seats=1", "/7//"), (12, "", "7/7//")]
    {
        assert_eq!(farm.run(&mut session, fence, request, script).await.0.trim_matches('"'), expected);
    }
}

#[tokio::test]
async fn a_gpu_stays_taken_across_a_crash_and_a_cancellation_until_its_program_is_gone() {
    let (mut farm, process) = (Farm::new().await, simulated_process());
    process.spawn(farm.launch()).await.expect("it starts");
    let (mut session, _) = farm.queen.lead(3).await;
    assert!(farm.offer(&mut session, 10, "gpus=1,cpus=3", USE_GPU).await);
    assert_eq!(pid_in(&farm.fixture.path("10")).await, 0);
    kill(process).await;

    farm.options.resources = amounts("cpus=2,gpus=2").into();
    let (_forager, mut session) = farm.start().await;
    session.send([cancel(10)]).await;
    assert!(!farm.offer(&mut session, 11, "gpus=2", "").await);
    assert!(!farm.offer(&mut session, 12, "cpus=0.5", "").await);
    assert_eq!(farm.run(&mut session, 13, "gpus=1", "echo $CUDA_VISIBLE_DEVICES").await.0, "1");
    farm.release();
    assert!(matches!(session.receive().await, ForagerMessage::Cancelled(_)));
    assert!(farm.offer(&mut session, 14, "gpus=2,cpus=2", "").await);
}

#[tokio::test]
async fn a_tree_is_killed_at_its_limit_without_a_forager_and_its_usage_is_resent_after_each_restart() {
    let (mut farm, process) = (Farm::new().await, simulated_process());
    process.spawn(farm.launch()).await.expect("it starts");
    let (mut session, _) = farm.queen.lead(3).await;
    let script = format!("echo $$ > pid; until [ -e go ]; do sleep 0.01; done; (setsid {HOLD} &); {HOLD}");
    assert!(farm.offer(&mut session, 10, "memory=32MiB", &script).await);
    let program = pid_in(&farm.fixture.path("pid")).await;
    kill(process).await;
    farm.release();
    wait_for_exit(program).await;
    for _ in 0..2 {
        let (forager, mut session) = farm.start().await;
        let (message, usage) = end(&mut session).await;
        let peak = usage.peak_memory_bytes.div_ceil(MIB);
        assert!(message.contains(&format!("limit of 32MiB (resources.memory), with a peak of {peak}MiB")), "{message}");
        assert!(usage.out_of_memory && peak > 32, "{usage:?}");
        forager.stop();
        forager.wait().await.expect("it was asked to stop");
    }
}

#[tokio::test]
async fn a_program_without_a_request_is_killed_when_all_together_near_the_foragers_limit() {
    let mut farm = Farm::new().await;
    farm.options.shared_memory_limit = Some(80 * MIB);
    let (_forager, mut session) = farm.start().await;
    let larger = "dd if=/dev/zero bs=25M count=1 | until [ -e go ]; do sleep 0.02; done";
    assert!(farm.offer(&mut session, 10, "memory=32MiB", larger).await);
    let (message, usage) = farm.run(&mut session, 11, "", HOLD).await;
    assert!(message.contains("programs together exceeded 40MiB") && !usage.out_of_memory, "{message}");
    farm.release();
    assert_eq!(end(&mut session).await.0, "null");
}

#[tokio::test]
async fn pages_that_forked_processes_share_count_once() {
    let mut farm = Farm::new().await;
    let (_forager, mut session) = farm.start().await;
    let script = "text=$(yes | head -c 4000000); for n in $(seq 30); do (sleep 1.2; :) & done; wait";
    assert_eq!(farm.run(&mut session, 10, "memory=64MiB", script).await.0, "null");
}

#[tokio::test]
async fn without_enforcement_a_program_may_exceed_its_request() {
    let mut farm = Farm::new().await;
    farm.options.enforcement = Some(Enforcement::None);
    let (_forager, mut session) = farm.start().await;
    let script = "dd if=/dev/zero bs=20M count=1 | (head -c 1 > /dev/null; sleep 0.5)";
    assert_eq!(farm.run(&mut session, 10, "memory=8MiB", script).await.0, "null");
}

#[tokio::test]
async fn usage_includes_orphans_but_not_earlier_attempts_of_the_same_sentry() {
    let mut farm = Farm::new().await;
    let (_forager, mut session) = farm.start().await;
    let script = "(dd if=/dev/zero of=/dev/null bs=100M count=10 3>&1 &) | cat; echo $PPID";
    let (sentry, large) = farm.run(&mut session, 10, "", script).await;
    let (same_sentry, small) = farm.run(&mut session, 11, "", "echo $PPID").await;
    assert_eq!(sentry, same_sentry);
    assert!(large.peak_memory_bytes >= 100 * MIB && large.run_ms > 0, "{large:?}");
    assert!((1..50 * MIB).contains(&small.peak_memory_bytes) && small.cpu_ms < large.cpu_ms, "{small:?}");
}

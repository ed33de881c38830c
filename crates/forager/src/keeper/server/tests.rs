//! Tests of the keeper server: idle exit, leases, suspension and report batching.

use std::sync::atomic::{AtomicU64, Ordering};

use antfarm_env::{Environment, Stream, SystemEnvironment, Task};
use antfarm_model::{Fence, GraphNo, NodeNo, Span};
use tokio::io::AsyncWriteExt;
use tokio::net::UnixStream;

use super::work_dirs::WorkDirs;
use super::*;
use crate::attempt::WorkerLimits;
use crate::keeper::codec;

/// Clocks that the test advances manually. Spawned tasks never run.
#[derive(Clone, Default)]
struct Clocks {
    monotonic_ms: Arc<AtomicU64>,
    suspended_ms: Arc<AtomicU64>,
}

impl Environment for Clocks {
    fn monotonic(&self) -> Duration {
        Duration::from_millis(self.monotonic_ms.load(Ordering::Relaxed))
    }

    fn boot_time(&self) -> Duration {
        self.monotonic() + Duration::from_millis(self.suspended_ms.load(Ordering::Relaxed))
    }

    fn wall_ms(&self) -> u64 {
        0
    }

    fn random(&self) -> u64 {
        0
    }

    fn spawn(&self, _: Task) {}
}

impl Clocks {
    fn pass(&self, time: Duration) {
        let ms = u64::try_from(time.as_millis()).expect("a test is short");
        self.monotonic_ms.fetch_add(ms, Ordering::Relaxed);
    }
}

fn server() -> (Server, Clocks) {
    let clocks = Clocks::default();
    clocks.pass(Duration::from_hours(1));
    let env = Env::new(clocks.clone());
    let backend = Backend::Programs(Directory { work_dirs: WorkDirs::new(env.clone(), "/nowhere".into()), mark: 2 });
    (Server::new(env, backend), clocks)
}

fn attempt() -> AttemptRef {
    AttemptRef { graph: GraphNo(1), node: NodeNo(2), index: 0, fence: Fence(3) }
}

fn start(guarded: bool) -> KeeperRequest {
    start_of(attempt(), guarded)
}

fn start_of(attempt: AttemptRef, guarded: bool) -> KeeperRequest {
    KeeperRequest::Start(Box::new(program(attempt, guarded)))
}

fn program(attempt: AttemptRef, guarded: bool) -> Start {
    let command = vec!["/bin/true".to_owned()];
    Start { attempt, mark: 1, guarded, command, input: "null".into(), output_bytes: 1_000, ..Start::default() }
}

fn lease(server: &Server, length: Duration) -> KeeperRequest {
    KeeperRequest::Lease(Deadlines {
        stop_at: server.env.boot_time() + length,
        kill_at: server.env.boot_time() + 2 * length,
    })
}

fn ended(server: &Server) -> Option<&Ended> {
    server.attempts[&attempt()].ended.as_ref()
}

#[test]
fn idle_keeper_exits_only_after_the_idle_timeout() {
    let (mut server, clocks) = server();
    assert!(!server.is_done());
    clocks.pass(IDLE_TIMEOUT / 2);
    assert!(!server.is_done());
    clocks.pass(IDLE_TIMEOUT / 2);
    assert!(server.is_done());
}

#[test]
fn the_keeper_does_not_exit_until_a_forager_acknowledges_its_results() {
    let (mut server, clocks) = server();
    server.handle_request(start(false));
    clocks.pass(100 * IDLE_TIMEOUT);
    assert!(!server.is_done(), "it runs");
    server.report(attempt(), Report::Ended(Ended::not_started("it is a test".into(), None)));
    clocks.pass(100 * IDLE_TIMEOUT);
    assert!(!server.is_done(), "its result is not acknowledged");
    server.handle_request(KeeperRequest::Forget { attempts: vec![attempt()] });
    assert!(!server.is_done());
    clocks.pass(IDLE_TIMEOUT);
    assert!(server.is_done());
}

#[tokio::test]
async fn a_keeper_with_an_attached_forager_exits_only_on_request_and_with_no_running_program() {
    let (mut server, clocks) = server();
    let (ours, _theirs) = UnixStream::pair().expect("a socket pair");
    let forager = Channel::to_forager(&Env::new(SystemEnvironment::current()), ours);
    server.attach(Attach { forager, environment: Vec::new(), level: KeeperLevel::Plain });
    clocks.pass(100 * IDLE_TIMEOUT);
    assert!(!server.is_done());
    server.handle_request(start(false));
    server.handle_request(KeeperRequest::Forget { attempts: vec![attempt()] });
    server.handle_request(KeeperRequest::Shutdown);
    assert!(!server.is_done(), "a running attempt cannot be discarded");
    server.report(attempt(), Report::Ended(Ended::not_started("it is a test".into(), None)));
    assert!(server.is_done());
}

#[test]
fn the_keeper_starts_a_guarded_attempt_only_with_a_lease_and_never_starts_an_attempt_twice() {
    let (mut server, clocks) = server();
    server.handle_request(start(true));
    assert_eq!(ended(&server).and_then(|ended| ended.stopped), Some(StopCause::Interrupted));
    server.handle_request(lease(&server, Duration::from_secs(1)));
    server.handle_request(start(true));
    assert!(ended(&server).is_some(), "an ended attempt is not started again");
    server.handle_request(KeeperRequest::Forget { attempts: vec![attempt()] });
    server.handle_request(start(true));
    assert!(ended(&server).is_none());
    clocks.pass(Duration::from_secs(1));
    server.handle_request(KeeperRequest::Forget { attempts: vec![attempt()] });
    assert!(server.attempts.contains_key(&attempt()), "a running attempt cannot be discarded");
}

#[test]
fn a_machine_suspension_revokes_the_keepers_lease_until_the_forager_sends_a_new_lease() {
    let (mut server, clocks) = server();
    server.handle_request(lease(&server, Duration::from_hours(1)));
    server.handle_request(start(true));
    let deadlines = |server: &Server| server.attempts[&attempt()].deadlines();
    server.check_suspension();
    assert_eq!(deadlines(&server), server.lease);
    clocks.suspended_ms.store(1_000, Ordering::Relaxed);
    server.check_suspension();
    assert_eq!((deadlines(&server), server.lease), (Deadlines::PAST, Deadlines::PAST));
    server.handle_request(lease(&server, Duration::from_hours(1)));
    server.check_suspension();
    assert!(deadlines(&server).stop_at > server.env.boot_time(), "a new grant extends the deadlines again");
}

#[test]
fn an_exit_report_is_delayed_only_if_other_attempts_run_and_no_stop_was_requested() {
    let (mut server, clocks) = server();
    let [one, two, three] = [1, 2, 3].map(|fence| AttemptRef { fence: Fence(fence), ..attempt() });
    let end = |server: &mut Server, attempt| {
        server.report(attempt, Report::Ended(Ended::not_started("it is a test".into(), None)));
        server.send_exits();
        server.exit_batch.due_in(server.env.monotonic())
    };
    for attempt in [one, two, three] {
        server.handle_request(start_of(attempt, false));
    }
    clocks.pass(Duration::from_millis(80));
    assert_eq!(end(&mut server, one), Some(Duration::from_millis(10)));
    clocks.pass(Duration::from_millis(10));
    server.send_exits();
    assert_eq!(server.exit_batch.due_in(server.env.monotonic()), None, "the report was sent");
    server.handle_request(KeeperRequest::Stop { attempt: two, grace_ms: 1_000, cause: StopCause::Cancelled });
    assert_eq!(end(&mut server, two), None, "a requested stop is reported at once");
    assert_eq!(end(&mut server, three), None, "the last running attempt is reported at once");
}

#[test]
fn a_disconnect_grace_period_lets_running_attempts_outlive_the_lease_but_does_not_let_new_ones_start() {
    let (mut server, clocks) = server();
    let second = Duration::from_secs(1);
    let with_grace = |attempt| KeeperRequest::Start(Box::new(Start { grace: Span(60_000), ..program(attempt, true) }));
    server.handle_request(lease(&server, second));
    server.handle_request(with_grace(attempt()));
    for _ in 0..2 {
        assert_eq!(server.attempts[&attempt()].deadlines().kill_at, server.lease.kill_at + 60 * second);
        server.handle_request(lease(&server, 2 * second));
    }
    clocks.pass(2 * second);
    let late = AttemptRef { index: 1, ..attempt() };
    server.handle_request(with_grace(late));
    assert!(!server.attempts[&late].is_running());
    server.handle_request(KeeperRequest::Lease(Deadlines::PAST));
    assert_eq!(server.attempts[&attempt()].deadlines(), Deadlines::PAST);
}

#[tokio::test]
async fn a_start_with_an_unknown_field_ends_as_not_started_and_the_connection_stays_open() {
    let (env, level) = (Env::new(SystemEnvironment::current()), KeeperLevel::LATEST);
    let (connections, incoming) = mpsc::channel(1);
    let (ours, theirs) = tokio::io::duplex(1 << 10);
    connections.try_send(Box::new(theirs) as Stream).expect("there is room");
    let keeper = server().0.serve(Listener::in_memory(&env, incoming));
    let forager = async {
        let encode = |request| codec::encode_request(request, level).expect("it is short");
        let attach = encode(KeeperRequest::Attach { environment: Vec::new(), level });
        let mut ours = ours;
        let newer = codec::tests::with_field(&encode(start(false)), "nice", &[5]);
        ours.write_all(&[attach, newer].concat()).await.expect("it is open");
        let mut channel = Channel::to_keeper(&env, ours);
        assert!(matches!(channel.next().await, Some(KeeperEvent::Attached(_))));
        let reason = "the keeper is too old for the field `nice` of this attempt; restart the forager while idle";
        let ended = Ended::not_started(reason.to_owned(), None);
        assert_eq!(channel.next().await, Some(KeeperEvent::Ended { attempt: attempt(), ended }));
        channel.send(KeeperRequest::Ping, level).expect("it is short");
        assert_eq!(channel.next().await, Some(KeeperEvent::Pong));
        channel.send(KeeperRequest::Shutdown, level).expect("it is short");
        assert_eq!(channel.next().await, None);
    };
    tokio::time::timeout(Duration::from_mins(1), async { tokio::join!(keeper, forager) }).await.expect("it ends");
}

#[test]
fn an_attempt_that_was_sent_ahead_needs_a_free_slot_and_the_lease_and_waits_for_a_bounded_time() {
    let ((mut server, clocks), second) = (server(), Duration::from_secs(1));
    let [first, leased, stopped, unleased, unguarded, overdue] =
        [4, 5, 6, 7, 8, 9].map(|it| AttemptRef { fence: Fence(it), ..attempt() });
    server.handle_request(KeeperRequest::WorkerLimits(WorkerLimits { slots: 1, ..WorkerLimits::default() }));
    server.handle_request(lease(&server, second));
    server.handle_request(start_of(first, false));
    for attempt in [leased, stopped, unleased, unguarded, overdue] {
        let start = program(attempt, ![unguarded, overdue].contains(&attempt));
        let (worker, slot_wait) = (Some(Box::default()), Some(2 * second));
        server.start(Box::new(Start { worker, slot_wait, grace: Span(60_000), ..start }), None);
    }
    let finish = |server: &mut Server, attempt| {
        server.ended(attempt, Ended::without_output(Exit::Code(0), None));
        server.dispatch();
    };
    server.dispatch();
    assert!(!server.pool.has_workers(), "an ordinary program has the slot");
    finish(&mut server, first);
    assert!(server.pool.has_workers() && !server.pool.has_waiting());

    server.handle_request(KeeperRequest::Stop { attempt: stopped, grace_ms: 0, cause: StopCause::Cancelled });
    clocks.pass(second);
    finish(&mut server, leased);
    assert_eq!(server.slot_queue.len(), 1, "the slot of a returned attempt goes to the next one");
    clocks.pass(second);
    server.dispatch();
    let end = |attempt| server.attempts[&attempt].ended.clone().map(|report| (report.exit, report.stopped));
    for attempt in [stopped, unleased, overdue] {
        assert_eq!(end(attempt), Some((Exit::NoSlot, None)));
    }
}

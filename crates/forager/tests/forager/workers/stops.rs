//! What ends with an attempt, a cancellation, the lease or the keeper.

use antfarm_model::{Epoch, Incarnation};
use antfarm_protocol::{Grace, Heartbeat, HeartbeatAck};
use antfarm_testkit::{kill, pause, resume, sentries_of};

use super::*;

/// Leaves a child, and an orphan in another session with an empty environment.
const SPAWN: &str = "sleep 600 & echo $! > child; (setsid env -i sleep 600 & echo $! > orphan)";

/// A lease that a test can wait out.
const SHORT_LEASE_MS: u64 = 3_000;

impl Farm {
    async fn has_spawned_processes(&self) -> bool {
        is_alive(self.pid("child").await) || is_alive(self.pid("orphan").await)
    }

    fn sentries(&self) -> Vec<i32> {
        sentries_of(&self.fixture.path("data"))
    }

    /// Like `hold`, but renews a short lease until the attempt runs.
    async fn hold_with_grace(&mut self, grace_ms: u64) -> u32 {
        let assign = self.next(("t", "null"), Guarded, "trap '' TERM; hold");
        if grace_ms > 0 {
            self.session.send_extension(Extension::Grace(Grace { attempt: assign.attempt, grace_ms })).await;
        }
        self.session.send([assign]).await;
        let file = format!("{}.pid", self.fence);
        while !self.fixture.path(&file).exists() {
            match self.session.next().await.expect("the session stays open") {
                ForagerMessage::Heartbeat(Heartbeat { sequence, .. }) => {
                    let (epoch, incarnation) = (Some(Epoch(3)), Some(Incarnation(3)));
                    self.session
                        .send([HeartbeatAck { epoch, incarnation, sequence, lease_ms: Some(SHORT_LEASE_MS) }])
                        .await;
                }
                other => assert!(matches!(other, ForagerMessage::Accept(_)), "{other:?}"),
            }
        }
        self.pid(&file).await
    }
}

#[tokio::test]
async fn the_processes_of_an_attempt_end_with_it_and_those_of_the_worker_stay() {
    let mut farm = Farm::start().await;
    farm.write("start.sh", "sleep 600 & echo $! > own");
    let (worker, own) = (farm.worker("t", Guarded).await, farm.pid("own").await);
    for _ in 0..2 {
        assert_eq!(farm.run(Guarded, SPAWN).await, worker.to_string());
        assert!(!farm.has_spawned_processes().await && is_alive(own));
    }
}

#[tokio::test]
async fn a_worker_is_dead_before_a_failure_with_side_effects_is_reported() {
    let mut farm = Farm::start().await;
    for effects in [Idempotent, Guarded, Irrevocable] {
        let worker = farm.worker("t", effects).await;
        assert_eq!(farm.run(effects, &format!(r#"trap '' TERM; {SPAWN}; reply '"error":"no"'"#)).await, "Exit: no");
        assert!(!is_alive(worker) && !farm.has_spawned_processes().await);
    }
}

#[tokio::test]
async fn the_worker_of_a_failed_attempt_runs_no_exit_handler() {
    let mut farm = Farm::start().await;
    for _ in 0..20 {
        assert_eq!(farm.run(Idempotent, r#"trap ': > committed' TERM EXIT; reply '"error":"no"'"#).await, "Exit: no");
    }
    assert!(!farm.fixture.path("committed").exists());
    assert_eq!(farm.worker("t", Idempotent).await, farm.worker("t", Idempotent).await);
}

#[tokio::test]
async fn a_cancellation_kills_the_whole_worker_even_before_it_is_ready() {
    let mut farm = Farm::start().await;
    let other = farm.worker("u", Pure).await;
    for start in ["", "fence=3; hold"] {
        farm.write("start.sh", start);
        let worker = farm.hold(Pure, &format!("trap '' TERM; {SPAWN}")).await;
        farm.session.send([cancel(farm.fence)]).await;
        assert_eq!(farm.end().await, "cancelled");
        assert!(!is_alive(worker) && !farm.has_spawned_processes().await && is_alive(other));
    }
    assert!(farm.log(farm.fence).await.contains("stopped before its first request"));
}

#[tokio::test]
async fn a_cancelled_irrevocable_attempt_keeps_the_reply_that_its_worker_still_sends() {
    let mut farm = Farm::with(|config, _| config.0.kill_grace = antfarm_model::Span::from_secs(300)).await;
    let worker = farm.hold(Irrevocable, "trap ': > go' TERM").await;
    farm.session.send([cancel(1)]).await;
    assert_eq!(farm.end().await, worker.to_string());
    assert!(!is_alive(worker));
}

/// Lets the lease expire while only one of the three processes runs.
async fn enforce_alone(has_forager: bool, paused: fn(&Farm) -> Vec<i32>) {
    let mut farm = Farm::leased(|config, _| config.0.slots = 4, SHORT_LEASE_MS).await;
    let unguarded = farm.worker("u", Pure).await;
    let long_grace = farm.hold_with_grace(600_000).await;
    let due = [farm.hold_with_grace(300).await, farm.hold_with_grace(0).await];
    if !has_forager {
        farm.exit(ForagerHandle::hand_over).await;
    }
    let paused = paused(&farm);
    paused.iter().copied().for_each(pause);
    for worker in due {
        wait_for_exit(worker).await;
    }
    paused.into_iter().for_each(resume);
    assert!(is_alive(long_grace) && is_alive(unguarded));
    if !has_forager {
        farm.restart().await;
    }
    assert_eq!(farm.end().await, "interrupted");
    farm.write("go", "");
    farm.fence = 2;
    assert_eq!(farm.end().await, long_grace.to_string());
}

#[tokio::test]
async fn forager_keeper_and_sentry_each_kill_a_guarded_worker_after_its_lease_and_grace() {
    tokio::join!(
        enforce_alone(true, |farm| [farm.sentries(), vec![farm.fixture.keeper()]].concat()),
        enforce_alone(false, Farm::sentries),
        enforce_alone(false, |farm| vec![farm.fixture.keeper()]),
    );
}

#[tokio::test]
async fn a_worker_ends_with_its_sentry_or_keeper() {
    let mut farm = Farm::start().await;
    for victim in [|farm: &Farm| farm.sentries()[0], |farm: &Farm| farm.fixture.keeper()] {
        farm.worker("t", Guarded).await;
        let worker = farm.hold(Guarded, SPAWN).await;
        kill(victim(&farm));
        assert_eq!(farm.end().await, "interrupted");
        assert!(!is_alive(worker) && !farm.has_spawned_processes().await);
    }
    farm.worker("t", Guarded).await;
}

#[tokio::test]
async fn the_next_forager_finds_an_idle_worker_that_outlived_both_its_keeper_and_its_sentry() {
    let mut farm = Farm::start().await;
    let worker = farm.run(Pure, r#"reply '"result":'$$; exec sleep 600"#).await.parse().expect("a pid");
    farm.exit(ForagerHandle::hand_over).await;
    pause(farm.fixture.keeper());
    let sentry = farm.sentries()[0];
    kill(sentry);
    wait_for_exit(sentry.cast_unsigned()).await;
    farm.fixture.kill_keeper().await;
    assert!(is_alive(worker));
    farm.restart().await;
    assert!(!is_alive(worker));
}

#[tokio::test]
async fn a_handover_waits_until_the_keeper_has_read_the_last_start() {
    let mut farm = Farm::start().await;
    farm.worker("t", Pure).await;
    let keeper = farm.fixture.keeper();
    pause(keeper);
    let assign = farm.next(("t", "null"), Pure, "echo $$ > started; hold");
    farm.session.send([assign]).await;
    while !matches!(farm.session.receive().await, ForagerMessage::Accept(_)) {}
    let mut exit = Box::pin(farm.exit(ForagerHandle::hand_over));
    let early = tokio::time::timeout(std::time::Duration::from_millis(200), &mut exit).await;
    resume(keeper);
    assert!(early.is_err(), "the forager left a start unread");
    exit.await;
    farm.restart().await;
    assert!(is_alive(farm.pid("started").await));
}

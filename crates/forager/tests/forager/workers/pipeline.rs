//! Attempts that wait in the keeper for a slot.

use std::time::Duration;

use antfarm_env::{Env, Environment, SystemEnvironment, Task};
use antfarm_forager::ToolProgram;
use antfarm_model::CostClass;
use antfarm_protocol::NeedsSlot;

use super::*;
use crate::queen::{start_in, wait_for_status};

/// With clocks that stand still, every attempt counts as short, and the forager itself returns none.
struct Frozen(SystemEnvironment, Duration);

impl Environment for Frozen {
    fn monotonic(&self) -> Duration {
        Duration::ZERO
    }

    fn boot_time(&self) -> Duration {
        self.1
    }

    fn wall_ms(&self) -> u64 {
        self.0.wall_ms()
    }

    fn random(&self) -> u64 {
        self.0.random()
    }

    fn spawn(&self, task: Task) {
        self.0.spawn(task);
    }
}

/// A forager that passes attempts to its keeper beyond its slots, which are both taken.
async fn busy(level: &'static str) -> Farm {
    let mut farm = Farm::with(|config, fixture| {
        let command = vec!["touch".to_owned(), fixture.path("ran").display().to_string()];
        config.0.tools.insert(name("once"), ToolProgram { command });
        config.1.auto_prefetch = true;
        config.0.class_slots.insert(CostClass::Model, 1);
    })
    .await;
    farm.exit(ForagerHandle::hand_over).await;
    farm.queen.headers.retain(|(name, _)| *name != LEVEL);
    farm.queen.headers.push((LEVEL, level));
    let env = Env::new(Frozen(SystemEnvironment::current(), SystemEnvironment::current().boot_time()));
    farm.forager = Some(start_in(env, host(), Arc::new(SystemDisk), farm.config.clone()).await);
    farm.session = farm.queen.lead(3).await.0;
    for _ in 0..16 {
        farm.worker("t", Pure).await;
    }
    for _ in 0..2 {
        farm.hold(Pure, "").await;
    }
    farm
}

/// Assigns an attempt, and returns whether the forager has launched it.
async fn is_launched(farm: &mut Farm, change: fn(&mut Assign)) -> bool {
    let mut assign = farm.next(("t", "null"), Pure, "touch ran");
    change(&mut assign);
    farm.session.send([assign]).await;
    farm.session.send([LogRequest { request: 1, attempt: attempt(1) }]).await;
    let mut is_accepted = false;
    loop {
        match farm.session.receive().await {
            ForagerMessage::Accept(accept) => is_accepted |= accept.attempts.contains(&attempt(farm.fence)),
            ForagerMessage::Log(_) | ForagerMessage::Returned(_) => return is_accepted,
            other => panic!("{other:?}"),
        }
    }
}

#[tokio::test]
async fn an_attempt_behind_long_ones_is_returned_without_having_run_also_after_a_restart() {
    check_return(|_| {}).await;
}

#[tokio::test]
async fn an_ordinary_program_waits_in_the_keeper_like_a_persistent_attempt() {
    check_return(|assign| Arc::make_mut(&mut assign.work).tool = name("once")).await;
}

#[tokio::test]
async fn an_attempt_that_the_keeper_returns_is_not_counted_as_a_call() {
    let mut farm = busy("3").await;
    let assign = farm.next(("t", "null"), Pure, "touch ran");
    farm.session.send([assign]).await;
    while !matches!(farm.session.receive().await, ForagerMessage::Returned(_)) {}
    let forager = farm.forager.as_ref().expect("it runs");
    wait_for_status(forager, |status| status.running == 2).await;
    assert_eq!(forager.status().calls.number, 16 + 2);
}

async fn check_return(change: fn(&mut Assign)) {
    let mut farm = busy("3").await;
    assert!(is_launched(&mut farm, change).await);
    farm.exit(ForagerHandle::hand_over).await;
    farm.restart().await;
    let message = farm.session.receive().await;
    let ForagerMessage::Returned(returned) = message else { panic!("it is not returned: {message:?}") };
    assert_eq!(returned.attempts, [attempt(farm.fence)]);
    assert!(!farm.fixture.path("ran").exists());
}

#[tokio::test]
async fn repeated_attempts_and_those_with_little_time_or_a_class_limit_wait_in_the_forager() {
    let mut farm = busy("3").await;
    let changes: [fn(&mut Assign); 4] = [
        |assign| assign.attempt_number = 2,
        |assign| assign.deadline_ms = Some(10_000),
        |assign| Arc::make_mut(&mut assign.work).timeout_ms = 10_000,
        |assign| Arc::make_mut(&mut assign.work).class = CostClass::Model,
    ];
    for change in changes {
        assert!(!is_launched(&mut farm, change).await, "{}", farm.fence);
        farm.session.send([cancel(farm.fence)]).await;
        assert_eq!(farm.end().await, "cancelled");
    }
    assert!(is_launched(&mut farm, |_| {}).await);
}

#[tokio::test]
async fn an_attempt_that_the_leader_marked_as_needing_a_slot_waits_in_the_forager() {
    let mut farm = busy("3").await;
    let marked = NeedsSlot { attempts: vec![attempt(farm.fence + 1)], has_rate: false };
    farm.session.send_extension(Extension::NeedsSlot(marked)).await;
    assert!(!is_launched(&mut farm, |_| {}).await);
}

#[tokio::test]
async fn no_attempt_of_a_leader_that_cannot_mark_them_waits_in_the_keeper() {
    assert!(!is_launched(&mut busy("2").await, |_| {}).await);
}

//! Attempts that wait in the keeper for a slot.

use std::time::Duration;

use antfarm_env::{Env, Environment, SystemEnvironment, Task};
use antfarm_model::CostClass;

use super::*;
use crate::queen::start_in;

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

/// A forager that passes two attempts to its keeper beyond its slots, which are both taken.
async fn busy() -> Farm {
    let mut farm = Farm::with(|config, _| {
        config.1.auto_prefetch = true;
        config.0.class_slots.insert(CostClass::Model, 1);
    })
    .await;
    farm.exit(ForagerHandle::hand_over).await;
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
    let mut farm = busy().await;
    assert!(is_launched(&mut farm, |_| {}).await);
    farm.exit(ForagerHandle::hand_over).await;
    farm.restart().await;
    let ForagerMessage::Returned(returned) = farm.session.receive().await else { panic!("it is not returned") };
    assert_eq!(returned.attempts, [attempt(farm.fence)]);
    assert!(!farm.fixture.path("ran").exists());
}

#[tokio::test]
async fn repeated_attempts_and_those_with_little_time_or_a_possible_limit_wait_in_the_forager() {
    let mut farm = busy().await;
    let changes: [fn(&mut Assign); 5] = [
        |assign| assign.attempt_number = 2,
        |assign| assign.deadline_ms = Some(10_000),
        |assign| Arc::make_mut(&mut assign.work).timeout_ms = 10_000,
        |assign| Arc::make_mut(&mut assign.work).tool = name("u"),
        |assign| Arc::make_mut(&mut assign.work).class = CostClass::Model,
    ];
    for change in changes {
        assert!(!is_launched(&mut farm, change).await, "{}", farm.fence);
        farm.session.send([cancel(farm.fence)]).await;
        assert_eq!(farm.end().await, "cancelled");
    }
    assert!(is_launched(&mut farm, |_| {}).await);
}

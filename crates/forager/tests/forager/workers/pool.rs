//! When workers start, are reused and retire.

use std::num::NonZeroU64;

use antfarm_model::Span;

use super::*;

#[tokio::test]
async fn the_least_recently_used_worker_is_dead_before_one_beyond_the_slots_starts() {
    let mut farm = Farm::start().await;
    let (first, second) = (farm.worker("t", Pure).await, farm.worker("u", Pure).await);
    assert_eq!(farm.worker("t", Irrevocable).await, first);
    farm.write("start.sh", &format!("if kill -0 {second}; then exit 1; fi"));
    let third = farm.worker("t", Guarded).await;
    assert!(third != first && is_alive(first));
}

#[tokio::test]
async fn a_worker_retires_after_its_attempts_or_its_idle_time() {
    let mut farm = Farm::with(|config, _| config.1.workers.max_attempts = NonZeroU64::new(2).expect("not zero")).await;
    let first = farm.worker("t", Pure).await;
    assert_eq!(farm.worker("t", Pure).await, first);
    let second = farm.run(Pure, r#"trap '' TERM; reply '"result":'$$; exec sleep 600"#).await.parse().expect("a pid");
    assert_ne!(first, second);
    wait_for_exit(first).await;
    farm.exit(ForagerHandle::hand_over).await;
    farm.config.1.workers.idle_timeout = Span(1);
    farm.restart().await;
    wait_for_exit(second).await;
}

#[tokio::test]
async fn a_crash_at_start_is_not_a_start_of_the_attempt() {
    let mut farm = Farm::start().await;
    for (start, cause) in [
        ("echo no model; exit 3", "exited with status 3 before it was ready for a request: no model"),
        ("echo {} >&4", "broke the protocol"),
        (r#"echo '{"ready":true}' >&4; exit"#, "exited with status 0"),
    ] {
        farm.write("start.sh", start);
        assert_starts(&farm.run(Irrevocable, "").await, &format!("NotStarted: the worker {cause}"));
    }
    farm.write("start.sh", "");
    farm.worker("t", Irrevocable).await;
}

#[tokio::test]
async fn an_attempt_moves_on_from_a_worker_that_dies_without_reading_it() {
    let mut farm = Farm::start().await;
    let first = farm.worker("t", Irrevocable).await;
    antfarm_testkit::kill(first.cast_signed());
    wait_for_exit(first).await;
    let second = farm.worker("t", Irrevocable).await;
    antfarm_testkit::pause(second.cast_signed());
    let assign = farm.next(("t", "null"), Irrevocable, r#"reply '"result":true'"#);
    farm.session.send([assign]).await;
    // The keeper handles attempts in order, so the request is in the pipe once a later attempt has ended.
    farm.worker("u", Pure).await;
    antfarm_testkit::kill(second.cast_signed());
    farm.fence -= 1;
    assert_eq!(farm.end().await, "true");
}

#[tokio::test]
async fn workers_survive_a_reload_unless_their_tool_has_changed() {
    let mut farm = Farm::with(|config, _| config.0.slots = 4).await;
    let (kept, changed) = (farm.worker("u", Guarded).await, farm.worker("v", Pure).await);
    let busy = farm.hold(Guarded, "").await;
    farm.exit(ForagerHandle::hand_over).await;
    program(&mut farm.config, "v").env.insert("NEW".into(), "7".into());
    farm.restart().await;
    farm.write("go", "");
    assert_eq!(farm.end().await, busy.to_string());
    assert_eq!((farm.worker("t", Guarded).await, farm.worker("u", Guarded).await), (busy, kept));
    assert_eq!(farm.call(("v", "null"), Pure, r#"reply '"result":'$NEW"#).await, "7");
    wait_for_exit(changed).await;
}

#[tokio::test]
async fn a_drain_finishes_the_attempt_and_ends_all_workers() {
    let mut farm = Farm::start().await;
    let (idle, busy) = (farm.worker("u", Pure).await, farm.hold(Guarded, "").await);
    farm.forager.as_ref().expect("it runs").drain();
    farm.write("go", "");
    assert_eq!(farm.end().await, busy.to_string());
    farm.exit(|_| {}).await;
    wait_for_exit(idle).await;
    wait_for_exit(busy).await;
}

//! An attempt with a rate limit is reported as started only after it has started.

use antfarm_forager::ToolProgram;
use antfarm_protocol::{Accept, NeedsSlot};
use antfarm_testkit::{pause, resume};

use super::*;

const SLOW_START: &str = "echo $$ > starting; until [ -e loaded ]; do sleep 0.02; done";

async fn assign_with_rate(farm: &mut Farm, assign: &Assign) {
    let marked = NeedsSlot { attempts: vec![assign.attempt], has_rate: true };
    farm.session.send_extension(Extension::NeedsSlot(marked)).await;
    farm.session.send([assign.clone()]).await;
}

async fn waiting_for_a_slow_worker(effects: EffectClass, timeout_ms: u64) -> (Farm, Assign) {
    let mut farm = Farm::start().await;
    farm.write("start.sh", SLOW_START);
    let mut assign = farm.next(("t", "null"), effects, "hold");
    Arc::make_mut(&mut assign.work).timeout_ms = timeout_ms;
    assign_with_rate(&mut farm, &assign).await;
    farm.pid("starting").await;
    farm.session.expect_silence().await;
    (farm, assign)
}

async fn expect_accept_and_cancel(farm: &mut Farm) {
    assert_eq!(farm.session.receive().await, Accept { attempts: vec![attempt(farm.fence)] }.into());
    farm.session.send([cancel(farm.fence)]).await;
    assert_eq!(farm.end().await, "cancelled");
}

#[tokio::test]
async fn an_attempt_with_a_rate_is_not_accepted_while_the_keeper_is_paused() {
    let mut farm = Farm::with(|config, _| {
        config.0.tools.insert(name("once"), ToolProgram { command: vec!["sleep".into(), "600".into()] });
    })
    .await;
    farm.worker("t", Pure).await;
    for tool in ["once", "t"] {
        let (keeper, assign) = (farm.fixture.keeper(), farm.next((tool, "null"), Pure, "hold"));
        pause(keeper);
        assign_with_rate(&mut farm, &assign).await;
        farm.session.expect_silence().await;
        resume(keeper);
        expect_accept_and_cancel(&mut farm).await;
    }
}

#[tokio::test]
async fn an_attempt_with_a_rate_is_unstarted_until_its_worker_is_ready_also_in_a_new_session() {
    let (mut farm, assign) = waiting_for_a_slow_worker(Guarded, 600_000).await;
    drop(farm.session);
    let (session, hello) = farm.queen.lead(3).await;
    farm.session = session;
    assert_eq!((hello.running, hello.unstarted), (vec![], vec![assign.attempt]));
    assign_with_rate(&mut farm, &assign).await;
    farm.session.expect_silence().await;

    farm.write("loaded", "");
    expect_accept_and_cancel(&mut farm).await;
}

#[tokio::test]
async fn an_attempt_with_a_rate_is_accepted_once_its_start_has_taken_longer_than_its_timeout() {
    let (mut farm, assign) = waiting_for_a_slow_worker(Pure, 0).await;
    assign_with_rate(&mut farm, &assign).await;
    expect_accept_and_cancel(&mut farm).await;
}

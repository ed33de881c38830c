//! Leader changes: the forager follows only the highest epoch.

use antfarm_model::Epoch;
use antfarm_protocol::{Accept, Assign, Welcome};

use crate::queen::{Fixture, Queen, attempt, confirmed, start, succeeded, wait_for_status};

fn of_epoch(epoch: u64, assign: Assign) -> Assign {
    Assign { epoch: Epoch(epoch), ..assign }
}

#[tokio::test]
async fn result_is_resent_to_each_new_leader_until_confirmed() {
    let (fixture, mut one, mut two) = (Fixture::new(), Queen::new(1).await, Queen::new(2).await);
    let forager = start(fixture.config(&[&one, &two])).await;
    let (mut first, _) = one.lead(3).await;
    let mut second = two.session().await;
    second.hello().await;
    second.send([second.welcome()]).await;
    first.send([fixture.append(10, 0)]).await;
    assert_eq!(first.receive().await, Accept { attempts: vec![attempt(10)] }.into());
    assert_eq!(first.receive().await, succeeded(10, "null"));
    drop(first);
    let hello = second.lead(4, Some(60_000)).await;
    assert_eq!((hello.epoch_seen, &hello.ended[..]), (Epoch(4), &[attempt(10)][..]));
    assert_eq!(second.receive().await, succeeded(10, "null"));
    second.send([confirmed(4, &[10])]).await;
    wait_for_status(&forager, |status| status.unconfirmed == 0).await;
    let (_third, hello) = one.lead(5).await;
    assert_eq!((hello.epoch_seen, hello.ended.len()), (Epoch(5), 0));
    assert_eq!(fixture.ledger(), ["start", "end"]);
}

#[tokio::test]
async fn messages_from_a_lower_epoch_are_ignored_even_after_a_forager_restart() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let forager = start(fixture.config(&[&queen])).await;
    let (mut session, _) = queen.lead(5).await;
    session.send([of_epoch(4, fixture.append(10, 0))]).await;
    wait_for_status(&forager, |status| status.stale_messages == 1).await;
    session.send([Welcome { epoch: Some(Epoch(4)), leading: true, ..session.welcome() }]).await;
    wait_for_status(&forager, |status| status.stale_messages == 2).await;
    session.expect_silence().await;
    forager.stop();
    session.wait_closed().await;
    forager.wait().await.expect("it was asked to stop");

    let forager = start(fixture.config(&[&queen])).await;
    let mut session = queen.session().await;
    assert_eq!(session.hello().await.epoch_seen, Epoch(5));
    session.send([of_epoch(4, fixture.append(10, 0))]).await;
    wait_for_status(&forager, |status| status.stale_messages == 1).await;
    assert!(fixture.ledger().is_empty());
}

#[tokio::test]
async fn a_running_attempt_continues_without_a_restart_when_the_leader_changes() {
    let (fixture, mut one, mut two) = (Fixture::new(), Queen::new(1).await, Queen::new(2).await);
    let forager = start(fixture.config(&[&one, &two])).await;
    let (mut first, _) = one.lead(3).await;
    let mut second = two.session().await;
    second.hello().await;
    first.send([fixture.append(10, 600_000)]).await;
    wait_for_status(&forager, |status| status.running == 1).await;
    let hello = second.lead(4, Some(60_000)).await;
    assert_eq!(hello.running, [attempt(10)]);
    second.send([of_epoch(4, fixture.append(10, 600_000))]).await;
    assert_eq!(second.receive().await, Accept { attempts: vec![attempt(10)] }.into());
    assert_eq!(fixture.ledger(), ["start"]);
}

#[tokio::test]
async fn queued_attempt_starts_only_after_the_new_leader_resends_it() {
    let (fixture, mut one, mut two) = (Fixture::new(), Queen::new(1).await, Queen::new(2).await);
    let forager = start(fixture.config(&[&one, &two])).await;
    let mut first = one.session().await;
    first.hello().await;
    first.lead(3, None).await;
    first.send([fixture.append(10, 0)]).await;
    wait_for_status(&forager, |status| status.unstarted == 1).await;
    let mut second = two.session().await;
    second.hello().await;
    let hello = second.lead(4, Some(60_000)).await;
    assert_eq!((&hello.running[..], &hello.unstarted[..]), (&[][..], &[attempt(10)][..]));
    second.expect_silence().await;
    assert!(fixture.ledger().is_empty(), "there is a lease now, but the new leader has not asked for it");
    second.send([of_epoch(4, fixture.append(10, 0))]).await;
    assert_eq!(second.receive().await, Accept { attempts: vec![attempt(10)] }.into());
    assert_eq!(second.receive().await, succeeded(10, "null"));
}

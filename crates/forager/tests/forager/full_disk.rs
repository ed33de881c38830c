//! A forager takes only the work that it has room to record.

use std::sync::Arc;

use antfarm_protocol::{Accept, ForagerMessage, Returned};
use antfarm_storage::{Disk as _, DiskSpace, MemoryDisk};

use crate::queen::{Fixture, Queen, assign, attempt, cancel, confirmed, start_on, succeeded, wait_for_status};

const FOREVER: &str = r#"{"ms": 600000}"#;

#[tokio::test]
async fn a_full_disk_returns_new_work_and_keeps_running_work_across_a_restart_until_space_returns() {
    let (fixture, mut queen, disk) = (Fixture::new(), Queen::new(1).await, MemoryDisk::new());
    let set_free = |free_bytes| disk.report_space(DiskSpace { total_bytes: 1 << 30, free_bytes });
    set_free(1 << 30);
    let config = fixture.config_with(&[&queen], "until [ -e $1/go ]; do sleep 0.02; done");
    let forager = start_on(Arc::new(disk.clone()), config.clone()).await;
    let (mut session, _) = queen.lead(3).await;
    session.send([assign(10, "t", "null")]).await;
    assert_eq!(session.receive().await, Accept { attempts: vec![attempt(10)] }.into());
    set_free(0);
    assert!(session.hello().await.draining);
    forager.hand_over();
    forager.wait().await.expect("it was asked to exit");

    let _forager = start_on(Arc::new(disk.clone()), config).await;
    let (mut session, hello) = queen.lead(3).await;
    assert_eq!((hello.draining, hello.running), (true, vec![attempt(10)]));
    session.send([assign(11, "echo", "1")]).await;
    assert_eq!(session.receive().await, Returned { attempts: vec![attempt(11)] }.into());
    std::fs::write(fixture.path("go"), "").expect("the directory is writable");
    assert_eq!(session.receive().await, succeeded(10, "null"));
    set_free(1 << 30);
    assert!(!session.hello().await.draining);
    session.send([assign(12, "echo", "1")]).await;
    assert_eq!(session.receive().await, succeeded(12, "1"));
}

#[tokio::test]
async fn an_attempt_waits_while_the_reserve_of_the_others_takes_a_quarter_of_the_disk() {
    let (fixture, mut queen, disk) = (Fixture::new(), Queen::new(1).await, MemoryDisk::new());
    disk.report_space(DiskSpace { total_bytes: 512 << 10, free_bytes: 512 << 10 });
    let forager = start_on(Arc::new(disk), fixture.config(&[&queen])).await;
    let (mut session, _) = queen.lead(3).await;
    session.send([assign(10, "sleep", FOREVER), assign(11, "echo", "1")]).await;
    wait_for_status(&forager, |status| (status.running, status.unstarted) == (1, 1)).await;
    session.send([cancel(10)]).await;
    let result = loop {
        if let result @ ForagerMessage::Result(_) = session.receive().await {
            break result;
        }
    };
    assert_eq!(result, succeeded(11, "1"));
}

#[tokio::test]
async fn an_attempt_waits_while_unconfirmed_results_would_leave_no_room_to_compact_the_journal() {
    let (fixture, mut queen, disk) = (Fixture::new(), Queen::new(1).await, MemoryDisk::new());
    disk.report_space(DiskSpace { total_bytes: 8 << 20, free_bytes: 512 << 10 });
    let forager = start_on(Arc::new(disk), fixture.config(&[&queen])).await;
    let (mut session, _) = queen.lead(3).await;
    for fence in [10, 11] {
        session.send([assign(fence, "echo", &large_text())]).await;
        assert!(session.receive().await == succeeded(fence, &large_text()));
    }
    session.send([assign(12, "echo", "1")]).await;
    wait_for_status(&forager, |status| status.unstarted == 1).await;
    session.send([confirmed(3, &[10])]).await;
    while session.receive().await != succeeded(12, "1") {}
}

#[tokio::test]
async fn a_full_disk_gets_back_the_space_of_confirmed_results() {
    let (fixture, mut queen, disk) = (Fixture::new(), Queen::new(1).await, MemoryDisk::new());
    let set_free = |free_bytes| disk.report_space(DiskSpace { total_bytes: 1 << 30, free_bytes });
    set_free(1 << 30);
    let config = fixture.config(&[&queen]);
    let journal_bytes = || disk.read(&config.data_dir.join("journal")).expect("it exists").len();
    let forager = start_on(Arc::new(disk.clone()), config.clone()).await;
    let (mut session, _) = queen.lead(3).await;
    for fence in 10..50 {
        session.send([assign(fence, "echo", &large_text())]).await;
        assert!(session.receive().await == succeeded(fence, &large_text()));
        session.send([confirmed(3, &[fence])]).await;
    }
    wait_for_status(&forager, |status| status.unconfirmed == 0).await;
    assert!(journal_bytes() > 2 << 20);
    set_free(8 << 20);
    assert!(session.hello().await.draining);
    assert!(journal_bytes() < 1 << 10);
}

#[tokio::test]
async fn the_journal_is_compacted_before_it_fills_a_small_disk() {
    let (fixture, mut queen, disk) = (Fixture::new(), Queen::new(1).await, MemoryDisk::new());
    disk.report_space(DiskSpace { total_bytes: 16 << 20, free_bytes: 6 << 20 });
    let config = fixture.config(&[&queen]);
    let _forager = start_on(Arc::new(disk.clone()), config.clone()).await;
    let (mut session, _) = queen.lead(3).await;
    for fence in 10..90 {
        session.send([assign(fence, "echo", &large_text())]).await;
        assert!(session.receive().await == succeeded(fence, &large_text()));
        session.send([confirmed(3, &[fence])]).await;
        assert!(disk.read(&config.data_dir.join("journal")).expect("it exists").len() < 2 << 20);
    }
}

fn large_text() -> String {
    format!("\"{}\"", "x".repeat(60_000))
}

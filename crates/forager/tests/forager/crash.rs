//! Forager crashes, and recovery by the next process with the same data directory.

use std::sync::Arc;

use antfarm_env::{Env, Net, SystemEnvironment, TcpNetwork};
use antfarm_forager::{Forager, StartError, StopError};
use antfarm_model::{EffectClass, Epoch, Incarnation};
use antfarm_protocol::{Accept, Assign, Log, LogRequest};
use antfarm_storage::{MemoryDisk, StorageError, SystemDisk};

use crate::queen::{
    Fixture, Queen, assign, attempt, confirmed, host, interrupted, is_alive, kill, pid_in, simulated_process, start,
    start_on, succeeded, wait_for_exit, wait_for_status,
};

#[tokio::test]
async fn programs_survive_a_forager_crash_and_the_next_forager_reports_their_results() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let script =
        "echo $$ > $1/$ANTFARM_FENCE; echo started >&2; until [ -e $1/go ]; do sleep 0.01; done; echo $ANTFARM_FENCE";
    let config = fixture.config_with(&[&queen], script);
    let process = simulated_process();
    process.spawn(start(config.clone())).await.expect("it starts");
    let (mut session, _) = queen.lead(3).await;
    let mut irrevocable = assign(11, "t", "null");
    Arc::make_mut(&mut irrevocable.work).effects = EffectClass::Irrevocable;
    session.send([assign(10, "t", "null"), irrevocable]).await;
    assert_eq!(session.receive().await, Accept { attempts: vec![attempt(10), attempt(11)] }.into());
    let programs = [pid_in(&fixture.path("10")).await, pid_in(&fixture.path("11")).await];
    kill(process).await;
    session.wait_closed().await;

    let forager = start(config).await;
    let mut session = queen.session().await;
    let hello = session.hello().await;
    assert_eq!((hello.former, hello.incarnation, hello.rebooted), (Some(Incarnation(3)), None, false));
    assert_eq!((&hello.running[..], hello.ended.len()), (&[attempt(10), attempt(11)][..], 0));
    session.lead(4, Some(60_000)).await;
    assert_eq!(forager.status().running, 2, "slots are taken");
    assert!(programs.iter().all(|pid| is_alive(*pid)));
    session.send([Assign { epoch: Epoch(4), incarnation: Incarnation(4), ..assign(10, "t", "null") }]).await;
    assert_eq!(session.receive().await, Accept { attempts: vec![attempt(10)] }.into(), "it is not started again");
    session.send([LogRequest { request: 1, attempt: attempt(11) }]).await;
    assert_eq!(session.receive().await, Log { request: 1, found: true, text: "started\n".into() }.into());
    std::fs::write(fixture.path("go"), "").expect("the temporary directory is writable");
    let mut received = [session.receive().await, session.receive().await];
    received.sort_by_key(|message| format!("{message:?}"));
    assert_eq!(received, [succeeded(10, "10"), succeeded(11, "11")]);
    session.send([LogRequest { request: 2, attempt: attempt(10) }]).await;
    assert_eq!(session.receive().await, Log { request: 2, found: true, text: "started\n".into() }.into());
    forager.stop();
    forager.wait().await.expect("it was asked to stop");
    assert!(!fixture.has_keeper());
}

#[tokio::test]
async fn a_program_exit_during_forager_downtime_is_reported_after_each_restart_until_confirmed() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let script = "echo $$ > $1/pid; until [ -e $1/go ]; do sleep 0.01; done; echo said >&2; exit 3";
    let config = fixture.config_with(&[&queen], script);
    let process = simulated_process();
    process.spawn(start(config.clone())).await.expect("it starts");
    let (mut session, _) = queen.lead(3).await;
    session.send([assign(10, "t", "null")]).await;
    session.receive().await;
    let program = pid_in(&fixture.path("pid")).await;
    kill(process).await;
    std::fs::write(fixture.path("go"), "").expect("the temporary directory is writable");
    wait_for_exit(program).await;

    for epoch in [4, 5] {
        let process = simulated_process();
        process.spawn(start(config.clone())).await.expect("it starts");
        let (mut session, _) = queen.lead(epoch).await;
        let failed = session.receive().await;
        assert!(format!("{failed:?}").contains("exit code 3: said"), "{failed:?}");
        session.expect_silence().await;
        if epoch == 5 {
            session.send([confirmed(5, &[10])]).await;
            session.expect_silence().await;
        }
        kill(process).await;
    }
    let forager = start(config).await;
    let (_session, hello) = queen.lead(6).await;
    assert_eq!(
        (hello.running.len(), hello.ended.len()),
        (0, 0),
        "the forager and the keeper have discarded the attempts"
    );
    forager.stop();
    forager.wait().await.expect("it was asked to stop");
}

#[tokio::test]
async fn if_the_keeper_dies_the_next_forager_kills_leftover_processes_and_reports_attempts_as_interrupted() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let script = "echo $$ > $1/program-$ANTFARM_FENCE
        setsid env -i /bin/sh -c 'trap \"\" TERM; echo $$ > $0; sleep 600; sleep 600' $1/hidden-$ANTFARM_FENCE & wait";
    let config = fixture.config_with(&[&queen], script);
    let process = simulated_process();
    process.spawn(start(config.clone())).await.expect("it starts");
    let (mut session, _) = queen.lead(3).await;
    session.send([assign(10, "t", "null"), fixture.append(11, 600_000)]).await;
    assert_eq!(session.receive().await, Accept { attempts: vec![attempt(10), attempt(11)] }.into());
    let left = [pid_in(&fixture.path("program-10")).await, pid_in(&fixture.path("hidden-10")).await];
    kill(process).await;
    session.wait_closed().await;
    assert!(left.iter().all(|pid| is_alive(*pid)), "the processes are still running");
    fixture.kill_keeper().await;

    let forager = start(config).await;
    assert!(left.iter().all(|pid| !is_alive(*pid)), "hidden processes are killed too");
    let (mut session, hello) = queen.lead(4).await;
    assert_eq!((hello.running.len(), hello.ended.len()), (0, 2), "the built-in tool died with the forager");
    assert_eq!(session.receive().await, interrupted(10));
    assert_eq!(session.receive().await, interrupted(11));
    session.send([Assign { epoch: Epoch(4), incarnation: Incarnation(4), ..assign(12, "t", "null") }]).await;
    session.receive().await;
    let program = pid_in(&fixture.path("program-12")).await;
    fixture.kill_keeper().await;
    assert_eq!(session.receive().await, interrupted(12), "the forager detects the death of its keeper");
    assert!(!is_alive(program));
    session.send([Assign { epoch: Epoch(4), incarnation: Incarnation(4), ..assign(13, "t", "null") }]).await;
    session.receive().await;
    pid_in(&fixture.path("program-13")).await;
    forager.stop();
    forager.wait().await.expect("it was asked to stop");
}

#[tokio::test]
async fn journaled_result_is_reported_after_a_restart() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let process = simulated_process();
    let forager = process.spawn(start(fixture.config(&[&queen]))).await.expect("it starts");
    let (mut session, _) = queen.lead(3).await;
    session.send([assign(10, "echo", "[1]"), assign(11, "echo", "[2]")]).await;
    assert_eq!(session.receive().await, succeeded(10, "[1]"));
    assert_eq!(session.receive().await, succeeded(11, "[2]"));
    session.send([confirmed(3, &[11])]).await;
    wait_for_status(&forager, |status| status.unconfirmed == 1).await;
    kill(process).await;
    session.wait_closed().await;

    let _forager = start(fixture.config(&[&queen])).await;
    let (mut session, hello) = queen.lead(4).await;
    assert_eq!(hello.ended, [attempt(10)]);
    assert_eq!(session.receive().await, succeeded(10, "[1]"));
}

#[tokio::test]
async fn second_forager_cannot_use_the_same_data_directory() {
    let (fixture, queen) = (Fixture::new(), Queen::new(1).await);
    let _forager = start(fixture.config(&[&queen])).await;
    let (env, net) = (Env::new(SystemEnvironment::current()), Net::new(TcpNetwork));
    let second = Forager::start(env, Arc::new(SystemDisk), net, host(), fixture.config(&[&queen])).await;
    assert!(matches!(second, Err(StartError::Storage(StorageError::Locked { .. }))));
}

#[tokio::test]
async fn a_forager_that_cannot_write_its_journal_stops_and_kills_its_programs() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let disk = MemoryDisk::new();
    let config = fixture.config_with(&[&queen], "echo $$ > $1/pid; trap '' TERM; sleep 600; sleep 600");
    let forager = start_on(Arc::new(disk.clone()), config).await;
    let (mut session, _) = queen.lead(3).await;
    session.send([assign(10, "t", "null")]).await;
    let pid = pid_in(&fixture.path("pid")).await;
    disk.crash();
    session.send([assign(11, "noop", "null")]).await;
    session.wait_closed().await;
    let error = forager.wait().await.expect_err("the journal cannot be written");
    assert!(matches!(error, StopError::Storage(_)), "{error}");
    assert!(!is_alive(pid));
}

mod long_check {
    use super::*;

    #[tokio::test]
    #[ignore = "long: waits 40 s for keeper timeouts"]
    async fn unresponsive_keeper_is_killed_with_its_programs() {
        let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
        let config = fixture.config_with(&[&queen], "echo $$ > $1/$ANTFARM_FENCE; exec sleep 600");
        let forager = start(config.clone()).await;
        let (mut session, _) = queen.lead(3).await;
        session.send([assign(10, "t", "null")]).await;
        session.receive().await;
        let first = pid_in(&fixture.path("10")).await;
        antfarm_testkit::pause(fixture.keeper());
        assert_eq!(
            session.receive_granting(60_000).await,
            interrupted(10),
            "the attached forager kills the hung keeper"
        );
        assert!(!is_alive(first));
        session.send([assign(11, "t", "null")]).await;
        session.receive().await;
        let second = pid_in(&fixture.path("11")).await;
        forager.hand_over();
        forager.wait().await.expect("it was asked to hand over");
        assert!(is_alive(second));
        antfarm_testkit::pause(fixture.keeper());
        let forager = start(config).await;
        assert!(!is_alive(second), "the next forager kills a hung keeper at startup");
        assert_eq!(forager.status().running, 0);
    }
}

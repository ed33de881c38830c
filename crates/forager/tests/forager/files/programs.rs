//! The environment and working directory of real programs under a forager with a store.

use std::process::Command;

use antfarm_store::StoreConfig;

use super::*;
use crate::queen::{host, is_alive, pid_in, succeeded};
use crate::workers::WORKER;

const VARIABLES: [(&str, &str); 3] =
    [("AWS_ACCESS_KEY_ID", "test-id"), ("AWS_SECRET_ACCESS_KEY", "test-secret"), ("FILES_TEST_INHERITED", "kept")];

#[tokio::test]
async fn programs_and_the_keeper_inherit_no_credentials_of_an_s3_store() {
    // A test cannot change its own environment, so it runs again in a child process.
    if std::env::var_os(VARIABLES[2].0).is_none() {
        let mut child = Command::new(std::env::current_exe().expect("a process knows its program"));
        child.arg("programs_and_the_keeper_inherit_no_credentials").env("ANTFARM_BIN", antfarm_testkit::binary());
        let output = child.envs(VARIABLES).output().expect("the test starts");
        let text = String::from_utf8_lossy(&output.stdout);
        return assert!(output.status.success() && text.contains(" 1 passed"), "{text}");
    }
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let script = r#"echo "\"$AWS_ACCESS_KEY_ID,$AWS_SECRET_ACCESS_KEY,$FILES_TEST_INHERITED\"""#;
    let (mut options, mut program) = (ForagerOptions::default(), ProgramOptions::default());
    let mut store = StoreConfig::new("s3://ants");
    let unused = Queen::new(2).await;
    store.endpoint = Some(format!("http://{}", unused.address()));
    program.env.insert("AWS_ACCESS_KEY_ID".into(), "own".into());
    options.programs.insert(name("t"), program);
    options.store = Some(store);
    let config = (fixture.config_with(&[&queen], script), options);
    let forager = start_with_options(host(), Arc::new(SystemDisk), config).await;
    let (mut session, _) = queen.lead(3).await;
    session.send([task(10)]).await;
    assert_eq!(session.receive().await, Accept { attempts: vec![attempt(10)] }.into());
    assert_eq!(session.receive().await, succeeded(10, r#""own,,kept""#));
    let keeper = std::fs::read(format!("/proc/{}/environ", fixture.keeper())).expect("the keeper runs");
    let keeper = String::from_utf8_lossy(&keeper);
    assert!(keeper.contains("FILES_TEST_INHERITED=kept") && !keeper.contains("test-secret"));
    forager.stop();
    forager.wait().await.expect("it was asked to stop");
}

#[tokio::test]
async fn a_run_node_with_files_runs_in_its_private_directory_instead_of_shell_cwd() {
    let mut farm = Farm::new().await;
    (farm.host, farm.config.1.allow_shell, farm.config.1.shell_cwd) = (host(), true, Some(farm.fixture.path("")));
    let (forager, mut session) = farm.start().await;
    let args = r#"{"run": "printf abc > out", "env": {}}"#;
    send(&mut session, with_outputs(10), assign(10, "antfarm.shell", args)).await;
    assert_eq!(files_result(&mut session).await.outputs.bytes, 3);
    assert!(!farm.fixture.path("out").exists());
    forager.stop();
    forager.wait().await.expect("it was asked to stop");
}

#[tokio::test]
async fn a_guarded_worker_is_dead_before_its_missing_outputs_are_reported() {
    let mut farm = Farm::new().await;
    (farm.host, farm.config.0) = (host(), farm.fixture.config_with(&[&farm.queen], WORKER));
    farm.config.1.programs.entry(name("t")).or_default().persistent = true;
    for (file, script) in [("10.sh", "echo $$ > pid; printf abc > $dir/out"), ("11.sh", "")] {
        std::fs::write(farm.fixture.path(file), script).expect("the directory is writable");
    }
    let (_forager, mut session) = farm.start().await;
    send(&mut session, with_outputs(10), task(10)).await;
    assert_eq!(files_result(&mut session).await.outputs.bytes, 3);
    let worker = pid_in(&farm.fixture.path("pid")).await;
    assert!(is_alive(worker));
    send(&mut session, with_outputs(11), task(11)).await;
    for fence in [10, 11] {
        assert_eq!(session.receive().await, Accept { attempts: vec![attempt(fence)] }.into());
    }
    assert!(failure(&mut session).await.contains("outputs are missing") && !is_alive(worker));
}

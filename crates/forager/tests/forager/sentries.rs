//! Sentries are reused, and no process of one attempt survives into the next.

use antfarm_forager::{ForagerConfig, ToolProgram};
use antfarm_protocol::{ForagerMessage, Outcome, TaskResult};

use crate::queen::{Fixture, Queen, Session, assign, attempt, is_alive, name, start};

/// Starts a background process in a new session, and prints the pids of the sentry and of that process.
const SCRIPT: &str = "setsid sleep 600 >/dev/null 2>&1 &\necho \"[$PPID, $!]\"\n";

/// A configuration that runs the same script as two tools: `t`, which is guarded, and `p`, which is pure.
fn config(fixture: &Fixture, queen: &Queen) -> ForagerConfig {
    let mut config = fixture.config_with(&[queen], SCRIPT);
    let command = vec!["/bin/sh".to_owned(), fixture.path("t").display().to_string()];
    config.tools.insert(name("p"), ToolProgram { command });
    config
}

/// Runs a tool, and returns the pids of its sentry and of its background process.
async fn run(session: &mut Session, fence: u64, tool: &str) -> (u32, u32) {
    session.send([assign(fence, tool, "null")]).await;
    loop {
        match session.receive().await {
            ForagerMessage::Accept(_) => {}
            ForagerMessage::Result(TaskResult { attempt: ended, outcome: Outcome::Succeeded { result } }) => {
                assert_eq!(ended, attempt(fence));
                let numbers = result.as_str().trim_matches(['[', ']']);
                let (sentry, left) = numbers.split_once(',').expect("two numbers");
                let number = |text: &str| text.trim().parse().expect("a process id");
                return (number(sentry), number(left));
            }
            other => panic!("{other:?}"),
        }
    }
}

#[tokio::test]
async fn unguarded_attempts_reuse_a_sentry_and_leave_no_processes_behind() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let _forager = start(config(&fixture, &queen)).await;
    let (mut session, _) = queen.lead(3).await;
    let mut sentries = Vec::new();
    for fence in 10..14 {
        let (sentry, left) = run(&mut session, fence, "p").await;
        assert!(!is_alive(left), "the attempt was reported while one of its processes remained");
        sentries.push(sentry);
    }
    sentries.dedup();
    assert_eq!(sentries.len(), 1, "consecutive attempts share a sentry: {sentries:?}");
}

#[tokio::test]
async fn guarded_attempts_share_a_sentry_only_with_each_other() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let _forager = start(config(&fixture, &queen)).await;
    let (mut session, _) = queen.lead(3).await;
    let mut sentries = Vec::new();
    for (fence, tool) in [(10, "p"), (11, "t"), (12, "t"), (13, "p")] {
        let (sentry, left) = run(&mut session, fence, tool).await;
        assert!(!is_alive(left), "the attempt was reported while one of its processes remained");
        sentries.push(sentry);
    }
    let [first, second, third, fourth] = sentries[..] else { panic!("four have run") };
    assert_eq!(first, fourth, "the others share one");
    assert!(second == third && third != first, "{sentries:?}");
}

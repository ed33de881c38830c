//! Process trees are killed even when `/proc` is misleading or unreadable.

use std::process::Command;

use antfarm_testkit::{keeper_of, kill, pause};
use rustix::process::{Pid, Resource, Rlimit, getrlimit, prlimit};

use super::*;
use crate::process::{Leftover, MARK_VARIABLE, kill_leftovers};

/// A C program that leaves its process group, takes a name that is not UTF-8, and exits its main thread, so `/proc`
/// shows a zombie. A second thread then prints the pid. With an argument the program is also not dumpable, like
/// `ssh-agent`, so `hidepid` hides it.
const EVASIVE_PROCESS: &str = r#"
    #include <pthread.h>
    #include <stdio.h>
    #include <sys/prctl.h>
    #include <unistd.h>
    static pthread_t first;
    static void *second(void *unused) { pthread_join(first, 0); dprintf(1, "%d\n", getpid()); sleep(120); return 0; }
    int main(int count, char **arguments) {
        pthread_t thread;
        setsid();
        prctl(PR_SET_NAME, "\xd0) Z 1\n");
        prctl(PR_SET_DUMPABLE, count == 1);
        first = pthread_self();
        pthread_create(&thread, 0, second, 0);
        pthread_exit(0);
    }
"#;

/// A script that runs `EVASIVE_PROCESS` twice, once hidden, and records both pids and the sentry's pid.
const TREE: &str = "cd ../../..; echo $PPID > sentry; ./odd > visible & ./odd hidden > hidden & wait";

fn with_evasive_process(text: &str) -> Script {
    let script = Script::new(text);
    fs::write(script.path("odd.c"), EVASIVE_PROCESS).expect("the directory is writable");
    let compiled = Command::new("cc").args(["-pthread", "-o", "odd", "odd.c"]).current_dir(&script.dir).status();
    assert!(compiled.expect("the build needs a C compiler too").success());
    script
}

async fn wait_for(script: &Script, file: &str, text: &str) -> String {
    let poll = async {
        loop {
            match fs::read_to_string(script.path(file)) {
                Ok(found) if found.contains(text) => return found,
                _ => tokio::time::sleep(Duration::from_millis(5)).await,
            }
        }
    };
    tokio::time::timeout(Duration::from_mins(1), poll).await.unwrap_or_else(|_| panic!("no {text:?} in {file}"))
}

async fn pid(script: &Script, file: &str) -> u32 {
    wait_for(script, file, "\n").await.trim().parse().expect("a pid")
}

#[tokio::test]
async fn processes_that_look_like_zombies_or_are_hidden_are_killed_even_if_the_keeper_or_sentry_fails() {
    let faults: [fn(i32, i32); 3] = [|keeper, _| kill(keeper), |_, sentry| pause(sentry), |_, sentry| kill(sentry)];
    for (number, fault) in faults.into_iter().enumerate() {
        let script = with_evasive_process(TREE);
        let running = script.start("null");
        let odd = [pid(&script, "visible").await, pid(&script, "hidden").await];
        assert!(odd.into_iter().all(is_running));
        fault(keeper_of(&script.path("data")).expect("it runs"), pid(&script, "sentry").await.cast_signed());
        running.stop(Duration::ZERO).await;
        assert!(!odd.into_iter().any(is_running), "fault {number}");
    }
}

#[tokio::test]
async fn an_orphan_whose_main_thread_has_exited_is_found_by_its_environment_and_killed() {
    let script = with_evasive_process("");
    let mark = u64::from(std::process::id());
    let output = fs::File::create(script.path("pid")).expect("the directory is writable");
    let child = Command::new(script.path("odd")).env(MARK_VARIABLE, format!("{mark:x}")).stdout(output).spawn();
    let mut child = child.expect("it starts");
    pid(&script, "pid").await;
    assert_eq!(kill_leftovers(&[Leftover { mark, program: None }]).await.expect("it can be killed"), 1);
    assert!(!child.wait().expect("it is our child").success());
}

#[tokio::test]
async fn a_keeper_that_runs_out_of_file_descriptors_reports_no_exit_until_the_program_is_dead() {
    let script = Script::new("echo $PPID > ../../../sentry; exec sleep 120");
    let mut running = script.start("null");
    let program = running.process().await;
    let keeper = keeper_of(&script.path("data")).and_then(Pid::from_raw).expect("it runs");
    let exhausted = Rlimit { current: Some(3), ..getrlimit(Resource::Nofile) };
    let normal = prlimit(Some(keeper), Resource::Nofile, exhausted).expect("it is our process");
    kill(pid(&script, "sentry").await.cast_signed());
    tokio::select! {
        end = running.end() => panic!("reported {end:?} while the program runs"),
        _ = wait_for(&script, "data/keeper/log", "Too many open files") => {}
    }
    prlimit(Some(keeper), Resource::Nofile, normal).expect("it is our process");
    running.end().await;
    assert!(!is_running(program));
}

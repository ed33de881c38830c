//! Guarded programs and their descendants die when the lease ends, whichever supervisor is paused or dead. Other
//! programs keep running.

use std::time::{Duration, Instant};

use antfarm_testkit::{Cluster, is_alive, kill, pause, resume, wait_until};
use anyhow::ensure;

use crate::support::fixtures::{GRAPH_TIMEOUT, SHORT_TIMEOUT, SLACK_MS};
use crate::support::forking_program::{
    EFFECTS, all_alive, assert_no_overlap, ensure_all_exited, processes, release_programs, sentry, starts, submit,
    with_forking_program,
};

/// The lease duration, which is short because the tests wait for it to expire.
const LEASE: Duration = Duration::from_millis(4_500);

/// Extra time for polling on a loaded machine. The lease itself needs no extra time, because its last renewal precedes
/// the fault.
const SLACK: Duration = Duration::from_millis(SLACK_MS);

/// The time limit for a program's death in cases that do not wait for lease expiry.
const PROMPT_KILL_LIMIT: Duration = Duration::from_millis(1_500);

/// A cluster running one guarded, one pure and one irrevocable program, with the pids of each program's processes.
struct Running {
    cluster: Cluster,
    guarded: Vec<i32>,
    pure: Vec<i32>,
    irrevocable: Vec<i32>,
}

impl Running {
    fn start() -> Self {
        let settings = format!("[lease]\nttl = \"{}ms\"\nheartbeat = \"200ms\"\n", LEASE.as_millis());
        let spec = Cluster::spec().foragers(1).queen_settings(&settings).forager_settings("kill_grace = \"400ms\"\n");
        let cluster = with_forking_program(spec);
        for tool in EFFECTS {
            submit(&cluster, tool);
        }
        let [guarded, pure, irrevocable] = EFFECTS.map(|tool| processes(&cluster, tool));
        Self { cluster, guarded, pure, irrevocable }
    }

    fn forager(&self) -> &antfarm_testkit::Forager {
        self.cluster.forager(1)
    }

    fn all(&self) -> Vec<i32> {
        [&self.guarded[..], &self.pure, &self.irrevocable].concat()
    }

    /// Asserts that all of `pids` exit within the time limit. Call this right after injecting the fault.
    fn assert_exit_within(pids: &[i32], within: Duration) {
        let begun = Instant::now();
        wait_until("the end of a program with all that it started", within + SLACK, || ensure_all_exited(pids));
        println!("dead {} ms after the fault", begun.elapsed().as_millis());
    }

    /// Asserts that only the guarded program dies, and not before its lease ends.
    fn assert_only_guarded_dies_at_expiry(&self) {
        let begun = Instant::now();
        Self::assert_exit_within(&self.guarded, LEASE);
        assert!(begun.elapsed() > LEASE / 3, "it died before its lease was over");
        assert!(all_alive(&self.pure) && all_alive(&self.irrevocable), "the others go on");
    }

    fn assert_succeeds(&self, tool: &str, after_starts: usize) {
        self.cluster.wait_for_success(tool, GRAPH_TIMEOUT);
        assert_eq!(starts(&self.cluster, tool), after_starts, "starts of {tool}");
        let results = self.cluster.get(&format!("/v1/graphs/{tool}/results")).and_then(|answer| answer.ok());
        assert!(results.as_ref().is_ok_and(|results| results.to_string().contains("done")), "{results:?}");
    }

    fn assert_needs_decision(&self, tool: &str) {
        wait_until("somebody to be asked what to do", SHORT_TIMEOUT, || {
            let graph = self.cluster.graph(tool)?;
            ensure!(graph["nodes"]["needs_decision"] == 1, "{graph}");
            Ok(())
        });
        assert_eq!(starts(&self.cluster, tool), 1);
    }

    /// Lets the programs finish, and asserts that each tool succeeds with the given number of starts.
    fn run_to_completion(self, starts: &[(&str, usize)]) {
        release_programs(&self.cluster);
        for (tool, starts) in starts {
            self.assert_succeeds(tool, *starts);
        }
        self.tear_down();
    }

    /// Asserts that no attempts overlapped, and that no process outlives the cluster.
    fn tear_down(self) {
        assert_no_overlap(&self.cluster);
        let all = self.all();
        drop(self);
        wait_until("the end of everything", SHORT_TIMEOUT, || ensure_all_exited(&all));
    }
}

#[test]
fn guarded_programs_die_at_lease_expiry_with_a_paused_forager() {
    let running = Running::start();
    running.forager().pause();
    running.assert_only_guarded_dies_at_expiry();
    running.cluster.wait_for_forager_state("forager-1", "lost", SHORT_TIMEOUT);
    running.forager().resume();
    running.run_to_completion(&[("irrevocable", 1), ("guarded", 2)]);
}

#[test]
fn guarded_programs_die_at_lease_expiry_with_a_killed_forager() {
    let running = Running::start();
    running.forager().kill();
    running.assert_only_guarded_dies_at_expiry();
    running.forager().start();
    running.run_to_completion(&[("irrevocable", 1), ("guarded", 2)]);
}

#[test]
fn guarded_programs_die_at_lease_expiry_with_a_paused_keeper() {
    let running = Running::start();
    let keeper = running.forager().keeper();
    pause(keeper);
    running.assert_only_guarded_dies_at_expiry();
    resume(keeper);
    running.run_to_completion(&[("irrevocable", 1), ("pure", 1), ("guarded", 2)]);
}

#[test]
fn guarded_programs_die_at_lease_expiry_with_a_paused_forager_and_keeper() {
    let running = Running::start();
    let keeper = running.forager().keeper();
    pause(keeper);
    running.forager().pause();
    running.assert_only_guarded_dies_at_expiry();
    resume(keeper);
    running.forager().resume();
    running.run_to_completion(&[("irrevocable", 1), ("guarded", 2)]);
}

#[test]
fn guarded_programs_die_at_lease_expiry_with_a_paused_forager_and_sentry() {
    let running = Running::start();
    let sentry = sentry(&running.cluster, running.guarded[0]);
    pause(sentry);
    running.forager().pause();
    running.assert_only_guarded_dies_at_expiry();
    running.forager().resume();
    running.run_to_completion(&[("irrevocable", 1), ("guarded", 2)]);
}

#[test]
fn guarded_programs_die_at_lease_expiry_while_the_keeper_the_sentry_and_all_queens_are_paused() {
    let running = Running::start();
    let sentry = sentry(&running.cluster, running.guarded[0]);
    pause(running.forager().keeper());
    pause(sentry);
    running.cluster.queens().iter().for_each(|queen| queen.pause());
    running.assert_only_guarded_dies_at_expiry();
    running.cluster.queens().iter().for_each(|queen| queen.resume());
    running.tear_down();
}

#[test]
fn killing_the_keeper_kills_its_programs_and_their_attempts_are_retried_or_need_a_decision() {
    let running = Running::start();
    let keeper = running.forager().keeper();
    kill(keeper);
    Running::assert_exit_within(&running.all(), PROMPT_KILL_LIMIT);
    release_programs(&running.cluster);
    running.assert_succeeds("guarded", 2);
    running.assert_succeeds("pure", 2);
    running.assert_needs_decision("irrevocable");
    assert_ne!(running.forager().keeper(), keeper, "there is another one");
    running.tear_down();
}

#[test]
fn killing_forager_and_keeper_kills_the_programs_and_reports_their_attempts() {
    let running = Running::start();
    running.forager().kill();
    kill(running.forager().keeper());
    Running::assert_exit_within(&running.all(), PROMPT_KILL_LIMIT);
    running.forager().start();
    release_programs(&running.cluster);
    running.assert_succeeds("guarded", 2);
    running.assert_needs_decision("irrevocable");
    running.tear_down();
}

#[test]
fn killing_a_sentry_kills_only_its_program() {
    let running = Running::start();
    kill(sentry(&running.cluster, running.guarded[0]));
    Running::assert_exit_within(&running.guarded, PROMPT_KILL_LIMIT);
    assert!(all_alive(&running.pure) && all_alive(&running.irrevocable));
    running.run_to_completion(&[("guarded", 2), ("pure", 1), ("irrevocable", 1)]);
}

#[test]
fn a_clean_forager_shutdown_stops_its_keeper() {
    let running = Running::start();
    let keeper = running.forager().keeper();
    release_programs(&running.cluster);
    for tool in EFFECTS {
        running.assert_succeeds(tool, 1);
    }
    assert!(running.forager().stop().success());
    wait_until("the end of the keeper", SHORT_TIMEOUT, || {
        ensure!(!is_alive(keeper), "it runs");
        Ok(())
    });
    running.tear_down();
}

//! Guarded programs and their descendants die when the lease ends, whichever supervisor is paused or dead. Other
//! programs keep running.

use std::time::{Duration, Instant};

use antfarm_testkit::{Cluster, is_alive, kill, pause, resume, wait_until};
use anyhow::ensure;

use crate::support::given::{GRAPH_WITHIN, SLACK_MS, SOON};
use crate::support::hidden::{
    EFFECTS, all_run, go, no_attempt_met_another, none_runs, processes, sentry, starts, submit, with_hidden,
};

/// The lease is short, because the tests wait for it to expire.
const LEASE: Duration = Duration::from_millis(4_500);

/// Slack for polling on a loaded machine. The lease itself starts before the fault.
const SLACK: Duration = Duration::from_millis(SLACK_MS);

/// The time limit for a kill that does not wait for the lease.
const AT_ONCE: Duration = Duration::from_millis(1_500);

/// A cluster with the three programs running, and their pids.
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
        let cluster = with_hidden(spec);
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

    /// Asserts that the processes die within `within`. Call it right after the fault.
    fn dead_within(pids: &[i32], within: Duration) {
        let begun = Instant::now();
        wait_until("the end of a program with all that it started", within + SLACK, || none_runs(pids));
        println!("dead {} ms after the fault", begun.elapsed().as_millis());
    }

    /// Asserts that only the guarded program dies, and not before its lease ends.
    fn only_guarded_dies_with_the_lease(&self) {
        let begun = Instant::now();
        Self::dead_within(&self.guarded, LEASE);
        assert!(begun.elapsed() > LEASE / 3, "it died before its lease was over");
        assert!(all_run(&self.pure) && all_run(&self.irrevocable), "the others go on");
    }

    fn succeeds(&self, tool: &str, after_starts: usize) {
        self.cluster.wait_for_success(tool, GRAPH_WITHIN);
        assert_eq!(starts(&self.cluster, tool), after_starts, "starts of {tool}");
        let results = self.cluster.get(&format!("/v1/graphs/{tool}/results")).and_then(|answer| answer.ok());
        assert!(results.as_ref().is_ok_and(|results| results.to_string().contains("done")), "{results:?}");
    }

    fn needs_decision(&self, tool: &str) {
        wait_until("somebody to be asked what to do", SOON, || {
            let graph = self.cluster.graph(tool)?;
            ensure!(graph["nodes"]["needs_decision"] == 1, "{graph}");
            Ok(())
        });
        assert_eq!(starts(&self.cluster, tool), 1);
    }

    /// Lets the programs finish, and asserts that each tool succeeds with the given number of starts.
    fn goes_on_to_the_end(self, starts: &[(&str, usize)]) {
        go(&self.cluster);
        for (tool, starts) in starts {
            self.succeeds(tool, *starts);
        }
        self.over();
    }

    /// Asserts that no attempts overlapped, and that no process outlives the cluster.
    fn over(self) {
        no_attempt_met_another(&self.cluster);
        let all = self.all();
        drop(self);
        wait_until("the end of everything", SOON, || none_runs(&all));
    }
}

#[test]
fn guarded_programs_die_at_lease_expiry_with_a_paused_forager() {
    let running = Running::start();
    running.forager().pause();
    running.only_guarded_dies_with_the_lease();
    wait_until("the forager to be lost", SOON, || {
        let forager = running.cluster.get("/v1/foragers/forager-1")?.ok()?;
        ensure!(forager["state"] == "lost", "{forager}");
        Ok(())
    });
    running.forager().resume();
    running.goes_on_to_the_end(&[("irrevocable", 1), ("guarded", 2)]);
}

#[test]
fn guarded_programs_die_at_lease_expiry_with_a_killed_forager() {
    let running = Running::start();
    running.forager().kill();
    running.only_guarded_dies_with_the_lease();
    running.forager().start();
    running.goes_on_to_the_end(&[("irrevocable", 1), ("guarded", 2)]);
}

#[test]
fn guarded_programs_die_at_lease_expiry_with_a_paused_keeper() {
    let running = Running::start();
    let keeper = running.forager().keeper();
    pause(keeper);
    running.only_guarded_dies_with_the_lease();
    resume(keeper);
    running.goes_on_to_the_end(&[("irrevocable", 1), ("pure", 1), ("guarded", 2)]);
}

#[test]
fn guarded_programs_die_at_lease_expiry_with_a_paused_forager_and_keeper() {
    let running = Running::start();
    let keeper = running.forager().keeper();
    pause(keeper);
    running.forager().pause();
    running.only_guarded_dies_with_the_lease();
    resume(keeper);
    running.forager().resume();
    running.goes_on_to_the_end(&[("irrevocable", 1), ("guarded", 2)]);
}

#[test]
fn guarded_programs_die_at_lease_expiry_with_a_paused_forager_and_sentry() {
    let running = Running::start();
    let sentry = sentry(&running.cluster, running.guarded[0]);
    pause(sentry);
    running.forager().pause();
    running.only_guarded_dies_with_the_lease();
    running.forager().resume();
    running.goes_on_to_the_end(&[("irrevocable", 1), ("guarded", 2)]);
}

#[test]
fn guarded_programs_die_at_lease_expiry_with_a_paused_keeper_and_sentry_and_no_queen() {
    let running = Running::start();
    let sentry = sentry(&running.cluster, running.guarded[0]);
    pause(running.forager().keeper());
    pause(sentry);
    running.cluster.queens().iter().for_each(|queen| queen.pause());
    running.only_guarded_dies_with_the_lease();
    running.cluster.queens().iter().for_each(|queen| queen.resume());
    running.over();
}

#[test]
fn killing_the_keeper_kills_its_programs_and_reports_their_attempts() {
    let running = Running::start();
    let keeper = running.forager().keeper();
    kill(keeper);
    Running::dead_within(&running.all(), AT_ONCE);
    go(&running.cluster);
    running.succeeds("guarded", 2);
    running.succeeds("pure", 2);
    running.needs_decision("irrevocable");
    assert_ne!(running.forager().keeper(), keeper, "there is another one");
    running.over();
}

#[test]
fn killing_forager_and_keeper_kills_the_programs_and_reports_their_attempts() {
    let running = Running::start();
    running.forager().kill();
    kill(running.forager().keeper());
    Running::dead_within(&running.all(), AT_ONCE);
    running.forager().start();
    go(&running.cluster);
    running.succeeds("guarded", 2);
    running.needs_decision("irrevocable");
    running.over();
}

#[test]
fn killing_a_sentry_kills_only_its_program() {
    let running = Running::start();
    kill(sentry(&running.cluster, running.guarded[0]));
    Running::dead_within(&running.guarded, AT_ONCE);
    assert!(all_run(&running.pure) && all_run(&running.irrevocable));
    running.goes_on_to_the_end(&[("guarded", 2), ("pure", 1), ("irrevocable", 1)]);
}

#[test]
fn a_clean_forager_shutdown_stops_its_keeper() {
    let running = Running::start();
    let keeper = running.forager().keeper();
    go(&running.cluster);
    for tool in EFFECTS {
        running.succeeds(tool, 1);
    }
    assert!(running.forager().stop().success());
    wait_until("the end of the keeper", SOON, || {
        ensure!(!is_alive(keeper), "it runs");
        Ok(())
    });
    running.over();
}

//! Tests of running the binary as PID 1 of a PID namespace, as in a container.

use std::path::Path;

use antfarm_testkit::{
    Cluster, Command, Ports, Running, Scratch, binary, child_processes, is_alive, kill, state, wait_until,
};
use anyhow::{Context, ensure};
use serde_json::json;

use crate::support::fixtures::{GRAPH_TIMEOUT, SHORT_TIMEOUT, single};

/// A daemon in a PID namespace. Dropping it kills the namespace.
struct Container {
    unshare: Running,
    /// The pid of the namespace's first process, as seen from outside the namespace.
    init: i32,
}

impl Container {
    fn start(scratch: &Scratch, role: &str) -> Self {
        let (antfarm, config) = (binary().to_string_lossy(), format!("{role}.toml"));
        let arguments = ["--pid", "--kill-child", "--mount-proc", &antfarm, role, "run", "--config", &config];
        let unshare = Command::with_binary(Path::new("unshare"), arguments).in_folder(scratch.folder());
        let unshare = unshare.within(GRAPH_TIMEOUT).start();
        let init = child_named(unshare.pid(), role);
        let container = Self { unshare, init };
        container.wait_for_log(&format!("{role} started"), 1);
        container
    }

    fn wait_for_log(&self, text: &str, times: usize) {
        wait_until(text, SHORT_TIMEOUT, || {
            let log = self.unshare.stderr();
            ensure!(log.matches(text).count() >= times, "{log}");
            Ok(())
        });
    }

    fn signal(&self, name: &str) {
        let _ = Command::with_binary(Path::new("sh"), ["-c", &format!("kill -{name} {}", self.init)]).run().exits(0);
    }
}

fn child_named(parent: i32, word: &str) -> i32 {
    wait_until(&format!("a child with {word:?} in its command line"), SHORT_TIMEOUT, || {
        let children = child_processes(parent);
        let found = children.iter().find(|(_, line)| line.split(' ').take(3).any(|one| one == word));
        found.map(|(pid, _)| *pid).with_context(|| format!("{children:?}"))
    })
}

#[test]
#[ignore = "needs root"]
fn a_queen_as_pid_1_stops_cleanly_on_sigterm_and_reports_a_crash_in_its_exit_status() {
    let (scratch, ports) = (Scratch::new(), Ports::take());
    let member = format!("{{id = 1, http = '{}', raft = '{}'}}", ports.http(1), ports.raft(1));
    scratch.write("queen.toml", &format!("id = 1\ncluster_id = 'c'\ndata_dir = 'data'\ninitial_members = [{member}]"));
    let container = Container::start(&scratch, "queen");
    kill(child_named(container.init, "queen"));
    let _ = container.unshare.finish().exits(137);

    let container = Container::start(&scratch, "queen");
    container.signal("TERM");
    let log = container.unshare.finish().exits(0).stderr;
    assert!(log.contains("stopped") && !log.contains("stopped immediately"), "{log}");
}

#[test]
#[ignore = "needs root"]
fn a_forager_as_pid_1_restarts_on_sighup_reaps_orphans_and_drains_on_sigterm() {
    let (cluster, scratch) = (Cluster::spec().foragers(0).start(), Scratch::new());
    let queens: Vec<_> = cluster.queens().iter().map(|queen| queen.http().url()).collect();
    let script =
        format!("cd {}; echo >> starts; until [ -e go ]; do sleep 0.05; done; echo 1", scratch.folder().display());
    let config =
        format!("name = 'f'\nqueens = {queens:?}\ndata_dir = 'data'\ntools.hold.command = ['sh', '-c', '{script}']");
    scratch.write("forager.toml", &config);
    let started = |times| {
        wait_until("the program to start", SHORT_TIMEOUT, || {
            let starts = std::fs::read(scratch.path("starts"))?.len();
            ensure!(starts == times, "it has started {starts} times");
            Ok(())
        });
    };
    let container = Container::start(&scratch, "forager");
    cluster.put_tool("hold", &json!({"cost_class": "cpu", "effects": "pure", "retries": 5}).to_string());
    cluster.submit(&single("held", "hold", &json!({})));
    started(1);

    // After SIGHUP a new forager adopts the program, and the keeper becomes a child of PID 1.
    let keeper = child_named(child_named(container.init, "forager"), "keeper");
    let sentry = child_named(keeper, "sentry");
    container.signal("HUP");
    container.wait_for_log("forager started", 2);
    assert_eq!(child_named(container.init, "keeper"), keeper);
    assert!(is_alive(sentry));
    started(1);

    kill(keeper);
    wait_until("the keeper and its orphaned sentry to be reaped", SHORT_TIMEOUT, || {
        let states = [keeper, sentry].map(state);
        ensure!(states == [None, None], "{states:?}");
        Ok(())
    });
    started(2);

    // Restart the container. The new forager must cope with a journal whose pids belong to the previous PID namespace.
    kill(container.init);
    let _ = container.unshare.finish();
    let container = Container::start(&scratch, "forager");
    started(3);

    container.signal("TERM");
    container.wait_for_log("draining", 1);
    scratch.write("go", "");
    let _ = container.unshare.finish().exits(0);
    cluster.wait_for_success("held", GRAPH_TIMEOUT);
    started(3);
}

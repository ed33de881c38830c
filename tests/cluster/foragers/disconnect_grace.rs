//! The forager, the keeper and the sentry each independently kill a guarded program when its `disconnect_grace` ends.

use std::time::{Duration, Instant};

use antfarm_testkit::{Cluster, pause, resume, wait_until};

use crate::support::fixtures::SHORT_TIMEOUT;
use crate::support::forking_program::{ensure_all_exited, processes, sentry, submit, with_forking_program};

const LEASE: Duration = Duration::from_secs(3);

#[derive(Debug, Clone, Copy, PartialEq)]
enum Supervisor {
    Forager,
    Keeper,
    Sentry,
}

#[test]
fn each_of_the_three_supervising_processes_enforces_the_disconnect_grace_if_the_others_are_paused() {
    std::thread::scope(|scope| {
        for supervisor in [Supervisor::Forager, Supervisor::Keeper, Supervisor::Sentry] {
            scope.spawn(move || check(supervisor));
        }
    });
}

fn check(enforcer: Supervisor) {
    let settings = format!("[lease]\nttl = \"{}s\"\nheartbeat = \"200ms\"\n", LEASE.as_secs());
    let cluster = with_forking_program(Cluster::spec().foragers(1).queen_settings(&settings));
    cluster.put_tool("guarded", r#"{"cost_class": "io", "disconnect_grace": "6s"}"#);
    let submitted_at = Instant::now();
    submit(&cluster, "guarded");
    let pids = processes(&cluster, "guarded");
    // Restart the forager, so that the new process must get the disconnect grace from the keeper.
    let forager = cluster.forager(1);
    let incarnation = || anyhow::Ok(cluster.get("/v1/foragers/forager-1")?.ok()?["incarnation"].as_u64());
    let former = wait_until("the incarnation", SHORT_TIMEOUT, incarnation);
    forager.kill_and_restart();
    wait_until("the takeover", SHORT_TIMEOUT, || {
        anyhow::ensure!(incarnation()? > former);
        Ok(())
    });

    let supervisors = [
        (Supervisor::Forager, forager.pid()),
        (Supervisor::Keeper, forager.keeper()),
        (Supervisor::Sentry, sentry(&cluster, pids[0])),
    ];
    let others = || supervisors.iter().filter(|(supervisor, _)| *supervisor != enforcer).map(|(_, pid)| *pid);
    cluster.queens().iter().for_each(|queen| queen.kill());
    others().for_each(pause);
    wait_until("the end of the grace", 3 * LEASE + SHORT_TIMEOUT, || ensure_all_exited(&pids));
    assert!(submitted_at.elapsed() > 2 * LEASE, "{enforcer:?} ignored the grace");
    others().filter(|pid| antfarm_testkit::is_alive(*pid)).for_each(resume);
}

#[test]
fn disconnect_grace_is_omitted_from_responses_to_old_clients() {
    let cluster = Cluster::spec().foragers(0).start();
    cluster.put_tool("long", r#"{"cost_class": "io", "disconnect_grace": "5m"}"#);
    assert!(cluster.antfarm(&["--json", "tool", "show", "long"]).stdout.contains("disconnect_grace"));
    // testkit sends no `User-Agent`, so the queen treats it as a 0.1.0 client.
    for path in ["/v1/tools", "/v1/tools/long"] {
        let tools = wait_until("the tools", SHORT_TIMEOUT, || cluster.get(path)?.ok()).to_string();
        assert!(tools.contains("\"long\"") && !tools.contains("disconnect_grace"), "{tools}");
    }
}

//! Forager, keeper and sentry each enforce a disconnect grace.

use std::time::{Duration, Instant};

use antfarm_testkit::{Cluster, pause, resume, wait_until};

use crate::support::given::SOON;
use crate::support::hidden::{none_runs, processes, sentry, submit, with_hidden};

const LEASE: Duration = Duration::from_secs(3);

#[derive(Debug, Clone, Copy, PartialEq)]
enum Guard {
    Forager,
    Keeper,
    Sentry,
}

#[test]
fn each_supervising_process_alone_kills_a_program_after_its_disconnect_grace() {
    std::thread::scope(|scope| {
        for guard in [Guard::Forager, Guard::Keeper, Guard::Sentry] {
            scope.spawn(move || check(guard));
        }
    });
}

fn check(awake: Guard) {
    let settings = format!("[lease]\nttl = \"{}s\"\nheartbeat = \"200ms\"\n", LEASE.as_secs());
    let cluster = with_hidden(Cluster::spec().foragers(1).queen_settings(&settings));
    cluster.put_tool("guarded", r#"{"cost_class": "io", "disconnect_grace": "6s"}"#);
    let submitted_at = Instant::now();
    submit(&cluster, "guarded");
    let pids = processes(&cluster, "guarded");
    // The next forager process learns the grace from the keeper.
    let forager = cluster.forager(1);
    let incarnation = || anyhow::Ok(cluster.get("/v1/foragers/forager-1")?.ok()?["incarnation"].as_u64());
    let former = wait_until("the incarnation", SOON, incarnation);
    forager.kill_and_restart();
    wait_until("the takeover", SOON, || {
        anyhow::ensure!(incarnation()? > former);
        Ok(())
    });

    let guards = [
        (Guard::Forager, forager.pid()),
        (Guard::Keeper, forager.keeper()),
        (Guard::Sentry, sentry(&cluster, pids[0])),
    ];
    let others = || guards.iter().filter(|(guard, _)| *guard != awake).map(|(_, pid)| *pid);
    cluster.queens().iter().for_each(|queen| queen.kill());
    others().for_each(pause);
    wait_until("the end of the grace", 3 * LEASE + SOON, || none_runs(&pids));
    assert!(submitted_at.elapsed() > 2 * LEASE, "{awake:?} ignored the grace");
    others().filter(|pid| antfarm_testkit::is_alive(*pid)).for_each(resume);
}

#[test]
fn disconnect_grace_is_omitted_from_responses_to_old_clients() {
    let cluster = Cluster::spec().foragers(0).start();
    cluster.put_tool("long", r#"{"cost_class": "io", "disconnect_grace": "5m"}"#);
    assert!(cluster.antfarm(&["--json", "tool", "show", "long"]).stdout.contains("disconnect_grace"));
    // Like the 0.1.0 client, testkit does not identify itself.
    for path in ["/v1/tools", "/v1/tools/long"] {
        let tools = wait_until("the tools", SOON, || cluster.get(path)?.ok()).to_string();
        assert!(tools.contains("\"long\"") && !tools.contains("disconnect_grace"), "{tools}");
    }
}

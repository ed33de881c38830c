//! Runs drills against the cluster of `docs/deploy.md`, as an unprivileged user on another host, while users' programs
//! run.

use std::time::Duration;

use antfarm_testkit::wait_until;
use anyhow::{Context, ensure};
use serde_json::{Value, json};

use crate::machines::site::{QUEENS, SHORT_TIMEOUT, Site, WORKSTATION};

/// The operator's host, which is the deployment guide's spare host.
const OPERATOR: &str = "forager-3";

const DRILL: &str = "ANTFARM_SERVER=https://queen-1:7101 ANTFARM_CA=/srv/ca.pem ANTFARM_TOKEN=$(cat /srv/token) TMPDIR=/srv \
     setpriv --reuid=65534 --regid=65534 --clear-groups /usr/bin/antfarm drill";

const HOLD: &str = r#"
[tools.hold]
command = ["sh", "-c", "echo $ANTFARM_NODE >> /srv/$ANTFARM_NODE; while [ ! -e /srv/release ]; do sleep 0.5; done; echo null"]
"#;

const FORAGERS: [&str; 2] = ["forager-1", "forager-2"];

/// Election timeouts long enough for a loaded machine, and short enough that a failover with a split vote ends within a
/// drill's 4 s fault.
const ELECTION_TIMEOUTS: &str = "raft.election_timeout_min = \"300ms\"\nraft.election_timeout_max = \"600ms\"\n";

/// The time limit for running one trial of every drill.
const TRIAL_TIMEOUT: Duration = Duration::from_mins(3);

/// Installs the binary on the operator's host, and starts a guarded program on each forager.
fn start_work(site: &Site) {
    site.shell(
        WORKSTATION,
        "ssh root@forager-3 'tar xz && antfarm/install.sh' < antfarm.tar.gz
         cp colony/ca.pem \"$SITE/srv\"
         antfarm token create driller --role operate > \"$SITE/srv/token\"",
    );
    for forager in FORAGERS {
        site.shell(
            forager,
            &format!("cat >> /etc/antfarm/forager.toml <<'END'{HOLD}END\nsystemctl restart antfarm-forager"),
        );
    }
    site.shell(WORKSTATION, "printf '[tools.hold]\\ncost_class = \"io\"\\ntimeout = \"3h\"' | antfarm tool apply -");
    let node = |forager| json!({"tool": "hold", "pin": forager});
    site.submit("queen-1", &json!({"id": "user", "nodes": {"one": node(FORAGERS[0]), "two": node(FORAGERS[1])}}));
    wait_for(site, "the users' programs", SHORT_TIMEOUT, "test -e /srv/one -a -e /srv/two");
}

fn assert_work_was_undisturbed(site: &Site) {
    site.shell(OPERATOR, "touch /srv/release");
    site.wait_for_success("queen-1", "user", SHORT_TIMEOUT);
    assert_eq!(site.shell(OPERATOR, "cat /srv/one /srv/two"), "one\ntwo\n", "each program started once");
    for list in ["graphs", "foragers", "tools"] {
        let listed = site.json("queen-1", &format!("/v1/{list}")).expect("it responds").to_string();
        assert!(!listed.contains("drill-"), "{listed}");
    }
    site.wait_for_convergence();
}

/// Waits until a shell condition holds on the operator's host.
fn wait_for(site: &Site, what: &str, within: Duration, condition: &str) {
    wait_until(what, within, || {
        let output =
            site.shell(OPERATOR, &format!("if {condition}; then echo yes; else tail /srv/progress 2>&1 || true; fi"));
        ensure!(output.ends_with("yes\n"), "{output}");
        Ok(())
    });
}

fn start_drill(site: &Site, arguments: &str) {
    let run =
        format!("{DRILL} run {arguments} --yes --json --report /srv/report.html >/srv/report.json 2>/srv/progress");
    let background =
        format!("(exec >/dev/null 2>&1; {run} & echo $! >/srv/pid; wait $! || true; touch /srv/report.done) &");
    site.shell(OPERATOR, &format!("rm -f /srv/report.*; : >/srv/progress; {background}"));
}

/// Waits for the running drill to end, asserts that it passed, and returns its report.
fn finish_drill(site: &Site, trials: u32) -> Value {
    // Starting a shell on a simulated host is slow, so run the polling loop in one shell on that host.
    let is_done = "timeout 50 sh -c 'until [ -e /srv/report.done ]; do sleep 0.5; done'";
    wait_for(site, "the end of the drill", TRIAL_TIMEOUT * trials, is_done);
    println!("{}", site.shell(OPERATOR, "cat /srv/progress"));
    let report: Value = serde_json::from_str(&site.shell(OPERATOR, "cat /srv/report.json")).expect("the drill started");
    assert!(report["passed"] == true && report["warnings"] == json!([]), "{report}");
    for drill in report["drills"].as_array().expect("a list") {
        assert_eq!(drill["trials"], trials, "{drill}");
        let mut totals = drill.clone();
        totals.as_object_mut().expect("an object").remove("runs");
        println!("{totals}");
    }
    if let Some(directory) = std::env::var_os("ANTFARM_DRILL_REPORTS") {
        let name = format!("{}.html", report["id"].as_str().expect("an id"));
        std::fs::write(std::path::Path::new(&directory).join(name), site.shell(OPERATOR, "cat /srv/report.html"))
            .expect("it is writable");
    }
    report
}

/// Runs the `manual` drill as an operator would: isolates the leader's host, and reconnects it after the failover.
fn run_manual_drill(site: &Site, trials: u32) {
    start_drill(site, &format!("manual --trials {trials}"));
    for trial in 1..=trials {
        let prompt =
            |text| wait_for(site, text, TRIAL_TIMEOUT, &format!("[ \"$(grep -c '{text}' /srv/progress)\" = {trial} ]"));
        prompt("Cause a fault");
        let (leader, followers) = site.leader_and_followers();
        site.hosts.isolate(leader);
        site.leader_among(&followers);
        prompt("Repair the fault");
        site.hosts.heal();
    }
    assert!(finish_drill(site, trials)["terms"].as_u64() >= Some(trials.into()));
}

fn every_drill_passes(site: &Site, trials: u32) {
    start_work(site);
    start_drill(site, &format!("--all --trials {trials}"));
    assert_eq!(finish_drill(site, trials)["drills"].as_array().map(Vec::len), Some(8));
    run_manual_drill(site, trials);
    start_drill(site, &format!("lose-disk --allow-disk-loss --trials {trials}"));
    finish_drill(site, trials);
    for queen in QUEENS {
        site.shell(queen, "while [ -e /var/lib/antfarm/queen/set-aside ]; do sleep 0.1; done");
    }
    assert_work_was_undisturbed(site);
}

#[test]
#[ignore = "needs root, iproute2 and iptables"]
fn every_drill_passes_when_run_from_a_host_that_has_no_queen() {
    every_drill_passes(&Site::set_up_with(ELECTION_TIMEOUTS), 1);
}

/// Needs a release build: a test build checks all invariants after each log entry, so it cannot replay this test's log
/// within the drill's timeout.
#[test]
#[ignore = "long: 15 minutes; needs root, iproute2, iptables and a release build in ANTFARM_BIN"]
fn long_check_every_drill_passes_twenty_times() {
    assert!(std::env::var_os("ANTFARM_BIN").is_some(), "set ANTFARM_BIN to a release build");
    every_drill_passes(&Site::set_up_with(""), 20);
}

#[test]
#[ignore = "long: 4 minutes; needs root, iproute2 and iptables"]
fn long_check_the_cluster_heals_after_the_drill_is_killed_during_each_fault() {
    let site = Site::set_up_with(ELECTION_TIMEOUTS);
    start_work(&site);
    let drills =
        "transfer kill-leader pause-leader isolate-leader lose-follower lose-forager rolling-restart stale-leader";
    for name in drills.split(' ') {
        let injected = || {
            QUEENS
                .map(|queen| site.shell(queen, "grep -c 'injecting a drill fault' /var/log/antfarm-queen.log || true"))
        };
        let (before, term) = (injected(), site.term("queen-1"));
        start_drill(&site, &format!("{name} --trials 100"));
        wait_until(&format!("the fault of {name}"), TRIAL_TIMEOUT, || {
            let has_begun = match name {
                "transfer" => site.term("queen-1") > term,
                "lose-forager" => site.json("queen-1", "/v1/foragers")?.to_string().contains("suspect"),
                _ => injected() != before,
            };
            has_begun.then_some(()).context("not yet")
        });
        site.shell(OPERATOR, "kill -9 $(cat /srv/pid)");
        let killed_at = std::time::Instant::now();
        wait_for(
            &site,
            "a healthy cluster without canaries",
            TRIAL_TIMEOUT,
            &format!("{DRILL} run --all --dry-run 2>/srv/progress"),
        );
        assert_eq!(site.json("queen-1", "/v1/drill").expect("it responds")["drill"]["state"], "expired");
        println!("{name}: ready for the next drill {:.0?} after kill -9", killed_at.elapsed());
    }
    assert_work_was_undisturbed(&site);
}

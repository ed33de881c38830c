//! Runs the whole deployment guide as written, and checks its claims.

use antfarm_testkit::wait_until;
use anyhow::ensure;

use crate::machines::fixtures::append;
use crate::machines::guide;
use crate::machines::site::{QUEENS, SHORT_TIMEOUT, Site, WORKSTATION};

/// The number of instances that run while the guide restarts every daemon.
const COUNT: usize = 160;
const EACH_MS: u64 = 1_000;

#[test]
#[ignore = "needs root, iproute2 and iptables"]
fn the_whole_deployment_guide_works_as_written() {
    let site = Site::empty();
    let (ledger, path) = site.ledger();
    let mut section = String::new();
    for step in guide::steps() {
        if step.section != section {
            match step.section.as_str() {
                "Start" => site.allow_ledger(),
                "Run something" => wait_until_ready(&site),
                "Renew certificates" => site.submit("queen-2", &append("restarts", COUNT, EACH_MS, &path)),
                "Restart, upgrade" => assert_certificates_are_reloaded(&site),
                // Finish the graph first, because the forager that this section adds is not allowed to write to the
                // ledger.
                "Add or remove foragers" => site.wait_for_success("queen-1", "restarts", 6 * SHORT_TIMEOUT),
                "Stop" => {
                    ledger.each_node_started_exactly_once("restarts", ["each"]);
                    assert_eq!(ledger.attempts().len(), COUNT);
                    site.wait_for_convergence();
                }
                _ => {}
            }
            section.clone_from(&step.section);
        }
        site.run_step(&step);
    }
    let gone = site.request("queen-1", |http| http.get("/healthz"));
    assert!(gone.is_err(), "nothing runs any more: {gone:?}");

    // Two of the three queens are enough to resume with the cluster's state.
    for queen in ["queen-3", "queen-1"] {
        site.shell(queen, "systemctl start antfarm-queen");
    }
    site.shell(WORKSTATION, "until antfarm cluster status; do sleep 0.1; done");
    let results = site.shell(WORKSTATION, "antfarm graph results hello");
    assert!(results.contains("forager-1") || results.contains("forager-2"), "where it ran: {results}");
}

fn assert_certificates_are_reloaded(site: &Site) {
    for host in QUEENS.into_iter().chain(["forager-1", "forager-2"]) {
        site.shell(host, "until grep -q 'reloaded the TLS' /var/log/antfarm-*.log; do sleep 0.1; done");
    }
    let metrics = site.request("queen-1", |http| http.get("/metrics")).expect("it responds").body;
    for certificate in ["own", "ca"] {
        assert!(
            metrics.contains(&format!("antfarm_certificate_expiry_seconds{{certificate=\"{certificate}\"}}")),
            "{metrics}"
        );
    }
}

fn wait_until_ready(site: &Site) {
    for queen in QUEENS {
        wait_until(&format!("{queen} to be ready"), SHORT_TIMEOUT, || {
            let answer = site.request(queen, |http| http.get("/readyz"))?;
            ensure!(answer.status == 200, "{}", answer.body);
            Ok(())
        });
    }
}

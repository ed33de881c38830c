//! Certificates and the CA are replaced while the cluster keeps running graphs.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use antfarm_testkit::wait_until;
use anyhow::ensure;
use serde_json::json;

use crate::support::dev_cluster::Dev;
use crate::support::fixtures::{GRAPH_TIMEOUT, array};

const DAEMONS: [&str; 6] = ["queen-1", "queen-2", "queen-3", "forager-1", "forager-2", "forager-3"];

/// Stops the background load when dropped, even if the test fails.
struct StopOnDrop<'a>(&'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

#[test]
fn a_ca_rotation_fails_no_request_and_restarts_nothing() {
    let dev = Dev::start_secure();
    let (folder, pids) = (dev.folder(), dev.children());
    let old_ca = dev.scratch.write("old-ca", &std::fs::read_to_string(dev.scratch.path("ca.pem")).expect("a CA"));
    let (done, graphs) = (AtomicBool::new(false), AtomicUsize::new(0));
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while !done.load(Ordering::Relaxed) {
                let graph = array(&format!("g{}", graphs.load(Ordering::Relaxed)), "sleep", 48, &json!({"ms": 100}));
                let _ = dev.command(&["submit", "--wait", "-"]).stdin(&graph.to_string()).run().exits(0);
                graphs.fetch_add(1, Ordering::Relaxed);
            }
        });
        let _done = StopOnDrop(&done);
        for step in [&["rotate-ca"][..], &["issue", "--all"], &["rotate-ca", "--finish"]] {
            let log = |daemon| std::fs::read_to_string(dev.scratch.path(daemon).join("log")).expect("a log");
            let reloads = DAEMONS.map(|daemon| log(daemon).matches("reloaded the TLS").count());
            let _ = dev.command(&[&["pki"], step, &["--dir", &folder]].concat()).run().exits(0);
            for (daemon, before) in DAEMONS.iter().zip(reloads) {
                dev.wait_for_log(daemon, "reloaded the TLS", before + 1);
            }
            let before = graphs.load(Ordering::Relaxed);
            wait_until("a whole graph after this step", GRAPH_TIMEOUT, || {
                ensure!(graphs.load(Ordering::Relaxed) > before + 1, "none has ended");
                Ok(())
            });
        }
    });
    println!("{} graphs of 48 nodes succeeded during the rotation", graphs.into_inner());
    assert_eq!(dev.children(), pids);
    let stale = dev.command(&["graph", "list", "--ca", old_ca.to_str().expect("UTF-8")]).run().exits(4);
    assert!(stale.stderr.contains("not signed by a trusted CA"), "{}", stale.stderr);

    // Foragers have no metrics, so the queens raise the alarm for a forager's expiring certificate.
    for (valid_for, is_raised) in [("10m", true), ("90d", false)] {
        let renew = ["pki", "issue", "--dir", &folder, "--forager", "forager-2", "--valid-for", valid_for];
        let _ = dev.command(&renew).run().exits(0);
        wait_until("the alarm to follow the certificate", GRAPH_TIMEOUT, || {
            let status = dev.command(&["cluster", "status"]).run().stdout;
            ensure!(status.contains("the certificate of forager forager-2 expires") == is_raised, "{status}");
            Ok(())
        });
    }
}

//! A command that cannot reach a cluster prints a notice while it waits, and on timeout prints how to start or select a
//! cluster.

use antfarm_testkit::{Command, Ports};

#[test]
fn a_command_that_reaches_no_cluster_prints_how_to_start_or_select_one() {
    let ports = Ports::take();
    let server = format!("http://{}", ports.http(1));
    let ended = Command::antfarm(["graph", "list", "--server", &server, "--timeout", "2s"]).run().exits(3);
    assert!(ended.stderr.contains("no response yet"), "{}", ended.stderr);
    for remedy in [ports.http(1).to_string().as_str(), "antfarm dev", "--server", "ANTFARM_SERVER"] {
        assert!(ended.stderr.contains(remedy), "{remedy} is not told in\n{}", ended.stderr);
    }
    let quiet = Command::antfarm(["graph", "list", "--quiet", "--server", &server, "--timeout", "2s"]).run().exits(3);
    assert!(!quiet.stderr.contains("yet"), "{}", quiet.stderr);
}

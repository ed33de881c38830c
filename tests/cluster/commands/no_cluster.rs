//! A command that finds no cluster soon prints what it is waiting for, and finally how to fix it.

use antfarm_testkit::{Command, Ports};

#[test]
fn a_command_without_a_cluster_says_how_to_start_or_name_one() {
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

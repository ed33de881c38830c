//! A leader whose heartbeats pass a firewall rule that stops its work is replaced, and an alarm names the cause.

use std::time::{Duration, Instant};

use antfarm_testkit::wait_until;
use anyhow::ensure;
use serde_json::json;

use crate::machines::site::{SHORT_TIMEOUT, Site};

#[test]
#[ignore = "needs root, iproute2 and iptables"]
fn a_leader_with_a_blocked_port_or_a_wrong_mtu_is_replaced_and_named() {
    let site = Site::set_up();
    let members = site.json("queen-1", "/v1/cluster").expect("it responds");
    let (_, http) = members["members"][0]["http"].as_str().and_then(|it| it.rsplit_once(':')).expect("an address");
    let faults = [
        ("port", format!("INPUT -p tcp --dport {http}"), "is not reached at its HTTP address"),
        ("mtu", "OUTPUT -m length --length 1401:65535".to_owned(), "cannot send entries to a majority"),
    ];
    for (name, rule, cause) in faults {
        let (leader, followers) = site.leader_and_followers();
        let iptables = |action: &str| {
            let mut command = site.hosts.command(leader, "iptables");
            assert!(
                command.arg(action).args(rule.split(' ')).args(["-j", "DROP"]).status().expect("it runs").success()
            );
        };
        iptables("-I");
        let began = Instant::now();
        let successor = site.leader_among(&followers);
        site.submit(successor, &json!({"id": name, "nodes": {"n": {"tool": "echo", "args": "x".repeat(4_000)}}}));
        site.wait_for_success(successor, name, SHORT_TIMEOUT);
        println!("{name}: a task completed after {:.1?}", began.elapsed());

        let expected = format!("{} {cause}", leader.replace('-', " "));
        let await_alarm = |is_raised: bool| {
            wait_until(&expected, Duration::from_mins(1), || {
                let alarms = site.json(successor, "/v1/cluster")?["alarms"].as_array().cloned().unwrap_or_default();
                let mut critical = alarms.iter().filter(|alarm| alarm["critical"] == true);
                let is_named = critical.any(|alarm| !is_raised || alarm["message"].to_string().contains(&expected));
                ensure!(is_named == is_raised, "{alarms:?}");
                Ok(())
            });
        };
        await_alarm(true);
        iptables("-D");
        await_alarm(false);
    }
}

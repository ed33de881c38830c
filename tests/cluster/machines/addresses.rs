//! A cluster runs on IPv6, and follows a queen whose name starts to resolve to another address.

use std::time::Duration;

use antfarm_testkit::wait_until;
use anyhow::ensure;

use crate::machines::fixtures::append;
use crate::machines::site::{ELECTION_TIMEOUTS, HOSTS, QUEENS, Site, WORKSTATION};

/// The time limit for noticing a dead connection and replacing it.
const RECONNECT_TIMEOUT: Duration = Duration::from_mins(1);

fn ipv6(site: &Site, host: &str) -> String {
    format!("fd77::{}", site.hosts.address(host).octets()[3])
}

fn await_health(site: &Site) {
    wait_until("a healthy cluster", RECONNECT_TIMEOUT, || {
        for queen in QUEENS {
            let status = site.json(queen, "/v1/cluster")?;
            ensure!(status["redundancy"]["failure_tolerance"] == 1, "{status}");
            site.json(queen, "/v1/foragers")?; // followers forward this
        }
        Ok(())
    });
    site.shell(WORKSTATION, "until antfarm cluster status --all; do sleep 0.2; done");
}

#[test]
#[ignore = "needs root, iproute2 and IPv6"]
fn on_ipv6_queens_foragers_and_clients_follow_a_name_to_its_new_address_even_beside_a_stale_record() {
    let site = Site::empty();
    for host in HOSTS {
        let enable = "echo 0 > /proc/sys/net/ipv6/conf/all/disable_ipv6; ip -4 address flush dev eth0";
        site.shell(host, &format!("{enable}; ip address add {}/64 dev eth0 nodad", ipv6(&site, host)));
    }
    let names = HOSTS.map(|host| format!("{} {host}\n", ipv6(&site, host))).concat();
    site.set_names(&names);
    site.deploy("--ipv6 --san fd77::1", ELECTION_TIMEOUTS);
    site.shell(WORKSTATION, "antfarm forager list --server 'https://[fd77::1]:7101'");
    let (ledger, path) = site.ledger();

    // No process restarts, and the old address stays silent, so no connection is reset.
    let (moved, [other, _]) = site.leader_and_followers();
    site.submit(other, &append("during", 32, 500, &path));
    let old = ipv6(&site, moved);
    site.shell(moved, &format!("ip address del {old}/64 dev eth0; ip address add fd77::99/64 dev eth0 nodad"));
    site.set_names(&format!("{names}fd77::99 {moved}\n"));
    await_health(&site);
    site.wait_for_success(other, "during", RECONNECT_TIMEOUT);

    let id = moved.trim_start_matches("queen-");
    site.shell(WORKSTATION, &format!("until antfarm cluster transfer --to {id}; do sleep 0.2; done"));
    site.submit(other, &append("after", 32, 0, &path));
    site.wait_for_success(other, "after", RECONNECT_TIMEOUT);
    site.shell(WORKSTATION, &format!("antfarm graph show after --server https://{moved}:7101"));
    for graph in ["during", "after"] {
        ledger.each_node_started_exactly_once(graph, ["each"]);
    }
}

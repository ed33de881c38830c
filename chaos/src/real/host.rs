//! The firewall, traffic shaper and sockets of one network namespace.

use std::net::{Ipv4Addr, SocketAddr};

use antfarm_testkit::Hosts;

use super::system::run;

/// The network namespace of one process.
#[derive(Clone, Copy)]
pub(super) struct Host<'a> {
    hosts: &'a Hosts,
    name: &'a str,
}

/// A TCP connection, as one host sees it.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Connection {
    pub(super) local: SocketAddr,
    pub(super) peer: SocketAddr,
}

impl<'a> Host<'a> {
    pub(super) fn of(hosts: &'a Hosts, name: &'a str) -> Self {
        Self { hosts, name }
    }

    /// Appends an iptables rule. `rule` starts with the name of the chain.
    pub(super) fn add_rule(self, rule: &str) -> anyhow::Result<()> {
        self.run("iptables", &format!("--wait 10 --append {rule}")).map(drop)
    }

    pub(super) fn clear_rules(self) -> anyhow::Result<()> {
        self.run("iptables", "--wait 10 --flush").map(drop)
    }

    /// The number of packets that matched the rules of a chain.
    pub(super) fn matched_packets(self, chain: &str) -> anyhow::Result<u64> {
        let rules = self.run("iptables", &format!("--wait 10 --list {chain} --numeric --verbose --exact"))?;
        Ok(rules.lines().filter_map(|rule| rule.split_whitespace().next()?.parse::<u64>().ok()).sum())
    }

    /// Limits the total rate at which this host sends to `peers`. Other traffic is not affected.
    pub(super) fn limit_rate(self, peers: &[Ipv4Addr], kbit_per_s: u64) -> anyhow::Result<()> {
        self.run("tc", "qdisc add dev eth0 root handle 1: htb")?;
        self.run("tc", &format!("class add dev eth0 parent 1: classid 1:1 htb rate {kbit_per_s}kbit quantum 1514"))?;
        peers.iter().try_for_each(|peer| {
            self.run("tc", &format!("filter add dev eth0 parent 1: protocol ip u32 match ip dst {peer} flowid 1:1"))
                .map(drop)
        })
    }

    /// The number of times that the rate limit has delayed a packet.
    pub(super) fn overlimits(self) -> anyhow::Result<u64> {
        let statistics = self.run("tc", "-statistics -json qdisc show dev eth0")?;
        Ok(serde_json::from_str::<serde_json::Value>(&statistics)?[0]["overlimits"].as_u64().unwrap_or(0))
    }

    pub(super) fn clear_rate_limit(self) -> anyhow::Result<()> {
        self.run("tc", "qdisc del dev eth0 root").map(drop)
    }

    /// The established connections that match a filter of `ss`.
    pub(super) fn connections(self, filter: &str) -> anyhow::Result<Vec<Connection>> {
        Ok(parse_connections(&self.run("ss", &format!("--tcp --numeric --no-header state established {filter}"))?))
    }

    /// Destroys and returns the connections that match `filter`. Each peer is sent a reset.
    pub(super) fn destroy_connections(self, filter: &str) -> anyhow::Result<Vec<Connection>> {
        let arguments = format!("--kill --tcp --numeric --no-header state established {filter}");
        Ok(parse_connections(&self.run("ss", &arguments)?))
    }

    fn run(self, program: &str, arguments: &str) -> anyhow::Result<String> {
        run(self.hosts.command(self.name, program).args(arguments.split_whitespace()))
    }
}

fn parse_connections(listing: &str) -> Vec<Connection> {
    let connections = listing.lines().filter_map(|line| {
        let mut addresses = line.split_whitespace().filter_map(|field| field.parse().ok());
        Some(Connection { local: addresses.next()?, peer: addresses.next()? })
    });
    connections.collect()
}

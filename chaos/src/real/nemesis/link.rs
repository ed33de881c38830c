//! Degrades the links between the victim and the other queens: delay, random loss or limited bandwidth.

use std::net::Ipv4Addr;
use std::time::Duration;

use super::injection::{Confirmation, Injection};
use crate::real::cluster::queen_name;
use crate::real::host::Host;
use crate::real::packet_delay::PacketDelay;

/// The delays to choose from, in each direction. 75 ms is the supported limit.
const DELAYS_MS: [u64; 4] = [10, 40, 75, 200];

/// The loss rates to choose from, in each direction. 1 % is the supported limit.
const LOSS_PERCENT: [u32; 3] = [1, 10, 30];

/// The bandwidth limits to choose from. They are at or below the rate at which a leader sends under this workload.
const RATES_KBIT_PER_S: [u64; 3] = [100, 250, 500];

/// Delays the packets between the victim and the other queens. The count of delayed packets confirms the fault.
pub(super) fn delay(injection: &mut Injection<'_>) -> Confirmation {
    let (hosts, victim, delay_ms) = (injection.hosts()?, injection.victim(), injection.choose(&DELAYS_MS));
    let host = Host::of(hosts, &victim);
    let queue = hosts.inside(&victim, PacketDelay::bind)?;
    let delayed = std::thread::scope(|scope| {
        let server = scope.spawn(|| queue.serve(Duration::from_millis(delay_ms)));
        let delayed = apply_both_ways(injection, host, "--jump NFQUEUE")
            .and_then(|()| injection.hold_and_count(|| Ok(queue.delayed())));
        let cleared = host.clear_rules();
        queue.stop();
        server.join().expect("the packet queue does not panic").and(cleared).and(delayed)
    })?;
    Ok(delayed.map(|delayed| format!("{delayed} packets delayed by {delay_ms} ms")))
}

/// Drops random packets between the victim and the other queens. The firewall's drop count confirms the fault.
pub(super) fn lose(injection: &mut Injection<'_>) -> Confirmation {
    let (hosts, victim, percent) = (injection.hosts()?, injection.victim(), injection.choose(&LOSS_PERCENT));
    // Drop packets at the receiver, because a sender would notice a local drop and resend the packet at once.
    let drop = format!("-m statistic --mode random --probability {} --jump DROP", f64::from(percent) / 100.0);
    let before = hosts.dropped();
    for peer in peers(injection) {
        Host::of(hosts, &victim).add_rule(&format!("INPUT --source {} {drop}", hosts.address(&peer)))?;
        Host::of(hosts, &peer).add_rule(&format!("INPUT --source {} {drop}", hosts.address(&victim)))?;
    }
    let dropped = injection.hold_and_count(|| Ok(hosts.dropped() - before))?;
    hosts.heal();
    Ok(dropped.map(|dropped| format!("{dropped} packets dropped at {percent} %")))
}

/// Limits the rate at which the victim sends to the other queens. The traffic shaper's count of delayed packets
/// confirms the fault.
pub(super) fn throttle(injection: &mut Injection<'_>) -> Confirmation {
    let (victim, rate) = (injection.victim(), injection.choose(&RATES_KBIT_PER_S));
    let host = Host::of(injection.hosts()?, &victim);
    host.limit_rate(&peer_addresses(injection)?, rate)?;
    let overlimits = injection.hold_and_count(|| host.overlimits())?;
    host.clear_rate_limit()?;
    Ok(overlimits.map(|overlimits| format!("{overlimits} overlimits at {rate} kbit/s")))
}

fn apply_both_ways(injection: &Injection<'_>, host: Host<'_>, action: &str) -> anyhow::Result<()> {
    let peers = peer_addresses(injection)?.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
    host.add_rule(&format!("INPUT --source {peers} {action}"))?;
    host.add_rule(&format!("OUTPUT --destination {peers} {action}"))
}

fn peers(injection: &Injection<'_>) -> Vec<String> {
    injection.cluster.queens().into_iter().map(queen_name).filter(|name| *name != injection.victim()).collect()
}

fn peer_addresses(injection: &Injection<'_>) -> anyhow::Result<Vec<Ipv4Addr>> {
    let hosts = injection.hosts()?;
    Ok(peers(injection).iter().map(|peer| hosts.address(peer)).collect())
}

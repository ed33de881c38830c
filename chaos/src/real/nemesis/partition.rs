//! Partitions hosts in both directions, in one direction, or intermittently. Dropped packets confirm the fault.
//!
//! Clients can always reach every host, so that an isolated queen's responses are checked too.

use std::thread::sleep;
use std::time::{Duration, Instant};

use antfarm_testkit::Hosts;

use super::between;
use super::injection::{Confirmation, Injection, await_effect};

/// Directed links, as pairs of sender and receiver.
type Links = Vec<(String, String)>;

/// The minimum time for which a flapping link stays up or down.
const MIN_FLAP: Duration = Duration::from_millis(50);
const MAX_FLAP: Duration = Duration::from_millis(600);

/// Cuts the link between the first two victims.
pub(super) fn cut(injection: &mut Injection<'_>) -> Confirmation {
    hold(injection, &both_ways(&injection.victims[0], &injection.victims[1]), injection.hold)
}

/// Cuts the victims from all other queens and foragers.
pub(super) fn isolate(injection: &mut Injection<'_>) -> Confirmation {
    hold(injection, &outer_links(injection), injection.hold)
}

/// Drops the packets that the victims send.
pub(super) fn drop_outgoing(injection: &mut Injection<'_>) -> Confirmation {
    let mut links = outer_links(injection);
    links.retain(|(from, _)| injection.victims.contains(from));
    hold(injection, &links, injection.hold)
}

/// Drops the packets sent to the victims.
pub(super) fn drop_incoming(injection: &mut Injection<'_>) -> Confirmation {
    let mut links = outer_links(injection);
    links.retain(|(_, to)| injection.victims.contains(to));
    hold(injection, &links, injection.hold)
}

/// Repeatedly cuts and restores the victims' links.
pub(super) fn flap(injection: &mut Injection<'_>) -> Confirmation {
    let (hosts, links, until) = (injection.hosts()?, outer_links(injection), Instant::now() + injection.hold);
    while Instant::now() < until {
        cut_all(hosts, &links);
        sleep(between(MIN_FLAP, MAX_FLAP, &mut injection.random));
        hosts.heal();
        sleep(between(MIN_FLAP, MAX_FLAP, &mut injection.random));
    }
    hold(injection, &links, Duration::ZERO)
}

fn hold(injection: &Injection<'_>, links: &Links, duration: Duration) -> Confirmation {
    let hosts = injection.hosts()?;
    let before = hosts.dropped();
    cut_all(hosts, links);
    sleep(duration);
    let dropped = await_effect(|| Ok(hosts.dropped() - before))?;
    hosts.heal();
    Ok(dropped.map(|dropped| format!("{dropped} packets dropped")))
}

fn cut_all(hosts: &Hosts, links: &Links) {
    for (from, to) in links {
        hosts.cut_one_way(from, to);
    }
}

fn both_ways(one: &str, other: &str) -> Links {
    vec![(one.to_owned(), other.to_owned()), (other.to_owned(), one.to_owned())]
}

/// All links between a victim and any queen or forager that is not a victim.
fn outer_links(injection: &Injection<'_>) -> Links {
    let others = injection.cluster.names().filter(|name| !injection.victims.contains(name));
    others.flat_map(|other| injection.victims.iter().flat_map(move |victim| both_ways(victim, &other))).collect()
}

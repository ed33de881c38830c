//! Breaks established TCP connections while the network stays up, either silently or with repeated resets.

use std::io::Write;
use std::net::TcpStream;
use std::time::{Duration, Instant};

use super::injection::{Confirmation, Injection, await_effect};
use crate::real::cluster::queen_id;
use crate::real::host::Host;
use crate::real::network::{CLIENTS, HTTP_PORT};

/// The number of client connections that each wave of a reconnect storm opens to each victim.
const CONNECTIONS_PER_WAVE: usize = 40;

const WAVE_INTERVAL: Duration = Duration::from_millis(200);

const CONNECT_TIMEOUT: Duration = Duration::from_millis(200);

/// Makes the victim's connections to other daemons half-open: its sockets vanish, and their packets are dropped.
///
/// New connections work. The packets that peers still send on the old connections confirm the fault.
pub(super) fn make_half_open(injection: &mut Injection<'_>) -> Confirmation {
    let (hosts, victim) = (injection.hosts()?, injection.victim());
    let (host, not_clients) = (Host::of(hosts, &victim), format!("not dst {}", hosts.address(CLIENTS)));
    await_effect(|| Ok(host.connections(&not_clients)?.len() as u64))?; // a new process has no connections yet
    // Drop outgoing resets, so that the peers do not notice that the sockets are gone.
    host.add_rule("OUTPUT --protocol tcp --tcp-flags RST RST --jump DROP")?;
    let connections = host.connections(&not_clients)?;
    let destroyed = host.destroy_connections(&not_clients)?.len();
    for connection in connections {
        let (peer, port) = (connection.peer, connection.local.port());
        let matches = format!("--protocol tcp --source {} --sport {} --dport {port}", peer.ip(), peer.port());
        host.add_rule(&format!("INPUT {matches} --jump DROP"))?;
    }
    let dropped = injection.hold_and_count(|| host.matched_packets("INPUT"))?;
    host.clear_rules()?;
    Ok(dropped.filter(|_| destroyed > 0).map(|dropped| format!("{dropped} packets sent to {destroyed} closed sockets")))
}

/// Resets the victims' connections in waves, so that foragers, clients and, in half of the storms, peers all reconnect
/// at once. Each wave also opens connections with unfinished requests. The counts of reset and opened connections
/// confirm the fault.
pub(super) fn storm(injection: &mut Injection<'_>) -> Confirmation {
    let (hosts, until) = (injection.hosts()?, Instant::now() + injection.hold);
    let filter = if injection.random.percent(50) { format!("sport = :{HTTP_PORT}") } else { String::new() };
    let (mut reset, mut opened) = (0, 0);
    let mut wave = || {
        for victim in &injection.victims {
            let Some(address) = queen_id(victim).map(|queen| injection.cluster.network.http(queen)) else { continue };
            let connect = |_| TcpStream::connect_timeout(&address, CONNECT_TIMEOUT).ok();
            let streams: Vec<TcpStream> = (0..CONNECTIONS_PER_WAVE).map_while(connect).collect();
            opened +=
                streams.iter().filter(|stream| (&**stream).write_all(b"GET /v1/graphs HTTP/1.1\r\n").is_ok()).count();
            reset += Host::of(hosts, victim).destroy_connections(&filter)?.len();
        }
        std::thread::sleep(WAVE_INTERVAL);
        anyhow::Ok(u64::from(reset > 0 && opened > 0))
    };
    while Instant::now() < until {
        wave()?;
    }
    let took_effect = await_effect(wave)?;
    Ok(took_effect.map(|_| format!("{opened} connections opened, {reset} reset")))
}

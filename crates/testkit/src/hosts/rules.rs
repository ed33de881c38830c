//! The iptables rules that drop or reset a machine's incoming packets, and their packet counters.

use std::net::Ipv4Addr;

use super::namespace::Namespace;
use super::system::run;

/// How long `iptables` waits for its lock, in seconds.
const WAIT_SECONDS: &str = "10";

/// Drops all packets from `address` at the receiver, so that the sender sees no error.
pub(super) fn drop_all_from(namespace: &Namespace, address: Ipv4Addr) -> anyhow::Result<()> {
    iptables(namespace, &format!("--append INPUT --source {address} --jump DROP"))?;
    Ok(())
}

/// Answers TCP packets from `address` with a reset, like a middlebox. A connection breaks when the sender next uses it,
/// and new ones are refused. Reset packets themselves pass.
pub(super) fn reset_all_from(namespace: &Namespace, address: Ipv4Addr) -> anyhow::Result<()> {
    let what = format!("--protocol tcp ! --tcp-flags RST RST --source {address}");
    iptables(namespace, &format!("--append INPUT {what} --jump REJECT --reject-with tcp-reset"))?;
    Ok(())
}

/// Removes all rules, and returns how many packets they had dropped or reset.
pub(super) fn remove(namespace: &Namespace) -> anyhow::Result<u64> {
    let dropped = dropped(namespace)?;
    iptables(namespace, "--flush INPUT")?;
    Ok(dropped)
}

/// The number of packets that the current rules have dropped or reset.
pub(super) fn dropped(namespace: &Namespace) -> anyhow::Result<u64> {
    let rules = iptables(namespace, "--list INPUT --numeric --verbose --exact")?;
    let counts = rules.lines().filter_map(|line| {
        let mut fields = line.split_whitespace();
        let (packets, _bytes, target) = (fields.next()?, fields.next()?, fields.next()?);
        matches!(target, "DROP" | "REJECT").then(|| packets.parse::<u64>().ok())?
    });
    Ok(counts.sum())
}

fn iptables(namespace: &Namespace, words: &str) -> anyhow::Result<String> {
    run(namespace.command("iptables").args(["--wait", WAIT_SECONDS]).args(words.split_whitespace()))
}

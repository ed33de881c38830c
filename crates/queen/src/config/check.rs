//! Validates a parsed configuration: the bounds of single values, and the relations between them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use antfarm_model::Span;
use toml::{Table, Value};

use super::settings::{Bounds, SETTINGS};
use super::{QueenConfig, QueenOptions, Size};

/// The space that a frame needs in addition to its entry.
const FRAME_OVERHEAD: Size = Size(64 << 10);

/// Returns all errors in the configuration.
pub(super) fn errors(config: &QueenConfig, options: &QueenOptions) -> Vec<String> {
    let mut errors = options.errors().collect();
    bounds(config, options, &mut errors);
    times(config, &mut errors);
    sizes(config, &mut errors);
    members(config, &mut errors);
    exposure(config, options, &mut errors);
    errors
}

fn bounds(config: &QueenConfig, options: &QueenOptions, errors: &mut Vec<String>) {
    let (table, options) = (table(config), options.table());
    for setting in SETTINGS {
        let Some(value) = find(&table, setting.key).or(options.get(setting.key)) else { continue };
        let text = plain(value);
        let (inside, min, max) = match setting.bounds {
            Bounds::Unbounded => continue,
            Bounds::Span(min, max) => (in_bounds::<Span>(&text, min, max), min.to_owned(), max.to_owned()),
            Bounds::Size(min, max) => (in_bounds::<Size>(&text, min, max), min.to_owned(), max.to_owned()),
            Bounds::Number(min, max) => {
                let (min, max) = (min.to_string(), max.to_string());
                (in_bounds::<u64>(&text, &min, &max), min, max)
            }
        };
        if !inside {
            errors.push(format!("{} is {text}, but must be from {min} to {max}", setting.key));
        }
    }
}

fn in_bounds<T: std::str::FromStr + PartialOrd>(text: &str, min: &str, max: &str) -> bool {
    let read = |text: &str| text.parse::<T>().ok();
    matches!((read(text), read(min), read(max)), (Some(value), Some(min), Some(max)) if min <= value && value <= max)
}

fn times(config: &QueenConfig, errors: &mut Vec<String>) {
    let (raft, lease) = (&config.raft, &config.lease);
    if raft.election_timeout_min.0 < 3 * raft.heartbeat.0 {
        errors.push(format!(
            "raft.election_timeout_min ({}) must be at least three times raft.heartbeat ({}), or a single late heartbeat starts an election",
            raft.election_timeout_min, raft.heartbeat
        ));
    }
    if raft.election_timeout_max <= raft.election_timeout_min {
        errors.push(format!(
            "raft.election_timeout_max ({}) must be longer than raft.election_timeout_min ({}), or elections may end in split votes",
            raft.election_timeout_max, raft.election_timeout_min
        ));
    }
    if lease.ttl.0 < 3 * lease.heartbeat.0 {
        errors.push(format!(
            "lease.ttl ({}) must be at least three times lease.heartbeat ({}), or a single lost message can expire leases",
            lease.ttl, lease.heartbeat
        ));
    }
    if lease.ttl.0 < 2 * raft.election_timeout_max.0 {
        errors.push(format!(
            "lease.ttl ({}) must be at least twice raft.election_timeout_max ({}), or an election can expire leases",
            lease.ttl, raft.election_timeout_max
        ));
    }
}

fn sizes(config: &QueenConfig, errors: &mut Vec<String>) {
    let limits = &config.limits;
    if limits.frame_bytes.0 < limits.entry_bytes.0.saturating_add(FRAME_OVERHEAD.0) {
        errors.push(format!(
            "limits.frame_bytes ({}) must be at least {FRAME_OVERHEAD} more than limits.entry_bytes ({}), or an entry does not fit in a frame",
            limits.frame_bytes, limits.entry_bytes
        ));
    }
    if limits.result_bytes.0.saturating_mul(2) > limits.entry_bytes.0 {
        errors.push(format!(
            "limits.result_bytes ({}) must be at most half of limits.entry_bytes ({}), or a result does not fit in an entry",
            limits.result_bytes, limits.entry_bytes
        ));
    }
}

fn members(config: &QueenConfig, errors: &mut Vec<String>) {
    let mut addresses = BTreeMap::new();
    let mut ids = BTreeSet::new();
    for member in &config.initial_members {
        if !ids.insert(member.id) {
            errors.push(format!("initial_members lists member {} twice: ids must be unique", member.id));
        }
        for address in [&member.http, &member.raft] {
            if let Some(other) = addresses.insert(address.as_str(), member.id) {
                errors.push(format!(
                    "initial_members gives the address {address} to member {other} and to member {}: all http and raft addresses must be distinct",
                    member.id
                ));
            }
        }
    }
    match (config.initial_members.is_empty(), config.join.is_empty()) {
        (false, true) => {}
        (true, false) => return join(config, errors),
        (true, true) => {
            return errors.push("set initial_members to create a cluster, or join to join an existing one".to_owned());
        }
        (false, false) => {
            return errors.push(
                "initial_members and join are mutually exclusive: use initial_members to create a cluster, \
                 and join to add a queen later"
                    .to_owned(),
            );
        }
    }
    let Some(own) = config.own() else {
        errors.push(not_listed(&config.id));
        return;
    };
    let advertised =
        [("advertise_http", &config.advertise_http, &own.http), ("advertise_raft", &config.advertise_raft, &own.raft)];
    for (key, given, listed) in advertised {
        if let Some(given) = given.as_ref().filter(|given| *given != listed) {
            errors.push(format!(
                "{key} is {given}, but initial_members lists {listed} for this queen: they must be equal"
            ));
        }
    }
}

fn join(config: &QueenConfig, errors: &mut Vec<String>) {
    for address in &config.join {
        if port(address).is_none() {
            errors.push(format!(
                "join contains {address:?}, but must be a list of host:port, such as [\"10.0.0.1:7201\"]"
            ));
        }
        if *address == config.raft.address || config.advertise_raft.as_ref() == Some(address) {
            errors.push(format!("join contains {address}, which is this queen's own address: list existing members"));
        }
    }
}

fn port(address: &str) -> Option<u16> {
    address.rsplit_once(':').and_then(|(_, port)| port.parse().ok())
}

/// The error for a queen that is missing from `initial_members`.
pub(super) fn not_listed(id: &dyn std::fmt::Display) -> String {
    format!("initial_members does not list this queen, whose id is {id}: add it, and use the same list on every queen")
}

fn exposure(config: &QueenConfig, options: &QueenOptions, errors: &mut Vec<String>) {
    let gap = if options.tls_cert.is_none() {
        Some("TLS is off")
    } else if options.tls_allow_plaintext {
        Some("tls.allow_plaintext is set")
    } else {
        (!options.auth_enabled).then_some("auth.enabled is not set")
    };
    for (key, address) in [("http", &config.http), ("raft.address", &config.raft.address)] {
        if port(address).is_none() {
            errors.push(format!("{key} is {address:?}, but must be host:port, such as 127.0.0.1:7101"));
        } else if let Some(gap) = gap.filter(|_| !config.insecure && !is_loopback(address)) {
            errors.push(format!(
                "{key} is {address}, which is not a loopback address, and {gap}: use TLS and tokens (see `antfarm \
                 cluster init`), listen on 127.0.0.1, or set insecure = true (--insecure) on a trusted network"
            ));
        }
    }
}

fn is_loopback(address: &str) -> bool {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let host = host.trim_start_matches('[').trim_end_matches(']');
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}

/// The effective configuration, including defaults, as a TOML table.
pub(super) fn table(config: &QueenConfig) -> Table {
    Table::try_from(config).expect("a configuration is valid TOML")
}

/// Looks up a dotted key, such as `raft.heartbeat`.
pub(super) fn find<'a>(table: &'a Table, key: &str) -> Option<&'a Value> {
    let mut names = key.split('.');
    let first = table.get(names.next()?)?;
    names.try_fold(first, |value, name| value.get(name))
}

fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), ToOwned::to_owned)
}

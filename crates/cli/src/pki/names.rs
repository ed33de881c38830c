//! Chooses the names in a daemon's certificate, and checks that the CA can vouch for them.

use std::collections::BTreeSet;
use std::time::Duration;

use antfarm_cli_support::cluster_dir::{ClusterDir, now};
use antfarm_env::Identity;
use antfarm_model::Name;
use antfarm_tls::{Authority, AuthorityError, Subject};

use super::hosts::Daemon;
use crate::console::Console;
use crate::exit::Stop;

/// The names that a queen gets without asking, unless the CA forbids them.
const LOOPBACK: [&str; 2] = ["localhost", "127.0.0.1"];

/// The names for a daemon's next certificate.
pub(super) struct Names {
    pub(super) subject: Subject,
    pub(super) hosts: Vec<String>,
    /// The loopback names that the CA forbids.
    omitted: Vec<String>,
}

impl Names {
    /// A queen gets `san`, and keeps the names of its previous certificate. Fails if peers would refuse the result.
    fn of(
        daemon: &Daemon,
        dir: &ClusterDir,
        (authority, cluster): (&Authority, &Name),
        san: &[String],
    ) -> anyhow::Result<Self> {
        let mut hosts = Vec::new();
        if let Identity::Queen(_) = daemon.identity {
            let first = || LOOPBACK.map(str::to_owned).into_iter().chain([daemon.host.clone()]).collect();
            hosts = daemon.certificate(dir).map_or_else(first, |previous| previous.hosts);
            hosts.extend_from_slice(san);
            hosts.sort();
            hosts.dedup();
        }
        let subject = Subject { cluster: cluster.to_string(), identity: daemon.identity.clone() };
        let refused = |why| Stop::usage(format!("cannot issue a certificate for {}: {why}", daemon.host));
        let forbidden = match authority.issue(&subject, &hosts, now(), Duration::ZERO) {
            Ok(_) => Vec::new(),
            Err(AuthorityError::NamesNotPermitted(names)) => names,
            Err(other) => return Err(refused(other)),
        };
        let is_optional =
            |name: &String| LOOPBACK.contains(&name.as_str()) && *name != daemon.host && !san.contains(name);
        let (omitted, needed): (Vec<_>, Vec<_>) = forbidden.into_iter().partition(is_optional);
        if !needed.is_empty() {
            return Err(refused(AuthorityError::NamesNotPermitted(needed)));
        }
        hosts.retain(|name| !omitted.contains(name));
        Ok(Self { subject, hosts, omitted })
    }
}

/// Returns the names for each of `daemons`, if the CA can issue all their certificates. Call it before writing anything.
pub(super) fn check(
    daemons: &[Daemon],
    dir: &ClusterDir,
    issuer: (&Authority, &Name),
    san: &[String],
    console: &Console,
) -> anyhow::Result<Vec<Names>> {
    let all = daemons.iter().map(|daemon| Names::of(daemon, dir, issuer, san)).collect::<anyhow::Result<Vec<_>>>()?;
    let omitted: BTreeSet<_> = all.iter().flat_map(|names| &names.omitted).map(String::as_str).collect();
    if !omitted.is_empty() {
        console.notice(&format!(
            "the CA's name constraints do not permit {}, so clients and proxies must use other names; --san adds one",
            Vec::from_iter(omitted).join(" or ")
        ));
    }
    Ok(all)
}

//! Reads the hosts of a directory from `antfarm cluster init`, and writes their configurations and certificates.

use std::fmt::Write as _;
use std::fs;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use antfarm_cli_support::cluster_dir::{self, ClusterDir, PUBLIC, role, secure_forager};
use antfarm_env::Identity;
use antfarm_forager::ForagerConfig;
use antfarm_model::{Name, WallTime};
use antfarm_queen::{InitialMember, QueenConfig, QueenOptions};
use antfarm_store::StoreConfig;
use antfarm_tls::{Authority, Certificate};
use anyhow::Context;
use serde::Serialize;

use super::names::Names;
use super::store;
use crate::exit::Stop;
use crate::table::Table;

/// A queen or forager in a cluster directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Daemon {
    /// The daemon's host, which is also the name of its subdirectory.
    pub(super) host: String,
    pub(super) identity: Identity,
}

/// The queens and foragers in a cluster directory, according to its configuration files.
pub(super) struct Inventory {
    pub(super) dir: ClusterDir,
    pub(super) cluster: Name,
    /// The queens' configurations, sorted by member id. Never empty.
    pub(super) queens: Vec<(QueenConfig, QueenOptions)>,
    pub(super) daemons: Vec<Daemon>,
}

/// A certificate that was written.
#[derive(Debug, Serialize)]
pub(super) struct Written {
    directory: PathBuf,
    role: &'static str,
    name: String,
    expires_at: String,
}

impl Inventory {
    pub(super) fn read(path: &Path) -> anyhow::Result<Self> {
        let unusable = |why: &dyn std::fmt::Display| {
            Stop::usage(format!("{} is not a directory from `antfarm cluster init`: {why}", path.display()))
        };
        let dir = ClusterDir(path.canonicalize().map_err(|why| unusable(&why))?);
        let entries = fs::read_dir(&dir.0).map_err(|why| unusable(&why))?;
        let mut hosts: Vec<String> = entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok()).collect();
        hosts.sort();
        let (mut queens, mut daemons) = (Vec::new(), Vec::new());
        for host in hosts {
            let [queen, forager] = ["queen.toml", "forager.toml"].map(|file| dir.0.join(&host).join(file));
            let invalid = |file: &Path, why: &dyn std::fmt::Display| Stop::usage(format!("{}: {why}", file.display()));
            if queen.exists() {
                let parsed = QueenConfig::parse_with_options(&cluster_dir::read(&queen)?, &[]);
                let (config, options) = parsed.map_err(|why| invalid(&queen, &why))?;
                daemons.push(Daemon { host: host.clone(), identity: Identity::Queen(config.id.0) });
                queens.push((config, options));
            }
            if forager.exists() {
                let parsed = ForagerConfig::parse_with_options(&cluster_dir::read(&forager)?);
                let (config, _) = parsed.map_err(|why| invalid(&forager, &why))?;
                daemons.push(Daemon { host, identity: Identity::Forager(config.name.to_string()) });
            }
        }
        queens.sort_by_key(|(config, _)| config.id);
        let cluster = queens.first().ok_or_else(|| unusable(&"it holds no HOST/queen.toml"))?.0.cluster_id.clone();
        Ok(Self { dir, cluster, queens, daemons })
    }

    /// Whether all queens listen on IPv6, so that a new one should too.
    pub(super) fn uses_ipv6(&self) -> bool {
        self.queens.iter().all(|(config, _)| config.http.starts_with("[::]"))
    }

    /// The addresses of the queens.
    pub(super) fn members(&self) -> Vec<InitialMember> {
        let member = |(config, _): &(QueenConfig, _)| {
            let listed = config.initial_members.iter().find(|member| member.id == config.id).cloned();
            listed.unwrap_or_else(|| InitialMember {
                id: config.id,
                http: config.advertise_http.clone().unwrap_or_else(|| config.http.clone()),
                raft: config.advertise_raft.clone().unwrap_or_else(|| config.raft.address.clone()),
            })
        };
        self.queens.iter().map(member).collect()
    }
}

impl Daemon {
    /// The daemon's current certificate.
    pub(super) fn certificate(&self, dir: &ClusterDir) -> Option<Certificate> {
        Certificate::from_pem(&fs::read(dir.credentials(&self.host, &self.identity).join("cert.pem")).ok()?)
    }

    /// Writes a new key and certificate.
    pub(super) fn issue(
        &self,
        dir: &ClusterDir,
        authority: &Authority,
        names: &Names,
        lifetime: Duration,
    ) -> anyhow::Result<Written> {
        let validity = dir.issue(authority, &self.host, (&names.subject, &names.hosts), lifetime)?;
        let name = match &self.identity {
            Identity::Queen(id) => id.to_string(),
            Identity::Forager(name) => name.clone(),
        };
        let expires_at = WallTime(validity.not_after.cast_unsigned() * 1_000).to_string();
        Ok(Written { directory: dir.0.join(&self.host), role: role(&self.identity), name, expires_at })
    }

    /// Writes the daemon's configuration, and the systemd drop-in that its store needs.
    pub(super) fn write_config(&self, dir: &ClusterDir, text: &str, store: Option<&StoreConfig>) -> anyhow::Result<()> {
        let host = dir.0.join(&self.host);
        if let Some(drop_in) = store.and_then(store::drop_in) {
            cluster_dir::write(&host.join(store::DROP_IN), &drop_in, PUBLIC)?;
        }
        cluster_dir::write(&host.join(format!("{}.toml", role(&self.identity))), text, PUBLIC)
    }
}

/// The configuration file of the queen `own`. The queen bootstraps the cluster if it is one of `members`, and otherwise
/// joins them.
pub(super) fn queen_config(
    own: &InitialMember,
    cluster: &Name,
    members: &[InitialMember],
    options: &QueenOptions,
    ipv6: bool,
) -> String {
    let mut text = format!(
        "# `antfarm config print queen` describes all keys.\nid = {}\ncluster_id = \"{cluster}\"\n\
         data_dir = \"/var/lib/antfarm/queen\"\nhttp = {:?}\nraft.address = {:?}\n",
        own.id,
        listen_address(&own.http, ipv6),
        listen_address(&own.raft, ipv6)
    );
    // Writing to a String cannot fail.
    if members.contains(own) {
        text.push_str("initial_members = [\n");
        for InitialMember { id, http, raft } in members {
            let _ = writeln!(text, "  {{ id = {id}, http = {http:?}, raft = {raft:?} }},");
        }
        text.push_str("]\n");
    } else {
        let join: Vec<&str> = members.iter().map(|member| member.raft.as_str()).collect();
        let _ = writeln!(text, "advertise_http = {:?}\nadvertise_raft = {:?}\njoin = {join:?}", own.http, own.raft);
    }
    let _ = write!(
        text,
        "\n[tls]\nca = \"queen/ca.pem\"\ncert = \"queen/cert.pem\"\nkey = \"queen/key.pem\"\n\n[auth]\nenabled = true\n"
    );
    if let Some(hash) = &options.bootstrap_token_sha256 {
        let _ = writeln!(text, "bootstrap_token_sha256 = \"{hash}\"");
    }
    if options.repair_enabled || options.spare_after.is_some() {
        let _ = writeln!(text, "\n[repair]\nenabled = {}", options.repair_enabled);
        for (key, span) in [("interval", options.repair_interval), ("spare_after", options.spare_after)] {
            text.extend(span.map(|span| format!("{key} = \"{span}\"\n")));
        }
    }
    let _ = writeln!(text, "\n[drills]\nenabled = {}", options.drills_enabled);
    if let Some(store) = options.store() {
        let _ = write!(text, "\n[store]\n{}", toml::to_string(&store).expect("a store's keys are text"));
    }
    let backup = options.backup_section();
    if !backup.is_empty() {
        let _ = write!(text, "\n[backup]\n{backup}");
    }
    text
}

/// The configuration of a forager that is named after its host.
pub(super) fn forager_config(
    host: &str,
    cluster: &Name,
    members: &[InitialMember],
    store: Option<&StoreConfig>,
) -> anyhow::Result<String> {
    let queens = members.iter().map(|member| member.http.parse()).collect::<Result<_, _>>()?;
    let mut config = ForagerConfig::new(Name::new(host)?, queens, "/var/lib/antfarm/forager");
    config.cluster_id = Some(cluster.clone());
    let mut options = secure_forager();
    (options.auto_prefetch, options.store) = (true, store.cloned());
    let text = config.print_with_options(&options).context("cannot print the configuration")?;
    Ok(format!("# `antfarm config print forager` describes all keys.\n{text}"))
}

/// The address on which a queen listens, given its advertised `address`. Except on loopback, the queen listens on all
/// interfaces, because its host name may resolve to loopback locally, or its address may be behind NAT.
fn listen_address(address: &str, ipv6: bool) -> String {
    let (host, port) = address.rsplit_once(':').unwrap_or_default();
    match host.trim_matches(['[', ']']).parse::<IpAddr>() {
        Ok(ip) if ip.is_loopback() => address.to_owned(),
        Ok(IpAddr::V6(_)) => format!("[::]:{port}"),
        Err(_) if host == "localhost" => format!("127.0.0.1:{port}"),
        Ok(IpAddr::V4(_)) | Err(_) if ipv6 => format!("[::]:{port}"),
        Ok(IpAddr::V4(_)) | Err(_) => format!("0.0.0.0:{port}"),
    }
}

/// Formats `host:port`, with brackets around an IPv6 address.
pub(super) fn address(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// Parses a DNS name or IP address.
pub(super) fn host(text: &str) -> Result<String, String> {
    if let Ok(ip) = text.parse::<IpAddr>() {
        return Ok(ip.to_string());
    }
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
            && !label.starts_with('-')
            && !label.ends_with('-')
    };
    let is_numeric = text.rsplit('.').next().is_some_and(|last| last.bytes().all(|byte| byte.is_ascii_digit()));
    if text.len() > 253 || is_numeric || !text.split('.').all(is_label) {
        return Err("expected a DNS name or IP address, without a scheme or port".to_owned());
    }
    not_reserved(text)
}

/// Parses a forager's host name, which must also be valid as the forager's name.
pub(super) fn forager_host(text: &str) -> Result<String, String> {
    Name::new(text).map_err(|why| format!("a forager is named after its host, and {why}"))?;
    not_reserved(text)
}

fn not_reserved(host: &str) -> Result<String, String> {
    if ["ca.pem", "daemon-ca.pem", "issuer.pem", "issuer-key.pem", "client.env"].contains(&host) {
        return Err("that is the name of a file in the cluster's directory".to_owned());
    }
    Ok(host.to_owned())
}

pub(super) fn table(written: &[Written]) -> String {
    let mut table = Table::new(&["directory", "role", "name", "certificate expires"]);
    for one in written {
        table.row([one.directory.display().to_string(), one.role.to_owned(), one.name.clone(), one.expires_at.clone()]);
    }
    table.render()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_must_be_a_dns_name_or_ip_address_that_is_safe_in_paths_and_toml() {
        for valid in ["q1", "queen-1.example.com", "10.0.0.1", "fd00::1"] {
            assert_eq!(host(valid).as_deref(), Ok(valid));
        }
        for invalid in ["", "..", "a/b", "q:7101", "https://q", "a\"b", "-a", "10.0.0", "a..b", "é", "ca.pem"] {
            assert!(host(invalid).is_err(), "{invalid}");
        }
    }

    #[test]
    fn a_queen_listens_on_all_interfaces_unless_it_is_on_loopback() {
        let listen = |host| listen_address(&address(host, 1), false);
        assert_eq!(listen_address("q:1", true), "[::]:1");
        assert_eq!(["q", "10.0.0.1", "fd00::1"].map(listen), ["0.0.0.0:1", "0.0.0.0:1", "[::]:1"]);
        assert_eq!(["127.0.0.2", "::1", "localhost"].map(listen), ["127.0.0.2:1", "[::1]:1", "127.0.0.1:1"]);
    }
}

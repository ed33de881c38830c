//! `antfarm cluster init`: writes everything that the hosts of a new cluster need.

use std::collections::BTreeSet;
use std::fs::{self, DirBuilder, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

use antfarm_cli_support::cluster_dir::{ClusterDir, now, quoted, secure_queen};
use antfarm_env::Identity;
use antfarm_model::{MemberId, Name};
use antfarm_queen::{InitialMember, QueenOptions};
use antfarm_tls::Authority;
use clap::{Args, value_parser};
use serde_json::json;

use super::hosts::{self, Daemon, address};
use super::kubernetes::{KubernetesArgs, Release};
use super::store::{self, StoreArgs};
use super::{CertificateArgs, ExternalCa, names};
use crate::console::Console;
use crate::exit::{Exit, Stop};

const DEFAULT_NAME: &str = "antfarm";
const MAX_QUEENS: usize = 9;

/// Write the configurations and certificates of a new cluster
///
/// Creates one directory per host, whose content goes into /etc/antfarm on that host, and a client.env with the
/// operator's token. The cluster uses TLS and requires tokens. No host is contacted. Keep the output private: it holds
/// the CA's key, which `antfarm pki` needs to add and renew hosts.
#[derive(Debug, Clone, Args)]
#[command(after_long_help = include_str!("../help/cluster-init.txt"))]
pub(crate) struct Init {
    /// DNS names or IP addresses of the queens; three tolerate one failure
    #[arg(long, value_name = "HOST", num_args = 1.., value_delimiter = ',', value_parser = hosts::host)]
    #[arg(required_unless_present = "kubernetes")]
    queen: Vec<String>,
    /// Hosts of the foragers, which are named after them. A host may also run a queen
    #[arg(long, value_name = "HOST", num_args = 1.., value_delimiter = ',', value_parser = hosts::forager_host)]
    forager: Vec<String>,
    /// Directory to create; it must be empty if it exists
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// Name of the cluster
    #[arg(long, default_value = DEFAULT_NAME, value_parser = Name::new)]
    name: Name,
    /// Port of the queens for clients and foragers
    #[arg(long, value_name = "PORT", default_value_t = 7101, value_parser = value_parser!(u16).range(1..))]
    http_port: u16,
    /// Port of the queens for each other
    #[arg(long, value_name = "PORT", default_value_t = 7201, value_parser = value_parser!(u16).range(1..))]
    raft_port: u16,
    /// Let the queens also listen on IPv6, for names that resolve to IPv6 addresses
    #[arg(long)]
    ipv6: bool,
    /// Let `antfarm drill` kill, pause and isolate the queens
    #[arg(long)]
    allow_drills: bool,
    #[command(flatten)]
    certificates: CertificateArgs,
    #[command(flatten)]
    external: ExternalCa,
    #[command(flatten)]
    store: StoreArgs,
    #[command(flatten)]
    kubernetes: KubernetesArgs,
}

impl Init {
    pub(crate) fn run(&self, console: &Console) -> anyhow::Result<Exit> {
        let (mut init, release) = (self.clone(), self.kubernetes.release(&self.name)?);
        if let Some(release) = &release {
            [init.queen, init.forager] = release.hosts(self.kubernetes.counts());
            init.certificates.san.push(release.service());
        }
        init.write(release.as_ref(), console)
    }

    fn write(&self, release: Option<&Release>, console: &Console) -> anyhow::Result<Exit> {
        self.check()?;
        let store = self.store.config()?;
        let external = self.external.load(console)?;
        let daemons = self.daemons();
        let check = |authority: &Authority| {
            names::check(
                &daemons,
                &ClusterDir(self.out.clone()),
                (authority, &self.name),
                &self.certificates.san,
                console,
            )
        };
        // Only an external CA can refuse a name, and it must do so before the directory exists.
        let checked = external.as_ref().map(check).transpose()?;
        if let Some(authority) = &external {
            self.warn_about_external(authority, console);
        }
        let dir = self.create_directory()?;
        let authority = dir.set_issuer(self.name.as_str(), external)?;
        let names = checked.map_or_else(|| check(&authority), Ok)?;
        let member = |(host, id): (&String, u64)| InitialMember {
            id: MemberId(id),
            http: address(host, self.http_port),
            raft: address(host, self.raft_port),
        };
        let members: Vec<_> = self.queen.iter().zip(1..).map(member).collect();
        let servers = match release {
            Some(_) => vec![format!("https://localhost:{}", self.http_port)], // through `kubectl port-forward`
            None => members.iter().map(|member| format!("https://{}", member.http)).collect(),
        };
        let mut options = QueenOptions::default();
        (options.repair_enabled, options.drills_enabled) = (true, self.allow_drills);
        options.set_store(store.clone());
        options.backup_every = store.as_ref().map(|_| QueenOptions::SUGGESTED_BACKUP_EVERY);
        secure_queen(&mut options, &dir.write_client_env(&servers)?);

        let mut written = Vec::new();
        for (daemon, names) in daemons.iter().zip(&names) {
            written.push(daemon.issue(&dir, &authority, names, self.certificates.valid_for)?);
            let config = match members.iter().find(|member| daemon.identity == Identity::Queen(member.id.0)) {
                Some(own) => hosts::queen_config(own, &self.name, &members, &options, self.ipv6),
                None => hosts::forager_config(&daemon.host, &self.name, &members, store.as_ref())?,
            };
            daemon.write_config(&dir, &config, store.as_ref())?;
        }
        console.result(&json!({"hosts": written, "client_env": dir.client_env()}), || hosts::table(&written))?;
        if members.len() < 3 {
            console.info("warning: a cluster of fewer than three queens stops when one fails");
        }
        let is_local = |host: &&String| host.parse::<std::net::IpAddr>().is_ok_and(|ip| ip.is_loopback());
        if [&self.queen, &self.forager].iter().any(|hosts| hosts.iter().filter(is_local).count() > 1) {
            console.info("warning: these daemons share one machine, so give each its own `data_dir` in its .toml file");
        }
        if let Some(release) = release {
            console.hint(&format!(
                "create the namespace, then: {}\nthen: {}",
                release.export(&dir)?,
                release.install_command(&dir)
            ));
            return Ok(Exit::Done);
        }
        console.hint(&store::next_steps(store.as_ref()));
        if store.is_some() {
            console
                .hint("hourly backups go to the store; to keep them from the foragers, set `backup.url` on the queens");
        }
        console.hint(&format!(
            "on each host, copy the content of its directory to /etc/antfarm and start antfarm-queen or antfarm-forager\n\
             then: . {} && antfarm cluster status",
            quoted(&dir.client_env().to_string_lossy())
        ));
        Ok(Exit::Done)
    }

    fn check(&self) -> anyhow::Result<()> {
        for (flag, hosts) in [("--queen", &self.queen), ("--forager", &self.forager)] {
            let mut seen = BTreeSet::new();
            if let Some(twice) = hosts.iter().find(|host| !seen.insert(host.to_ascii_lowercase())) {
                return Err(Stop::usage(format!("{flag} lists {twice} twice; a host runs at most one of each role")));
            }
        }
        if self.queen.len() > MAX_QUEENS {
            return Err(Stop::usage(format!("--queen lists {} hosts; the limit is {MAX_QUEENS}", self.queen.len())));
        }
        if self.http_port == self.raft_port {
            return Err(Stop::usage("--http-port and --raft-port must differ"));
        }
        Ok(())
    }

    fn daemons(&self) -> Vec<Daemon> {
        let queens = self.queen.iter().zip((1..).map(Identity::Queen));
        let foragers = self.forager.iter().map(|host| (host, Identity::Forager(host.clone())));
        queens.chain(foragers).map(|(host, identity)| Daemon { host: host.clone(), identity }).collect()
    }

    fn warn_about_external(&self, authority: &Authority, console: &Console) {
        if authority.certificate().validity.not_after
            < now().saturating_add_unsigned(self.certificates.valid_for.as_secs())
        {
            console.notice("the CA expires before --valid-for ends, and the certificates expire with it");
        }
        if self.name.as_str() == DEFAULT_NAME {
            console
                .notice("clusters with the same CA and name accept each other's certificates; choose a unique --name");
        }
    }

    fn create_directory(&self) -> anyhow::Result<ClusterDir> {
        let out = &self.out;
        if fs::read_dir(out).is_ok_and(|mut entries| entries.next().is_some()) {
            return Err(Stop::usage(format!(
                "{} is not empty; choose another --out, or add hosts to it with `antfarm pki issue`",
                out.display()
            )));
        }
        let create = || {
            DirBuilder::new().recursive(true).create(out)?;
            fs::set_permissions(out, Permissions::from_mode(0o700))?;
            out.canonicalize()
        };
        create().map(ClusterDir).map_err(|why| Stop::usage(format!("--out: cannot create {}: {why}", out.display())))
    }
}

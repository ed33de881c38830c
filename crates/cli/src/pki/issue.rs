//! `antfarm pki issue`: adds hosts to a cluster directory, or renews their certificates.

use std::path::PathBuf;

use antfarm_cli_support::cluster_dir::role;
use antfarm_env::Identity;
use antfarm_model::MemberId;
use antfarm_queen::InitialMember;
use clap::{ArgGroup, Args, value_parser};
use serde_json::json;

use super::hosts::{self, Daemon, Inventory};
use super::kubernetes::{PodCounts, Release};
use super::{CertificateArgs, names};
use crate::console::Console;
use crate::exit::Stop;

/// Add hosts, or renew their certificates
///
/// A host that the directory has gets a new key and certificate, and keeps its configuration. Any other host gets a
/// directory like those of `antfarm cluster init`. A new queen is configured to join the cluster.
#[derive(Debug, Clone, Args)]
#[command(after_long_help = include_str!("../help/pki-issue.txt"))]
#[command(group = ArgGroup::new("hosts").required(true).multiple(true)
    .args(["queen", "forager", "all", "queen_pods", "max_foragers"]))]
pub(super) struct Issue {
    /// Directory that `antfarm cluster init` wrote
    #[arg(long, value_name = "DIR")]
    dir: PathBuf,
    /// Hosts of queens
    #[arg(long, value_name = "HOST", num_args = 1.., value_delimiter = ',', value_parser = hosts::host)]
    queen: Vec<String>,
    /// Hosts of foragers
    #[arg(long, value_name = "HOST", num_args = 1.., value_delimiter = ',', value_parser = hosts::forager_host)]
    forager: Vec<String>,
    /// Renew every host in the directory
    #[arg(long, conflicts_with_all = ["queen", "forager", "queen_pods", "max_foragers"])]
    all: bool,
    /// Member id of a new queen, which replaces any queen that the host has [default: one above the highest in --dir]
    #[arg(long, requires = "queen", value_parser = value_parser!(u64).range(1..1 << 32))]
    id: Option<u64>,
    /// The CA's key, if the directory does not hold it
    #[arg(long, value_name = "FILE")]
    ca_key: Option<PathBuf>,
    #[command(flatten)]
    certificates: CertificateArgs,
    #[command(flatten)]
    pods: PodCounts,
}

impl Issue {
    pub(super) fn run(&self, console: &Console) -> anyhow::Result<()> {
        let inventory = Inventory::read(&self.dir)?;
        match Release::of(&inventory) {
            Some(release) => self.with_new_pods(&release, &inventory)?.write(&inventory, Some(&release), console),
            None if self.pods.is_set() => {
                Err(Stop::usage("--queen-pods and --max-foragers need a directory from `cluster init --kubernetes`"))
            }
            None => self.write(&inventory, None, console),
        }
    }

    /// Adds the hosts of the requested pods that have no certificate yet.
    fn with_new_pods(&self, release: &Release, inventory: &Inventory) -> anyhow::Result<Self> {
        let is_new = |host: &String| inventory.daemons.iter().all(|daemon| daemon.host != *host);
        if self.id.is_some() || self.queen.iter().any(is_new) {
            return Err(Stop::usage("in Kubernetes, a queen's id follows from its pod; add queens with --queen-pods"));
        }
        let (mut issue, [queens, foragers]) = (self.clone(), release.hosts(self.pods));
        issue.queen.extend(queens.into_iter().filter(is_new));
        issue.forager.extend(foragers.into_iter().filter(is_new));
        issue.certificates.san.push(release.service());
        Ok(issue)
    }

    fn write(&self, inventory: &Inventory, release: Option<&Release>, console: &Console) -> anyhow::Result<()> {
        let Inventory { dir, cluster, .. } = inventory;
        let authority = dir.issuer(self.ca_key.as_deref())?;
        let (members, store) = (inventory.members(), inventory.queens[0].1.store());
        let (mut written, mut next_steps) = (Vec::new(), Vec::new());
        let daemons = self.daemons(inventory)?;
        let is_renewal = daemons.iter().all(|daemon| inventory.daemons.contains(daemon));
        let names = names::check(&daemons, dir, (&authority, cluster), &self.certificates.san, console)?;
        for (daemon, names) in daemons.into_iter().zip(&names) {
            written.push(daemon.issue(dir, &authority, names, self.certificates.valid_for)?);
            match daemon.identity {
                _ if inventory.daemons.contains(&daemon) => {}
                Identity::Forager(_) => {
                    let config = hosts::forager_config(&daemon.host, cluster, &members, store.as_ref())?;
                    daemon.write_config(dir, &config, store.as_ref())?;
                }
                Identity::Queen(id) => {
                    let beside = |other: &str| {
                        let port = other.rsplit_once(':').and_then(|(_, port)| port.parse().ok());
                        hosts::address(&daemon.host, port.unwrap_or_default())
                    };
                    let own = InitialMember {
                        id: MemberId(id),
                        http: beside(&members[0].http),
                        raft: beside(&members[0].raft),
                    };
                    let others: Vec<_> = members.iter().filter(|member| member.raft != own.raft).cloned().collect();
                    let config =
                        hosts::queen_config(&own, cluster, &others, &inventory.queens[0].1, inventory.uses_ipv6());
                    daemon.write_config(dir, &config, store.as_ref())?;
                    next_steps.push(format!("antfarm cluster add --id {id} --http {} --raft {}", own.http, own.raft));
                }
            }
        }
        console.result(&json!({"hosts": written}), || hosts::table(&written))?;
        let distribute = match release {
            Some(release) => format!("run `{}`", release.export(dir)?),
            None if is_renewal => "copy queen/ and forager/ from each directory to /etc/antfarm on its host".to_owned(),
            None => "copy the content of each directory to /etc/antfarm on its host".to_owned(),
        };
        console.hint(&format!("{distribute}; running daemons need no restart"));
        for step in next_steps {
            console.hint(&format!("start the new queen, then: {step}"));
        }
        Ok(())
    }

    /// The daemons that the command line selects, including new ones that the directory does not contain yet.
    fn daemons(&self, inventory: &Inventory) -> anyhow::Result<Vec<Daemon>> {
        if self.all {
            return Ok(inventory.daemons.clone());
        }
        let highest = inventory.queens.last().map_or(0, |(config, _)| config.id.0);
        if self.id.is_some() && self.queen.len() > 1 {
            return Err(Stop::usage("--id needs a single --queen"));
        }
        if let Some(id) = self.id.filter(|id| inventory.queens.iter().any(|(config, _)| config.id.0 == *id)) {
            return Err(Stop::usage(format!(
                "member id {id} is in use, and ids are never reused; try {}, or move that queen by renewing it with --san",
                highest + 1
            )));
        }
        let mut daemons: Vec<Daemon> = Vec::new();
        let mut next_id = highest + 1;
        let queens = self.queen.iter().map(|host| (host, "queen"));
        for (host, wanted) in queens.chain(self.forager.iter().map(|host| (host, "forager"))) {
            let is_match = |daemon: &&Daemon| daemon.host == *host && role(&daemon.identity) == wanted;
            if daemons.iter().any(|daemon| is_match(&daemon)) {
                continue;
            }
            let identity = match (inventory.daemons.iter().find(is_match), self.id) {
                (_, Some(id)) if wanted == "queen" => Identity::Queen(id),
                (Some(known), _) => known.identity.clone(),
                (None, _) if wanted == "forager" => Identity::Forager(host.clone()),
                (None, _) => {
                    next_id += 1;
                    Identity::Queen(next_id - 1)
                }
            };
            daemons.push(Daemon { host: host.clone(), identity });
        }
        Ok(daemons)
    }
}

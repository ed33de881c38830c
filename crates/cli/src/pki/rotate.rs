//! `antfarm pki rotate-ca`: replaces the CA in steps, so that all hosts trust each other throughout.

use std::path::PathBuf;

use antfarm_cli_support::cluster_dir;
use antfarm_tls::Certificate;
use anyhow::Context;
use clap::Args;
use serde_json::json;

use super::hosts::{Daemon, Inventory};
use super::kubernetes::Release;
use super::{ExternalCa, names};
use crate::console::Console;
use crate::exit::Stop;

const PEM_BEGIN: &str = "-----BEGIN CERTIFICATE-----";

/// Replace the CA without downtime
///
/// A rotation has three steps. After each, copy the files to all hosts, and ca.pem to all clients. First, this command
/// adds a new CA to those that are trusted. Second, `antfarm pki issue --all` signs every host with it. Third, --finish
/// removes the old CA, which ends all connections that still use it.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/pki-rotate-ca.txt"))]
pub(super) struct RotateCa {
    /// Directory that `antfarm cluster init` wrote
    #[arg(long, value_name = "DIR")]
    dir: PathBuf,
    /// Stop trusting the old CA
    #[arg(long, conflicts_with = "ca_cert")]
    finish: bool,
    #[command(flatten)]
    external: ExternalCa,
}

impl RotateCa {
    pub(super) fn run(&self, console: &Console) -> anyhow::Result<()> {
        let inventory = Inventory::read(&self.dir)?;
        let dir = &inventory.dir;
        let next = if self.finish {
            remove_old_roots(&inventory)?;
            "only the new CA is trusted; copy the files to all hosts, and ca.pem to all clients"
        } else {
            if cluster_dir::read(&dir.daemon_ca())?.matches(PEM_BEGIN).count() > 1 {
                return Err(Stop::refused(
                    "a rotation is in progress; run `antfarm pki issue --all`, then `antfarm pki rotate-ca --finish`",
                ));
            }
            let external = self.external.load(console)?;
            if let Some(authority) = &external {
                names::check(&inventory.daemons, dir, (authority, &inventory.cluster), &[], console)?;
            }
            dir.set_issuer(inventory.cluster.as_str(), external)?;
            "both CAs are trusted; copy the files to all hosts and ca.pem to all clients, then run `antfarm pki issue --all`"
        };
        for daemon in &inventory.daemons {
            dir.copy_roots(&daemon.host, &daemon.identity)?;
        }
        if let Some(release) = Release::of(&inventory) {
            console.hint(&format!("to copy the files to the pods: {}", release.export(dir)?));
        }
        console.result(&json!({"ca": dir.ca(), "finished": self.finish}), || format!("{next}\n"))
    }
}

fn remove_old_roots(Inventory { dir, daemons, .. }: &Inventory) -> anyhow::Result<()> {
    let chain = cluster_dir::read(&dir.issuer_chain())?;
    let issuer = Certificate::from_pem(chain.as_bytes()).zip(chain.rfind(PEM_BEGIN));
    let (issuer, root_at) = issuer.with_context(|| format!("{} holds no certificate", dir.issuer_chain().display()))?;
    let is_old = |daemon: &&Daemon| !daemon.certificate(dir).is_some_and(|own| own.names_issuer(&issuer));
    if let Some(Daemon { host, .. }) = daemons.iter().find(is_old) {
        return Err(Stop::refused(format!(
            "{host} has no certificate from the new CA; run `antfarm pki issue --all` and copy the files to all hosts first"
        )));
    }
    let signer_end = chain.match_indices(PEM_BEGIN).nth(1).map_or(chain.len(), |(second, _)| second);
    dir.trust(&chain[root_at..], &chain[..signer_end])
}

//! `antfarm cluster init` and `antfarm pki`: the configurations and certificates of a production cluster.

mod hosts;
mod init;
mod issue;
mod kubernetes;
mod names;
mod rotate;
mod store;

use std::path::PathBuf;
use std::time::Duration;

use antfarm_cli_support::cluster_dir::load_authority;
use antfarm_model::Span;
use antfarm_tls::{Authority, Certificate};
use clap::{Args, Subcommand};

pub(crate) use init::Init;

use crate::console::Console;
use crate::exit::Exit;

/// Issue certificates and rotate the CA
///
/// These commands work offline, on the directory that `antfarm cluster init` wrote. Copy the changed files to their
/// hosts afterwards. Running queens and foragers load them within seconds.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("help/pki.txt"))]
pub(crate) struct Pki {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Issue(issue::Issue),
    RotateCa(rotate::RotateCa),
}

impl Pki {
    pub(crate) fn run(&self, console: &Console) -> anyhow::Result<Exit> {
        match &self.command {
            Command::Issue(issue) => issue.run(console),
            Command::RotateCa(rotate) => rotate.run(console),
        }?;
        Ok(Exit::Done)
    }
}

/// Options for the certificates of hosts.
#[derive(Debug, Clone, Args)]
struct CertificateArgs {
    /// How long the certificates are valid
    #[arg(long, value_name = "TIME", default_value = "365d", value_parser = lifetime)]
    valid_for: Duration,
    /// Another DNS name or IP address of the queens, such as a load balancer's; repeatable
    #[arg(long, value_name = "NAME", value_parser = hosts::host)]
    san: Vec<String>,
}

/// An organisation's own CA.
#[derive(Debug, Clone, Args)]
struct ExternalCa {
    /// Sign with this CA (PEM) instead of a new one: the signing certificate first, and the root last
    #[arg(long, value_name = "FILE", requires = "ca_key")]
    ca_cert: Option<PathBuf>,
    /// The key of --ca-cert (PKCS #8, PKCS #1 or SEC 1, as PEM or DER). It may be a pipe, and is not copied
    #[arg(long, value_name = "FILE", requires = "ca_cert")]
    ca_key: Option<PathBuf>,
}

impl ExternalCa {
    fn load(&self, console: &Console) -> anyhow::Result<Option<Authority>> {
        let Some((cert, key)) = self.ca_cert.as_ref().zip(self.ca_key.as_ref()) else { return Ok(None) };
        let authority = load_authority(cert, key)?;
        if Certificate::from_pem(authority.root().as_bytes()).is_some_and(|last| !last.names_issuer(&last)) {
            console.notice("--ca-cert does not end with a root, which clients such as nginx and Python need in ca.pem");
        }
        Ok(Some(authority))
    }
}

fn lifetime(text: &str) -> Result<Duration, String> {
    let lifetime = text.parse::<Span>().map_err(|why| why.to_string())?.to_std();
    if lifetime.as_secs() == 0 { Err("it must be at least 1s".to_owned()) } else { Ok(lifetime) }
}

//! The pods of the Helm chart in `deploy/helm`, as the hosts of a cluster directory.

mod export;

use antfarm_model::Name;
use clap::{Args, value_parser};

use super::hosts::{self, Inventory};
use crate::exit::Stop;

const HEADING: &str = "Kubernetes";

/// A `StatefulSet`'s name has at most 52 characters, and the longest suffix is `-forager-999`.
const MAX_NAME_BYTES: usize = 40;

const MAX_NAMESPACE_BYTES: usize = 63;
const MAX_FORAGERS: u16 = 1_000;
const DEFAULT_QUEENS: u16 = 3;
const DEFAULT_MAX_FORAGERS: u16 = 16;

/// The options of `cluster init`.
#[derive(Debug, Clone, Args)]
pub(super) struct KubernetesArgs {
    /// Write Secrets and values for the Helm chart in this namespace, instead of naming hosts
    #[arg(long, value_name = "NAMESPACE", conflicts_with_all = ["queen", "forager"], help_heading = HEADING)]
    #[arg(value_parser = namespace)]
    kubernetes: Option<String>,
    /// DNS domain of the Kubernetes cluster
    #[arg(long, value_name = "DOMAIN", default_value = "cluster.local", conflicts_with = "queen")]
    #[arg(value_parser = hosts::host, help_heading = HEADING)]
    cluster_domain: String,
    #[command(flatten)]
    counts: PodCounts,
}

/// How many pods have certificates.
#[derive(Debug, Clone, Copy, Args)]
#[group(conflicts_with_all = ["queen", "forager"])]
pub(super) struct PodCounts {
    /// Number of queens; a new cluster has 3 by default
    #[arg(long, value_name = "N", value_parser = value_parser!(u16).range(1..=9), help_heading = HEADING)]
    queen_pods: Option<u16>,
    /// Number of foragers to which the chart can scale; a new cluster allows 16 by default
    #[arg(long, value_name = "N", help_heading = HEADING)]
    #[arg(value_parser = value_parser!(u16).range(2..=i64::from(MAX_FORAGERS)))]
    max_foragers: Option<u16>,
}

/// One installation of the chart. Its templates form the same names.
pub(super) struct Release {
    name: String,
    namespace: String,
    domain: String,
}

impl KubernetesArgs {
    pub(super) fn release(&self, name: &Name) -> anyhow::Result<Option<Release>> {
        let Some(namespace) = self.kubernetes.clone() else { return Ok(None) };
        let name = name.to_string();
        if !is_label(&name, MAX_NAME_BYTES) || name.starts_with(|first: char| first.is_ascii_digit()) {
            return Err(Stop::usage(format!(
                "with --kubernetes, --name must start with a letter, and have at most {MAX_NAME_BYTES} lowercase \
                 letters, digits and inner hyphens"
            )));
        }
        Ok(Some(Release { name, namespace, domain: self.cluster_domain.clone() }))
    }

    pub(super) fn counts(&self) -> PodCounts {
        PodCounts {
            queen_pods: self.counts.queen_pods.or(Some(DEFAULT_QUEENS)),
            max_foragers: self.counts.max_foragers.or(Some(DEFAULT_MAX_FORAGERS)),
        }
    }
}

impl PodCounts {
    pub(super) fn is_set(self) -> bool {
        self.queen_pods.or(self.max_foragers).is_some()
    }
}

impl Release {
    /// Recognizes a directory from `cluster init --kubernetes` by the host of its first queen.
    pub(super) fn of(inventory: &Inventory) -> Option<Self> {
        let name = inventory.cluster.to_string();
        let prefix = format!("{name}-queen-0.{name}-queens.");
        let rest = inventory.daemons.iter().find_map(|daemon| daemon.host.strip_prefix(&prefix))?;
        let (namespace, domain) = rest.split_once(".svc.")?;
        Some(Self { name, namespace: namespace.to_owned(), domain: domain.to_owned() })
    }

    /// The hosts of the queens and those of the foragers.
    pub(super) fn hosts(&self, counts: PodCounts) -> [Vec<String>; 2] {
        [
            (0..counts.queen_pods.unwrap_or(0)).map(|ordinal| self.queen_host(ordinal)).collect(),
            (0..counts.max_foragers.unwrap_or(0)).map(|number| self.forager_pod(number)).collect(),
        ]
    }

    /// The name of the clients' Service, which every queen's certificate has.
    pub(super) fn service(&self) -> String {
        let Self { name, namespace, domain } = self;
        format!("{name}.{namespace}.svc.{domain}")
    }

    fn queen_host(&self, ordinal: u16) -> String {
        let Self { name, namespace, domain } = self;
        format!("{name}-queen-{ordinal}.{name}-queens.{namespace}.svc.{domain}")
    }

    fn forager_pod(&self, number: u16) -> String {
        format!("{}-forager-{number}-0", self.name)
    }
}

fn namespace(text: &str) -> Result<String, String> {
    let rule = || format!("expected at most {MAX_NAMESPACE_BYTES} lowercase letters, digits and inner hyphens");
    is_label(text, MAX_NAMESPACE_BYTES).then(|| text.to_owned()).ok_or_else(rule)
}

fn is_label(text: &str, max_bytes: usize) -> bool {
    (1..=max_bytes).contains(&text.len())
        && text.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'))
        && text.trim_matches('-') == text
}

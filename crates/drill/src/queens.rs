//! The cluster under test, with one client for the whole cluster and one client per queen.

use std::time::Duration;

use antfarm_cli_support::console::Console;
use antfarm_cli_support::exit::Stop;
use antfarm_cli_support::{Global, connection};
use antfarm_client::views::{Cluster, DrillStatus, MemberView, Scrubbed};
use antfarm_client::{Client, ClientError};
use antfarm_model::Span;
use anyhow::Context;
use futures_util::future::join_all;
use tokio::time::timeout;

use crate::health::{Healthy, Scope, Statuses};
use crate::wait;

/// A queen that takes longer than this to report its status is unreachable.
const STATUS_TIMEOUT: Span = Span::from_secs(2);

/// How long a queen may take to read all its files.
const SCRUB_TIMEOUT: Span = Span::from_secs(300);

pub(crate) struct Queens {
    pub(crate) client: Client,
    /// The cluster's status before the drill.
    pub(crate) cluster: Cluster,
    /// The options with the CA and token for connecting to the queens.
    pub(crate) global: Global,
    /// One client per queen, indexed like `cluster.members`.
    clients: Vec<Client>,
}

impl Queens {
    /// Discovers all queens from the cluster status that `client` returns.
    pub(crate) async fn discover(client: &Client, global: &Global) -> anyhow::Result<Self> {
        let cluster = client.show_cluster().await?;
        if cluster.members.is_empty() {
            return Err(Stop::refused("the cluster has not bootstrapped; see `antfarm cluster status`"));
        }
        if cluster.feature_level < 2 {
            return Err(Stop::refused(
                "drills need feature level 2: install this version on every queen, then run `antfarm cluster upgrade`",
            ));
        }
        let urls: Vec<String> =
            cluster.members.iter().map(|member| format!("{}{}", client.scheme(), member.http)).collect();
        let with_short_timeout = Global { timeout: STATUS_TIMEOUT, ..global.clone() };
        let clients =
            urls.chunks(1).map(|url| connection::client(&with_short_timeout, url)).collect::<anyhow::Result<_>>()?;
        Ok(Self { client: connection::client(global, &urls)?, cluster, global: global.clone(), clients })
    }

    pub(crate) fn at(&self, queen_index: usize) -> &Client {
        &self.clients[queen_index]
    }

    /// Returns the value of the cluster setting `key`, which must be a duration.
    pub(crate) fn setting(&self, key: &str) -> anyhow::Result<Duration> {
        let text = self.cluster.settings.get(key).with_context(|| format!("the cluster does not report {key}"))?;
        Ok(text.trim_matches('"').parse::<Span>()?.to_std())
    }

    pub(crate) async fn status(&self, queen_index: usize) -> Result<DrillStatus, ClientError> {
        self.clients[queen_index].drill_status().await
    }

    pub(crate) async fn statuses(&self) -> Statuses {
        self.statuses_within(STATUS_TIMEOUT.to_std()).await
    }

    pub(crate) async fn statuses_within(&self, within: Duration) -> Statuses {
        let statuses = join_all(self.clients.iter().map(|queen| timeout(within, queen.drill_status()))).await;
        let named = statuses.into_iter().zip(&self.cluster.members);
        let statuses = named.map(|(status, member)| match status {
            Ok(Ok(status)) => Ok(status),
            Ok(Err(ClientError::Refused(problem))) => Err(format!("the queen at {} refuses: {problem}", member.http)),
            Ok(Err(_)) | Err(_) => Err(format!("the queen at {} does not respond to this host", member.http)),
        });
        Statuses(statuses.collect())
    }

    /// Makes each queen verify its files. Refuses, with exit status 4, if any remain damaged.
    pub(crate) async fn scrub(&self, console: &Console) -> anyhow::Result<()> {
        let global = Global { timeout: SCRUB_TIMEOUT, ..self.global.clone() };
        for MemberView { id, http, .. } in &self.cluster.members {
            match connection::client(&global, &[format!("{}{http}", self.client.scheme())])?.scrub().await? {
                Some(Scrubbed { damage: Some(damage), .. }) => {
                    return Err(Stop::refused(format!("queen {id} is no sound copy: {damage}. No fault was injected")));
                }
                Some(Scrubbed { repaired: Some(damage), .. }) => {
                    console.info(&format!("queen {id} wrote a new snapshot, because {damage}"));
                }
                Some(_) => {}
                None => console.info(&format!("queen {id} is older than 0.3.0, so its files were not verified")),
            }
        }
        Ok(())
    }

    /// Waits until every queen is healthy and has reached the highest index that any queen had applied when the wait
    /// began. `failure` starts the error message if this takes longer than `within`.
    pub(crate) async fn healthy(&self, scope: Scope, failure: &str, within: Duration) -> anyhow::Result<Healthy> {
        let mut target = None;
        wait::until(failure, within, async || {
            let statuses = self.statuses().await;
            let target = *target.get_or_insert(statuses.highest_applied());
            statuses.into_healthy(scope, target).map_err(anyhow::Error::msg)
        })
        .await
    }
}

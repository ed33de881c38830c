//! Finds all queens, and reads from each what it can report without a leader.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use antfarm_client::api::ProblemType;
use antfarm_client::views::{Diagnostics, LocalStatus};
use antfarm_client::{Ask, Client, ClientError};
use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use serde_json::Value;

use super::redact;
use crate::cli::Global;
use crate::connection;

/// The responses that are stored whole. None of these routes returns a node's arguments, result or failure.
const DOCUMENTS: [(&str, &str); 5] = [
    ("status.json", "/v1/cluster"),
    ("history.json", "/v1/cluster/history"),
    ("foragers.json", "/v1/foragers?consistency=stale&limit=1000"),
    ("drills.json", "/v1/drills?consistency=stale"),
    ("store.json", "/v1/store?consistency=stale"),
];

const MAX_ADDRESSES: usize = 64;

/// How many log entries of events to request from the event stream, in the order tried.
const STREAMED_ENTRIES: [u64; 4] = [10_000, 1_000, 100, 10];
const STREAM_IDLE_TIMEOUT: Duration = Duration::from_millis(700);

/// What was read from one address.
#[derive(Default)]
pub(super) struct QueenReport {
    pub(super) address: String,
    /// The member id, from the queen itself or from another queen's status.
    pub(super) id: Option<u64>,
    pub(super) errors: BTreeMap<&'static str, ClientError>,
    files: BTreeMap<&'static str, String>,
    /// The ids of the members that this queen knows, by HTTP address.
    members: BTreeMap<String, u64>,
}

/// Returns one report for each member, and for each address in `--server` that belongs to none. Fails if no queen
/// reports anything and one refuses, as for an invalid token.
pub(super) async fn all(global: &Global) -> anyhow::Result<Vec<QueenReport>> {
    let given = connection::client(global, &global.server)?;
    let (mut asked, mut pending) = (BTreeSet::new(), FuturesUnordered::new());
    let (mut reports, mut members) = (Vec::new(), BTreeMap::new());
    loop {
        for address in given.servers().iter().chain(members.keys()) {
            if asked.len() < MAX_ADDRESSES && asked.insert(address.clone()) {
                let client = connection::client(global, &[format!("{}{address}", given.scheme())]);
                pending.push(QueenReport::read(address.clone(), client.ok()));
            }
        }
        let Some(report) = pending.next().await else { break };
        members.extend(report.members.clone());
        reports.push(report);
    }
    let mut errors = reports.iter().flat_map(|report| report.errors.values());
    if !reports.iter().any(QueenReport::has_responded)
        && let Some(refusal) = errors.find(|error| matches!(error, ClientError::Refused(_)))
    {
        return Err(refusal.clone().into());
    }
    for report in &mut reports {
        report.id = report.id.or(members.get(&report.address).copied());
    }
    // A queen can have a second address, such as a tunnel or a load balancer. Prefer its own, if that responds.
    reports.sort_by_key(|it| (it.id, !it.has_responded(), !members.contains_key(&it.address), it.address.clone()));
    reports.dedup_by(|a, b| a.id.is_some() && a.id == b.id);
    Ok(reports)
}

/// The cause of an error, without the client's advice about leaders.
pub(super) fn describe(error: &ClientError) -> String {
    if let ClientError::NoLeader(cause) = error { cause.clone() } else { error.to_string() }
}

impl QueenReport {
    pub(super) fn has_responded(&self) -> bool {
        !self.files.is_empty()
    }

    pub(super) fn paths_and_contents(&self) -> impl Iterator<Item = (String, &str)> {
        let name = self.id.map_or_else(|| self.address.replace(':', "-"), |id| id.to_string());
        self.files.iter().map(move |(file, contents)| (format!("queen-{name}/{file}"), contents.as_str()))
    }

    async fn read(address: String, client: Option<Client>) -> Self {
        let mut report = Self { address, ..Self::default() };
        let read = match client {
            Some(client) => report.read_parts(&client).await,
            None => Err(ClientError::BadServer(report.address.clone())),
        };
        report.errors.extend(read.err().map(|error| ("report", error)));
        report
    }

    /// Fails only if the queen does not return its own status. Any later error costs just one part.
    async fn read_parts(&mut self, client: &Client) -> Result<(), ClientError> {
        let read = async |path: &str| client.ask(&Ask::read(path)).await;
        let answer = read("/v1/cluster?scope=member").await?;
        let (own, document): (LocalStatus, Value) = (answer.json()?, answer.json()?);
        self.id = Some(own.id);
        self.add_json("member.json", Ok(document));
        self.add_json("alarms.json", Ok(serde_json::json!(own.alarms)));

        let documents = DOCUMENTS.map(async |(file, path)| (file, read(path).await.and_then(|it| it.json::<Value>())));
        let (documents, metrics, diagnostics) =
            tokio::join!(join_all(documents), read("/metrics"), client.diagnostics());
        for (file, document) in documents {
            let members = document.iter().filter_map(|status| status["members"].as_array()).flatten();
            self.members.extend(members.filter_map(|it| Some((it["http"].as_str()?.to_owned(), it["id"].as_u64()?))));
            // An older queen lacks the route because it lacks the feature.
            if !document.as_ref().is_err_and(ClientError::is_not_found) {
                self.add_json(file, document);
            }
        }
        self.add("metrics.txt", metrics.map(|page| String::from_utf8_lossy(&page.body).into_owned()));
        let (configuration, events) = match diagnostics {
            Ok(Diagnostics { configuration, events }) => (Ok(configuration), Ok(events)),
            Err(error @ ClientError::Refused(_)) => (Err(error), streamed_events(client, own.applied_index).await),
            Err(error) => (Err(error.clone()), Err(error)),
        };
        self.add("config.toml", configuration);
        let line = |event| redact::event(event).to_string() + "\n";
        self.add("events.ndjson", events.map(|events| events.into_iter().map(line).collect()));
        Ok(())
    }

    fn add_json(&mut self, file: &'static str, document: Result<Value, ClientError>) {
        self.add(file, document.map(|document| format!("{document:#}\n")));
    }

    fn add(&mut self, file: &'static str, contents: Result<String, ClientError>) {
        match contents {
            Ok(contents) => drop(self.files.insert(file, contents)),
            Err(error) => drop(self.errors.insert(file, error)),
        }
    }
}

/// Reads recent events from the event stream, which needs a quorum, but works on older queens and with any token.
async fn streamed_events(client: &Client, applied_index: u64) -> Result<Vec<Value>, ClientError> {
    let mut read = Ok(Vec::new());
    for entries in STREAMED_ENTRIES {
        read = events_between(client, applied_index.saturating_sub(entries), applied_index).await;
        if !read.as_ref().is_err_and(|error| error.is_problem(ProblemType::Gone)) {
            break;
        }
    }
    read
}

async fn events_between(client: &Client, after: u64, last: u64) -> Result<Vec<Value>, ClientError> {
    let (mut stream, mut events) = (client.events(Some(after), None), Vec::new());
    while let Some(event) = stream.next_unless_idle(STREAM_IDLE_TIMEOUT).await?.filter(|event| event.index <= last) {
        events.push(event.document);
    }
    Ok(events)
}

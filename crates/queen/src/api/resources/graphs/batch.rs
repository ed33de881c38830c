//! Submits several small graphs with one command, so that they share the cost of a request and of a commit.

use std::collections::BTreeSet;
use std::sync::Arc;

use antfarm_api::requests::BundleQuery;
use antfarm_api::views::SubmittedBatch;
use antfarm_model::document::{Format, MAX_FAULTS, ReadOptions};
use antfarm_model::{Fault, FeatureLevel, Name};
use antfarm_scheduler::{Command, GraphSource, Reply};
use axum::Json;
use axum::http::StatusCode;
use bytes::Bytes;
use serde::Deserialize;
use serde_json::value::RawValue;

use super::resubmit::REMOVED;
use super::submit::{ParsedGraph, Reader, warning_view};
use super::upload::part_bytes;
use crate::api::Api;
use crate::api::http::extract::{Params, json};
use crate::api::http::problem::{Kind, Problem};
use crate::api::resources::bundles::query_digest;
use crate::capacity::Reservation;
use crate::capacity::watermarks::Demand;

/// The request's body.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Batch<'a> {
    #[serde(borrow)]
    graphs: Vec<&'a RawValue>,
}

/// Submits all graphs or none. Returns 201 if one of them is new, and 200 otherwise.
pub(crate) async fn submit(
    api: Api,
    Params(query): Params<BundleQuery>,
    body: Bytes,
) -> Result<(StatusCode, Json<SubmittedBatch>), Problem> {
    api.require_level(FeatureLevel::V3, "batches").await?;
    let mut options = ReadOptions::new(Format::Json);
    options.bundle = query.bundle.as_deref().map(query_digest).transpose()?;
    let _room = api.reserve_for_document(&body).await?;
    let graphs = api.with_reader(body, move |body, reader| read(body, reader, &options)).await?;
    let mut view = SubmittedBatch::default();
    let warnings = |(index, graph)| api.warnings_about(graph).into_iter().map(move |warning| within(index, warning));
    let warnings: Vec<_> = graphs.iter().enumerate().flat_map(warnings).take(MAX_FAULTS).collect();
    let ids: Vec<_> = graphs.iter().map(|graph| graph.id.clone()).collect();
    view.created = api.commit_batch(graphs).await?;
    let removals = ids.iter().enumerate().filter_map(|(index, id)| Some(within(index, api.removal_warning(id)?)));
    view.warnings = warnings.into_iter().chain(removals).take(MAX_FAULTS).map(warning_view).collect();
    Ok((if view.created > 0 { StatusCode::CREATED } else { StatusCode::OK }, Json(view)))
}

/// Parses and validates the graphs. Stops at the first that is invalid or takes the batch past a limit.
pub(crate) fn read(body: &[u8], reader: &Reader<'_>, options: &ReadOptions) -> Result<Vec<ParsedGraph>, Problem> {
    let Batch { graphs: documents } = json(body).map_err(|Problem { detail, .. }| {
        Problem::new(Kind::Invalid, format!(r#"{detail}; a batch is {{"graphs": [...]}}, in UTF-8"#))
    })?;
    let too_large = |limit: String| Problem::new(Kind::TooLarge, format!("a batch may have at most {limit}: split it"));
    if documents.len() > SubmittedBatch::MAX_GRAPHS {
        return Err(too_large(format!("{} graphs", SubmittedBatch::MAX_GRAPHS)));
    }
    let (max_bytes, max_instances) = (part_bytes(&reader.limits), reader.limits.instances());
    let (mut graphs, mut ids, mut bytes, mut instances) = (Vec::with_capacity(documents.len()), BTreeSet::new(), 0, 0);
    for (index, document) in documents.into_iter().enumerate() {
        let invalid = |errors: Vec<Fault>| Problem::invalid(errors.into_iter().map(|it| within(index, it)).collect());
        let reader = Reader { keeps_document: false, ..*reader };
        let graph = reader.read(document.get().as_bytes(), options).map_err(invalid)?;
        if let Some(id) = ids.replace(graph.id.clone()) {
            let message = format!("an earlier graph of this batch also has the id {id}");
            return Err(invalid(vec![Fault { path: "id".to_owned(), position: None, message }]));
        }
        bytes += size_of::<u64>() + graph.bytes.len(); // the log stores each graph with its length
        instances += graph.instances;
        if bytes > max_bytes {
            return Err(too_large(format!("{max_bytes} bytes once compiled, and graphs[{index}] exceeds that")));
        }
        if instances > max_instances {
            return Err(too_large(format!("{max_instances} instances, and graphs[{index}] exceeds that")));
        }
        graphs.push(graph);
    }
    Ok(graphs)
}

/// Gives a graph's error or warning its path in the batch. Its position, which is relative to the graph, is dropped.
fn within(index: usize, Fault { path, message, .. }: Fault) -> Fault {
    let separator = if path.is_empty() { "" } else { "." };
    Fault { path: format!("graphs[{index}]{separator}{path}"), position: None, message }
}

impl Api {
    fn removal_warning(&self, id: &str) -> Option<Fault> {
        let id = Name::new(id).ok()?;
        let is_removed = self.shared.replica.read(|state| state.removed_graph(&id).is_some());
        is_removed.then(|| Fault { path: "id".to_owned(), position: None, message: REMOVED.to_owned() })
    }

    /// Commits the graphs, and returns how many are new.
    async fn commit_batch(&self, graphs: Vec<ParsedGraph>) -> Result<usize, Problem> {
        if let Some(Reply::BatchSubmitted { created }) = self.earlier_reply() {
            return Ok(created);
        }
        // Graphs that were already submitted need neither room nor a store, but finding them takes a quorum read.
        let _reservation = match self.admit_batch(graphs.iter().enumerate().collect()).await {
            Ok(reservation) => reservation,
            Err(_) => match self.unsubmitted(&graphs).await? {
                new if new.is_empty() => return Ok(0),
                new => self.admit_batch(new).await?,
            },
        };
        let command = Command::SubmitBatch(graphs.into_iter().map(|graph| graph.bytes.into()).collect());
        let Reply::BatchSubmitted { created } = self.propose(command).await? else {
            return Err(Problem::outcome_unknown());
        };
        Ok(created)
    }

    /// Checks that graphs with outputs have a store, and reserves room for all. Each comes with its index in the batch.
    async fn admit_batch(&self, graphs: Vec<(usize, &ParsedGraph)>) -> Result<Reservation, Problem> {
        if let Some((index, producer)) = graphs.iter().find_map(|(index, it)| Some((index, it.producer.as_ref()?))) {
            self.require_store(producer)
                .map_err(|it| Problem::new(it.kind, format!("graphs[{index}]: {}", it.detail)))?;
        }
        let demand = graphs.iter().map(|(_, graph)| graph.demand).fold(Demand::default(), Demand::plus);
        self.shared.capacity.admit(demand).await.map_err(|shortage| self.no_room("this batch", shortage))
    }

    /// The graphs for which a linearizable read finds no identical graph or tombstone, with their indexes.
    async fn unsubmitted<'a>(&self, graphs: &'a [ParsedGraph]) -> Result<Vec<(usize, &'a ParsedGraph)>, Problem> {
        let replica = &self.shared.replica;
        replica.read_index().await.map_err(|_| Problem::no_leader())?;
        let stored = |ParsedGraph { id, bytes, .. }: &ParsedGraph| {
            replica.read(|state| state.submitted_digest(id)).map(|digest| (digest, Arc::from(bytes.as_slice())))
        };
        let stored: Vec<_> = graphs.iter().map(stored).collect();
        let compare = move || {
            let differs = |(digest, bytes)| GraphSource::digest(&[bytes]) != Some(digest);
            stored.into_iter().map(|stored| stored.is_none_or(differs)).collect::<Vec<_>>()
        };
        let is_new = self.shared.env.blocking(compare).await;
        Ok(graphs.iter().enumerate().filter(|(index, _)| is_new[*index]).collect())
    }
}

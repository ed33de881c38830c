//! Lists the instances that wait for an approval or a decision.

use antfarm_api::PendingKind;
use antfarm_api::requests::{Page, PendingQuery};
use antfarm_api::views::{PendingPage, PendingView};
use antfarm_model::{GraphNo, NodeNo};
use antfarm_scheduler::{GraphRecord, InstanceId, InstanceState, Instances, State};
use axum::Json;
use axum::http::Uri;

use super::wording::for_display;
use crate::api::Api;
use crate::api::http::extract::{page_limit, split_query, state_filter};
use crate::api::http::problem::Problem;

/// Number of graphs examined per acquisition of the state lock.
const GRAPHS_PER_LOCK: usize = 4_096;

/// Lists by graph, node and index. The `after` cursor holds those numbers, so it stays valid after an answer.
pub(crate) async fn list(api: Api, uri: Uri) -> Result<Json<PendingPage>, Problem> {
    let (page, PendingQuery { graph, .. }): (Page, _) = split_query(&uri, &["graph"])?;
    let mut search = Search {
        limit: page_limit(&page)?,
        kind: state_filter(&page, PendingKind::ALL)?,
        after: page.after.as_deref().map(cursor).transpose()?,
        ..Search::default()
    };
    let only = graph.map(|id| api.graph_number(&id)).transpose()?;
    let replica = api.shared.replica.clone();
    let page = api.shared.env.blocking(move || {
        let mut next = Some(only.unwrap_or(GraphNo(0)));
        while let Some(from) = next {
            next = replica.read(|state| {
                let mut graphs = state.graphs_from(from).take_while(|graph| only.is_none_or(|only| only == graph.no));
                graphs.by_ref().take(GRAPHS_PER_LOCK).for_each(|graph| search.add(state, graph));
                graphs.next().map(|graph| graph.no)
            });
        }
        search.finish()
    });
    Ok(Json(page.await))
}

/// The instances of a graph that wait for an answer.
pub(crate) fn asking(state: &State, graph: GraphNo) -> Vec<Instances> {
    state.pending_approvals(graph).take_while(|instances| instances.graph == graph).collect()
}

/// Describes an instance that waits for an answer or needs a decision.
pub(crate) fn view(graph: &GraphRecord, InstanceId { node, index, .. }: InstanceId) -> Option<PendingView> {
    let (shape, instance) = (graph.shape(), graph.instance(node, index)?);
    let approval = shape.options(node).approval();
    let reason = || for_display(instance.text.as_deref().unwrap_or("the outcome of its last attempt is unknown"));
    Some(PendingView {
        kind: if approval.is_some() { PendingKind::Approval } else { PendingKind::Decision },
        graph: shape.graph().id.to_string(),
        id: graph.instance_name(node, index),
        run: graph.run(),
        prompt: approval.map_or_else(reason, |approval| approval.prompt.to_string()),
        tokens: approval.iter().flat_map(|approval| &approval.tokens).map(ToString::to_string).collect(),
        deadline: approval.and(shape.node(node)?.deadline).map(|at| at.to_string()),
        fence: instance.closed.last().map(|last| last.fence.0),
    })
}

#[derive(Default)]
struct Search {
    limit: usize,
    kind: Option<PendingKind>,
    after: Option<InstanceId>,
    /// Copies of the graphs that the page needs, each with its pending approvals.
    graphs: Vec<(GraphRecord, Vec<Instances>)>,
    /// A lower bound on the wanted instances in `graphs` that come after the cursor.
    found: usize,
    page: PendingPage,
}

impl Search {
    fn wants(&self, kind: PendingKind) -> bool {
        self.kind.is_none_or(|wanted| wanted == kind)
    }

    fn add(&mut self, state: &State, graph: &GraphRecord) {
        let asking = asking(state, graph.no);
        let approvals: u32 = asking.iter().map(|instances| instances.len).sum();
        let decisions = graph.counts().of(InstanceState::NeedsDecision);
        self.page.approvals += u64::from(approvals);
        self.page.decisions += u64::from(decisions);
        let wanted = |kind, count: u32| if self.wants(kind) { count as usize } else { 0 };
        let wanted = wanted(PendingKind::Approval, approvals) + wanted(PendingKind::Decision, decisions);
        let first = self.after.map(|after| after.graph);
        if wanted > 0 && self.found <= self.limit && first <= Some(graph.no) {
            self.found += if first == Some(graph.no) { 0 } else { wanted };
            self.graphs.push((graph.clone(), asking));
        }
    }

    fn finish(self) -> PendingPage {
        let mut found = Vec::new();
        for (graph, asking) in &self.graphs {
            let mut add = |kind, ids: &mut dyn Iterator<Item = InstanceId>| {
                let most = if self.wants(kind) { self.limit + 1 } else { 0 };
                found.extend(ids.filter(|id| Some(*id) > self.after).take(most).map(|id| (id, graph)));
            };
            add(PendingKind::Approval, &mut asking.iter().flat_map(Instances::iter));
            add(PendingKind::Decision, &mut graph.undecided());
        }
        found.sort_unstable_by_key(|(id, _)| *id);
        let last = (found.len() > self.limit).then(|| found[self.limit - 1].0);
        PendingPage {
            pending: found.into_iter().take(self.limit).filter_map(|(id, graph)| view(graph, id)).collect(),
            next: last.map(|last| format!("{}-{}-{}", last.graph.0, last.node.0, last.index)),
            ..self.page
        }
    }
}

/// Parses `GRAPH-NODE-INDEX`. A shorter cursor skips the whole graph or node.
fn cursor(text: &str) -> Result<InstanceId, Problem> {
    let mut parts = text.splitn(3, '-');
    let number = |part: Option<&str>| part.map_or(Some(u32::MAX), |part| part.parse().ok());
    let mut parse = || {
        let graph = GraphNo(parts.next()?.parse().ok()?);
        Some(InstanceId { graph, node: NodeNo(number(parts.next())?), index: number(parts.next())? })
    };
    parse().ok_or_else(|| Problem::bad_request("after must be the `next` value of the previous page"))
}

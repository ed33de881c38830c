//! Warns about nodes that need labels or resources which no forager has.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use antfarm_model::document::{Listed, did_you_mean};
use antfarm_model::{Fault, GraphDefinition, Labels, Name, Resources};
use antfarm_scheduler::{Forager, ForagerState, Shortage, State};

/// The most combinations of tool, pin and labels that are checked.
const MAX_GROUPS: usize = 256;
/// The most requests of one group that are checked.
const MAX_REQUESTS: usize = 16;
/// The most warnings of each kind.
const MAX_WARNINGS: usize = 16;

/// A tool, a pin and required labels, which together select foragers.
type Group = (Name, Option<Name>, Option<Arc<Labels>>);

/// The largest `resources` in each group of a graph's nodes, with the path of a node that has them.
#[derive(Default)]
pub(crate) struct Requests(BTreeMap<Group, Vec<(Resources, String)>>);

impl Requests {
    pub(crate) fn of(graph: &GraphDefinition) -> Self {
        let mut requests = Self::default();
        let alike = graph
            .nodes
            .chunk_by(|a, b| (&a.tool, &a.pin, &a.requires, &a.options) == (&b.tool, &b.pin, &b.requires, &b.options));
        for node in alike.filter_map(<[_]>::first) {
            let own = node.options.as_ref().and_then(|options| options.resources.as_deref()).cloned();
            requests.add((node.tool.clone(), node.pin.clone(), node.requires.clone()), own, || {
                format!("nodes.{}", node.id)
            });
            let Some(sub_graph) = node.sub_graph() else { continue };
            sub_graph.for_each_node(|inner| {
                let Some(tool) = inner.tool() else { return };
                let path = || format!("nodes.{}.graph.{}", node.id, inner.path(Listed::ById));
                requests.add((tool, inner.pin(), inner.requires().map(Arc::new)), inner.resources(), path);
            });
        }
        requests
    }

    fn add(&mut self, group: Group, own: Option<Resources>, path: impl FnOnce() -> String) {
        if self.0.len() >= MAX_GROUPS && !self.0.contains_key(&group) {
            return;
        }
        // A missing amount comes from the manifest, so only requests with the same keys can be compared.
        let covers = |large: &Resources, small: &Resources| {
            small.fits(large) && large.amounts().map(|(key, _)| key).eq(small.amounts().map(|(key, _)| key))
        };
        let (largest, own) = (self.0.entry(group).or_default(), own.unwrap_or_default());
        if !largest.iter().any(|(known, _)| covers(known, &own)) {
            largest.retain(|(known, _)| !covers(&own, known));
            largest.extend((largest.len() < MAX_REQUESTS).then(|| (own, path())));
        }
    }

    pub(crate) fn warnings(&self, state: &State) -> Vec<Fault> {
        [self.unmet_labels(state), self.shortages(state)].concat()
    }

    fn unmet_labels(&self, state: &State) -> Vec<Fault> {
        let mut paths = BTreeMap::new();
        for ((_, _, requires), largest) in &self.0 {
            if let Some((labels, (_, path))) = requires.as_ref().zip(largest.first()) {
                paths.entry(labels).or_insert(path);
            }
        }
        let message = "no forager has these labels, so the node waits; `antfarm forager list` shows their labels";
        let warnings = paths.into_iter().filter_map(|(labels, path)| {
            let message = why_node_waits(state, |it| state.meets(it.no, Some(labels)), || message.to_owned())?;
            Some(Fault { path: format!("{path}.requires"), position: None, message })
        });
        warnings.take(MAX_WARNINGS).collect()
    }

    fn shortages(&self, state: &State) -> Vec<Fault> {
        let all = self.0.iter().flat_map(|(group, largest)| largest.iter().map(move |one| (group, one)));
        let warnings = all.filter_map(|(group, (own, path))| {
            let request = own.or(state.tool_resources(group.0.as_str()).unwrap_or(own));
            if request.is_empty() {
                return None;
            }
            let is_suitable = |it: &Forager| state.could_hold(it.no, &request) && is_selected(state, it, group);
            let message = why_node_waits(state, is_suitable, || {
                let capacities = (state.foragers().filter(|it| !it.lost && is_selected(state, it, group)))
                    .filter_map(|it| Some((&it.name, state.forager_capacity(it.no)?.resources.clone())));
                let (shortage, suggestion) =
                    (Shortage::among(request.clone(), capacities), suggestion(state, &request));
                format!("no forager is large enough, so the node waits: {shortage}{suggestion}")
            })?;
            Some(Fault { path: format!("{path}.resources"), position: None, message })
        });
        warnings.take(MAX_WARNINGS).collect()
    }
}

/// A warning, unless a suitable forager is neither lost nor stopped.
///
/// It names a suitable forager that is lost, because then no configuration is wrong. Otherwise it comes from `if_none`.
pub(crate) fn why_node_waits(
    state: &State,
    is_suitable: impl Fn(&Forager) -> bool,
    if_none: impl FnOnce() -> String,
) -> Option<String> {
    if state.foragers().any(|it| !it.lost && is_suitable(it)) {
        return None;
    }
    let lost = state.foragers().find(|it| state.forager_state(it) == ForagerState::Lost && is_suitable(it));
    Some(lost.map_or_else(if_none, |Forager { name, .. }| {
        format!("the matching forager is lost, so the node waits; start {name}, or repair its connection to the queens")
    }))
}

/// Suggests a name for the first named resource that no forager has.
fn suggestion(state: &State, request: &Resources) -> String {
    let capacities = state.foragers().filter_map(|forager| state.forager_capacity(forager.no));
    let known: BTreeSet<&str> = capacities.flat_map(|it| it.resources.named.keys()).map(Name::as_str).collect();
    let unknown = request.named.keys().find(|name| !known.contains(name.as_str()));
    unknown.map(|name| did_you_mean(name.as_str(), known)).unwrap_or_default()
}

fn is_selected(state: &State, forager: &Forager, (tool, pin, requires): &Group) -> bool {
    pin.as_ref().is_none_or(|pin| *pin == forager.name)
        && state.meets(forager.no, requires.as_ref())
        && forager.tools.iter().any(|no| state.tool_name(*no) == Some(tool))
}

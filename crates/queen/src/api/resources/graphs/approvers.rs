//! Warns about approvals that name tokens which cannot answer them.

use std::collections::BTreeMap;

use antfarm_model::{Fault, GraphDefinition, Name, TokenRole};
use serde_json::Value;

use crate::api::Api;

/// The maximum number of distinct token names that a submission checks.
const MAX_CHECKED: usize = 64;

/// The tokens that a graph's approvals name, each with the path of the first node that names it.
#[derive(Default)]
pub(crate) struct Approvers(BTreeMap<Name, String>);

impl Approvers {
    pub(crate) fn of(graph: &GraphDefinition) -> Self {
        let mut approvers = Self::default();
        for (id, options) in graph.nodes.iter().filter_map(|node| Some((&node.id, node.options.as_ref()?))) {
            let path = format!("nodes.{id}");
            for token in options.approval().iter().flat_map(|approval| &approval.tokens) {
                approvers.add(token.clone(), &path);
            }
            if let Some(Ok(document)) = options.sub_graph().map(|graph| serde_json::from_str(&graph.document)) {
                approvers.add_sub_graph(&document, &path);
            }
        }
        approvers
    }

    /// A token that comes from a parameter is not a valid name yet, and is not checked.
    fn add_sub_graph(&mut self, graph: &Value, parent: &str) {
        let named = graph["nodes"].as_object().into_iter().flatten().map(|(id, node)| (id.as_str(), node));
        let listed = graph["nodes"].as_array().into_iter().flatten();
        for (id, node) in named.chain(listed.filter_map(|node| Some((node["id"].as_str()?, node)))) {
            let (path, tokens) = (format!("{parent}.graph.nodes.{id}"), &node["approval"]["tokens"]);
            let tokens = tokens.as_array().map_or(std::slice::from_ref(tokens), Vec::as_slice);
            for token in tokens.iter().filter_map(|token| Name::new(token.as_str()?).ok()) {
                self.add(token, &path);
            }
            self.add_sub_graph(&node["graph"], &path);
        }
    }

    fn add(&mut self, token: Name, path: &str) {
        if self.0.len() < MAX_CHECKED {
            self.0.entry(token).or_insert_with(|| path.to_owned());
        }
    }
}

impl Api {
    pub(crate) fn approver_warnings(&self, Approvers(named): &Approvers) -> Vec<Fault> {
        let warning =
            |node: &String, message| Fault { path: format!("{node}.approval.tokens"), position: None, message };
        if !self.shared.options.auth_enabled {
            let message = "this cluster uses no tokens, so nobody can answer; remove `tokens`, or set auth.enabled";
            return named.values().take(1).map(|node| warning(node, message.to_owned())).collect();
        }
        let can_answer = |name: &Name| {
            self.shared.replica.read(|state| {
                let stored = state.tokens().filter(|(_, token)| token.name == *name).map(|(hash, _)| *hash);
                let mut valid =
                    stored.chain(self.bootstrap_token).filter_map(|hash| self.valid_token(state, hash).ok());
                valid.any(|token| token.name == *name && token.role >= TokenRole::Submit)
            })
        };
        let message = |name| {
            format!(
                "no valid token named {name} has the role submit, so it cannot answer; correct the name, or use \
                 `antfarm token create`"
            )
        };
        named.iter().filter(|(name, _)| !can_answer(name)).map(|(name, node)| warning(node, message(name))).collect()
    }
}

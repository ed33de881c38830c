//! Warns about approvals that name tokens which cannot answer them.

use std::collections::BTreeMap;

use antfarm_model::document::Listed;
use antfarm_model::{Fault, GraphDefinition, Name, TokenRole};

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
            if let Some(graph) = options.sub_graph() {
                graph.for_each_node(|node| {
                    for token in node.approvers().unwrap_or_default() {
                        approvers.add(token, &format!("{path}.graph.{}", node.path(Listed::ById)));
                    }
                });
            }
        }
        approvers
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

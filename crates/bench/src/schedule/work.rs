//! The workloads: a given number of nodes in one of several patterns.

use std::fmt::{self, Write as _};

use antfarm_cli_support::Tool;
use antfarm_forager::Calls;
use antfarm_forager::ProgramOptions;
use antfarm_model::{CostClass, EffectClass, GraphNo, Manifest, Name, NodeNo};
use anyhow::Context;
use clap::ValueEnum;
use serde::Serialize;

/// The number of nodes in each chain of the `Chains` pattern.
const CHAIN: u32 = 10;

/// The tool that runs an external program.
pub(crate) const PROGRAM: &str = "true";

/// The length of the text that each node of the `Requests` pattern echoes.
const PAYLOAD_BYTES: usize = 1_000;

/// The number of graphs in each request of the `Batches` pattern.
pub(super) const BATCH: usize = 32;

/// How nodes are submitted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Pattern {
    /// As instances of one node
    Array,
    /// As individually named nodes
    Listed,
    /// In chains of ten dependent nodes
    Chains,
    /// As instances of one node that runs /bin/true
    Program,
    /// The same with a guarded tool, the default effect class
    Guarded,
    /// In graphs of one node with 1 KB of arguments and result, from 64 clients
    Requests,
    /// The same, submitted in batches of 32
    Batches,
}

/// A graph that is to be submitted.
pub(super) struct Document {
    pub(super) id: String,
    /// The graph as NDJSON, or for a batch as JSON.
    pub(super) body: String,
    nodes: u32,
    /// Instances per node.
    instances: u32,
}

impl fmt::Display for Pattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_possible_value().map_or(Ok(()), |value| f.write_str(value.get_name()))
    }
}

impl Pattern {
    /// The default node count, which is large enough for a meaningful result.
    pub(super) fn nodes(self) -> u32 {
        match self {
            Self::Array => 400_000,
            Self::Listed | Self::Program => 100_000,
            Self::Chains => 1_000 * CHAIN,
            Self::Guarded | Self::Requests | Self::Batches => 20_000,
        }
    }

    /// The default graph count.
    pub(super) fn graphs(self, nodes: u32) -> u32 {
        match self {
            Self::Listed => 100,
            Self::Requests | Self::Batches => nodes,
            Self::Array | Self::Chains | Self::Program | Self::Guarded => 1,
        }
    }

    /// Whether each node is a graph of its own.
    pub(super) fn is_graph_per_node(self) -> bool {
        matches!(self, Self::Requests | Self::Batches)
    }

    /// The number of concurrent submissions.
    pub(super) fn clients(self) -> usize {
        if self.is_graph_per_node() { 64 } else { 4 }
    }

    /// The tools that foragers need for this pattern, besides the built-in ones.
    pub(crate) fn tools(self) -> anyhow::Result<Vec<Tool>> {
        let effects = match self {
            Self::Program => EffectClass::Pure,
            Self::Guarded => EffectClass::Guarded,
            Self::Array | Self::Listed | Self::Chains | Self::Requests | Self::Batches => return Ok(Vec::new()),
        };
        let name = Name::new(PROGRAM).context("it has the form of a name")?;
        let manifest = Manifest { effects, ..Manifest::new(name, CostClass::Cpu) };
        let command = Some(vec!["/bin/true".to_owned()]);
        Ok(vec![Tool {
            manifest,
            disconnect_grace: None,
            limits: antfarm_model::ToolLimits::default(),
            command,
            options: ProgramOptions::default(),
        }])
    }

    /// Builds `graphs` graphs with at least `nodes` nodes in total, rounding up to equal graphs and whole chains.
    pub(super) fn documents(self, name: &str, nodes: u32, graphs: u32) -> Vec<Document> {
        let each = nodes.div_ceil(graphs);
        (0..graphs).map(|number| self.document(format!("{name}-{number}"), each)).collect()
    }

    fn document(self, id: String, nodes: u32) -> Document {
        let mut body = format!("{{\"id\":\"{id}\"}}\n");
        let mut line = |node: fmt::Arguments<'_>| writeln!(body, "{{{node}}}").expect("a String takes all");
        let (nodes, instances) = match self {
            Self::Array | Self::Program | Self::Guarded => {
                let tool = if self == Self::Array { "noop" } else { PROGRAM };
                line(format_args!("\"id\":\"each\",\"tool\":\"{tool}\",\"array\":{{\"count\":{nodes}}}"));
                (1, nodes)
            }
            Self::Listed => {
                (0..nodes).for_each(|node| line(format_args!("\"id\":\"node-{node}\",\"tool\":\"noop\"")));
                (nodes, 1)
            }
            Self::Requests | Self::Batches => {
                let payload = ".".repeat(PAYLOAD_BYTES);
                for node in 0..nodes {
                    line(format_args!("\"id\":\"node-{node}\",\"tool\":\"echo\",\"args\":\"{payload}\""));
                }
                (nodes, 1)
            }
            Self::Chains => {
                for chain in 0..nodes.div_ceil(CHAIN) {
                    line(format_args!("\"id\":\"chain-{chain}-0\",\"tool\":\"noop\""));
                    for place in 1..CHAIN {
                        let former = place - 1;
                        line(format_args!(
                            "\"id\":\"chain-{chain}-{place}\",\"tool\":\"noop\",\"after\":[\"chain-{chain}-{former}\"]"
                        ));
                    }
                }
                (nodes.div_ceil(CHAIN) * CHAIN, 1)
            }
        };
        if self == Self::Batches {
            body = format!(r#"{{"id":"{id}","nodes":[{}]}}"#, body.lines().skip(1).collect::<Vec<_>>().join(","));
        }
        Document { id, body, nodes, instances }
    }
}

impl Document {
    pub(super) fn instance_count(&self) -> u64 {
        u64::from(self.nodes) * u64::from(self.instances)
    }

    /// The expected tool calls of this graph, given its submission number.
    pub(super) fn calls(&self, number: GraphNo) -> Calls {
        let mut calls = Calls::default();
        for node in 0..self.nodes {
            (0..self.instances).for_each(|index| calls.note(number, NodeNo(node), index));
        }
        calls
    }
}

#[cfg(test)]
mod tests {
    use antfarm_model::{Limits, document};

    use super::*;

    #[test]
    fn every_workload_pattern_builds_valid_graphs_with_the_requested_instance_count() {
        for pattern in Pattern::value_variants() {
            for document in pattern.documents("work", 60, 3) {
                let parse = if *pattern == Pattern::Batches { document::graph } else { document::parse_ndjson_graph };
                let graph = parse(document.body.as_bytes(), &Limits::default());
                let graph = graph.unwrap_or_else(|faults| panic!("{pattern:?}: {faults:?}"));
                assert_eq!(document.instance_count(), 20, "{pattern:?}");
                assert_eq!(document.calls(GraphNo(1)).number, 20, "{pattern:?}");
                assert_eq!(graph.nodes.len(), document.nodes as usize, "{pattern:?}");
            }
        }
    }

    #[test]
    fn the_chains_workload_rounds_its_node_count_up_to_whole_chains() {
        let documents = Pattern::Chains.documents("work", 12, 1);
        assert_eq!(documents[0].instance_count(), 20);
    }
}

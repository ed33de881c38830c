//! The snapshot records that add newer fields to a tool, a forager or a graph. The main records of those types are
//! frozen in format version 1.

use std::collections::BTreeMap;
use std::sync::Arc;

use antfarm_model::{ForagerNo, GraphNo, Labels, Name, NodeNo, ProtocolLevel, Span, TokenHash, ToolNo};

use crate::state::{Absence, Core, ForagerRecord, GraphRecord, ScheduleRecord, Stamp, Token};

#[derive(Debug)]
pub(crate) enum LeaseRecord {
    ToolGrace { tool: ToolNo, grace: Span },
    GraphGraces { graph: GraphNo, graces: BTreeMap<ToolNo, Span> },
    Level { forager: ForagerNo, level: ProtocolLevel },
    Absence { forager: ForagerNo, absence: Absence },
    LargeArguments { graph: GraphNo, nodes: Vec<NodeNo> },
    Labels { forager: ForagerNo, labels: Arc<Labels> },
    ShortTools { forager: ForagerNo, tools: Vec<ToolNo> },
}

#[derive(Debug)]
pub(crate) enum AccessRecord {
    Token { hash: TokenHash, token: Token },
    RevokedForager { name: Name, revoked: Stamp },
    Submitter { graph: GraphNo, by: Name },
}

#[derive(Debug)]
pub(crate) enum SchedulesRecord {
    Schedule(Arc<ScheduleRecord>),
    Owner { graph: GraphNo, id: Name },
}

impl LeaseRecord {
    pub(super) fn all(core: &Core) -> impl Iterator<Item = Self> + Send + '_ {
        let of_graphs =
            |record: fn(&GraphRecord) -> Option<Self>| core.graphs.values().filter_map(move |it| record(it));
        let of_foragers =
            |record: fn(&ForagerRecord) -> Option<Self>| core.foragers.values().filter_map(move |it| record(it));
        (core.tools.iter().filter_map(|(&tool, it)| Some(Self::ToolGrace { tool, grace: it.disconnect_grace? })))
            .chain(of_graphs(|it| {
                let graces = it.shape.tools().iter().filter_map(|used| Some((used.tool, used.disconnect_grace?)));
                let graces: BTreeMap<_, _> = graces.collect();
                (!graces.is_empty()).then_some(Self::GraphGraces { graph: it.no, graces })
            }))
            .chain(of_foragers(|it| Some(Self::Level { forager: it.no, level: it.protocol? })))
            .chain(of_foragers(|it| Some(Self::Absence { forager: it.no, absence: it.absence? })))
            .chain(of_graphs(|it| {
                let nodes: Vec<_> = it.large_arguments.iter().map(|(node, ())| *node).collect();
                (!nodes.is_empty()).then_some(Self::LargeArguments { graph: it.no, nodes })
            }))
            .chain(of_foragers(|it| Some(Self::Labels { forager: it.no, labels: it.labels.clone()? })))
            .chain(of_foragers(|it| {
                Some(Self::ShortTools { forager: it.no, tools: it.prefetch_tools.as_ref()?.iter().copied().collect() })
            }))
    }

    /// Adds this record's fields to the state. Returns `None` if the tool, forager or graph that it extends is missing.
    pub(super) fn load(self, core: &mut Core) -> Option<()> {
        match self {
            Self::ToolGrace { tool, grace } => core.tools.get_mut(&tool)?.disconnect_grace = Some(grace),
            Self::GraphGraces { graph, graces } => {
                Arc::make_mut(&mut graph_mut(core, graph)?.shape).set_graces(&graces);
            }
            Self::Level { forager, level } => forager_mut(core, forager)?.protocol = Some(level),
            Self::Absence { forager, absence } => forager_mut(core, forager)?.absence = Some(absence),
            Self::Labels { forager, labels } => forager_mut(core, forager)?.labels = Some(labels),
            Self::ShortTools { forager, tools } => {
                forager_mut(core, forager)?.prefetch_tools = Some(Arc::new(tools.into_iter().collect()));
            }
            Self::LargeArguments { graph, nodes } => {
                let graph = graph_mut(core, graph)?;
                for node in nodes {
                    graph.large_arguments.insert(node, ());
                }
            }
        }
        Some(())
    }
}

impl AccessRecord {
    pub(super) fn all(core: &Core) -> impl Iterator<Item = Self> + Send + '_ {
        let tokens = core.access.tokens.iter().map(|(hash, token)| Self::Token { hash: *hash, token: token.clone() });
        let foragers = (core.access.revoked_foragers.iter())
            .map(|(name, revoked)| Self::RevokedForager { name: name.clone(), revoked: revoked.clone() });
        let submitters =
            core.graphs.values().filter_map(|it| Some(Self::Submitter { graph: it.no, by: it.submitter.clone()? }));
        tokens.chain(foragers).chain(submitters)
    }

    /// Adds this record's fields to the state. Returns `None` if the tool, forager or graph that it extends is missing.
    pub(super) fn load(self, core: &mut Core) -> Option<()> {
        match self {
            Self::Token { hash, token } => core.access.put_token(hash, token),
            Self::RevokedForager { name, revoked } => {
                Arc::make_mut(&mut core.access.revoked_foragers).insert(name, revoked);
            }
            Self::Submitter { graph, by } => graph_mut(core, graph)?.submitter = Some(by),
        }
        Some(())
    }
}

impl SchedulesRecord {
    pub(super) fn all(core: &Core) -> impl Iterator<Item = Self> + Send + '_ {
        core.schedules.records.iter().map(|(_, record)| Self::Schedule(Arc::clone(record))).chain(Self::owners(core))
    }

    pub(super) fn owners(core: &Core) -> impl Iterator<Item = Self> + Send + '_ {
        core.graphs.values().filter_map(|it| Some(Self::Owner { graph: it.no, id: it.schedule.clone()? }))
    }

    /// Adds this record to the state. Returns `None` for a record that `apply` cannot have written.
    pub(super) fn load(self, core: &mut Core) -> Option<()> {
        match self {
            Self::Schedule(record) if !record.is_sound() => return None,
            Self::Schedule(record) => core.schedules.records.insert(record.definition.id.clone(), record),
            Self::Owner { graph, id } => graph_mut(core, graph)?.schedule = Some(id),
        }
        Some(())
    }
}

pub(super) fn graph_mut(core: &mut Core, graph: GraphNo) -> Option<&mut GraphRecord> {
    core.graphs.get_mut(&graph).map(Arc::make_mut)
}

pub(super) fn forager_mut(core: &mut Core, forager: ForagerNo) -> Option<&mut ForagerRecord> {
    core.foragers.get_mut(&forager).map(Arc::make_mut)
}

//! The snapshot records of default requests, capacities, reservations and the tools' usage.

use std::sync::Arc;

use antfarm_model::{ForagerNo, GraphNo, Resources, ToolNo};

use super::additions::{forager_mut, graph_mut};
use crate::state::{Core, ForagerCapacity, Reservation, UsageTotals};

#[derive(Debug)]
pub(crate) enum ResourceRecord {
    Tool {
        tool: ToolNo,
        resources: Option<Arc<Resources>>,
        usage: UsageTotals,
    },
    /// The default request that a graph copied from a manifest.
    GraphTool {
        graph: GraphNo,
        tool: ToolNo,
        resources: Arc<Resources>,
    },
    Capacity {
        forager: ForagerNo,
        capacity: Arc<ForagerCapacity>,
    },
    Reservation(Reservation),
}

impl ResourceRecord {
    pub(super) fn all(core: &Core) -> impl Iterator<Item = Self> + Send + '_ {
        let tools = (core.tools.iter().filter(|(_, it)| it.resources.is_some() || it.usage.attempts > 0))
            .map(|(&tool, it)| Self::Tool { tool, resources: it.resources.clone(), usage: it.usage });
        let graphs = core.graphs.values().flat_map(|record| {
            let graph = record.no;
            (record.shape.tools().iter())
                .filter_map(move |it| Some(Self::GraphTool { graph, tool: it.tool, resources: it.resources.clone()? }))
        });
        let foragers = core
            .foragers
            .values()
            .filter_map(|it| Some(Self::Capacity { forager: it.no, capacity: it.capacity.clone()? }));
        tools.chain(graphs).chain(foragers).chain(core.reservations.iter().cloned().map(Self::Reservation))
    }

    /// Adds this record to the state. Returns `None` if the tool, forager or graph that it extends is missing.
    pub(super) fn load(self, core: &mut Core) -> Option<()> {
        match self {
            Self::Tool { tool, resources, usage } => {
                let tool = core.tools.get_mut(&tool)?;
                (tool.resources, tool.usage) = (resources, usage);
            }
            Self::GraphTool { graph, tool, resources } => {
                Arc::make_mut(&mut graph_mut(core, graph)?.shape).set_default_request(tool, resources)?;
            }
            Self::Capacity { forager, capacity } => forager_mut(core, forager)?.capacity = Some(capacity),
            Self::Reservation(reservation) => core.reservations.push(reservation),
        }
        Some(())
    }
}

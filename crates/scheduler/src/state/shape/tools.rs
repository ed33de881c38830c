//! The settings of a graph's tools, with what its nodes override.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use antfarm_model::{Backoff, CostClass, EffectClass, Manifest, Name, NodeNo, Resources, SHELL_TOOL, Span, ToolNo};
use serde::{Deserialize, Serialize};

use super::{Kind, Shape};

/// A tool's settings, copied at submission so that later changes to the manifest do not affect the graph.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ToolUse {
    /// The tool.
    pub tool: ToolNo,
    /// The tool's cost class.
    pub class: CostClass,
    /// The tool's effect class.
    pub effects: EffectClass,
    /// The attempt timeout, unless a node overrides it.
    pub timeout: Span,
    /// The number of retries, unless a node overrides it.
    pub retries: u32,
    /// The backoff between retries.
    pub backoff: Backoff,
    /// How long attempts may outlive their lease.
    #[serde(skip)]
    pub(crate) disconnect_grace: Option<Span>,
    /// The default request.
    #[serde(skip)]
    pub(crate) resources: Option<Arc<Resources>>,
}

impl ToolUse {
    pub(crate) fn new(tool: ToolNo, manifest: &Manifest) -> Self {
        Self {
            tool,
            class: manifest.cost_class,
            effects: manifest.effects,
            timeout: manifest.timeout,
            retries: manifest.retries,
            backoff: manifest.backoff,
            disconnect_grace: None,
            resources: None,
        }
    }
}

impl Shape {
    /// The settings of a node's tool, with the node's own classes. An approval or a sub-graph gets those of a pure tool
    /// that no forager has.
    #[inline]
    pub fn tool(&self, node: NodeNo) -> &ToolUse {
        let kind = self.kind(node);
        match kind.tool {
            Ok(tool) if !kind.run.has_classes() => &self.tools[tool as usize],
            Ok(_) | Err(_) => self.derived_tool(kind),
        }
    }

    #[inline(never)]
    fn derived_tool(&self, kind: &Kind) -> &ToolUse {
        static NONE: LazyLock<ToolUse> = LazyLock::new(|| ToolUse {
            effects: EffectClass::Pure,
            retries: 0,
            ..ToolUse::new(ToolNo(u32::MAX), &Manifest::shell())
        });
        let Ok(tool) = kind.tool else { return &NONE };
        let used = &self.tools[tool as usize];
        let (class, effects) = (kind.run.cost_class.unwrap_or(used.class), kind.run.effects.unwrap_or(used.effects));
        &self.shell_variants[class.index() * EffectClass::ALL.len() + effects as usize]
    }

    /// What each attempt of a node takes from its forager's capacity, if anything.
    #[doc(hidden)]
    #[inline]
    pub fn request(&self, node: NodeNo) -> Option<Resources> {
        #[inline(never)]
        fn combine(own: &Resources, default: Option<&Resources>) -> Option<Resources> {
            Some(own.or(default.unwrap_or(own))).filter(|request| !request.is_empty())
        }
        let kind = self.kind(node);
        let default = self.tools.get(*kind.tool.as_ref().ok()? as usize)?.resources.as_deref();
        combine(kind.resources.as_deref().or(default)?, default)
    }

    /// Whether the node runs in a worker of its own graph that must stop before other work can use its resources.
    pub(crate) fn has_worker_with_request(&self, node: NodeNo) -> bool {
        self.kind(node).run.persistent && self.request(node).is_some()
    }

    /// All settings that a node may have, also in a child that has not started.
    pub(crate) fn possible_tools(&self) -> impl Iterator<Item = &ToolUse> {
        self.tools.iter().chain(&self.shell_variants)
    }

    /// The `guarded` ones among the [possible tools](Self::possible_tools).
    pub(crate) fn guarded_tools(&self) -> impl Iterator<Item = &ToolUse> {
        self.possible_tools().filter(|used| used.effects == EffectClass::Guarded)
    }

    /// Whether a node with this tool may be irrevocable, also in a child that has not started. O(log tools).
    pub(crate) fn may_be_irrevocable(&self, tool: ToolNo) -> bool {
        self.irrevocable_tools.contains(&tool)
    }

    /// The graph's distinct tools.
    pub fn tools(&self) -> &[ToolUse] {
        &self.tools
    }

    /// Sets the disconnect graces of the graph's tools.
    pub(crate) fn set_graces(&mut self, graces: &BTreeMap<ToolNo, Span>) {
        self.tools.iter_mut().for_each(|used| used.disconnect_grace = graces.get(&used.tool).copied());
        self.derive_from_tools();
    }

    /// Sets the default request of one of the graph's tools.
    pub(crate) fn set_default_request(&mut self, tool: ToolNo, resources: Arc<Resources>) -> Option<()> {
        self.tools.iter_mut().find(|used| used.tool == tool)?.resources = Some(resources);
        self.derive_from_tools();
        Some(())
    }

    /// Must follow every change to `tools`. O(kinds + nodes with options) if the graph uses the shell tool.
    pub(super) fn derive_from_tools(&mut self) {
        let irrevocable = self.tools.iter().filter(|used| used.effects == EffectClass::Irrevocable);
        self.irrevocable_tools = irrevocable.map(|used| used.tool).collect();
        let is_shell = |name: &Name| name.as_str() == SHELL_TOOL;
        let Some(shell) = self.tool_names.iter().position(is_shell).and_then(|at| self.tools.get(at)) else { return };
        // The nodes of a sub-graph are not known yet.
        if self.has_sub_graph() || self.root.kinds.iter().any(|kind| kind.run.effects == Some(EffectClass::Irrevocable))
        {
            self.irrevocable_tools.insert(shell.tool);
        }
        if self.root.kinds.iter().any(|kind| kind.run.has_classes() || kind.tool.is_err()) {
            let variant = |class, effects| {
                let disconnect_grace = shell.disconnect_grace.filter(|_| effects == EffectClass::Guarded);
                ToolUse { class, effects, disconnect_grace, ..shell.clone() }
            };
            let all = CostClass::ALL.into_iter().flat_map(|class| EffectClass::ALL.map(|it| variant(class, it)));
            self.shell_variants = all.collect();
        }
    }
}

//! Tool names and numbers. A tool is kept while it has a manifest, a graph uses it or a forager offers it.

use std::collections::BTreeSet;
use std::sync::Arc;

use antfarm_model::{ForagerNo, Name, ToolNo};

use super::Step;
use crate::state::{ToolRecord, Work};

impl Step<'_> {
    /// Returns a tool's number, allocating one if the name is new.
    pub(super) fn tool_no(&mut self, name: &Name) -> ToolNo {
        if let Some(no) = self.state.index.tools.get(name) {
            return *no;
        }
        let core = &mut self.state.core;
        let no = core.next_tool;
        core.next_tool = ToolNo(no.0.checked_add(1).expect("there are fewer tools than log entries of a year"));
        core.tools.insert(no, ToolRecord::new(name.clone(), None));
        self.state.index.tools.insert(name.clone(), no);
        no
    }

    /// Replaces the tools that a forager offers, and drops tools that become unused.
    pub(super) fn set_tools(&mut self, forager: ForagerNo, tools: BTreeSet<ToolNo>) {
        let Some(before) = self.state.forager(forager).map(|record| Arc::clone(&record.tools)) else { return };
        for tool in tools.difference(&before) {
            *self.state.index.holders.entry(*tool).or_default() += 1;
        }
        let lost: Vec<ToolNo> = before.difference(&tools).copied().collect();
        for tool in &lost {
            self.clear_failures(forager, Work::Tool(*tool));
        }
        self.change_forager(forager, |record| record.tools = Arc::new(tools));
        for tool in lost {
            if let Some(holders) = self.state.index.holders.get_mut(&tool) {
                *holders -= 1;
                if *holders == 0 {
                    self.state.index.holders.remove(&tool);
                }
            }
            self.drop_tool_if_unused(tool);
        }
    }

    /// Removes a tool if it has no manifest, no graph uses it and no forager offers it.
    pub(super) fn drop_tool_if_unused(&mut self, tool: ToolNo) {
        let Some(record) = self.state.core.tools.get(&tool) else { return };
        let reason = record.manifest.is_some() || record.users > 0 || self.state.index.holders.contains_key(&tool);
        if !reason {
            self.state.index.tools.remove(&record.name);
            self.state.core.tools.remove(&tool);
        }
    }
}

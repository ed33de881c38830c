//! `DeleteTool`: deletes a manifest that no graph uses.

use antfarm_model::{Name, ToolLimits};

use super::Answer;
use super::step::Step;
use crate::event::Event;
use crate::outcome::{Refusal, Reply};

impl Step<'_> {
    pub(super) fn delete_tool(&mut self, name: &Name) -> Answer {
        let is_declared = |no| self.state.core.tools.get(no).is_some_and(|record| record.manifest.is_some());
        if self.state.manifest(name.as_str()).is_some() && !self.state.index.tools.get(name).is_some_and(is_declared) {
            return Ok(Reply::Done); // deleting the shell tool restores its default manifest, which it already has
        }
        let no = *self.state.index.tools.get(name).ok_or_else(|| Refusal::UnknownTool(name.clone()))?;
        let record = self.state.core.tools.get_mut(&no).filter(|record| record.manifest.is_some());
        let record = record.ok_or_else(|| Refusal::UnknownTool(name.clone()))?;
        if record.users > 0 {
            return Err(Refusal::ToolInUse(name.clone()));
        }
        record.manifest = None;
        self.state.core.leases.tool_graces.remove(&no);
        self.set_limits(no, ToolLimits::default());
        self.drop_tool_without_reason(no);
        self.tell(Event::Tool { name: name.clone() });
        Ok(Reply::Done)
    }
}

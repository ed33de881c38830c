//! `DefineTool` and `DeleteTool`: declare a tool, or withdraw a declaration that no graph uses.

use std::sync::Arc;

use antfarm_model::{EffectClass, Name, ToolLimits};

use super::{Answer, Step};
use crate::command::{Event, Refusal};
use crate::state::{Reply, Tool};

impl Step<'_> {
    pub(super) fn define_tool(&mut self, Tool { manifest, disconnect_grace, limits, resources }: &Tool) -> Reply {
        let no = self.tool_no(&manifest.name);
        let former_limits = self.set_limits(no, *limits);
        let grace = disconnect_grace.filter(|_| manifest.effects == EffectClass::Guarded);
        let resources = (!resources.is_empty()).then(|| Arc::new(resources.clone()));
        if let Some(record) = self.state.core.tools.get_mut(&no)
            && (record.manifest.as_deref(), record.disconnect_grace, former_limits, &record.resources)
                != (Some(manifest), grace, *limits, &resources)
        {
            record.resources = resources;
            (record.manifest, record.disconnect_grace) = (Some(Arc::new(manifest.clone())), grace);
            self.emit(Event::Tool { name: manifest.name.clone() });
        }
        Reply::Done
    }

    pub(super) fn delete_tool(&mut self, name: &Name) -> Answer {
        self.state.manifest(name.as_str()).ok_or_else(|| Refusal::UnknownTool(name.clone()))?;
        let known = self.state.index.tools.get(name).and_then(|no| Some((*no, self.state.core.tools.get_mut(no)?)));
        let Some((no, record)) = known.filter(|(_, record)| record.manifest.is_some()) else {
            return Ok(Reply::Done); // deleting the shell tool restores its default manifest, which it already has
        };
        if record.users > 0 {
            return Err(Refusal::ToolInUse(name.clone()));
        }
        (record.manifest, record.disconnect_grace, record.resources) = (None, None, None);
        self.set_limits(no, ToolLimits::default());
        self.drop_tool_if_unused(no);
        self.emit(Event::Tool { name: name.clone() });
        Ok(Reply::Done)
    }
}

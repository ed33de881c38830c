//! `PutTool`: declares a tool, or changes its manifest for later submissions.

use std::sync::Arc;

use antfarm_model::{EffectClass, Manifest, Span, ToolLimits};

use super::Answer;
use super::step::Step;
use crate::event::Event;
use crate::outcome::Reply;

impl Step<'_> {
    #[expect(clippy::unnecessary_wraps, reason = "every command answers alike")]
    pub(super) fn put_tool(&mut self, manifest: &Manifest, grace: Option<Span>, limits: ToolLimits) -> Answer {
        let no = self.tool_no(&manifest.name);
        let former_limits = self.set_limits(no, limits);
        let grace = grace.filter(|_| manifest.effects == EffectClass::Guarded);
        let graces = &mut self.state.core.leases.tool_graces;
        let former_grace = graces.remove(&no);
        graces.extend(grace.map(|grace| (no, grace)));
        if let Some(record) = self.state.core.tools.get_mut(&no)
            && (record.manifest.as_deref() != Some(manifest) || former_grace != grace || former_limits != limits)
        {
            record.manifest = Some(Arc::new(manifest.clone()));
            self.tell(Event::Tool { name: manifest.name.clone() });
        }
        Ok(Reply::Done)
    }
}

//! Queries about a forager's capabilities and the state of its lease.

use std::collections::BTreeSet;
use std::sync::Arc;

use antfarm_model::{Elapsed, ForagerNo, Labels, ProtocolLevel, SecretNames, Span, ToolNo};

use super::State;
use crate::levels::Capability;
use crate::state::{Absence, FileSupport, Forager, ForagerState, GraphRecord, InstanceId, Requirements};

impl State {
    /// How long an instance's attempts may outlive their forager's lease.
    pub fn disconnect_grace(&self, id: InstanceId) -> Option<Span> {
        let shape = self.graph(id.graph)?.shape();
        shape.node(id.node).and_then(|_| shape.tool(id.node).disconnect_grace)
    }

    /// The recorded protocol level of a forager: see [`Rule::ExplicitProtocolLevels`](crate::Rule::ExplicitProtocolLevels).
    #[doc(hidden)]
    pub fn protocol_level(&self, forager: ForagerNo) -> Option<ProtocolLevel> {
        self.forager_record(forager)?.protocol
    }

    /// The recorded labels of a forager, if it has any.
    pub fn forager_labels(&self, forager: ForagerNo) -> Option<&Labels> {
        self.forager_record(forager)?.labels.as_deref()
    }

    /// The recorded names of the secrets that a forager has.
    #[doc(hidden)]
    pub fn forager_secrets(&self, forager: ForagerNo) -> &SecretNames {
        static NONE: SecretNames = SecretNames::NONE;
        self.forager_record(forager).map_or(&NONE, |record| &record.secrets)
    }

    /// Whether the forager chose its current prefetch depth itself, rather than taking it from its configuration.
    pub fn prefetches_automatically(&self, forager: ForagerNo) -> bool {
        self.forager_record(forager).is_some_and(|record| record.prefetch_tools.is_some())
    }

    /// Whether a forager's prefetch, if it has any, applies to a tool.
    pub(crate) fn prefetch_covers(&self, forager: ForagerNo, tool: ToolNo) -> bool {
        let tools = self.forager_record(forager).and_then(|record| record.prefetch_tools.as_ref());
        tools.is_none_or(|tools| tools.contains(&tool))
    }

    /// Whether a forager has all of the required labels.
    #[doc(hidden)]
    pub fn meets(&self, forager: ForagerNo, requires: Option<&Arc<Labels>>) -> bool {
        requires.is_none_or(|requires| {
            let labels = self.forager_labels(forager);
            labels.is_some_and(|labels| requires.iter().all(|(name, value)| labels.get(name) == Some(value)))
        })
    }

    /// Whether a forager has all of these secrets.
    #[doc(hidden)]
    pub fn has_secrets(&self, forager: ForagerNo, secrets: &SecretNames) -> bool {
        secrets.is_empty() || secrets.is_subset(self.forager_secrets(forager))
    }

    pub(crate) fn satisfies(&self, forager: ForagerNo, Requirements { labels, files, secrets }: &Requirements) -> bool {
        self.meets(forager, labels.as_ref())
            && self.supports_files(forager, *files)
            && self.has_secrets(forager, secrets)
    }

    /// Whether an instance needs a higher protocol level than the forager has.
    pub(crate) fn is_too_old_for(&self, forager: ForagerNo, id: InstanceId) -> bool {
        let level = self.protocol_level(forager).unwrap_or(ProtocolLevel::V1);
        let lacks = |capability: Capability| !capability.is_offered_at(level);
        let has_files = |graph: &GraphRecord| graph.shape().file_support(id.node) != FileSupport::None;
        let has_options = |graph: &GraphRecord| graph.shape().options(id.node).launch.needs_protocol_level_4();
        (lacks(Capability::ItemKeys) && self.graph(id.graph).is_some_and(|graph| graph.needs_item_keys(id.node)))
            || (lacks(Capability::DisconnectGrace) && self.disconnect_grace(id).is_some())
            || (lacks(Capability::LargeArguments) && self.has_large_arguments(id))
            || (lacks(Capability::Files) && self.graph(id.graph).is_some_and(has_files))
            || (lacks(Capability::LaunchOptions) && self.graph(id.graph).is_some_and(has_options))
    }

    /// Whether the arguments of an instance exceeded [`MAX_ARGS_BYTES`](crate::GraphRecord::MAX_ARGS_BYTES) when it
    /// became ready.
    pub fn has_large_arguments(&self, id: InstanceId) -> bool {
        self.graph(id.graph).is_some_and(|graph| graph.large_arguments.get(&id.node).is_some())
    }

    /// When the forager became unresponsive, if `MarkSilent` has recorded that. A marked forager must get no lease.
    pub fn silent_since(&self, forager: ForagerNo) -> Option<Elapsed> {
        if let Absence::Silent { since } = self.absence(forager)? { Some(since) } else { None }
    }

    /// When a forager was lost, if it still has attempts within their disconnect grace.
    pub fn in_grace_since(&self, forager: ForagerNo) -> Option<Elapsed> {
        if let Absence::InGrace { lost_at } = self.absence(forager)? { Some(lost_at) } else { None }
    }

    /// Whether the leader is waiting for an unresponsive forager's lease or a disconnect grace to expire. A new leader
    /// would continue that wait. O(foragers).
    pub fn awaits_lease_end(&self) -> bool {
        self.core.foragers.values().filter_map(|record| record.absence).any(|absence| absence != Absence::Stopped)
    }

    /// Like [`Forager::state`], but distinguishes a clean stop from a loss.
    pub fn forager_state(&self, forager: &Forager) -> ForagerState {
        if self.absence(forager.no) == Some(Absence::Stopped) { ForagerState::Stopped } else { forager.state() }
    }

    fn absence(&self, forager: ForagerNo) -> Option<Absence> {
        self.forager_record(forager)?.absence
    }

    pub(crate) fn check_leases(&self) {
        for record in self.core.foragers.values() {
            let is_offered = |tools: &BTreeSet<ToolNo>| record.prefetch > 0 && tools.is_subset(&record.tools);
            assert!(record.prefetch_tools.as_deref().is_none_or(is_offered), "prefetched tools without a prefetch");
        }
        for forager in self.foragers().filter(|forager| forager.lost) {
            for (id, _) in forager.attempts() {
                let in_grace = self.in_grace_since(forager.no).and(self.disconnect_grace(id.instance));
                assert!(in_grace.is_some(), "forager {}: lost, but {id} is open without a grace", forager.name);
            }
        }
    }
}

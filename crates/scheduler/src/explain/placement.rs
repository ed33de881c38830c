//! Why a ready instance has no forager.

use antfarm_model::{CostClass, Labels, Name, ToolNo};

use super::reason::{Obstacle, Reason};
use super::{MAX_LISTED, View};
use crate::machine::State;
use crate::state::{Forager, ForagerState, InstanceId};

/// Maximum number of instances counted ahead of an instance in its queue.
const MAX_AHEAD: usize = 10_000;

impl State {
    /// The first ready instance of each subqueue of a cost class. A subqueue holds the instances that the same foragers
    /// may run. Those that a limit holds back come last. Each item costs O(log n).
    pub fn ready_fronts(&self, class: CostClass) -> impl Iterator<Item = InstanceId> {
        self.index.ready.pools(class).unthrottled_first().map(|(head, _)| head.instance)
    }

    /// The last ready instance of each subqueue of a cost class, in the order of [`State::ready_fronts`].
    pub fn ready_backs(&self, class: CostClass) -> impl Iterator<Item = InstanceId> {
        let ready = &self.index.ready;
        ready.pools(class).unthrottled_first().filter_map(move |(_, subqueue)| ready.last(class, subqueue))
    }
}

impl View<'_> {
    pub(super) fn ready(&self) -> Reason {
        let shape = self.graph.shape();
        let tool = shape.tool(self.id.node);
        let (Some(node), Some(name)) = (shape.node(self.id.node), self.state.tool_name(tool.tool)) else {
            return Reason::AboutToBeAssigned;
        };
        let now = self.now.elapsed;
        if let Some(left) = self.state.restore_wait(self.id, now).max(self.state.graph_restore_wait(self.id.graph, now))
        {
            return Reason::PreviousCluster { left };
        }
        let placement = match node.pin {
            Some(pin) => self.pinned(pin, tool.tool),
            None => self.unpinned(name),
        };
        // Report a limit as the reason only if a forager could otherwise run the instance.
        let has_forager = matches!(
            placement,
            Reason::AboutToBeAssigned
                | Reason::NoFreeSlot { .. }
                | Reason::NoFreeResources { .. }
                | Reason::InQueue { .. }
                | Reason::FairShare { .. }
                | Reason::PinNotMet { obstacle: Obstacle::Full, .. }
        );
        self.limit(name, tool.tool).filter(|_| has_forager).unwrap_or(placement)
    }

    fn limit(&self, name: &Name, tool: ToolNo) -> Option<Reason> {
        let (index, now) = (&self.state.index, self.now.elapsed);
        let open = index.parallel(self.id.graph);
        if let Some(limit) = self.graph.shape().max_parallel().filter(|limit| open >= *limit) {
            let blockers = self.state.limit_blockers(|graph, _| graph == self.id.graph);
            return Some(if blockers.is_empty() {
                Reason::GraphAtLimit { limit }
            } else {
                Reason::GraphBlocked { limit, blockers }
            });
        }
        let (limiter, usage) = (self.state.core.limiter(tool)?, index.throttle.usage(tool));
        if let Some(limit) = limiter.limits.max_concurrent.filter(|limit| usage.open >= *limit) {
            let uses_tool = |graph, node| self.state.graph(graph).is_some_and(|it| it.shape().tool(node).tool == tool);
            let (tool, blockers) = (name.clone(), self.state.limit_blockers(uses_tool));
            return Some(if blockers.is_empty() {
                Reason::ToolAtLimit { tool, limit }
            } else {
                Reason::ToolBlocked { tool, limit, blockers }
            });
        }
        let rate = limiter.limits.rate.filter(|_| limiter.due(usage.unstarted, now) == 0)?;
        Some(Reason::RateLimited { tool: name.clone(), rate, left: limiter.next_permit(usage).map(|at| at.since(now)) })
    }

    fn unpinned(&self, name: &Name) -> Reason {
        let shape = self.graph.shape();
        let tool = shape.tool(self.id.node);
        let with_tool = self.state.foragers().filter(|forager| forager.tools.contains(&tool.tool));
        let (mut lost, mut there): (Vec<&Forager>, Vec<&Forager>) = with_tool.partition(|forager| forager.lost);
        lost.retain(|forager| self.state.forager_state(forager) == ForagerState::Lost); // not those that stopped
        if there.is_empty() {
            let lost = lost.iter().take(MAX_LISTED).map(|forager| forager.name.clone()).collect();
            return Reason::NoForagerWithTool { tool: name.clone(), lost };
        }
        // If only lost foragers are suitable, the cause is their loss and not the configuration of the others.
        let request = self.state.request_of(self.id);
        let is_suitable = |forager: &&Forager| {
            self.unmet_requirement(forager).is_none()
                && self.state.has_secrets(forager.no, shape.secrets(self.id.node))
                && request.as_ref().is_none_or(|request| self.state.could_hold(forager.no, request))
        };
        lost.retain(is_suitable);
        if !lost.is_empty() && !there.iter().any(is_suitable) {
            let obstacles = lost.iter().take(MAX_LISTED).map(|it| (it.name.clone(), Obstacle::Lost)).collect();
            return Reason::NoForagerAvailable { tool: name.clone(), obstacles, count: lost.len() };
        }
        let requires = shape.requires(self.id.node);
        there.retain(|forager| self.state.meets(forager.no, requires));
        if let Some(requires) = requires.filter(|_| there.is_empty()) {
            return Reason::NoForagerWithLabels { tool: name.clone(), requires: Labels::clone(requires) };
        }
        if let Some(reason) = self.lacks_secrets(&mut there, None) {
            return reason;
        }
        let lacks_store = |forager: &&Forager| self.unmet_requirement(forager) == Some(Obstacle::LacksStore);
        if there.iter().any(lacks_store) && !there.iter().any(|forager| self.has_file_support(forager)) {
            return Reason::NoForagerWithStore { tool: name.clone(), has_store: self.state.store_marker().is_some() };
        }
        if let Some(reason) = self.too_large(&mut there) {
            return reason;
        }
        let obstacles: Vec<(&Forager, Option<Obstacle>)> =
            there.iter().map(|forager| (*forager, self.obstacle(forager, tool.tool))).collect();
        if obstacles.iter().any(|(_, obstacle)| obstacle.is_none()) {
            return Reason::AboutToBeAssigned;
        }
        if let Some(reason) = self.lacks_resources(&obstacles) {
            return reason;
        }
        let full = obstacles.iter().filter(|(_, obstacle)| *obstacle == Some(Obstacle::Full)).count();
        let others = obstacles
            .iter()
            .filter_map(|(forager, obstacle)| Some((forager.name.clone(), (*obstacle)?)))
            .filter(|(_, obstacle)| *obstacle != Obstacle::Full)
            .take(MAX_LISTED)
            .collect();
        if full == 0 {
            return Reason::NoForagerAvailable { tool: name.clone(), obstacles: others, count: there.len() };
        }
        let graphs = self.state.index.shares.as_ref().map_or(0, |shares| shares.waiting(tool.class));
        if graphs > 1 {
            let open = self.state.index.open_attempts.open_in(self.id.graph)[tool.class.index()];
            return Reason::FairShare { class: tool.class, open, others: graphs - 1 };
        }
        let before = self.state.index.ready.count_ahead(shape, self.id, &self.state.index.throttle, MAX_AHEAD);
        if before > 0 {
            Reason::InQueue { class: tool.class, before, full }
        } else {
            Reason::NoFreeSlot { tool: name.clone(), full, others }
        }
    }

    fn pinned(&self, pin: &Name, tool: ToolNo) -> Reason {
        let obstacle = match self.state.forager_named(pin.as_str()) {
            None => Some(Obstacle::Unknown),
            Some(forager) if !forager.tools.contains(&tool) => Some(Obstacle::LacksTool),
            Some(forager) => {
                if !forager.lost
                    && self.unmet_requirement(forager).is_none()
                    && let Some(reason) = self.lacks_secrets(&mut vec![forager], Some(pin))
                {
                    return reason;
                }
                let obstacle = self.obstacle(forager, tool);
                if obstacle == Some(Obstacle::Full)
                    && let Some(reason) =
                        self.too_large(&mut vec![forager]).or_else(|| self.lacks_resources(&[(forager, obstacle)]))
                {
                    return reason;
                }
                obstacle
            }
        };
        obstacle.map_or(Reason::AboutToBeAssigned, |obstacle| Reason::PinNotMet { forager: pin.clone(), obstacle })
    }

    /// Keeps the foragers that have the node's secrets, and returns the reason if there are none.
    fn lacks_secrets(&self, foragers: &mut Vec<&Forager>, pin: Option<&Name>) -> Option<Reason> {
        let secrets = self.graph.shape().secrets(self.id.node);
        let missing = secrets.missing_from(foragers.iter().map(|forager| self.state.forager_secrets(forager.no)));
        foragers.retain(|forager| self.state.has_secrets(forager.no, secrets));
        Some(Reason::NoForagerWithSecrets { pin: pin.cloned(), missing: missing? })
    }

    /// The first thing that the instance needs and the forager lacks, apart from the tool, secrets and resources.
    fn unmet_requirement(&self, forager: &Forager) -> Option<Obstacle> {
        if self.state.is_too_old_for(forager.no, self.id) {
            return Some(Obstacle::Outdated);
        }
        if !self.state.meets(forager.no, self.graph.shape().requires(self.id.node)) {
            return Some(Obstacle::LacksLabels);
        }
        (!self.has_file_support(forager)).then_some(Obstacle::LacksStore)
    }

    fn has_file_support(&self, forager: &Forager) -> bool {
        self.state.supports_files(forager.no, self.graph.shape().file_support(self.id.node))
    }

    /// Why a forager that has the tool cannot accept the instance; `None` if it can.
    fn obstacle(&self, forager: &Forager, tool: ToolNo) -> Option<Obstacle> {
        let now = self.now.elapsed;
        let standing = &forager.standing;
        match self.state.forager_state(forager) {
            ForagerState::Stopped => return Some(Obstacle::Stopped),
            ForagerState::Lost => return Some(Obstacle::Lost),
            ForagerState::Suspect => return Some(Obstacle::Suspect),
            ForagerState::Quarantined => {
                let left = standing.quarantined_until.map_or_default(|until| until.since(now));
                return Some(Obstacle::Quarantined { left, reason: standing.last_reject });
            }
            ForagerState::Draining => return Some(Obstacle::Draining),
            ForagerState::Ready => {}
        }
        if !self.liveness.is_connected(forager) {
            return Some(Obstacle::NotConnected);
        }
        if self.liveness.contacts.get(&forager.no).is_some_and(|contact| contact.draining) {
            return Some(Obstacle::Draining);
        }
        if let Some(obstacle) = self.unmet_requirement(forager) {
            return Some(obstacle);
        }
        if let Some(until) =
            standing.tool_quarantined_until(tool).max(self.state.withheld_until(forager.no, self.id, now))
        {
            return Some(Obstacle::ToolQuarantined { left: until.since(now) });
        }
        if let Some(until) = standing.backs_off(self.id.graph, self.id.node, now) {
            return Some(Obstacle::BacksOff { left: until.since(now) });
        }
        if self.instance.open.iter().any(|open| open.forager == forager.no) {
            return Some(Obstacle::HasAttempt);
        }
        let class = self.graph.shape().tool(self.id.node).class;
        (forager.free(class, &[0; 3]) == 0 || !self.fits_on(forager)).then_some(Obstacle::Full)
    }
}

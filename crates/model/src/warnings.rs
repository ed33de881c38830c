//! Warnings about a valid graph: deadlines that its own timeouts could make it miss, and other likely mistakes.

mod approvals;
mod sensors;

use crate::{Fault, GraphDefinition, NodeDefinition, Span, WallTime};
pub(crate) use approvals::ignored_rejection;

impl GraphDefinition {
    /// The maximum number of warnings reported for one graph.
    pub const MAX_WARNINGS: usize = 20;

    /// Returns a warning for each deadline that the graph would miss if every attempt used its whole timeout and none
    /// was retried, for a polling command whose retries end long before its deadline, for likely mistakes in inputs and
    /// outputs, and for a node that runs although an optional approval in its `after` is rejected.
    /// Returns at most [`Self::MAX_WARNINGS`] warnings.
    ///
    /// Assumes that a node without its own timeout takes no time, and that a node ends by its deadline. Takes time
    /// linear in nodes and dependencies.
    pub fn warnings(&self, now: WallTime) -> Vec<Fault> {
        self.deadline_warnings(now)
            .into_iter()
            .chain(self.file_warnings())
            .chain(self.approval_warnings())
            .take(Self::MAX_WARNINGS)
            .collect()
    }

    fn deadline_warnings(&self, now: WallTime) -> Vec<Fault> {
        if self.nodes.iter().all(|node| node.deadline_from(now).is_none()) {
            return Vec::new();
        }
        let latest = LatestEnds::of(&self.nodes, now);
        let warning = |(place, node): (usize, &NodeDefinition)| {
            let deadline = node.deadline_from(now)?;
            let Some(message) = latest.warning(place, node, deadline, now) else {
                return node.sensor_warning(Span(deadline.0.saturating_sub(latest.start(node, now).0)));
            };
            Some(Fault { path: format!("nodes.{}.deadline", node.id), position: None, message })
        };
        self.nodes.iter().enumerate().filter_map(warning).take(Self::MAX_WARNINGS).collect()
    }
}

impl NodeDefinition {
    fn deadline_from(&self, submitted_at: WallTime) -> Option<WallTime> {
        self.relative_deadline.map(|span| submitted_at.plus(span)).or(self.deadline)
    }
}

/// The worst-case end time of each node.
struct LatestEnds(Vec<Option<WallTime>>);

impl LatestEnds {
    /// Computes the end times by depth-first search with an explicit stack.
    fn of(nodes: &[NodeDefinition], now: WallTime) -> Self {
        let mut latest = Self(vec![None; nodes.len()]);
        let mut entered = vec![false; nodes.len()];
        let mut path = Vec::new();
        for root in 0..nodes.len() {
            let mut next = (!std::mem::replace(&mut entered[root], true)).then_some(root);
            loop {
                if let Some(place) = next.take() {
                    path.push((place, nodes[place].predecessors()));
                }
                let Some((place, rest)) = path.last_mut() else { break };
                let place = *place;
                if let Some(dependency) = rest.next() {
                    next = (!std::mem::replace(&mut entered[dependency], true)).then_some(dependency);
                } else {
                    path.pop();
                    let node = &nodes[place];
                    let end = latest.start(node, now).plus(node.timeout.unwrap_or_default());
                    latest.0[place] = Some(node.deadline_from(now).map_or(end, |deadline| end.min(deadline.max(now))));
                }
            }
        }
        latest
    }

    /// The worst-case start time of a node: after its dependencies and its `not_before`.
    fn start(&self, node: &NodeDefinition, now: WallTime) -> WallTime {
        let ended = node.predecessors().filter_map(|dependency| self.0[dependency]);
        ended.chain(node.relative_not_before.map(|span| now.plus(span)).or(node.not_before)).fold(now, WallTime::max)
    }

    fn warning(&self, place: usize, node: &NodeDefinition, deadline: WallTime, now: WallTime) -> Option<String> {
        assert!(self.0[place].is_some(), "every node was reached");
        if deadline <= now {
            return Some(format!("{deadline} has passed: the node expires at once, and never runs"));
        }
        let (start, own) = (self.start(node, now), node.timeout.unwrap_or_default());
        let end = start.plus(own);
        (end > deadline).then(|| {
            let before = Span(start.0 - now.0);
            format!(
                "by its declared timeouts the graph may miss it by {}: the node's dependencies may take {before} from \
                 now and the node itself {own}, even without retries; shorten timeouts, or allow more time",
                Span(end.0 - deadline.0)
            )
        })
    }
}

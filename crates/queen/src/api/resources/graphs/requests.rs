//! Warns about nodes that need a shell, the store, a pin, labels, secrets or resources that no forager has.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use antfarm_model::document::{Listed, did_you_mean};
use antfarm_model::{
    Fault, ForagerNo, GraphDefinition, Labels, Name, NodeDefinition, Resources, SHELL_TOOL, SecretNames,
};
use antfarm_scheduler::{Capability, Forager, ForagerState, Rule, Shortage, State};

use crate::store::{Reports, StoreHandle};

/// The most groups that are checked, apart from the first with a shell command and the first with outputs.
const MAX_GROUPS: usize = 256;
/// The most requests of one group that are checked.
const MAX_REQUESTS: usize = 16;
/// The most warnings of each kind.
const MAX_WARNINGS: usize = 16;

/// What nodes need from a forager, apart from resources.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Group {
    tool: Name,
    pin: Option<Name>,
    requires: Option<Arc<Labels>>,
    secrets: SecretNames,
    has_inputs: bool,
    has_outputs: bool,
}

impl Group {
    fn of(node: &NodeDefinition) -> Self {
        let (has_inputs, has_outputs) = files_of(node);
        Self {
            tool: node.tool.clone(),
            pin: node.pin.clone(),
            requires: node.requires.clone(),
            secrets: node.secrets().clone(),
            has_inputs,
            has_outputs,
        }
    }

    fn runs_shell(&self) -> bool {
        self.tool.as_str() == SHELL_TOOL
    }

    fn uses_store(&self) -> bool {
        self.has_inputs || self.has_outputs
    }

    fn has_tool(&self, state: &State, forager: &Forager) -> bool {
        forager.tools.iter().any(|no| state.tool_name(*no) == Some(&self.tool))
    }

    fn matches_pin_and_tool(&self, state: &State, forager: &Forager) -> bool {
        self.pin.as_ref().is_none_or(|pin| *pin == forager.name) && self.has_tool(state, forager)
    }

    /// Whether the labels, the tool and the pin select the forager.
    fn selects(&self, state: &State, forager: &Forager) -> bool {
        self.matches_pin_and_tool(state, forager) && state.meets(forager.no, self.requires.as_ref())
    }
}

/// Whether a node has inputs, and whether it has outputs.
fn files_of(node: &NodeDefinition) -> (bool, bool) {
    let files = node.files.as_deref();
    (
        !node.datasets().is_empty() || files.is_some_and(|it| !it.inputs.is_empty()),
        node.keeps_files() || files.is_some_and(|it| !it.outputs.is_empty()),
    )
}

/// What the nodes of a graph need from foragers.
#[derive(Default)]
pub(crate) struct Requests {
    /// The largest `resources` in each group, with the path of a node that has them.
    groups: BTreeMap<Group, Vec<(Resources, String)>>,
    runs_shell: bool,
    has_outputs: bool,
}

impl Requests {
    pub(crate) fn of(graph: &GraphDefinition) -> Self {
        let mut requests = Self::default();
        let alike = graph.nodes.chunk_by(|a, b| {
            (&a.tool, &a.pin, &a.requires, &a.options) == (&b.tool, &b.pin, &b.requires, &b.options)
                && files_of(a) == files_of(b)
        });
        for node in alike.filter_map(<[_]>::first) {
            let own = node.options.as_ref().and_then(|options| options.resources.as_deref()).cloned();
            requests.add(Group::of(node), own, || format!("nodes.{}", node.id));
            let Some(sub_graph) = node.sub_graph() else { continue };
            sub_graph.for_each_node(|inner| {
                let Some(tool) = inner.tool() else { return };
                let path = || format!("nodes.{}.graph.{}", node.id, inner.path(Listed::ById));
                let (pin, requires, secrets) = (inner.pin(), inner.requires().map(Arc::new), inner.secrets());
                let (has_inputs, has_outputs) = (inner.has_inputs(), inner.has_outputs() || inner.keeps_files());
                requests.add(Group { tool, pin, requires, secrets, has_inputs, has_outputs }, inner.resources(), path);
            });
        }
        requests
    }

    fn add(&mut self, group: Group, own: Option<Resources>, path: impl FnOnce() -> String) {
        let is_first = (group.runs_shell() && !self.runs_shell) || (group.has_outputs && !self.has_outputs);
        if !is_first && self.groups.len() >= MAX_GROUPS && !self.groups.contains_key(&group) {
            return;
        }
        self.runs_shell |= group.runs_shell();
        self.has_outputs |= group.has_outputs;
        // A missing amount comes from the manifest, so only requests with the same keys can be compared.
        let covers = |large: &Resources, small: &Resources| {
            small.fits(large) && large.amounts().map(|(key, _)| key).eq(small.amounts().map(|(key, _)| key))
        };
        let (largest, own) = (self.groups.entry(group).or_default(), own.unwrap_or_default());
        if !largest.iter().any(|(known, _)| covers(known, &own)) {
            largest.retain(|(known, _)| !covers(&own, known));
            largest.extend((largest.len() < MAX_REQUESTS).then(|| (own, path())));
        }
    }

    pub(crate) fn warnings(&self, state: &State, store: &StoreHandle) -> Vec<Fault> {
        let mut with_store = BTreeSet::new();
        if self.groups.keys().any(Group::uses_store) {
            with_store.extend(state.foragers().filter(|it| may_have_store(state, store, it)).map(|it| it.no));
        }
        self.warnings_with(state, &with_store)
    }

    fn warnings_with(&self, state: &State, with_store: &BTreeSet<ForagerNo>) -> Vec<Fault> {
        let all = self.groups.iter().flat_map(|(group, largest)| {
            largest.iter().map(move |(own, path)| Node {
                group,
                request: own.or(state.tool_resources(group.tool.as_str()).unwrap_or(own)),
                path,
            })
        });
        let may_run = |node: &Node<'_>, forager: &Forager| {
            node.can_run_on(state, with_store, forager)
                || (is_joining(state, forager) && node.group.matches_pin_and_tool(state, forager))
        };
        let waiting = all.filter(|node| node.has_requirements() && !live(state).any(|it| may_run(node, it)));
        // If a lost forager's configuration matches a node, the configuration of the others is not the cause.
        let (mut lost, mut unmatched) = (BTreeMap::new(), Vec::new());
        for node in waiting {
            let mut candidates = state.foragers().filter(|it| state.forager_state(it) == ForagerState::Lost);
            match candidates.find(|it| node.can_run_on(state, with_store, it)) {
                Some(forager) => _ = lost.entry(&forager.name).or_insert(node.path),
                None => unmatched.push(node),
            }
        }
        let lost = lost.into_iter().take(MAX_WARNINGS).map(|(name, path)| {
            let message = format!(
                "the matching forager is lost, so the node waits; start {name}, or repair its connection to the queens"
            );
            Fault { path: path.to_owned(), position: None, message }
        });
        lost.chain(missing_store(state, with_store, &unmatched))
            .chain(missing_shell(state, &unmatched))
            .chain(unknown_pins(state, &unmatched))
            .chain(missing_labels(state, &unmatched))
            .chain(missing_secrets(state, &unmatched))
            .chain(unmatched.iter().filter_map(|node| shortage(state, node)).take(MAX_WARNINGS))
            .collect()
    }
}

/// A node that represents one of the largest requests of its group.
struct Node<'a> {
    group: &'a Group,
    /// Its `resources`, completed from the tool's manifest.
    request: Resources,
    path: &'a str,
}

impl Node<'_> {
    fn has_requirements(&self) -> bool {
        let Group { pin, requires, .. } = self.group;
        let is_restricted = pin.is_some() || requires.is_some() || !self.request.is_empty();
        is_restricted || self.group.runs_shell() || self.group.uses_store()
    }

    fn fits_on(&self, state: &State, forager: &Forager) -> bool {
        self.request.is_empty() || state.could_hold(forager.no, &self.request)
    }

    fn can_run_on(&self, state: &State, with_store: &BTreeSet<ForagerNo>, forager: &Forager) -> bool {
        self.fits_on(state, forager)
            && (!self.group.uses_store() || with_store.contains(&forager.no))
            && state.has_secrets(forager.no, &self.group.secrets)
            && self.group.selects(state, forager)
    }

    fn warning(&self, field: &str, message: impl Into<String>) -> Fault {
        Fault { path: format!("{}.{field}", self.path), position: None, message: message.into() }
    }
}

/// The foragers that are neither lost nor stopped.
fn live(state: &State) -> impl Iterator<Item = &Forager> {
    state.foragers().filter(|forager| !forager.lost)
}

/// Whether the forager's labels, capacity and secrets are still unknown. They are committed after its registration,
/// together with its protocol level.
fn is_joining(state: &State, forager: &Forager) -> bool {
    state.follows(Rule::ExplicitProtocolLevels) && state.protocol_level(forager.no).is_none()
}

/// Whether the forager has found the cluster's store, or is still checking for it.
fn may_have_store(state: &State, store: &StoreHandle, forager: &Forager) -> bool {
    let marker = state.store_marker();
    if marker.is_some() && state.forager_store(forager.no) == marker {
        return true;
    }
    let can_check = state.protocol_level(forager.no).is_none_or(|level| Capability::Files.is_offered_at(level));
    let has_failed = |reports: &Reports| match marker {
        Some(_) => reports.has_failed_check(forager.no),
        None => reports.write_error.is_some(), // foragers wait for the leader to write the marker
    };
    !forager.lost && can_check && !store.with_reports(has_failed)
}

fn missing_store(state: &State, with_store: &BTreeSet<ForagerNo>, nodes: &[Node<'_>]) -> Option<Fault> {
    let node = nodes.iter().find(|node| node.group.has_outputs)?;
    let message = "no forager has the cluster's store, so the node waits; set store.url on a forager, and check \
                   `antfarm store status`";
    (!live(state).any(|it| with_store.contains(&it.no))).then(|| node.warning("outputs", message))
}

fn missing_shell(state: &State, nodes: &[Node<'_>]) -> Option<Fault> {
    let node = nodes.iter().find(|node| node.group.runs_shell())?;
    let message = "no forager allows shell commands, so the node waits; set `allow_shell = true` on a forager, or use \
                   `antfarm dev --allow-shell`";
    (!live(state).any(|it| node.group.has_tool(state, it))).then(|| node.warning("run", message))
}

/// One warning for each name.
fn unknown_pins(state: &State, nodes: &[Node<'_>]) -> impl Iterator<Item = Fault> {
    let mut reported = BTreeSet::new();
    let warning = move |node: &Node<'_>| {
        let pin = node.group.pin.as_ref().filter(|pin| state.forager_named(pin.as_str()).is_none())?;
        reported.insert(pin.clone()).then(|| {
            let suggestion = did_you_mean(pin.as_str(), state.foragers().map(|it| it.name.as_str()));
            node.warning("pin", format!("no forager is named {pin}, so the node waits{suggestion}"))
        })
    };
    nodes.iter().filter_map(warning).take(MAX_WARNINGS)
}

/// One warning for each set of labels.
fn missing_labels(state: &State, nodes: &[Node<'_>]) -> impl Iterator<Item = Fault> {
    let message = "no forager has these labels and the node's tool, so the node waits; `antfarm forager list` shows \
                   their labels";
    let mut reported = BTreeSet::new();
    let unmet = nodes.iter().filter(move |Node { group, .. }| {
        let Some(labels) = &group.requires else { return false };
        !live(state).any(|it| state.meets(it.no, Some(labels)) && group.has_tool(state, it)) && reported.insert(labels)
    });
    unmet.take(MAX_WARNINGS).map(move |node| node.warning("requires", message))
}

/// One warning for each set of missing secrets.
fn missing_secrets(state: &State, nodes: &[Node<'_>]) -> impl Iterator<Item = Fault> {
    let mut reported = BTreeSet::new();
    let warning = move |node: &Node<'_>| {
        // If no forager is selected, a secret that some forager has is not the cause.
        let selects_any = live(state).any(|it| node.group.selects(state, it));
        let foragers = live(state).filter(|it| !selects_any || node.group.selects(state, it));
        let missing = node.group.secrets.missing_from(foragers.map(|it| state.forager_secrets(it.no)))?;
        let message = format!("no forager that could run it has {missing}, so the node waits; {}", missing.remedy());
        reported.insert(missing).then(|| node.warning("secrets", message))
    };
    nodes.iter().filter(|node| !node.group.secrets.is_empty()).filter_map(warning).take(MAX_WARNINGS)
}

fn shortage(state: &State, node: &Node<'_>) -> Option<Fault> {
    let selected = || live(state).filter(|it| node.group.selects(state, it));
    let has_secrets = |forager: &Forager| state.has_secrets(forager.no, &node.group.secrets);
    let some_have_them = selected().any(has_secrets);
    let selected = || selected().filter(|it| !some_have_them || has_secrets(it));
    if node.request.is_empty() || selected().any(|it| node.fits_on(state, it)) {
        return None;
    }
    let capacities = selected().filter_map(|it| Some((&it.name, state.forager_capacity(it.no)?.resources.clone())));
    let (shortage, suggestion) = (Shortage::among(node.request.clone(), capacities), suggestion(state, &node.request));
    Some(node.warning("resources", format!("no forager is large enough, so the node waits: {shortage}{suggestion}")))
}

/// Suggests a name for the first named resource that no forager has.
fn suggestion(state: &State, request: &Resources) -> String {
    let capacities = state.foragers().filter_map(|forager| state.forager_capacity(forager.no));
    let known: BTreeSet<&str> = capacities.flat_map(|it| it.resources.named.keys()).map(Name::as_str).collect();
    let unknown = request.named.keys().find(|name| !known.contains(name.as_str()));
    unknown.map_or_default(|name| did_you_mean(name.as_str(), known))
}

#[cfg(test)]
mod tests {
    use antfarm_model::document::{ReadOptions, read_graph};
    use antfarm_model::{Elapsed, FeatureLevel, Limits, LogIndex, ProtocolLevel, WallTime};
    use antfarm_scheduler::{Command, Entry, LeaseCommand, Position, Registration};

    use super::*;

    fn apply(state: &mut State, command: Command) {
        let position = Position { index: LogIndex(state.applied().index.0 + 1), term: 1 };
        let entry = Entry { epoch: state.epoch(1), wall: WallTime(1), elapsed: Elapsed(0), commands: vec![command] };
        state.apply(position, &entry).answers.remove(0).expect("the command is valid");
    }

    #[test]
    fn a_forager_is_not_said_to_lack_labels_resources_or_secrets_before_they_are_committed() {
        let graph = "{id: g, nodes: {a: {run: x, requires: {gpu: t4}}, b: {run: x, resources: {seats: 1}},
            c: {run: x, secrets: [A]}, d: {run: x, pin: elsewhere}}}";
        let graph = read_graph(graph.as_bytes(), &Limits::default(), &ReadOptions::default()).expect("it is valid");
        let warned_paths = |state: &State| -> Vec<String> {
            Requests::of(&graph).warnings_with(state, &BTreeSet::new()).into_iter().map(|it| it.path).collect()
        };
        let mut state = State::new(0);
        apply(&mut state, Command::RaiseFeatureLevel { level: FeatureLevel::LATEST });
        let registration = Registration {
            name: Name::new("f").expect("a name"),
            process: None,
            former: None,
            rebooted: false,
            slots: 1,
            class_slots: Default::default(),
            prefetch: 0,
            tools: vec![Name::new(SHELL_TOOL).expect("a name")],
            known: Vec::new(),
            poison_limit: 1,
        };
        apply(&mut state, Command::Register(registration));
        assert_eq!(warned_paths(&state), ["nodes.d.pin"]);

        let &Forager { no, incarnation, .. } = state.forager_named("f").expect("it is registered");
        apply(&mut state, Command::Lease(LeaseCommand::set_protocol_level(no, incarnation, ProtocolLevel::LATEST)));
        assert_eq!(warned_paths(&state), ["nodes.d.pin", "nodes.a.requires", "nodes.c.secrets", "nodes.b.resources"]);
    }
}

//! Embeds the product's state machine in the model, and caches each distinct state and transition.
//!
//! States that differ only in log indexes are merged. This is sound because the distance between two fences or
//! incarnations never matters, only whether they are equal. The state space is thus finite although the log is not.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use antfarm_model::{
    CostClass, EffectClass, Elapsed, FeatureLevel, Fence, Incarnation, Limits, LogIndex, Manifest, Name, Span,
    WallTime, document,
};
use antfarm_scheduler::{
    AttemptId, Command, Entry, Forager, GraphSource, Instance, LeaseCommand, LoadError, OpenAttempt, Position, Reply,
    State, Tool,
};

use super::model_command::{INSTANCE, ModelCommand, TOOL, forager_no, registration};
use super::scope::Scope;
use super::view::View;
use super::world::{ATTEMPTS, FORAGERS};

/// The index of a state in the cache.
pub(super) type StateNo = u32;

/// The first placeholder fence or incarnation. It is above all real values, so that a placeholder never matches one.
const UNKNOWN: u64 = 1 << 40;

/// A scheduler state, with the mapping from the model's small ids to the state's fences and incarnations.
#[derive(Debug)]
pub(super) struct CachedState {
    pub(super) state: State,
    pub(super) view: View,
    fences: [Option<Fence>; ATTEMPTS],
    incarnations: [Vec<Incarnation>; FORAGERS],
}

/// The cache of all states and transitions seen so far.
#[derive(Debug)]
pub(super) struct StateCache(Mutex<CacheContents>);

#[derive(Debug, Default)]
struct CacheContents {
    states: Vec<Arc<CachedState>>,
    numbers: BTreeMap<String, StateNo>,
    steps: BTreeMap<(StateNo, u64, Vec<ModelCommand>), StateNo>,
}

impl StateCache {
    /// Creates the cache and the initial state: both foragers are registered in term 1, and one node whose tool has
    /// this effect class is ready.
    pub(super) fn new(effects: EffectClass, scope: Scope) -> (Self, StateNo) {
        let mut state = State::new(0);
        let manifest = Manifest { effects, ..Manifest::new(name(TOOL), CostClass::Cpu) };
        let text = format!("{{id: g, nodes: {{n: {{tool: {TOOL}}}}}}}");
        let graph = document::graph(text.as_bytes(), &Limits::default()).expect("the graph is good");
        let source = GraphSource::Inline(GraphSource::encode(&graph).into());
        let mut incarnations = <[Vec<Incarnation>; FORAGERS]>::default();
        for (forager, own) in incarnations.iter_mut().enumerate() {
            let answers = apply(&mut state, 1, vec![Command::Register(registration(forager, 0))]);
            own.extend(answers.iter().filter_map(registered));
        }
        if scope.marks || scope.grace > 0 {
            apply(&mut state, 1, vec![Command::RaiseFeatureLevel { level: FeatureLevel::V2 }]);
        }
        let disconnect_grace = (scope.grace > 0).then(|| Span(scope.grace.into()));
        let put = Command::define_tool(Tool { disconnect_grace, ..manifest.into() });
        apply(&mut state, 1, vec![put]);
        apply(&mut state, 1, vec![Command::Submit(source)]);
        let mut known = CacheContents::default();
        let first = known.number(CachedState::new(state, [None; ATTEMPTS], incarnations));
        (Self(Mutex::new(known)), first)
    }

    /// The number of distinct states.
    pub(super) fn len(&self) -> usize {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).states.len()
    }

    pub(super) fn get(&self, number: StateNo) -> Arc<CachedState> {
        Arc::clone(&self.0.lock().unwrap_or_else(PoisonError::into_inner).states[number as usize])
    }

    /// Applies an entry of the given term to a state, and returns the resulting state's number.
    pub(super) fn apply(&self, number: StateNo, term: u64, model_commands: &[ModelCommand]) -> StateNo {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let step = (number, term, model_commands.to_vec());
        if let Some(after) = known.steps.get(&step) {
            return *after;
        }
        let after = known.states[number as usize].after(term, model_commands);
        let after = known.number(after);
        known.steps.insert(step, after);
        after
    }
}

impl CacheContents {
    fn number(&mut self, cached: CachedState) -> StateNo {
        let next = StateNo::try_from(self.states.len()).expect("there are few");
        let number = *self.numbers.entry(cached.dedup_key()).or_insert(next);
        if number == next {
            self.states.push(Arc::new(cached));
        }
        number
    }
}

impl CachedState {
    fn new(mut state: State, fences: [Option<Fence>; ATTEMPTS], incarnations: [Vec<Incarnation>; FORAGERS]) -> Self {
        // Every forager gets feature level 2 as soon as it registers, if the cluster is at that level.
        let set_level = |&Forager { no: forager, incarnation, .. }| {
            Command::Lease(LeaseCommand::SetLevel { forager, incarnation, level: FeatureLevel::V2 })
        };
        let (term, commands) = (state.applied().term, state.foragers().map(set_level).collect());
        apply(&mut state, term, commands);
        let view = View::of(&state, &fences, &incarnations);
        Self { state, view, fences, incarnations }
    }

    /// The fence of an attempt, or a placeholder if the attempt was never assigned in this state.
    pub(super) fn fence(&self, attempt: usize) -> Fence {
        self.fences[attempt].unwrap_or(Fence(UNKNOWN + attempt as u64))
    }

    /// A forager's n-th incarnation, or a placeholder if this state has no such incarnation.
    pub(super) fn incarnation(&self, forager: usize, number: u8) -> Incarnation {
        let known = self.incarnations[forager].get(usize::from(number)).copied();
        known.unwrap_or(Incarnation(UNKNOWN + u64::from(number)))
    }

    pub(super) fn forager(&self, forager: usize) -> &Forager {
        self.state.forager(forager_no(forager)).expect("no forager is ever forgotten here")
    }

    fn after(&self, term: u64, model_commands: &[ModelCommand]) -> Self {
        let records: Vec<_> = self.state.snapshot().records().map(Ok::<_, LoadError>).collect();
        let mut state = State::load(records).expect("a snapshot loads");
        let (mut fences, mut incarnations) = (self.fences, self.incarnations.clone());
        let answers =
            apply(&mut state, term, model_commands.iter().map(|model_command| model_command.command(self)).collect());
        for (model_command, answer) in model_commands.iter().zip(&answers) {
            if let (ModelCommand::Assign { attempt, .. }, Ok(_)) = (model_command, answer) {
                fences[*attempt] = Some(state.fence(state.applied().index));
            }
            if let (ModelCommand::Register { forager, .. }, Some(new)) = (model_command, registered(answer)) {
                let own = &mut incarnations[*forager];
                own.extend(Some(new).filter(|new| !own.contains(new)));
            }
        }
        Self::new(state, fences, incarnations)
    }

    /// The deduplication key: the state of the foragers and the instance, with log indexes replaced by small ids.
    fn dedup_key(&self) -> String {
        let fence = |fence: Fence| {
            let name = self.fences.iter().position(|known| *known == Some(fence));
            Fence(name.expect("every fence has a name") as u64)
        };
        let foragers: Vec<Forager> = (0..FORAGERS).map(|number| self.named_forager(number, fence)).collect();
        let (graph, instance) = self.state.instance(INSTANCE).expect("it is never removed here");
        let mut named: Instance = instance.clone();
        let history = named.history_mut();
        history.open = instance.open.iter().map(|open| OpenAttempt { fence: fence(open.fence), ..*open }).collect();
        history.closed.iter_mut().for_each(|closed| closed.fence = fence(closed.fence));
        let term = self.state.applied().term;
        let waits: Vec<_> =
            foragers.iter().map(|own| (self.state.silent_since(own.no), self.state.in_grace_since(own.no))).collect();
        format!("{term} {waits:?} {foragers:?} {named:?} {:?} {}", graph.phase, graph.finished_at.is_some())
    }

    fn named_forager(&self, number: usize, fence: impl Fn(Fence) -> Fence) -> Forager {
        let incarnation = |incarnation: Incarnation| {
            let name = self.incarnations[number].iter().position(|known| *known == incarnation);
            Incarnation(name.expect("every incarnation has a name") as u64)
        };
        let mut named = self.forager(number).clone();
        named.incarnation = incarnation(named.incarnation);
        for open in &mut named.open {
            let attempts = std::mem::take(open).into_iter().map(|(id, mut attempt)| {
                attempt.incarnation = incarnation(attempt.incarnation);
                (AttemptId { fence: fence(id.fence), ..id }, attempt)
            });
            *open = attempts.collect();
        }
        named
    }
}

type Answer = Result<Reply, antfarm_scheduler::Refusal>;

/// Applies commands at time zero, because deadlines, backoff and timeouts are not modeled.
fn apply(state: &mut State, term: u64, commands: Vec<Command>) -> Vec<Answer> {
    let position = Position { index: LogIndex(state.applied().index.0 + 1), term };
    let entry = Entry { epoch: state.epoch(term), wall: WallTime(0), elapsed: Elapsed(0), commands };
    state.apply(position, &entry).answers
}

fn registered(answer: &Answer) -> Option<Incarnation> {
    if let Ok(Reply::Registered { incarnation, .. }) = answer { Some(*incarnation) } else { None }
}

pub(super) fn name(text: &str) -> Name {
    Name::new(text).expect("the model uses good names")
}

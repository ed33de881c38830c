//! The simulated cluster: replicas, leaders, foragers and messages in flight. Each step runs one random action.

mod operator;

use std::collections::BTreeMap;
use std::time::Duration;

use antfarm_model::{
    CostClass, EffectClass, Epoch, FeatureLevel, ForagerNo, GraphNo, Incarnation, Manifest, Name, SHELL_TOOL,
};
use antfarm_scheduler::{AttemptOutcome, Command, LeaseCommand, LoadError, Registration, Reply, Rule, State};

use super::applied::Applied;
use super::forager::{Forager, Rules, ToForager};
use super::leader::Leader;
use super::log::Log;
use super::{Summary, limits, secrets};
use crate::checkers::{Fact, Violation, check_concurrency, check_facts, check_replicas};
use crate::random::Random;

const REPLICAS: usize = 3;
const NAMES: usize = 3;
const SLOTS: u32 = 2;

/// The number of processes that compete for each forager name, each with its own data directory.
const PROCESSES_PER_NAME: usize = 2;

/// The maximum number of messages in flight. Above it, random messages are dropped.
const MAX_MESSAGES: usize = 64;

const TOOLS: [(&str, EffectClass); 3] =
    [("pure", EffectClass::Pure), ("write", EffectClass::Guarded), ("pay", EffectClass::Irrevocable)];

/// A message in flight. As in a real session, it can reach only the forager incarnation that it was sent to.
struct Message {
    incarnation: Incarnation,
    term: u64,
    epoch: Epoch,
    body: ToForager,
}

#[expect(clippy::struct_excessive_bools, reason = "the seed switches each feature on by itself")]
pub(super) struct World {
    rules: Rules,
    random: Random,
    now: u64,
    log: Log,
    replicas: Vec<State>,
    leaders: Vec<Leader>,
    foragers: Vec<Forager>,
    messages: Vec<Message>,
    submitted: u64,
    /// Whether this run submits workflows and retries graphs, which needs feature level 2.
    has_workflows: bool,
    /// Whether this run also revises its workflows, which needs feature level 4.
    has_revisions: bool,
    /// Whether this run has limits, labels and changing policies.
    has_limits: bool,
    /// Whether nodes use secrets, which needs feature level 4.
    has_secrets: bool,
    /// Whether memory is short from time to time.
    lacks_memory: bool,
    /// The `max_parallel` of each submitted graph that sets it, including removed graphs.
    max_parallel: BTreeMap<GraphNo, u32>,
    facts: Vec<Fact>,
    applied: Applied,
    summary: Summary,
}

impl World {
    /// Builds the initial cluster for a seed. Its foragers and leaders follow `rules`.
    pub(super) fn new(seed: u64, rules: Rules) -> Self {
        let mut world = Self {
            rules,
            random: Random::new(seed),
            now: 1,
            log: Log::default(),
            replicas: (0..REPLICAS).map(|_| State::new(0)).collect(),
            leaders: Vec::new(),
            foragers: (0..NAMES * PROCESSES_PER_NAME)
                .map(|which| Forager { rules, name: which % NAMES, ..Forager::default() })
                .collect(),
            messages: Vec::new(),
            submitted: 0,
            has_workflows: seed % 8 >= 6,
            has_revisions: seed % 16 >= 14,
            has_limits: matches!(seed % 16, 2 | 3),
            has_secrets: seed % 16 == 4,
            lacks_memory: seed % 32 == 23,
            max_parallel: BTreeMap::new(),
            facts: Vec::new(),
            applied: Applied::default(),
            summary: Summary::default(),
        };
        for which in 0..world.foragers.len() {
            world.foragers[which].process = world.random.next();
        }
        world.elect();
        let manifests = TOOLS.map(|(tool, effects)| Manifest { effects, ..Manifest::new(name(tool), CostClass::Cpu) });
        let mut commands = manifests.map(Command::define_tool).to_vec();
        let level = if (seed / 16).is_multiple_of(3) { FeatureLevel::V2 } else { FeatureLevel::LATEST };
        if world.has_limits {
            // Make the tool with the concurrency limit irrevocable only at feature level 3. Below that level, a lost
            // forager's programs do not count toward the limit.
            let effects = if seed / 16 % 3 == 1 { EffectClass::Irrevocable } else { EffectClass::Guarded };
            // Define the limit in the same entry as the tool, so that an election cannot keep one and lose the other.
            commands.extend([Command::RaiseFeatureLevel { level }, limits::cap(effects)]);
        }
        world.propose(0, &commands);
        if seed % 8 == 6 || world.has_secrets {
            world.propose(0, &[Command::RaiseFeatureLevel { level }]);
        }
        if seed % 4 == 3 {
            let units = 1 << (seed / 4 % 7);
            world.propose(0, &[Command::RaiseFeatureLevel { level }, Command::SetWorkBudget { units }]);
        }
        world
    }

    pub(super) fn step(&mut self) {
        self.now += self.random.below(60);
        match self.random.below(1_000) {
            0..6 => self.elect(),
            6..16 => self.now += self.random.below(6_000),
            16..36 => self.submit(),
            36..40 => self.cancel(),
            40..44 => self.remove(),
            44..56 => self.register(),
            969 if self.has_workflows || self.has_limits => self.upgrade(),
            990.. if self.has_secrets => self.upgrade(),
            970..990 if self.has_limits => self.decide(),
            975..990 if self.has_revisions => self.revise(),
            990.. if self.has_workflows => self.retry(),
            990.. if self.has_limits => {
                let command = limits::change(&mut self.random);
                self.propose_anywhere(&[command]);
            }
            56..76 => self.cut_off(),
            76..82 => self.restart_forager(),
            82..92 => self.restart_replica(),
            92..300 => self.lead(),
            300..520 => self.replicate(),
            520..700 => self.deliver(),
            700..730 => self.work(),
            _ => self.report(),
        }
        self.kill_unleased();
    }

    /// Applies all committed entries on every replica, then checks the properties.
    pub(super) fn check(&mut self) -> Result<(), Violation> {
        for replica in 0..REPLICAS {
            while self.apply_one(replica) {}
        }
        check_facts(&self.facts)?;
        if self.has_limits {
            check_concurrency(&self.facts, &self.max_parallel)?;
        }
        if self.has_secrets {
            self.summary.assigned_with_secrets = self.applied.check_secrets()?;
        }
        self.applied.check()?;
        check_replicas(&self.replicas)
    }

    #[cfg(test)]
    pub(super) fn facts(&self) -> &[Fact] {
        &self.facts
    }

    pub(super) fn into_summary(mut self) -> Summary {
        self.summary.simulated = Duration::from_millis(self.now);
        self.summary.entries = self.log.committed();
        self.summary.retries = self.applied.retries().count() as u64;
        self.summary.revisions = self.applied.revisions();
        let finished =
            |state: &State| state.graphs_from(GraphNo(0)).filter(|graph| graph.finished_at.is_some()).count();
        self.summary.graphs_finished = self.replicas.iter().map(finished).max().unwrap_or(0) as u64;
        self.summary
    }

    /// Elects a leader, whose replica applies all committed entries. Former leaders do not notice at first.
    fn elect(&mut self) {
        let term = self.log.elect(&mut self.random);
        let replica = usize::try_from(self.random.below(REPLICAS as u64)).unwrap_or(0);
        self.leaders.retain(|leader| leader.replica != replica);
        self.leaders.push(Leader::new(term, replica, self.now));
        while self.apply_one(replica) {}
        self.summary.elections += 1;
    }

    fn propose_anywhere(&mut self, commands: &[Command]) {
        if let Some(leader) = self.random.pick(self.leaders.len()) {
            self.propose(leader, commands);
        }
    }

    fn propose(&mut self, leader: usize, commands: &[Command]) {
        let leader = &mut self.leaders[leader];
        let state = &self.replicas[leader.replica];
        let Some(index) = self.log.next(leader.term) else {
            self.summary.refused_appends += 1;
            return;
        };
        let mut commands = commands.to_vec();
        leader.mark_in_flight(state, index, &commands);
        commands.extend(leader.assign_speculatively(state, self.now, index, &commands));
        if self.lacks_memory {
            commands.extend(leader.limit_memory(state, self.now));
        }
        self.log.append(leader.term, leader.entry(state, self.now, commands));
    }

    /// Registers a random forager, with or without the journal of its former incarnation.
    fn register(&mut self) {
        let Some(which) = self.random.pick(self.foragers.len()) else { return };
        let forager = &self.foragers[which];
        if self.now < forager.cut_until && forager.cut_from.is_none() {
            return;
        }
        let known = forager.running.keys().chain(forager.ended.keys()).copied().collect();
        let registration = Registration {
            name: name(&format!("f{}", forager.name)),
            process: Some(forager.process),
            former: forager.incarnation.or(forager.former),
            known,
            rebooted: false,
            slots: SLOTS,
            class_slots: [None; 3],
            prefetch: 0,
            tools: TOOLS.iter().map(|(tool, _)| name(tool)).chain(self.has_secrets.then(|| name(SHELL_TOOL))).collect(),
            poison_limit: 3,
        };
        self.propose_anywhere(&[Command::Register(registration)]);
    }

    fn cut_off(&mut self) {
        let Some(which) = self.random.pick(self.foragers.len()) else { return };
        let newest = self.leaders.iter().map(|leader| leader.term).max();
        self.foragers[which].cut_from = newest.filter(|_| self.random.percent(50));
        self.foragers[which].cut_until = self.now + self.random.below(20_000);
    }

    /// Restarts a forager with its journal. Running attempts are interrupted, as if the keeper were killed too.
    fn restart_forager(&mut self) {
        let Some(which) = self.random.pick(self.foragers.len()) else { return };
        for attempt in self.foragers[which].running.keys().copied().collect::<Vec<_>>() {
            self.end(which, attempt, false);
        }
        let process = self.random.next();
        self.foragers[which].restart(process);
        self.summary.restarts += 1;
    }

    /// Restarts a random replica from its own snapshot. A leader on that replica loses leadership.
    fn restart_replica(&mut self) {
        let replica = usize::try_from(self.random.below(REPLICAS as u64)).unwrap_or(0);
        let records: Vec<_> = self.replicas[replica].snapshot().records().map(Ok::<_, LoadError>).collect();
        self.replicas[replica] = State::load(records).expect("a snapshot loads");
        self.summary.backlogs_restored += u64::from(self.replicas[replica].has_backlog());
        self.leaders.retain(|leader| leader.replica != replica);
    }

    /// Lets a random leader, current or deposed, decide and dispatch.
    fn lead(&mut self) {
        let Some(which) = self.random.pick(self.leaders.len()) else { return };
        let replica = self.leaders[which].replica;
        if self.leaders[which].term == self.log.term() {
            self.leaders[which].acked_send_time = self.now;
        }
        self.leaders[which].settle(self.replicas[replica].applied().index.0);
        let commands = self.leaders[which].decide(&self.replicas[replica], self.now);
        self.summary.losses += commands.iter().filter(|command| matches!(command, Command::Lose { .. })).count() as u64;
        let continues = self.replicas[replica].has_backlog() && self.leaders[which].unapplied.is_empty();
        if !commands.is_empty() || continues {
            self.propose(which, &commands);
        }
        self.dispatch(which);
        if self.leaders[which].term < self.log.term() && self.random.percent(2) {
            self.leaders.remove(which); // the deposed leader learns of the newer term
        }
    }

    /// Sends each connected forager the assignments and cancellations of its open attempts, including those already
    /// sent.
    fn dispatch(&mut self, which: usize) {
        let leader = &self.leaders[which];
        let state = &self.replicas[leader.replica];
        let epoch = state.epoch(leader.term);
        for forager in state.foragers() {
            let last_contact = leader.liveness.contacts.get(&forager.no);
            let is_withheld = self.rules.withholding && leader.in_flight.touches_forager(forager.no);
            if is_withheld || last_contact.is_none_or(|contact| contact.incarnation != forager.incarnation) {
                continue;
            }
            for (attempt, open) in forager.attempts() {
                let effects =
                    state.graph(attempt.instance.graph).map(|graph| graph.shape().tool(attempt.instance.node).effects);
                let body = match open.cancel {
                    Some(_) => ToForager::Cancel { attempt: *attempt },
                    None => ToForager::Assign { attempt: *attempt, effects: effects.expect("its graph exists") },
                };
                let committed = attempt.fence.0 <= self.log.committed();
                self.facts.push(Fact::Dispatched { epoch, attempt: *attempt, committed });
                self.messages.push(Message { incarnation: forager.incarnation, term: leader.term, epoch, body });
            }
        }
        while self.messages.len() > MAX_MESSAGES {
            let lost = self.random.pick(self.messages.len()).unwrap_or(0);
            self.messages.swap_remove(lost);
        }
    }

    fn replicate(&mut self) {
        self.log.commit_one();
        let replica = usize::try_from(self.random.below(REPLICAS as u64)).unwrap_or(0);
        for _ in 0..=self.random.below(8) {
            self.apply_one(replica);
        }
    }

    fn apply_one(&mut self, replica: usize) -> bool {
        let state = &mut self.replicas[replica];
        let Some((position, logged)) = self.log.get(state.applied().index.0 + 1) else { return false };
        let Some(entry) = &logged.entry else {
            state.skip(position);
            return true;
        };
        let outcome = state.apply(position, entry);
        self.applied.note(&entry.commands, &outcome);
        for answer in outcome.answers {
            if let Ok(Reply::Submitted { graph, .. }) = answer {
                let most = state.graph(graph).and_then(|record| record.shape().max_parallel());
                self.max_parallel.extend(most.map(|most| (graph, most)));
            }
            if let Ok(Reply::Registered { forager, incarnation }) = answer
                && let Some(process) = state.forager(forager).and_then(|record| record.process)
                && let Some(own) = self.foragers.iter_mut().find(|own| own.process == process)
                && own.incarnation < Some(incarnation)
                && self.random.percent(60)
            {
                own.incarnation = Some(incarnation); // the forager received the response
            }
        }
        true
    }

    /// Delivers a random message, so messages can be late, reordered, duplicated or lost.
    fn deliver(&mut self) {
        let Some(which) = self.random.pick(self.messages.len()) else { return };
        let twice = self.random.percent(10);
        let message = self.messages.swap_remove(which);
        let Message { incarnation, term, epoch, body } = message;
        if twice {
            self.messages.push(Message { incarnation, term, epoch, body });
        }
        let owner = self.foragers.iter().position(|forager| forager.incarnation == Some(incarnation));
        let Some(number) = owner else { return };
        let to = ForagerNo(u32::try_from(number).expect("there are few"));
        let forager = &mut self.foragers[number];
        if forager.is_cut_from(term, self.now) {
            return;
        }
        if !forager.accepts(epoch) {
            self.summary.stale_messages += 1;
            return;
        }
        self.facts.push(Fact::EpochSeen { forager: to, epoch });
        match body {
            ToForager::Assign { attempt, effects } => {
                if forager.starts(attempt, effects, self.now) {
                    let may_overlap = effects.may_overlap();
                    self.summary.starts += 1;
                    self.facts.push(Fact::Started { forager: to, epoch, attempt, may_overlap, at: self.now });
                }
            }
            ToForager::Cancel { attempt } => self.end(number, attempt, false),
            ToForager::Lease { until } => forager.lease_until = forager.lease_until.max(until),
        }
    }

    /// Completes a random running attempt successfully.
    fn work(&mut self) {
        let Some(which) = self.random.pick(self.foragers.len()) else { return };
        let running: Vec<_> = self.foragers[which].running.keys().copied().collect();
        if let Some(attempt) = self.random.pick(running.len()).map(|place| running[place]) {
            self.end(which, attempt, true);
        }
    }

    fn end(&mut self, which: usize, attempt: antfarm_scheduler::AttemptId, succeeded: bool) {
        if self.foragers[which].ends(attempt, succeeded) {
            self.facts.push(Fact::Ended { attempt, at: self.now });
        }
    }

    fn kill_unleased(&mut self) {
        for which in 0..self.foragers.len() {
            for attempt in self.foragers[which].unleased(self.now) {
                self.end(which, attempt, false);
            }
        }
    }

    /// Sends a random forager's heartbeat and unacknowledged results to a random leader, which may grant a lease.
    fn report(&mut self) {
        let Some(which) = self.random.pick(self.foragers.len()) else { return };
        let Some(to) = self.random.pick(self.leaders.len()) else { return };
        let forager = &self.foragers[which];
        let replica = self.leaders[to].replica;
        let record = self.replicas[replica]
            .forager_named(&format!("f{}", forager.name))
            .map(|record| (record.no, record.incarnation, record.lost));
        let Some((no, incarnation, lost)) = record else { return };
        let term = self.leaders[to].term;
        if forager.is_cut_from(term, self.now) || forager.incarnation != Some(incarnation) {
            return;
        }
        let ended: Vec<_> = forager.ended.iter().map(|(attempt, succeeded)| (*attempt, *succeeded)).collect();
        self.leaders[to].record_heartbeat(no, incarnation, self.now);
        let is_withheld = self.rules.withholding && self.leaders[to].in_flight.touches_forager(no);
        let sent_at = self.now - self.random.below(500).min(self.now); // the heartbeat took up to 500 ms
        let length = self.leaders[to].grant(self.now).filter(|_| !lost && !is_withheld);
        if let Some(length) = length {
            let (until, epoch) = (sent_at + length, self.replicas[replica].epoch(term));
            self.messages.push(Message { incarnation, term, epoch, body: ToForager::Lease { until } });
        }
        let can_mask = self.replicas[replica].feature_level() >= FeatureLevel::V3;
        let commands = ended.into_iter().map(|(attempt, succeeded)| {
            let outcome = if succeeded && can_mask && attempt.fence.0.is_multiple_of(3) {
                AttemptOutcome::SucceededMasked { result: "[1,2]".into() }
            } else if succeeded {
                AttemptOutcome::Succeeded { result: "[1,2]".into() }
            } else {
                AttemptOutcome::Interrupted
            };
            Command::End { forager: no, attempts: attempt.into(), outcome }
        });
        let mut commands: Vec<_> = commands.collect();
        if self.has_limits && !lost && self.replicas[replica].forager_labels(no).is_none() {
            let labels = limits::labels(self.foragers[which].name);
            commands.push(Command::Lease(LeaseCommand::SetLabels { forager: no, incarnation, labels }));
        }
        // The first forager runs an older version, unless it has secrets.
        let newer = if self.has_secrets { FeatureLevel::V4 } else { FeatureLevel::V3 };
        let level = if self.foragers[which].name == 0 && !self.has_secrets { FeatureLevel::V2 } else { newer };
        let state = &self.replicas[replica];
        if !lost && state.follows(Rule::ExplicitProtocolLevels) && state.forager_level(no) != level {
            commands.push(Command::Lease(LeaseCommand::SetLevel { forager: no, incarnation, level }));
        }
        if self.has_secrets && !lost && state.follows(Rule::Secrets) {
            let secrets = secrets::recorded(self.foragers[which].process, self.rules.exact_secrets);
            if *state.forager_secrets(no) != secrets {
                commands.push(Command::Lease(LeaseCommand::SetSecrets { forager: no, incarnation, secrets }));
            }
        }
        if !commands.is_empty() {
            self.propose(to, &commands);
        }
    }
}

fn name(text: &str) -> Name {
    Name::new(text).expect("the simulation uses good names")
}

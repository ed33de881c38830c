//! State transitions: one file per command, plus shared helpers.

mod access;
mod approvals;
mod archive;
mod assign;
mod backups;
mod bundles;
mod cancel_graph;
mod children;
mod conditions;
mod configure;
mod datasets;
mod decide;
mod define_tool;
mod draft;
mod drain;
mod drill;
mod end;
mod expand;
mod failure;
mod files;
mod flow;
mod forget;
mod graphs;
mod lease;
mod limits;
mod lose;
mod nodes;
mod notify;
mod outgrown;
mod pause_graph;
mod quarantine;
mod raise_feature_level;
mod register;
mod remove_forager;
mod remove_graph;
mod request;
mod resolve;
mod resources;
mod restore;
mod restored_graph;
mod retry;
mod return_attempts;
mod revise;
mod rewind_wall;
mod schedule;
mod scheduled_runs;
mod set_cluster_uid;
mod started;
mod step;
mod submit;
mod successors;
mod suspect;
mod sweep;
mod timers;
mod token_changes;
mod tools;
mod upload;
mod verdicts;
mod work;

use antfarm_model::{Elapsed, MemberId};

use crate::command::{Command, Entry, Outcome, Refusal, RestoreCommand};
use crate::machine::State;
use crate::state::{Ending, Position, Reply};
use step::Step;

pub use draft::{Draft, Drafts};
pub use revise::RetryBasis;
pub(crate) use revise::Revised;

/// The answer to one command.
type Answer = Result<Reply, Refusal>;

impl State {
    /// Applies the entry at `position`. This is total and deterministic, and nothing else changes the state.
    ///
    /// If the entry's epoch does not match its term, all its commands are refused. Otherwise the clocks advance, due
    /// timers fire, and the commands are applied in order. From feature level 2 on, work that exceeds the budget
    /// continues in later entries: see [`State::is_due`].
    ///
    /// A replica must call [`Entry::check_supported`] first.
    ///
    /// # Panics
    /// If `position` does not directly follow the last applied one, which means that the caller lost an entry.
    pub fn apply(&mut self, position: Position, entry: &Entry) -> Outcome {
        self.apply_drafted(position, entry, &mut Drafts::default())
    }

    /// Like [`State::apply`], but faster because it uses graphs that were decoded in advance. The outcome is the same.
    /// Unused drafts stay in `drafts`.
    ///
    /// # Panics
    /// As [`State::apply`].
    pub fn apply_drafted(&mut self, position: Position, entry: &Entry, drafts: &mut Drafts) -> Outcome {
        self.skip(position);
        drop(self.take_garbage());
        self.last_work = 0;
        let written = self.epoch(position.term);
        if entry.epoch != written {
            let refusal = Refusal::StaleEpoch { decided: entry.epoch, written };
            let answers = entry.commands.iter().map(|_| Err(refusal.clone())).collect();
            return Outcome { position, answers, events: Vec::new() };
        }
        self.move_wall(entry);
        self.core.elapsed = self.core.elapsed.max(entry.elapsed.min(Elapsed::LAST));
        self.core.requests.expire(self.core.elapsed);
        let mut step = Step::new(self, drafts);
        step.events.reserve(2 * entry.commands.len());
        step.note_deferred_graphs(&entry.commands);
        step.begin_phase();
        step.fire_timers();
        step.begin_phase();
        let apply = |command| step.at_most_once(|step| step.attributed(|step| step.apply_permitted(command)));
        let answers = entry.commands.iter().map(apply).collect();
        step.begin_phase();
        step.run_backlog();
        step.add_notices();
        let events = step.finish();
        #[cfg(checked_state)]
        self.check_after_apply();
        Outcome { position, answers, events }
    }

    /// Advances past a Raft entry without a scheduler payload, such as a leader's first entry.
    ///
    /// # Panics
    /// If `position` does not directly follow the last applied one, which means that the caller lost an entry.
    pub fn skip(&mut self, position: Position) {
        let applied = self.core.applied;
        assert_eq!(position.index.0, applied.index.0 + 1, "entries are applied one after another");
        assert!(position.term >= applied.term, "terms never decrease with the index");
        self.core.applied = position;
    }

    /// Advances past a membership change and records the removed members.
    ///
    /// # Panics
    /// As [`State::skip`].
    pub fn skip_membership(&mut self, position: Position, removed: impl IntoIterator<Item = MemberId>) {
        self.skip(position);
        self.core.removed_members.extend(removed);
    }
}

impl Step<'_> {
    fn apply_permitted(&mut self, command: &Command) -> Answer {
        self.state.permits(command)?;
        self.apply_recorded(&command.upgraded())
    }

    fn apply(&mut self, command: &Command) -> Answer {
        match command {
            #[expect(deprecated, reason = "released commands stay valid")]
            Command::PutTool(_)
            | Command::PutLimitedTool(_)
            | Command::CancelGraph { .. }
            | Command::RetryGraph(_)
            | Command::ResumeGraph { .. } => unreachable!("{command:?} was upgraded"),
            Command::DefineTool(tool) => Ok(self.define_tool(tool)),
            Command::Lease(command) => self.lease(command),
            Command::Drill(command) => self.drill(command),
            Command::Schedule(command) => self.schedule_command(command),
            Command::Access(command) => self.access(command),
            Command::Request(command) => self.request(command),
            Command::Files(command) => self.files(command),
            Command::Backup(command) => Ok(self.backup(*command)),
            Command::Archive(command) => self.archive(command),
            Command::Notify(command) => Ok(self.notify(command)),
            Command::Flow(command) => self.flow(command),
            Command::Resources(command) => self.resources(command),
            Command::DeleteTool { name } => self.delete_tool(name),
            Command::Upload { upload, part, bytes, parts: _ } => self.upload(*upload, *part, bytes),
            Command::Submit(source) => self.submit(source),
            Command::SubmitBatch(graphs) => self.submit_batch(graphs),
            Command::Cancel { graph, cleanup } => self.cancel_graph(*graph, *cleanup),
            Command::PauseGraph { graph } => self.pause_graph(*graph),
            Command::Resume { graph, deadlines } => self.resume_graph(*graph, *deadlines),
            Command::Restore(RestoreCommand::PreviousLease { ttl }) => Ok(self.wait_for_previous_lease(*ttl)),
            Command::Retry(retry) => self.retry_graph(retry),
            Command::RemoveGraph { graph, dedupe_window } => self.remove_graph(*graph, *dedupe_window),
            Command::Decide(decision) => self.decide(decision),
            Command::Register(registration) => self.register(registration),
            Command::Drain { forager } => self.drain(*forager),
            Command::Undrain { forager } => self.undrain(*forager),
            Command::Suspect { forager, incarnation } => self.suspect(*forager, *incarnation),
            Command::Trust { forager, incarnation } => self.trust(*forager, *incarnation),
            Command::Lose { forager, incarnation } => self.lose(*forager, *incarnation),
            Command::Assign { forager, incarnation, instances } => self.assign(*forager, *incarnation, instances),
            Command::Started { forager, attempts } => self.started(*forager, attempts),
            Command::Reject { forager, attempts, reason } => {
                self.return_attempts(*forager, attempts, Ending::Rejected(*reason))
            }
            Command::Return { forager, attempts } => self.return_attempts(*forager, attempts, Ending::Returned),
            Command::End { forager, attempts, outcome } => self.end(*forager, attempts, outcome),
            Command::RaiseFeatureLevel { level } => Ok(self.raise_feature_level(*level)),
            Command::Configure(settings) => Ok(self.configure(settings)),
            Command::SetWorkBudget { units } => Ok(self.set_work_budget(*units)),
            Command::SetClusterUid(bits) => Ok(self.set_cluster_uid(*bits)),
            Command::Activate(activation) => Ok(self.activate(activation)),
            Command::RewindWall => Ok(Reply::Done), // `move_wall` has already rewound the clock
            Command::RemoveForager { forager } => self.remove_forager(*forager),
        }
    }
}

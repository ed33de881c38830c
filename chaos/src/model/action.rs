//! The actions that the model can take in one step.

use std::fmt;

use super::scope::Scope;
use super::world::{ATTEMPTS, AttemptStatus, FORAGERS, LEADERS, MAX_RESTARTS, Role, World};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    /// Time advances by one tick. Guarded attempts are killed if their forager's lease expires.
    Tick,
    /// The second queen is elected. `kept` is how many of the first queen's uncommitted entries survive.
    Elect { kept: usize },
    /// An entry is committed and applied.
    Commit { leader: usize },
    /// A leader runs `decide` and proposes the resulting commands.
    Decide { leader: usize },
    /// The deposed leader applies the newly committed entries without noticing that it was deposed.
    CatchUp,
    /// The first queen restarts and resumes its old term as leader. This is possible only if `one_process_per_term` is
    /// disabled.
    Resume,
    /// A forager sends a hello with its identity and attempts, followed by a heartbeat.
    Hello { forager: usize, leader: usize },
    /// A forager reports that an attempt has ended.
    Report { forager: usize, leader: usize, attempt: usize },
    /// A forager receives `task.assign`.
    ReceiveAssign { leader: usize, attempt: usize },
    /// A forager receives `task.cancel`.
    ReceiveCancel { leader: usize, attempt: usize },
    /// A forager receives `task.confirmed`.
    ReceiveConfirmed { leader: usize, attempt: usize },
    /// A forager receives `queen.welcome`.
    ReceiveWelcome { leader: usize, forager: usize },
    /// A program completes successfully.
    Finish { forager: usize, attempt: usize },
    /// A forager process is killed and restarted. Its keeper survives if `with_keeper` is set.
    Restart { forager: usize, with_keeper: bool },
    /// An operator decides to retry the node.
    Retry,
    /// The first leader records in the log that a forager is silent.
    Mark,
}

impl Action {
    /// A cheap precondition that filters out actions which cannot change the state.
    pub(super) fn is_possible(self, world: &World) -> bool {
        let [former, successor] = &world.leaders;
        let leads = |leader: usize| matches!(world.leaders[leader].role, Role::Current | Role::Deposed);
        let holds = |forager: usize, attempt: usize| world.foragers[forager].attempts[attempt];
        match self {
            Self::Elect { kept } => successor.role == Role::NotElected && kept <= former.uncommitted.len(),
            Self::Commit { leader } => !world.leaders[leader].uncommitted.is_empty(),
            Self::Decide { leader } => world.leaders[leader].role == Role::Current,
            Self::CatchUp => former.role == Role::Deposed,
            Self::Resume | Self::Mark => former.role == Role::Current,
            Self::Hello { leader, .. } => leads(leader),
            Self::Report { forager, leader, attempt } => {
                leads(leader) && matches!(holds(forager, attempt), AttemptStatus::Ended(_))
            }
            Self::ReceiveAssign { leader, attempt } => world.messages[leader].assigns[attempt].is_some(),
            Self::ReceiveCancel { leader, attempt } => world.messages[leader].cancels[attempt].is_some(),
            Self::ReceiveConfirmed { leader, attempt } => world.messages[leader].confirmed[attempt],
            Self::ReceiveWelcome { leader, forager } => world.messages[leader].welcomes[forager].is_some(),
            Self::Finish { forager, attempt } => holds(forager, attempt) == AttemptStatus::Running,
            Self::Restart { .. } => world.restarts < MAX_RESTARTS,
            Self::Tick | Self::Retry => true,
        }
    }

    /// All actions of a scope, in a fixed order.
    pub(super) fn all(scope: &Scope) -> Vec<Self> {
        let mut all = vec![Self::Tick, Self::CatchUp, Self::Resume, Self::Retry];
        all.extend(scope.marks.then_some(Self::Mark));
        all.extend((0..=scope.uncommitted).filter(|_| scope.has_successor).map(|kept| Self::Elect { kept }));
        for forager in 0..FORAGERS {
            if scope.registrations > 0 {
                all.extend([false, true].map(|with_keeper| Self::Restart { forager, with_keeper }));
            }
            all.extend((0..ATTEMPTS).map(|attempt| Self::Finish { forager, attempt }));
        }
        for leader in 0..LEADERS {
            all.extend([Self::Commit { leader }, Self::Decide { leader }]);
            for forager in 0..FORAGERS {
                all.extend([Self::Hello { forager, leader }, Self::ReceiveWelcome { leader, forager }]);
                all.extend((0..ATTEMPTS).map(|attempt| Self::Report { forager, leader, attempt }));
            }
            for attempt in 0..ATTEMPTS {
                all.extend([
                    Self::ReceiveAssign { leader, attempt },
                    Self::ReceiveCancel { leader, attempt },
                    Self::ReceiveConfirmed { leader, attempt },
                ]);
            }
        }
        all
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tick => write!(f, "a tick passes"),
            Self::Elect { kept } => write!(f, "q1 is elected, and keeps {kept} uncommitted entries of q0"),
            Self::Commit { leader } => write!(f, "the next entry of q{leader} is committed and applied"),
            Self::Decide { leader } => write!(f, "q{leader} decides and proposes"),
            Self::CatchUp => write!(f, "q0, deposed without noticing, applies the entries committed since"),
            Self::Resume => write!(f, "q0 is restarted and resumes its term"),
            Self::Hello { forager, leader } => write!(f, "q{leader} receives a hello from f{forager}"),
            Self::Report { forager, leader, attempt } => write!(f, "f{forager} reports a{attempt} to q{leader}"),
            Self::ReceiveAssign { leader, attempt } => write!(f, "the assignment of a{attempt} by q{leader} arrives"),
            Self::ReceiveCancel { leader, attempt } => write!(f, "the cancel of a{attempt} by q{leader} arrives"),
            Self::ReceiveConfirmed { leader, attempt } => write!(f, "q{leader} has confirmed the end of a{attempt}"),
            Self::ReceiveWelcome { leader, forager } => write!(f, "a welcome of q{leader} arrives at f{forager}"),
            Self::Finish { forager, attempt } => write!(f, "a{attempt} finishes at f{forager}"),
            Self::Restart { forager, with_keeper: true } => {
                write!(f, "f{forager} is restarted; its keeper keeps running")
            }
            Self::Restart { forager, with_keeper: false } => {
                write!(f, "f{forager} and its keeper are killed and restarted")
            }
            Self::Mark => write!(f, "q0 proposes to mark a forager silent"),
            Self::Retry => write!(f, "an operator decides to retry the node"),
        }
    }
}

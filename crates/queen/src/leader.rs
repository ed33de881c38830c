//! The work that only the leader does. One task owns all of the state below.
//!
//! ```text
//!  task                       runs on every queen; starts and ends leaderships
//!  ├── connections            open forager connections; they outlive a leadership
//!  └── leadership             built when a quorum confirms this queen, dropped when it steps down
//!      ├── context, clock     the epoch and the cluster's time; read by every part
//!      ├── quorum_check       pauses the leadership until a quorum confirms it again
//!      ├── planner            runs the scheduler's `decide`
//!      ├── proposals          batches commands into log entries
//!      ├── schedules          a task that fires schedules
//!      ├── evaluator          a task that evaluates conditions and starts sub-graphs
//!      ├── notifier           a task that delivers notifications
//!      └── foragers           the leader's side of the forager protocol
//!          ├── registration   hellos that wait for a log entry
//!          ├── sessions       which session belongs to which incarnation
//!          ├── liveness       when each forager was last seen
//!          ├── lease          which sessions may renew their leases
//!          ├── details        records each forager's protocol level, labels, capacity and prefetch offer
//!          ├── files          records which store each forager sees, and its transfers
//!          │   └── store_upkeep   a task that writes the store's marker and heartbeat, and runs the `sweeper`
//!          ├── outages        recognizes attempts that an outage interrupted
//!          ├── results        reported starts and results that are not committed yet
//!          ├── identity       finds out which node a success from before a restore belongs to
//!          ├── dispatch       tracks each forager's attempts; sends assignments and cancellations
//!          │   └── renderer   renders large arguments on a blocking thread
//!          └── outbox         messages that wait for the next dispatch
//! ```
//!
//! Nothing here is stored. A new leader reads from the replicated state which attempts foragers should run, and
//! learns from their hellos which attempts they have.

mod archiver;
mod assign_latency;
mod assignment;
mod backups;
mod clock;
mod clock_sync;
mod connections;
mod context;
pub(crate) mod convert;
mod details;
mod dispatch;
mod evaluator;
mod files;
mod foragers;
pub(crate) mod identity;
mod large_arguments;
mod leadership;
mod lease;
mod liveness;
mod notifier;
mod outages;
mod outbox;
mod outgrown;
mod planner;
mod postponed_losses;
mod previous_lease;
mod proposals;
mod quorum_check;
mod registration;
mod renderer;
mod results;
pub(crate) mod schedules;
mod send_window;
mod sessions;
mod store_upkeep;
mod sweeper;
mod task;
mod task_files;
mod uncommitted;
mod welcome;
mod worker;

pub(crate) use task::{Inputs, run};

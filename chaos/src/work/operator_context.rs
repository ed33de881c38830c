//! The interface through which an operator uses a cluster, whether the run is simulated or real.

use antfarm_client::{Answer, Client, ClientError};
use tokio::sync::watch;

use crate::history::{Call, What};
use crate::random::Random;

/// One operator's access to a cluster and to the run's history.
pub(crate) trait OperatorContext {
    /// A client that can connect to any queen.
    fn client(&self) -> Client;

    /// Whether the operator should start new work.
    fn has_work(&self) -> bool;

    /// Whether the run is still before `Phase::Closing`.
    fn is_open(&self) -> bool;

    /// Returns a guard that marks the operator as busy. The run does not expect an idle cluster until the guard is
    /// dropped.
    fn begin_work(&self) -> watch::Receiver<()>;

    /// The true time, in milliseconds since 1970.
    fn wall_ms(&self) -> u64;

    fn write(&mut self, what: What);

    /// Sends a request to a random queen, and records it with its outcome.
    async fn call(&mut self, call: &Call, random: &mut Random) -> Result<Answer, ClientError>;

    /// Decides every instance of a graph that is in `needs_decision`.
    async fn decide_all_in(&mut self, graph: &str, random: &mut Random);
}

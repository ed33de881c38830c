//! Starts attempts: built-in tools as tasks of this process, and programs under the keeper.

#[cfg(test)]
pub(crate) mod harness;

use std::sync::Arc;

use antfarm_protocol::AttemptRef;
use antfarm_protocol::session::Ending;
use tokio::sync::oneshot;

use crate::attempt::{AttemptEvent, AttemptEvents, End, Log, Stop, StopCause};
use crate::executor::{self, Context, Job, Tool};
use crate::keeper::KeeperClient;

/// Starts attempts, and returns the handles that stop them.
pub(crate) struct Runner {
    context: Arc<Context>,
    keeper: KeeperClient,
    events: AttemptEvents,
}

impl Runner {
    pub(crate) fn new(context: Context, keeper: KeeperClient, events: AttemptEvents) -> Self {
        Self { context: Arc::new(context), keeper, events }
    }

    pub(crate) fn context(&self) -> &Context {
        &self.context
    }

    pub(crate) fn keeper(&self) -> &KeeperClient {
        &self.keeper
    }

    /// Starts an attempt in the background. Exactly one [`AttemptEvent::Ended`] follows. If the forager exits first,
    /// the keeper reports a program's end to the next forager process.
    pub(crate) fn start(&self, tool: Tool, job: Job) -> Run {
        let attempt = job.assign.attempt;
        let (stop, stopped) = oneshot::channel();
        match tool {
            Tool::Program(program) => match executor::prepare(&program, &job, self.context.result_bytes.bytes()) {
                Ok(start) => {
                    self.keeper.start(start);
                    return self.program(attempt);
                }
                Err(error) => {
                    let end = End::Finished(Ending::Failed(error.into()));
                    self.spawn(attempt, std::future::ready(end));
                }
            },
            Tool::BuiltIn(tool) => {
                let context = Arc::clone(&self.context);
                self.spawn(attempt, async move { executor::run_built_in(tool, &job, &context, stopped).await });
            }
        }
        Run(Kind::BuiltIn(Some(stop)))
    }

    /// Returns a handle to a program that already runs under the keeper.
    pub(crate) fn program(&self, attempt: AttemptRef) -> Run {
        Run(Kind::Program(attempt, self.keeper.clone()))
    }

    fn spawn(&self, attempt: AttemptRef, end: impl Future<Output = End> + Send + 'static) {
        let events = self.events.clone();
        self.context.env.spawn(async move {
            let ended = AttemptEvent::Ended { end: end.await, log: Log::default(), details: None };
            let _ = events.send((attempt, ended)).await; // the event loop may have exited
        });
    }
}

/// A handle for stopping a running attempt.
#[derive(Debug)]
pub(crate) struct Run(Kind);

#[derive(Debug)]
enum Kind {
    /// A task in this process. Dropping the handle stops it.
    BuiltIn(Option<oneshot::Sender<StopCause>>),
    /// A program under the keeper. It keeps running when the handle is dropped.
    Program(AttemptRef, KeeperClient),
}

impl Run {
    /// Whether the attempt runs under the keeper, and so outlives this process.
    pub(crate) fn is_program(&self) -> bool {
        matches!(self.0, Kind::Program(..))
    }

    /// Stops the attempt. If it is stopped twice, the earlier deadline and the first cause apply.
    pub(crate) fn stop(&mut self, Stop { grace, cause }: Stop) {
        match &mut self.0 {
            Kind::BuiltIn(stop) => {
                // The task may have been stopped already, or may have just finished.
                let _ = stop.take().map(|stop| stop.send(cause));
            }
            Kind::Program(attempt, keeper) => keeper.stop(*attempt, grace, cause),
        }
    }
}

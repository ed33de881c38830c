//! Transfers arguments over 1 MiB to a forager ahead of their assignments.
//!
//! A forager caches one set of arguments per session, and reuses it for every attempt with the same text. An assignment
//! is sent only after its transfer is complete, so it is never reordered with a cancellation, and `assign_timeout`
//! excludes the transfer time.

use std::sync::{Arc, Weak};

use antfarm_model::{Elapsed, Span};
use antfarm_protocol::JsonText;
use antfarm_protocol::session::{Assignment, Command};
use antfarm_scheduler::{AttemptId, Capability, GraphRecord};

use super::connections::{Connection, Connections};
use crate::capacity::Buffer;
use crate::sessions::Transfer;

/// Queen and forager release arguments that no assignment has used for this long.
const MAX_IDLE: Span = Span(10_000);

/// The largest arguments that are guaranteed to fit into the 4 MiB frame of protocol level 1.
const LEVEL_1_BYTES: usize = 3 << 20;

/// A cache of the large arguments of all sessions, each stored once, least recently used first.
#[derive(Default)]
pub(super) struct LargeArguments {
    cached: Vec<(Arc<JsonText>, Elapsed)>,
    /// The memory that this queen may use.
    pub(super) memory_bytes: Option<u64>,
}

/// The large arguments that one session's forager has cached or is receiving.
#[derive(Default)]
pub(super) struct SessionArguments {
    args: Option<Weak<JsonText>>,
    transfer: Weak<Transfer>,
    /// The attempt that waits for these arguments. The arguments are neither replaced nor evicted until its assignment
    /// is sent.
    reserved: Option<(AttemptId, Arc<JsonText>)>,
}

pub(super) enum Delivery {
    /// The assignment can be sent now.
    Ready(Assignment),
    /// The assignment must wait for a later dispatch.
    Waiting,
    /// The assignment cannot be sent, so the attempt fails with this message.
    Undeliverable(Arc<str>),
}

impl LargeArguments {
    /// Whether an attempt with large arguments must wait for another transfer or for memory. Call this first, to avoid
    /// rendering the arguments needlessly.
    pub(super) fn must_wait(&self, session: &SessionArguments, id: AttemptId) -> bool {
        let in_use = self.cached.iter().filter(|(args, _)| Arc::strong_count(args) > 1);
        session.transfer.strong_count() > 0
            || match &session.reserved {
                Some((owner, _)) => *owner != id,
                None => in_use.map(|(args, _)| args.as_str().len()).sum::<usize>() >= self.max_bytes(),
            }
    }

    /// Decides whether an assignment can be sent now, and starts a transfer if its arguments need one.
    pub(super) fn prepare(
        &mut self,
        connection: &mut Connection,
        id: AttemptId,
        mut assign: Assignment,
        now: Elapsed,
    ) -> Delivery {
        let bytes = assign.task.command.args().as_str().len();
        let is_old = !connection.supports(Capability::LargeArguments);
        if bytes <= if is_old { LEVEL_1_BYTES } else { GraphRecord::MAX_ARGS_BYTES } {
            return Delivery::Ready(assign);
        }
        if is_old {
            // The scheduler never assigns large arguments to an old forager, so it was downgraded after the assignment.
            let why = format!("arguments of {bytes} bytes need a forager newer than 0.1.0");
            return Delivery::Undeliverable(why.into());
        }
        if self.must_wait(&connection.arguments, id) {
            return Delivery::Waiting;
        }
        let args = self.intern(assign.task.command.args(), now);
        let shared = Arc::downgrade(&args);
        if connection.arguments.args.as_ref().is_some_and(|current| current.ptr_eq(&shared)) {
            connection.arguments.reserved = None;
            let task = Arc::make_mut(&mut assign.task);
            (task.command, task.options.transferred_args) = (Command::Tool(JsonText::null()), true);
            return Delivery::Ready(assign);
        }
        let transfer = connection.start_transfer(Transfer { args: Some(Arc::clone(&args)) });
        connection.arguments = SessionArguments { args: Some(shared), transfer, reserved: Some((id, args)) };
        Delivery::Waiting
    }

    /// Drops arguments that have been unused for `MAX_IDLE`, on this queen and on the foragers.
    pub(super) fn release_idle(&mut self, connections: &mut Connections, now: Elapsed) {
        let before = self.cached.len();
        self.cached.retain(|(args, used_at)| Arc::strong_count(args) > 1 || now.since(*used_at) < MAX_IDLE);
        if self.cached.len() < before {
            let is_dropped = |args: &Weak<JsonText>| args.strong_count() == 0;
            let stale = connections.iter_mut().filter(|one| one.arguments.args.as_ref().is_some_and(is_dropped));
            stale.for_each(release);
        }
    }

    /// No new transfer starts while the arguments in use take this much memory. Unused ones are cached up to this size.
    fn max_bytes(&self) -> usize {
        Buffer::LargeArguments.max_bytes(self.memory_bytes)
    }

    fn intern(&mut self, text: &JsonText, now: Elapsed) -> Arc<JsonText> {
        let known = self.cached.iter().position(|(args, _)| **args == *text);
        let args = known.map_or_else(|| Arc::new(text.clone()), |at| self.cached.remove(at).0);
        self.cached.push((Arc::clone(&args), now));
        let max_bytes = self.max_bytes();
        let mut bytes: usize = self.cached.iter().map(|(args, _)| args.as_str().len()).sum();
        self.cached.retain(|(args, _)| {
            let is_evicted = bytes > max_bytes && Arc::strong_count(args) == 1;
            bytes -= if is_evicted { args.as_str().len() } else { 0 };
            !is_evicted
        });
        args
    }
}

impl SessionArguments {
    /// The arguments that were transferred for this attempt.
    pub(super) fn reserved_for(&self, id: AttemptId) -> Option<JsonText> {
        self.reserved.as_ref().filter(|(owner, _)| *owner == id).map(|(_, args)| JsonText::clone(args))
    }

    /// Releases the reserved arguments, unless `is_unsent` returns true for the attempt that reserved them.
    pub(super) fn keep_reserved_if(&mut self, is_unsent: impl FnOnce(&AttemptId) -> bool) {
        self.reserved.take_if(|(id, _)| !is_unsent(id));
    }
}

/// Makes a forager drop the arguments that it holds or is receiving.
pub(super) fn release(connection: &mut Connection) {
    if std::mem::take(&mut connection.arguments).args.is_some() {
        connection.start_transfer(Transfer { args: None });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_queen_caches_fewer_arguments() {
        let mut cache = LargeArguments { memory_bytes: Some(256), ..LargeArguments::default() };
        for number in 1_000..1_010 {
            cache.intern(&JsonText::new(number.to_string()).expect("it is JSON"), Elapsed(0));
        }
        assert_eq!(cache.cached.len(), 2);
    }
}

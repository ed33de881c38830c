//! Renders large arguments on a blocking thread, because each takes milliseconds that the leader's loop would lose.
//!
//! One attempt's arguments are rendered at a time, which bounds their memory. The oldest attempt comes first, so that
//! no forager starves.

use std::sync::Arc;

use antfarm_env::Env;
use antfarm_model::{Elapsed, Span};
use antfarm_protocol::JsonText;
use antfarm_scheduler::{AttemptId, State};
use tokio::sync::oneshot;

use super::assignment::{argument_limit, render_arguments};

/// Arguments that their forager cannot take for this long are dropped, so that they do not hold up the others.
const MAX_UNUSED: Span = Span(1_000);

/// The arguments, or the message with which the attempt fails.
type Rendered = Result<JsonText, Arc<str>>;

#[derive(Default)]
pub(super) struct Renderer {
    current: Option<Rendering>,
    /// The oldest attempt that has asked in vain during this dispatch.
    next: Option<AttemptId>,
}

struct Rendering {
    id: AttemptId,
    result: oneshot::Receiver<Rendered>,
    /// When a dispatch first left the result unused.
    unused_since: Option<Elapsed>,
}

impl Renderer {
    /// Returns the attempt's arguments if they are ready. Otherwise the caller must ask again in each dispatch.
    pub(super) fn take(&mut self, id: AttemptId) -> Option<Rendered> {
        if let Some(mut done) = self.current.take_if(|current| current.id == id && !current.result.is_empty()) {
            return done.result.try_recv().ok();
        }
        self.next = self.next.into_iter().chain([id]).min_by_key(|id| id.fence);
        None
    }

    /// Starts the next rendering if possible. Call it at the end of each dispatch.
    pub(super) fn advance(&mut self, env: &Env, state: &State, now: Elapsed) {
        self.current.take_if(|Rendering { id, result, unused_since }| {
            !result.is_empty()
                && (state.holder(id).is_none() || now.since(*unused_since.get_or_insert(now)) > MAX_UNUSED)
        });
        let Some(id) = self.next.take().filter(|_| self.current.is_none()) else { return };
        let Some(graph) = state.shared_graph(id.instance.graph) else { return };
        let (limit, (sender, result), blocking) = (argument_limit(state), oneshot::channel(), env.clone());
        env.spawn(async move {
            let rendered = blocking.blocking(move || render_arguments(&graph, id.instance, limit)).await;
            let _ = sender.send(rendered); // the leadership may have ended
        });
        self.current = Some(Rendering { id, result, unused_since: None });
    }

    pub(super) fn is_busy(&self) -> bool {
        self.current.is_some()
    }
}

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
    current: Option<(AttemptId, Rendering)>,
    /// The oldest attempt that has asked in vain during this dispatch.
    next: Option<AttemptId>,
}

enum Rendering {
    Running(oneshot::Receiver<Rendered>),
    /// The result, and when a dispatch first left it unused.
    Finished(Rendered, Option<Elapsed>),
}

impl Renderer {
    /// Returns the attempt's arguments if they are ready. Otherwise the caller must ask again in each dispatch.
    pub(super) fn take(&mut self, id: AttemptId) -> Option<Rendered> {
        let own = self.current.take_if(|(of, rendering)| *of == id && matches!(rendering, Rendering::Finished(..)));
        if let Some((_, Rendering::Finished(rendered, _))) = own {
            return Some(rendered);
        }
        self.next = self.next.into_iter().chain([id]).min_by_key(|id| id.fence);
        None
    }

    /// Starts the next rendering if possible. Call it at the end of each dispatch.
    pub(super) fn advance(&mut self, env: &Env, state: &State, now: Elapsed) {
        self.drop_unused(|id| state.holder(id).is_some(), now);
        let Some(id) = self.next.take().filter(|_| self.current.is_none()) else { return };
        let Some(graph) = state.shared_graph(id.instance.graph) else { return };
        let (limit, (sender, result), blocking) = (argument_limit(state), oneshot::channel(), env.clone());
        env.spawn(async move {
            let rendered = blocking.blocking(move || render_arguments(&graph, id.instance, limit)).await;
            let _ = sender.send(rendered); // the leadership may have ended
        });
        self.current = Some((id, Rendering::Running(result)));
    }

    /// Waits for the running rendering, or forever if there is none. It is safe to cancel.
    pub(super) async fn finished(&mut self) {
        let Some((id, Rendering::Running(result))) = &mut self.current else { return std::future::pending().await };
        self.current = result.await.ok().map(|rendered| (*id, Rendering::Finished(rendered, None)));
    }

    fn drop_unused(&mut self, is_open: impl FnOnce(&AttemptId) -> bool, now: Elapsed) {
        self.current.take_if(|(id, rendering)| match rendering {
            Rendering::Running(_) => false,
            Rendering::Finished(_, since) => !is_open(id) || now.since(*since.get_or_insert(now)) > MAX_UNUSED,
        });
    }
}

#[cfg(test)]
mod tests {
    use antfarm_model::{Fence, GraphNo, NodeNo};
    use antfarm_protocol::AttemptRef;
    use futures_util::FutureExt;

    use super::*;
    use crate::leader::convert::attempt_id;

    #[test]
    fn a_rendering_wakes_the_leader_once_and_is_kept_for_a_second_while_its_attempt_is_open() {
        let id = attempt_id(AttemptRef { graph: GraphNo(1), node: NodeNo(0), index: 0, fence: Fence(1) });
        for (is_open, unused_ms, is_kept) in [(true, 1_000, true), (true, 1_001, false), (false, 0, false)] {
            let (sender, result) = oneshot::channel();
            let mut renderer = Renderer { current: Some((id, Rendering::Running(result))), next: None };
            renderer.drop_unused(|_| is_open, Elapsed(0));
            assert!(renderer.finished().now_or_never().is_none() && renderer.take(id).is_none());
            sender.send(Err("too large".into())).expect("a running rendering is never dropped");
            assert_eq!([(); 2].map(|()| renderer.finished().now_or_never()), [Some(()), None]);
            renderer.drop_unused(|_| is_open, Elapsed(5_000));
            renderer.drop_unused(|_| is_open, Elapsed(5_000 + unused_ms));
            assert_eq!(renderer.take(id).is_some(), is_kept);
        }
    }
}

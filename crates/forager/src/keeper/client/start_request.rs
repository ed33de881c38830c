//! Chooses the oldest message that can carry the start of a program.

use antfarm_model::Span;

use crate::attempt::{Start, StartOptions};
use crate::config::OnMasked;
use crate::keeper::protocol::KeeperRequest;
use crate::keeper_level::KeeperLevel;

/// The error names what a keeper of this level does not support.
pub(super) fn start_request(
    start: Start,
    mut options: StartOptions,
    grace: Span,
    level: KeeperLevel,
) -> Result<KeeperRequest, &'static str> {
    let (grace_ms, on_masked) = (grace.0, options.on_masked);
    let has_rate = std::mem::take(&mut options.has_rate) && level.supports_resources();
    if let Some(wait) = options.slot_wait {
        assert!(options.allocation.is_none(), "an attempt with a request needs a slot");
        let worker = options.worker.take();
        let request = KeeperRequest::StartQueued { start, grace_ms, options, on_masked, worker, wait };
        return level.supports_workers().then_some(request).ok_or("queued attempts");
    }
    Ok(match (options.worker.take(), options.allocation.take()) {
        (Some(_), _) if !level.supports_workers() => return Err("`persistent`"),
        (Some(worker), allocation) => {
            KeeperRequest::StartPersistent { start, grace_ms, options, on_masked, allocation, worker, has_rate }
        }
        (None, Some(_)) if !level.supports_resources() => return Err("`resources`"),
        (None, allocation) if allocation.is_some() || has_rate => {
            KeeperRequest::StartLimited { start, grace_ms, options, on_masked, allocation, has_rate }
        }
        (None, _) if options != StartOptions::default() => match on_masked {
            _ if !level.supports_options(on_masked) => return Err("this tool"),
            OnMasked::Warn => KeeperRequest::StartWithOptions { start, grace_ms, options },
            OnMasked::Fail => KeeperRequest::StartWithMasking { start, grace_ms, options, on_masked },
        },
        (None, _) if grace > Span(0) && level.supports_grace() => KeeperRequest::StartWithGrace { start, grace_ms },
        (None, _) => KeeperRequest::Start(start),
    })
}

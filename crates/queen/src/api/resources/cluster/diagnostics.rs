//! This queen's configuration and recent events. Unlike the event stream, the route works without a quorum.

use antfarm_api::requests::NoQuery;
use antfarm_api::views::Diagnostics;
use axum::Json;

use crate::QueenOptions;
use crate::api::Api;

/// The limit of events about graphs, and separately of all others, which a busy graph would otherwise displace.
const MAX_EVENTS: usize = 5_000;

pub(crate) async fn show(api: Api, _: NoQuery) -> Json<Diagnostics> {
    // Every other credential is in a file, of which the configuration has only the path.
    let mut options = QueenOptions::clone(&api.shared.options).without_webhooks();
    options.bootstrap_token_sha256 = options.bootstrap_token_sha256.map(|_| "***".to_owned());
    let config = &api.shared.config;
    let configuration = if options.adaptive_timeouts {
        config.print_without_timeouts(&options)
    } else {
        config.print_with_options(&options)
    };
    let buffered = api.shared.events.buffered();
    let events = api.shared.env.blocking(move || {
        let mut counts = [0; 2];
        let latest = buffered.iter().flat_map(|entry| entry.iter()).rev().filter(|event| {
            let count = &mut counts[usize::from(event.graph.is_some())];
            *count += 1;
            *count <= MAX_EVENTS
        });
        let mut events: Vec<_> = latest.map(|event| event.json().parse().expect("it is JSON")).collect();
        events.reverse();
        events
    });
    Json(Diagnostics { configuration, events: events.await })
}

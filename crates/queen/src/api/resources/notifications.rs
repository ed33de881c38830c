//! The route that tests the receivers of notifications.

use std::time::Duration;

use antfarm_api::requests::NoQuery;
use antfarm_api::view;
use antfarm_api::views::{NotificationTest, ReceiverTest};
use axum::Json;
use futures_util::future::join_all;

use crate::api::Api;
use crate::notify::Message;

/// It is below the time after which a client gives up.
const TIME_LIMIT: Duration = Duration::from_secs(4);

pub(crate) async fn test(api: Api, _: NoQuery) -> Json<NotificationTest> {
    let shared = &api.shared;
    let message = &Message::plain(shared, "test", "This is a test of the notifications.");
    let tests = shared.options.notify.iter().map(|to| async move {
        let error = shared.send(to, message, TIME_LIMIT).await.err();
        view!(ReceiverTest { name: to.name().to_string(), error })
    });
    let receivers = join_all(tests).await;
    Json(view!(NotificationTest { member: shared.config.id.0, receivers }))
}

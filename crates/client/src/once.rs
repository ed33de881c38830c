//! Sends a write so that it takes effect at most once.
//!
//! From feature level 3, all copies of a write carry the same idempotency key, and the cluster applies only the first.
//! At lower levels, a write that may have arrived is resent only if a late duplicate is harmless.

use antfarm_api::{Operation, ProblemType, RequestKey, headers};
use antfarm_planted::{Bug, planted};
use futures_util::future::BoxFuture;
use tokio::time::Instant;

use crate::answer::Answer;
use crate::client::Client;
use crate::error::ClientError;
use crate::transport::{Ask, Copies};

/// The maximum number of idempotency keys for one write. A write that the cluster also deduplicates by its content
/// gets a new key if its key expires in transit.
const MAX_KEYS: usize = 3;

impl Client {
    /// Sends a write so that it takes effect at most once. The future is boxed to keep its code out of every caller of
    /// [`Client::ask`], which shortens compile times.
    pub(crate) fn write<'a>(&'a self, ask: &'a Ask) -> BoxFuture<'a, Result<Answer, ClientError>> {
        Box::pin(self.write_once(ask))
    }

    async fn write_once(&self, ask: &Ask) -> Result<Answer, ClientError> {
        let deadline = Instant::now() + self.timeout;
        let operation = Operation::of(&ask.method, &ask.path);
        let body = ask.body.as_ref().map_or(&[][..], |(body, _)| body);
        let is_safe = operation.is_some_and(|operation| operation.is_safe_to_repeat(body));
        if operation.is_some_and(|operation| !operation.takes_request_key()) {
            return self.search(ask, Copies::Harmless, self.preferred(), deadline).await;
        }
        let has_own_key = ask.headers.iter().any(|(name, _)| name.eq_ignore_ascii_case(headers::IDEMPOTENCY_KEY));
        let may_renew_key = || !has_own_key && operation.is_some_and(|operation| operation.may_renew_request_key(body));
        let mut keys = 0;
        loop {
            let (position, server) = self.position(is_safe, deadline).await?;
            let mut ask = ask.clone();
            let copies = match position {
                Some(position) => {
                    let key = (!has_own_key).then(|| RequestKey::at(position, self.transport.random()));
                    ask.headers.extend(key.map(|key| (headers::IDEMPOTENCY_KEY, key.as_str().to_owned())));
                    Copies::Keyed
                }
                None if is_safe || planted(Bug::RepeatedWithoutId) => Copies::Harmless,
                None => Copies::One,
            };
            keys += 1;
            match self.search(&ask, copies, server, deadline).await {
                Err(ClientError::Refused(problem)) if problem.problem_type() == ProblemType::RequestExpired => {
                    self.transport.clear_position();
                    if !may_renew_key() || keys == MAX_KEYS {
                        return Err(ClientError::OutcomeUnknown(problem.detail));
                    }
                }
                Err(ClientError::OutcomeUnknown(cause)) if is_safe => {
                    return Err(ClientError::OutcomeUnknown(format!("A retry is safe. {cause}")));
                }
                // A copy with an earlier key may have been applied, so the outcome is unknown.
                Err(ClientError::NoLeader(cause)) if keys > 1 => return Err(ClientError::OutcomeUnknown(cause)),
                result => return result,
            }
        }
    }

    /// Returns a recent cluster position for a new idempotency key (`None` below feature level 3), and the queen to try
    /// first.
    ///
    /// Below level 3, a write that is not safe to repeat can be sent only once, so it must go to a responsive queen. To
    /// find one, this requests the position even if it is cached.
    async fn position(&self, is_safe: bool, deadline: Instant) -> Result<(Option<u64>, usize), ClientError> {
        if let Some(known) = self.transport.recent_position().filter(|known| known.position.is_some() || is_safe) {
            return Ok((known.position, self.preferred()));
        }
        let (ask, requested_at) = (Ask::read(Operation::ShowPosition.path()), Instant::now());
        let (answer, server) = self.find(&ask, Copies::Harmless, self.preferred(), deadline).await?;
        // Treat a refusal as having no position. Either the queen is too old to have this route, or the write will fail
        // with its own error.
        let view = answer.json::<antfarm_api::views::PositionView>().ok().filter(|_| answer.status.is_success());
        let position = view.and_then(|view| view.position?.parse().ok());
        self.transport.cache_position(position, requested_at);
        Ok((position, if position.is_some() { self.preferred() } else { server }))
    }
}

#[cfg(test)]
mod tests {
    use hyper::Method;

    use super::*;
    use crate::scripted::{MockQueens, MockResponse};

    const POSITION_REQUEST: &str = "a:1 GET /v1/cluster/position";

    fn at(position: &str) -> MockResponse {
        MockResponse::new(200, "", &format!(r#"{{"position": {position}}}"#))
    }

    fn ok() -> MockResponse {
        MockResponse::new(200, "", "{}")
    }

    fn put() -> Ask {
        Ask::change(Method::PUT, "/v1/tools/t")
    }

    fn submit() -> Ask {
        Ask::change(Method::POST, "/v1/graphs")
    }

    #[tokio::test(start_paused = true)]
    async fn retries_of_a_write_share_an_idempotency_key_and_the_next_write_gets_a_new_key() {
        let mock = MockQueens::default().respond("a:1", at(r#""7""#)).respond("a:1", MockResponse::no_response());
        let mock = mock.respond("b:1", ok()).respond("b:1", ok());
        let client = mock.client();
        for _ in 0..2 {
            client.ask(&put()).await.expect("b responds");
        }
        let keys = mock.keys();
        assert!(
            keys.len() == 3 && keys[0].starts_with("antfarm.7.") && keys[0] == keys[1] && keys[1] != keys[2],
            "{keys:?}"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn below_feature_level_3_only_a_write_that_is_safe_to_repeat_is_resent() {
        for level in [at("null"), MockResponse::problem(ProblemType::NotFound)] {
            for lost in [
                MockResponse::no_response(),
                MockResponse::problem(ProblemType::OutcomeUnknown),
                MockResponse::new(504, "", ""),
            ] {
                let mock = || {
                    MockQueens::default()
                        .respond("a:1", level.clone())
                        .respond("a:1", lost.clone())
                        .respond("b:1", ok())
                };
                let once = mock();
                let result = once.client().ask(&put()).await;
                assert!(matches!(result, Err(ClientError::OutcomeUnknown(_))), "{result:?}");
                assert_eq!(once.requests(), [POSITION_REQUEST, "a:1 PUT /v1/tools/t"]);
                assert_eq!(mock().client().ask(&submit()).await.expect("it is repeated").server, "b:1");
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_write_refused_with_no_leader_is_resent_to_the_next_queen() {
        let mock = MockQueens::default()
            .respond("a:1", at("null"))
            .respond("a:1", MockResponse::problem(ProblemType::NoLeader));
        assert_eq!(mock.respond("b:1", ok()).client().ask(&put()).await.expect("b responds").server, "b:1");
    }

    #[tokio::test(start_paused = true)]
    async fn a_refusal_is_reported_only_if_no_earlier_try_of_the_write_can_still_take_effect() {
        for (position, kind, is_refused) in [
            (r#""7""#, ProblemType::Conflict, true),
            (r#""7""#, ProblemType::Overloaded, false),
            ("null", ProblemType::Conflict, false),
        ] {
            let mock = MockQueens::default().respond("a:1", at(position)).respond("a:1", MockResponse::no_response());
            let result = mock.respond("b:1", MockResponse::problem(kind)).client().ask(&submit()).await;
            let code = result.as_ref().map_err(ClientError::exit_code).err();
            assert_eq!(code, Some(if is_refused { 4 } else { 3 }), "{kind:?}: {result:?}");
            let alone = MockQueens::default().respond("a:1", at(position)).respond("a:1", MockResponse::problem(kind));
            assert!(matches!(alone.client().ask(&submit()).await, Err(ClientError::Refused(_))));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn after_an_idempotency_key_expires_a_write_is_resent_with_a_new_key_only_if_safe_to_repeat() {
        let mock = || {
            let responses = [at(r#""7""#), MockResponse::problem(ProblemType::RequestExpired), at(r#""9""#), ok()];
            responses.into_iter().fold(MockQueens::default(), |mock, response| mock.respond("a:1", response))
        };
        for write in [put(), Ask::change(Method::POST, Operation::TransferLeadership.path())] {
            let result = mock().client().ask(&write).await;
            assert!(matches!(result, Err(ClientError::OutcomeUnknown(_))), "{}: {result:?}", write.path);
        }
        let renewed = mock();
        renewed.client().ask(&submit()).await.expect("the second key is accepted");
        assert!(renewed.keys()[1].starts_with("antfarm.9."), "{:?}", renewed.keys());
    }
}

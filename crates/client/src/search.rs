//! Sends a request to the queens in turn until one gives a final response or the deadline passes.

use std::collections::VecDeque;
use std::time::Duration;

use antfarm_api::{Problem, ProblemType};
use antfarm_planted::{Bug, planted};
use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};

use crate::address::tries_per_round;
use crate::answer::Answer;
use crate::client::Client;
use crate::error::ClientError;
use crate::transport::{Ask, Copies, NoAnswer, Transport};

/// How long to wait for a response before also sending the request to the next queen.
const HEDGE_DELAY: Duration = Duration::from_millis(300);

/// How long to keep retrying once a queen reports `no-quorum`, counted from the first `no-quorum` or `outcome-unknown`
/// response. If the `no-quorum` response took longer than this to arrive, as on a slow network, retries last that long
/// instead.
const AFTER_NO_QUORUM: Duration = Duration::from_secs(2);

/// The pause after a round in which no queen gave a final response.
pub(crate) const ROUND_PAUSE: Duration = Duration::from_millis(100);

/// A request with a body above this size goes to one queen at a time, because parallel copies would compete for
/// bandwidth.
const LARGE_BODY_BYTES: usize = 64 << 10;

/// The extra timeout per byte of a large body, which applies while the queen responds to health probes. It allows for
/// upload, forwarding and replication at 1 Mbit/s.
const TIME_PER_BYTE: Duration = Duration::from_micros(24);

/// Interval and timeout of the health probes to a queen that is handling a large request.
const PROBE_INTERVAL: Duration = Duration::from_millis(500);
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

/// The retry state of one request.
pub(crate) struct Search<'a> {
    transport: &'a Transport,
    servers: &'a [String],
    ask: &'a Ask,
    copies: Copies,
    within: Duration,
    waits_for_quorum: bool,
    deadline: Instant,
    /// Whether the deadline has already been extended once for a long upload.
    was_extended: bool,
    /// The time at which retries end, set when a queen first reports that there is no quorum.
    no_quorum_until: Option<Instant>,
    first_no_quorum: Option<Instant>,
    may_have_arrived: bool,
    /// A queen's refusal of one copy of the request, and that queen's index. The refusal is final only if no other copy
    /// can take effect.
    refusal: Option<(Answer, usize)>,
    /// The latest failure, for the error message.
    last: Option<String>,
    /// The latest failure of a TLS handshake.
    untrusted: Option<String>,
}

impl<'a> Search<'a> {
    pub(crate) fn new(client: &'a Client, ask: &'a Ask, copies: Copies, deadline: Instant) -> Self {
        Self {
            transport: &client.transport,
            servers: &client.servers,
            ask,
            copies,
            within: client.timeout,
            waits_for_quorum: client.waits_for_quorum,
            deadline,
            refusal: None,
            was_extended: false,
            no_quorum_until: None,
            first_no_quorum: None,
            may_have_arrived: false,
            last: None,
            untrusted: None,
        }
    }

    /// Tries queen `first`, then the others. Returns the final response, which may be a problem, and its queen's index.
    pub(crate) async fn run(mut self, first: usize) -> Result<(Answer, usize), ClientError> {
        loop {
            let found = if self.body_bytes() > LARGE_BODY_BYTES {
                self.large_round(first).await
            } else {
                self.round(first).await
            };
            if let Some(found) = found.or_else(|| self.refusal.take_if(|_| !self.may_have_arrived)) {
                return Ok(found);
            }
            if !self.may_send() {
                return Err(self.give_up());
            }
            if let Some(cause) =
                self.untrusted.take().filter(|_| !self.transport.has_answered() && !self.may_have_arrived)
            {
                let hint = if cause.contains("trusted CA") { "; check --ca or ANTFARM_CA" } else { "" };
                let detail = format!("{cause}{hint}");
                return Err(ClientError::Refused(Problem::new(ProblemType::Forbidden, detail)));
            }
            let again = Instant::now() + ROUND_PAUSE;
            if again >= self.end() {
                return Err(self.give_up());
            }
            sleep_until(again).await;
        }
    }

    /// Tries each queen, in order. Requests overlap if a queen is slow and the request is safe to resend.
    ///
    /// While a response is outstanding, the queens that failed are tried again. The silent queen may be a leader that
    /// they are about to replace.
    async fn round(&mut self, first: usize) -> Option<(Answer, usize)> {
        let repeats = self.may_have_arrived && planted(Bug::AnotherId);
        let other = if repeats { self.ask.under_another_id() } else { None };
        let (transport, servers, ask) = (self.transport, self.servers, other.as_ref().unwrap_or(self.ask));
        let mut waiting = (0..tries_per_round(servers)).map(|step| (first + step) % servers.len());
        let copies = self.copies;
        let send_to =
            |server: usize| async move { (server, Instant::now(), transport.ask(&servers[server], ask, copies).await) };
        let (mut in_flight, mut failed) = (FuturesUnordered::new(), VecDeque::new());
        let mut send_next_at = Instant::now();
        loop {
            let may_send = self.may_send() && (copies != Copies::One || in_flight.is_empty());
            if may_send
                && send_next_at <= Instant::now()
                && let Some(next) = waiting.next().or_else(|| failed.pop_front().filter(|_| !in_flight.is_empty()))
            {
                in_flight.push(send_to(next));
                send_next_at = Instant::now() + HEDGE_DELAY;
            }
            if in_flight.is_empty() {
                return None;
            }
            let has_next = waiting.len() + failed.len() > 0 && self.may_send() && copies != Copies::One;
            let until = if has_next { send_next_at.min(self.end()) } else { self.end() };
            match timeout_at(until, in_flight.next()).await {
                Ok(Some((server, sent_at, result))) => {
                    if let Some(answer) = self.final_response(server, sent_at, result) {
                        return Some((answer, server));
                    }
                    // A wrong CA is reported when the round ends, which slow handshakes that overlap would prevent.
                    if self.untrusted.is_none() || transport.has_answered() {
                        failed.push_back(server);
                    }
                    if waiting.len() > 0 {
                        send_next_at = Instant::now();
                    }
                }
                Ok(None) => return None,
                Err(_) if Instant::now() >= self.end() => {
                    self.may_have_arrived = true;
                    return None;
                }
                Err(_) => {}
            }
        }
    }

    /// Sends a large request to each queen once, starting the next request only after the previous one has failed.
    async fn large_round(&mut self, first: usize) -> Option<(Answer, usize)> {
        let limit = self.within + TIME_PER_BYTE * u32::try_from(self.body_bytes()).unwrap_or(u32::MAX);
        for step in 0..self.servers.len() {
            let (server, sent_at) = ((first + step) % self.servers.len(), Instant::now());
            let result = tokio::select! {
                biased;
                result = self.transport.ask(&self.servers[server], self.ask, self.copies) => result,
                _ = timeout(limit, until_unresponsive(self.transport, &self.servers[server], self.within)) => {
                    Err(NoAnswer::sent(&"no response"))
                }
            };
            if let Some(answer) = self.final_response(server, sent_at, result) {
                return Some((answer, server));
            }
            // Extend the deadline once, so that a long upload that a failover interrupts is still retried.
            if sent_at.elapsed() > self.within.max(PROBE_INTERVAL + 2 * PROBE_TIMEOUT)
                && !std::mem::replace(&mut self.was_extended, true)
            {
                self.deadline = Instant::now() + self.within;
            }
            if Instant::now() >= self.end() || !self.may_send() {
                break;
            }
        }
        None
    }

    fn may_send(&self) -> bool {
        self.refusal.is_none() && !(self.copies == Copies::One && self.may_have_arrived)
    }

    fn body_bytes(&self) -> usize {
        self.ask.body.as_ref().map_or(0, |(body, _)| body.len())
    }

    /// Returns a queen's response if it is final. Otherwise records the failure and returns `None`.
    fn final_response(&mut self, server: usize, sent_at: Instant, result: Result<Answer, NoAnswer>) -> Option<Answer> {
        match result {
            Ok(answer) => match self.classify(&answer, sent_at.elapsed()) {
                Verdict::Final => Some(answer),
                Verdict::Retry => None,
                Verdict::ThisCopyRefused => {
                    self.refusal = Some((answer, server));
                    None
                }
            },
            Err(NoAnswer { may_have_arrived, is_untrusted, why }) => {
                if is_untrusted {
                    self.untrusted = Some(format!("{}: {why}", self.servers[server]));
                }
                self.may_have_arrived |= may_have_arrived;
                // Keep an earlier report about the quorum as the error, because it is more useful than a failed
                // connection.
                if self.first_no_quorum.is_none() {
                    self.last = Some(format!("{}: {why}", self.servers[server]));
                }
                None
            }
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "every other problem is final, including future ones")]
    fn classify(&mut self, answer: &Answer, took: Duration) -> Verdict {
        let Some(problem) = answer.problem() else { return Verdict::Final };
        match problem.problem_type() {
            kind @ (ProblemType::NoQuorum | ProblemType::OutcomeUnknown) => {
                let first = *self.first_no_quorum.get_or_insert_with(Instant::now);
                if kind == ProblemType::NoQuorum && !self.waits_for_quorum {
                    self.no_quorum_until.get_or_insert(first + AFTER_NO_QUORUM.max(took));
                }
                self.may_have_arrived |=
                    kind == ProblemType::OutcomeUnknown || problem.detail.contains(Problem::MAY_TAKE_EFFECT);
            }
            ProblemType::NoLeader | ProblemType::NotReady => {}
            kind if !self.ask.is_read() && !self.copies.is_final_for_all(kind) => return Verdict::ThisCopyRefused,
            _ => return Verdict::Final,
        }
        let Problem { detail, .. } = problem;
        self.last = Some(format!("{}: {detail}", answer.server));
        Verdict::Retry
    }

    fn end(&self) -> Instant {
        self.no_quorum_until.map_or(self.deadline, |until| self.deadline.min(until))
    }

    fn give_up(self) -> ClientError {
        let refusal = self.refusal.and_then(|(answer, _)| Some(format!("{}: {}", answer.server, answer.problem()?)));
        let last = refusal.or(self.last).unwrap_or_else(|| format!("No response from {}", self.servers.join(", ")));
        if self.may_have_arrived && !self.ask.is_read() {
            ClientError::OutcomeUnknown(last)
        } else {
            ClientError::NoLeader(last)
        }
    }
}

/// Probes a queen that is handling a long request, and returns when it fails a probe. `within` is the client's timeout.
pub(crate) async fn until_unresponsive(transport: &Transport, server: &str, within: Duration) {
    let (probe, within) = (Ask::read("/healthz"), PROBE_TIMEOUT.min(within));
    loop {
        sleep(PROBE_INTERVAL).await;
        if !matches!(timeout(within, transport.ask(server, &probe, Copies::Harmless)).await, Ok(Ok(_))) {
            return;
        }
    }
}

enum Verdict {
    Final,
    Retry,
    ThisCopyRefused,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scripted::{MockQueens, MockResponse};

    /// A mock cluster at feature level 3. Its first response is the cluster position, which the client requests before
    /// a write.
    fn at_level_3() -> MockQueens {
        MockQueens::default().respond("a:1", MockResponse::new(200, "", r#"{"position": "7"}"#))
    }

    #[tokio::test(start_paused = true)]
    async fn the_next_server_is_tried_after_a_gateway_error() {
        for (status, body) in [(502, "<html>"), (503, r#"{"type": "about:blank", "status": 503}"#), (504, "")] {
            let mock = MockQueens::default()
                .respond("a:1", MockResponse::new(status, "", body))
                .respond("b:1", MockResponse::new(200, "", ""));
            assert_eq!(mock.client().ask(&Ask::read("/")).await.expect("b responds").server, "b:1");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_write_has_an_unknown_outcome_after_a_gateway_error() {
        for status in [500, 502, 503, 504, 524] {
            let client = at_level_3().respond("a:1", MockResponse::new(status, "", "")).client();
            let result = client.ask(&Ask::change(hyper::Method::POST, "/")).await;
            assert!(matches!(result, Err(ClientError::OutcomeUnknown(_))), "{result:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_error_page_of_a_proxy_is_described_instead_of_printed() {
        let client = MockQueens::default().respond("a:1", MockResponse::new(404, "", "<html>")).client();
        let error = client.ask(&Ask::read("/v1/graphs")).await.expect_err("it is refused").to_string();
        assert!(error.contains("a:1 returned a web page (404 Not Found)") && !error.contains('<'), "{error}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_that_a_load_balancer_gave_to_a_silent_queen_is_sent_to_the_balancer_again() {
        let mock = MockQueens::default().respond("a:1", MockResponse::no_response());
        let mock = mock.respond("a:1", MockResponse::new(200, "", ""));
        let mut client = mock.client();
        client.servers = ["a:1/antfarm".to_owned()].into();
        client.ask(&Ask::read("/v1/graphs")).await.expect("the second try succeeds");
        assert_eq!(mock.requests(), ["a:1 GET /antfarm/v1/graphs"; 2]);
    }

    #[tokio::test(start_paused = true)]
    async fn after_an_untrusted_certificate_a_round_ends_although_slow_failures_overlap() {
        for untrusted in [None, Some("a:1: no trusted CA".to_owned())] {
            let slow = |mock: MockQueens, queen| mock.respond(queen, MockResponse::closed().after(4 * HEDGE_DELAY));
            let mock = ["a:1", "b:1"].repeat(4).into_iter().fold(MockQueens::default(), slow);
            let (client, ask, must_end) = (mock.client(), Ask::read("/"), untrusted.is_some());
            let search = Search::new(&client, &ask, Copies::Harmless, Instant::now() + client.timeout);
            assert!(Search { untrusted, ..search }.round(0).await.is_none());
            assert_eq!(mock.requests().len() == 2, must_end, "{:?}", mock.requests());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_queen_does_not_keep_the_others_from_being_asked_again() {
        for failure in [ProblemType::NoLeader, ProblemType::NoQuorum, ProblemType::OutcomeUnknown] {
            let mock = at_level_3().respond("a:1", MockResponse::no_response());
            let mock = (0..2).fold(mock, |mock, _| mock.respond("b:1", MockResponse::problem(failure)));
            let (client, began) = (mock.respond("b:1", MockResponse::new(200, "", "")).client(), Instant::now());
            let answer = client.ask(&Ask::change(hyper::Method::POST, "/")).await.expect("b leads by its third try");
            assert_eq!((answer.server.as_str(), began.elapsed()), ("b:1", 3 * HEDGE_DELAY));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_client_that_waits_for_a_quorum_outlasts_five_seconds_without_one() {
        let client = || {
            let no_quorum = |mock: MockQueens, _| mock.respond("a:1", MockResponse::problem(ProblemType::NoQuorum));
            (0..50).fold(MockQueens::default(), no_quorum).respond("a:1", MockResponse::new(200, "", "")).client()
        };
        let result = client().ask(&Ask::read("/")).await;
        assert!(matches!(result, Err(ClientError::NoLeader(_))), "{result:?}");
        client().waiting_for_quorum().ask(&Ask::read("/")).await.expect("the quorum returns within the timeout");
    }

    #[tokio::test(start_paused = true)]
    async fn a_write_has_an_unknown_outcome_if_a_no_quorum_error_shows_that_it_was_forwarded() {
        let ask = async |detail: &str| {
            let body = serde_json::to_string(&Problem::new(ProblemType::NoQuorum, detail.to_owned())).expect("JSON");
            let client = at_level_3().respond("a:1", MockResponse::new(503, "", &body)).client();
            client.ask(&Ask::change(hyper::Method::POST, "/")).await
        };
        // This is the error text of a 0.1.0 queen.
        let forwarded = ask("it was sent to a leader that did not answer, so it may or may not take effect").await;
        assert!(matches!(forwarded, Err(ClientError::OutcomeUnknown(_))), "{forwarded:?}");
        let refused = ask("nothing has happened").await;
        assert!(matches!(refused, Err(ClientError::NoLeader(_))), "{refused:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_large_request_is_resent_to_the_next_queen_only_after_the_first_fails_a_health_check() {
        let ok = || MockResponse::new(200, "", "");
        let mock = at_level_3().respond("a:1", MockResponse::no_response()).respond("b:1", ok().then_stall());
        let mock = (0..30).fold(mock, |mock, _| mock.respond("a:1", ok()));
        let answer = mock.client().ask(&Ask::post("/", vec![0; 1 << 20], "text/plain")).await;
        assert_eq!(answer.expect("the client outlasts its timeout of 10 s").server, "b:1");
        assert_eq!(
            mock.requests()[1..],
            [vec!["a:1 POST /"], vec!["a:1 GET /healthz"; 30], vec!["b:1 POST /"]].concat()
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_500_or_an_unknown_problem_type_is_not_retried() {
        for (status, body) in [(500, ""), (503, r#"{"type": "urn:antfarm:problem:future", "status": 503}"#)] {
            let result = MockQueens::default()
                .respond("a:1", MockResponse::new(status, "", body))
                .client()
                .ask(&Ask::read("/"))
                .await;
            assert!(matches!(result, Err(ClientError::Refused(_))), "{result:?}");
        }
    }
}

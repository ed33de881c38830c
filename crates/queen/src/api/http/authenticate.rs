//! Authenticates a request by its bearer token.
//!
//! A queen checks tokens against its own state, so known tokens work without a quorum. It looks up an unknown token at
//! the leader, because the entry that created the token may not have been applied here yet.

use std::time::Duration;

use antfarm_api::Operation;
use antfarm_api::views::TokenView;
use antfarm_model::{LogIndex, Name, TokenHash, TokenRole, WallTime};
use antfarm_scheduler::{State, Token};
use axum::body::to_bytes;
use axum::extract::Request;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use tokio::time::timeout;

use super::forward::FORWARDED;
use super::indexed::INDEX;
use super::leader::{LeaderCheck, Resend};
use super::problem::{Kind, Problem};
use crate::api::Api;

/// Maximum number of concurrent lookups of unknown tokens at the leader. This bounds the load that invalid tokens
/// cause.
pub(crate) const MAX_TOKEN_LOOKUPS: usize = 64;

/// Maximum size of the body of the leader's response.
const MAX_RESPONSE_BYTES: usize = 16 << 10;
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);

/// The token that authenticated a request.
#[derive(Debug, Clone)]
pub(crate) struct Caller {
    pub(crate) name: Name,
    pub(crate) role: TokenRole,
    hash: TokenHash,
    /// A log index at which the token was valid.
    valid_at: LogIndex,
}

/// Why a request is not authenticated. The error messages never echo client input, which could be a secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Denial {
    #[error("the request has no token")]
    Missing,
    #[error("the Authorization header must be `Bearer` followed by one token")]
    Malformed,
    #[error("the token is unknown to this cluster")]
    Unknown,
    #[error("the token {0} expired at {1}")]
    Expired(Name, WallTime),
    #[error("the token {0} was revoked")]
    Revoked(Name),
    #[error("the leader does not accept the token")]
    ByLeader,
}

/// Why [`Api::authenticate`] found no caller.
pub(crate) enum Unauthenticated {
    Denied(Denial),
    /// The token could not be checked, for example without a leader. Holds the error response to send.
    CheckFailed(Response),
}

impl From<Denial> for Problem {
    fn from(denial: Denial) -> Self {
        let hint = "set ANTFARM_TOKEN to a valid one; an operator can create it with `antfarm token create`";
        Self::new(Kind::Unauthorized, format!("{denial}: {hint}"))
    }
}

/// The hash of the request's bearer token.
pub(crate) fn bearer_token_hash(headers: &HeaderMap) -> Result<TokenHash, Denial> {
    let mut values = headers.get_all(header::AUTHORIZATION).iter();
    let text = values.next().ok_or(Denial::Missing)?.to_str().map_err(|_| Denial::Malformed)?;
    let mut words = text.split_ascii_whitespace();
    let is_bearer = words.next().is_some_and(|scheme| scheme.eq_ignore_ascii_case("bearer"));
    match (words.next(), words.next(), values.next()) {
        (Some(secret), None, None) if is_bearer => Ok(TokenHash::of(secret.as_bytes())),
        (None, None, None) if is_bearer => Err(Denial::Missing),
        _ => Err(Denial::Malformed),
    }
}

impl Api {
    pub(crate) async fn authenticate(&self, headers: &HeaderMap) -> Result<Caller, Unauthenticated> {
        let hash = bearer_token_hash(headers).map_err(Unauthenticated::Denied)?;
        match self.shared.replica.read(|state| (self.valid_token(state, hash), state.applied().index)) {
            (Ok(Token { name, role, .. }), valid_at) => Ok(Caller { name, role, hash, valid_at }),
            (Err(Denial::Unknown), _) => Box::pin(self.authenticate_at_leader(headers, hash)).await,
            (Err(denial), _) => Err(Unauthenticated::Denied(denial)),
        }
    }

    /// Checks that a caller's token has neither expired nor been revoked since it was authenticated.
    pub(crate) fn revalidate(&self, caller: &Caller) -> Result<(), Denial> {
        self.shared.replica.read(|state| match self.valid_token(state, caller.hash) {
            Ok(_) => Ok(()),
            // The leader validated this token. It is unknown here because this queen lags, or is not configured with
            // that bootstrap token.
            Err(Denial::Unknown)
                if state.applied().index < caller.valid_at || caller.name.as_str() == Token::BOOTSTRAP =>
            {
                Ok(())
            }
            Err(denial) => Err(denial),
        })
    }

    /// Looks up a token and checks that it is valid. The state is checked before the configuration, so that a revoked
    /// bootstrap token stays revoked.
    pub(crate) fn valid_token(&self, state: &State, hash: TokenHash) -> Result<Token, Denial> {
        let bootstrap = || (self.bootstrap_token == Some(hash)).then(Token::bootstrap);
        let token = state.token(&hash).cloned().or_else(bootstrap).ok_or(Denial::Unknown)?;
        match token.expires_at {
            _ if token.revoked.is_some() => Err(Denial::Revoked(token.name)),
            Some(at) if token.is_expired(self.token_time(state)) => Err(Denial::Expired(token.name, at)),
            Some(_) | None => Ok(token),
        }
    }

    /// The time against which expiry is checked: the later of cluster time and this queen's wall clock, because cluster
    /// time does not advance without a quorum.
    pub(crate) fn token_time(&self, state: &State) -> WallTime {
        state.wall().max(WallTime(self.shared.env.wall_ms()))
    }

    /// Asks the leader for the token's record in a linearizable read, passing on the client's `Authorization` header.
    async fn authenticate_at_leader(&self, headers: &HeaderMap, hash: TokenHash) -> Result<Caller, Unauthenticated> {
        let check_failed = |problem: Problem| Unauthenticated::CheckFailed(problem.into_response());
        let _permit = self.token_lookups.try_acquire().map_err(|_| {
            check_failed(Problem::not_ready("too many unknown tokens are being checked: try again in a moment"))
        })?;
        let (mut request, ()) =
            Request::get(Operation::ShowOwnToken.path()).body(()).expect("the path is a URI").into_parts();
        for name in [header::AUTHORIZATION, FORWARDED] {
            request.headers.extend(headers.get(&name).map(|value| (name.clone(), value.clone())));
        }
        let run_locally = |_| std::future::ready(self.own_token(hash).into_response());
        let response =
            self.run_or_forward(request, &Bytes::new(), (LeaderCheck::Current, Resend::Harmless), run_locally).await;
        match response.status() {
            StatusCode::OK => {
                let unreadable = Problem::not_ready("cannot read the leader's check of the token");
                parse_caller(response, hash).await.ok_or_else(|| check_failed(unreadable))
            }
            // A leader of version 0.1.0 has no such route, and no tokens.
            StatusCode::UNAUTHORIZED | StatusCode::NOT_FOUND => {
                let here = self.shared.replica.read(|state| self.valid_token(state, hash));
                Err(Unauthenticated::Denied(here.err().unwrap_or(Denial::ByLeader)))
            }
            _ => Err(Unauthenticated::CheckFailed(response)),
        }
    }
}

async fn parse_caller(response: Response, hash: TokenHash) -> Option<Caller> {
    let valid_at = LogIndex(response.headers().get(INDEX)?.to_str().ok()?.parse().ok()?);
    let body = timeout(RESPONSE_TIMEOUT, to_bytes(response.into_body(), MAX_RESPONSE_BYTES));
    let TokenView { name, role, .. } = super::extract::json(&body.await.ok()?.ok()?).ok()?;
    Some(Caller { name: Name::new(&name).ok()?, role: TokenRole::from_name(role.as_str())?, hash, valid_at })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_must_have_exactly_one_well_formed_bearer_token() {
        let read = |values: &[&str]| {
            let values = values.iter().map(|value| value.as_bytes().try_into().expect("a value"));
            bearer_token_hash(&values.map(|value| (header::AUTHORIZATION, value)).collect())
        };
        for valid in ["Bearer abc", "bearer  abc "] {
            assert_eq!(read(&[valid]), Ok(TokenHash::of(b"abc")));
        }
        assert_eq!((read(&[]), read(&["Bearer "])), (Err(Denial::Missing), Err(Denial::Missing)));
        for invalid in [&["abc"][..], &["Basic abc"], &["Bearer a b"], &["Bearer é"], &["Bearer a", "Bearer a"], &[""]]
        {
            assert_eq!(read(invalid), Err(Denial::Malformed), "{invalid:?}");
        }
    }
}

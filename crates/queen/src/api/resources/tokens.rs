//! Lists, creates and revokes tokens.

use antfarm_api::TokenState;
use antfarm_api::requests::{NoQuery, TokenRequest};
use antfarm_api::views::{TokenList, TokenView};
use antfarm_model::{Name, Span, TokenHash, TokenRole, TokenSecret, WallTime};
use antfarm_scheduler::{AccessCommand, Command, Refusal, Stamp, Token};
use axum::Json;
use axum::extract::Path;
use axum::http::{HeaderMap, StatusCode};
use bytes::Bytes;

use crate::api::Api;
use crate::api::http::authenticate::bearer_token_hash;
use crate::api::http::extract::json;
use crate::api::http::indexed::Indexed;
use crate::api::http::problem::Problem;

/// Returns the caller's token. The token is checked even without `auth.enabled`, because followers with authentication
/// enabled use this route to validate tokens.
pub(crate) async fn show_own(api: Api, headers: HeaderMap, _: NoQuery) -> Result<Indexed<TokenView>, Problem> {
    api.own_token(bearer_token_hash(&headers)?)
}

pub(crate) async fn list(api: Api, _: NoQuery) -> Json<TokenList> {
    let mut tokens: Vec<TokenView> = api.shared.replica.read(|state| {
        let bootstrap = api.bootstrap_token.filter(|hash| state.token(hash).is_none()).map(|_| Token::bootstrap());
        let now = api.token_time(state);
        state.tokens().map(|(_, token)| token).chain(&bootstrap).map(|token| view(token, now)).collect()
    });
    tokens.sort_by_cached_key(|token| (token.name.clone(), token.revoked_at.is_none(), token.revoked_at.clone()));
    Json(TokenList { tokens })
}

pub(crate) async fn create(
    api: Api,
    Path(name): Path<String>,
    _: NoQuery,
    body: Bytes,
) -> Result<(StatusCode, Json<TokenView>), Problem> {
    let (name, TokenRequest { role, sha256, expires_in }) = (token_name(&name)?, json(&body)?);
    let role = TokenRole::from_name(role.as_str());
    let role = role.ok_or_else(|| Problem::bad_request("role must be read, submit or operate"))?;
    let hash: TokenHash = sha256.parse().map_err(|error| Problem::bad_request(format!("sha256: {error}")))?;
    let ttl = expires_in.as_deref().map(ttl).transpose()?;
    if api.bootstrap_token == Some(hash) {
        return Err(Refusal::TokenSecretUsed.into());
    }
    let stored = || api.shared.replica.read(|state| state.token(&hash).map(|token| view(token, api.token_time(state))));
    let status = if stored().is_some() { StatusCode::OK } else { StatusCode::CREATED };
    api.propose(Command::Access(AccessCommand::CreateToken { name, role, hash, ttl })).await?;
    Ok((status, Json(stored().ok_or_else(Problem::outcome_unknown)?)))
}

pub(crate) async fn revoke(api: Api, Path(name): Path<String>, _: NoQuery) -> Result<StatusCode, Problem> {
    let name = token_name(&name)?;
    let command = match api.bootstrap_token {
        Some(hash) if name.as_str() == Token::BOOTSTRAP => AccessCommand::RevokeBootstrapToken(hash),
        Some(_) | None => AccessCommand::RevokeToken(name),
    };
    api.propose(Command::Access(command)).await?;
    Ok(StatusCode::NO_CONTENT)
}

impl Api {
    pub(crate) fn own_token(&self, hash: TokenHash) -> Result<Indexed<TokenView>, Problem> {
        self.shared.replica.read(|state| {
            let token = self.valid_token(state, hash)?;
            Ok(Indexed { at: state.applied().index, view: view(&token, state.wall()) })
        })
    }
}

/// Parses a token name. A name that looks like a secret is refused, because names are logged and visible to all
/// readers.
fn token_name(text: &str) -> Result<Name, Problem> {
    if text.starts_with(TokenSecret::PREFIX) {
        let prefix = TokenSecret::PREFIX;
        return Err(Problem::bad_request(format!("a token's name must not start with {prefix}, as its secret does")));
    }
    Name::new(text).map_err(|error| Problem::bad_request(format!("invalid token name: {error}")))
}

fn ttl(text: &str) -> Result<Span, Problem> {
    match text.parse() {
        Ok(Span(0)) => Err(Problem::bad_request("expires_in must be greater than zero")),
        Ok(ttl) => Ok(ttl),
        Err(error) => Err(Problem::bad_request(format!("expires_in: {error}"))),
    }
}

fn view(token: &Token, now: WallTime) -> TokenView {
    let at = |stamp: Option<&Stamp>| stamp.map(|stamp| stamp.at.to_string());
    let by = |stamp: Option<&Stamp>| stamp?.by.as_ref().map(Name::to_string);
    let (created, revoked) = (token.created.as_ref(), token.revoked.as_ref());
    TokenView {
        name: token.name.to_string(),
        role: antfarm_api::TokenRole::from_name(token.role.as_str()),
        state: match revoked {
            Some(_) => TokenState::Revoked,
            None if token.is_expired(now) => TokenState::Expired,
            None => TokenState::Active,
        },
        expires_at: token.expires_at.map(|at| at.to_string()),
        created_at: at(created),
        created_by: by(created),
        revoked_at: at(revoked),
        revoked_by: by(revoked),
    }
}

//! The access control state: API tokens and revoked foragers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use antfarm_model::{Name, TokenHash, TokenRole, WallTime};

use crate::collections::{of_map, of_set};

/// An API token, without its secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Token {
    /// The name, unique among tokens that are not revoked.
    pub name: Name,
    /// The token's permissions.
    pub role: TokenRole,
    /// When the token expires, by the cluster's wall clock.
    pub expires_at: Option<WallTime>,
    /// When and by whom the token was created; `None` for a bootstrap token.
    pub created: Option<Stamp>,
    /// When and by whom the token was revoked, if it was.
    pub revoked: Option<Stamp>,
}

/// When a change was made, and by whom.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stamp {
    /// The cluster's wall time.
    pub at: WallTime,
    /// The name of the caller's token; `None` without authentication.
    pub by: Option<Name>,
}

/// The replicated access control state. Clones share unchanged data.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Access {
    pub(crate) tokens: Arc<BTreeMap<TokenHash, Token>>,
    /// The tokens ordered by expiry time, derived from `tokens`.
    pub(crate) expiries: Arc<BTreeSet<(WallTime, TokenHash)>>,
    pub(crate) revoked_foragers: Arc<BTreeMap<Name, Stamp>>,
}

impl Token {
    /// The reserved name of the token in the queens' configuration.
    pub const BOOTSTRAP: &str = "bootstrap";

    /// Maximum number of created tokens. At the limit, a new token replaces the token that was revoked or expired
    /// first.
    pub const MAX_CREATED: usize = 1_024;

    /// Maximum number of revoked bootstrap tokens. They are never dropped, because a configuration may still hold them.
    pub const MAX_BOOTSTRAP: usize = 256;

    /// The record for the bootstrap token, which `auth.bootstrap_token_sha256` configures.
    pub fn bootstrap() -> Self {
        let name = Name::new(Self::BOOTSTRAP).expect("it is a valid name");
        Self { name, role: TokenRole::Operate, expires_at: None, created: None, revoked: None }
    }

    /// Whether the token comes from the queens' configuration.
    pub fn is_bootstrap(&self) -> bool {
        self.created.is_none()
    }

    /// Whether the token has expired at `now`.
    pub fn is_expired(&self, now: WallTime) -> bool {
        self.expires_at.is_some_and(|at| at <= now)
    }
}

impl Access {
    /// Adds a token, or replaces the one with this hash.
    pub(crate) fn put_token(&mut self, hash: TokenHash, token: Token) {
        self.remove_token(hash);
        Arc::make_mut(&mut self.expiries).extend(token.expires_at.map(|at| (at, hash)));
        Arc::make_mut(&mut self.tokens).insert(hash, token);
    }

    pub(crate) fn remove_token(&mut self, hash: TokenHash) {
        if let Some(at) = Arc::make_mut(&mut self.tokens).remove(&hash).and_then(|token| token.expires_at) {
            Arc::make_mut(&mut self.expiries).remove(&(at, hash));
        }
    }

    /// Memory use in bytes, excluding the text of names.
    pub(crate) fn bytes(&self) -> usize {
        of_map(&self.tokens) + of_set(&self.expiries) + of_map(&self.revoked_foragers)
    }
}

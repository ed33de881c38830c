//! Who may use the cluster: API tokens and revoked foragers.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

use antfarm_model::{ForagerNo, GraphNo, MemberId, Name, Span, TokenHash, TokenRole, WallTime};
use serde::{Deserialize, Serialize};

use crate::levels::Rule;
use crate::memory::{of_map, of_set};
use crate::state::State;

/// A change to access control, or a record of who made a change. Each command is idempotent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AccessCommand {
    /// Attributes the next command of the entry to the token with this name.
    Author(Name),
    /// Adds a token. An expired token with the same name is revoked.
    CreateToken {
        /// The token's name.
        name: Name,
        /// The token's permissions.
        role: TokenRole,
        /// The hash of its secret.
        hash: TokenHash,
        /// The time until it expires, if it does.
        ttl: Option<Span>,
    },
    /// Revokes the token with this name.
    RevokeToken(Name),
    /// Permanently revokes a token that only the queens' configuration holds.
    RevokeBootstrapToken(TokenHash),
    /// Permanently revokes a forager name, registered or not. The proposer must grant it no lease afterwards.
    RevokeForager(Name),
    /// Emits an event for a change that the state machine does not make itself, such as a membership change.
    Announce {
        /// The action, such as `member_added`.
        action: Name,
        /// The affected member, if any.
        member: Option<MemberId>,
    },
}

/// The effect of an [`AccessCommand`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AccessEvent {
    /// A token was created or revoked.
    Token {
        /// The token's name.
        name: Name,
        /// Whether it was revoked.
        revoked: bool,
    },
    /// A forager name was revoked.
    ForagerRevoked(Name),
    /// See [`AccessCommand::Announce`].
    Announced {
        /// The action, such as `member_added`.
        action: Name,
        /// The affected member, if any.
        member: Option<MemberId>,
    },
}

/// An API token, without its secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Token {
    /// The name, unique among tokens that are not revoked.
    pub name: Name,
    /// The token's permissions.
    pub role: TokenRole,
    /// When it expires, by the cluster's wall clock.
    pub expires_at: Option<WallTime>,
    /// When and by whom it was created; `None` for a bootstrap token.
    pub created: Option<Stamp>,
    /// When and by whom it was revoked, if it was.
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
    /// Derived from `tokens`.
    expiries: Arc<BTreeSet<(WallTime, TokenHash)>>,
    pub(crate) revoked_foragers: Arc<BTreeMap<Name, Stamp>>,
}

impl AccessCommand {
    /// The registered forager that this command revokes.
    pub fn revoked_forager(&self, state: &State) -> Option<ForagerNo> {
        let Self::RevokeForager(name) = self else { return None };
        state.forager_named(name.as_str()).map(|forager| forager.no)
    }
}

impl Token {
    /// The reserved name of the token in the queens' configuration.
    pub const BOOTSTRAP: &str = "bootstrap";

    /// Maximum number of created tokens. At the limit, a new one replaces the one that was revoked or expired first.
    pub const MAX_CREATED: usize = 1_024;

    /// Maximum number of revoked bootstrap tokens. They are never dropped, because a configuration may still hold them.
    pub const MAX_BOOTSTRAP: usize = 256;

    /// The token of `auth.bootstrap_token_sha256`.
    pub fn bootstrap() -> Self {
        let name = Name::new(Self::BOOTSTRAP).expect("it is a valid name");
        Self { name, role: TokenRole::Operate, expires_at: None, created: None, revoked: None }
    }

    /// Whether it comes from the queens' configuration.
    pub fn is_bootstrap(&self) -> bool {
        self.created.is_none()
    }

    /// Whether the token has expired at `now`.
    pub fn is_expired(&self, now: WallTime) -> bool {
        self.expires_at.is_some_and(|at| at <= now)
    }
}

impl State {
    /// Maximum number of revoked forager names.
    pub const MAX_REVOKED_FORAGERS: usize = 4_096;

    /// The token whose secret has this hash, even if it is revoked or expired.
    pub fn token(&self, hash: &TokenHash) -> Option<&Token> {
        self.core.access.tokens.get(hash)
    }

    /// All stored tokens, in the order of their hashes.
    pub fn tokens(&self) -> impl Iterator<Item = (&TokenHash, &Token)> {
        self.core.access.tokens.iter()
    }

    /// Whether a forager name is revoked.
    pub fn is_forager_revoked(&self, name: &str) -> bool {
        self.core.access.revoked_foragers.contains_key(name)
    }

    /// The revoked forager names, in order.
    pub fn revoked_foragers(&self) -> &BTreeMap<Name, Stamp> {
        &self.core.access.revoked_foragers
    }

    /// The name of the token that submitted a graph, if one did.
    pub fn submitter(&self, graph: GraphNo) -> Option<&Name> {
        self.graph(graph)?.submitter.as_ref()
    }

    /// Whether moving the wall clock to `wall` would expire a token.
    pub(crate) fn is_expiry_due(&self, wall: WallTime) -> bool {
        let after_now = (Bound::Excluded((self.core.wall, TokenHash([u8::MAX; 32]))), Bound::Unbounded);
        self.core.access.expiries.range(after_now).next().is_some_and(|(at, _)| *at <= wall)
    }

    pub(crate) fn check_access(&self) {
        let access = &self.core.access;
        let Access { tokens, expiries, revoked_foragers } = access;
        assert!(self.follows(Rule::AccessControl) || *access == Access::default(), "access needs level 2");
        let (bootstrap, created): (Vec<&Token>, Vec<&Token>) = tokens.values().partition(|token| token.is_bootstrap());
        assert!(created.len() <= Token::MAX_CREATED && bootstrap.len() <= Token::MAX_BOOTSTRAP, "tokens are bounded");
        assert!(bootstrap.iter().all(|token| token.revoked.is_some()), "a stored bootstrap token is revoked");
        let mut names = BTreeSet::new();
        for token in created.iter().filter(|token| token.revoked.is_none()) {
            assert!(names.insert(&token.name), "token {}: only one has this name", token.name);
        }
        let derived: BTreeSet<_> = tokens.iter().filter_map(|(hash, token)| Some((token.expires_at?, *hash))).collect();
        assert_eq!(**expiries, derived, "the expiry times are derived");
        assert!(revoked_foragers.len() <= Self::MAX_REVOKED_FORAGERS, "revoked foragers are bounded");
        for forager in self.foragers().filter(|forager| revoked_foragers.contains_key(&forager.name)) {
            assert!(forager.suspect || forager.lost, "forager {}: revoked, so it takes no work", forager.name);
        }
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

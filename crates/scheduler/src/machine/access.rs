//! Queries about tokens, revoked foragers and submitters.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use antfarm_model::{ForagerNo, GraphNo, Name, TokenHash, WallTime};

use super::State;
use crate::command::AccessCommand;
use crate::levels::Rule;
use crate::state::{Access, Stamp, Token};

impl AccessCommand {
    /// The registered forager that this command revokes.
    pub fn revoked_forager(&self, state: &State) -> Option<ForagerNo> {
        let Self::RevokeForager(name) = self else { return None };
        state.forager_named(name.as_str()).map(|forager| forager.no)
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

    /// The name of the token that submitted a graph, if it was submitted with a token.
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

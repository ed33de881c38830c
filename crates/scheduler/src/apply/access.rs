//! `Access`: creates and revokes tokens, revokes foragers, and attributes changes to their authors.

use std::sync::Arc;

use antfarm_model::{Name, Span, TokenHash, TokenRole};

use super::{Answer, Step};
use crate::command::{AccessCommand, AccessEvent, Event, Refusal};
use crate::machine::State;
use crate::state::{Reply, Stamp, Token};

impl Step<'_> {
    pub(super) fn access(&mut self, command: &AccessCommand) -> Answer {
        match command {
            AccessCommand::Author(name) => self.next_author = Some(name.clone()),
            AccessCommand::CreateToken { name, role, hash, ttl } => self.create_token(name, *role, *hash, *ttl)?,
            AccessCommand::RevokeToken(name) => self.revoke_token(name)?,
            AccessCommand::RevokeBootstrapToken(hash) => self.revoke_bootstrap_token(*hash)?,
            AccessCommand::RevokeForager(name) => self.revoke_forager(name)?,
            AccessCommand::Announce { action, member } => {
                self.emit(Event::Access(AccessEvent::Announced { action: action.clone(), member: *member }));
            }
        }
        Ok(Reply::Done)
    }

    fn create_token(
        &mut self,
        name: &Name,
        role: TokenRole,
        hash: TokenHash,
        ttl: Option<Span>,
    ) -> Result<(), Refusal> {
        if let Some(known) = self.state.token(&hash) {
            let is_retry = (&known.name, known.role) == (name, role) && known.revoked.is_none();
            return is_retry.then_some(()).ok_or(Refusal::TokenSecretUsed);
        }
        let namesake = self.unrevoked_token(name);
        if name.as_str() == Token::BOOTSTRAP || namesake.as_ref().is_some_and(|(_, old)| !old.is_expired(self.wall())) {
            return Err(Refusal::TokenNameTaken(name.clone()));
        }
        let dropped = self.token_to_drop()?;
        // Revoke the expired token of the same name, or `RewindWall` could make it valid again.
        if let Some((hash, expired)) = namesake {
            self.store_revoked(hash, expired);
        }
        if let Some(dropped) = dropped {
            self.state.core.access.remove_token(dropped);
        }
        let expires_at = ttl.map(|ttl| self.wall().plus(ttl));
        let token = Token { name: name.clone(), role, expires_at, created: Some(self.stamp()), revoked: None };
        self.state.core.access.put_token(hash, token);
        self.emit(Event::Access(AccessEvent::Token { name: name.clone(), revoked: false }));
        Ok(())
    }

    /// The token to evict for a new one, if the limit is reached.
    fn token_to_drop(&self) -> Result<Option<TokenHash>, Refusal> {
        let created = || self.state.tokens().filter(|(_, token)| !token.is_bootstrap());
        if created().count() < Token::MAX_CREATED {
            return Ok(None);
        }
        let ended = created().filter_map(|(hash, token)| {
            let expired_at = token.expires_at.filter(|_| token.is_expired(self.wall()));
            Some((token.revoked.as_ref().map(|revoked| revoked.at).or(expired_at)?, *hash))
        });
        ended.min().map(|(_, hash)| Some(hash)).ok_or(Refusal::TooManyTokens(Token::MAX_CREATED))
    }

    fn revoke_token(&mut self, name: &Name) -> Result<(), Refusal> {
        if let Some((hash, token)) = self.unrevoked_token(name) {
            self.store_revoked(hash, token);
        }
        let is_known = self.state.tokens().any(|(_, token)| token.name == *name);
        is_known.then_some(()).ok_or_else(|| Refusal::UnknownToken(name.clone()))
    }

    fn revoke_bootstrap_token(&mut self, hash: TokenHash) -> Result<(), Refusal> {
        // The configured hash may belong to a token that was created through the API. That token's record is then
        // replaced by a bootstrap record, which is never evicted.
        if self.state.token(&hash).is_some_and(Token::is_bootstrap) {
            return Ok(());
        }
        if self.state.tokens().filter(|(_, token)| token.is_bootstrap()).count() >= Token::MAX_BOOTSTRAP {
            return Err(Refusal::TooManyBootstrapTokens(Token::MAX_BOOTSTRAP));
        }
        self.store_revoked(hash, Token::bootstrap());
        Ok(())
    }

    fn store_revoked(&mut self, hash: TokenHash, token: Token) {
        self.emit(Event::Access(AccessEvent::Token { name: token.name.clone(), revoked: true }));
        let revoked = Some(self.stamp());
        self.state.core.access.put_token(hash, Token { revoked, ..token });
    }

    fn unrevoked_token(&self, name: &Name) -> Option<(TokenHash, Token)> {
        let found = self.state.tokens().find(|(_, token)| token.name == *name && token.revoked.is_none());
        found.map(|(hash, token)| (*hash, token.clone()))
    }

    /// Makes the forager permanently suspect. It becomes lost only after its lease expires, because its programs may
    /// still run.
    fn revoke_forager(&mut self, name: &Name) -> Result<(), Refusal> {
        if self.state.is_forager_revoked(name.as_str()) {
            return Ok(());
        }
        if self.state.revoked_foragers().len() >= State::MAX_REVOKED_FORAGERS {
            return Err(Refusal::TooManyRevokedForagers(State::MAX_REVOKED_FORAGERS));
        }
        let stamp = self.stamp();
        Arc::make_mut(&mut self.state.core.access.revoked_foragers).insert(name.clone(), stamp);
        self.emit(Event::Access(AccessEvent::ForagerRevoked(name.clone())));
        if let Some(record) = self.state.forager_named(name.as_str()) {
            self.suspect(record.no, record.incarnation)?;
        }
        Ok(())
    }

    fn stamp(&self) -> Stamp {
        Stamp { at: self.wall(), by: self.author.clone() }
    }
}

//! The commands and events of access control.

use antfarm_model::{MemberId, Name, Span, TokenHash, TokenRole};
use serde::{Deserialize, Serialize};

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
        /// The hash of the token's secret.
        hash: TokenHash,
        /// The token's lifetime; `None` if it never expires.
        ttl: Option<Span>,
    },
    /// Revokes the token with this name.
    RevokeToken(Name),
    /// Permanently revokes a bootstrap token, which is defined in the queens' configuration rather than in the state.
    RevokeBootstrapToken(TokenHash),
    /// Permanently revokes a forager name, registered or not. The proposer must grant that forager no lease afterwards.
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
        /// Whether the token was revoked.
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

//! Responses about tokens and revoked foragers.

use serde::{Deserialize, Serialize};

use crate::{TokenRole, TokenState};

/// An API token, without its secret or hash.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = Token))]
pub struct TokenView {
    /// The token name.
    pub name: String,
    /// The token's role.
    pub role: TokenRole,
    /// Whether the token is active, expired or revoked.
    pub state: TokenState,
    /// Expiry time (RFC 3339); null if it never expires.
    pub expires_at: Option<String>,
    /// Creation time (RFC 3339); null for a bootstrap token.
    pub created_at: Option<String>,
    /// The name of the token that created this token, if any.
    pub created_by: Option<String>,
    /// Revocation time (RFC 3339); null unless the token is revoked.
    pub revoked_at: Option<String>,
    /// The name of the token that revoked this token, if any.
    pub revoked_by: Option<String>,
}

/// All tokens.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct TokenList {
    /// The tokens, sorted by name. A revoked token can share its name with a later token.
    pub tokens: Vec<TokenView>,
}

/// A forager name that can no longer connect.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct RevokedForager {
    /// The forager name.
    pub name: String,
    /// Revocation time (RFC 3339).
    pub revoked_at: String,
    /// The name of the token that revoked the forager name, if any.
    pub revoked_by: Option<String>,
}

/// All revoked forager names.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct RevokedForagerList {
    /// The revoked forager names, sorted by name.
    pub revoked: Vec<RevokedForager>,
}

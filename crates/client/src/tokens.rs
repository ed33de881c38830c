//! Requests for tokens and forager revocation.

use antfarm_api::Operation;
use antfarm_api::requests::TokenRequest;
use antfarm_api::views::{RevokedForager, RevokedForagerList, TokenList, TokenView};
use antfarm_model::{Span, TokenHash, TokenRole};
use serde_json::json;

use crate::address::path;
use crate::client::Client;
use crate::error::ClientError;

impl Client {
    /// Creates a token for the secret with this hash; see [`TokenSecret`](antfarm_model::TokenSecret). After an unknown
    /// outcome, repeat the call with the same hash. Needs feature level 2.
    pub async fn create_token(
        &self,
        name: &str,
        role: TokenRole,
        hash: TokenHash,
        expires_in: Option<Span>,
    ) -> Result<TokenView, ClientError> {
        let request = TokenRequest {
            role: antfarm_api::TokenRole::from_name(role.as_str()),
            sha256: hash.to_string(),
            expires_in: expires_in.map(|span| span.to_string()),
        };
        self.put(path(Operation::CreateToken, &[name]), &request).await.map_err(ClientError::or_unknown_route)
    }

    /// All tokens by name, including expired and revoked ones.
    pub async fn tokens(&self) -> Result<Vec<TokenView>, ClientError> {
        let TokenList { tokens } =
            self.read(path(Operation::ListTokens, &[])).await.map_err(ClientError::or_unknown_route)?;
        Ok(tokens)
    }

    /// The token that this client presents.
    pub async fn own_token(&self) -> Result<TokenView, ClientError> {
        self.read(path(Operation::ShowOwnToken, &[])).await.map_err(ClientError::or_unknown_route)
    }

    /// Revokes a token. Needs feature level 2.
    pub async fn revoke_token(&self, name: &str) -> Result<(), ClientError> {
        self.delete(path(Operation::RevokeToken, &[name])).await
    }

    /// Permanently revokes a forager name, registered or not. Needs feature level 2.
    pub async fn revoke_forager(&self, name: &str) -> Result<RevokedForager, ClientError> {
        self.post(path(Operation::RevokeForager, &[name]), &json!({})).await.map_err(ClientError::or_unknown_route)
    }

    /// All revoked forager names. A queen of version 0.1.0 has none.
    pub async fn revoked_foragers(&self) -> Result<Vec<RevokedForager>, ClientError> {
        match self.read(path(Operation::ListRevokedForagers, &[])).await {
            Ok(RevokedForagerList { revoked }) => Ok(revoked),
            Err(error) if error.is_not_found() => Ok(Vec::new()),
            Err(error) => Err(error),
        }
    }
}

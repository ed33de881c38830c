//! API tokens: their secrets, hashes and roles.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

/// A token's permissions. Each role includes the permissions of the weaker roles.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum TokenRole {
    /// May read everything except the list of tokens.
    Read,
    /// May read, and may submit and control graphs.
    Submit,
    /// May do everything.
    Operate,
}

/// The secret that a client sends to authenticate. This type has no `Display`, and its `Debug` output is redacted.
#[derive(Clone, PartialEq, Eq)]
pub struct TokenSecret(String);

/// The SHA-256 hash of a secret's text, which is all that a queen stores.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TokenHash(pub [u8; 32]);

/// The error for text that is not a [`TokenHash`]. It does not quote the text, which may be a secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a token's hash is 64 hexadecimal digits")]
pub struct InvalidTokenHash;

impl TokenRole {
    /// Every role, from the weakest to the strongest.
    pub const ALL: [Self; 3] = [Self::Read, Self::Submit, Self::Operate];

    /// The role's name in the API and on the command line.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Submit => "submit",
            Self::Operate => "operate",
        }
    }

    /// The role with this name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|role| role.as_str() == name)
    }
}

impl TokenSecret {
    /// The prefix of every generated secret, which lets secret scanners recognize leaked tokens.
    pub const PREFIX: &str = "aft_";

    /// A new secret. `bytes` must come from a cryptographically secure generator.
    pub fn from_random(bytes: [u8; 32]) -> Self {
        Self(format!("{}{}", Self::PREFIX, Hex(&bytes)))
    }

    /// The secret in plain text, for an `Authorization` header or for printing once when the token is created.
    pub fn expose(&self) -> &str {
        &self.0
    }

    /// The hash by which the cluster identifies this secret.
    pub fn hash(&self) -> TokenHash {
        TokenHash::of(self.0.as_bytes())
    }
}

impl From<String> for TokenSecret {
    fn from(text: String) -> Self {
        Self(text)
    }
}

impl TokenHash {
    /// Hashes a secret. Generated secrets have 256 random bits, so they need neither a salt nor a slow hash.
    pub fn of(secret: &[u8]) -> Self {
        Self(Sha256::digest(secret).into())
    }
}

impl FromStr for TokenHash {
    type Err = InvalidTokenHash;

    fn from_str(text: &str) -> Result<Self, InvalidTokenHash> {
        let mut digits = text.chars().map(|digit| digit.to_digit(16).and_then(|value| u8::try_from(value).ok()));
        let mut bytes = [0; 32];
        for byte in &mut bytes {
            let (high, low) = digits.next().flatten().zip(digits.next().flatten()).ok_or(InvalidTokenHash)?;
            *byte = (high << 4) | low;
        }
        digits.next().is_none().then_some(Self(bytes)).ok_or(InvalidTokenHash)
    }
}

impl fmt::Display for TokenRole {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl fmt::Debug for TokenSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TokenSecret(redacted)")
    }
}

impl fmt::Display for TokenHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Hex(&self.0).fmt(f)
    }
}

struct Hex<'a>(&'a [u8]);

impl fmt::Display for Hex<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_hash_is_the_sha_256_of_the_secret_including_its_prefix() {
        let secret = TokenSecret::from_random([0xab; 32]);
        assert_eq!(secret.expose(), format!("aft_{}", "ab".repeat(32)));
        assert_eq!(secret.hash().to_string(), "036279b62375292648db9b82da5c2991012d9cdc6591e9faee479a6e98f9cef4");
        assert!(!format!("{secret:?}").contains("abab"));
    }

    #[test]
    fn a_token_hash_must_have_64_uppercase_or_lowercase_hex_digits() {
        let hash = TokenHash::of(b"x");
        let text = hash.to_string();
        assert_eq!((text.parse(), text.to_uppercase().parse()), (Ok(hash), Ok(hash)));
        for invalid in ["", &text[1..], &format!("{text}0"), &format!("+{}", &text[1..]), &"é".repeat(32)] {
            assert_eq!(invalid.parse::<TokenHash>(), Err(InvalidTokenHash), "{invalid}");
        }
    }
}

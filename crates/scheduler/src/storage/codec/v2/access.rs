//! The stored forms of access commands and records.

use antfarm_model::{Name, TokenHash, TokenRole};

use crate::command::AccessCommand;
use crate::state::{Stamp, Token};
use crate::storage::codec::frozen::{Frozen, frozen, unwrapped};
use crate::storage::snapshot::AccessRecord;

unwrapped!([u8; 32]: TokenHash);

frozen! {
    enum AccessCommandV2 for AccessCommand {
        Author(name: Name),
        CreateToken { name: Name, role: TokenRoleV2, hash: [u8; 32], ttl: Option<u64> },
        RevokeToken(name: Name),
        RevokeBootstrapToken(hash: [u8; 32]),
        RevokeForager(name: Name),
        Announce { action: Name, member: Option<u64> },
    }
}

frozen! {
    enum AccessRecordV2 for AccessRecord {
        Token { hash: [u8; 32], token: TokenV2 },
        RevokedForager { name: Name, revoked: StampV2 },
        Submitter { graph: u64, by: Name },
    }
}

frozen! {
    struct TokenV2 for Token {
        name: Name,
        role: TokenRoleV2,
        expires_at: Option<u64>,
        created: Option<StampV2>,
        revoked: Option<StampV2>,
    }
}

frozen! { struct StampV2 for Stamp { at: u64, by: Option<Name> } }
frozen! { enum TokenRoleV2 for TokenRole { Read, Submit, Operate } }

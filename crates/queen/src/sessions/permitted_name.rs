//! Determines which forager names a connection may use.

use antfarm_env::{Identity, Peer};
use antfarm_model::Name;
use antfarm_scheduler::State;

use crate::shared::Shared;

/// The forager names that a session may use.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum PermittedName {
    /// Any name, because the connection has no TLS.
    Any,
    /// Only the name in the connection's certificate.
    Certified(String),
    /// Only the names of the latest drill's own foragers, which present an operator's token instead of a certificate.
    Canary,
}

impl PermittedName {
    /// Derives the permitted names from the peer's certificate, or returns the reason to refuse the peer. `may_operate`
    /// is whether the request has the `operate` role.
    pub(crate) fn of(peer: Option<&Peer>, may_operate: bool) -> Result<Self, String> {
        match peer.filter(|peer| peer.encrypted).map(|peer| &peer.identity) {
            None => Ok(Self::Any),
            Some(Some(Identity::Forager(name))) => Ok(Self::Certified(name.clone())),
            Some(Some(queen @ Identity::Queen(_))) => {
                Err(format!("the certificate belongs to {queen}, not to a forager"))
            }
            Some(None) if may_operate => Ok(Self::Canary),
            Some(None) => Err("a forager needs a certificate; `antfarm pki issue` creates one".to_owned()),
        }
    }

    /// Checks the name in a hello or goodbye. All other messages are attributed to the name in the session's hello.
    pub(super) fn allows(&self, name: &Name, shared: &Shared) -> bool {
        let is_canary = |state: &State| state.drill().is_some_and(|drill| drill.id.owns(name.as_str()));
        let cause = match self {
            Self::Certified(own) if own != name.as_str() => format!("its certificate belongs to forager {own}"),
            Self::Canary if !shared.replica.read(is_canary) => {
                "it has no certificate, and is not a canary of the current drill".to_owned()
            }
            Self::Any | Self::Certified(_) | Self::Canary => return true,
        };
        tracing::warn!(forager = %name, cause, "refused a forager");
        false
    }
}

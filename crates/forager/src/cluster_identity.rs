//! What a queen's handshake says about its cluster, and which clusters may be the same one.

use std::fmt;

use antfarm_model::Name;
use antfarm_protocol::headers;
use serde::{Deserialize, Serialize};
use tokio_tungstenite::tungstenite::http::HeaderMap;

/// A cluster, as far as it is known. This is also version 1 of the binding file's payload.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ClusterIdentity {
    /// `None` from a 0.1.0 queen.
    pub(crate) name: Option<Name>,
    /// `None` at feature level 1, and from a queen that has not applied the id yet.
    pub(crate) uid: Option<Name>,
    /// False if the cluster has accepted writes without a unique id.
    pub(crate) uid_from_bootstrap: bool,
}

impl ClusterIdentity {
    /// Nothing is known, so it admits every cluster.
    pub(crate) const ANY: Self = Self { name: None, uid: None, uid_from_bootstrap: true };

    pub(crate) fn from_headers(response: &HeaderMap) -> Self {
        let name = |header| Name::new(response.get(header)?.to_str().ok()?).ok();
        Self {
            name: name(headers::CLUSTER_NAME),
            uid: name(headers::CLUSTER_UID),
            uid_from_bootstrap: response.contains_key(headers::UID_FROM_BOOTSTRAP),
        }
    }

    /// Whether a forager that is bound to this cluster may use a queen of `other`.
    pub(crate) fn admits(&self, other: &Self) -> bool {
        if self.uid.is_some() {
            // A leader has always applied the id, so refusing a queen without one delays no work.
            return self.uid == other.uid;
        }
        let always_had_uid = other.uid.is_some() && other.uid_from_bootstrap;
        other.may_be_named(self.name.as_ref()) && (self.uid_from_bootstrap || !always_had_uid)
    }

    pub(crate) fn may_be_named(&self, name: Option<&Name>) -> bool {
        self.name.as_ref().zip(name).is_none_or(|(own, name)| own == name)
    }

    /// Combines this with what an admitted queen reports.
    pub(crate) fn merged(&self, other: &Self) -> Self {
        Self {
            name: other.name.clone().or_else(|| self.name.clone()),
            uid: other.uid.clone(),
            uid_from_bootstrap: self.uid_from_bootstrap && other.uid_from_bootstrap,
        }
    }
}

impl fmt::Display for ClusterIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.name, &self.uid) {
            (Some(name), Some(uid)) => write!(f, "cluster {name} ({uid})"),
            (Some(name), None) => write!(f, "cluster {name} (no unique id)"),
            (None, _) => f.write_str("a cluster on Antfarm 0.1.0"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster(name: &str, uid: &str, uid_from_bootstrap: bool) -> ClusterIdentity {
        ClusterIdentity { name: Name::new(name).ok(), uid: Name::new(uid).ok(), uid_from_bootstrap }
    }

    #[test]
    fn a_binding_follows_upgrades_and_rollbacks_and_refuses_other_clusters() {
        let (released, level_1, upgraded) = (cluster("", "", false), cluster("a", "", false), cluster("a", "1", false));
        let (starting, new) = (cluster("a", "", true), cluster("a", "2", true));
        let queens = [&released, &level_1, &upgraded, &starting, &new, &cluster("b", "", false)];
        for (joined, admitted) in [
            (&[][..], [true; 6]),
            (&[&released], [true, true, true, true, false, true]),
            (&[&released, &level_1, &released], [true, true, true, true, false, false]),
            (&[&level_1, &upgraded], [false, false, true, false, false, false]),
            (&[&starting], [true, true, true, true, true, false]),
            (&[&starting, &new], [false, false, false, false, true, false]),
        ] {
            let bound = joined.iter().fold(ClusterIdentity::ANY, |bound, queen| bound.merged(queen));
            assert_eq!(queens.map(|queen| bound.admits(queen)), admitted, "{joined:?}");
        }
    }
}

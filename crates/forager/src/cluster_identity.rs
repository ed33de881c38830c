//! The cluster identity in a queen's handshake, and the rules for comparing identities.

use std::fmt;

use antfarm_model::Name;
use antfarm_protocol::headers;
use serde::{Deserialize, Serialize};
use tokio_tungstenite::tungstenite::http::HeaderMap;

/// A cluster's name and unique id, as far as they are known. The serialized fields are the payload of the binding file,
/// version 1.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ClusterIdentity {
    /// The cluster's name. `None` if the queen runs version 0.1.0, which does not send it.
    pub(crate) name: Option<Name>,
    /// The cluster's unique id. `None` at feature level 1, or if the queen has not yet applied the log entry that sets
    /// the id.
    pub(crate) uid: Option<Name>,
    /// Whether the cluster has had a unique id since bootstrap. False if it accepted writes without an id, as a cluster
    /// upgraded from an older version did.
    pub(crate) uid_from_bootstrap: bool,
    /// If the cluster was restored from a backup, a number that all its epochs and fencing tokens exceed. It is not
    /// stored, because each handshake repeats it.
    #[serde(skip)]
    pub(crate) restore_base: Option<u64>,
}

impl ClusterIdentity {
    /// The identity that a forager uses before it has joined a cluster. It matches every cluster.
    pub(crate) const ANY: Self = Self { name: None, uid: None, uid_from_bootstrap: true, restore_base: None };

    pub(crate) fn from_headers(response: &HeaderMap) -> Self {
        let name = |header| Name::new(response.get(header)?.to_str().ok()?).ok();
        Self {
            name: name(headers::CLUSTER_NAME),
            uid: name(headers::CLUSTER_UID),
            uid_from_bootstrap: response.contains_key(headers::UID_FROM_BOOTSTRAP),
            restore_base: response.get(headers::RESTORE_BASE).and_then(|base| base.to_str().ok()?.parse().ok()),
        }
    }

    /// Whether a forager that has joined this cluster may use a queen that reports the identity `other`.
    pub(crate) fn admits(&self, other: &Self) -> bool {
        if self.uid.is_some() {
            // A queen that reports no unique id is refused too. That delays no work, because a leader always knows the
            // id.
            return self.uid == other.uid;
        }
        let always_had_uid = other.uid.is_some() && other.uid_from_bootstrap;
        other.matches_name(self.name.as_ref()) && (self.uid_from_bootstrap || !always_had_uid)
    }

    /// Returns the restore base of `other`, if `other` was restored from a backup of this cluster or of a common
    /// ancestor.
    ///
    /// Related clusters have the same name and the same first half of the unique id, which a restore keeps. That half
    /// is zero if the backup had no id; only the names are then compared.
    pub(crate) fn restore_base_of(&self, other: &Self) -> Option<u64> {
        let prefixes = self.uid_prefix().zip(other.uid_prefix());
        let is_related = other.matches_name(self.name.as_ref()) && prefixes.is_none_or(|(ours, theirs)| ours == theirs);
        other.restore_base.filter(|_| is_related)
    }

    fn uid_prefix(&self) -> Option<&str> {
        let uid = self.uid.as_ref()?.as_str();
        uid.get(..uid.len() / 2).filter(|uid_prefix| uid_prefix.bytes().any(|digit| digit != b'0'))
    }

    pub(crate) fn matches_name(&self, name: Option<&Name>) -> bool {
        self.name.as_ref().zip(name).is_none_or(|(own, name)| own == name)
    }

    /// Returns this identity updated with `other`, the identity that an accepted queen reports.
    pub(crate) fn merged(&self, other: &Self) -> Self {
        Self {
            name: other.name.clone().or_else(|| self.name.clone()),
            uid: other.uid.clone(),
            uid_from_bootstrap: self.uid_from_bootstrap && other.uid_from_bootstrap,
            restore_base: None,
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
        ClusterIdentity { name: Name::new(name).ok(), uid: Name::new(uid).ok(), uid_from_bootstrap, restore_base: None }
    }

    #[test]
    fn a_restored_cluster_is_recognized_by_its_name_and_the_first_half_of_its_unique_id() {
        let restored = |name, uid| ClusterIdentity { restore_base: Some(9), ..cluster(name, uid, false) };
        let others = [
            restored("a", "12"),
            restored("a", "02"),
            restored("a", "22"),
            restored("b", "12"),
            cluster("a", "12", true),
        ];
        let related = |bound: ClusterIdentity| others.each_ref().map(|other| bound.restore_base_of(other).is_some());
        assert_eq!(related(cluster("a", "11", true)), [true, true, false, false, false]);
        assert_eq!(related(cluster("a", "01", false)), [true, true, true, false, false]);
    }

    #[test]
    fn a_forager_accepts_the_cluster_it_joined_across_upgrades_and_rollbacks_and_refuses_others() {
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

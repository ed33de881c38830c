//! Queries about bundles, the object store and the objects that the state may refer to.

use std::collections::BTreeMap;

use antfarm_model::{ContentDigest, Fence, ForagerNo, GraphNo, Namespace, ObjectKey, Outputs, StoreMarker};
use antfarm_planted::{Bug, planted};

use super::State;
use crate::levels::Rule;
use crate::state::{AttemptId, Backups, Ending, FileSupport, Files, GraphRecord, StoredBundle};

impl GraphRecord {
    /// The committed outputs of all instances. O(instances).
    #[doc(hidden)]
    pub fn committed_outputs(&self) -> impl Iterator<Item = &Outputs> {
        self.each_instance().filter_map(|(_, instance)| instance.outputs())
    }

    /// Whether the attempt is a recorded failure of a node with `keep_on_failure`, so that its files stay in the store.
    #[doc(hidden)]
    pub fn keeps_files_of(&self, AttemptId { instance: id, fence }: AttemptId) -> bool {
        let closed = self.instance(id.node, id.index).and_then(|it| it.closed.iter().find(|it| it.fence == fence));
        closed.is_some_and(|attempt| matches!(attempt.ending, Ending::Failed(_)))
            && self.shape().options(id.node).launch.keeps_files()
    }
}

impl State {
    /// The bundle with this digest.
    #[doc(hidden)]
    pub fn bundle(&self, digest: &ContentDigest) -> Option<&StoredBundle> {
        self.core.files.bundles.get(digest).map(|record| &record.archive)
    }

    /// The number of bundles, and their total size in bytes. O(bundles).
    #[doc(hidden)]
    pub fn bundle_totals(&self) -> (usize, u64) {
        let bundles = &self.core.files.bundles;
        (bundles.len(), bundles.iter().map(|(_, record)| record.archive.size()).sum())
    }

    /// The namespace under which this cluster writes objects; `None` while it has no unique id.
    #[doc(hidden)]
    pub fn namespace(&self) -> Option<Namespace> {
        self.core.cluster_uid.map(|uid| Namespace(uid.bits))
    }

    /// The namespaces of the clusters that this one was restored from, oldest first.
    #[doc(hidden)]
    pub fn inherited_namespaces(&self) -> Vec<Namespace> {
        self.core.files.inherited.iter().map(|(_, namespace)| *namespace).collect()
    }

    /// The automatic backups.
    #[doc(hidden)]
    pub fn backups(&self) -> &Backups {
        &self.core.files.backups
    }

    /// The marker that identifies the cluster's store.
    #[doc(hidden)]
    pub fn store_marker(&self) -> Option<StoreMarker> {
        self.core.files.marker
    }

    /// The marker that a forager's current incarnation has found in its store, or the cluster's renewal of it.
    #[doc(hidden)]
    pub fn forager_store(&self, forager: ForagerNo) -> Option<StoreMarker> {
        let found = self.forager_record(forager)?.files.as_ref()?.marker?;
        Some(self.store_marker().filter(|current| current.is_same_store(found)).unwrap_or(found))
    }

    /// Whether the attempt is open, and its forager has reported that it is storing the outputs.
    #[doc(hidden)]
    pub fn is_uploading_outputs(&self, attempt: &AttemptId) -> bool {
        let holder = self.holder(attempt).and_then(|forager| self.forager_record(forager));
        holder.is_some_and(|record| record.is_uploading(attempt))
    }

    /// Whether no graph and no dataset has this number, now or in any later state.
    #[doc(hidden)]
    pub fn is_graph_gone(&self, graph: GraphNo) -> bool {
        graph < self.core.next_graph && self.graph(graph).is_none() && !self.is_dataset(graph)
    }

    /// Whether this or a later state of this cluster may refer to an attempt's files. Once `false`, it stays `false`,
    /// so the files may be deleted on the evidence of any replica. Always `true` for another cluster's namespace.
    #[doc(hidden)]
    pub fn may_need(&self, key: &ObjectKey) -> bool {
        if self.namespace() != Some(key.namespace) || self.is_dataset(key.graph) {
            return true;
        }
        let attempt = AttemptId::from(*key);
        let is_ahead = key.fence > self.fence(self.applied().index) && !self.is_graph_gone(key.graph);
        let is_open = self.holder(&attempt).is_some() && !planted(Bug::SweepDeletesOpenUpload);
        let is_referenced = || {
            let graph = self.graph(key.graph).filter(|graph| !self.has_expired_outputs(graph))?;
            let id =
                if planted(Bug::SweepIgnoresRevision) { attempt.instance } else { graph.instance_now(&attempt)? };
            let is_committed = self.instance(id)?.1.outputs().is_some_and(|outputs| outputs.key == *key);
            Some(is_committed || graph.keeps_files_of(AttemptId { instance: id, fence: key.fence }))
        };
        is_ahead || is_open || is_referenced() == Some(true) || self.accepts_late_result(&attempt)
    }

    /// The namespaces that may hold the log of the attempt with this fence, the most likely first. An attempt that
    /// outlives a restore may store its log in a later namespace than the one that assigned it.
    #[doc(hidden)]
    pub fn log_namespaces(&self, fence: Fence) -> Vec<Namespace> {
        let inherited = if self.is_inherited(fence) { self.core.files.inherited.as_slice() } else { &[] };
        let first = inherited.iter().rposition(|(first_fence, _)| *first_fence <= fence).unwrap_or(0);
        inherited[first..].iter().map(|(_, namespace)| *namespace).chain(self.namespace()).collect()
    }

    /// Whether `key` may name the files of the attempt. The backup does not know every cluster that preceded a restore,
    /// so an attempt from before it may name any namespace but this cluster's.
    pub(crate) fn is_key_of(&self, key: ObjectKey, attempt: AttemptId) -> bool {
        AttemptId::from(key) == attempt && (self.namespace() == Some(key.namespace)) != self.is_inherited(key.fence)
    }

    fn is_inherited(&self, fence: Fence) -> bool {
        self.awaits_activation() || self.precedes_restore(fence)
    }

    /// Whether a forager can provide the files of nodes that need this support.
    pub(crate) fn supports_files(&self, forager: ForagerNo, needed: FileSupport) -> bool {
        needed == FileSupport::None
            || self.forager_record(forager).is_some_and(|record| needed <= record.file_support(self.store_marker()))
    }

    pub(crate) fn check_files(&self) {
        let (core, files) = (&self.core, &self.core.files);
        assert!(self.follows(Rule::Files) || *files == Files::default(), "files need level 3");
        assert!(files.marker.is_none_or(|it| Some(it.namespace) == self.namespace()), "the marker is the cluster's");
        assert!(files.inherited.len() <= Files::MAX_INHERITED, "inherited namespaces are bounded");
        assert!(files.backups.is_ordered(), "backups and their pins are in order");
        let mut users: BTreeMap<ContentDigest, usize> = files.bundles.iter().map(|(digest, _)| (*digest, 0)).collect();
        for digest in core.used_bundles() {
            *users.get_mut(&digest).expect("a bundle that is used is stored") += 1;
        }
        for (digest, record) in files.bundles.iter() {
            assert_eq!(record.users, users[digest], "bundle {digest}: its users are counted");
            assert!(record.users > 0 || record.kept_until > core.elapsed, "bundle {digest}: unused and expired");
        }
        self.check_datasets();
        for record in core.foragers.values() {
            for id in record.files.iter().flat_map(|files| &files.uploading) {
                let has_started = record.attempt(id).is_some_and(|attempt| attempt.started_at.is_some());
                assert!(has_started, "{id}: uploading, but not running on forager {}", record.name);
            }
        }
    }
}

//! The committed outputs of the instance or array node that a request names, and the problems of reading them.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use antfarm_api::views::OutputsView;
use antfarm_model::{Attacher, Fence, Outputs};
use antfarm_protocol::StoreStatus;
use antfarm_protocol::session::Details;
use antfarm_scheduler::{AttemptId, InstanceId, InstanceState, State};
use antfarm_store::{Listing, ReadError, Store};
use bytes::Bytes;
use tokio::time::timeout;

use super::totals::{Total, Version};
use crate::api::Api;
use crate::api::http::problem::{Kind, Problem};
use crate::api::resources::graphs::snapshot::{GraphSnapshot, NodeRef};

/// How long to wait, after a failed read, to learn whether this queen has the cluster's store.
const CHECK_TIMEOUT: Duration = Duration::from_secs(2);

/// The outputs of one instance or of a whole array node, as of one log index.
pub(super) struct Selection {
    api: Api,
    snapshot: Arc<GraphSnapshot>,
    node_ref: NodeRef,
    /// The files of a failed attempt, if the request names one. They stand in for the instance's outputs.
    kept: Option<Outputs>,
    /// The sum over all selected instances.
    pub(super) total: OutputsView,
    /// The number of selected instances that have no outputs.
    pub(super) without_files: u32,
}

impl Selection {
    /// Fails unless a selected instance has outputs, or the node succeeded with an empty `for_each` list.
    pub(super) async fn new(api: Api, id: &str, node: &str) -> Result<Self, Problem> {
        let snapshot = Arc::new(api.unless_archived(id, Api::snapshot).await?);
        if let Some((node, attempt)) = node.split_once('@') {
            let (node_ref, kept) = kept_files(&snapshot, node, attempt)?;
            let total = OutputsView { files: kept.files.into(), bytes: kept.bytes };
            return Ok(Self { api, snapshot, node_ref, kept: Some(kept), total, without_files: 0 });
        }
        let node_ref = match Attacher::of(node) {
            Some(attacher) => attaching_instance(&snapshot, attacher, node)?,
            None => snapshot.node_ref(node)?,
        };
        let (totals, version) = (&api.listings.totals, Version::of(&snapshot.graph, node_ref.node));
        let counted = if node_ref.index.is_some() {
            count(&snapshot, node_ref)
        } else if let Some(total) = totals.find(version) {
            Ok(total)
        } else {
            let snapshot = Arc::clone(&snapshot);
            api.shared
                .env
                .blocking(move || count(&snapshot, node_ref))
                .await
                .inspect(|total| totals.insert(version, *total))
        };
        let (total, without_files) = counted?;
        Ok(Self { api, snapshot, node_ref, kept: None, total, without_files })
    }

    /// The outputs of the selected instances whose index is at least `first`, in order and with their indexes. In
    /// a sub-graph, the key of the outputs has the index of the inner node instead.
    pub(super) fn outputs_from(&self, first: u32) -> impl Iterator<Item = (u32, Outputs)> {
        let Range { start, end } = self.snapshot.indexes(self.node_ref);
        (start.max(first)..end).filter_map(|index| Some((index, self.outputs_of(index)?)))
    }

    fn outputs_of(&self, index: u32) -> Option<Outputs> {
        self.kept.or_else(|| self.snapshot.graph.producer(self.node_ref.node, index)?.outputs().copied())
    }

    /// What precedes the paths of an instance in responses: `INDEX/` for a whole array node, and otherwise nothing.
    pub(super) fn prefix(&self, index: u32) -> String {
        if self.node_ref.index.is_some() { String::new() } else { format!("{index}/") }
    }

    /// Splits a path of a response into its instance's outputs and the path among them.
    pub(super) fn locate<'p>(&self, path: &'p str) -> Option<(Outputs, &'p str)> {
        let index = self.node_ref.index.or_else(|| path.split_once('/')?.0.parse().ok())?;
        let outputs = self.outputs_of(index)?;
        Some((outputs, path.strip_prefix(&self.prefix(index))?))
    }

    /// When the graph was submitted, in seconds since the Unix epoch.
    pub(super) fn submitted_at_s(&self) -> u64 {
        self.snapshot.graph.summary().submitted_at.0 / 1_000
    }

    pub(super) fn store(&self) -> Result<&Store, Problem> {
        self.api.shared.store.get().ok_or_else(|| {
            let member = self.api.shared.config.id;
            Problem::new(
                Kind::StoreUnavailable,
                format!("queen {member} has no store: set its store.url, or ask another queen"),
            )
        })
    }

    pub(super) async fn listing(&self, outputs: Outputs) -> Result<Arc<Listing>, Problem> {
        let listing = self.unless_store_hangs(self.api.listings.read(self.store()?, outputs)).await?;
        self.checked(listing).await
    }

    /// The listing and all content of small outputs. `None` if they must be read in the usual way, which names any error.
    pub(super) async fn read_small(&self, outputs: Outputs) -> Result<Option<(Arc<Listing>, Bytes)>, Problem> {
        let store = self.store()?.clone();
        // A task of its own finishes the responses, so a slow reader does not stall the store's connections.
        Ok(self.api.shared.env.within(async move { store.read_small(&outputs).await }).await)
    }

    /// Gives up on a hung store long before the request times out, so that the client can try the next queen.
    pub(super) async fn unless_store_hangs<T>(
        &self,
        read: impl Future<Output = Result<T, Problem>>,
    ) -> Result<T, Problem> {
        tokio::select! {
            biased;
            result = read => result,
            detail = self.api.shared.until_store_unreachable() => Err(Problem::new(Kind::StoreUnavailable, detail)),
        }
    }

    /// Converts the error of a read. Files count as gone only if this queen has the cluster's store.
    pub(super) async fn checked<T>(&self, read: Result<T, ReadError>) -> Result<T, Problem> {
        let error = match read {
            Ok(value) => return Ok(value),
            Err(error) => error,
        };
        let shared = &self.api.shared;
        let (status, detail) = timeout(CHECK_TIMEOUT, shared.check_store())
            .await
            .unwrap_or_else(|_| (StoreStatus::Unreachable, "the store does not respond".to_owned()));
        // A restored cluster has no marker at first. The store's own verdict then applies.
        if status == StoreStatus::Different && shared.replica.read(State::store_marker).is_some() {
            return Err(self.api.other_store(self.store()?));
        }
        let what = match error {
            ReadError::Store(error) => return Err(error.into()),
            ReadError::Gone | ReadError::Corrupt if status == StoreStatus::Unreachable => {
                return Err(Problem::new(Kind::StoreUnavailable, detail));
            }
            ReadError::Gone => "gone from the store",
            ReadError::Corrupt => "damaged: they do not match their committed digests",
        };
        let (name, rerun) = (self.snapshot.name(self.node_ref), self.snapshot.rerun_command(self.node_ref.node));
        Err(Problem::new(
            Kind::FilesGone,
            format!("the files of {name} are {what}; to produce them again, run `{rerun}`"),
        ))
    }
}

impl GraphSnapshot {
    /// The files that a failed attempt has stored for `keep_on_failure`.
    pub(crate) fn kept_files(&self, instance: InstanceId, fence: Fence) -> Option<Outputs> {
        self.graph.keeps_files_of(AttemptId { instance, fence }).then_some(())?;
        let json = self.graph.instance(instance.node, instance.index)?.observed(fence)?.details.as_deref()?;
        let kept = *serde_json::from_str::<Details>(json).ok()?.kept_files?;
        // The state does not check details, so a forager could name the objects of another attempt.
        ((kept.key.graph, kept.key.fence) == (instance.graph, fence)).then_some(kept)
    }
}

/// The instance whose files include the attachment `name`.
fn attaching_instance(snapshot: &GraphSnapshot, attacher: Attacher, name: &str) -> Result<NodeRef, Problem> {
    let (id, _) = snapshot.graph.attached_by(attacher).ok_or_else(|| {
        Problem::conflict(format!("no node has the attachment {name} any more; read the result that names it again"))
    })?;
    Ok(NodeRef { node: id.node, index: Some(id.index) })
}

/// `attempt` is a fencing token, or `failed` for the instance's latest failure.
fn kept_files(snapshot: &GraphSnapshot, node: &str, attempt: &str) -> Result<(NodeRef, Outputs), Problem> {
    let id = snapshot.instance_id(node)?;
    let fence = if attempt == "failed" {
        let closed = snapshot.graph.instance(id.node, id.index).into_iter().flat_map(|it| it.closed.iter().rev());
        closed.map(|it| it.fence).find(|fence| snapshot.graph.keeps_files_of(AttemptId { instance: id, fence: *fence }))
    } else {
        let invalid = |_| Problem::bad_request(format!("after @, write a fencing token or `failed`, not {attempt:?}"));
        Some(Fence(attempt.parse().map_err(invalid)?))
    };
    let kept = fence.and_then(|fence| snapshot.kept_files(id, fence)).ok_or_else(|| {
        Problem::conflict(if snapshot.graph.shape().options(id.node).launch.keeps_files() {
            format!("{node} has no such failed attempt with kept files; `antfarm node show` lists its attempts")
        } else {
            format!("{node} keeps no files of failed attempts: its node has no `keep_on_failure`")
        })
    })?;
    Ok((NodeRef { node: id.node, index: Some(id.index) }, kept))
}

fn count(snapshot: &GraphSnapshot, node_ref: NodeRef) -> Result<Total, Problem> {
    let (graph, name) = (&snapshot.graph, snapshot.name(node_ref));
    let is_parent = graph.shape().options(node_ref.node).sub_graph().is_some();
    let keeps_files = graph.shape().options(node_ref.node).launch.keeps_files();
    if keeps_files && snapshot.outputs(node_ref).is_none() {
        return Err(Problem::conflict(format!(
            "{name} has no outputs; for the files that a failed attempt has kept, add --failed, or in a URL, @failed"
        )));
    }
    if let Some(total) = snapshot.outputs(node_ref) {
        let has_none = |index: &u32| graph.producer(node_ref.node, *index).is_none_or(|one| one.outputs().is_none());
        return Ok((total, snapshot.indexes(node_ref).filter(has_none).map(|_| 1).sum()));
    }
    if !is_parent && !graph.shape().has_outputs_at(node_ref.node) {
        return Err(Problem::conflict(format!("{name} has no files: its node declares no `outputs`")));
    }
    match snapshot.states(node_ref).0 {
        InstanceState::Succeeded if graph.lacks_items(node_ref.node) => Ok((OutputsView::default(), 0)),
        InstanceState::Succeeded if is_parent => Err(Problem::conflict(format!(
            "{name} has no files: the `result` of its sub-graph names no node that stored any"
        ))),
        InstanceState::Succeeded => Err(Problem::conflict(format!(
            "{name} has no files: an operator marked it as succeeded; to produce them, run `{}`",
            snapshot.rerun_command(node_ref.node)
        ))),
        state @ (InstanceState::Waiting
        | InstanceState::Ready
        | InstanceState::Assigned
        | InstanceState::Running
        | InstanceState::Failed
        | InstanceState::Expired
        | InstanceState::Cancelled
        | InstanceState::Skipped
        | InstanceState::NeedsDecision) => Err(Problem::conflict(format!(
            "{name} has no files: its state is {state}; `antfarm node explain` shows why"
        ))),
    }
}

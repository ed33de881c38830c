//! Domain types and their validation: ids, time, task graphs, tool manifests and limits.
//!
//! The crate is pure: it uses no clock, socket, disk, thread or random number. External input is parsed into one of
//! these types, or into a list of [`Fault`]s that locates every error by its path.

mod archive;
mod attachments;
#[doc(hidden)]
pub mod base_url;
mod cause;
mod compat;
mod control;
mod digest;
pub mod document;
mod drill_id;
mod duration;
mod fault;
mod feature_level;
mod files;
mod flow;
#[cfg(test)]
mod fuzz;
mod graph;
mod ids;
mod instance_name;
mod item_digest;
mod labels;
mod launch;
mod limits;
mod manifest;
pub mod pointer;
mod policies;
mod program;
mod protocol_level;
#[doc(hidden)]
pub mod released_float;
mod render;
mod resources;
mod rfc3339;
mod schedule;
mod secrets;
mod size;
mod soundness;
mod time;
mod token;
mod tool_limits;
mod warnings;

#[doc(hidden)]
pub use antfarm_condition as condition;
#[doc(hidden)]
pub use archive::{BatchId, Series};
#[doc(hidden)]
pub use attachments::{Attacher, attachments_in, without_attachers};
pub use cause::{MAX_CAUSE_CHARS, error_line, failure_cause};
pub use compat::{Graph, Node, Workflow};
pub use control::{Constraints, Control, ForEach, Placeholder, Variable, When};
pub use drill_id::{DrillId, InvalidDrillId};
pub use duration::InvalidSpan;
pub use fault::Fault;
pub use feature_level::FeatureLevel;
pub use files::{
    ContentDigest, DEFAULT_BUNDLE_BYTES, FilePath, FilePattern, Input, InvalidDigest, InvalidNamespace, InvalidPath,
    MAX_BUNDLE_BYTES, MAX_FILE_PATTERNS, MAX_INPUTS, Namespace, NodeFiles, ObjectKey, Outputs, StoreMarker,
};
#[doc(hidden)]
pub use files::{DATASETS_FILE, DEFAULT_DATASET_BYTES, DatasetInput, MAX_DATASETS};
#[doc(hidden)]
pub use flow::{Action, Approval, NodeCondition, NodeOptions, OnCancel, RunOptions, SubGraph};
pub use graph::{Args, Dependency, GivenParams, GraphDefinition, NodeDefinition, OnDeadline, OnFailure, Reference};
pub use ids::{Epoch, Fence, ForagerNo, GraphNo, Incarnation, InvalidName, LogIndex, MemberId, Name, NodeNo, ToolNo};
pub use instance_name::{InstanceName, InvalidInstanceName};
pub use item_digest::item_digest;
pub use labels::{Labels, MAX_LABEL_BYTES, MAX_LABELS, label_bytes, labels_fit};
#[doc(hidden)]
pub use launch::LaunchOptions;
pub use limits::Limits;
pub use manifest::{Backoff, CostClass, EffectClass, Manifest};
pub use policies::{Order, Placement};
pub use program::{
    InvalidVariable, MAX_ARGUMENT_BYTES, OutputFormat, PERMANENT_FAILURE, SHELL_TOOL, check_variable_name,
};
pub use protocol_level::ProtocolLevel;
pub use render::{Referent, RenderError, Results, render};
pub use resources::{Enforcement, InvalidResource, Resource, ResourceUsage, Resources};
pub use rfc3339::InvalidTime;
#[doc(hidden)]
pub use rfc3339::MONTHS;
pub use schedule::{CatchUp, Overlap, Schedule, ScheduledTime, Timing};
pub use secrets::{InvalidSecretName, MissingSecrets, SecretNames};
pub use size::{InvalidSize, Size};
pub use soundness::Unsound;
pub use time::{Elapsed, Span, WallTime};
pub use token::{InvalidTokenHash, TokenHash, TokenRole, TokenSecret};
pub use tool_limits::{Rate, ToolLimits};

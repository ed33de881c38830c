//! The stored form of a node's options, with what it asks of its forager.

use std::sync::Arc;

use antfarm_model::{Action, LaunchOptions, Name, NodeOptions, SecretNames, SubGraph};

use super::dataset::DatasetInputV4;
use crate::storage::codec::frozen::{Frozen, frozen};
use crate::storage::codec::v1::values::BackoffV1;
use crate::storage::codec::v3::flow::{ApprovalV3, NodeConditionV3, RunOptionsV3};
use crate::storage::codec::v3::resources::ResourcesV3;

frozen! {
    struct NodeOptionsV4 for NodeOptions {
        description: Option<Arc<str>>,
        backoff: Option<BackoffV1>,
        optional: bool,
        none_failed: bool,
        any_succeeded: bool,
        condition: Option<NodeConditionV3>,
        action: Option<ActionV4>,
        resources: Option<Box<ResourcesV3>>,
        run: RunOptionsV3,
        launch: LaunchOptionsV4,
        near_inputs: bool,
        datasets: Vec<DatasetInputV4>,
    }
}

frozen! {
    struct LaunchOptionsV4 for LaunchOptions {
        secrets: SecretNames,
        keep_on_failure: Vec<antfarm_model::FilePattern>,
        read_only_inputs: bool,
        attachments: bool,
        fresh_workers: bool,
    }
}

frozen! { enum ActionV4 for Action { Approval(approval: ApprovalV3), Graph(graph: SubGraphV4) } }

frozen! {
    struct SubGraphV4 for SubGraph {
        document: Arc<str>,
        tools: Vec<Name>,
        imports: Vec<(Name, u32)>,
        uses_store: bool,
        needs_level_4: bool,
        may_attach: bool,
    }
}

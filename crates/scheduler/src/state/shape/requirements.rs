//! What a node requires of a forager, apart from its tool, its pin and its resources.

use std::sync::Arc;

use antfarm_model::{Labels, NodeNo, SecretNames};

use super::kind::Kind;
use super::{FileSupport, Shape};

/// The properties that a forager needs to run a node. Cheap to clone.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Requirements {
    pub(crate) labels: Option<Arc<Labels>>,
    pub(crate) files: FileSupport,
    pub(crate) secrets: SecretNames,
}

impl Requirements {
    /// What every forager has. It sorts before all other values.
    pub(crate) const NONE: Self = Self { labels: None, files: FileSupport::None, secrets: SecretNames::NONE };
}

impl Shape {
    /// The secrets that a node's attempts get.
    #[doc(hidden)]
    pub fn secrets(&self, node: NodeNo) -> &SecretNames {
        &self.kind(node).secrets
    }

    pub(crate) fn requirements(&self, node: NodeNo) -> Requirements {
        self.requirements_of(self.kind(node))
    }

    pub(super) fn requirements_of(&self, kind: &Kind) -> Requirements {
        Requirements { labels: kind.requires.clone(), files: self.file_support_of(kind), secrets: kind.secrets.clone() }
    }
}

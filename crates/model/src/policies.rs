//! The scheduling policies that an operator can choose.

use serde::{Deserialize, Serialize};

/// Which ready instance of a cost class gets the next slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Order {
    /// The instance with the earliest deadline. Ties go to the earlier submission.
    #[default]
    Deadline,
    /// An instance from the graph that has the fewest assigned or running attempts in the cost class.
    Fair,
}

/// Which of the eligible foragers gets an instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Placement {
    /// The forager that registered first.
    #[default]
    RegistryOrder,
    /// The forager with the smallest share of its slots in use.
    LeastLoaded,
    /// Each forager in turn (round robin).
    Spread,
}

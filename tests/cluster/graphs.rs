//! How graphs run: order, limits, deadlines, retries and operator actions.

mod approvals;
mod cancel;
mod causes;
mod cost_classes;
mod deadlines;
mod decisions;
mod graph_retry;
mod item_keys;
pub(crate) mod limits;
mod overlap;
mod pause;
mod resources;
mod scheduling;
mod warnings;
mod workflows;

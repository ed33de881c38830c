//! The workload that real and simulated runs share: graphs, programs and operators.

mod graphs;
pub(crate) mod limits;
mod programs;
mod request;
mod schedule_operator;
mod site;
mod submitted;
mod workflow_operator;
mod workflows;

pub(crate) use graphs::{Moments, graph};
pub(crate) use programs::{GRACE_MS, LIMITED_PROGRAMS, PROGRAMS, Program};
pub(crate) use request::request;
pub(crate) use schedule_operator::ScheduleOperator;
pub(crate) use site::Site;
pub(crate) use submitted::{RequestOutcome, Submitted, verdict};
pub(crate) use workflow_operator::WorkflowOperator;
pub(crate) use workflows::workflow;

//! The workload that real and simulated runs share: graphs, programs and operators.

pub(crate) mod counts;
pub(crate) mod files;
mod flows;
mod graphs;
pub(crate) mod limits;
mod operator_context;
mod programs;
mod request;
pub(crate) mod resources;
mod revisions;
mod schedule_operator;
mod submitted;
mod workflow_operator;
mod workflows;

pub(crate) use flows::FlowSetup;
pub(crate) use graphs::{Timing, graph};
pub(crate) use operator_context::OperatorContext;
pub(crate) use programs::{
    FILE_PROGRAMS, GRACE_MS, LIMITED_PROGRAMS, PROGRAMS, Program, SIZED_PROGRAMS, SUBMITTED_PROGRAMS,
};
pub(crate) use request::{ask, request};
pub(crate) use schedule_operator::ScheduleOperator;
pub(crate) use submitted::{RequestOutcome, Submitted, verdict};
pub(crate) use workflow_operator::{WorkflowOperator, answer};
pub(crate) use workflows::workflow;

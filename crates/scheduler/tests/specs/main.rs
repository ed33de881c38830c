//! Specifications of the scheduler: one file for each rule, driven through `apply` and `decide` alone.

mod farm;

mod attempts;
mod back_off;
mod backlog;
mod black_holes;
mod deadlines;
mod decisions;
mod drafts;
mod drains;
mod effects;
mod events;
mod explain;
mod feature_levels;
mod foresight;
mod forgetting;
mod fuzz;
mod golden;
mod graphs;
mod histories;
mod leases;
mod members;
mod memory;
mod not_before;
mod outages;
mod prefetch;
mod quarantine;
mod ranges;
mod references;
mod registration;
mod released_histories;
mod retries;
mod round_robin;
mod settings;
mod submissions;

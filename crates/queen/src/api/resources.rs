//! The handlers of the routes, with one module per resource.

pub(crate) mod archive;
pub(crate) mod bundles;
pub(crate) mod cluster;
pub(crate) mod dashboard;
pub(crate) mod datasets;
pub(crate) mod drills;
pub(crate) mod events;
pub(crate) mod foragers;
pub(crate) mod graphs;
pub(crate) mod health;
pub(crate) mod nodes;
pub(crate) mod notifications;
pub(crate) mod schedules;
pub(crate) mod store;
pub(crate) mod tokens;
pub(crate) mod tools;

//! Malicious or broken input harms no other work. There is one file for each kind of sender.

mod assignments;
mod clients;
mod fixtures;
mod foragers;
mod graphs;
mod memory;
mod references;
mod session;
mod tools;
mod wire;

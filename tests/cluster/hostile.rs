//! Malicious or malformed input does not affect other work. There is one file for each source of input.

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

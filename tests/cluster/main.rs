//! Black-box tests of the binary on real processes, with one folder per topic and one file per guarantee.
//!
//! They form one binary so that their waits overlap: Cargo runs test binaries one after another.

mod commands;
mod examples;
mod fence;
mod files;
mod foragers;
mod graphs;
mod hostile;
mod kubernetes;
mod machines;
mod operations;
mod programs;
mod queens;
mod security;
mod support;

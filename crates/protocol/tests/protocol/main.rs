//! Tests of the forager protocol through its public interface.

mod bounds;
mod examples;
mod ranges;

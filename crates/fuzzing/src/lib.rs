//! A mutation fuzzer for decoders that checks for panics, excessive memory use and violated properties.
//!
//! A [`Target`] is a decoder with samples of valid input. A run feeds it its corpus, prefixes of its samples and
//! mutations of both, on one thread with a small stack. The run fails if the decoder panics, if it exceeds the memory
//! limit for the input's size, or if a decoded value violates the target's properties.
//!
//! Use this crate only in tests: linking it installs an allocator that counts allocations per thread. `DESIGN.md` lists
//! all targets.

mod choices;
mod failure;
mod measure;
mod minimize;
mod mutation;
#[path = "../../testkit/src/random.rs"]
#[allow(dead_code, unreachable_pub, unfulfilled_lint_expectations, reason = "testkit exports this file")]
mod random;
mod run;
mod settings;
mod target;

pub use target::Target;

//! Tests of a real forager against scripted queens.

#![expect(clippy::wildcard_enum_match_arm, reason = "a test names what it expects, and fails on anything else")]

mod attempts;
mod binding;
mod crash;
mod epochs;
mod files;
mod full_disk;
mod journal;
mod leases;
mod queen;
mod resources;
mod sentries;
mod sessions;
mod shutdown;
mod workers;

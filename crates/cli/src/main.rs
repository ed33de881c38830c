//! The `antfarm` binary: the cluster's daemons and its command-line client.

mod chaos;
mod cli;
mod commands;
mod daemon;
mod dev;
mod download;
mod fence;
#[cfg(test)]
mod fuzz;
mod help;
mod input;
mod output;
mod pages;
mod pki;

use std::process::ExitCode;

use antfarm_cli_support::{connection, console, escape, exit, interrupts, table};

use cli::Cli;
use exit::Exit;

/// jemalloc, which is faster than the system allocator for small allocations from many threads
/// (docs/decisions/0008-jemalloc.md).
#[cfg(not(test))] // fuzz tests install their own allocator to measure memory use
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;
#[cfg(test)] // otherwise `cargo test` reports the dependency as unused
use tikv_jemallocator as _;

fn main() -> ExitCode {
    if commands::keeper::is_sentry() {
        return commands::keeper::Sentry::run().into();
    }
    match daemon::pid_1::run_if_pid_1() {
        Ok(None) => {}
        Ok(Some(status)) => return status,
        Err(error) => {
            eprintln!("antfarm: {}", exit::describe(&error));
            return Exit::Failed.into();
        }
    }
    antfarm_planted::plant_from_environment();
    let cli = Cli::read(); // exits with status 2 on a usage error
    let console = cli.console();
    match cli.run(&console) {
        Ok(exit) => exit.into(),
        Err(error) if error.is::<console::OutputClosed>() => {
            console.end_progress();
            Exit::Done.into()
        }
        Err(error) => {
            console.end_progress();
            console.notice(&format!("antfarm: {}", exit::describe(&error)));
            Exit::of(&error).into()
        }
    }
}

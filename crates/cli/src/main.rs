//! The `antfarm` binary: the cluster's daemons and its command-line client.

mod body;
mod cli;
mod commands;
mod conversion_args;
mod daemon;
mod data_dir;
mod dev;
mod excerpt;
mod fate;
mod faults;
mod fence;
#[cfg(test)]
mod fuzz;
mod graph_file;
mod help;
mod hints;
mod home;
mod huge_pages;
mod init;
mod log;
mod log_fields;
mod pages;
mod pki;
mod process_fault;
mod programs;
mod run_args;
mod schedule_file;
mod source;
mod toml_lines;
mod tools_file;
mod watch;
mod wfformat;
mod words;

use std::process::ExitCode;

use antfarm_cli_support::{connection, console, escape, exit, interrupts, table};

use cli::Cli;
use exit::Exit;

/// Faster than the system allocator for small allocations from many threads (docs/decisions/0008-jemalloc.md).
#[cfg(not(test))] // tests count what decoders take, by an allocator of their own
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() -> ExitCode {
    if commands::keeper::is_sentry() {
        return commands::keeper::Sentry::run().into();
    }
    match init::run_if_pid_1() {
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
            console.tell(&format!("antfarm: {}", exit::describe(&error)));
            Exit::of(&error).into()
        }
    }
}

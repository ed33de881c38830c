//! The Helm chart, and the files that `cluster init --kubernetes` writes for it.

mod chart;
mod container;
mod control_plane;
mod kubelet;
mod long_check;
mod objects;
mod pod;
mod secrets;

use antfarm_testkit::{Command, Finished, Scratch};

const CHART: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../deploy/helm");

/// Runs a command that needs no cluster.
fn offline(scratch: &Scratch, line: &str) -> Finished {
    Command::antfarm(line.split_whitespace()).in_folder(scratch.folder()).run()
}

/// Writes the directory `colony`, for the cluster `ants` in the namespace `farm`.
fn init(scratch: &Scratch, options: &str) {
    let _ = offline(scratch, &format!("cluster init --kubernetes farm --name ants --out colony {options}")).exits(0);
}

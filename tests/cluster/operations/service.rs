//! Tests of what the daemons owe a service manager. `tests/guest` runs them under systemd itself.

mod notify;
mod reload;
mod start;

use std::path::Path;

use antfarm_testkit::{Cluster, Command, Ports, Running, Scratch, wait_until};
use anyhow::ensure;

use crate::support::fixtures::{GRAPH_TIMEOUT, SHORT_TIMEOUT};

/// With `--exit-with-parent`, a keeper does not outlive a failed test.
fn daemon_from(binary: &Path, scratch: &Scratch, role: &str) -> Command {
    let script = r#"rm -f stdin; mkfifo stdin; exec "$0" $1 run --config $1.toml --exit-with-parent <> stdin"#;
    let command = Command::with_binary(Path::new("sh"), ["-c", script, &binary.to_string_lossy(), role]);
    command.in_folder(scratch.folder()).within(GRAPH_TIMEOUT)
}

fn daemon(scratch: &Scratch, role: &str) -> Command {
    daemon_from(antfarm_testkit::binary(), scratch, role)
}

/// Configures the first of three queens. The others never start.
fn configure_queen(scratch: &Scratch, ports: &Ports) {
    let members =
        [1, 2, 3].map(|id| format!("{{id = {id}, http = '{}', raft = '{}'}}", ports.http(id), ports.raft(id)));
    let members = members.join(", ");
    scratch
        .write("queen.toml", &format!("id = 1\ncluster_id = 'c'\ndata_dir = 'queen'\ninitial_members = [{members}]"));
}

/// The configuration of a forager whose tool `script` runs in the scratch directory.
fn forager_config(cluster: &Cluster, script: &str) -> String {
    let queens: Vec<_> = cluster.queens().iter().map(|queen| queen.http().url()).collect();
    let tool = format!("{{command = ['sh', '-ec', '{script}'], cwd = '.', output = 'log'}}");
    format!("name = 'f'\nqueens = {queens:?}\ndata_dir = 'data'\ntools.script = {tool}\n")
}

fn wait_for_log(daemon: &Running, text: &str) {
    wait_until(text, SHORT_TIMEOUT, || {
        let log = daemon.stderr();
        ensure!(log.contains(text), "{log}");
        Ok(())
    });
}

fn signal(daemon: &Running, name: &str) {
    let _ = Command::with_binary(Path::new("sh"), ["-c", &format!("kill -{name} {}", daemon.pid())]).run().exits(0);
}

fn read(path: impl AsRef<Path>) -> String {
    std::fs::read_to_string(path).expect("the file exists")
}

//! A forager and its programs share the space and inodes of a small volume.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;

use antfarm_testkit::{Cluster, Scratch};
use serde_json::json;

use super::stored_logs::{ONCE, with_store};
use crate::support::fixtures::{GRAPH_TIMEOUT, array, single};
use crate::support::output::wait_for_output;

/// An environment variable that is set when the test is rerun in its own mount namespace.
const UNSHARED: &str = "ANTFARM_TEST_UNSHARED";

#[test]
#[ignore = "needs root, unshare and mount"]
fn logs_leave_inodes_free_and_a_forager_starts_on_a_volume_that_old_logs_have_exhausted() {
    if std::env::var_os(UNSHARED).is_none() {
        return rerun_unshared();
    }
    let cluster = Cluster::spec().foragers(1).slots(2).script("say", "echo line >&2");
    let cluster = cluster.script("files", "touch $(seq 10)").start();
    cluster.put_tool("say", ONCE);
    cluster.put_tool("files", ONCE);
    let writes_files = |id: &str| {
        cluster.submit(&single(id, "files", &json!(null)));
        cluster.wait_for_success(id, GRAPH_TIMEOUT);
    };
    let forager = cluster.forager(1);
    forager.stop();
    let _volume = Volume::replace(forager.data());
    forager.start();
    cluster.submit(&array("many", "say", 300, &json!(null)));
    cluster.wait_for_success("many", GRAPH_TIMEOUT);
    writes_files("after-many");

    forager.stop();
    let old_log =
        |fence: u32| File::create(forager.data().join(format!("logs/9-0-0-{fence}-9999999999999-1-1-0.failed")));
    let created = (0..256).take_while(|fence| old_log(*fence).is_ok()).count();
    assert!((48..128).contains(&created), "{created} inodes were free");
    forager.start();
    writes_files("after-restart");
}

#[test]
#[ignore = "needs root, unshare and mount"]
fn the_cache_gives_way_to_an_input_that_fits_on_the_volume_only_once() {
    if std::env::var_os(UNSHARED).is_none() {
        return rerun_unshared();
    }
    let shared = Scratch::new();
    let cluster = with_store(&shared, "", "allow_shell = true").foragers(2).start();
    let forager = cluster.forager(2);
    forager.stop();
    let _volume = Volume::replace(forager.data());
    forager.start();
    // The first input stays in the cache, and the second needs that space.
    for size in ["24M", "48M"] {
        let nodes = json!({
            "make": {"run": format!("head -c {size} /dev/urandom > data"), "outputs": "data", "pin": "forager-1"},
            "use": {"run": "rm data", "inputs": "make", "pin": "forager-2", "retries": 0},
        });
        cluster.submit(&json!({"id": size, "nodes": nodes}));
        cluster.wait_for_success(size, GRAPH_TIMEOUT);
    }
}

#[test]
#[ignore = "needs root, unshare and mount"]
fn a_full_volume_fails_only_the_attempt_that_filled_it() {
    if std::env::var_os(UNSHARED).is_none() {
        return rerun_unshared();
    }
    let cluster = Cluster::spec().foragers(1).slots(2).forager_settings("allow_shell = true").start();
    let forager = cluster.forager(1);
    forager.stop();
    let _volume = Volume::replace(forager.data());
    let shell = |script: &str| run(Command::new("sh").args(["-c", script]).current_dir(forager.data()));
    shell("mkdir -p installed/python-of-no-worker; touch installed/python-of-no-worker.lock");
    forager.start();
    let submit = |id: &str, run: &str| {
        cluster.submit(&json!({"id": id, "nodes": {"only": {"run": run, "effects": "irrevocable", "output": "text"}}}));
    };
    let go = cluster.scratch().path("go");
    submit("other", &format!("until [ -e {} ]; do sleep 0.1; done; seq 9000", go.display()));
    for (id, fill) in [("bytes", "cat /dev/zero > big"), ("inodes", "touch $(seq 256) 2> /dev/null")] {
        submit(id, &format!("{fill} || sleep 600"));
        wait_for_output(&cluster, &["node", "show", &format!("{id}/only")], &["needs_decision", "out of disk space"]);
    }
    assert!(!forager.data().join("installed/python-of-no-worker").exists());

    shell("mkdir outsider; cd outsider; cat /dev/zero > big; touch $(seq 256); :");
    forager.kill_and_restart();
    submit("later", "true");
    cluster.scratch().write("go", "");
    cluster.wait_for_success("other", GRAPH_TIMEOUT);
    wait_for_output(&cluster, &["node", "explain", "later/only"], &["is draining"]);
    wait_for_output(&cluster, &["forager", "list"], &["(disk full)"]);
    assert!(cluster.leader().metric("antfarm_foragers_disk_full").is_ok_and(|count| count > 0.0));
    shell("rm -r outsider");
    cluster.wait_for_success("later", GRAPH_TIMEOUT);
}

/// Runs the current test in a mount namespace of its own.
fn rerun_unshared() {
    let name = std::thread::current().name().expect("the thread is named after the test").to_owned();
    let program = std::env::current_exe().expect("the test has a path");
    let output =
        run(Command::new("unshare").arg("-m").arg(program).args(["--ignored", "--exact", &name]).env(UNSHARED, "1"));
    assert!(output.contains(" 1 passed"), "{output}");
}

fn run(command: &mut Command) -> String {
    let output = command.output().expect("the program is installed");
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.success(), "{command:?}: {text}");
    text
}

/// A tmpfs with 64 MiB and 256 inodes, mounted until this value is dropped.
struct Volume(PathBuf);

impl Volume {
    /// Moves the contents of `folder` to a new volume at the same path.
    fn replace(folder: &Path) -> Self {
        let script = r#"mv "$0" "$0.old"; mkdir "$0"; mount -t tmpfs -o size=64m,nr_inodes=256 none "$0"; cp -a "$0.old/." "$0""#;
        let volume = Self(folder.to_owned());
        run(Command::new("sh").args(["-ec", script]).arg(folder));
        volume
    }
}

impl Drop for Volume {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("-l").arg(&self.0).status(); // it ends with the namespace in any case
    }
}

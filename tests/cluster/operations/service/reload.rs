//! `antfarm forager reload`, while a guarded program runs.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use antfarm_testkit::{Cluster, Command, Running, Scratch, binary, keeper_of, kill, state, wait_until};
use anyhow::ensure;
use serde_json::json;

use super::{daemon_from, forager_config, read, signal, wait_for_log};
use crate::support::fixtures::{GRAPH_TIMEOUT, SHORT_TIMEOUT, single};

const HOLD: &str = "echo >> starts; until [ -e go ]; do sleep 0.05; done";

struct Busy {
    forager: Running,
    cluster: Cluster,
    scratch: Scratch,
}

impl Busy {
    fn start() -> Self {
        let (cluster, scratch) = (Cluster::spec().foragers(0).start(), Scratch::new());
        scratch.write("forager.toml", &forager_config(&cluster, HOLD));
        symlink(binary(), scratch.path("antfarm")).expect("the directory is writable");
        let forager = daemon_from(&scratch.path("antfarm"), &scratch, "forager").start();
        cluster.put_tool("script", &json!({"cost_class": "cpu", "effects": "guarded"}).to_string());
        cluster.submit(&single("held", "script", &json!({})));
        wait_for_log(&forager, "forager started");
        wait_until("the program to start", SHORT_TIMEOUT, || Ok(scratch.path("starts").metadata()?));
        Self { forager, cluster, scratch }
    }

    fn reload(&self) -> Command {
        Command::antfarm(["forager", "reload", "--pid", &self.forager.pid().to_string()])
    }

    /// Replaces the forager's binary with a shell script.
    fn install(&self, script: &str) {
        self.scratch.write("new", &format!("#!/bin/bash\n{script}\n"));
        let install = Command::with_binary(Path::new("install"), ["new", "antfarm"]);
        let _ = install.in_folder(self.scratch.folder()).run().exits(0);
    }

    fn program_succeeds_at_its_first_start(&self) {
        self.scratch.write("go", "");
        self.cluster.wait_for_success("held", GRAPH_TIMEOUT);
        assert_eq!(read(self.scratch.path("starts")), "\n");
    }
}

#[test]
fn a_reload_applies_the_configuration_and_keeps_the_process_and_its_programs() {
    let busy = Busy::start();
    let config = forager_config(&busy.cluster, HOLD) + "tools.added.command = ['echo', '1']";
    busy.scratch.write("forager.toml", &config);
    for _ in 0..2 {
        assert_eq!(busy.reload().run().exits(0).stdout, "reloaded\n");
    }
    busy.cluster.put_tool("added", &json!({"cost_class": "cpu", "effects": "pure"}).to_string());
    busy.cluster.submit(&single("added", "added", &json!({})));
    busy.cluster.wait_for_success("added", GRAPH_TIMEOUT);
    busy.program_succeeds_at_its_first_start();

    let keeper = keeper_of(&busy.scratch.path("data")).expect("it runs");
    kill(keeper);
    wait_until("the keeper from before the reload to be reaped", SHORT_TIMEOUT, || {
        ensure!(state(keeper).is_none());
        Ok(())
    });
    signal(&busy.forager, "TERM");
    let _ = busy.forager.finish().exits(0);
}

#[test]
fn a_reload_with_a_bad_configuration_or_binary_fails_and_changes_nothing() {
    let busy = Busy::start();
    let config = forager_config(&busy.cluster, HOLD);
    let refused = |status, cause| {
        let errors = busy.reload().run().exits(status).stderr;
        assert!(errors.contains(cause), "{errors}");
    };
    for (text, cause) in [
        (format!("{config}slotz = 4"), "slotz"),
        (config.replace("'data'", "'date'"), "cannot change `data_dir`"),
        (config.replace("'f'", "'g'"), "cannot change `name`"),
    ] {
        busy.scratch.write("forager.toml", &text);
        refused(2, cause);
    }
    busy.scratch.write("forager.toml", &config);
    fs::remove_file(busy.scratch.path("antfarm")).expect("it exists");
    refused(1, "cannot run");
    busy.install("echo broken >&2; exit 127");
    refused(1, "broken");
    signal(&busy.forager, "TERM");
    wait_for_log(&busy.forager, "draining");
    refused(1, "is stopping");

    busy.program_succeeds_at_its_first_start();
    assert_eq!(busy.forager.finish().exits(0).stderr.matches("forager started").count(), 1);
}

#[test]
fn sigterm_in_the_middle_of_a_reload_drains_the_forager() {
    let busy = Busy::start();
    busy.install(&format!("[ $1 = config ] || kill -TERM $$\nexec '{}' \"$@\"", binary().display()));
    let _ = busy.reload().run().exits(0);
    wait_for_log(&busy.forager, "draining");
    busy.program_succeeds_at_its_first_start();
    let _ = busy.forager.finish().exits(0);
}

#[test]
fn a_reload_does_not_signal_a_process_that_is_not_a_forager() {
    let mut other = Command::with_binary(Path::new("sleep"), ["600"]).start();
    let reload = Command::antfarm(["forager", "reload", "--or-hangup", "--pid", &other.pid().to_string()]);
    assert!(reload.run().exits(1).stderr.contains("is not a forager"));
    assert!(antfarm_testkit::is_alive(other.pid()));
    other.kill();
}

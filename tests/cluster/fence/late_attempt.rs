//! The fence refuses a late attempt from a paused forager, on a real cluster with the tool of `docs/fencing.md`.
//!
//! The tool is declared `idempotent`, because such attempts keep running whatever happens to their forager. A late
//! `guarded` attempt would be killed before it reached the fence.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use antfarm_testkit::{Cluster, Scratch, binary, wait_until};
use anyhow::{Context, ensure};
use serde_json::{Value, json};

use crate::fence::fixtures::text;
use crate::fence::recipe::recipe;

/// The time limit for every wait, with slack for a loaded machine.
const TIMEOUT: Duration = Duration::from_mins(2);

/// A short lease, for tests that wait for it to expire.
const SHORT_LEASE_MS: u64 = 2_000;

/// A lease long enough that no forager is lost.
const LONG_LEASE_MS: u64 = 60_000;

/// A cluster of two foragers that runs the publishing tool from `docs/fencing.md`. Each attempt blocks before and after
/// its fence check, until the test releases it.
struct Publishing {
    cluster: Cluster,
    scratch: Scratch,
}

impl Publishing {
    fn start(lease_ms: u64) -> Self {
        let scratch = Scratch::new();
        let programs = scratch.path("programs");
        std::fs::create_dir(&programs).expect("it can be made");
        write_blocking_wrapper(&scratch, &programs.join("antfarm"));
        let preamble = format!(
            "PATH='{}':$PATH REPORTS='{}'\nexport PATH REPORTS\n",
            programs.display(),
            scratch.folder().display()
        );
        let lease = format!("[lease]\nttl = \"{lease_ms}ms\"\nheartbeat = \"200ms\"\n");
        let spec = Cluster::spec().foragers(2).queen_settings(&lease);
        let cluster = spec.script("publish", &(preamble + &recipe("tool"))).start();
        let manifest = json!({"cost_class": "io", "effects": "idempotent", "retries": 0});
        cluster.put_tool("publish", &manifest.to_string());
        cluster.submit(&json!({"id": "news", "nodes": {"only": {"tool": "publish", "args": "late news"}}}));
        Self { cluster, scratch }
    }

    fn lines(&self, name: &str) -> Vec<String> {
        let text = std::fs::read_to_string(self.scratch.path(name)).unwrap_or_default();
        text.lines().map(str::to_owned).collect()
    }

    /// Waits until this many attempts have reached the fence check, and returns the newest one's fence.
    fn wait_at_fence(&self, attempts: usize) -> String {
        wait_until(&format!("{attempts} attempts before the fence"), TIMEOUT, || {
            let blocked = self.lines("standing");
            ensure!(blocked.len() == attempts, "these are: {blocked:?}");
            Ok(blocked[attempts - 1].clone())
        })
    }

    /// Releases the attempt with this fence. `place` is `before` to let it reach the fence check, or `behind` to let it
    /// continue afterwards.
    fn release(&self, place: &str, fence: &str) {
        self.scratch.write(&format!("{place}-{fence}"), "");
    }

    /// Waits for `count` fence checks, and returns the fence and exit status of each, separated by a space.
    fn wait_for_checks(&self, count: usize) -> Vec<String> {
        wait_until(&format!("{count} answers of the fence"), TIMEOUT, || {
            let answers = self.lines("answers");
            ensure!(answers.len() == count, "these came: {answers:?}");
            Ok(answers)
        })
    }

    fn attempt(&self, fence: &str) -> anyhow::Result<Value> {
        let listed = self.cluster.get("/v1/graphs/news/nodes/only/attempts")?.ok()?;
        let attempts = listed["attempts"].as_array().context("no list of attempts")?;
        let found = attempts.iter().find(|attempt| attempt["fence"].as_u64() == fence.parse().ok());
        Ok(found.with_context(|| format!("no attempt {fence} among {attempts:?}"))?.clone())
    }

    /// Pauses the forager of an attempt, and returns its name.
    fn pause_forager_of(&self, fence: &str) -> String {
        let attempt = self.attempt(fence).expect("it is open");
        let name = attempt["forager"].as_str().expect("it has a forager").to_owned();
        self.cluster.forager_named(&name).pause();
        name
    }

    fn published(&self) -> String {
        std::fs::read_to_string(self.scratch.path("report")).expect("something was published")
    }
}

/// Writes a wrapper that blocks before and after it runs the real `antfarm`. Also creates the fence directory.
fn write_blocking_wrapper(scratch: &Scratch, path: &Path) {
    let here = scratch.folder().display();
    let real = binary().display();
    let script = format!(
        "#!/bin/sh\necho \"$ANTFARM_FENCE\" >> '{here}/standing'\n\
         until [ -e \"{here}/before-$ANTFARM_FENCE\" ]; do sleep 0.02; done\n\
         '{real}' \"$@\"; status=$?\n\
         echo \"$ANTFARM_FENCE $status\" >> '{here}/answers'\n\
         until [ -e \"{here}/behind-$ANTFARM_FENCE\" ]; do sleep 0.02; done\nexit $status\n"
    );
    std::fs::write(path, script).expect("it can be written");
    std::fs::set_permissions(path, PermissionsExt::from_mode(0o755)).expect("it can be made a program");
    let folder_of_binary = text(binary().parent().expect("a binary stands in a folder").to_owned());
    let mut made = Command::new("sh");
    made.args(["-euc", &recipe("folder")]).env("REPORTS", scratch.folder());
    let path = format!("{folder_of_binary}:{}", std::env::var("PATH").unwrap_or_default());
    let made = made.env("PATH", path).output().expect("there is a shell");
    assert!(made.status.success(), "the recipe `folder` ended with {made:?}");
}

#[test]
fn the_fence_refuses_a_write_from_an_attempt_that_outlived_its_lease() {
    let publishing = Publishing::start(SHORT_LEASE_MS);
    let late = publishing.wait_at_fence(1);
    let forager = publishing.pause_forager_of(&late);
    let newer = publishing.wait_at_fence(2);
    publishing.cluster.wait_for_forager_state(&forager, "lost", TIMEOUT);
    publishing.release("before", &newer);
    publishing.release("behind", &newer);
    publishing.cluster.wait_for_success("news", TIMEOUT);
    assert_eq!(publishing.published(), "\"LATE NEWS\"");

    publishing.release("before", &late);
    publishing.release("behind", &late);
    assert_eq!(publishing.wait_for_checks(2), [format!("{newer} 0"), format!("{late} 76")]);
    let left = |fence: &str| publishing.scratch.path(&format!(".report.{fence}")).exists();
    assert_eq!((left(&newer), left(&late)), (false, true), "what the late attempt made was never moved");
    publishing.cluster.forager_named(&forager).resume();
    publishing.cluster.wait_for_forager_state(&forager, "ready", TIMEOUT);
}

#[test]
fn a_superseded_attempt_that_the_fence_refuses_is_shown_as_fenced() {
    let publishing = Publishing::start(LONG_LEASE_MS);
    let late = publishing.wait_at_fence(1);
    let forager = publishing.pause_forager_of(&late);
    let newer = publishing.wait_at_fence(2);
    publishing.release("before", &newer);
    publishing.wait_for_checks(1);
    publishing.cluster.forager_named(&forager).resume();
    publishing.release("before", &late);
    publishing.release("behind", &late);
    let closed = wait_until("the late attempt to be closed", TIMEOUT, || {
        let attempt = publishing.attempt(&late)?;
        ensure!(attempt["state"] == "failed", "it is {attempt}");
        Ok(attempt)
    });
    assert_eq!(closed["manner"], "fenced", "{closed}");
    let message = closed["message"].as_str().expect("a failure has a message");
    assert!(message.contains("refused by the fence") && message.contains(&newer), "{message}");
    publishing.release("behind", &newer);
    publishing.cluster.wait_for_success("news", TIMEOUT);
    assert_eq!(publishing.published(), "\"LATE NEWS\"");
}

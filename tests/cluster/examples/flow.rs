//! The `release`, `samples` and `sensor` examples.

use std::fs;

use antfarm_testkit::{Finished, Scratch, wait_until};
use anyhow::ensure;
use serde_json::json;

use super::{example, result, show};
use crate::support::dev_cluster::Dev;
use crate::support::fixtures::GRAPH_TIMEOUT;

fn start() -> (Dev, Scratch) {
    (Dev::start_exclusive(&["--allow-shell", "--foragers", "2"]), Scratch::new())
}

fn run(dev: &Dev, arguments: &[&str]) -> Finished {
    dev.command(arguments).within(GRAPH_TIMEOUT).run()
}

fn wait_for_reason(dev: &Dev, node: &str, text: &str) {
    wait_until(text, GRAPH_TIMEOUT, || {
        let explained = run(dev, &["node", "explain", node]).stdout;
        ensure!(explained.contains(text), "{explained}");
        Ok(())
    });
}

#[test]
fn the_release_example_asks_skips_and_cleans_up() {
    let (dev, site) = start();
    let (file, folder) = (example("release/release.yaml"), format!("site={}", site.folder().display()));
    let submit =
        |id, version| run(&dev, &["submit", "--id", id, "--param", version, "--param", &folder, &file]).exits(0);

    submit("new", "version=2");
    wait_for_reason(&dev, "new/go", "Put version 2 into production?");
    assert!(!site.path("live").exists());
    let _ = run(&dev, &["node", "approve", "new/go", "--value", r#""CHG-42""#]).exits(0);
    let _ = run(&dev, &["graph", "wait", "new"]).exits(0);
    assert_eq!(show(&dev, "new/announce")["state"], "failed");

    submit("same", "version=2");
    let _ = run(&dev, &["graph", "wait", "same"]).exits(0);
    wait_for_reason(&dev, "same/announce", r#"results.live is "2""#);

    submit("dropped", "version=3");
    wait_for_reason(&dev, "dropped/go", "waits for approval");
    assert!(site.path("staging").exists());
    let _ = run(&dev, &["graph", "cancel", "dropped"]).exits(0);
    let _ = run(&dev, &["graph", "wait", "dropped"]).exits(1);
    assert!(!site.path("staging").exists());
    assert_eq!(fs::read_to_string(site.path("history")).expect("one deployment"), "2 CHG-42\n");
}

#[test]
fn the_samples_example_retries_only_the_bad_sample() {
    let (dev, source) = start();
    for (name, reads) in [("a", "ACGT"), ("b", "oops"), ("c d", "GGCC")] {
        source.write(name, reads);
    }
    let folder = format!("source={}", source.folder().display());
    let ended = run(&dev, &["submit", "--wait", "--param", &folder, &example("samples/samples.yaml")]).exits(1);
    assert!(ended.stdout.contains("each.1.fetch"), "{}", ended.stdout);
    assert_eq!(result(&dev, "samples", "each[2]"), "c d 4");

    source.write("b", "ATAT");
    source.write("a", "a repeated fetch would fail");
    let _ = run(&dev, &["graph", "retry", "samples"]).exits(0);
    let _ = run(&dev, &["graph", "wait", "samples"]).exits(0);
    assert_eq!(result(&dev, "samples", "report"), json!(["a 2", "b 0", "c d 4"]));
}

#[test]
fn the_sensor_example_polls_until_the_file_or_the_deadline_comes() {
    let (dev, inbox) = start();
    let (graph, file) = (example("sensor/sensor.yaml"), format!("file={}", inbox.path("orders").display()));
    let _ = run(&dev, &["submit", "--param", &file, "--param", "every=500ms", &graph]).exits(0);
    let _ =
        run(&dev, &["submit", "--wait", "--id", "late", "--param", &file, "--param", "within=500ms", &graph]).exits(1);
    assert_eq!(["late/arrived", "late/alert"].map(|node| show(&dev, node)["state"].take()), ["expired", "succeeded"]);

    wait_for_reason(&dev, "sensor/arrived", "the next starts in");
    inbox.write("orders", "1\n2\n3\n");
    let _ = run(&dev, &["graph", "wait", "sensor"]).exits(0);
    assert_eq!(result(&dev, "sensor", "load"), 3);
}

//! The `train` example gives its script the previous node's output.

use antfarm_testkit::Scratch;
use serde_json::{Value, json};

use crate::support::dev_cluster::Dev;

pub(crate) const GRAPH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/train/train.yaml");

/// The line through the rows 1, 2, 3 and so on.
pub(crate) fn model() -> Value {
    json!({"rows": 1_000_000, "slope": 1.0, "intercept": 1.0})
}

#[test]
#[ignore = "needs Python"]
fn the_train_example_fits_a_line_on_a_development_cluster() {
    let out = Scratch::new();
    let dev = Dev::start(&["--allow-shell", "--exec", GRAPH, "--download", out.folder().to_str().expect("UTF-8")]);
    let _ = dev.running.finish().exits(0);
    let text = std::fs::read_to_string(out.path("train/fit/model.json")).expect("it was downloaded");
    assert_eq!(serde_json::from_str::<Value>(&text).expect("JSON"), model());
}

//! The `map-reduce` example counts words correctly with unusual file names, and when no file matches.

use serde_json::json;

use crate::support::dev_cluster::Dev;
use crate::support::fixtures::GRAPH_TIMEOUT;

const GRAPH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/map-reduce/graph.yaml");

#[test]
fn the_map_reduce_example_sums_the_word_counts_of_matching_files() {
    let dev = Dev::start_exclusive(&["--allow-shell", "--foragers", "1"]);
    std::fs::create_dir_all(dev.scratch.path("texts/deeper")).expect("it can be created");
    for (name, text) in [("a.md", "one two"), ("deeper/it's $(b) c.md", "3 4\n5\n"), ("empty.md", ""), ("d.txt", "no")]
    {
        dev.scratch.write(&format!("texts/{name}"), text);
    }
    let dir = format!("dir={}/texts", dev.folder());
    for (id, pattern, files, words) in [("some", "pattern=*.md", 3, 5), ("none", "pattern=*.csv", 0, 0)] {
        let submit = dev.command(&["submit", "--wait", "--id", id, "--param", &dir, "--param", pattern, GRAPH]);
        let _ = submit.within(GRAPH_TIMEOUT).run().exits(0);
        let total = dev.command(&["graph", "results", id, "total"]).run().exits(0).json();
        assert_eq!(total, json!({"files": files, "words": words}));
    }
}

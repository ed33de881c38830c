//! The `map-reduce` example counts words correctly with unusual file names, and when no file matches.

use std::fs;

use antfarm_testkit::Scratch;
use serde_json::json;

use super::{example, result};
use crate::support::dev_cluster::Dev;
use crate::support::fixtures::GRAPH_TIMEOUT;

#[test]
fn the_map_reduce_example_merges_the_word_counts_of_matching_files() {
    let (dev, copy) = (Dev::start_exclusive(&["--allow-shell", "--foragers", "1"]), Scratch::new());
    let run = |arguments: &[&str]| dev.command(arguments).in_folder(copy.folder()).within(GRAPH_TIMEOUT).run().exits(0);
    run(&["submit", "--wait", &example("map-reduce/graph.yaml")]);
    assert_eq!(result(&dev, "map-reduce", "total"), json!({"files": 3, "words": 36}));

    for name in ["graph.yaml", "count.sh", "total.sh"] {
        fs::copy(example(&format!("map-reduce/{name}")), copy.path(name)).expect("the file can be copied");
    }
    fs::create_dir_all(copy.path("odd/deeper")).expect("it can be created");
    for (name, text) in
        [("a.md", "one two"), ("deeper/it's $(b) c.md", "Two 4\n5\n"), ("empty.md", ""), ("d.txt", "no")]
    {
        copy.write(&format!("odd/{name}"), text);
    }
    for (id, pattern, files, words) in [("some", "pattern=*.md", 3, 5), ("none", "pattern=*.csv", 0, 0)] {
        run(&["submit", "--wait", "--id", id, "--param", "dir=odd", "--param", pattern, "graph.yaml"]);
        assert_eq!(result(&dev, id, "total"), json!({"files": files, "words": words}));
    }
    run(&["node", "download", "some/total", "--to", "out"]);
    assert_eq!(fs::read_to_string(copy.path("out/words.txt")).expect("a download"), "2 two\n1 4\n1 5\n1 one\n");
}

//! The catalogue of valid graphs that are large or have a mistake. Each has a node named `main`.

use anyhow::Context;
use serde_json::{Value, json};

/// The number of graphs in a batch.
pub(super) const BATCH_GRAPHS: u64 = 100;

/// What one instance counts against `limits.state_bytes`.
const INSTANCE_BYTES: u64 = 272;

/// The length of a large result or message, just below the default of `limits.result_bytes`.
const LARGE_BYTES: u16 = 60_000;

/// The length of a list of records that fits in one result.
const RECORDS: u64 = 5_000;

/// A worker whose results all differ. Its argument is their length.
const WORKER: &str = r#"echo '{"ready":true}' >&4
while read -r request <&3; do
  id=${request#*'"id":'}; id=${id%%,*}; length=${request#*'"args":'}; length=${length%%,*}
  printf "{\"id\":$id,\"result\":\"$$-%0${length}d\"}\n" "$id" >&4
done"#;

pub(super) const KINDS: &[Kind] = &[
    Kind::graph("mistyped-item", "Many nodes over one referenced list name a field that it lacks", mistyped_item),
    Kind::graph("expansion", "Referenced lists expand to six times the limit", expansion),
    Kind::graph("array", "One array takes most of the limit", array),
    Kind::graph("many-nodes", "Chains of nodes with long names make a large document and many events", many_nodes),
    Kind::graph("large-document", "The nodes have large literal arguments", large_document),
    Kind::graph("equal-results", "An array returns the same large result from each instance", equal_results),
    Kind::graph("distinct-results", "Large results that all differ take six times the limit", distinct_results),
    Kind::graph("prefetched-results", "Large results follow small ones that raised the prefetch", prefetched_results),
    Kind::graph("growing-results", "A worker's results become large midway through one node", growing_results),
    Kind::graph("large-arguments", "Each instance takes all results of an array, instead of one", large_arguments),
    Kind::graph("long-failures", "Arrays fail with long messages, and have 1,000 retries", long_failures),
    Kind::graph("polling", "Programs poll in a tight loop for a file that never comes", polling),
    Kind::graph("mistyped-condition", "The condition of every item names a missing field", mistyped_condition),
    Kind::graph("missed-deadline", "A large array expires at once", missed_deadline),
    Kind::graph("mistyped-label", "A large array waits for a label that no forager has", mistyped_label),
    Kind::graph("approvals", "Many items wait for an approval with a long prompt", approvals),
    Kind::graph("sub-graphs", "Nested children together take six times the limit", sub_graphs),
    Kind::graph("large-children", "Every child gets a large argument", large_children),
    Kind::graph("oversized-child", "One child could not fit in an empty cluster", oversized_child),
    Kind::graph(
        "mistyped-command",
        "A sweep on GPUs and one without run a command that does not exist",
        mistyped_command,
    ),
    Kind::graph("crashing-worker", "A persistent worker exits at its start", crashing_worker),
    Kind::graph("full-disk", "Programs fill the disk and keep running", full_disk),
    Kind::graph("no-inodes", "Programs use all inodes and keep running", no_inodes),
    Kind::graph("large-logs", "Programs print more than the disk holds", large_logs),
    Kind::graph("many-outputs", "Programs keep their temporary files as outputs", many_outputs),
    Kind { route: Route::Batch, ..Kind::graph("batch", "100 graphs that each look small return large results", batch) },
    Kind { route: Route::Schedule, ..Kind::graph("schedule", "Long runs start every second and overlap", scheduled) },
];

/// One way in which a job is large or mistaken.
#[derive(Debug)]
pub(super) struct Kind {
    pub(super) name: &'static str,
    pub(super) about: &'static str,
    pub(super) route: Route,
    pub(super) nodes: fn(Size) -> Value,
}

/// How a job is submitted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Route {
    Graph,
    Batch,
    Schedule,
}

/// How large a job is, and whether it has its kind's mistake.
#[derive(Debug, Clone, Copy)]
pub(super) struct Size {
    /// The `limits.state_bytes` that the job is scaled to.
    pub(super) bytes: u64,
    pub(super) is_mistaken: bool,
}

pub(super) fn named(name: &str) -> anyhow::Result<&'static Kind> {
    KINDS.iter().find(|kind| kind.name == name).context("no such kind; --list shows them")
}

impl Kind {
    const fn graph(name: &'static str, about: &'static str, nodes: fn(Size) -> Value) -> Self {
        Self { name, about, route: Route::Graph, nodes }
    }

    /// Whether the job has a healthy counterpart. The other kinds are only large.
    pub(super) fn has_mistake(&self) -> bool {
        let [healthy, mistaken] = [false, true].map(|is_mistaken| (self.nodes)(Size { bytes: 1 << 20, is_mistaken }));
        self.route == Route::Schedule || healthy != mistaken
    }
}

impl Size {
    pub(super) fn choose<T>(self, mistaken: T, healthy: T) -> T {
        if self.is_mistaken { mistaken } else { healthy }
    }

    /// How many things of `each_bytes` take `percent` of the limit; at least one.
    fn count(self, percent: u64, each_bytes: u64) -> u64 {
        (self.bytes / 100 * percent / each_bytes).max(1)
    }

    /// How many large values take six times the limit, which no queen can hold.
    fn large_values(self) -> u64 {
        self.count(600, LARGE_BYTES.into())
    }

    /// A text that is large by mistake.
    fn text(self) -> String {
        "x".repeat(self.choose(LARGE_BYTES.into(), 60))
    }
}

fn mistyped_item(size: Size) -> Value {
    let node = json!({"tool": "echo", "args": {"$item": size.choose("/ID", "/id")}});
    over_records(size.count(900, RECORDS * INSTANCE_BYTES), node)
}

fn expansion(size: Size) -> Value {
    over_records(size.count(600, RECORDS * INSTANCE_BYTES), json!({"tool": "echo", "args": {"$item": ""}}))
}

fn array(size: Size) -> Value {
    json!({"main": {"tool": "noop", "array": {"count": size.count(70, INSTANCE_BYTES)}}})
}

fn many_nodes(size: Size) -> Value {
    let name = |number: u64| if number == 0 { "main".to_owned() } else { format!("n{number:0120}") };
    let node = |number: u64| json!({"tool": "noop", "after": Vec::from_iter(number.checked_sub(1_000).map(name))});
    // The bound keeps the document below the default of `limits.graph_bytes`.
    (0..size.count(10, INSTANCE_BYTES).min(110_000)).map(|number| (name(number), node(number))).collect()
}

fn large_document(size: Size) -> Value {
    let text = "x".repeat(LARGE_BYTES.into());
    // The bound keeps the document below the default of `limits.graph_bytes`.
    numbered(size.count(15, LARGE_BYTES.into()).min(540), |number| json!({"tool": "echo", "args": [number, text]}))
}

fn equal_results(size: Size) -> Value {
    json!({"main": {"tool": "echo", "array": {"count": size.large_values()}, "args": size.text()}})
}

fn distinct_results(size: Size) -> Value {
    json!({"main": echoes(size.large_values(), &size.text())})
}

fn prefetched_results(size: Size) -> Value {
    let mut nodes = json!({"first": echoes(RECORDS, ""), "main": echoes(size.large_values(), &size.text())});
    nodes["main"]["after"] = json!("first");
    nodes
}

fn growing_results(size: Size) -> Value {
    let large = (0..size.large_values()).map(|_| size.choose(LARGE_BYTES, 60));
    let lengths: Value = std::iter::repeat_n(1, 1_000).chain(large).collect();
    json!({"main": {"run": WORKER, "persistent": true, "effects": "pure", "for_each": lengths, "args": {"$item": ""}}})
}

fn large_arguments(size: Size) -> Value {
    let (parts, arguments) = (100, json!([{"$item": ""}, {"$ref": size.choose("parts", "parts[0]")}]));
    let node = json!({"tool": "noop", "for_each": numbers(10), "args": arguments});
    let mut nodes = numbered(size.large_values().div_ceil(parts), |_| node.clone());
    nodes["parts"] = echoes(parts, &"x".repeat(LARGE_BYTES.into()));
    nodes
}

fn long_failures(size: Size) -> Value {
    let text = "x".repeat(LARGE_BYTES.into());
    numbered(20, |number| {
        json!({
            "tool": size.choose("fail", "noop"), "array": {"count": size.large_values().div_ceil(20)},
            "args": {"message": format!("{number}{text}")}, "retries": 1000, "backoff": "1ms",
        })
    })
}

fn polling(size: Size) -> Value {
    let run = format!("printf %04000d $$ >&2; test -e {} || exit 75", size.choose("missing", "."));
    json!({"main": {"run": run, "array": {"count": 1000}, "retries": 1000, "backoff": "1ms"}})
}

fn mistyped_condition(size: Size) -> Value {
    let node = json!({"tool": "noop", "if": size.choose("item.ID >= 0", "item.id >= 0")});
    over_records(size.count(600, RECORDS * INSTANCE_BYTES), node)
}

fn missed_deadline(size: Size) -> Value {
    let mut nodes = sleepers(size.count(50, INSTANCE_BYTES));
    nodes["main"]["deadline"] = json!(size.choose("2s", "2h"));
    nodes
}

fn mistyped_label(size: Size) -> Value {
    let mut nodes = sleepers(size.count(50, INSTANCE_BYTES));
    nodes["main"]["requires"] = size.choose(json!({"zone": "nowhere"}), json!({}));
    nodes
}

fn approvals(size: Size) -> Value {
    over_records(size.count(200, RECORDS * INSTANCE_BYTES), json!({"approval": {"prompt": "Go? ".repeat(250)}}))
}

fn sub_graphs(size: Size) -> Value {
    let inner = children(20, &json!({"tool": "noop", "array": {"count": 200}}));
    json!({"main": children(size.count(600, 20 * 200 * INSTANCE_BYTES), &inner)})
}

fn large_children(size: Size) -> Value {
    json!({"main": {
        "for_each": numbers(size.large_values()),
        "args": {"number": {"$item": ""}, "text": size.text()},
        "graph": {"result": {"$ref": "step"}, "nodes": {"step": {"tool": "echo", "args": "{{ number }}{{ text }}"}}},
    }})
}

fn oversized_child(size: Size) -> Value {
    let count = size.count(size.choose(200, 50), INSTANCE_BYTES);
    json!({"main": children(1, &json!({"tool": "noop", "array": {"count": count}}))})
}

fn mistyped_command(size: Size) -> Value {
    let run = size.choose("unmae", "uname");
    json!({
        "main": children(500, &json!({"run": run})),
        "train": children(50, &json!({"run": run, "resources": {"gpus": 1}})),
    })
}

fn crashing_worker(size: Size) -> Value {
    let run = size.choose("echo no such model file; exit 1", WORKER);
    json!({"main": children(500, &json!({"run": run, "persistent": true, "args": 1}))})
}

fn full_disk(size: Size) -> Value {
    programs(4, &format!("head -c {} /dev/zero > download || true; sleep 5", size.choose("200M", "200K")))
}

fn no_inodes(size: Size) -> Value {
    programs(4, &format!("seq {} | xargs touch 2> /dev/null || true; sleep 5", size.choose(20_000, 20)))
}

fn large_logs(size: Size) -> Value {
    programs(16, &format!("yes 'a line of debug output' | head -c {}; sleep 1", size.choose("20M", "20K")))
}

fn many_outputs(size: Size) -> Value {
    let mut nodes = programs(16, "for name in $(seq 200); do echo $$ $name > $name.tmp; done; echo $$ > result");
    nodes["main"]["outputs"] = json!([size.choose("*", "result")]);
    nodes
}

fn batch(size: Size) -> Value {
    let (count, length) = (size.large_values().div_ceil(BATCH_GRAPHS), size.choose(LARGE_BYTES, 60));
    json!({
        "text": {"run": format!("printf %0{length}d $$"), "output": "text", "retries": 3},
        "main": {"tool": "echo", "for_each": numbers(count), "args": [{"$item": ""}, {"$ref": "text"}]},
    })
}

fn scheduled(size: Size) -> Value {
    sleepers(size.count(20, INSTANCE_BYTES))
}

/// `count` copies of `node`, each over the same list of records in a result.
fn over_records(count: u64, mut node: Value) -> Value {
    node["for_each"] = json!({"$ref": "list"});
    let mut nodes = numbered(count, |_| node.clone());
    nodes["list"] = json!({"tool": "echo", "args": (0..RECORDS).map(|id| json!({"id": id})).collect::<Value>()});
    nodes
}

/// The nodes `main`, `main1`, `main2` and so on.
fn numbered(count: u64, node: impl Fn(u64) -> Value) -> Value {
    let name = |number| if number == 0 { "main".to_owned() } else { format!("main{number}") };
    (0..count).map(|number| (name(number), node(number))).collect()
}

fn sleepers(count: u64) -> Value {
    json!({"main": {"tool": "sleep", "args": {"ms": 20}, "array": {"count": count}}})
}

fn programs(count: u64, run: &str) -> Value {
    json!({"main": {"run": run, "array": {"count": count}, "retries": 2}})
}

/// A node whose results all differ, and contain `text`.
fn echoes(count: u64, text: &str) -> Value {
    json!({"tool": "echo", "for_each": numbers(count), "args": [{"$item": ""}, text]})
}

/// A node that runs `step` in each of `count` children.
fn children(count: u64, step: &Value) -> Value {
    json!({"array": {"count": count}, "graph": {"nodes": {"step": step}}})
}

fn numbers(count: u64) -> Value {
    (0..count).collect()
}

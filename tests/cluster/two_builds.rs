//! Rolling upgrades and rollbacks between the released binary and this one.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{self, TryRecvError};

use antfarm_testkit::{Cluster, Command, Queen, binary, wait_until};
use anyhow::ensure;
use serde_json::{Value, json};

use crate::given::{GRAPH_WITHIN, SOON, append, single};
use crate::hidden::{all_run, go, processes, starts, submit, with_hidden_ascii};

/// The load stops by itself after this many graphs.
const MAX_WRITES: usize = 20_000;

/// Graphs submitted while a queen is down: more entries than the log keeps, so that it needs a snapshot.
const WRITES_PER_STEP: usize = 30;

#[test]
#[ignore = "needs the 0.1.0 binary in ANTFARM_RELEASED_BIN"]
fn a_loaded_cluster_on_segments_is_upgraded_rolled_back_and_upgraded_again() {
    upgrade_under_load("segments");
}

#[test]
#[ignore = "needs the 0.1.0 binary in ANTFARM_RELEASED_BIN"]
fn a_loaded_cluster_on_sled_is_upgraded_rolled_back_and_upgraded_again() {
    upgrade_under_load("sled");
}

#[test]
#[ignore = "needs the 0.1.0 binary in ANTFARM_RELEASED_BIN"]
fn a_new_cluster_with_one_released_queen_starts_at_level_1() {
    let (cluster, old) = (Cluster::spec().foragers(0).start(), released());
    for old_id in [1, 3] {
        cluster.queens().iter().for_each(|queen| queen.kill());
        for queen in cluster.queens() {
            std::fs::remove_dir_all(cluster.scratch().path(queen.name())).expect("it has a data directory");
            queen.start_with(if queen.id() == old_id { &old } else { binary() });
        }
        cluster.submit(&single("first", "noop", &json!({})));
        cluster.agrees();
        assert_eq!(levels(&cluster)[1], 1);
    }
}

#[test]
#[ignore = "needs the 0.1.0 binary in ANTFARM_RELEASED_BIN"]
fn a_queen_of_either_build_with_a_foreign_log_is_not_added() {
    let cluster = Cluster::spec().foragers(0).start();
    let foreign = cluster.late_queen();
    let (id, url, raft) = (foreign.id().to_string(), foreign.http().url(), cluster.raft(&foreign).to_string());
    let (http, file) = (url.trim_start_matches("http://"), format!("{}.toml", foreign.name()));
    let config = std::fs::read_to_string(cluster.scratch().path(&file)).expect("it has a configuration");
    let alone = format!("initial_members = [{{ id = {id}, http = {http:?}, raft = {raft:?} }}]\n# join");
    cluster.scratch().write(&file, &config.replace("join", &alone));
    for build in [&released(), binary()] {
        foreign.start_with(build);
        wait_until("the foreign queen to lead", SOON, || {
            ensure!(foreign.leads());
            Ok(())
        });
        let refused = cluster.antfarm(&["cluster", "add", "--id", &id, "--http", http, "--raft", &raft]).exits(4);
        assert!(refused.stderr.contains("foreign log"), "{}", refused.stderr);
        foreign.kill();
    }
}

fn released() -> PathBuf {
    std::env::var_os("ANTFARM_RELEASED_BIN").expect("ANTFARM_RELEASED_BIN is set").into()
}

fn upgrade_under_load(engine: &str) {
    let old = released();
    let storage = format!("[storage]\nengine = \"{engine}\"\nsnapshot_floor = \"1KiB\"\nentries_kept = 16\n");
    let cluster =
        with_hidden_ascii(Cluster::spec().binary(&old).foragers(2).default_timeouts().queen_settings(&storage));
    submit(&cluster, "guarded");
    let program = processes(&cluster, "guarded");
    let test = Upgrade { cluster: &cluster, old: &old, acknowledged: AtomicUsize::new(0) };

    for (round, build) in [binary(), &old, binary()].into_iter().enumerate() {
        for queen in cluster.queens() {
            if queen.binary() == old {
                let refused = cluster.antfarm(&["cluster", "upgrade"]).exits(4);
                assert!(refused.stderr.contains("supports only feature level 1"), "{}", refused.stderr);
            }
            test.under_load(|| test.replace(queen, build));
            cluster.agrees();
        }
        // The second forager stays on the released binary in the end.
        for forager in cluster.foragers().iter().take(if round == 2 { 1 } else { 2 }) {
            assert!(forager.hang_up().success());
            forager.start_with(build);
            test.run_on(forager.name(), &format!("round-{round}"));
        }
        assert!(all_run(&program));
    }

    assert_eq!(levels(&cluster), [1, 1, 1]);
    test.under_load(|| drop(cluster.antfarm(&["cluster", "upgrade"]).exits(0)));
    cluster.agrees();
    assert_eq!(levels(&cluster), [2, 2, 2]);
    test.run_on("forager-2", "level-2");
    test.under_load(|| test.roll_back_too_late(cluster.queen(1)));

    assert!(all_run(&program));
    go(&cluster);
    cluster.wait_for_success("guarded", SOON);
    assert_eq!(starts(&cluster, "guarded"), 1);
    let acknowledged = test.acknowledged.into_inner();
    for number in 0..acknowledged {
        cluster.wait_for_success(&format!("load-{number}"), SOON);
    }
    let attempts = cluster.ledger().attempts();
    assert_eq!(attempts.len(), acknowledged);
    assert!(attempts.values().all(|attempts| attempts.len() == 1), "a guarded node started twice");
    cluster.agrees();
    println!("{engine}: {acknowledged} acknowledged graphs, each run once");
}

fn levels(cluster: &Cluster) -> Vec<Value> {
    cluster.queens().iter().map(|queen| queen.status().expect("it runs")["feature_level"].clone()).collect()
}

struct Upgrade<'a> {
    cluster: &'a Cluster,
    old: &'a Path,
    acknowledged: AtomicUsize,
}

impl Upgrade<'_> {
    /// Runs a step while the released client submits graphs, then waits for the last of them.
    fn under_load(&self, step: impl FnOnce()) {
        std::thread::scope(|scope| {
            let (_running, stopped) = mpsc::channel::<()>();
            scope.spawn(move || {
                while stopped.try_recv() == Err(TryRecvError::Empty) && self.count() < MAX_WRITES {
                    let graph = single(&format!("load-{}", self.count()), "append", &append(&self.cluster.ledger(), 0));
                    let submit = Command::with_binary(self.old, ["submit", "-"]).stdin(&graph.to_string());
                    let _ = submit.env("ANTFARM_SERVER", &self.cluster.servers()).run().exits(0);
                    self.acknowledged.fetch_add(1, Ordering::Relaxed);
                }
            });
            step();
            self.await_writes();
        });
        self.cluster.wait_for_success(&format!("load-{}", self.count() - 1), GRAPH_WITHIN);
    }

    fn count(&self) -> usize {
        self.acknowledged.load(Ordering::Relaxed)
    }

    fn await_writes(&self) {
        let target = self.count() + WRITES_PER_STEP;
        wait_until("more acknowledged submissions", GRAPH_WITHIN, || {
            ensure!(self.count() >= target, "{} of {target}", self.count());
            Ok(())
        });
    }

    /// Restarts a queen from another binary and makes it the leader, so that each build leads the other.
    fn replace(&self, queen: &Queen, build: &Path) {
        assert!(queen.stop().success());
        self.await_writes();
        queen.start_with(build);
        wait_until("the restarted queen to lead", GRAPH_WITHIN, || {
            queen.http().post("/v1/cluster/transfer", &json!({"to": queen.id()}).to_string())?.ok()
        });
    }

    /// At level 2 the released binary stops with a clear message, and leaves the data usable.
    fn roll_back_too_late(&self, queen: &Queen) {
        assert!(queen.stop().success());
        queen.start_with(self.old);
        wait_until("the released binary to exit", SOON, || {
            ensure!(!queen.runs());
            Ok(())
        });
        assert!(queen.log().contains("format version 2"), "{}", queen.log());
        queen.kill();
        queen.start_with(binary());
    }

    fn run_on(&self, forager: &str, step: &str) {
        let id = format!("{step}-{forager}");
        self.cluster.submit(&json!({"id": id, "nodes": {"a": {"tool": "noop", "pin": forager}}}));
        self.cluster.wait_for_success(&id, SOON);
    }
}

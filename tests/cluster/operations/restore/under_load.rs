//! Measures backup, restore, recovery and repair of a large state while a client keeps writing.
//!
//! `ANTFARM_OPEN_NODES` sets the number of nodes, which defaults to a million. Run with `--nocapture` to see the
//! figures.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use antfarm_testkit::{Cluster, wait_until};
use anyhow::ensure;
use serde_json::{Map, Value, json};

use super::self_repair::{REPAIR, await_repair, restart_empty};
use super::{get, offline, path, run_graph, wipe};
use crate::support::fixtures::{GRAPH_TIMEOUT, append, single};

const GRAPHS: usize = 10;

/// Starts a cluster with chains of distinct nodes, which never finish because no forager has their tool. Also returns
/// the number of nodes.
fn large_cluster() -> (Cluster, usize) {
    let nodes = std::env::var("ANTFARM_OPEN_NODES").map_or(1_000_000, |text| text.parse().expect("a number"));
    let cluster = Cluster::spec().default_timeouts().exclusive().foragers(2).queen_settings(REPAIR).start();
    cluster.put_tool("absent", r#"{"cost_class": "cpu", "effects": "pure"}"#);
    for graph in 0..GRAPHS {
        let node = |number: usize| {
            let after: Vec<String> =
                (!number.is_multiple_of(100)).then(|| format!("node-{}", number - 1)).into_iter().collect();
            (
                format!("node-{number}"),
                json!({"tool": "absent", "args": {"input": format!("part-{number}")}, "after": after}),
            )
        };
        let document =
            json!({"id": format!("large-{graph}"), "nodes": (0..nodes / GRAPHS).map(node).collect::<Map<_, _>>()});
        let file = cluster.scratch().write("large.json", &document.to_string()).display().to_string();
        let _ = cluster.command(&["submit", &file, "--timeout", "60s"]).within(GRAPH_TIMEOUT).run().exits(0);
    }
    (cluster, nodes / GRAPHS * GRAPHS)
}

/// An acknowledged submission.
struct Write {
    id: String,
    sent_at: Instant,
    took: Duration,
}

#[derive(Default)]
struct Load {
    writes: Mutex<Vec<Write>>,
    stopped: AtomicBool,
}

impl Load {
    /// Submits one guarded node after another while `during` runs.
    fn run<T>(cluster: &Cluster, during: impl FnOnce(&Self) -> T) -> (T, Vec<Write>) {
        struct StopOnDrop<'a>(&'a AtomicBool);
        impl Drop for StopOnDrop<'_> {
            fn drop(&mut self) {
                self.0.store(true, Ordering::Relaxed);
            }
        }
        let (load, args, http) = (Self::default(), append(&cluster.ledger(), 0), cluster.leader().http());
        let result = std::thread::scope(|scope| {
            let _stop = StopOnDrop(&load.stopped);
            scope.spawn(|| {
                for number in (0..u64::MAX).take_while(|_| !load.stopped.load(Ordering::Relaxed)) {
                    let (id, sent_at) = (format!("load-{number}"), Instant::now());
                    if http
                        .post("/v1/graphs", &single(&id, "append", &args).to_string())
                        .is_ok_and(|it| it.status == 201)
                    {
                        load.writes.lock().expect("no panic").push(Write { id, sent_at, took: sent_at.elapsed() });
                    }
                }
            });
            during(&load)
        });
        (result, load.writes.into_inner().expect("no panic"))
    }

    fn await_more(&self, more: usize) {
        let count = || self.writes.lock().expect("no panic").len();
        let goal = count() + more;
        wait_until("more acknowledged writes", GRAPH_TIMEOUT, || {
            ensure!(count() >= goal, "{} of {goal}", count());
            Ok(())
        });
    }
}

fn timed<T>(what: &str, step: impl FnOnce() -> T) -> T {
    let began = Instant::now();
    let result = step();
    println!("{what}: {:.2?}", began.elapsed());
    result
}

/// Starts the queens, checks the restored cluster, and returns the acknowledged writes that were lost.
fn start_and_compare<'a>(cluster: &Cluster, nodes: usize, writes: &'a [Write]) -> Vec<&'a Write> {
    let highest_fence = cluster.ledger().attempts().values().flatten().map(|attempt| attempt.fence).max();
    timed("from starting the queens to the first write", || {
        std::thread::scope(|scope| cluster.queens().iter().for_each(|queen| drop(scope.spawn(|| queen.start()))));
        cluster.submit(&single("first", "noop", &Value::Null));
    });
    let (_, fence) = timed("from then to the first guarded node", || run_graph(cluster, "guarded"));
    assert!(Some(fence) > highest_fence);
    cluster.agrees();
    let waiting = |graph| get(cluster, &format!("/v1/graphs/large-{graph}"))["nodes"]["waiting"].as_u64();
    assert_eq!((0..GRAPHS).map(waiting).sum::<Option<u64>>(), Some(nodes as u64));
    cluster.ledger().no_overlapping_attempts();
    let is_lost = |write: &&Write| cluster.get(&format!("/v1/graphs/{}", write.id)).expect("it responds").status == 404;
    let lost: Vec<&Write> = writes.iter().filter(is_lost).collect();
    println!("lost: {} of {} acknowledged submissions, and 0 of {nodes} open nodes", lost.len(), writes.len());
    lost
}

#[test]
#[ignore = "long: backs up and restores a million open nodes"]
fn long_check_backup_and_restore_succeed_under_load() {
    let (cluster, nodes) = large_cluster();
    let (file, epoch) = (path(&cluster, "backup"), cluster.leader().epoch());
    let (backup, writes) = Load::run(&cluster, |load| {
        load.await_more(1_000);
        let began = Instant::now();
        let saved =
            timed("backup", || cluster.command(&["cluster", "backup", &file, "--json"]).within(GRAPH_TIMEOUT).run());
        let backup = began..Instant::now();
        println!("size: {} bytes for {nodes} open nodes", saved.exits(0).json()["bytes"]);
        load.await_more(200);
        println!("elections meanwhile: {}", cluster.leader().epoch() - epoch);
        cluster.queens().iter().for_each(|queen| queen.kill());
        backup
    });
    let (before, later): (Vec<_>, Vec<_>) = writes.iter().partition(|write| write.sent_at + write.took < backup.start);
    for (when, writes) in
        [("before", before), ("during", later.into_iter().filter(|it| it.sent_at < backup.end).collect())]
    {
        let mut times: Vec<Duration> = writes.iter().map(|write| write.took).collect();
        times.sort();
        println!(
            "{} writes {when} the backup: median {:.1?}, longest {:.1?}",
            times.len(),
            times[times.len() / 2],
            times[times.len() - 1]
        );
    }
    for queen in cluster.queens() {
        wipe(&cluster, queen);
        let _ =
            timed(&format!("restore of {}", queen.name()), || offline(&cluster, queen, &["restore", &file]).exits(0));
    }
    let lost = start_and_compare(&cluster, nodes, &writes);
    assert!(
        lost.iter().all(|write| write.sent_at + write.took > backup.start),
        "a write from before the backup is lost"
    );
}

#[test]
#[ignore = "long: recovers a million open nodes from two lost disks"]
fn long_check_recovery_from_two_lost_disks_succeeds_under_load() {
    let (cluster, nodes) = large_cluster();
    let (survivor, writes) = Load::run(&cluster, |load| {
        load.await_more(1_000);
        let (leader, followers) = cluster.leader_and_followers();
        // The worst case: the leader is one of the two queens that lose their disks.
        for queen in [leader, followers[0]] {
            queen.kill();
            wipe(&cluster, queen);
        }
        followers[1]
    });
    assert!(survivor.stop().success());
    let recovered = timed("recover", || offline(&cluster, survivor, &["recover", "--keep-members"]).exits(0).json());
    println!(
        "paused graphs: {}; unconfirmed entries kept: {}",
        recovered["paused_graphs"], recovered["unconfirmed_entries"]
    );
    let lost = start_and_compare(&cluster, nodes, &writes);
    let tail = &writes[writes.len() - lost.len()..];
    assert!(
        lost.iter().map(|write| &write.id).eq(tail.iter().map(|write| &write.id)),
        "only the latest writes may be lost"
    );
}

#[test]
#[ignore = "long: repairs queens with a million open nodes"]
fn long_check_wiped_queens_repair_themselves_under_load() {
    let (cluster, nodes) = large_cluster();
    let ((), writes) = Load::run(&cluster, |load| {
        for queen in cluster.followers() {
            load.await_more(200);
            timed(&format!("from a wipe to full redundancy, with {nodes} open nodes"), || {
                restart_empty(&cluster, &[queen]);
                await_repair(queen);
            });
        }
    });
    println!("longest of {} writes: {:.1?}", writes.len(), writes.iter().map(|write| write.took).max());
    for write in &writes {
        cluster.wait_for_success(&write.id, GRAPH_TIMEOUT);
    }
    cluster.agrees();
}

//! Tests of rolling upgrades and rollbacks between each released binary and the current build.

mod level_3;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{self, TryRecvError};

use antfarm_model::FeatureLevel;
use antfarm_testkit::{Cluster, Command, Queen, binary, wait_until};
use anyhow::ensure;
use serde_json::{Value, json};

use crate::queens::schedule_failover::{start_ticking, stop_ticking};
use crate::support::fixtures::{GRAPH_TIMEOUT, SHORT_TIMEOUT, append, single};
use crate::support::forking_program::{
    all_alive, processes, release_programs, starts, submit, with_ascii_forking_program,
};

/// The maximum number of graphs that the background load submits.
const MAX_WRITES: usize = 20_000;

/// The number of graphs submitted while a queen is down. Their entries exceed the log's retention, so the queen needs a
/// snapshot to catch up.
const WRITES_PER_STEP: usize = 30;

pub(crate) const V0_1_0: Release = Release { version: "0.1.0", level: 1 };
pub(crate) const V0_1_1: Release = Release { version: "0.1.1", level: 2 };
pub(crate) const V0_2_0: Release = Release { version: "0.2.0", level: 3 };
const RELEASES: [Release; 3] = [V0_1_0, V0_1_1, V0_2_0];

#[derive(Clone, Copy)]
pub(crate) struct Release {
    version: &'static str,
    level: u16,
}

impl Release {
    pub(crate) fn binary(self) -> PathBuf {
        let folder = std::env::var_os("ANTFARM_RELEASES").expect("ANTFARM_RELEASES is set");
        Path::new(&folder).join(format!("antfarm-{}", self.version))
    }
}

#[test]
#[ignore = "needs the released binaries in ANTFARM_RELEASES"]
fn a_0_1_0_cluster_on_segments_storage_survives_upgrade_rollback_and_a_second_upgrade_under_load() {
    upgrade_under_load(V0_1_0, "segments");
}

#[test]
#[ignore = "needs the released binaries in ANTFARM_RELEASES"]
fn a_0_1_0_cluster_on_sled_storage_survives_upgrade_rollback_and_a_second_upgrade_under_load() {
    upgrade_under_load(V0_1_0, "sled");
}

#[test]
#[ignore = "needs the released binaries in ANTFARM_RELEASES"]
fn a_0_1_1_cluster_on_segments_storage_survives_upgrade_rollback_and_a_second_upgrade_under_load() {
    upgrade_under_load(V0_1_1, "segments");
}

#[test]
#[ignore = "needs the released binaries in ANTFARM_RELEASES"]
fn a_0_1_1_cluster_on_sled_storage_survives_upgrade_rollback_and_a_second_upgrade_under_load() {
    upgrade_under_load(V0_1_1, "sled");
}

#[test]
#[ignore = "needs the released binaries in ANTFARM_RELEASES"]
fn a_0_2_0_cluster_on_segments_storage_survives_upgrade_rollback_and_a_second_upgrade_under_load() {
    upgrade_under_load(V0_2_0, "segments");
}

#[test]
#[ignore = "needs the released binaries in ANTFARM_RELEASES"]
fn a_0_2_0_cluster_on_sled_storage_survives_upgrade_rollback_and_a_second_upgrade_under_load() {
    upgrade_under_load(V0_2_0, "sled");
}

#[test]
#[ignore = "needs the released binaries in ANTFARM_RELEASES"]
fn a_new_cluster_with_one_queen_of_an_old_release_starts_at_that_releases_feature_level() {
    let cluster = Cluster::spec().foragers(0).start();
    let config = cluster.scratch().path("queen-2.toml"); // the other new queen has no self-repair
    let text = std::fs::read_to_string(&config).expect("it was written");
    std::fs::write(config, format!("repair.enabled = true\n{text}")).expect("it is writable");
    for (release, old_id) in RELEASES.into_iter().flat_map(|release| [(release, 1), (release, 3)]) {
        let old = release.binary();
        cluster.queens().iter().for_each(|queen| queen.kill());
        for queen in cluster.queens() {
            std::fs::remove_dir_all(cluster.scratch().path(queen.name())).expect("it has a data directory");
            queen.start_with(if queen.id() == old_id { &old } else { binary() });
        }
        cluster.submit(&single("first", "noop", &json!({})));
        cluster.agrees();
        assert_eq!(levels(&cluster)[1], release.level);
    }
}

#[test]
#[ignore = "needs the released binaries in ANTFARM_RELEASES"]
fn adding_a_queen_with_another_clusters_log_is_refused_whatever_its_version() {
    let cluster = Cluster::spec().foragers(0).start();
    let foreign = cluster.late_queen();
    let (id, url, raft) = (foreign.id().to_string(), foreign.http().url(), cluster.raft(&foreign).to_string());
    let (http, file) = (url.trim_start_matches("http://"), format!("{}.toml", foreign.name()));
    let config = std::fs::read_to_string(cluster.scratch().path(&file)).expect("it has a configuration");
    let alone = format!("initial_members = [{{ id = {id}, http = {http:?}, raft = {raft:?} }}]\n# join");
    cluster.scratch().write(&file, &config.replace("join", &alone));
    for build in RELEASES.into_iter().map(Release::binary).chain([binary().to_owned()]) {
        foreign.start_with(&build);
        wait_until("the foreign queen to lead", SHORT_TIMEOUT, || {
            ensure!(foreign.leads());
            Ok(())
        });
        let refused = cluster.antfarm(&["cluster", "add", "--id", &id, "--http", http, "--raft", &raft]).exits(4);
        assert!(refused.stderr.contains("foreign log"), "{}", refused.stderr);
        foreign.kill();
    }
}

#[test]
#[ignore = "needs the released binaries in ANTFARM_RELEASES"]
fn each_release_reads_the_journal_of_a_forager_that_crashed_after_a_program_had_failed() {
    let cluster = Cluster::spec().foragers(1).script("broken", "exit 3").start();
    cluster.put_tool("broken", &json!({"cost_class": "io", "effects": "guarded", "retries": 0}).to_string());
    for release in RELEASES {
        let (failed, next) = (format!("failed-{}", release.level), format!("next-{}", release.level));
        cluster.submit(&single(&failed, "broken", &json!({})));
        let _ = cluster.antfarm(&["graph", "wait", &failed]).exits(1);
        cluster.forager(1).kill();
        cluster.forager(1).start_with(&release.binary());
        cluster.submit(&single(&next, "noop", &json!({})));
        cluster.wait_for_success(&next, GRAPH_TIMEOUT);
        assert!(cluster.forager(1).stop().success());
        cluster.forager(1).start_with(binary());
    }
}

fn upgrade_under_load(release: Release, engine: &str) {
    let (old, has_schedules) = (release.binary(), release.level >= 2);
    let storage = format!("[storage]\nengine = \"{engine}\"\nsnapshot_floor = \"1KiB\"\nentries_kept = 16\n");
    let cluster = with_ascii_forking_program(
        Cluster::spec().binary(&old).foragers(2).default_timeouts().queen_settings(&storage),
    );
    submit(&cluster, "guarded");
    let program = processes(&cluster, "guarded");
    if has_schedules {
        start_ticking(&cluster);
    }
    let test = Upgrade { cluster: &cluster, old: &old, level: release.level, acknowledged: AtomicUsize::new(0) };

    for (round, build) in [binary(), &old, binary()].into_iter().enumerate() {
        for queen in cluster.queens() {
            if cluster.queens().iter().any(|other| other.binary() == old) {
                test.assert_upgrade_changes_nothing();
            }
            test.under_load(|| test.replace(queen, build));
            cluster.agrees();
        }
        // In the last round, the second forager stays on the released binary.
        for forager in cluster.foragers().iter().take(if round == 2 { 1 } else { 2 }) {
            assert!(forager.hang_up().success());
            forager.start_with(build);
            test.run_on(forager.name(), &format!("round-{round}"));
        }
        assert!(all_alive(&program));
    }

    assert_eq!(levels(&cluster), [release.level; 3]);
    test.under_load(|| drop(cluster.antfarm(&["cluster", "upgrade"]).exits(0)));
    cluster.agrees();
    assert_eq!(levels(&cluster), [FeatureLevel::LATEST.0; 3]);
    test.run_on("forager-2", "raised");
    if release.level < FeatureLevel::LATEST.0 {
        test.under_load(|| test.assert_rollback_is_refused(cluster.queen(1)));
    } else {
        test.under_load(|| test.replace(cluster.queen(1), &old));
    }

    assert!(all_alive(&program));
    release_programs(&cluster);
    cluster.wait_for_success("guarded", SHORT_TIMEOUT);
    assert_eq!(starts(&cluster, "guarded"), 1);
    let acknowledged = test.acknowledged.into_inner();
    for number in 0..acknowledged {
        cluster.wait_for_success(&format!("load-{number}"), SHORT_TIMEOUT);
    }
    let scheduled = if has_schedules { stop_ticking(&cluster).len() } else { 0 };
    let attempts = cluster.ledger().attempts();
    assert_eq!(attempts.len(), acknowledged + scheduled);
    assert!(attempts.values().all(|attempts| attempts.len() == 1), "a guarded node started twice");
    cluster.agrees();
    println!("{} on {engine}: {acknowledged} submitted and {scheduled} scheduled graphs ran once", release.version);
}

fn levels(cluster: &Cluster) -> Vec<Value> {
    cluster.queens().iter().map(|queen| queen.status().expect("it runs")["feature_level"].clone()).collect()
}

struct Upgrade<'a> {
    cluster: &'a Cluster,
    old: &'a Path,
    /// The highest feature level that the released binary supports.
    level: u16,
    acknowledged: AtomicUsize,
}

impl Upgrade<'_> {
    /// Runs `step` while the clients of both builds take turns submitting graphs, then waits for the last graph.
    fn under_load(&self, step: impl FnOnce()) {
        std::thread::scope(|scope| {
            let (_running, stopped) = mpsc::channel::<()>();
            scope.spawn(move || {
                while stopped.try_recv() == Err(TryRecvError::Empty) && self.count() < MAX_WRITES {
                    let graph = single(&format!("load-{}", self.count()), "append", &append(&self.cluster.ledger(), 0));
                    let client = [self.old, binary()][self.count() % 2];
                    let submit = Command::with_binary(client, ["submit", "-"]).stdin(&graph.to_string());
                    let _ = submit.env("ANTFARM_SERVER", &self.cluster.servers()).run().exits(0);
                    self.acknowledged.fetch_add(1, Ordering::Relaxed);
                }
            });
            step();
            self.await_writes();
        });
        self.cluster.wait_for_success(&format!("load-{}", self.count() - 1), GRAPH_TIMEOUT);
    }

    fn count(&self) -> usize {
        self.acknowledged.load(Ordering::Relaxed)
    }

    fn await_writes(&self) {
        let target = self.count() + WRITES_PER_STEP;
        wait_until("more acknowledged submissions", GRAPH_TIMEOUT, || {
            ensure!(self.count() >= target, "{} of {target}", self.count());
            Ok(())
        });
    }

    /// Restarts a queen from `build` and makes it the leader, so that each build is tested as a leader with followers
    /// of the other build.
    fn replace(&self, queen: &Queen, build: &Path) {
        assert!(queen.stop().success());
        self.await_writes();
        queen.start_with(build);
        wait_until("the restarted queen to lead", GRAPH_TIMEOUT, || {
            queen.http().post("/v1/cluster/transfer", &json!({"to": queen.id()}).to_string())?.ok()
        });
    }

    /// Checks that `cluster upgrade` changes nothing while any queen runs the released binary.
    fn assert_upgrade_changes_nothing(&self) {
        let upgrade = self.cluster.antfarm(&["cluster", "upgrade"]);
        let are_all_old = self.cluster.queens().iter().all(|queen| queen.binary() == self.old);
        if self.level == FeatureLevel::LATEST.0 || (self.level > 1 && are_all_old) {
            assert!(upgrade.exits(0).stdout.contains(&format!("already at feature level {}", self.level)));
        } else {
            let stderr = upgrade.exits(4).stderr;
            assert!(stderr.contains("the new version") && stderr.contains("antfarm cluster upgrade"), "{stderr}");
        }
    }

    /// Checks that once the cluster is at the latest feature level, the released binary exits with a clear message and
    /// leaves the data usable.
    fn assert_rollback_is_refused(&self, queen: &Queen) {
        assert!(queen.stop().success());
        queen.start_with(self.old);
        wait_until("the released binary to exit", SHORT_TIMEOUT, || {
            ensure!(!queen.runs());
            Ok(())
        });
        let log = queen.log();
        let mut newer = self.level + 1..=FeatureLevel::LATEST.0;
        assert!(newer.any(|version| log.contains(&format!("format version {version}"))), "{log}");
        queen.kill();
        queen.start_with(binary());
    }

    fn run_on(&self, forager: &str, step: &str) {
        let id = format!("{step}-{forager}");
        self.cluster.submit(&json!({"id": id, "nodes": {"a": {"tool": "noop", "pin": forager}}}));
        self.cluster.wait_for_success(&id, SHORT_TIMEOUT);
    }
}

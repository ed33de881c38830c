//! The features of level 3 work across an upgrade from 0.2.0 and a rollback.

use antfarm_testkit::{Cluster, Command, Scratch, binary, wait_until};
use anyhow::{Context, ensure};
use serde_json::json;

use super::V0_2_0;
use crate::support::fixtures::GRAPH_TIMEOUT;

#[test]
#[ignore = "needs the released binaries in ANTFARM_RELEASES"]
fn this_build_and_0_2_0_use_each_others_outputs_archive_and_backups() {
    let (old, objects) = (V0_2_0.binary(), Scratch::new());
    let store = format!("[store]\nurl = 'file://{}'\n", objects.folder().display());
    let cluster = Cluster::spec()
        .binary(&old)
        .foragers(1)
        .queen_settings(&format!("{store}[backup]\nevery = '1s'\nkeep = 1000\n[retention]\nfinished = '3s'\n"))
        .forager_settings(&format!("allow_shell = true\n{store}"))
        .start();
    let get = |path: &str| cluster.queen(1).http().get(path)?.ok();
    for (id, build) in [("upgrade", binary()), ("rollback", &old)] {
        let make = json!({"run": "echo made | tee out", "outputs": ["out"]});
        let read = json!({"nodes": {"a": {"run": "grep made out", "inputs": ["make"]}}});
        cluster.submit(&json!({"id": format!("before-{id}"), "nodes": {"make": make}}));
        cluster.submit(&json!({"id": id, "nodes": {
            "make": make,
            "go": {"approval": {"prompt": "Continue?"}, "after": "make"},
            "read": {"graph": read, "inputs": ["make"], "after": "go"},
        }}));
        let backup = wait_until("outputs, an archived graph and a backup", GRAPH_TIMEOUT, || {
            ensure!(get(&format!("/v1/graphs/{id}/nodes/make"))?["state"] == "succeeded");
            ensure!(get(&format!("/v1/archive/graphs?search=before-{id}"))?["graphs"][0].is_object());
            let listed = get("/v1/cluster/backups")?;
            let newest = listed["backups"].as_array().into_iter().flatten().max_by_key(|it| it["index"].as_u64());
            newest.and_then(|it| it["url"].as_str()).map(|url| url.replace("file://", "")).context("no backup")
        });

        for queen in cluster.queens() {
            assert!(queen.stop().success());
            queen.start_with(build);
        }
        assert!(cluster.forager(1).stop().success());
        let _ = Command::with_binary(build, ["cluster", "inspect", &backup]).run().exits(0);
        for node in [format!("before-{id}/make"), format!("{id}/make")] {
            assert_eq!(cluster.antfarm(&["node", "logs", &node]).exits(0).stdout, "made\n");
        }
        let output = cluster.queen(1).http().get(&format!("/v1/graphs/{id}/nodes/make/files/content?path=out"));
        assert_eq!(output.expect("the queen responds").body, "made\n");
        cluster.forager(1).start_with(build);
        let _ = cluster.antfarm(&["node", "approve", &format!("{id}/go")]).exits(0);
        cluster.wait_for_success(id, GRAPH_TIMEOUT);
    }
}

#[test]
#[ignore = "needs the released binaries in ANTFARM_RELEASES"]
fn this_build_and_0_2_0_repair_each_others_queens() {
    let old = V0_2_0.binary();
    for (others, wiped) in [(&*old, binary()), (binary(), &*old)] {
        let cluster = Cluster::spec().binary(&old).foragers(0).queen_settings("[repair]\nenabled = true\n").start();
        cluster.agrees();
        for queen in cluster.queens() {
            assert!(queen.stop().success());
            queen.start_with(others);
        }
        cluster.agrees();
        let queen = cluster.queen(3);
        queen.kill();
        std::fs::remove_dir_all(cluster.scratch().path(queen.name())).expect("it has a data directory");
        queen.start_with(wiped);
        wait_until("the repaired queen to lead", GRAPH_TIMEOUT, || {
            cluster.queen(1).http().post("/v1/cluster/transfer", r#"{"to": 3}"#)?.ok()?;
            ensure!(queen.leads());
            Ok(())
        });
        cluster.agrees();
    }
}

//! The commands that pack a graph's files, list and download outputs, and set up the store.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use antfarm_testkit::{Cluster, Command, Finished, Scratch, wait_until};
use anyhow::ensure;

use crate::support::dev_cluster::Dev;
use crate::support::fixtures::GRAPH_TIMEOUT;

const TRAIN: &str = "id: train\nfiles: [fit.sh, lib/]\nnodes:\n  \
    fetch: {run: seq 1000 > rows.txt, outputs: [rows.txt]}\n  \
    fit: {run: sh fit.sh rows.txt > model.json, inputs: [fetch], outputs: [model.json]}\n";

/// A directory with `train.yaml` and its files, which is never the current directory of a command.
fn project() -> Scratch {
    let project = Scratch::new();
    fs::create_dir(project.path("lib")).expect("a directory");
    project.write("lib/count.sh", "count() { wc -l < \"$1\"; }\n");
    project.write("fit.sh", ". lib/count.sh\ncount \"$1\"\n");
    project.write("train.yaml", TRAIN);
    project
}

fn path(scratch: &Scratch, name: &str) -> String {
    scratch.path(name).to_str().expect("UTF-8").to_owned()
}

fn read(scratch: &Scratch, name: &str) -> String {
    fs::read_to_string(scratch.path(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
}

fn names(scratch: &Scratch, dir: &str) -> Vec<String> {
    let entries = fs::read_dir(scratch.path(dir)).expect("a directory");
    let mut names: Vec<_> = entries.map(|entry| entry.expect("an entry").file_name().display().to_string()).collect();
    names.sort();
    names
}

fn assert_mentions(finished: &Finished, words: &[&str]) {
    let output = format!("{}{}", finished.stdout, finished.stderr);
    assert!(words.iter().all(|word| output.contains(word)), "expected {words:?} in\n{output}");
}

/// Runs a command once `dev` has a leader.
fn when_ready(dev: &Dev, arguments: &[&str]) -> Finished {
    wait_until("a leader", GRAPH_TIMEOUT, || {
        ensure!(dev.command(&["graph", "list"]).run().code == Some(0), "no queen responds");
        Ok(())
    });
    dev.command(arguments).within(GRAPH_TIMEOUT).run()
}

#[test]
fn dev_exec_runs_a_graph_with_files_and_its_outputs_survive_a_restart() {
    let project = project();
    let each = "each: {for_each: [1], graph: {nodes: {go: {run: echo child > note, outputs: note}}}}";
    project.write("train.yaml", &format!("{TRAIN}  {each}\n"));
    let (graph, out) = (path(&project, "train.yaml"), path(&project, "out"));
    let dev = Dev::start_exclusive(&["--allow-shell", "--exec", &graph]);
    let (base, dir) = (dev.ports.base().to_string(), dev.folder());
    assert_mentions(
        &dev.running.finish().exits(0),
        &["a bundle of 2 files", "fetch, fit, each.0.go stored outputs", "--download DIR"],
    );

    let again = ["dev", "--base-port", &base, "--dir", &dir, "--allow-shell", "--exec", &graph, "--download", &out];
    assert_mentions(&Command::antfarm(again).within(GRAPH_TIMEOUT).run().exits(0), &["nothing runs again"]);
    assert_eq!(read(&project, "out/train/fit/model.json"), "1000\n");
    assert_eq!(read(&project, "out/train/each.0.go/note"), "child\n");
    assert_eq!(read(&project, "out/train/fetch/rows.txt").lines().count(), 1_000);
}

#[test]
fn outputs_are_listed_and_downloaded_as_a_whole_or_by_path_through_any_queen() {
    let (dev, files) = (Dev::start_exclusive(&["--allow-shell"]), Scratch::new());
    let run = "mkdir -p many empty; for n in $(seq 40); do echo $n > many/$n; done; echo hi > tool; chmod 755 tool; \
               ln -s tool link; echo odd > \"$(printf 'a\\033[2J\\nb')\"";
    let graph = serde_json::json!({"id": "g", "nodes": {
        "make": {"run": run, "outputs": "."},
        "shard": {"run": "echo part > part", "array": {"count": 2}, "outputs": "part"},
        "plain": {"tool": "noop"},
    }});
    files.write("g.json", &graph.to_string());
    let _ = when_ready(&dev, &["submit", "--wait", &path(&files, "g.json")]).exits(0);

    let listed = dev.command(&["node", "files", "g/make"]).run().exits(0);
    assert_mentions(&listed, &[r"a\u001b[2J\nb", "link -> tool", "empty/", "42 files"]);
    assert_eq!(dev.command(&["node", "files", "g/make", "--json"]).run().json()["total_files"], 42);
    assert_mentions(&dev.command(&["node", "show", "g/make"]).run().exits(0), &["outputs", "42 files"]);

    dev.wait_for_queens();
    let download = |queen: u16, node: &str, dir: &str, paths: &[&str]| {
        let (server, dir) = (format!("http://{}", dev.ports.http(queen)), path(&files, dir));
        dev.command(&[&["node", "download", node, "--server", &server, "--json", "--to", &dir], paths].concat()).run()
    };
    assert_eq!(download(1, "g/make", "all", &[]).exits(0).json()["files"], 42);
    assert_eq!(names(&files, "all"), ["a\x1b[2J\nb", "empty", "link", "many", "tool"]);
    assert_eq!((read(&files, "all/link"), read(&files, "all/many/40")), ("hi\n".to_owned(), "40\n".to_owned()));
    assert_eq!(fs::metadata(files.path("all/tool")).expect("a file").permissions().mode() & 0o700, 0o700);

    let _ = download(2, "g/make", "few", &["tool", "many/7", "a\x1b[2J\nb"]).exits(0);
    assert_eq!(
        (read(&files, "few/a\x1b[2J\nb"), names(&files, "few/many")),
        ("odd\n".to_owned(), vec!["7".to_owned()])
    );
    assert_eq!(download(3, "g/make", "dir", &["many/"]).exits(0).json()["files"], 40);
    assert_eq!(names(&files, "dir"), ["many"]);
    let _ = download(1, "g/shard", "shards", &[]).exits(0);
    assert_eq!([read(&files, "shards/0/part"), read(&files, "shards/1/part")], ["part\n"; 2]);

    assert_mentions(&download(1, "g/make", "none", &["tool", "man"]).exits(4), &["no output named man"]);
    let _ = download(1, "g/make", "none", &["../tool"]).exits(2);
    let _ = download(1, "g/plain", "none", &[]).exits(4);
    assert!(!files.path("none").exists());
}

#[test]
fn a_damaged_output_fails_the_download_and_leaves_the_existing_file_unchanged() {
    let (dev, files) = (Dev::start_exclusive(&["--allow-shell"]), Scratch::new());
    files.write("g.yaml", "id: g\nnodes: {a: {run: head -c 9000000 /dev/zero > big, outputs: big}}");
    let submitted = when_ready(&dev, &["submit", "--wait", &path(&files, "g.yaml")]).exits(0);
    assert_mentions(&submitted, &["antfarm node download g/a --to DIR"]);
    let only = |dir: String| format!("{dir}/{}", names(&dev.scratch, &dir).remove(0));
    let attempt = only(only(only("store".to_owned()) + "/graphs") + "/files");
    let last_block = dev.scratch.path(&format!("{attempt}/1"));
    fs::write(&last_block, vec![1; fs::read(&last_block).expect("a second block").len()]).expect("it is writable");

    fs::create_dir(files.path("out")).expect("a directory");
    files.write("out/big", "old");
    for paths in [&[][..], &["big"]] {
        let failed = dev.command(&[&["node", "download", "g/a", "--to", &path(&files, "out")], paths].concat()).run();
        assert_mentions(&failed.exits(3), &["broke off 3 times", "damaged"]);
        assert_eq!((names(&files, "out"), read(&files, "out/big")), (vec!["big".to_owned()], "old".to_owned()));
    }
}

#[test]
fn submit_and_schedule_apply_pack_the_bundle_that_check_reports_within_the_clusters_limit() {
    let cluster = Cluster::spec().foragers(0).queen_settings("[limits]\nbundle_bytes = \"1MiB\"").start();
    let project = project();
    let text = "id: g\nparams: {script: absent}\nfiles: ['{{ script }}', lib]\nnodes: {a: {run: sh fit.sh}}\n";
    project.write("g.yaml", text);
    let (graph, param) = (path(&project, "g.yaml"), "--param=script=fit.sh");
    assert_mentions(&cluster.antfarm(&["check", &graph]).exits(4), &["g.yaml:3:8: files:", "absent"]);
    let checked = cluster.antfarm(&["check", "--json", param, &graph]).exits(0).json()["files"][0].clone();
    assert_eq!(checked["bundle_paths"], serde_json::json!(["fit.sh", "lib/count.sh"]));
    let bundle = checked["bundle"].clone();
    let digest = bundle["digest"].as_str().expect("a digest");

    assert_eq!(cluster.antfarm(&["submit", "--json", param, &graph]).exits(0).json()["submitted"][0]["bundle"], bundle);
    let _ = cluster
        .command(&["submit", "--id", "piped", param, "-"])
        .in_folder(project.folder())
        .stdin(text)
        .run()
        .exits(0);
    fs::create_dir(project.path("schedules")).expect("a directory");
    project.write("schedules/named.yaml", "id: named\ncron: '@yearly'\ngraph: ../g.yaml\n");
    project.write("inline.yaml", &format!("id: inline\ncron: '@yearly'\ngraph:\n  {}", text.replace('\n', "\n  ")));
    let (named, inline) = (path(&project, "schedules/named.yaml"), path(&project, "inline.yaml"));
    assert_eq!(cluster.antfarm(&["check", "--json", param, &named]).exits(0).json()["files"][0]["bundle"], bundle);
    let _ = cluster.antfarm(&["schedule", "apply", param, &named, &inline]).exits(0);
    for (kind, id) in [("graph", "g"), ("graph", "piped"), ("schedule", "named"), ("schedule", "inline")] {
        assert_mentions(&cluster.antfarm(&[kind, "show", id]).exits(0), &[digest]);
    }
    assert_eq!(cluster.antfarm(&["store", "status", "--json"]).exits(0).json()["bundles"], 1);

    project.write("fit.sh", "true\n");
    assert_mentions(&cluster.antfarm(&["submit", param, &graph]).exits(4), &["`files`", "graph retry g --with FILE"]);
    assert_mentions(&cluster.antfarm(&["schedule", "apply", param, &named]).exits(0), &["named updated"]);
    project.write("lib/weights.bin", &"w".repeat(2 << 20));
    for command in [&["submit", "--unique", param, &graph][..], &["schedule", "apply", param, &named]] {
        assert_mentions(&cluster.antfarm(command).exits(4), &["lib/weights.bin", "limits.bundle_bytes"]);
    }
    project.write("lib/.gitignore", "*.bin\n");
    let _ = cluster.antfarm(&["submit", "--unique", param, &graph]).exits(0);
    assert_mentions(&cluster.antfarm(&["submit", &path(&project, "train.yaml")]).exits(4), &["store.url"]);
}

#[test]
fn store_prune_deletes_another_clusters_objects_only_with_yes() {
    let dev = Dev::start(&["--foragers", "0"]);
    let other = "0123456789abcdef0123456789abcdef";
    wait_until("the cluster's marker", GRAPH_TIMEOUT, || {
        let status = dev.command(&["store", "status", "--json"]).run();
        ensure!(status.code == Some(0) && status.json()["status"] == "same", "{}{}", status.stdout, status.stderr);
        Ok(())
    });
    let object = format!("store/{other}/graphs/7/logs/0-0-1");
    fs::create_dir_all(dev.scratch.path(&object).parent().expect("a parent")).expect("a directory");
    dev.scratch.write(&object, "log");

    assert_mentions(&dev.command(&["store", "prune"]).run().exits(0), &[other, "1 object (3 B)", "--yes"]);
    assert!(dev.scratch.path(&object).exists());
    let own = dev.command(&["store", "status", "--json"]).run().json()["namespace"].clone();
    let _ = dev.command(&["store", "prune", "--yes", "--force", "--from", own.as_str().expect("an id")]).run().exits(4);
    assert_mentions(&dev.command(&["store", "prune", "--yes"]).run().exits(0), &["deleted 1 object"]);
    assert!(!dev.scratch.path(&object).exists());
    assert_mentions(&dev.command(&["store", "adopt"]).run().exits(0), &["the cluster's store is now file://"]);
}

#[test]
fn cluster_init_gives_the_store_to_every_host_including_later_ones() {
    let scratch = Scratch::new();
    let antfarm = |line: &str| Command::antfarm(line.split(' ')).in_folder(scratch.folder()).run();
    let init = |rest: &str| antfarm(&format!("cluster init --queen q1 --forager f1 {rest}"));
    assert_mentions(&init("--out bad --store ftp://host/path").exits(2), &["--store", "s3://"]);
    assert!(!scratch.path("bad").exists());

    let _ = init("--out s3 --store s3://farm/a --store-endpoint http://127.0.0.1:1 --store-region r").exits(0);
    let url = format!("file://{}", path(&scratch, "shared"));
    let _ = init(&format!("--out nfs --store {url}")).exits(0);
    for (dir, lines) in [("s3", ["\"s3://farm/a\"", "\"http://127.0.0.1:1\""]), ("nfs", ["[store]", &*url])] {
        let _ = antfarm(&format!("pki issue --dir {dir} --queen q2 --forager f2")).exits(0);
        for (host, role) in [("q1", "queen"), ("q2", "queen"), ("f1", "forager"), ("f2", "forager")] {
            let printed = antfarm(&format!("config print {role} --config {dir}/{host}/{role}.toml")).exits(0);
            assert_mentions(&printed, &lines);
            assert_eq!(printed.stdout.contains("\nevery = \"1h\""), role == "queen", "backups of {host}");
            assert_eq!(scratch.path(&format!("{dir}/{host}/store.conf")).exists(), dir == "nfs");
        }
    }
    assert_mentions(&antfarm("config check queen nfs/q1/queen.toml").exits(0), &["store.url", "does not exist"]);
    assert_mentions(&antfarm("config check forager s3/f1/forager.toml --set store.url=farm").exits(2), &["store.url"]);
}

//! Listing, downloading and explaining the outputs of nodes.

use std::fs;
use std::io::Read;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use antfarm_api::requests::FaultRequest;
use antfarm_api::views::{AttemptList, FilePage, Node, OutputsView};
use antfarm_api::{FaultKind, Reason};
use antfarm_model::{DrillId, Namespace, StoreMarker, TokenRole};
use antfarm_protocol::{Accept, FailureKind, Outcome, TaskResult};
use antfarm_store::{Backend, MemoryBackend};
use axum::body::to_bytes;
use axum::http::{Request, Version};
use http_body_util::BodyExt;
use tokio::time::sleep;

use crate::cluster::{BOOTSTRAP, Cluster};
use crate::producer::{Producer, assert_refused, bytes, get, json, send, store, submit, wait_for};
use crate::tokens::{THREE_QUEENS, create};

const ONE_NODE: &str = "{id: g, nodes: {a: {tool: echo, outputs: .}}}";
const FILES: &str = "/v1/graphs/g/nodes/a/files";

/// Larger than all the buffers between the store and a client.
const LARGE_BYTES: usize = 3 << 20;

/// Runs the graph `g`, whose node `a` stores the directory that `fill` writes.
async fn produce(cluster: &Cluster, backend: &MemoryBackend, fill: impl FnOnce(&Path)) -> Producer {
    let mut producer = Producer::connect(cluster, backend).await;
    submit(cluster, ONE_NODE).await;
    let attempt = producer.assignments(1).await[0];
    producer.succeed(cluster, attempt, fill).await;
    producer
}

fn write(directory: &Path, name: &str, content: impl AsRef<[u8]>) {
    fs::write(directory.join(name), content).expect("it is writable");
}

fn key(backend: &MemoryBackend, suffix: &str) -> String {
    backend.keys().into_iter().find(|key| key.contains("/files/") && key.ends_with(suffix)).expect("it is stored")
}

/// The paths on all pages.
async fn paths(cluster: &Cluster, queen: usize, limit: usize) -> Vec<String> {
    let (mut paths, mut after) = (Vec::new(), String::new());
    loop {
        let page = json::<FilePage>(get(cluster, queen, &format!("{FILES}?limit={limit}{after}")).await).await;
        let FilePage { files, next, .. } = page.expect("it has files");
        assert!(files.len() <= limit);
        paths.extend(files.into_iter().map(|file| file.path));
        let Some(next) = next else { return paths };
        after = format!("&after={next}");
    }
}

/// Each entry of the archive as its path and its content or link target.
async fn unpacked(cluster: &Cluster, queen: usize) -> Vec<(String, String)> {
    let archive = bytes(get(cluster, queen, &format!("{FILES}/archive")).await).await.expect("it has files");
    assert!(archive.ends_with(&[0; 1024]));
    let mut archive = tar::Archive::new(&archive[..]);
    let entries = archive.entries().expect("an archive").map(|entry| {
        let mut entry = entry.expect("an entry");
        let mut content = String::from_utf8_lossy(&entry.link_name_bytes().unwrap_or_default()).into_owned();
        entry.read_to_string(&mut content).expect("text");
        (String::from_utf8_lossy(&entry.path_bytes()).into_owned(), content)
    });
    entries.collect()
}

#[tokio::test(start_paused = true)]
async fn every_queen_lists_and_sends_outputs_itself() {
    let (backend, long) = (MemoryBackend::default(), format!("d/{}", "n".repeat(200)));
    let cluster = Cluster::with_store(3, &backend, &[]).await;
    produce(&cluster, &backend, |directory| {
        fs::create_dir(directory.join("d")).expect("it is writable");
        write(directory, &long, "long");
        write(directory, "d.sh", "#!/bin/sh");
        fs::set_permissions(directory.join("d.sh"), fs::Permissions::from_mode(0o755)).expect("it exists");
        write(directory, "empty", "");
        symlink(&long, directory.join("link")).expect("it is writable");
    })
    .await;
    let entries = [("d", ""), ("d.sh", "#!/bin/sh"), (&long, "long"), ("empty", ""), ("link", &long)];
    for queen in 1..=3 {
        assert_eq!(paths(&cluster, queen, 2).await, entries.map(|(path, _)| path));
        assert_eq!(unpacked(&cluster, queen).await, entries.map(|(path, text)| (path.to_owned(), text.to_owned())));
        for (path, content) in &entries[1..4] {
            let response = get(&cluster, queen, &format!("{FILES}/content?path={path}")).await;
            assert!(!response.headers().contains_key("antfarm-leader"), "it was forwarded");
            assert_eq!(bytes(response).await.expect(path), content.as_bytes());
        }
    }
    let page: FilePage = json(get(&cluster, 1, FILES).await).await.expect("it has files");
    let (script, link) = (&page.files[1], &page.files[4]);
    assert_eq!((page.total_files, page.total_bytes, script.mode, script.bytes), (3, 13, 0o755, 9));
    assert_eq!((link.kind.as_str(), link.target.as_ref()), ("link", Some(&long)));
    let node: Node = json(get(&cluster, 1, "/v1/graphs/g/nodes/a").await).await.expect("it exists");
    let attempts: AttemptList = json(get(&cluster, 1, "/v1/graphs/g/nodes/a/attempts").await).await.expect("it exists");
    assert_eq!([node.outputs, attempts.attempts[0].outputs], [Some(OutputsView { files: 3, bytes: 13 }); 2]);

    for (rest, kind, phrase) in [
        ("/content?path=other", "not-found", "antfarm node files g/a"),
        ("/content?path=d", "conflict", "not a regular file"),
        ("/content?path=link", "conflict", "not a regular file"),
        ("/content?path=../d.sh", "bad-request", ".."),
        ("?after=x", "bad-request", "next"),
        ("?after=0-0-1", "conflict", "ran again"),
    ] {
        assert_refused(get(&cluster, 1, &format!("{FILES}{rest}")).await, kind, phrase).await;
    }
    let old = Request::get(format!("{FILES}/archive")).version(Version::HTTP_10);
    assert_refused(send(&cluster, 1, old, "").await, "bad-request", "HTTP/1.1").await;
}

#[tokio::test(start_paused = true)]
async fn a_page_with_a_hostile_name_is_sent_as_an_attachment() {
    let backend = MemoryBackend::default();
    let cluster = Cluster::with_store(1, &backend, &[]).await;
    produce(&cluster, &backend, |directory| write(directory, "\"\r\nx: é.html", "<script>1</script>")).await;
    for (rest, name) in [
        ("content?path=%22%0D%0Ax:%20%C3%A9.html", "\"___x___.html\"; filename*=UTF-8''%22__x%3A%20%C3%A9.html"),
        ("archive", "\"g-a.tar\"; filename*=UTF-8''g-a.tar"),
    ] {
        let response = get(&cluster, 1, &format!("{FILES}/{rest}")).await;
        let headers = response.headers();
        assert_eq!(headers["content-disposition"], format!("attachment; filename={name}"));
        assert_eq!(headers["content-type"], "application/octet-stream");
        assert_eq!(headers["x-content-type-options"], "nosniff");
        assert_eq!(headers["content-security-policy"], "sandbox; default-src 'none'");
    }
}

#[tokio::test(start_paused = true)]
async fn a_whole_array_has_the_files_of_its_finished_instances_under_their_indexes() {
    let backend = MemoryBackend::default();
    let cluster = Cluster::with_store(1, &backend, &[]).await;
    let mut producer = Producer::connect(&cluster, &backend).await;
    submit(&cluster, "{id: g, nodes: {a: {tool: echo, outputs: ., array: {count: 4}}, b: {tool: echo}}}").await;
    let attempts = producer.assignments(5).await;
    assert_refused(get(&cluster, 1, FILES).await, "conflict", "its state is assigned").await;
    assert_refused(get(&cluster, 1, "/v1/graphs/g/nodes/b/files").await, "conflict", "no `outputs`").await;
    for index in [0, 2, 3] {
        let fill = |directory: &Path| (0..=index).for_each(|n| write(directory, &format!("p{n}"), index.to_string()));
        producer.succeed(&cluster, attempts[index], fill).await;
    }
    let all = ["0/p0", "2/p0", "2/p1", "2/p2", "3/p0", "3/p1", "3/p2", "3/p3"];
    for limit in 1..=9 {
        assert_eq!(paths(&cluster, 1, limit).await, all, "{limit}");
    }
    assert_eq!(unpacked(&cluster, 1).await, all.map(|path| (path.to_owned(), path[..1].to_owned())));
    let page: FilePage = json(get(&cluster, 1, &format!("{FILES}?limit=1")).await).await.expect("it has files");
    assert_eq!((page.total_files, page.instances_without_files), (8, 1));
    for path in [&format!("{FILES}/content?path=2/p1"), "/v1/graphs/g/nodes/a%5B2%5D/files/content?path=p1"] {
        assert_eq!(bytes(get(&cluster, 1, path).await).await.expect(path), "2");
    }
    for path in ["1/p0", "02/p0", "9/p0", "p0"] {
        assert_refused(get(&cluster, 1, &format!("{FILES}/content?path={path}")).await, "not-found", path).await;
    }
}

#[tokio::test(start_paused = true)]
async fn pages_come_from_a_cached_listing_and_lost_files_name_the_command_that_produces_them_again() {
    let backend = MemoryBackend::default();
    let cluster = Cluster::with_store(1, &backend, &[]).await;
    produce(&cluster, &backend, |directory| (0..30).for_each(|n| write(directory, &n.to_string(), "x"))).await;
    assert_eq!(get(&cluster, 1, &format!("{FILES}?limit=1")).await.status(), 200);
    backend.set_available(false);
    assert_eq!(paths(&cluster, 1, 7).await.len(), 30);
    let content = format!("{FILES}/content?path=1");
    assert_refused(get(&cluster, 1, &content).await, "store-unavailable", "memory://store").await;

    backend.set_available(true);
    backend.delete(&[key(&backend, "/0"), key(&backend, "/listing")]).await.expect("it is available");
    let remedy = "gone from the store; to produce them again, run `antfarm graph retry g --from a`";
    for path in [&content, &format!("{FILES}/archive")] {
        assert_refused(get(&cluster, 1, path).await, "files-gone", remedy).await;
    }
    sleep(Duration::from_mins(1)).await;
    assert_refused(get(&cluster, 1, FILES).await, "files-gone", remedy).await;
}

#[tokio::test(start_paused = true)]
async fn a_listing_waits_for_a_slow_store_but_not_for_a_hung_one() {
    let backend = MemoryBackend::default();
    let cluster = Cluster::with_store(1, &backend, &[]).await;
    produce(&cluster, &backend, |directory| write(directory, "x", "x")).await;
    backend.set_delay(Duration::from_hours(1));
    let response = tokio::time::timeout(Duration::from_secs(8), get(&cluster, 1, FILES)).await;
    assert_refused(response.expect("the queen gives up"), "store-unavailable", "did not respond").await;
    backend.set_delay(Duration::from_secs(4));
    assert_eq!(paths(&cluster, 1, 7).await, ["x"]);
}

#[tokio::test(start_paused = true)]
async fn a_queen_without_the_clusters_store_does_not_report_files_as_gone() {
    let (backend, other) = (MemoryBackend::default(), MemoryBackend::default());
    let mut cluster = Cluster::with_store(3, &backend, &[]).await;
    produce(&cluster, &backend, |directory| write(directory, "x", "x")).await;
    let used = MemoryBackend::default();
    let foreign = StoreMarker { namespace: Namespace([1, 2]), id: 1 };
    store(&cluster, &used).write_marker(foreign).await.expect("it is available");
    let follower = cluster.followers().await[0];
    for (store, phrase) in
        [(None, "has no store"), (Some(other), "not the cluster's"), (Some(used), "not the cluster's")]
    {
        cluster.stop(follower).await;
        cluster.options(follower).set_store_backend(store.map(|store| Arc::new(store) as Arc<dyn Backend>));
        cluster.start(follower).await;
        assert_refused(get(&cluster, follower, FILES).await, "store-unavailable", phrase).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_damaged_file_never_arrives_as_a_complete_response() {
    for size in [10, 9 << 20] {
        let backend = MemoryBackend::default();
        let cluster = Cluster::with_store(1, &backend, &[]).await;
        produce(&cluster, &backend, |directory| write(directory, "x", vec![1; size])).await;
        backend.put(&key(&backend, "/0"), vec![2; size.min(8 << 20)].into()).await.expect("it is available");
        for rest in ["content?path=x", "archive"] {
            let response = get(&cluster, 1, &format!("{FILES}/{rest}")).await;
            if size == 10 {
                assert_refused(response, "files-gone", "damaged").await;
            } else {
                assert_eq!(response.status(), 200);
                assert!(to_bytes(response.into_body(), usize::MAX).await.is_err(), "{rest} looks complete");
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn downloads_are_limited_in_number_and_only_stalled_ones_are_cut() {
    let backend = MemoryBackend::default();
    let cluster = Cluster::with_store(1, &backend, &[]).await;
    produce(&cluster, &backend, |directory| write(directory, "x", vec![1; LARGE_BYTES])).await;
    let (content, archive) = (format!("{FILES}/content?path=x"), format!("{FILES}/archive"));
    let mut slow = get(&cluster, 1, &content).await.into_body();
    let mut stalled = Vec::new();
    for _ in 1..16 {
        stalled.push(get(&cluster, 1, &archive).await);
    }
    assert_refused(get(&cluster, 1, &content).await, "overloaded", "16 downloads").await;
    let mut received = 0;
    while let Some(frame) = slow.frame().await {
        let length = frame.expect("it is not cut").into_data().expect("data").len();
        received += length;
        sleep(Duration::from_micros(40 * length as u64)).await; // two minutes in all
    }
    assert_eq!(received, LARGE_BYTES);
    assert_eq!(get(&cluster, 1, &content).await.status(), 200);
    for response in stalled {
        assert!(to_bytes(response.into_body(), usize::MAX).await.is_err(), "a stalled download looks complete");
    }
}

#[tokio::test(start_paused = true)]
async fn a_read_token_downloads_from_a_follower_until_it_is_revoked() {
    let backend = MemoryBackend::default();
    let cluster = Cluster::starting_with_store(THREE_QUEENS, &[], Some(BOOTSTRAP), Some(&backend)).await;
    let cluster = cluster.with_echo().await;
    produce(&cluster, &backend, |directory| write(directory, "x", vec![1; LARGE_BYTES])).await;
    let (secret, follower) = (create(&cluster, "viewer", TokenRole::Read, None).await, cluster.followers().await[0]);
    let download = async || {
        let request =
            Request::get(format!("{FILES}/content?path=x")).header("authorization", format!("Bearer {secret}"));
        send(&cluster, follower, request, "").await
    };
    assert_eq!(bytes(download().await).await.expect("it may read").len(), LARGE_BYTES);
    let open = download().await;
    cluster.client().revoke_token("viewer").await.expect("it exists");
    assert_eq!(download().await.status(), 401);
    let revoked_at = cluster.queen(cluster.leader().await).status().commit_index;
    wait_for(async || (cluster.queen(follower).status().applied_index >= revoked_at).then_some(())).await;
    assert!(to_bytes(open.into_body(), usize::MAX).await.is_err(), "the download outlived its token");
}

#[tokio::test(start_paused = true)]
async fn a_lagging_follower_refuses_rather_than_deny_committed_files() {
    let backend = MemoryBackend::default();
    let cluster = Cluster::with_store(3, &backend, &[("drills.enabled", "true")]).await;
    let follower = cluster.followers().await[0];
    cluster.client().start_drill(DrillId(1), "test").await.expect("no other drill runs");
    sleep(Duration::from_secs(1)).await;
    let status = cluster.client_of(&[follower]).drill_status().await.expect("it responds");
    let (process, term) = (status.process, status.term);
    let fault = FaultRequest { kind: FaultKind::Isolate, duration_ms: 4_000, process, term, number: 1 };
    cluster.client_of(&[follower]).inject_fault(DrillId(1), &fault).await.expect("a majority remains");
    sleep(Duration::from_millis(200)).await;
    produce(&cluster, &backend, |directory| write(directory, "x", "x")).await;

    assert_eq!(get(&cluster, follower, &format!("{FILES}?consistency=stale")).await.status(), 404);
    assert_eq!(get(&cluster, follower, FILES).await.status(), 503);
    let served = async || Some(get(&cluster, follower, FILES).await.status()).filter(|status| *status != 503);
    assert_eq!(wait_for(served).await, 200);
}

#[tokio::test(start_paused = true)]
async fn explain_shows_transfers_with_their_progress_and_errors_and_the_remedy_for_a_lost_input() {
    let backend = MemoryBackend::default();
    let cluster = Cluster::with_store(1, &backend, &[]).await;
    let client = cluster.client();
    let mut producer = Producer::connect(&cluster, &backend).await;
    submit(&cluster, "{id: g, nodes: {a: {tool: echo, outputs: .}, b: {tool: echo, inputs: a, retries: 0}}}").await;
    let explained = async |node, reason| {
        wait_for(async || Some(client.explain("g", node).await.expect("it exists")).filter(|it| it.reason() == reason))
            .await
    };

    let attempt = producer.assignments(1).await[0];
    producer.forager.send(Accept { attempts: vec![attempt] }).await;
    producer.report_transfer(attempt, true, Some("s3://b: connection refused")).await;
    let uploading = explained("a", Reason::Uploading).await;
    assert!(uploading.explanation.ends_with("20 MiB of 50 MiB; the transfer is delayed: s3://b: connection refused"));
    producer.succeed(&cluster, attempt, |directory| write(directory, "x", "x")).await;

    let attempt = producer.assignments(1).await[0];
    producer.report_transfer(attempt, false, None).await;
    assert!(explained("b", Reason::Downloading).await.explanation.ends_with(": 20 MiB of 50 MiB"));
    let message = "the files of a are gone; run `antfarm graph retry g --from a`".into();
    let outcome = Outcome::Failed { kind: FailureKind::NotStarted, message };
    producer.forager.send(TaskResult { attempt, outcome }).await;
    let change = explained("b", Reason::Failed).await.change.expect("a remedy");
    assert!(change.starts_with("`antfarm graph retry g --from a` runs the producer"), "{change}");
}

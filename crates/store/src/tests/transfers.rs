//! Tests what uploads store, and what downloads and streams return.

use std::os::unix::fs::{PermissionsExt as _, symlink};

use futures_util::future::join_all;
use futures_util::{StreamExt as _, TryStreamExt as _};

use super::*;
use crate::{ProgressSnapshot, ReadError, UploadError, keys};

#[tokio::test(start_paused = true)]
async fn files_of_every_size_and_kind_arrive_unchanged() {
    let fixture = Fixture::new().await;
    let (first, second) = (noise(1, BLOCK - 1), noise(2, BLOCK + 3));
    let files: [(&str, &[u8]); 7] =
        [("a", &first), ("b", b"b"), ("c", b""), ("d.sh", b"#!"), ("d/e/f", &second), ("d/\"\n é", b"x"), ("z", b"")];
    let root = tree(&files);
    fs::set_permissions(root.path().join("d.sh"), fs::Permissions::from_mode(0o750)).expect("a mode");
    fs::create_dir(root.path().join("empty")).expect("a directory");
    symlink("../b", root.path().join("d/link")).expect("a link");
    let (progress, total) = (Progress::default(), 2 * BLOCK as u64 + 6);
    let outputs = fixture.store.upload(key(1), root.path(), &patterns("."), &progress).await.expect("it is valid");
    assert_eq!((outputs.files, outputs.bytes), (7, total));
    assert_eq!(progress.snapshot(), ProgressSnapshot { done: total, total, error: None });
    assert_eq!(
        describe(fixture.download(&[source(outputs)]).await.expect("it is stored").path()),
        describe(root.path())
    );

    let listing = Arc::new(fixture.store.listing(&outputs).await.expect("it is stored"));
    let mut all = Vec::new();
    for file in listing.entries.iter().filter(|file| file.digest.is_some()) {
        let chunks: Vec<_> = fixture.store.read_file(&outputs, file).try_collect().await.expect("it is stored");
        let content = read(&root, file.entry.path.as_str());
        assert!(chunks.concat() == content, "{}", file.entry.path);
        assert_eq!(file.digest.map(|digest| digest.0), Some(blake3::hash(&content).into()));
        all.extend(content);
    }
    let chunks: Vec<_> = fixture.store.read_all(&outputs, listing).try_collect().await.expect("it is stored");
    assert!(chunks.concat() == all);
}

#[tokio::test(start_paused = true)]
async fn keys_and_listings_match_their_golden_form() {
    let (fixture, root) = (Fixture::new().await, tree(&[("d/f", b"abc")]));
    for (name, mode) in [("d", 0o750), ("d/f", 0o640)] {
        fs::set_permissions(root.path().join(name), fs::Permissions::from_mode(mode)).expect("a mode");
    }
    symlink("d/f", root.path().join("l")).expect("a link");
    upload(&fixture.store, 6, root.path()).await;
    fixture.store.put_log(key(6), Bytes::new()).await.expect("it is available");
    let names = ["graphs/3/files/4-5-6/0", "graphs/3/files/4-5-6/listing", "graphs/3/logs/4-5-6", "markers/7"];
    assert_eq!(fixture.backend.memory.keys(), names.map(|name| format!("00000000000000010000000000000002/{name}")));
    let json = fixture.store.get(&keys::listing(key(6)), None, 1 << 20).await.expect("it is available");
    assert_eq!(json.as_deref(), Some(crate::fuzz::LISTING.as_bytes()));
}

#[tokio::test(start_paused = true)]
async fn a_thousand_small_files_take_two_objects() {
    let (fixture, names) = (Fixture::new().await, (0..1_000).map(|n| format!("out/{n}")).collect::<Vec<_>>());
    let files: Vec<_> = names.iter().map(|name| (name.as_str(), name.as_bytes())).collect();
    let root = fixture.download(&[fixture.produce(1, &files).await]).await.expect("it is stored");
    assert!(names.iter().all(|name| read(&root, name) == name.as_bytes()));
    assert_eq!(fixture.take_gets(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_source_selects_a_path_and_moves_it_to_its_place() {
    let fixture = Fixture::new().await;
    let all = fixture.produce(1, &[("out/a", b"a"), ("output", b"o")]).await;
    for (selected, place, expected) in [
        (None, Some("p/0"), &["p", "p/0", "p/0/out", "p/0/out/a", "p/0/output"][..]),
        (Some("out"), None, &["out", "out/a"]),
        (Some("out"), Some("in"), &["in", "in/a"]),
        (Some("out/a"), Some("x/y"), &["x", "x/y"]),
    ] {
        let sources = [Source { path: selected.map(path), place: place.map(path), ..all.clone() }];
        let entries = describe(fixture.download(&sources).await.expect("it is stored").path());
        assert_eq!(entries.iter().map(|(entry, _)| entry.path.as_str()).collect::<Vec<_>>(), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn only_the_blocks_of_the_selected_file_are_fetched() {
    let fixture = Fixture::new().await;
    let all = fixture.produce(1, &[("large", &noise(1, 2 * BLOCK)), ("small", b"s")]).await;
    let root = fixture.download(&[Source { path: Some(path("small")), ..all }]).await.expect("it is stored");
    assert_eq!((read(&root, "small"), fixture.take_gets()), (b"s".to_vec(), 2));
}

#[tokio::test(start_paused = true)]
async fn inputs_share_directories_and_replace_a_file_of_the_bundle() {
    let (fixture, root) = (Fixture::new().await, tree(&[("d/a", b"from the bundle")]));
    let sources = [fixture.produce(1, &[("d/a", b"a")]).await, fixture.produce(2, &[("d/b", b"b")]).await];
    fixture.store.download(&sources, root.path(), &fixture.cache, &Progress::default()).await.expect("no conflict");
    assert_eq!([read(&root, "d/a"), read(&root, "d/b")], [b"a", b"b"]);
}

#[tokio::test(start_paused = true)]
async fn inputs_that_cannot_be_placed_fail_permanently_before_anything_is_written() {
    let (fixture, linked) = (Fixture::new().await, tree(&[("d/f", b"f")]));
    symlink("../d/f", linked.path().join("d/up")).expect("a link");
    let (one, two) = (fixture.produce(1, &[("x", b"1")]).await, fixture.produce(2, &[("x", b"2")]).await);
    let link = Source {
        path: Some(path("d/up")),
        place: Some(path("up")),
        ..source(upload(&fixture.store, 3, linked.path()).await)
    };
    let deep = path(&["n"; 1_024].join("/"));
    for (sources, expected) in [
        (vec![one.clone(), two.clone()], "the inputs from node1 and node2 both have the path \"x\""),
        (vec![one.clone(), Source { place: Some(path("x")), ..two }], "\"x/x\" is below \"x\""),
        (vec![Source { path: Some(path("y")), ..one.clone() }], "node1 has no output \"y\""),
        (vec![Source { place: Some(deep), ..one }], "longer than 2048 bytes"),
        (vec![link], "it leaves the directory"),
    ] {
        let (root, progress) = (directory(), Progress::default());
        let error = fixture.store.download(&sources, root.path(), &fixture.cache, &progress).await.expect_err(expected);
        assert!(error.is_permanent() && error.to_string().contains(expected), "{error}");
        assert_eq!(fs::read_dir(root.path()).expect("it exists").count(), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn a_missing_or_unsafe_output_fails_permanently_and_stores_nothing() {
    let (fixture, root) = (Fixture::new().await, directory());
    symlink("../outside", root.path().join("link")).expect("a link");
    for (pattern, expected) in [("rows.txt", "\"rows.txt\" does not exist"), ("link", "it leaves the directory")] {
        let (patterns, progress) = (patterns(pattern), Progress::default());
        let error = fixture.store.upload(key(1), root.path(), &patterns, &progress).await.expect_err(pattern);
        assert!(error.is_permanent() && error.to_string().contains(expected), "{error}");
    }
    assert_eq!(fixture.backend.memory.keys(), [keys::marker(MARKER)]);
}

#[tokio::test(start_paused = true)]
async fn a_file_that_changes_during_its_upload_is_not_committed() {
    for changed in ["new", "o"] {
        let (fixture, root, progress) = (Fixture::new().await, tree(&[("f", b"old")]), Progress::default());
        fixture.backend.memory.set_available(false);
        let change = async {
            sleep(Duration::from_secs(1)).await;
            fs::write(root.path().join("f"), changed).expect("a file");
            fixture.backend.memory.set_available(true);
        };
        let patterns = patterns("f");
        let (result, ()) = tokio::join!(fixture.store.upload(key(1), root.path(), &patterns, &progress), change);
        assert!(matches!(result, Err(UploadError::Changed)), "{result:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn damaged_and_missing_objects_are_reported_with_their_producer() {
    let (block, listing) = (keys::block(key(1), 0), keys::listing(key(1)));
    let cases = [(&block, Some("abX")), (&block, Some("a")), (&listing, Some("{}")), (&block, None), (&listing, None)];
    for (object, replacement) in cases {
        let fixture = Fixture::new().await;
        let source = fixture.produce(1, &[("f", b"abc")]).await;
        let (memory, outputs) = (&fixture.backend.memory, source.outputs);
        let (changed, phrase, expected) = match replacement {
            Some(text) => (memory.put(object, text.into()).await, "node1 are damaged", ReadError::Corrupt),
            None => (memory.delete(std::slice::from_ref(object)).await, "node1 are gone", ReadError::Gone),
        };
        changed.expect("it is available");
        let error = fixture.download(&[source]).await.expect_err(phrase);
        assert!(error.is_permanent() && error.to_string().contains(phrase), "{error}");
        let stream = async {
            let listing = fixture.store.listing(&outputs).await?;
            fixture.store.read_all(&outputs, Arc::new(listing)).try_collect::<Vec<_>>().await
        };
        assert_eq!(stream.await, Err(expected));
    }
}

#[tokio::test(start_paused = true)]
async fn a_stream_withholds_the_end_of_a_damaged_file_and_all_that_follows() {
    let fixture = Fixture::new().await;
    let outputs = fixture.produce(1, &[("a", &noise(1, BLOCK)), ("b", b"b")]).await.outputs;
    fixture.store.put(&keys::block(key(1), 0), noise(2, BLOCK).into()).await.expect("it is available");
    let listing = Arc::new(fixture.store.listing(&outputs).await.expect("it is stored"));
    let chunks: Vec<_> = fixture.store.read_all(&outputs, listing).map_ok(|chunk| chunk.len()).collect().await;
    assert_eq!(chunks, [Ok(BLOCK / 4), Ok(BLOCK / 4), Ok(BLOCK / 4), Err(ReadError::Corrupt)]);
}

#[tokio::test(start_paused = true)]
async fn concurrent_transfers_share_one_bound_on_memory() {
    let (fixture, root) = (Fixture::with_cache(0, 0).await, tree(&[("f", &noise(1, 3 * BLOCK))]));
    let outputs = join_all((1..=3).map(|fence| upload(&fixture.store, fence, root.path()))).await;
    let listing = fixture.store.get(&keys::listing(key(1)), None, 1 << 20).await.expect("it is available");
    let listings = 3 * listing.expect("it is stored").len() as u64;
    let peak = fixture.backend.peak_put_bytes.load(Relaxed);
    assert!((48 << 20..=(48 << 20) + listings).contains(&peak), "only the listings are extra: {peak}");
    let sources: Vec<_> = outputs.into_iter().map(|outputs| [source(outputs)]).collect();
    for copy in join_all(sources.iter().map(|sources| fixture.download(sources))).await {
        assert_eq!(describe(copy.expect("it is stored").path()), describe(root.path()));
    }
}

#[test]
fn a_listing_that_breaks_a_rule_is_refused() {
    for (valid, invalid) in [
        (r#""version":1"#, r#""version":2"#),
        (r#""path":"l""#, r#""path":"a""#),
        (r#""path":"l""#, r#""path":"d/f/l""#),
        (r#""path":"l""#, r#""path":"l/../..""#),
        (r#""target":"d/f""#, r#""target":"../f""#),
        (r#""size":3"#, r#""size":18446744073709551615"#),
    ] {
        assert_eq!(
            crate::listing::Contents::decode(crate::fuzz::LISTING.replace(valid, invalid).as_bytes()),
            None,
            "{invalid}"
        );
    }
}

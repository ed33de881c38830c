//! Tests that the backends in memory and in a directory behave alike, and what is particular to a directory.

use std::os::unix::fs::PermissionsExt as _;

use antfarm_env::SystemEnvironment;

use super::*;
use crate::{Access, Originals, StoreConfig, Usage, keys};

fn file_store(root: &Path) -> Store {
    let config = StoreConfig::new(format!("file://{}", root.display()));
    Store::open(&config, Env::new(SystemEnvironment::current())).expect("a valid URL")
}

async fn stores(parent: &TempDir) -> [Store; 2] {
    let memory = Store::with_backend(Arc::new(MemoryBackend::default()), "memory://test", env());
    let stores = [memory, file_store(&parent.path().join("a b%20#é"))];
    for store in &stores {
        assert_eq!((store.has_marker(MARKER).await, store.namespaces().await), (Ok(false), Ok(vec![])));
        store.write_marker(MARKER).await.expect("it is available");
    }
    stores
}

#[tokio::test]
async fn a_read_is_cut_at_the_end_of_its_range_its_limit_and_the_object() {
    let parent = directory();
    for store in stores(&parent).await {
        let name = keys::log(key(1));
        assert_eq!(store.get(&name, Some(0..1), 9).await, Ok(None));
        for text in ["replaced", "abcde"] {
            store.put(&name, text.into()).await.expect("it is available");
        }
        let cases = [
            (None, 9, "abcde"),
            (None, 2, "ab"),
            (Some(1..3), 9, "bc"),
            (Some(1..4), 1, "b"),
            (Some(3..9), 9, "de"),
            (Some(5..9), 9, ""),
        ];
        for (range, max_bytes, expected) in cases {
            assert_eq!(store.get(&name, range, max_bytes).await, Ok(Some(expected.into())), "{store:?}");
        }
    }
}

#[tokio::test]
async fn outputs_pass_through_each_backend() {
    let (parent, root) = (directory(), tree(&[("a", &noise(1, BLOCK + 1)), ("d/b", b"b")]));
    for store in stores(&parent).await {
        let (sources, copy) = ([source(upload(&store, 1, root.path()).await)], directory());
        let cache = Cache::new(parent.path().join("cache"), 0, 0, env());
        store.download(&sources, copy.path(), &cache, &Progress::default()).await.expect("it is stored");
        assert_eq!(describe(copy.path()), describe(root.path()));
    }
}

#[tokio::test]
async fn each_deletion_removes_only_its_own_objects() -> Result<(), crate::StoreError> {
    let (parent, other) = (directory(), ObjectKey { graph: GraphNo(33), ..key(1) });
    for store in stores(&parent).await {
        for key in [key(1), key(11), other] {
            store.put(&keys::block(key, 0), "ab".into()).await?;
            store.put_log(key, "abc".into()).await?;
        }
        let heartbeat = crate::Heartbeat { wall_ms: 12, inherited: Vec::new() };
        store.write_heartbeat(NAMESPACE, &heartbeat).await?;
        assert_eq!((store.heartbeat(NAMESPACE).await?, store.has_marker(MARKER).await?), (Some(heartbeat), true));
        assert_eq!(store.attempts(NAMESPACE, GraphNo(3)).await?, [key(1), key(11)]);
        assert_eq!(store.usage(NAMESPACE, None).await?, Usage { objects: 8, bytes: 52 });

        assert_eq!(store.delete_attempt(key(1)).await?, Usage { objects: 1, bytes: 2 });
        assert_eq!(store.attempts(NAMESPACE, GraphNo(3)).await?, [key(11)]);
        assert_eq!(store.delete_graph(NAMESPACE, GraphNo(3)).await?, Usage { objects: 3, bytes: 8 });
        assert_eq!(store.delete_graph(NAMESPACE, GraphNo(3)).await?, Usage::default());
        assert_eq!(store.delete_namespace_metadata(NAMESPACE).await?, Usage { objects: 2, bytes: 37 });
        assert_eq!(store.graphs(NAMESPACE).await?, [other.graph]);
        assert_eq!(store.usage(NAMESPACE, Some(other.graph)).await?, Usage { objects: 2, bytes: 5 });

        store.delete_graph(NAMESPACE, other.graph).await?;
        store.delete_namespace_metadata(NAMESPACE).await?;
        assert_eq!(store.namespaces().await?, []);
    }
    Ok(())
}

#[tokio::test]
async fn names_that_antfarm_does_not_write_are_ignored() -> Result<(), crate::StoreError> {
    let parent = directory();
    for store in stores(&parent).await {
        for name in ["03/x", "+3/x", "notes/x", "3/files/4-5/x", "3/files/4-5-06/x", "3/files/4-5-6-7/x"] {
            store.put(&keys::child(&keys::graphs(NAMESPACE), name), Bytes::new()).await?;
        }
        store.put("lost+found/x", Bytes::new()).await?;
        assert_eq!((store.namespaces().await?, store.graphs(NAMESPACE).await?), (vec![NAMESPACE], vec![GraphNo(3)]));
        assert_eq!(store.attempts(NAMESPACE, GraphNo(3)).await?, []);
    }
    Ok(())
}

#[tokio::test]
async fn an_empty_mount_point_receives_no_object_but_a_first_marker() {
    let root = directory();
    for path in [root.path(), &root.path().join("missing")] {
        // The share may also go away between a renewal's listing and its write.
        file_store(path).renew_marker(MARKER, Fence(1)).await.expect_err("it has no marker");
        file_store(path).put(&keys::marker(MARKER.renewed()), "x".into()).await.expect_err("it has no marker");
    }
    let error = file_store(root.path()).put_log(key(1), "x".into()).await.expect_err("it has no marker");
    assert!(error.to_string().contains("check that it is mounted"), "{error}");
    file_store(&root.path().join("missing")).put_log(key(1), "x".into()).await.expect_err("it does not exist");
    assert_eq!(fs::read_dir(root.path()).expect("it exists").count(), 0);
}

#[tokio::test]
async fn a_directory_that_was_made_read_only_stays_so() {
    let root = directory();
    let (store, set_mode) =
        (file_store(root.path()), |mode| fs::set_permissions(root.path(), fs::Permissions::from_mode(mode)));
    store.write_marker(MARKER).await.expect("it is available");
    set_mode(0o500).expect("a mode");
    let error = store.put_log(key(1), "x".into()).await.expect_err("it is read-only");
    set_mode(0o700).expect("a mode");
    assert!(error.to_string().ends_with("read-only"), "{error}");
}

#[tokio::test]
async fn objects_and_directories_get_the_permissions_of_the_root() {
    let root = directory();
    fs::set_permissions(root.path(), fs::Permissions::from_mode(0o3770)).expect("a mode");
    file_store(root.path()).write_marker(MARKER).await.expect("it is available");
    let mode = |name: String| fs::metadata(root.path().join(name)).expect("it exists").permissions().mode() & 0o7777;
    assert_eq!(
        [NAMESPACE.to_string(), keys::markers(NAMESPACE), keys::marker(MARKER)].map(mode),
        [0o2770, 0o2770, 0o660]
    );
}

#[tokio::test]
async fn the_partial_file_of_a_killed_writer_goes_with_its_attempt() -> Result<(), crate::StoreError> {
    let root = tree(&[(&format!("{}#1", keys::block(key(1), 0)), b"partial")]);
    let store = file_store(root.path());
    assert_eq!(store.attempts(NAMESPACE, GraphNo(3)).await?, [key(1)]);
    store.delete_attempt(key(1)).await?;
    assert!(!root.path().join(keys::attempt(key(1))).exists());
    Ok(())
}

#[tokio::test]
async fn a_write_avoids_the_partial_file_of_another_writer_and_leaves_none() -> Result<(), crate::StoreError> {
    let (block, listing) = (keys::block(key(1), 0), keys::listing(key(1)));
    let root = tree(&[(&format!("{block}#1"), b"partial"), (&format!("{listing}/in-the-way"), b"")]);
    let store = file_store(root.path());
    store.put(&block, "whole".into()).await?;
    store.put(&listing, "whole".into()).await.expect_err("a directory has its name");
    assert_eq!(store.get(&block, None, 9).await?, Some("whole".into()));
    assert_eq!(store.get(&listing, None, 9).await?, None);
    assert_eq!(read(&root, &format!("{block}#1")), b"partial");
    assert_eq!(fs::read_dir(root.path().join(keys::attempt(key(1)))).expect("it exists").count(), 3);
    Ok(())
}

#[tokio::test]
async fn a_key_cannot_leave_the_directory() {
    let parent = tree(&[("outside", b"kept")]);
    let store = file_store(&parent.path().join("store"));
    store.write_marker(MARKER).await.expect("it is available");
    store.put("../outside", "x".into()).await.expect_err("the key is invalid");
    store.get("../outside", None, 9).await.expect_err("the key is invalid");
    assert_eq!(read(&parent, "outside"), b"kept");
}

#[tokio::test]
async fn only_large_read_only_inputs_from_a_directory_bypass_the_cache_of_blocks() {
    // Outputs of this size are not fetched beside their listing.
    let (parent, large, progress) = (directory(), noise(1, 2 << 20), Progress::default());
    let [memory, files] = stores(&parent).await;
    let (alone, mixed) = (tree(&[("a", &large)]), tree(&[("a", &large), ("b", b"b")]));
    let cases = [
        (&files, Access::ReadOnly, &alone, false),
        (&files, Access::ReadOnly, &mixed, true),
        (&files, Access::Writable, &alone, true),
        (&memory, Access::ReadOnly, &alone, true),
    ];
    for (store, access, root, is_cached) in cases {
        let outputs = store.upload_for(Originals::Cached, key(1), root.path(), &patterns("."), &progress).await;
        let (sources, copy, cache_dir) = ([source(outputs.expect("they are valid"))], directory(), directory());
        let cache = Cache::new(cache_dir.path().to_owned(), u64::MAX, u64::MAX, env());
        store.download_for(access, &sources, copy.path(), &cache, &progress).await.expect("it is stored");
        assert!(read(&copy, "a") == read(root, "a"));
        let listing_and_blocks = fs::read_dir(cache_dir.path()).expect("it exists").count();
        assert_eq!(listing_and_blocks, 1 + usize::from(is_cached), "{store:?} {access:?}");
    }
}

//! Tests the cache's hits, its bounds, and what happens when a program damages it.

mod lending;

use std::os::unix::fs::symlink;
use std::path::PathBuf;

use antfarm_files::bundle_digest;
use futures_util::future::join_all;
use rustix::fs::{CWD, Mode, mkfifoat};

use super::*;

fn files(dir: &Path) -> Vec<PathBuf> {
    fs::read_dir(dir).expect("it exists").map(|entry| entry.expect("an entry").path()).collect()
}

async fn put(cache: &Cache, content: &[u8]) {
    cache.put_bundle(bundle_digest(content), Bytes::copy_from_slice(content)).await;
}

async fn has(cache: &Cache, content: &[u8]) -> bool {
    cache.bundle(bundle_digest(content)).await.as_deref() == Some(content)
}

#[tokio::test(start_paused = true)]
async fn an_input_is_fetched_once_even_by_concurrent_downloads_and_after_a_restart() {
    let (mut fixture, content) = (Fixture::new().await, noise(1, BLOCK + 1));
    let sources = [fixture.produce(1, &[("f", &content)]).await];
    for copy in join_all((0..4).map(|_| fixture.download(&sources))).await {
        assert!(read(&copy.expect("it is stored"), "f") == content);
    }
    assert_eq!(fixture.take_gets(), 3);
    fixture.cache = Cache::new(fixture.cache_dir.path().to_owned(), u64::MAX, u64::MAX, env());
    assert!(read(&fixture.download(&sources).await.expect("it is cached"), "f") == content);
    assert_eq!(fixture.take_gets(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_program_that_changes_its_input_does_not_change_the_cache() {
    let fixture = Fixture::new().await;
    let sources = [fixture.produce(1, &[("f", b"abc")]).await];
    let first = fixture.download(&sources).await.expect("it is stored");
    fs::write(first.path().join("f"), "xyz").expect("it is writable");
    assert_eq!(read(&fixture.download(&sources).await.expect("it is cached"), "f"), b"abc");
    assert_eq!(fixture.take_gets(), 2);
}

#[tokio::test(start_paused = true)]
async fn whatever_replaces_a_cached_file_is_discarded_and_fetched_again() {
    let (fixture, outside) = (Fixture::new().await, tree(&[("victim", b"kept")]));
    let sources = [fixture.produce(1, &[("f", b"abc")]).await];
    let replacements: [&dyn Fn(&Path); 6] = [
        &|_| (),
        &|file| fs::write(file, "xyz").expect("a file"),
        &|file| fs::create_dir_all(file.join("below")).expect("a directory"),
        &|file| symlink(outside.path().join("victim"), file).expect("a link"),
        &|file| mkfifoat(CWD, file, Mode::RUSR).expect("a FIFO"),
        &|file| drop(fs::remove_dir(file.parent().expect("a parent"))),
    ];
    fixture.download(&sources).await.expect("it is stored");
    for replace in replacements {
        for file in files(fixture.cache_dir.path()) {
            fs::remove_file(&file).expect("it is a file");
            replace(&file);
        }
        fixture.take_gets();
        for gets in [2, 0] {
            assert_eq!(read(&fixture.download(&sources).await.expect("it is stored"), "f"), b"abc");
            assert_eq!(fixture.take_gets(), gets);
        }
    }
    assert_eq!(read(&outside, "victim"), b"kept");
}

#[tokio::test]
async fn the_least_recently_used_file_is_evicted_at_either_limit() {
    for (max_bytes, max_files) in [(2 * 4_096, u64::MAX), (u64::MAX, 2)] {
        let dir = directory();
        let cache = Cache::new(dir.path().to_owned(), max_bytes, max_files, env());
        put(&cache, b"a").await;
        put(&cache, b"b").await;
        assert!(has(&cache, b"a").await);
        put(&cache, b"c").await;
        assert_eq!([has(&cache, b"b").await, has(&cache, b"c").await, has(&cache, b"a").await], [false, true, true]);
        assert_eq!(files(dir.path()).len(), 2);

        let smaller = Cache::new(dir.path().to_owned(), max_bytes, 1, env());
        assert_eq!(
            [has(&smaller, b"b").await, has(&smaller, b"c").await, has(&smaller, b"a").await],
            [false, false, true]
        );
        assert_eq!(files(dir.path()).len(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn inputs_larger_than_the_cache_arrive_without_evicting_anything() {
    let (fixture, content) = (Fixture::with_cache(BLOCK as u64, 100).await, noise(1, BLOCK + 1));
    put(&fixture.cache, b"a").await;
    put(&fixture.cache, &content).await;
    let copy = fixture.download(&[fixture.produce(1, &[("f", &content)]).await]).await.expect("it is stored");
    assert!(read(&copy, "f") == content);
    assert_eq!([has(&fixture.cache, b"a").await, has(&fixture.cache, &content).await], [true, false]);
}

#[tokio::test(start_paused = true)]
async fn a_cache_that_cannot_be_created_fails_no_download() {
    let (mut fixture, parent) = (Fixture::new().await, tree(&[("file", b"")]));
    fixture.cache = Cache::new(parent.path().join("file/cache"), u64::MAX, u64::MAX, env());
    let copy = fixture.download(&[fixture.produce(1, &[("f", b"abc")]).await]).await.expect("it is stored");
    assert_eq!(read(&copy, "f"), b"abc");
}

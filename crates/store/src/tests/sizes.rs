//! Tests that every object that can be written can also be read.

use antfarm_model::{Elapsed, LogIndex};

use super::*;
use crate::{Archive, BackupId, Heartbeat, StoreConfig};

/// Bytes with a prime period, so that a misplaced part shows. They are cheap to build without optimization.
pub(super) fn object(size: usize) -> Bytes {
    Bytes::from((0..251).collect::<Vec<u8>>().repeat(size.div_ceil(251))).slice(..size)
}

#[tokio::test]
async fn a_backup_in_a_directory_and_its_ranges_are_read_across_parts() {
    const PART: usize = 32 << 20;
    let (root, backup) = (directory(), object(PART + 9));
    let store = Store::open(&StoreConfig::new(format!("file://{}", root.path().display())), env()).expect("a URL");
    let id = BackupId { namespace: NAMESPACE, index: LogIndex(1) };
    store.write_marker(MARKER).await.expect("it is available");
    assert_eq!(store.read_backup(&id.key(), None).await, Ok(None));
    store.put_backup(id, backup.clone()).await.expect("it is available");
    for range in [None, Some(3..PART + 3), Some(3..PART + 4), Some(9..2 * PART)] {
        let expected = range.clone().map_or(&backup[..], |it| &backup[it.start..it.end.min(backup.len())]);
        let read = store.read_backup(&id.key(), range.clone().map(|it| it.start as u64..it.end as u64)).await;
        assert!(read.expect("it is readable").is_some_and(|read| read == expected), "{range:?}");
    }
}

#[tokio::test]
async fn an_object_that_readers_would_cut_short_is_not_written() {
    let backend = Arc::new(MemoryBackend::default());
    let store = Store::with_backend(Arc::clone(&backend) as _, "memory", env());
    let key = key(1);
    assert!(store.put_log(key, object((2 << 20) + 1)).await.is_err());
    let heartbeat = Heartbeat { wall_ms: 0, inherited: vec![NAMESPACE; 2_000] };
    assert!(store.write_heartbeat(NAMESPACE, &heartbeat).await.is_err());
    let archive = Archive { store: store.clone(), head: None, horizon: Elapsed(0) };
    let mut batch = archive.begin(NAMESPACE, Elapsed(0));
    batch.add(&"x".repeat(16 << 20));
    assert!(batch.finish(archive.newest().await.expect("it is empty")).await.is_err());
    assert!(backend.keys().is_empty());

    store.put_log(key, object(2 << 20)).await.expect("it fits");
    assert_eq!(store.log(key).await.expect("it is readable").map(|log| log.len()), Some(2 << 20));
}

//! Tests backups that are written in parts, and the check that a backup's files exist.

use std::future::pending;

use antfarm_model::LogIndex;
use futures_util::stream::{self, BoxStream, StreamExt as _};

use super::*;
use crate::{BackupId, ListedBackup, StoreConfig, keys};

pub(super) const ID: BackupId = BackupId { namespace: NAMESPACE, index: LogIndex(1) };

pub(super) fn parts(texts: &'static [&'static str]) -> BoxStream<'static, Bytes> {
    stream::iter(texts.iter().copied().map(Bytes::from)).boxed()
}

async fn in_directory(root: &TempDir) -> Store {
    let store = Store::open(&StoreConfig::new(format!("file://{}", root.path().display())), env()).expect("a URL");
    store.write_marker(MARKER).await.expect("it is available");
    store
}

#[tokio::test]
async fn the_parts_of_a_backup_form_one_object_and_reading_them_back_shows_any_difference() {
    let root = directory();
    for store in [in_directory(&root).await, Fixture::new().await.store] {
        for (stored, expected) in [
            ("abcde", [Some("ab"), Some("cd"), Some("e")]),
            ("abXde", [Some("ab"), None, Some("e")]),
            ("abcdef", [Some("ab"), Some("cd"), None]),
            ("abc", [Some("ab"), None, None]),
        ] {
            let written = store.put_backup_parts(ID, parts(&["ab", "cd", "e"])).await.expect("it is available");
            assert_eq!(store.read_backup(&ID.key(), None).await, Ok(Some("abcde".into())));
            assert_eq!(store.backup_usage(NAMESPACE).await.map(|usage| usage.objects), Ok(1));
            store.put_backup(ID, stored.into()).await.expect("it is available");
            let mut read = Vec::new();
            for part in written {
                read.push(store.read_back(ID, part).await.expect("it is available"));
            }
            assert_eq!(read, expected.map(|part| part.map(Bytes::from)), "{stored}");
        }
    }
}

#[tokio::test]
async fn a_directory_stores_each_part_before_the_next_and_an_abandoned_backup_can_be_deleted() {
    let (root, (reached, has_reached)) = (directory(), tokio::sync::oneshot::channel());
    let store = in_directory(&root).await;
    let never = stream::once(async {
        reached.send(()).expect("the test waits");
        pending().await
    });
    tokio::select! {
        _ = store.put_backup_parts(ID, parts(&["ab", "cd", "ef"]).chain(never).boxed()) => panic!("a part is missing"),
        _ = has_reached => {}
    }
    assert_eq!(store.backup_usage(NAMESPACE).await.map(|usage| usage.bytes), Ok(6));
    assert_eq!(store.backups(NAMESPACE).await, Ok(vec![ListedBackup { id: ID, bytes: None, has_receipt: false }]));
    store.delete_backup(ID).await.expect("it is available");
    assert_eq!(store.backups(NAMESPACE).await, Ok(vec![]));
}

#[tokio::test]
async fn a_backup_that_a_directory_refuses_leaves_no_part_behind() {
    let root = directory();
    let store = in_directory(&root).await;
    fs::create_dir_all(root.path().join(ID.key()).join("in the way")).expect("a directory");
    let error = store.put_backup_parts(ID, parts(&["ab", "cd"])).await.expect_err("the name is taken");
    assert_eq!((store.write_error(), store.backups(NAMESPACE).await), (Some(error), Ok(vec![])));
}

#[tokio::test(start_paused = true)]
async fn outputs_exist_only_with_their_listing_and_every_whole_block() {
    let (fixture, content) = (Fixture::new().await, vec![0; BLOCK + 2]);
    let (store, bytes) = (&fixture.store, content.len() as u64);
    for lost in [keys::listing(key(1)), keys::block(key(1), 0), keys::block(key(1), 1)] {
        fixture.produce(1, &[("f", &content)]).await;
        assert_eq!(store.has_outputs(key(1), bytes).await, Ok(true));
        assert_eq!(store.has_outputs(key(1), bytes + 1).await, Ok(false));
        store.delete(&[lost]).await.expect("it is available");
        assert_eq!(store.has_outputs(key(1), bytes).await, Ok(false));
    }
}

//! Tests of the archive's lists, index, expiry and formats.

use std::ops::Range;
use std::sync::{Arc, Mutex};

use antfarm_model::{Elapsed, Fence, GraphNo, Namespace, NodeNo, ObjectKey, Series, StoreMarker};
use bytes::Bytes;
use futures_util::future::BoxFuture;

use super::keys::HOUR_MS;
use super::{Archive, ArchiveError, ArchivedGraph, Cursor, Entry, Inheritance, Page, table};
use crate::seal::seal;
use crate::tests::env;
use crate::{Backend, BackendError, Children, Log, MemoryBackend, Store, StoreConfig, StoredLog, lock};

const NAMESPACE: Namespace = Namespace([1, 2]);

// These bytes must stay readable.
pub(super) const CURSOR: &str = "00000000000000010000000000000002-5-00000000000000ff-3";
pub(super) const PAGE: &str = concat!(
    "\u{1}",
    r#"{"entries":[{"at":5,"key":["g",7],"extent":{"batch":{"at":5,"namespace":"00000000000000010000000000000002","#,
    r#""nonce":9},"offset":0,"bytes":80},"summary":7}],"previous":null,"tables":[{"batch":{"at":4,"#,
    r#""namespace":"00000000000000010000000000000002","nonce":8},"rows":64,"spread":6}]}"#,
);
pub(super) const GRAPH: &str = concat!(
    "\u{1}\x59\0\0\0\0\0\0\0",
    r#"{"foragers":[[0,"f"]],"logs":[{"attempt":[1,2,3],"is_final":true,"offset":0,"bytes":50}]}"#,
    "\x03\0\0\0\0\0\0\0abc",
);

/// Records the size of each read, and panics on a listing.
#[derive(Default)]
struct Counting {
    objects: MemoryBackend,
    reads: Mutex<Vec<usize>>,
}

type Response<'a, T> = BoxFuture<'a, Result<T, BackendError>>;

impl Backend for Counting {
    fn put<'a>(&'a self, key: &'a str, bytes: Bytes) -> Response<'a, ()> {
        self.objects.put(key, bytes)
    }

    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>, max_bytes: u64) -> Response<'a, Option<Bytes>> {
        Box::pin(async move {
            let found = self.objects.get(key, range, max_bytes).await?;
            lock(&self.reads).push(found.as_ref().map_or(0, Bytes::len));
            Ok(found)
        })
    }

    fn list<'a>(&'a self, prefix: &'a str) -> Response<'a, Children> {
        panic!("{prefix} was listed")
    }

    fn delete<'a>(&'a self, keys: &'a [String]) -> Response<'a, ()> {
        self.objects.delete(keys)
    }
}

fn empty(backend: Arc<dyn Backend>) -> Archive {
    Archive { store: Store::with_backend(backend, "memory", env()), head: None, horizon: Elapsed(0) }
}

/// Commits one batch of graphs. Their summaries are their numbers, and their names repeat after `names`.
async fn add(archive: &mut Archive, at: u64, numbers: Range<u64>, names: u64) {
    let mut batch = archive.begin(NAMESPACE, Elapsed(at));
    let graph = seal(GRAPH.into());
    for number in numbers {
        batch.add_graph((&format!("g{}", number % names), number), &number, &graph).await.expect("it is available");
    }
    archive.head = batch.finish(archive.newest().await.expect("it is intact")).await.expect("it is available");
}

async fn find(archive: &Archive, name: &str, number: Option<u64>) -> Result<Option<u64>, ArchiveError> {
    Ok(archive.find(name, number).await?.and_then(|entry| entry.summary()))
}

async fn all_after(archive: &Archive, mut after: Option<Cursor>) -> Vec<u64> {
    let mut all = Vec::new();
    loop {
        let (some, next) = archive.list(after, 37, Entry::summary::<u64>).await.expect("it is intact");
        all.extend(some);
        after = next;
        if after.is_none() {
            return all;
        }
    }
}

#[tokio::test]
async fn among_100_000_graphs_a_page_or_a_graph_takes_a_few_small_reads_and_no_listing() {
    let backend = Arc::new(Counting::default());
    let mut archive = empty(Arc::clone(&backend) as _);
    for batch in 0..100 {
        add(&mut archive, 0, batch * 1_000..(batch + 1) * 1_000, u64::MAX).await;
    }
    assert!(backend.objects.keys().len() <= 300, "a batch writes at most three objects");
    let reads = || std::mem::take(&mut *lock(&backend.reads));
    reads();
    let (page, _) = archive.list(None, 100, Entry::summary::<u64>).await.expect("it is intact");
    assert!(page.into_iter().eq((99_900..100_000).rev()));
    assert_eq!(reads().len(), 1);
    for number in (0..100_000).step_by(9_999) {
        let entry = archive.find(&format!("g{number}"), None).await.expect("it is intact").expect("it was added");
        assert_eq!(entry.summary(), Some(number));
        archive.graph(entry.extent.expect("a graph")).await.expect("it is intact");
        let reads = reads();
        assert!(reads.len() <= 10 && reads.iter().sum::<usize>() < 512 << 10, "{reads:?}");
    }
    assert_eq!(find(&archive, "unknown", None).await, Ok(None));
    assert!(reads().len() <= 8);
}

#[tokio::test]
async fn batches_of_one_graph_share_pages_and_every_use_of_an_id_is_found() {
    let backend = Arc::new(Counting::default());
    let mut archive = empty(Arc::clone(&backend) as _);
    for number in 0..300 {
        add(&mut archive, 0, number..number + 1, 100).await;
    }
    lock(&backend.reads).clear();
    let (_, after) = archive.list(None, 100, Entry::summary::<u64>).await.expect("it is intact");
    assert_eq!(lock(&backend.reads).len(), 2);
    for number in 0..300 {
        let name = format!("g{}", number % 100);
        assert_eq!(find(&archive, &name, Some(number)).await, Ok(Some(number)));
        assert_eq!(find(&archive, &name, None).await, Ok(Some(200 + number % 100)));
    }
    assert_eq!(find(&archive, "g1", Some(2)).await, Ok(None));
    add(&mut archive, 0, 300..400, 100).await;
    assert!(all_after(&archive, after).await.into_iter().eq((0..200).rev()), "a cursor survives additions");
}

#[tokio::test]
async fn expiry_in_a_directory_deletes_old_objects_and_leaves_the_rest_readable_in_order() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let config = StoreConfig::new(format!("file://{}", directory.path().display()));
    let store = Store::open(&config, env()).expect("it is valid");
    store.write_marker(StoreMarker { namespace: NAMESPACE, id: 1 }).await.expect("it is writable");
    let mut archive = Archive { store, head: None, horizon: Elapsed(0) };
    // The hours 8 to 11 sort differently as text.
    let at = |batch| 8 * HOUR_MS + batch * HOUR_MS / 2;
    for batch in 0..8 {
        add(&mut archive, at(batch), batch * 40..(batch + 1) * 40, u64::MAX).await;
    }
    for batch in 1..=8 {
        archive.horizon = Elapsed(at(batch));
        assert!(archive.store.delete_expired(NAMESPACE, archive.horizon).await.expect("it is writable").objects >= 2);
        let first = batch * 40;
        assert!(all_after(&archive, None).await.into_iter().eq((first..320).rev()));
        assert_eq!(find(&archive, &format!("g{}", first - 1), None).await, Ok(None));
        assert_eq!(find(&archive, &format!("g{first}"), None).await, Ok((first < 320).then_some(first)));
    }
    assert_eq!(archive.store.list(&super::keys::root(NAMESPACE)).await, Ok(Children::default()));
}

#[tokio::test]
async fn a_graph_that_spans_blocks_keeps_its_records_and_the_latest_state_of_each_log() {
    let archive = empty(Arc::new(MemoryBackend::default()));
    let key =
        |fence| ObjectKey { namespace: NAMESPACE, graph: GraphNo(1), node: NodeNo(0), index: 0, fence: Fence(fence) };
    let saved = [(1, "ear", false), (1, "early", true), (2, "cut", false)].map(|(fence, text, is_final)| {
        let mut log = Log::default();
        log.push(text.as_bytes());
        (key(fence), StoredLog { log, is_final })
    });
    for (key, stored) in &saved {
        archive.store.save_log(*key, &stored.log, stored.is_final).await.expect("it is available");
    }
    let mut batch = archive.begin(NAMESPACE, Elapsed(1));
    let logs = batch.copy_logs(&archive.store, vec![(NAMESPACE, GraphNo(1))]).await.expect("it is available");
    let records = [vec![1; 9 << 20], vec![2]];
    let encoded = ArchivedGraph::encode(Vec::new(), logs[&GraphNo(1)].clone(), records.iter().cloned());
    batch.add_graph(("g", 1), &1, &encoded).await.expect("it is available");
    let archive = Archive { head: batch.finish(Page::default()).await.expect("it is available"), ..archive };
    let extent = archive.newest().await.expect("it is intact").entries[0].extent.expect("a graph");
    let graph = archive.graph(extent).await.expect("it is intact");
    assert!(graph.records().eq(&records) && graph.logs.len() == 2);
    for (place, (_, stored)) in graph.logs.iter().zip(&saved[1..]) {
        assert_eq!(archive.log(extent, *place).await.as_ref(), Ok(stored));
    }
}

#[tokio::test]
async fn a_damaged_table_is_reported_and_stops_neither_the_list_nor_later_batches() {
    let backend = MemoryBackend::default();
    let mut archive = empty(Arc::new(backend.clone()));
    add(&mut archive, 0, 0..64, u64::MAX).await;
    add(&mut archive, 0, 64..128, u64::MAX).await;
    let key = super::keys::table(archive.head.expect("it has batches"));
    backend.put(&key, vec![0; 4_096].into()).await.expect("it is available");
    add(&mut archive, 0, 128..192, u64::MAX).await;
    assert_eq!(find(&archive, "g0", None).await, Err(ArchiveError::Damaged(key)));
    assert_eq!(find(&archive, "g64", None).await, Ok(Some(64)));
    assert_eq!(all_after(&archive, None).await.len(), 192);
}

#[test]
fn the_formats_of_the_archive_do_not_change() {
    let (page, graph) = (seal(PAGE.into()), seal(GRAPH.into()));
    assert_eq!(Page::decode(&page).expect("it is valid").encode(), page);
    for at in 0..graph.len() {
        let (header, records) = ArchivedGraph::decode(&graph, at + 1).expect("it is valid in pieces of any size");
        assert_eq!(records, [b"abc"]);
        assert_eq!(header.pieces(records.into_iter()).flatten().collect::<Vec<_>>(), graph);
        let mut damaged = graph.clone();
        damaged[at] ^= 1;
        assert!(ArchivedGraph::decode(&damaged, 7).or(ArchivedGraph::decode(&graph[..at], 7)).is_none(), "{at}");
    }
    let page = Cursor::parse(CURSOR).expect("it is valid").page;
    assert_eq!(super::keys::page(page), "archive/00000000000000010000000000000002/0/5-00000000000000ff.page");
    let (_, row) = table::encode(vec![table::Row::new("abc", 7, page)], page);
    assert_eq!(row[..48], *[0x3351_4638_acb3_3764, 5, 1, 2, 255, 7].map(u64::to_le_bytes).as_flattened());
}

#[tokio::test]
async fn a_long_frame_is_buffered_only_if_its_graph_is_intact() {
    const LONG: usize = 13 << 20;
    let archive = empty(Arc::new(MemoryBackend::default()));
    let mut bytes = ArchivedGraph::encode(Vec::new(), Vec::new(), [vec![7; LONG]].into_iter());
    let store = async |bytes: &[u8]| {
        let mut batch = archive.begin(NAMESPACE, Elapsed(1));
        batch.add_graph(("g", 1), &1, bytes).await.expect("it is available");
        batch.finish(Page::default()).await.expect("it is available");
        batch.last(bytes.len() as u64)
    };
    let graph = archive.graph(store(&bytes).await).await.expect("it is intact");
    assert!(graph.records().eq([&vec![7; LONG][..]]));

    let at = bytes.len() - blake3::OUT_LEN - LONG - 8;
    for length in [LONG as u64 - 100, u64::MAX] {
        bytes[at..at + 8].copy_from_slice(&length.to_le_bytes());
        let read = archive.stream_graph(store(&bytes).await, (), |(), _| panic!("it was buffered")).await;
        assert!(matches!(read, Err(ArchiveError::Damaged(_))));
    }
}

#[tokio::test]
async fn a_restored_cluster_continues_the_latest_related_archive_that_loses_nothing_of_its_predecessor() {
    async fn extend(archive: &Archive, namespace: Namespace, at: u64, numbers: Range<u64>) -> Archive {
        let mut batch = archive.begin(namespace, Elapsed(at));
        numbers.for_each(|number| batch.add(&number));
        let head = batch.finish(archive.newest().await.expect("it is intact")).await.expect("it is available");
        batch.publish(Series::Changes).await.expect("it is available");
        Archive { head, ..archive.clone() }
    }
    let [first, second, unrelated] = [Namespace([1, 3]), Namespace([1, 4]), Namespace([9, 9])];
    let backup = extend(&empty(Arc::new(MemoryBackend::default())), NAMESPACE, 10, 0..3).await;
    let inheritance = async || backup.inheritance(NAMESPACE, Series::Changes).await.expect("it is available");
    assert_eq!(inheritance().await, Inheritance { head: backup.head, diverged: Vec::new() });

    let original = extend(&backup, NAMESPACE, 20, 3..5).await;
    let mut restored = original.clone();
    for start in [100, 200, 300] {
        restored = extend(&restored, first, 11, start..start + 100).await;
    }
    let restored = extend(&restored, second, 11, 400..401).await;
    extend(&restored, unrelated, 999, 500..501).await;
    assert_eq!(inheritance().await, Inheritance { head: restored.head, diverged: Vec::new() });

    // The original was still running, with an earlier clock than the others.
    let original = extend(&original, NAMESPACE, 21, 5..6).await;
    assert_eq!(inheritance().await, Inheritance { head: original.head, diverged: vec![first, second] });
}

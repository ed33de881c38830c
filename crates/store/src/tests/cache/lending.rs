//! Tests that whole files pass between attempts without a copy, and only while they are unchanged.

use std::collections::BTreeSet;
use std::fs::{File, Permissions};
use std::os::unix::fs::{FileExt as _, MetadataExt as _, PermissionsExt as _};

use super::*;
use crate::{Access, Originals, keys};

const SIZE: usize = 100_000;

impl Fixture {
    /// Runs a producer on this forager.
    async fn produce_here(&self, fence: u64, files: &[(&str, &[u8])]) -> Source {
        let root = tree(files);
        self.cache.watch_outputs(root.path(), &patterns("."));
        let outputs = upload(&self.store, fence, root.path()).await;
        self.cache.outputs_stored(root.path(), outputs.listing);
        self.end(root);
        source(outputs)
    }

    /// Returns an attempt's directory, and the size of what was moved there.
    async fn place(&self, access: Access, source: &Source) -> (TempDir, usize) {
        let (root, progress, sources) = (directory(), Progress::default(), std::slice::from_ref(source));
        let moved = self.store.download_for(access, sources, root.path(), &self.cache, &progress).await;
        (root, usize::try_from(moved.expect("it is stored")).expect("it is small"))
    }

    fn end(&self, root: TempDir) {
        self.end_holding(root, Some(BTreeSet::new()));
    }

    fn end_holding(&self, root: TempDir, inodes: Option<BTreeSet<u64>>) {
        let returned = self.cache.take_back(root.path());
        drop(root);
        returned.offer(|| inodes);
    }
}

fn found(root: &TempDir, name: &str) -> fs::Metadata {
    fs::symlink_metadata(root.path().join(name)).expect(name)
}

fn open_for_writing(file: &Path) -> File {
    fs::set_permissions(file, Permissions::from_mode(0o644)).expect("it is ours");
    File::options().write(true).open(file).expect("it is writable")
}

#[tokio::test(start_paused = true)]
async fn an_output_passes_from_reader_to_reader_and_no_block_is_read() {
    let (fixture, content) = (Fixture::new().await, noise(1, SIZE));
    let source = Source { place: Some(path("in")), ..fixture.produce_here(1, &[("f", &content)]).await };
    let mut inodes = BTreeSet::new();
    for _ in 0..3 {
        let (root, moved) = fixture.place(Access::ReadOnly, &source).await;
        assert!(moved == SIZE && read(&root, "in/f") == content);
        assert_eq!(found(&root, "in/f").mode() & 0o333, 0);
        inodes.insert(found(&root, "in/f").ino());
        fs::set_permissions(root.path().join("in/f"), Permissions::from_mode(0o777)).expect("it is ours");
        fixture.end(root);
    }
    assert_eq!((inodes.len(), fixture.take_gets()), (1, 1), "only the listing is read");
}

#[tokio::test(start_paused = true)]
async fn moved_and_copied_files_share_blocks() {
    let (fixture, big, large) = (Fixture::new().await, noise(1, BLOCK + 9), noise(2, SIZE));
    let files: [(&str, &[u8]); 5] = [("a", b"a"), ("b", &big), ("c", b"c"), ("d", &large), ("e", b"")];
    let source = fixture.produce_here(1, &files).await;
    let (root, moved) = fixture.place(Access::ReadOnly, &source).await;
    assert_eq!(moved, big.len() + SIZE);
    assert!(
        files.iter().all(|(name, content)| read(&root, name) == *content && found(&root, name).mode() & 0o222 == 0)
    );
}

#[tokio::test(start_paused = true)]
async fn concurrent_readers_have_their_own_files_and_all_of_them_return() {
    let (fixture, content) = (Fixture::new().await, noise(1, SIZE));
    let source = fixture.produce(1, &[("f", &content)]).await;
    for expected in [0, SIZE] {
        let readers = join_all((0..3).map(|_| fixture.place(Access::ReadOnly, &source))).await;
        assert_eq!(readers.iter().map(|(root, _)| found(root, "f").ino()).collect::<BTreeSet<_>>().len(), 3);
        for (root, moved) in readers {
            assert!(moved == expected && read(&root, "f") == content);
            fixture.end(root);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_file_that_a_reader_changed_or_can_still_reach_is_not_passed_on() {
    let (fixture, content, outside) = (Fixture::new().await, noise(1, SIZE), directory());
    let source = fixture.produce_here(1, &[("d/f", &content)]).await;
    let parent = |file: &Path| file.parent().expect("a parent").to_owned();
    let changes: [&dyn Fn(&Path); 7] = [
        &|file| {
            let (before, opened) = (fs::metadata(file).and_then(|it| it.modified()), open_for_writing(file));
            opened.write_all_at(b"x", 5).and_then(|()| opened.set_modified(before?)).expect("it is writable");
        },
        &|file| open_for_writing(file).set_len(1).expect("it is writable"),
        // A write through a mapping is seen only as this.
        &|file| drop(open_for_writing(file)),
        &|file| {
            fs::set_permissions(file, Permissions::from_mode(0o600)).expect("it is our own");
            // On a file system without extended attributes, another change takes their place.
            if rustix::fs::setxattr(file, "user.a", b"b", rustix::fs::XattrFlags::empty()).is_err() {
                drop(open_for_writing(file));
            }
        },
        &|file| fs::hard_link(file, outside.path().join("link")).expect("a link"),
        &|file| {
            fs::rename(file, file.with_extension("old"))
                .and_then(|()| fs::write(file, noise(2, SIZE)))
                .expect("a file");
        },
        &|file| {
            let elsewhere = outside.path().join("d");
            fs::rename(parent(file), &elsewhere).and_then(|()| symlink(elsewhere, parent(file))).expect("a link");
        },
    ];
    for (number, change) in changes.into_iter().enumerate() {
        let (root, moved) = fixture.place(Access::ReadOnly, &source).await;
        assert_eq!(moved, SIZE, "change {number}");
        change(&root.path().join("d/f"));
        fixture.end(root);
        let (root, moved) = fixture.place(Access::ReadOnly, &source).await;
        assert!(moved == 0 && read(&root, "d/f") == content, "change {number}");
        fixture.end(root);
    }
    assert!(outside.path().join("d/f").exists(), "no link is followed");
}

#[tokio::test(start_paused = true)]
async fn a_file_that_a_process_may_still_hold_is_not_passed_on() {
    let fixture = Fixture::new().await;
    let source = fixture.produce_here(1, &[("f", &noise(1, SIZE))]).await;
    for is_known in [true, false] {
        let (root, _) = fixture.place(Access::ReadOnly, &source).await;
        let held = is_known.then(|| BTreeSet::from([found(&root, "f").ino()]));
        fixture.end_holding(root, held);
        assert_eq!(fixture.place(Access::ReadOnly, &source).await.1, 0);
    }
}

#[tokio::test(start_paused = true)]
async fn a_file_that_is_changed_in_the_cache_or_after_its_upload_is_not_passed_on() {
    let (fixture, content) = (Fixture::new().await, noise(1, SIZE));
    let cached = fixture.produce_here(1, &[("f", &content)]).await;
    let [file] = &files(fixture.cache_dir.path())[..] else { panic!("the output is the only file") };
    open_for_writing(file).write_all_at(b"x", 5).expect("it is writable");

    let root = tree(&[("g", &content)]);
    fixture.cache.watch_outputs(root.path(), &patterns("."));
    let late = source(upload(&fixture.store, 2, root.path()).await);
    open_for_writing(&root.path().join("g")).write_all_at(b"x", 5).expect("it is writable");
    fixture.cache.outputs_stored(root.path(), late.outputs.listing);
    fixture.end(root);

    for (source, name) in [(cached, "f"), (late, "g")] {
        let (root, moved) = fixture.place(Access::ReadOnly, &source).await;
        assert!(moved == 0 && read(&root, name) == content, "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_writable_input_takes_a_cached_file_for_good() {
    let (fixture, content) = (Fixture::new().await, noise(1, SIZE));
    let source = fixture.produce_here(1, &[("f", &content)]).await;
    fixture.end(fixture.place(Access::ReadOnly, &source).await.0);
    for expected in [SIZE, 0] {
        let (root, moved) = fixture.place(Access::Writable, &source).await;
        assert!(moved == expected && read(&root, "f") == content && found(&root, "f").mode() & 0o200 != 0);
        fixture.end(root);
    }
}

#[tokio::test(start_paused = true)]
async fn a_download_waits_for_the_file_of_an_ended_attempt_but_not_for_ever() {
    let fixture = Fixture::new().await;
    let source = fixture.produce_here(1, &[("f", &noise(1, SIZE))]).await;
    let (first, _) = fixture.place(Access::ReadOnly, &source).await;
    fixture.cache.expect_return(first.path());
    let end_later = async {
        sleep(Duration::from_millis(100)).await;
        fixture.end(first);
    };
    let ((second, moved), ()) = tokio::join!(fixture.place(Access::ReadOnly, &source), end_later);
    assert_eq!(moved, SIZE);
    fixture.cache.expect_return(second.path());
    assert_eq!(fixture.place(Access::ReadOnly, &source).await.1, 0);
}

#[tokio::test(start_paused = true)]
async fn whole_files_stay_within_the_limits_of_the_cache() {
    for (max_bytes, expected) in [(0, [0, 0, 0]), (250_000, [0, SIZE, SIZE])] {
        let (fixture, mut sources) = (Fixture::with_cache(max_bytes, u64::MAX).await, Vec::new());
        for seed in 0..3 {
            sources.push(fixture.produce_here(seed.into(), &[("f", &noise(seed, SIZE))]).await);
        }
        assert_eq!(files(fixture.cache_dir.path()).len(), expected.iter().sum::<usize>() / SIZE);
        for (source, expected) in sources.iter().zip(expected).rev() {
            assert_eq!(fixture.place(Access::ReadOnly, source).await.1, expected);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_oldest_file_makes_room_when_all_watches_are_in_use() {
    let (fixture, content) = (Fixture::new().await, noise(1, 64 << 10));
    let names: Vec<String> = (0..crate::cache::MAX_WHOLE_FILES).map(|number| format!("{number:04}")).collect();
    let many: Vec<(&str, &[u8])> = names.iter().map(|name| (&**name, &*content)).collect();
    let older = fixture.produce_here(1, &many).await;
    let newer = fixture.produce_here(2, &[("f", &content)]).await;
    assert_eq!(files(fixture.cache_dir.path()).len(), names.len());
    assert_eq!(fixture.place(Access::ReadOnly, &newer).await.1, content.len());
    for (name, expected) in [("0000", 0), ("0001", content.len())] {
        let one = Source { path: Some(path(name)), ..older.clone() };
        assert_eq!(fixture.place(Access::ReadOnly, &one).await.1, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn only_large_blocks_of_outputs_that_stay_in_the_cache_are_stored_uncached() {
    let (fixture, root, progress) = (Fixture::new().await, tree(&[("f", &noise(1, BLOCK + 9))]), Progress::default());
    for (fence, originals) in [(1, Originals::Removed), (2, Originals::Cached)] {
        let outputs = fixture.store.upload_for(originals, key(fence), root.path(), &patterns("."), &progress).await;
        outputs.expect("they are valid");
    }
    assert_eq!(*lock(&fixture.backend.uncached_keys), [keys::block(key(2), 0)]);
}

//! Tests that a transfer takes the round trips and the bytes that its job needs.

use tokio::time::Instant;

use super::*;
use crate::keys;

const ROUND_TRIP: Duration = Duration::from_millis(100);

#[tokio::test(start_paused = true)]
async fn a_step_of_a_chain_takes_one_round_trip_down_and_one_up() {
    let (fixture, content) = (Fixture::new().await, noise(1, 200_000));
    let input = fixture.produce(1, &[("f", &content)]).await;
    fixture.backend.memory.set_delay(ROUND_TRIP);
    let began = Instant::now();
    assert!(read(&fixture.download(&[input]).await.expect("it is stored"), "f") == content);
    fixture.produce(2, &[("f", &content)]).await;
    assert_eq!((began.elapsed().as_millis() / ROUND_TRIP.as_millis(), fixture.take_gets()), (2, 2));
}

#[tokio::test(start_paused = true)]
async fn one_small_file_of_many_costs_only_its_own_bytes_once_their_listing_is_known() {
    let (fixture, names) = (Fixture::with_cache(0, 0).await, (0..300).map(|n| format!("d/{n}")).collect::<Vec<_>>());
    let contents = noise(1, 300_000);
    let files: Vec<_> = names.iter().map(String::as_str).zip(contents.chunks(1_000)).collect();
    let all = fixture.produce(1, &files).await;
    let one = |name| [Source { path: Some(path(name)), ..all.clone() }];
    let first = one("d/0");
    let (a, b) = tokio::join!(fixture.download(&first), fixture.download(&first));
    assert!(a.is_ok() && b.is_ok() && fixture.take_gets() == 3, "only one of them reads the listing");
    for (name, content) in [files[1], files[29], files[299]] {
        fixture.backend.got_bytes.store(0, Relaxed);
        let copy = fixture.download(&one(name)).await.expect("it is stored");
        assert_eq!((read(&copy, name), fixture.backend.got_bytes.load(Relaxed)), (content.to_vec(), 1_000));
        assert_eq!(fs::read_dir(copy.path().join("d")).expect("it exists").count(), 1);
    }
    fixture.store.put(&keys::block(key(1), 0), noise(2, 300_000).into()).await.expect("it is available");
    assert!(matches!(fixture.download(&one("d/1")).await, Err(DownloadError::Corrupt { .. })));
}

#[tokio::test(start_paused = true)]
async fn a_directory_is_selected_without_the_names_that_sort_between_it_and_its_files() {
    let fixture = Fixture::new().await;
    let all =
        fixture.produce(1, &["a-", "a.txt", "a/b", "a/c/d", "a0", "ab"].map(|name| (name, name.as_bytes()))).await;
    let copy = fixture.download(&[Source { path: Some(path("a")), ..all }]).await.expect("it is stored");
    let names: Vec<_> = describe(copy.path()).into_iter().map(|(entry, _)| entry.path.to_string()).collect();
    assert_eq!(names, ["a", "a/b", "a/c", "a/c/d"]);
}

#[tokio::test(start_paused = true)]
async fn small_outputs_are_read_at_once_unless_they_are_damaged() {
    let fixture = Fixture::new().await;
    let outputs = fixture.produce(1, &[("a", b"1"), ("b", b""), ("c", b"23")]).await.outputs;
    let (listing, content) = fixture.store.read_small(&outputs).await.expect("they are small");
    assert_eq!((listing.entries.len(), &content[..]), (3, &b"123"[..]));
    for damaged in ["124", "12"] {
        fixture.store.put(&keys::block(key(1), 0), damaged.into()).await.expect("it is available");
        assert_eq!(fixture.store.read_small(&outputs).await, None);
    }
}

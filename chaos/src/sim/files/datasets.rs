//! Datasets through crashes and a failing store, from their first block until the sweeper deletes them.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Duration;

use antfarm_client::SubmitOptions;
use antfarm_files::{Bundle, Filter, select};
use antfarm_model::{DEFAULT_BUNDLE_BYTES, FilePattern};
use antfarm_store::{Blocks, LocalFiles};
use anyhow::{Context as _, ensure};
use bytes::Bytes;
use serde_json::json;
use tokio::time::{sleep, timeout};

use super::Trouble;
use super::attachments::PROGRAM;
use crate::random::Random;
use crate::sim::features::{Feature, Features};
use crate::sim::harness::{Harness, TIMEOUT};
use crate::sim::plan::Plan;
use crate::sim::run::run_script;
use crate::work::files::download;

/// It exceeds the time for which an unused dataset is kept, and the interval of an idle leader's sweeps.
const EXPIRY_TIME: Duration = Duration::from_mins(12);

#[test]
#[ignore = "long: simulates two seeds with files of several blocks"]
fn long_check_a_dataset_arrives_whole_through_faults_and_only_an_abandoned_one_is_deleted() {
    for seed in 1..=2 {
        let plan = Plan::with_features(seed, Features::default().with([Feature::Files]));
        let result = run_script(&plan, async |harness, plan, _| send_and_read(harness, plan).await);
        assert_eq!(result.err().map(|error| format!("{error:#}")), None, "seed {seed}");
    }
}

/// Writes the files into a new directory of this name, and reads it as a dataset.
fn dataset(root: &Path, name: &str, files: &[(&str, &[u8])]) -> anyhow::Result<(LocalFiles, Blocks, Bytes)> {
    fs::create_dir(root.join(name))?;
    files.iter().try_for_each(|(file, content)| fs::write(root.join(name).join(file), content))?;
    let entries = select(root, &[FilePattern::new(name)?], Filter::Everything, 10)?;
    let mut local = LocalFiles::new(root.to_owned(), entries)?;
    let (blocks, listing) = local.describe(drop)?;
    Ok((local, blocks, listing))
}

async fn send_and_read(harness: &Harness, plan: &Plan) -> anyhow::Result<()> {
    super::start_with_shell(harness, plan).await?;
    let (store, client) = (&harness.files.as_ref().context("no files")?.store, harness.client(&[1, 2, 3], TIMEOUT));
    let root = tempfile::tempdir()?;
    // The file `z` lies across the first two blocks.
    let filler = vec![0; usize::try_from(Blocks::BYTES)? - 2];
    let (mut local, blocks, listing) = dataset(root.path(), "used", &[("filler", &filler), ("z", b"text")])?;
    let (_, _, abandoned) = dataset(root.path(), "abandoned", &[("z", b"other")])?;
    client.put_dataset(abandoned).await?;

    let mut random = Random::new(plan.seed);
    let hosts: Vec<_> = harness.machines.iter().map(|machine| machine.host).collect();
    let faults = async {
        for fault in 0..4 {
            store.disturb(fault, Trouble::Flaky, hosts.clone(), Duration::from_millis(1 + random.below(100))).await;
            for leader in harness.queens().iter().filter(|queen| queen.leads()) {
                leader.kill();
                leader.start();
            }
        }
    };
    let send = async {
        loop {
            match client.put_dataset(listing.clone()).await.map(|answer| answer.missing.first().copied()) {
                Ok(None) => return anyhow::Ok(()),
                Ok(Some(at)) => drop(client.put_dataset_block(&blocks.digest.to_string(), at, local.block(at)?).await),
                Err(_) => sleep(Duration::from_millis(50)).await,
            }
        }
    };
    tokio::join!(faults, timeout(Duration::from_mins(2), send)).1??;

    let bundle = Bundle::pack_with(root.path(), &[], DEFAULT_BUNDLE_BYTES, &[], &BTreeSet::from([blocks.digest]))?;
    let read = json!({
        "run": PROGRAM, "persistent": true, "attachments": true, "effects": "pure", "retries": 20, "backoff": "10ms",
        "args": ["./z"], "inputs": {"z": format!("dataset:{}/used/z", blocks.digest)}, "not_before": "12m",
    });
    let document = json!({"id": "g", "nodes": {"read": read}}).to_string();
    let mut options = SubmitOptions::default();
    options.bundle = Some(bundle.digest());
    let submit = || client.submit_graph_with(document.clone(), "application/json", options);
    client.with_bundle(bundle.digest(), Bytes::copy_from_slice(bundle.archive()), submit).await?;
    sleep(EXPIRY_TIME + Duration::from_secs(30)).await;

    let files = download(&client, "g", "read").await?;
    ensure!(files.values().eq(["text"]), "{files:?}");
    let count = client.datasets().await?.count;
    ensure!(count == 1, "the cluster has {count} datasets");
    let left: Vec<_> = store.keys().into_iter().filter(|key| key.contains("/graphs/1/")).collect();
    ensure!(left.is_empty(), "the store still has {left:?}");
    Ok(())
}

//! Sends the blocks of datasets that the cluster lacks.

use std::sync::{Arc, PoisonError};
use std::time::{Duration, Instant};

use antfarm_client::api::ProblemType;
use antfarm_client::{Client, ClientError};
use anyhow::Context as _;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};

use super::{Dataset, Meter, about, unreadable};
use crate::console::Console;
use crate::exit::Stop;

/// The number of blocks that are in memory and under way at a time.
const CONCURRENT_BLOCKS: usize = 3;

/// How often a dataset's missing blocks are sent. A second time is needed only if it has expired meanwhile.
const MAX_PASSES: usize = 3;

/// How often the complete datasets are kept for another ten minutes, while later ones are sent.
const RENEWAL_INTERVAL: Duration = Duration::from_mins(3);

/// How long a request is repeated while the cluster has no leader, no store or no room for it.
const MAX_OUTAGE: Duration = Duration::from_mins(2);
const QUIET_TIME: Duration = Duration::from_secs(3);
const RETRY_PAUSE: Duration = Duration::from_millis(250);

/// Makes sure that the cluster has the datasets, with progress. It keeps them for some minutes without a bundle.
pub(crate) async fn send(datasets: &[Dataset], client: &Client, console: &Console) -> anyhow::Result<()> {
    let meter = Meter::new("sending", datasets.iter().map(|dataset| dataset.bytes).sum(), console);
    let mut sender = Sender { client, meter, renewed_at: Instant::now() };
    for (at, dataset) in datasets.iter().enumerate() {
        let sent = sender.send(dataset, &datasets[..at]).await;
        sent.with_context(|| format!("cannot send the local input {:?}", dataset.path))?;
    }
    Ok(())
}

struct Sender<'a> {
    client: &'a Client,
    meter: Meter<'a>,
    renewed_at: Instant,
}

impl Sender<'_> {
    async fn send(&mut self, dataset: &Dataset, earlier: &[Dataset]) -> anyhow::Result<()> {
        let (client, console, end) = (self.client, self.meter.console, self.meter.done + dataset.bytes);
        for _ in 0..=MAX_PASSES {
            let missing = through_outage(console, || client.put_dataset(dataset.listing.clone())).await?.missing;
            self.meter.done = end - dataset.bytes.min(missing.len() as u64 * antfarm_store::Blocks::BYTES);
            if missing.is_empty() {
                return self.renew(earlier).await;
            }
            let blocks = stream::iter(missing).map(|number| send_block(client, dataset, number, console));
            let mut sent = blocks.buffer_unordered(CONCURRENT_BLOCKS);
            while let Some(Some(bytes)) = sent.try_next().await? {
                self.meter.add(bytes);
                self.renew(earlier).await?;
            }
        }
        Err(Stop::refused(about(&dataset.path, "the store loses its blocks; see `antfarm store status`")))
    }

    async fn renew(&mut self, datasets: &[Dataset]) -> anyhow::Result<()> {
        if self.renewed_at.elapsed() >= RENEWAL_INTERVAL {
            for dataset in datasets {
                through_outage(self.meter.console, || self.client.put_dataset(dataset.listing.clone())).await?;
            }
            self.renewed_at = Instant::now();
        }
        Ok(())
    }
}

/// Returns the block's size, or `None` if the cluster no longer knows the dataset.
async fn send_block(client: &Client, dataset: &Dataset, number: u64, console: &Console) -> anyhow::Result<Option<u64>> {
    let (reader, digest) = (Arc::clone(&dataset.reader), dataset.digest.to_string());
    let read = move || reader.lock().unwrap_or_else(PoisonError::into_inner).block(number);
    let block =
        tokio::task::spawn_blocking(read).await?.map_err(|why| Stop::refused(unreadable(&dataset.path, why)))?;
    match through_outage(console, || client.put_dataset_block(&digest, number, block.clone())).await {
        Ok(()) => Ok(Some(block.len() as u64)),
        Err(error) if error.is_problem(ProblemType::UnknownBundle) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Repeats a request whose copies are harmless.
async fn through_outage<T, F: Future<Output = Result<T, ClientError>>>(
    console: &Console,
    request: impl Fn() -> F,
) -> Result<T, ClientError> {
    let (began, mut has_told) = (Instant::now(), false);
    loop {
        match request().await {
            Err(error) if is_temporary(&error) && began.elapsed() < MAX_OUTAGE => {
                if began.elapsed() >= QUIET_TIME && !std::mem::replace(&mut has_told, true) {
                    console.notice(&format!("antfarm: {error}; trying again for up to {} s", MAX_OUTAGE.as_secs()));
                }
                tokio::time::sleep(RETRY_PAUSE).await;
            }
            answer => return answer,
        }
    }
}

fn is_temporary(error: &ClientError) -> bool {
    error.is_outage()
        || [ProblemType::Overloaded, ProblemType::StoreUnavailable].into_iter().any(|kind| error.is_problem(kind))
}
